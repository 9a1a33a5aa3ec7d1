"""The faults of `--recovery`."""

import argparse
import ctypes
import os
import signal
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path

from . import servers
from .measure import Failed

CLONE_NEWUSER, CLONE_NEWNET = 0x10000000, 0x40000000
# The BPF program returns TC_ACT_SHOT. A drop on ingress is invisible to the sender, as it is in a network.
DROP = 'filter add dev lo ingress bpf direct-action bytecode "1,6 0 0 2"'
FORWARD = "filter delete dev lo ingress"


@dataclass(frozen=True)
class Fault:
    kind: str
    # Zero for the leader of an ensemble, which does not return during the measurement.
    seconds: int = 0
    # Whether each client leads an election.
    leads: bool = False
    # Whether the clients are configured with the server's tick time.
    knows_tick: bool = False

    @property
    def name(self) -> str:
        return f"{self.kind}-{self.seconds or 'leader'}{'-holding' if self.leads else ''}{'-tick' if self.knows_tick else ''}"

    @property
    def members(self) -> int:
        return 1 if self.seconds else 3

    def cause(self, server: servers.Members, index: int) -> None:
        """Returns when the fault has ended, or immediately for a leader."""
        process = server.processes[index]
        if self.kind == "dropped":
            _configure("tc", DROP)
        else:
            process.send_signal({"stopped": signal.SIGTERM, "frozen": signal.SIGSTOP, "killed": signal.SIGKILL}[self.kind])
        time.sleep(self.seconds)
        if self.kind == "dropped":
            _configure("tc", FORWARD)
        elif self.kind == "stopped":
            server.restart(index)
        elif self.seconds:
            process.send_signal(signal.SIGCONT)


ALL = [
    *(Fault(kind, seconds) for kind in ("stopped", "frozen", "dropped") for seconds in (3, 7, 16)),
    Fault("frozen", 7, leads=True), Fault("frozen", 7, leads=True, knows_tick=True), Fault("killed"), Fault("frozen"),
]


def parse(text: str) -> list[Fault]:
    """Returns the faults that a list of names, parts of names or `all` selects."""
    names = {fault: {"all", fault.name, *fault.name.split("-")} for fault in ALL}
    wanted = set(text.split(","))
    if unknown := wanted.difference(*names.values()):
        raise argparse.ArgumentTypeError(f"'{min(unknown)}' selects none of these faults: {', '.join(fault.name for fault in ALL)}")
    return [fault for fault in ALL if names[fault] & wanted]


def isolate_network() -> None:
    """Moves this process and its future children to a new network namespace. This must precede any dropping of packets."""
    files = {"setgroups": "deny", "uid_map": f"0 {os.geteuid()} 1", "gid_map": f"0 {os.getegid()} 1"}
    try:
        if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWUSER | CLONE_NEWNET):
            raise OSError(os.strerror(ctypes.get_errno()))
        for name, contents in files.items():
            Path("/proc/self", name).write_text(contents)
        _configure("ip", "link set lo up")
        _configure("tc", "qdisc add dev lo clsact", DROP, FORWARD)
    except (OSError, subprocess.CalledProcessError) as error:
        raise Failed(f"cannot drop packets in a network namespace ({error}); use --recovery stopped,frozen,killed") from error


def _configure(tool: str, *commands: str) -> None:
    subprocess.run([f"/sbin/{tool}", "-batch", "-"], input="\n".join(commands) + "\n", text=True, check=True)
