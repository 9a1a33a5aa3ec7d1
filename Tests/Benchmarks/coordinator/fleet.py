"""Measures what a call costs when the calls come from many sessions, which leaves a client few writes to group."""

import contextlib
import dataclasses
import math
import random
import time
from collections import Counter
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from . import contenders, figures, report, transactions
from .demand import SESSION_TIMEOUT_MS
from .measure import Bench, check, say

PEERS = ("curator", "etcd")
SESSIONS = 50
TASKS = 4 * SESSIONS
PACED_RATE = 100
SATURATED_SECONDS = 6
WARM_UP_SECONDS = 8
# How long a client gets to delete its empty paths after the last call.
SETTLE_SECONDS = 0.5
TIMEOUT_SECONDS = 120


@dataclass
class Case:
    """A kind of call. Only those for new keys are also measured at saturation and with the peers."""

    name: str
    recipe: dict[str, Any]
    new_keys: int = 0
    # The keys that successive calls use instead of new ones.
    keys: list[str] | None = None
    write_limit: float | None = None


CASES = [
    Case("New key", {"kind": "keyed"}, new_keys=1, write_limit=3.1),
    Case("Two new keys", {"kind": "keyed"}, new_keys=2, write_limit=4),
    Case("Free plain lock", {"kind": "lock"}, keys=[f"lock-{session}" for session in range(SESSIONS)]),
    Case("Free permit", {"kind": "semaphore", "permits": TASKS}, keys=["semaphore"]),
    Case("Read lock", {"kind": "read-write"}, keys=["lock"]),
    Case("Four contended keys", {"kind": "keyed", "body_seconds": 0.01}, keys=random.Random(0).choices("abcd", k=1200)),
]


@dataclass
class Result:
    """One library's figures for one case and load. Counts are per call."""

    call: str
    load: str
    library: str
    calls_per_second: float
    p50_ms: float
    p99_ms: float
    # Includes the failed writes and the deferred deletions, but no heartbeats.
    writes: float
    failed: float
    deferred: float
    heartbeats: float
    requests: float
    write_limit: float | None

    @property
    def is_met(self) -> bool:
        return self.write_limit is None or self.writes <= self.write_limit


class Fleet:
    """The sessions of one library."""

    def __init__(self, bench: Bench, entry: contenders.Entry) -> None:
        self.entry, self.server = entry, bench.environment[entry.server]
        self.witness = bench.environment["witness"] if entry.server == "zookeeper" else None
        self.client = bench.start(entry, entry.name, SESSION_TIMEOUT_MS)
        self.requests = self.server.requests if self.witness else self.server.key_requests
        self.parents = 0

    def call(self, case: Case, parent: str, cycles: int, rate: int | None) -> dict[str, Any]:
        request = {
            "workload": "fleet", "path": parent, "sessions": SESSIONS, "tasks": TASKS, "cycles": cycles, "rate": rate,
            "locks": case.new_keys, "keys": case.keys, "recipe": {**case.recipe, "timeout_seconds": TIMEOUT_SECONDS},
        }
        response: dict[str, Any] = self.client.ask(request, TIMEOUT_SECONDS)
        check(self.entry, None, request, response, None)
        time.sleep(SETTLE_SECONDS)
        return response

    def run(self, case: Case, cycles: int, rate: int | None = None) -> Result:
        self.parents += 1
        parent = f"/fleet-{self.entry.name}-{self.parents}"
        if self.witness:
            self.witness.create_parent(parent)
        if case.keys:
            # The first calls create the paths.
            self.call(case, parent, 1, rate)
        first, requests = self.server.writes(), self.requests()
        response = self.call(case, parent, cycles, rate)
        deferred = self.witness.settled_keys(parent)[1] if self.witness and case.new_keys else 0
        last, requests = self.server.writes(), self.requests() - requests
        kinds = Counter[str]()
        if self.witness:
            if case.new_keys:
                self.witness.delete_keys(parent)
            kinds = transactions.count(Path(self.server.data_directory), range(first + 1, last + 1))
        calls, times, heartbeats = response["grants"], response["times_ns"], kinds["heartbeat"]
        return Result(
            case.name, "paced" if rate else "saturated", self.entry.name, calls / response["elapsed_ns"] * 1e9,
            p50_ms=figures.median(times) / 1e6, p99_ms=figures.quantile(times, 0.99) / 1e6,
            writes=(last - first - heartbeats + deferred) / calls, failed=kinds["failed"] / calls, deferred=deferred / calls,
            heartbeats=heartbeats / calls, requests=(requests - heartbeats) / calls,
            write_limit=case.write_limit if self.entry.name == contenders.OURS else None,
        )

    def warm_up(self) -> float:
        """Opens the sessions, loads the server, and returns the last rate of calls for new keys."""
        rate = self.run(CASES[0], 1).calls_per_second
        end = time.monotonic() + WARM_UP_SECONDS
        while time.monotonic() < end:
            rate = self.run(CASES[0], math.ceil(2 * rate / TASKS)).calls_per_second
        return rate

    def close(self) -> None:
        self.client.close()


def measure(bench: Bench, entry: contenders.Entry) -> list[Result]:
    """Measures one library while no other is connected, because the server's counters cover all clients."""
    results = []
    is_peer = entry.name in PEERS
    with contextlib.closing(Fleet(bench, entry)) as fleet:
        rate = fleet.warm_up()
        for case in CASES:
            if is_peer and not case.new_keys:
                continue
            say(f"{entry.name}: {case.name}")
            # A client of this package sweeps a keyed lock at most once per session timeout.
            seconds = SESSION_TIMEOUT_MS / 1e3 if case.recipe["kind"] == "keyed" and not is_peer else 6
            results.append(fleet.run(case, round(seconds * PACED_RATE / TASKS), PACED_RATE))
            if case.new_keys:
                results.append(fleet.run(case, math.ceil(SATURATED_SECONDS * rate / case.new_keys / TASKS)))
    return results


def write(stem: str, setup: dict[str, Any], results: list[Result]) -> None:
    """Prints the report, and writes it with its data."""
    names = [case.name for case in CASES]
    table = [
        {
            "Call": row.call, "Load": row.load, "Library": row.library, "Calls/s": f"{row.calls_per_second:,.0f}",
            "p50, ms": f"{row.p50_ms:,.1f}", "p99, ms": f"{row.p99_ms:,.1f}", "Writes": f"{row.writes:.2f}",
            "Failed": f"{row.failed:.2f}", "Deferred": f"{row.deferred:.2f}", "Heartbeats": f"{row.heartbeats:.2f}",
            "Requests": f"{row.requests:.2f}",
            "Target": f"≤ {row.write_limit:g}, {'met' if row.is_met else '**NOT MET**'}" if row.write_limit else "",
        }
        for row in sorted(results, key=lambda row: (names.index(row.call), row.load))
    ]
    notes = [
        f"{SESSIONS} sessions with {TASKS // SESSIONS} tasks each. Times include the release, and counts are per call.",
        "Writes include the failed ones, and one deferred deletion for each new key's path that remains after the run.",
        "Writes and requests exclude heartbeats.",
    ]
    report.write_table(stem, {**setup, "results": [dataclasses.asdict(row) for row in results]}, table, notes)
