"""Measures calls that arrive at a fixed rate, whether or not the earlier ones have finished."""

import argparse
import itertools
import math
import os
import time
from dataclasses import dataclass, field

from kazoo.exceptions import KazooException

from . import contenders, figures, processes, workloads
from .measure import Bench, Failed, say

PEERS = (contenders.LIMITED, "curator", "etcd")
DEFAULT_STEPS = "0.5:8,1:8,2:60,5:10"
TIMEOUT_SECONDS = 2
# The start of a step is not measured. At twice the capacity, a FIFO queue takes this long to delay a call by its timeout.
RAMP_SECONDS = 2 * TIMEOUT_SECONDS
# How long the calls of a step may take to finish after the last arrival.
DRAIN_SECONDS = 60
# The resolution of the waits.
BUCKET_MICROSECONDS = 100
# The capacity is the best closed-loop rate with one of these numbers of tasks.
TASK_COUNTS = (64, 512)
# A client and its servers have recovered from a step when they use less than this share of one core.
IDLE_CORE_SHARE = 0.2

_KEYS = next(workload for workload in workloads.ALL if workload.name == "W12-64")


@dataclass(order=True)
class Step:
    """An arrival rate, as a multiple of the capacity, and its duration."""

    factor: float
    seconds: float


@dataclass
class StepResult:
    """The figures for the part of a step that follows the ramp. Rates are per second."""

    step: Step
    # Measured directly before the step, because the speed of the machine varies.
    capacity: float
    arrival_rate: float
    grant_rate: float
    # Calls that failed for a reason other than their timeout or the limit on waiting calls.
    failures: int
    p99_wait_ms: float | None
    longest_lag_ms: float
    # The client's peak resident memory in the first and the last third.
    early_bytes: int
    late_bytes: int
    # Shares of all cores.
    client_cpu: float
    server_cpu: float

    @property
    def share(self) -> float:
        return self.grant_rate / self.capacity


