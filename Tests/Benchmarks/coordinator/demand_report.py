"""The table, targets and plot of the demand measurement."""

import dataclasses
from collections import Counter
from typing import Any

from . import plots, report
from .demand import CLIENTS, FACTORS, RowResult

TARGET_SHARE = 0.7
LEAST_SHARE = 0.5
# The categories of a call that times out.
EXPECTED_CATEGORIES = {"busy", "overloaded", "unavailable"}


def _rates(row: RowResult) -> list[float]:
    return [cell.bodies_per_second for cell in row.cells]


def shares(row: RowResult) -> list[float]:
    """Returns each cell's share of the row's best. In an unbounded row, cells with a higher demand do not count."""
    rates = _rates(row)
    return [rate and rate / max(rates[: index + 1] if row.is_unbounded else rates) for index, rate in enumerate(rates)]


def _may_dip(row: RowResult, factor: int) -> bool:
    """At twice the demand, each client makes too few calls to detect that deadlines cancel them. The manual accepts that."""
    return row.is_cancelled and factor == 2


def failures(row: RowResult) -> list[str]:
    found = []
    for factor, cell, share in zip(FACTORS, row.cells, shares(row), strict=True):
        label = f"{row.name} at {factor}×"
        if share < LEAST_SHARE and not _may_dip(row, factor):
            found.append(f"{label} reaches {share:.0%} of its best")
        if cell.overlaps:
            found.append(f"{label} violated mutual exclusion or the permit limit {cell.overlaps} times")
        if unexpected := cell.errors.keys() - EXPECTED_CATEGORIES:
            found.append(f"{label} had errors of the category {', '.join(sorted(unexpected))}")
    # The shares alone would pass a row that has collapsed in every cell.
    if (best := max(_rates(row)) / row.ideal) < LEAST_SHARE:
        found.append(f"{row.name} reaches at most {best:.0%} of its ideal rate")
    return found


def _flagged(share: float, may_dip: bool = False) -> str:
    if share < LEAST_SHARE:
        return f"{share:.0%} **{'known limit' if may_dip else 'FAIL'}**"
    return f"{share:.0%}" + (" **low**" if share < TARGET_SHARE else "")


def _columns(row: RowResult) -> dict[str, str]:
    errors = sum((Counter(cell.errors) for cell in row.cells), Counter[str]())
    cells = zip(FACTORS, _rates(row), shares(row), strict=True)
    return {
        "Row": row.name + (" †" if row.is_unbounded else ""),
        "Calls/s at 1×": f"{row.demand:.1f}",
        **{f"{factor}×": f"{rate:.1f} ({_flagged(share, _may_dip(row, factor))})" for factor, rate, share in cells},
        "Ideal": f"{row.ideal:.1f}",
        "Best of ideal": _flagged(max(_rates(row)) / row.ideal),
        "CPU": f"{row.cpu:.0%}",
        "p99 start lag, ms": f"{max(cell.p99_lag_ms for cell in row.cells):.0f}",
        "Errors": ", ".join(f"{count:,} {category}" for category, count in errors.most_common()) or "none",
    }


def write(stem: str, setup: dict[str, Any], rows: list[RowResult], round_trip: float) -> None:
    """Prints the report, and writes it with its data and its plot."""
    notes = [
        f"Completed bodies per second with {CLIENTS} clients and a round trip of {round_trip * 1e3:g} ms, and their share of the row's best.",
        f"A share below {TARGET_SHARE:.0%} is low, and one below {LEAST_SHARE:.0%} fails. CPU is a share of all cores.",
        f"Violations of mutual exclusion or a permit limit: {sum(cell.overlaps for row in rows for cell in row.cells)}.",
    ]
    if any(row.is_unbounded for row in rows):
        notes.append("† Readers have no limit, so a cell is compared with the best at the same or a lower demand.")
    if any(row.is_cancelled for row in rows):
        notes.append("Cancelled calls do not fail at 2×, where each client makes too few calls to detect the overload.")
    report.write_table(stem, {**setup, "rows": [dataclasses.asdict(row) for row in rows]}, [_columns(row) for row in rows], notes)
    plots.draw_demand({row.name: (_rates(row), row.ideal) for row in rows}, FACTORS, f"{stem}.png")
