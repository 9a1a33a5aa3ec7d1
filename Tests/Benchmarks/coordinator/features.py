"""Times each feature through the interface that its users call, beside its peers."""

import argparse
import contextlib
import dataclasses
import itertools
import json
import math
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

from . import contenders, feature_rows, processes, report
from .feature_rows import RAW_C, Message, Row
from .measure import DELETIONS_PER_TRANSACTION, SESSION_TIMEOUT_MS, Bench, Failed, say
from .workloads import Workload

PEERS = (RAW_C, "curator", "etcd", "postgresql")
# The workloads that `Bench` verifies on the server.
LOCK_WORKLOADS = ("revisit", "chain", "keys")
GROWTH_LIMIT = 14
# Less additional memory than this is within the noise of the allocator and the threads' stacks.
MEMORY_NOISE_BYTES = 2_000_000
_HEADINGS = {"earlier": "Earlier", RAW_C: "Raw C", "curator": "Curator", "etcd": "etcd", "postgresql": "PostgreSQL"}


def parse_rows(text: str) -> list[Row]:
    """Returns the named rows. A prefix such as `client` selects a group, and `NAME:A:B` replaces a row's sizes."""
    if text == "all":
        return feature_rows.ALL
    rows = []
    for item in text.split(","):
        name, *sizes = item.split(":")
        found = [row for row in feature_rows.ALL if name in (row.name, row.name.partition("-")[0])]
        if not found or len(sizes) > 2 or not all(size.isdecimal() and int(size) > 0 for size in sizes):
            raise argparse.ArgumentTypeError(f"'{item}' is neither a row nor NAME:SIZE:SIZE")
        rows += [dataclasses.replace(row, sizes=tuple(map(int, sizes)) or row.sizes) for row in found]
    return rows