@dataclass
class Series:
    """The results of one library."""

    tasks: int = 0
    results: list[StepResult] = field(default_factory=list)
    problem: str | None = None

    def at(self, factor: float) -> StepResult | None:
        """Returns the run of a step that granted the median share of its capacity."""
        runs = sorted((result for result in self.results if result.step.factor == factor), key=lambda result: result.share)
        return runs[(len(runs) - 1) // 2] if runs else None

    def medians(self) -> list[StepResult]:
        return [result for result in self.results if result is self.at(result.step.factor)]


def parse_steps(text: str) -> list[Step]:
    """Returns the steps in ascending order, so that none inherits the memory of a higher load."""
    steps: list[Step] = []
    for item in text.split(","):
        factor, _, seconds = item.partition(":")
        try:
            step = Step(float(factor), float(seconds))
        except ValueError:
            raise argparse.ArgumentTypeError(f"'{item}' is not FACTOR:SECONDS, such as 2:60") from None
        if not (0 < step.factor <= 100 and RAMP_SECONDS + 1 <= step.seconds <= 3600):
            raise argparse.ArgumentTypeError(f"'{item}' needs a positive factor up to 100, and {RAMP_SECONDS + 1} to 3600 seconds")
        if any(step.factor == other.factor for other in steps):
            raise argparse.ArgumentTypeError(f"the factor {factor} appears twice")
        steps.append(step)
    return sorted(steps)


def p99_milliseconds(wait_counts: list[int]) -> float | None:
    """Returns the upper bound of the bucket that contains the 99th percentile, or `None` if there was no grant."""
    rank = math.ceil(0.99 * sum(wait_counts))
    if not rank:
        return None
    bucket = next(index for index, count in enumerate(itertools.accumulate(wait_counts)) if count >= rank)
    return (bucket + 1) * BUCKET_MICROSECONDS / 1e3


class Load:
    """Loads one library, and observes its client and its servers."""

    def __init__(self, bench: Bench, entry: contenders.Entry) -> None:
        self.bench, self.entry = bench, entry
        self.client = bench.contender(entry)

    def closed_loop_rate(self, tasks: int) -> float:
        """Returns the median of three rounds of about a second. A short round before them determines their size."""

        def rate(cycles: int) -> float:
            request = {**_KEYS.request, "tasks": tasks, "cycles": cycles, "omits_times": True}
            return _KEYS.figure(self.bench.lock_keys(self.entry, _KEYS, request))

        cycles = math.ceil(rate(max(TASK_COUNTS) // tasks) / tasks)
        rates = []
        for _ in range(3):
            rates.append(rate(cycles))
            cycles = math.ceil(rates[-1] / tasks)
        return figures.median(rates)

    def best_task_count(self) -> int:
        """Returns the number of tasks that reaches the best closed-loop rate."""
        few, many = TASK_COUNTS
        rate = self.closed_loop_rate(few)
        # With a slow library, that many tasks would by themselves delay the calls until they time out.
        if many / rate > TIMEOUT_SECONDS / 2:
            return few
        return many if self.closed_loop_rate(many) > rate else few

    def cpu_seconds(self) -> tuple[float, float]:
        """Returns the CPU time of the client, and that of its servers."""
        servers = self.bench.environment[self.entry.server].processes
        return processes.processor_time(self.client.process.pid), sum(processes.processor_time(each.pid) for each in servers)

    def is_idle(self) -> bool:
        before, seconds = sum(self.cpu_seconds()), 0.3
        time.sleep(seconds)
        return sum(self.cpu_seconds()) - before < IDLE_CORE_SHARE * seconds

    def peak_memory(self, seconds: float) -> int:
        peak, end = 0, time.monotonic() + seconds
        while (left := end - time.monotonic()) > 0:
            time.sleep(min(left, 0.2))
            peak = max(peak, processes.resident_bytes(self.client.process.pid))
        return peak

    def run(self, step: Step, series: Series) -> None:
        """Adds the result of a step to `series`, and waits until the client and the servers have recovered."""
        capacity = self.closed_loop_rate(series.tasks)
        parent = f"/{self.entry.name}-{len(series.results)}"
        witness = self.bench.environment["witness"] if self.entry.server == "zookeeper" else None
        if witness:
            witness.create_parent(parent)
        schedule = {
            "rate": step.factor * capacity, "seconds": step.seconds, "ramp_seconds": RAMP_SECONDS,
            "timeout_seconds": TIMEOUT_SECONDS, "bucket_us": BUCKET_MICROSECONDS,
        }
        self.client.send({"workload": "arrivals", "path": parent, "tasks": series.tasks, "schedule": schedule})
        time.sleep(RAMP_SECONDS)
        seconds, before = step.seconds - RAMP_SECONDS, self.cpu_seconds()
        early, _, late = (self.peak_memory(seconds / 3) for _ in range(3))
        cores = len(os.sched_getaffinity(0))
        client_cpu, server_cpu = ((new - old) / seconds / cores for new, old in zip(self.cpu_seconds(), before, strict=True))
        tally = self.client.answer(DRAIN_SECONDS)["tally"]
        grants = sum(tally["wait_counts"])
        if witness and (created := witness.settled_keys(parent)[0]) < grants:
            raise Failed(f"{grants} keys were locked, but the server created only {created} paths")
        series.results.append(
            StepResult(
                step, capacity, tally["arrivals"] / seconds, grants / seconds, tally["failures"], p99_milliseconds(tally["wait_counts"]),
                tally["longest_lag_ns"] / 1e6, early, late, client_cpu, server_cpu,
            )
        )
        say(f"{self.entry.name} at {step.factor:g} times {capacity:,.0f}: {grants / seconds:,.0f} grants/s")
        if witness:
            witness.delete_keys(parent)
        processes.until(self.is_idle, "the client and the servers are idle")


def measure(bench: Bench, entry: contenders.Entry, steps: list[Step], runs: int) -> Series:
    """Measures each step, and repeats those that overload this package. A failure ends the series."""
    series = Series(problem=entry.missing)
    if entry.missing:
        return series
    try:
        load = Load(bench, entry)
        series.tasks = load.best_task_count()
        for step in steps:
            for _ in range(runs if step.factor > 1 and entry.name in (contenders.OURS, contenders.LIMITED) else 1):
                load.run(step, series)
    except (processes.ContenderFailed, Failed, KazooException, RuntimeError) as problem:
        series.problem = str(problem) or repr(problem)
        say(f"{entry.name}: {series.problem}")
        bench.drop(entry)
    return series
