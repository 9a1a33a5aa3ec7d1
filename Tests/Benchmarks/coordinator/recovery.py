"""Measures how soon steady traffic recovers from a fault, and which errors it gets. See PROTOCOL.md."""

import contextlib
import dataclasses
import itertools
import os
import random
import tempfile
import time
from collections import Counter
from dataclasses import dataclass
from typing import Any

from . import contenders, faults, processes, report, servers
from .demand import SESSION_TIMEOUT_MS
from .measure import Failed, say

PEERS = ("curator", "etcd")
RATE = 300
SESSIONS = 3
KEYS = 20
TWIN_SHARE = 0.1
# By the number of servers. Three servers on two cores are too slow for the full rate until their code is compiled.
WARM_UP_SECONDS = {1: 8, 3: 40}
FAULT_AT_SECONDS = 4
# A call counts towards the rate only if it succeeds this soon after it was due, which excludes a backlog.
PROMPT_SECONDS = 0.25
STEPS_PER_SECOND = 10
WINDOW_STEPS = 5
RECOVERED_SHARE = 0.9
AIM_SECONDS = 1
# The optimizing compilers of servers that have just started would take most of a small machine's CPU time.
JAVA_OPTIONS = ("-XX:TieredStopAtLevel=1",)

SETTINGS = {"timeout_seconds": 2, "body_seconds": 0.005, "maximum_hold_seconds": 60}
RECIPES: dict[str, dict[str, Any]] = {
    **{kind: {"kind": kind} for kind in ("lock", "turns", "keyed", "read-write", "multi", "striped", "once")},
    "two-keys": {"kind": "keyed"},
    "semaphore": {"kind": "semaphore", "permits": 2},
    "batch": {"kind": "batch", "batch_size": 2, "claim_seconds": 2, "retry_seconds": 0.05},
}


@dataclass
class Result:
    """One library's figures for one fault. Times are in seconds since its end, and `None` if the event did not occur."""

    fault: str
    library: str
    earlier_rate: float
    reconnected: float | None
    recovered: float | None
    # The time from the reconnect, or from the end of a pause, until `recovered`.
    recovery: float | None
    errors: dict[str, int]
    falsely_busy: int | None
    terms: int | None
    # The end of the fault since the start of the traffic, and the prompt calls that were due in each step.
    fault_end: float
    prompt_calls: list[int]


def _calls(seconds: int) -> list[dict[str, Any]]:
    generator = random.Random(0)
    calls: list[dict[str, Any]] = []
    for number in range(seconds * RATE):
        if not calls or generator.random() >= TWIN_SHARE:
            recipe = generator.choice(list(RECIPES))
            count = 2 if recipe in ("two-keys", "multi", "batch") else 1
            keys = [number] if recipe == "once" else generator.sample(range(KEYS), count)
            call = {"due": number / RATE, "recipe": recipe, "keys": [f"key-{key}" for key in keys]}
        calls.append({**call, "session": generator.randrange(SESSIONS), "writes": recipe == "read-write" and number % 2 == 0})
    return calls


def _request(name: str, seconds: int, leads: bool = False) -> dict[str, Any]:
    return {
        "workload": "recovery", "path": f"/{name}", "sessions": SESSIONS, "leads": leads, "calls": _calls(seconds),
        "recipes": {key: SETTINGS | recipe for key, recipe in RECIPES.items()}, "start": time.time() + 0.5,
    }


def _recovered_at(prompt: list[int], earlier_rate: float) -> float | None:
    """Returns the time from which every window has the required rate, unless less than two seconds remain."""
    required = RECOVERED_SHARE * earlier_rate * WINDOW_STEPS / STEPS_PER_SECOND
    low = [step for step in range(len(prompt) - WINDOW_STEPS + 1) if sum(prompt[step : step + WINDOW_STEPS]) < required]
    first = max(low, default=-1) + 1
    return first / STEPS_PER_SECOND if len(prompt) - first >= 2 * STEPS_PER_SECOND else None


