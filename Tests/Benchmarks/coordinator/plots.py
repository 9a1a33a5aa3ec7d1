"""Latency against the depth of the queue, and throughput against the number of clients."""

import matplotlib

matplotlib.use("Agg")
from matplotlib import pyplot  # noqa: E402 - the backend first: there is no display

_LEGEND = {
    "ours": "this package",
    "ours-nio": "this package, over SwiftNIO",
    "ours-limited": "this package, at most 1,000 waiting calls",
    "floor-loop": "raw C baseline",
    "curator": "Curator",
}

def _curves(summary, group, size_of):
    """For each contender the sizes and the figures of one group's workloads."""
    curves = {}
    for name, workload in summary.items():
        size = size_of(name)
        if size is None:
            continue
        for contender, row in workload["contenders"].items():
            if "median" in row:
                curves.setdefault(contender, []).append((size, row))
    return {name: sorted(points, key=lambda point: point[0]) for name, points in curves.items()}

def _size(group):
    def size(name):
        stem, _, number = name.rpartition("-")
        return int(number) if stem == group and number.isdigit() else None

    return size

def _draw(axes, curves, label, title, y_label, divisor=1):
    for name, points in curves.items():
        sizes = [size for size, _ in points]
        emphasis = {"linewidth": 2.5, "color": "black"} if name == "ours" else {"linewidth": 1.3}
        medians = [row["median"] / divisor for _, row in points]
        axes.plot(sizes, medians, marker="o", markersize=4, label=_LEGEND.get(name, name), **emphasis)
    axes.set(xscale="log", yscale="log", xlabel=f"{label} (log scale)", ylabel=f"{y_label} (log scale)", title=title)
    axes.xaxis.set_major_formatter("{x:,.0f}")
    axes.yaxis.set_major_formatter("{x:,.10g}")
    axes.set_yticks([step * 10**power / divisor for power in range(7) for step in (1, 2, 3, 5)])
    axes.autoscale()
    axes.yaxis.set_minor_formatter("")
    axes.grid(True, which="both", alpha=0.25)
    axes.legend(fontsize=8)

def draw(summary, stem):
    """Writes what there are figures for; returns the files."""
    files = []
    queues = [("W3a", "a hold of two round trips"), ("W3b", "no hold")]
    queues = [(group, held, _curves(summary, group, _size(group))) for group, held in queues]
    queues = [each for each in queues if each[2]]
    if queues:
        figure, all_axes = pyplot.subplots(1, len(queues), figsize=(6 * len(queues), 4.5), squeeze=False)
        for axes, (group, held, curves) in zip(all_axes[0], queues):
            title = f"Handover latency with {held}"
            _draw(axes, curves, "waiters in the queue", title, "milliseconds from release to grant", divisor=1000)
        files.append(_save(figure, f"{stem}-latency-by-depth.png"))
    rates = _curves(summary, "W4", _size("W4"))
    # One size makes no curve.
    if any(len(points) > 1 for points in rates.values()):
        figure, axes = pyplot.subplots(figsize=(6, 4.5))
        _draw(axes, rates, "clients, each with a lock of its own, over one session", "Throughput", "acquire and release cycles per second")
        files.append(_save(figure, f"{stem}-throughput-by-clients.png"))
    return files

def draw_overload(curves: dict[str, list[tuple[float, float, float]]], timeout_seconds: float, path: str) -> str:
    """Plots each library's points, which consist of a load factor, grants per second and a wait in milliseconds."""
    figure, (rate_axes, wait_axes) = pyplot.subplots(1, 2, figsize=(12, 4.5))
    for name, points in curves.items():
        factors, rates, waits = zip(*points, strict=True)
        emphasis = {"linewidth": 2.5, "color": "black"} if name == "ours" else {"linewidth": 1.3}
        for axes, values in ((rate_axes, rates), (wait_axes, waits)):
            axes.plot(factors, values, marker="o", markersize=4, clip_on=False, label=_LEGEND.get(name, name), **emphasis)
    wait_axes.axhline(timeout_seconds * 1e3, color="grey", linestyle=":", label="timeout")
    rate_axes.set(title="Locks granted within the timeout", ylabel="grants per second", ylim=(0, None))
    wait_axes.set(title="p99 wait of the granted calls", ylabel="milliseconds", ylim=(0, timeout_seconds * 1.1e3))
    for axes in (rate_axes, wait_axes):
        axes.set_xticks(sorted({point[0] for points in curves.values() for point in points}))
        axes.set(xlabel="arrival rate, as a multiple of each library's own capacity", xlim=rate_axes.get_xlim())
        axes.xaxis.set_major_formatter("{x:g}×")
        axes.yaxis.set_major_formatter("{x:,.0f}")
        axes.grid(True, alpha=0.25)
        axes.legend(fontsize=8)
    return _save(figure, path)

def draw_demand(rows: dict[str, tuple[list[float], float]], factors: tuple[int, ...], path: str) -> str:
    """Plots the rates of each row, such as `lock-wait`, relative to its ideal rate, with a panel for each recipe."""
    recipes = {name: name.split()[0].rpartition("-")[0] for name in rows}
    titles = list(dict.fromkeys(recipes.values()))
    columns = min(3, len(titles))
    lines = -(-len(titles) // columns)
    figure = pyplot.figure(figsize=(4 * columns, 3.2 * lines))
    for index, title in enumerate(titles):
        axes = figure.add_subplot(lines, columns, index + 1)
        for name, (rates, ideal) in rows.items():
            if recipes[name] == title:
                axes.plot(factors, [rate / ideal for rate in rates], marker="o", markersize=4, clip_on=False, label=name)
        axes.set(title=title, xscale="log", ylim=(0, max(1.1, axes.get_ylim()[1])))
        axes.set(xlabel="multiple of the saturating demand (log scale)", ylabel="completed bodies, of the ideal rate")
        axes.set_xticks(factors, [f"{factor}×" for factor in factors])
        axes.minorticks_off()
        axes.yaxis.set_major_formatter("{x:.0%}")
        axes.grid(True, alpha=0.25)
        axes.legend(fontsize=8)
    return _save(figure, path)

def _save(figure, path):
    figure.tight_layout()
    figure.savefig(path, dpi=120)
    pyplot.close(figure)
    return path
