"""The rows of the feature table. Each is one feature at a usual size and at a larger one; see PROTOCOL.md."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from .figures import median, trimmed_mean
from .workloads import HOT_INTERVAL, IDLE_MS, Workload

Message = dict[str, Any]

RAW_C = "floor-loop"
SESSIONS = 8
# The calls that a client keeps in flight in the rows that measure a rate.
TASKS = 64
# The time limit of one round.
ROUND_SECONDS = 180


def _per_unit(response: Message) -> float:
    return response["elapsed_ns"] / response["grants"] / 1e3


def _median(response: Message) -> float:
    return median(response["times_ns"]) / 1e3


def _handover(response: Message) -> float:
    return trimmed_mean(response["times_ns"]) / 1e3


def _idle_cpu(response: Message) -> float:
    return response["idle_cpu_ns"] / response["idle_elapsed_ns"] * 1e6 / response["grants"]


@dataclass
class Row:
    """`request` and `units` are functions of the size. The figure is the time in microseconds for one `unit`."""

    name: str
    title: str
    unit: str
    sizes: tuple[int, ...]
    request: Callable[[int], Message]
    peers: tuple[str, ...] = ()
    # The number of `grants` that a response must report.
    units: Callable[[int], int] = lambda size: size
    figure: Callable[[Message], float] = _per_unit
    # "library", "kits", "http" or "command".
    interface: str = "library"
    # For the usual size, and for the larger one.
    rounds: tuple[int, int] = (9, 5)

    def workload(self, size: int) -> Workload:
        is_usual = size == self.sizes[0]
        rounds, warm_up = (self.rounds[0], min(3, self.rounds[0] - 1)) if is_usual else (self.rounds[1], 0)
        return Workload(
            f"{self.name}-{size}", self.name, self.title, self.request(size), self.figure, f"µs for each {self.unit}",
            rounds=(rounds, min(rounds, 2)), warm_up=(warm_up, min(warm_up, 1)), timeout=ROUND_SECONDS, patience=8,
        )


def _chain(depth: int, **more: Any) -> Message:
    return {"workload": "chain", "depth": depth, "sessions": SESSIONS, "round_trips": 2, "settle_ms": 50, **more}


def keys(tasks: int) -> Message:
    return {"workload": "keys", "tasks": tasks, "cycles": _cycles(tasks), "hot_keys": 0, "hot_interval": HOT_INTERVAL}


def _cycles(tasks: int) -> int:
    return 300 if tasks == 1 else 60


def _calls(tasks: int) -> int:
    return tasks * _cycles(tasks)


def _queue(name: str, title: str, sizes: tuple[int, int], recipe: Message) -> Row:
    def request(waiters: int) -> Message:
        return {"workload": "queue", "waiters": waiters, "sessions": SESSIONS, "recipe": {**recipe, "waits_indefinitely": True}}

    return Row(name, title, "waiter", sizes, request, ("curator",), rounds=(5, 3))


def _lock_set(kind: str, title: str) -> Row:
    def request(locks: int) -> Message:
        return {"workload": "sets", "locks": locks, "cycles": 40, "recipe": {"kind": kind, "timeout_seconds": 60}}

    return Row(kind, title, "lock", (4, 40), request, ("earlier", "curator"), units=lambda locks: 40 * locks)


def _once(name: str, title: str, is_cached: bool) -> Row:
    def request(tasks: int) -> Message:
        return {"workload": "once", "tasks": tasks, "cycles": _cycles(tasks), "is_cached": is_cached}

    return Row(name, title, "call", (1, TASKS), request, ("earlier", "curator", "etcd", "postgresql"), units=_calls, rounds=(5, 3))


def _batch(name: str, title: str, overlaps: bool) -> Row:
    def request(count: int) -> Message:
        return {"workload": "batches", "count": count, "sessions": SESSIONS, "batch_size": 50, "has_own_rows": not overlaps}

    return Row(name, title, "item", (1_000, 10_000), request, ("earlier", "curator", "etcd", "postgresql"), rounds=(5, 3))


def _znodes(operation: str) -> Row:
    def request(count: int) -> Message:
        return {"workload": "znodes", "operation": operation, "count": count, "tasks": TASKS}

    return Row(f"client-{operation}", f"Client: {operation}", "znode", (1_000, 10_000), request, ("earlier", RAW_C, "curator"))


def _command(operation: str, title: str) -> Row:
    return Row(
        f"zklock-{operation}", title, "process" if operation == "run" else "lock", (1_000, 10_000),
        lambda locks: {"workload": "command", "operation": operation, "locks": locks}, (RAW_C, "etcd"),
        units=lambda locks: 1 if operation == "run" else locks, interface="command", rounds=(15, 9),
    )


def _kit(name: str, title: str, unit: str = "call", sizes: tuple[int, int] = (1_000, 10_000)) -> Row:
    return Row(name, title, unit, sizes, lambda count: {"workload": name, "count": count}, interface="kits", rounds=(5, 3))


_LOCK_PEERS = ("earlier", RAW_C, "curator", "etcd")

ALL = [
    Row(
        "idle-lock", "Idle lock", "call", (1,), lambda _: {"workload": "revisit", "locks": 60, "cycles": 1, "pause_ms": IDLE_MS},
        _LOCK_PEERS, figure=_median, rounds=(15, 15),
    ),
    Row("handover", "Lock: handover", "handover", (100, 1_000), _chain, _LOCK_PEERS, figure=_handover, rounds=(15, 3)),
    Row("keys", "Keyed lock: new keys", "call", (1, TASKS), keys, _LOCK_PEERS, rounds=(9, 9)),
    Row(
        "reused-keys", "Keyed lock: reused keys", "call", (1, TASKS), lambda tasks: {**keys(tasks), "reuses_keys": True},
        ("earlier", "curator", "etcd"), rounds=(9, 9),
    ),
    _lock_set("multi", "Multi-lock"),
    _lock_set("keyed", "Key array"),
    _lock_set("striped", "Striped lock"),
    Row(
        "election", "Election", "handover", (10, 100), lambda depth: _chain(depth, recipe={"kind": "election"}),
        (RAW_C, "curator", "etcd"), figure=_handover, rounds=(15, 9),
    ),
    _once("once-new", "`RunOnce`: new keys", is_cached=False),
    _once("once-cached", "`RunOnce`: cache hits", is_cached=True),
    Row(
        "store", "Result store: new keys", "call", (1, TASKS),
        lambda tasks: {"workload": "once", "tasks": tasks, "cycles": _cycles(tasks), "count": _calls(tasks)},
        ("earlier", "curator", "etcd"), units=_calls, interface="kits", rounds=(5, 3),
    ),
    _batch("batch", "Batch claim", overlaps=True),
    _batch("batch-apart", "Batch claim, little overlap", overlaps=False),
    Row(
        "jobs-start", "Jobs: delay until all start", "job", (100, 1_000), lambda count: {"workload": "jobs", "count": count},
        ("earlier",), rounds=(5, 3),
    ),
    Row(
        "jobs-idle", "Jobs: CPU time in an idle second", "job", (100, 1_000),
        lambda count: {"workload": "idle-jobs", "count": count, "seconds": 4}, figure=_idle_cpu, rounds=(1, 1),
    ),
    _kit("job-set", "Job set: delay until all start", "job"),
    _kit("shards", "Shards: a fourth instance joins", "moved shard", (100, 1_000)),
    _command("run", "`zklock run … -- true`"),
    _command("ls", "`zklock ls`"),
    Row(
        "http", "Lock service over HTTP", "call", (1, TASKS), lambda tasks: {"workload": "calls", "tasks": tasks, "cycles": _cycles(tasks)},
        ("earlier", RAW_C, "etcd"), units=_calls, interface="http", rounds=(5, 3),
    ),
    *(_znodes(operation) for operation in ("reads", "writes", "watches", "listings")),
    _kit("memory-ensemble", "`MemoryEnsemble`"),
    _kit("fault-proxy", "`FaultProxy`"),
    # These are last, because Curator's thousands of threads and listings disturb both JVMs for a while.
    _queue("read-write", "Read-write lock", (300, 3_000), {"kind": "read-write"}),
    _queue("semaphore-5", "Semaphore, 5 permits", (600, 6_000), {"kind": "semaphore", "permits": 5}),
    _queue("semaphore-50", "Semaphore, 50 permits", (600, 6_000), {"kind": "semaphore", "permits": 50}),
]