def _evaluate(library: str, fault: faults.Fault, end: float, calls: list[dict[str, Any]], response: dict[str, Any]) -> Result:
    if response.get("overlaps"):
        raise Failed(f"{library}, {fault.name}: {response['overlaps']} grants while the lock was held")
    prompt, errors, falsely_busy = [0] * (len(calls) * STEPS_PER_SECOND // RATE), Counter[str](), 0
    for call, outcome in zip(calls, response["outcomes"], strict=True):
        if category := outcome.get("category") or ("empty batch" if outcome.get("bodies") == 0 else None):
            errors[category] += 1
            falsely_busy += category == "busy" and not outcome["was_held"]
        elif outcome["end"] - call["due"] <= PROMPT_SECONDS:
            prompt[int(call["due"] * STEPS_PER_SECOND)] += 1
    # The first calls create the paths, and the last ones run into the fault.
    last = FAULT_AT_SECONDS * STEPS_PER_SECOND - WINDOW_STEPS
    earlier_rate = sum(prompt[last - 2 * STEPS_PER_SECOND : last]) / 2
    later = [[at - end for at in times if at > FAULT_AT_SECONDS] for times in response["connections"]]
    reconnected = max((max(0, times[0]) for times in later if times), default=None)
    recovered = recovery = None
    if earlier_rate >= RECOVERED_SHARE * RATE and (at := _recovered_at(prompt, earlier_rate)) is not None:
        recovered = max(0, at - end)
        is_pause = fault.kind == "frozen" and fault.members == 1
        recovery = recovered if is_pause else max(0, recovered - (reconnected or 0))
    return Result(
        fault.name, library, earlier_rate, reconnected, recovered, recovery, dict(errors.most_common()),
        None if library in PEERS else falsely_busy, response.get("terms"), end, prompt,
    )


def _run(client: processes.Contender, server: servers.ZooKeeper | servers.Etcd, fault: faults.Fault) -> Result:
    say(f"{client.name}: {fault.name}")
    index = server.leader() if fault.members > 1 else 0
    # Leave time for a restart, an election, or the clients' backoff after a long fault.
    afterwards = max(12 if fault.kind == "stopped" else 8, fault.seconds or 14)
    seconds = FAULT_AT_SECONDS + fault.seconds + afterwards
    request = _request(fault.name, seconds, fault.leads)
    if fault.knows_tick:
        request["tick_ms"] = servers.STANDALONE_TICK_MS
    client.send(request)
    time.sleep(max(0, request["start"] + FAULT_AT_SECONDS - time.time()))
    fault.cause(server, index)
    end = time.time() - request["start"]
    response = client.answer(seconds + 60)
    if fault.members > 1:
        server.restart(index)
    return _evaluate(client.name, fault, end, request["calls"], response)


def measure(directory: str, entries: list[contenders.Entry], wanted: list[faults.Fault]) -> tuple[list[Result], dict[str, str]]:
    """Measures one library at a time, on servers of its own. Also returns the servers' versions."""
    if any(fault.kind == "dropped" for fault in wanted):
        faults.isolate_network()
    results, versions = [], {}
    for entry, members in itertools.product(entries, (1, 3)):
        chosen = [fault for fault in wanted if fault.members == members and (entry.name not in PEERS or fault.kind == "stopped")]
        if not chosen:
            continue
        home = tempfile.mkdtemp(dir=directory)
        server = servers.Etcd(home, members) if entry.server == "etcd" else servers.ZooKeeper(home, members, JAVA_OPTIONS)
        with contextlib.closing(server):
            versions[entry.server] = server.version
            command = [*entry.command, str(SESSION_TIMEOUT_MS), *server.addresses]
            with contextlib.closing(processes.Contender(entry.name, command, os.path.join(home, "client.log"))) as client:
                for fault in chosen:
                    # After a fault, an ensemble has a member that has just started.
                    if fault is chosen[0] or members > 1:
                        client.ask(_request(f"warm-up-{fault.name}", WARM_UP_SECONDS[members]), 120)
                    results.append(_run(client, server, fault))
    return results, versions


def _verdict(row: Result) -> str:
    if row.earlier_rate < RECOVERED_SHARE * RATE:
        return "**INVALID**: slow before the fault"
    if row.library in PEERS:
        return ""
    return "met" if row.recovery is not None and row.recovery <= AIM_SECONDS else "**NOT MET**"


def write(stem: str, setup: dict[str, Any], results: list[Result]) -> None:
    """Prints the report, and writes it with its data."""

    def cell(value: float | None, otherwise: str) -> str:
        return otherwise if value is None else f"{value:.1f}"

    names = [fault.name for fault in faults.ALL]
    table = [
        {
            "Fault": row.fault, "Library": row.library, "Earlier calls/s": f"{row.earlier_rate:.0f}",
            "Reconnected, s": cell(row.reconnected, "–"), "Rate back, s": cell(row.recovered, "not seen"),
            "Recovery, s": cell(row.recovery, "not seen"), f"Aim of {AIM_SECONDS} s": _verdict(row),
            "Errors": ", ".join(f"{count:,} {category}" for category, count in row.errors.items()),
            "Busy but free": "–" if row.falsely_busy is None else str(row.falsely_busy),
        }
        for row in sorted(results, key=lambda row: names.index(row.fault))
    ]
    notes = [
        "The first two times count from the end of the fault, or from the failure of the leader.",
        "The recovery counts from the reconnect of the last client, or from the end of a pause.",
        *(f"{row.library}, {row.fault}: {SESSIONS} leaders had {row.terms} terms." for row in results if row.terms is not None),
    ]
    report.write_table(stem, {**setup, "results": [dataclasses.asdict(row) for row in results]}, table, notes)
