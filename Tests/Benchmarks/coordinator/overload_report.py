"""The tables, targets and plot of the overload measurement."""

import dataclasses
import json
import math
from pathlib import Path

from . import contenders, plots, report, warmup
from .overload import RAMP_SECONDS, TIMEOUT_SECONDS, Series

# The least share of its capacity that this package must grant, by configuration and load factor.
LEAST_SHARES = {
    (contenders.OURS, 2): 0.70, (contenders.OURS, 5): 0.50, (contenders.LIMITED, 2): 0.75, (contenders.LIMITED, 5): 0.50,
}


def checks(libraries: dict[str, Series]) -> list[dict]:
    """Returns the targets. The value and the verdict of a target are `None` if its step did not run."""
    found = []

    def check(text: str, value: float | None, limit: float, at_least: bool = True) -> None:
        is_met = None if value is None else value >= limit if at_least else value <= limit
        found.append({"target": f"{text}, {'≥' if at_least else '≤'} {limit:g}", "value": value, "met": is_met})

    ours = libraries[contenders.OURS]
    for (name, factor), share in LEAST_SHARES.items():
        result, label = libraries.get(name, Series()).at(factor), f"{name}, {factor}×"
        check(f"{label}: grants relative to the capacity", result and result.share, share)
        check(f"{label}: arrivals relative to the schedule", result and result.arrival_rate / result.capacity / factor, 0.95)
        megabytes = result and max(result.early_bytes, result.late_bytes) / 1e6
        check(f"{label}: MB of memory", megabytes, 100 if name == contenders.LIMITED else 150, at_least=False)
        if name == contenders.LIMITED:
            check(f"{label}: p99 wait in ms", result and result.p99_wait_ms, TIMEOUT_SECONDS * 1e3 / 2, at_least=False)
    double, etcd = ours.at(2), libraries.get("etcd", Series()).at(2)
    check("2×: seconds of load", double and double.step.seconds, 60)
    check("2×: late memory relative to early memory", double and double.late_bytes / double.early_bytes, 1.1, at_least=False)
    check("2×: grants relative to etcd's (taken as at least 1/s)", double and etcd and double.grant_rate / max(etcd.grant_rate, 1), 3)
    return found


def _number(value: float | None, digits: int = 0) -> str:
    return "–" if value is None else f"{value:,.{digits}f}"


def _markdown(document: dict, libraries: dict[str, Series]) -> str:
    lines = [report.heading(document), "", warmup.describe(document["warm_up"])]
    columns = (
        "Load", "Seconds", "Tasks", "Capacity",
        "Arrivals/s", "Longest start lag, ms", "Grants/s", "Of capacity", "p99 wait, ms", "Errors",
        "Early MB", "Late MB", "Client CPU", "Server CPU",
    )
    lines += ["", f"| Library | {' | '.join(columns)} |", "|---|" + "---:|" * len(columns)]
    lines += [
        f"| {name} | {row.step.factor:g}× | {row.step.seconds:g} | {series.tasks} | {row.capacity:,.0f} "
        f"| {row.arrival_rate:,.0f} | {row.longest_lag_ms:,.0f} "
        f"| {row.grant_rate:,.0f} | {row.share:.0%} | {_number(row.p99_wait_ms, 1)} | {row.failures:,} "
        f"| {row.early_bytes / 1e6:,.0f} | {row.late_bytes / 1e6:,.0f} | {row.client_cpu:.0%} | {row.server_cpu:.0%} |"
        for name, series in libraries.items()
        for row in series.results
    ]
    lines += ["", f"The figures exclude the first {RAMP_SECONDS} s of each step. Errors exclude timeouts and rejections."]
    lines += ["CPU is a share of all cores, and the client's share includes both the library and the load generator.", ""]
    lines += [f"- {name} did not finish: {series.problem}" for name, series in libraries.items() if series.problem]
    verdicts = {True: "met", False: "NOT MET", None: "not measured"}
    lines += [f"- {check['target']}: {_number(check['value'], 2)}, {verdicts[check['met']]}" for check in document["targets"]]
    return "\n".join(lines) + "\n"


def write(stem: str, setup: dict, libraries: dict[str, Series]) -> list[str]:
    """Prints the report, writes it with its data and its plot, and returns the names of the files."""
    data = {name: dataclasses.asdict(series) for name, series in libraries.items()}
    document = {**setup, "libraries": data, "targets": checks(libraries)}
    text = _markdown(document, libraries)
    print(text)
    Path(f"{stem}.json").write_text(json.dumps(document, indent=1) + "\n")
    Path(f"{stem}.md").write_text(text)
    curves = {
        name: [(row.step.factor, row.grant_rate, row.p99_wait_ms or math.nan) for row in series.medians()]
        for name, series in libraries.items()
        if series.results
    }
    return [f"{stem}.json", f"{stem}.md", plots.draw_overload(curves, TIMEOUT_SECONDS, f"{stem}.png")]
