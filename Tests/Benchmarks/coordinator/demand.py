"""Measures whether a recipe completes fewer bodies when more calls arrive. PROTOCOL.md explains the definitions."""

import argparse
import contextlib
import math
import os
import random
import time
from collections import Counter
from dataclasses import dataclass
from typing import Any

from . import contenders, figures, processes
from .measure import Bench, say

CLIENTS = 20
FACTORS = (1, 2, 10)
DEFAULT_ROUND_TRIP = 0.05
# The library's default.
SESSION_TIMEOUT_MS = 12_000
# How long the clients may take to connect, and to finish their calls after the last arrival.
DRAIN_SECONDS = 60

# These times are in round trips, so that a longer round trip lowers the CPU load without changing the experiment.
TIMEOUT = 40
RETRY_PAUSE = 10
RAMP = 80
MEASURED = 280
# Every period of this length gets the same number of calls, so that a cell's demand does not depend on the seed.
PERIOD = 40


@dataclass(frozen=True)
class Recipe:
    """A recipe and the calls that it receives."""

    kind: str
    keys: int = 1
    keys_per_call: int = 1
    permits: int = 1
    batch_size: int = 1
    writer_share: float = 0
    # In round trips.
    body: int = 4


@dataclass(frozen=True)
class Row:
    """A recipe with calls that wait or calls that do not. Its rates are per hold, which is a body and one round trip."""

    name: str
    recipe: Recipe
    waits: bool
    # The bodies that an ideal implementation completes.
    ideal: float
    # The calls that saturate an ideal implementation.
    demand: float
    # Whether a deadline cancels each call long before its timeout.
    is_cancelled: bool = False


def _rows(name: str, recipe: Recipe, ideal: float, try_demand: float, try_ideal: float | None = None) -> list[Row]:
    return [
        Row(f"{name}-wait", recipe, True, ideal, ideal),
        Row(f"{name}-try", recipe, False, try_ideal or ideal, try_demand),
        Row(f"{name}-cancel", recipe, True, ideal, ideal, is_cancelled=True),
    ]


ROWS = [
    *_rows("lock", Recipe("lock"), ideal=1, try_demand=4),
    *_rows("keyed", Recipe("keyed", keys=3), ideal=3, try_demand=12),
    # Two pairs fit, but in FIFO order a waiting pair also blocks its free key.
    *_rows("two-keys", Recipe("keyed", keys=5, keys_per_call=2), ideal=1.33, try_demand=12, try_ideal=2),
    # Ten calls need one hold for the writer, and another for the readers unless two writers are adjacent.
    *_rows("read-write", Recipe("read-write", writer_share=0.1), ideal=10 / 1.9, try_demand=10 / 1.9),
    *_rows("semaphore", Recipe("semaphore", permits=20, body=10), ideal=20, try_demand=18),
    *_rows("batch", Recipe("batch", keys=8, keys_per_call=8, batch_size=2, body=10), ideal=4, try_demand=6),
]


@dataclass
class Cell:
    """The result of one row at one demand."""

    bodies_per_second: float
    overlaps: int
    # The calls that threw, by category, including those of the ramp.
    errors: dict[str, int]
    p99_lag_ms: float


@dataclass
class RowResult:
    """The cells of one row, in the order of `FACTORS`. Rates are per second."""

    name: str
    demand: float
    ideal: float
    # Whether more calls can complete more bodies without limit, because readers share the lock.
    is_unbounded: bool
    is_cancelled: bool
    cells: list[Cell]
    # The share of all cores that the clients and the servers used.
    cpu: float


def parse_rows(text: str) -> list[Row]:
    """Returns the rows that a list of rows, recipes, `wait`, `try`, `cancel` or `all` selects."""
    names = {row: {"all", row.name, *row.name.rsplit("-", 1)} for row in ROWS}
    wanted = set(text.split(","))
    if unknown := wanted.difference(*names.values()):
        raise argparse.ArgumentTypeError(f"'{min(unknown)}' selects none of these rows: {', '.join(row.name for row in ROWS)}")
    return [row for row in ROWS if names[row] & wanted]


def _calls(row: Row, factor: int, round_trip: float) -> list[dict[str, Any]]:
    """Returns the calls of a cell, which are the same in every run."""
    recipe, generator = row.recipe, random.Random(f"{row.name.replace('-cancel', '-wait')} {factor}")
    per_period = factor * row.demand * PERIOD / (recipe.body + 1)
    count = round(per_period * (RAMP + MEASURED) / PERIOD)
    periods = sorted(math.floor(number / per_period) + generator.random() for number in range(count))
    writers = set(generator.sample(range(count), round(count * recipe.writer_share)))
    keys = [f"key-{number}" for number in range(recipe.keys)]
    return [
        {
            "due": period * PERIOD * round_trip, "session": generator.randrange(CLIENTS),
            "keys": generator.sample(keys, recipe.keys_per_call), "writes": number in writers,
        }
        for number, period in enumerate(periods)
    ]


def _cell(response: dict[str, Any], round_trip: float) -> Cell:
    outcomes = response["outcomes"]
    bodies = sum(outcome["bodies"] for outcome in outcomes if RAMP <= outcome["end"] / round_trip < RAMP + MEASURED)
    errors = Counter(outcome["category"] for outcome in outcomes if "category" in outcome)
    lag = figures.quantile([outcome["lag"] for outcome in outcomes], 0.99)
    return Cell(bodies / (MEASURED * round_trip), response["overlaps"], dict(errors), lag * 1e3)


def measure(bench: Bench, entry: contenders.Entry, row: Row, round_trip: float) -> RowResult:
    """Runs the cells of a row concurrently, each in a new process and under its own path."""
    recipe = {
        "kind": row.recipe.kind, "permits": row.recipe.permits, "batch_size": row.recipe.batch_size,
        "body_seconds": row.recipe.body * round_trip, "retry_seconds": RETRY_PAUSE * round_trip,
        "timeout_seconds": TIMEOUT * round_trip * (15 if row.is_cancelled else 1) if row.waits else None,
        "cancel_seconds": TIMEOUT * round_trip if row.is_cancelled else None,
    }
    name = row.name if entry.name == contenders.OURS else f"{row.name} ({entry.name})"
    with contextlib.ExitStack() as stack:
        clients = []
        for factor in FACTORS:
            label = f"{entry.name}-{row.name}-{factor}"
            bench.environment["witness"].create_parent(f"/{label}")
            client = bench.start(entry, label, SESSION_TIMEOUT_MS)
            # Closing the sessions would take a round trip each.
            stack.callback(client.kill)
            calls = _calls(row, factor, round_trip)
            client.send({"workload": "demand", "path": f"/{label}", "sessions": CLIENTS, "recipe": recipe, "calls": calls})
            clients.append(client)
        pids = [client.process.pid for client in clients] + [server.pid for server in bench.environment["zookeeper"].processes]
        began, before = time.monotonic(), sum(map(processes.processor_time, pids))
        cells = [_cell(client.answer((RAMP + MEASURED + TIMEOUT) * round_trip + DRAIN_SECONDS), round_trip) for client in clients]
        cpu = (sum(map(processes.processor_time, pids)) - before) / (time.monotonic() - began) / len(os.sched_getaffinity(0))
    say(f"{name}: {', '.join(f'{cell.bodies_per_second:.1f}' for cell in cells)} bodies/s")
    hold = (row.recipe.body + 1) * round_trip
    return RowResult(name, row.demand / hold, row.ideal / hold, row.recipe.kind == "read-write", row.is_cancelled, cells, cpu)