class FeatureBench(Bench):
    """Runs the rounds of one row and size at a time."""

    def __init__(self, *arguments: object) -> None:
        super().__init__(*arguments)
        self.row, self.size = feature_rows.ALL[0], 1
        self.numbers = itertools.count()
        # What the rounds of the current size share: processes by library, and the parent of the existing znodes.
        self.stack = contextlib.ExitStack()
        self.programs: dict[str, processes.Contender] = {}
        self.parent = ""
        # The process of this package whose memory counts.
        self.measured_pid = 0

    def able(self, workload: Workload) -> Iterator[contenders.Entry]:
        for entry in self.entries:
            is_in_row = entry.name in (contenders.OURS, *self.row.peers)
            if is_in_row and not entry.missing and (workload.name, entry.name) not in self.problems:
                yield entry

    @contextlib.contextmanager
    def prepared(self, row: Row, size: int) -> Iterator[Workload]:
        self.row, self.size, self.programs = row, size, {}
        self.parent = f"/features-{next(self.numbers)}"
        workload = row.workload(size)
        with self.stack:
            if workload.request["workload"] == "znodes":
                self.create_znodes(size)
            yield workload

    def create_znodes(self, count: int) -> None:
        witness = self.environment["witness"]
        witness.create_parent(self.parent)
        for first in range(0, count, DELETIONS_PER_TRANSACTION):
            numbers = range(first, min(count, first + DELETIONS_PER_TRANSACTION))
            witness.create_all([f"{self.parent}/{number}" for number in numbers], bytes(100))
        self.stack.callback(witness.delete_keys, self.parent)

    def program(self, entry: contenders.Entry) -> processes.Contender:
        """Returns the process that receives the requests of the current row."""
        is_peer_of_kits = self.row.interface == "kits" and entry.name != contenders.OURS
        if self.row.interface == "library" or is_peer_of_kits:
            contender = self.contender(entry)
            self.measured_pid = contender.process.pid
            return contender
        if entry.name not in self.programs:
            start = {"kits": self.start_kits, "http": self.start_http_client, "command": self.start_holder}[self.row.interface]
            self.programs[entry.name] = start(entry)
            self.stack.callback(self.programs[entry.name].close)
        return self.programs[entry.name]

    def start_kits(self, entry: contenders.Entry) -> processes.Contender:
        kits = self.start(dataclasses.replace(entry, command=[contenders.build_product("kit-contender")]), "kits")
        self.measured_pid = kits.process.pid
        return kits

    def start_http_client(self, entry: contenders.Entry) -> processes.Contender:
        address = self.environment[entry.server].contacts[0]
        if entry.name in (contenders.OURS, "earlier"):
            port = processes.free_ports(1)[0]
            is_ours = entry.name == contenders.OURS
            program = contenders.build_lock_service() if is_ours else contenders.build_earlier_lock_service(entry.command[0])
            command = [program, "serve", "--servers", address, "--port", str(port)]
            with Path(self.directory, "lock-service.log").open("ab") as log:
                service = processes.spawn(command, log, stdin=subprocess.DEVNULL, stdout=log)
            self.stack.callback(processes.end, service)
            processes.until(lambda: processes.accepts(port), "the lock service listens")
            address = f"127.0.0.1:{port}"
            if is_ours:
                self.measured_pid = service.pid
        log_path = str(Path(self.directory, f"{entry.name}-http.log"))
        return processes.Contender(entry.name, [*contenders.build_http_client(), entry.server, address], log_path)

    def start_holder(self, entry: contenders.Entry) -> processes.Contender:
        """Starts a process that holds the locks among which a command runs."""
        holder = self.start(entry, f"{entry.name}-holder")
        holder.ask({"workload": "hold-many", "path": self.parent, "locks": self.size, "sessions": feature_rows.SESSIONS}, 120)
        return holder

    def run_command(self, entry: contenders.Entry, operation: str) -> Message:
        """Times one whole process of `zklock`, `etcdctl` or the raw C client."""
        self.program(self.entries[0] if entry.name == RAW_C else entry)
        address, lock = self.environment[entry.server].contacts[0], f"{self.parent}/free"
        request = b""
        if entry.name == contenders.OURS:
            arguments = [lock, "--", "true"] if operation == "run" else [self.parent]
            command = [contenders.build_packaged_zklock(), operation, "--servers", address, *arguments]
        elif entry.name == RAW_C:
            fields = {"workload": "cycle", "path": lock, "cycles": 1} if operation == "run" else {"workload": "search", "path": self.parent}
            command, request = [*entry.command, str(SESSION_TIMEOUT_MS), address], json.dumps(fields).encode() + b"\n"
        else:
            arguments = ["lock", lock, "true"] if operation == "run" else ["get", "--prefix", f"{self.parent}/"]
            command = ["etcdctl", "--endpoints", address, *arguments]
        start = time.perf_counter_ns()
        result = subprocess.run(["/usr/bin/time", "-f", "%M", *command], input=request, capture_output=True, check=False, timeout=120)
        elapsed = time.perf_counter_ns() - start
        if result.returncode != 0:
            raise Failed(f"{command[0]} exited with {result.returncode}: {result.stderr.decode(errors='replace')}")
        listed = {line.partition(b"/held-")[2].partition(b"-lock")[0] for line in result.stdout.splitlines() if b"/held-" in line}
        grants = 1 if operation == "run" else len(listed)
        if entry.name == RAW_C:
            grants = json.loads(result.stdout)["grants"]
        return {"grants": grants, "elapsed_ns": elapsed, "peak_bytes": 1024 * int(result.stderr.split()[-1])}

    def piece(self, entry: contenders.Entry, workload: Workload) -> Message:
        request = workload.request
        if request["workload"] in LOCK_WORKLOADS:
            self.program(entry)
            return self.lock_keys(entry, workload, request) if request["workload"] == "keys" else super().piece(entry, workload)
        if request["workload"] == "calls" and entry.name == RAW_C:
            # The lock service takes keyed locks.
            return self.lock_keys(entry, workload, feature_rows.keys(self.size))
        if request["workload"] == "command":
            response = self.run_command(entry, request["operation"])
        else:
            path = self.parent if request["workload"] == "znodes" else f"{self.parent}-{next(self.numbers)}"
            response = self.program(entry).ask({**request, "path": path}, workload.timeout)
        if response["grants"] != self.row.units(self.size) or response.get("overlaps"):
            raise Failed(f"expected {self.row.units(self.size)} units without overlaps, but the response is {response}")
        return response

    def peak_memory(self, row: Row, size: int) -> int:
        """Returns the peak resident size of a new process of this package that does a row's work once."""
        ours = self.entries[0]
        warm = self.running.pop(ours.name, None)
        try:
            with self.prepared(row, size) as workload:
                response = self.piece(ours, workload)
                return response.get("peak_bytes") or _peak_bytes(self.measured_pid)
        finally:
            if fresh := self.running.pop(ours.name, None):
                fresh.close()
            if warm:
                self.running[ours.name] = warm


def _peak_bytes(pid: int) -> int:
    lines = Path(f"/proc/{pid}/status").read_text().splitlines()
    return 1024 * next(int(line.split()[1]) for line in lines if line.startswith("VmHWM:"))


def prepare(rows: list[Row], entries: list[contenders.Entry]) -> None:
    """Builds the programs that the rows need, so that no build runs between two rounds."""
    interfaces = {row.interface for row in rows}
    if "kits" in interfaces:
        contenders.build_product("kit-contender")
    if "command" in interfaces:
        contenders.install("etcd-client", "time")
        contenders.build_packaged_zklock()
    if "http" in interfaces:
        contenders.build_lock_service()
        contenders.build_http_client()
        for entry in entries:
            if entry.name == "earlier" and not entry.missing:
                contenders.build_earlier_lock_service(entry.command[0])


def measure(bench: FeatureBench, row: Row) -> list[Message]:
    """Returns the results for each of a row's sizes. The last has the growth for ten times the size."""
    results = []
    for size in row.sizes:
        with bench.prepared(row, size) as workload:
            bench.run(workload, math.inf)
        libraries = report.summarise(bench, [workload])[workload.name]["contenders"]
        results.append({"row": row.name, "title": row.title, "unit": row.unit, "size": size, "libraries": libraries})
    ours = [result["libraries"].get(contenders.OURS, {}).get("median") for result in results]
    if len(results) == 2 and all(ours):
        baseline = bench.peak_memory(row, 1)
        for result in results:
            result["peak_bytes"] = bench.peak_memory(row, result["size"])
        usual, large = (max(result["peak_bytes"] - baseline, MEMORY_NOISE_BYTES) for result in results)
        tenfold = 10 * row.sizes[0] / row.sizes[1]
        work = row.units(row.sizes[1]) / row.units(row.sizes[0]) if row.interface == "command" else 10
        results[-1]["growth"] = {"time": work * ours[1] / ours[0], "memory": tenfold * large / usual}
    for result in results:
        say(" | ".join(_cells(result, PEERS).values()))
    return results


def _number(value: float) -> str:
    return f"{value:,.0f}" if value >= 100 else f"{value:.1f}" if value >= 1 else f"{value:.2f}"


def _peer_cell(result: Message) -> str:
    if "missing" in result:
        return "failed"
    return f"{_number(result['median'])} ({1 / result['ratio_quartiles'][1]:.2f}×)" if "ratio_quartiles" in result else "–"


def _cells(result: Message, peers: tuple[str, ...]) -> dict[str, str]:
    ours, growth = result["libraries"].get(contenders.OURS, {}), result.get("growth")
    return {
        "Feature": result["title"], "Size": f"{result['size']:,}", "Unit": result["unit"],
        "This package": _number(ours["median"]) if "median" in ours else "failed",
        **{_HEADINGS[peer]: _peer_cell(result["libraries"].get(peer, {})) for peer in peers},
        "Peak MB": f"{result['peak_bytes'] / 1e6:.0f}" if "peak_bytes" in result else "–",
        "Growth": f"{growth['time']:.1f}, {growth['memory']:.1f}" if growth else "",
    }


def failures(results: list[Message]) -> list[str]:
    """Returns this package's measurements that failed, and the costs that grow faster than their work."""
    found = []
    for result in results:
        ours = result["libraries"].get(contenders.OURS, {})
        if problem := ours.get("missing") or ours.get("ended_early"):
            found.append(f"{result['row']}-{result['size']}: {problem}")
        growth = result.get("growth", {})
        found += [f"the {cost} of {result['row']} grows {factor:.1f}-fold" for cost, factor in growth.items() if factor > GROWTH_LIMIT]
    return found


def write(stem: str, setup: Message, results: list[Message]) -> None:
    """Prints the table, and writes it with its data."""
    peers = tuple(peer for peer in _HEADINGS if any(peer in result["libraries"] for result in results))
    notes = [
        "Times are microseconds for one unit. In parentheses is this package's speed relative to the peer, as the median of paired rounds.",
        f"Growth is that of the time and of the additional memory, for ten times the size. Its limit is {GROWTH_LIMIT}.",
    ]
    report.write_table(stem, {**setup, "results": results}, [_cells(result, peers) for result in results], notes)
