"""The command line of ./run."""

import argparse
import contextlib
import os
import shutil
import signal
import sys
import tempfile
import time

from . import (
    contenders, cost, demand, demand_report, faults, feature_rows, features, fleet, measure, overload, overload_report, plots,
    recovery, report, servers, targets, warmup, workloads,
)
from .measure import say
from .processes import ContenderFailed


def arguments():
    groups = list(dict.fromkeys(workload.group for workload in workloads.ALL))
    parser = argparse.ArgumentParser(prog="Tests/Benchmarks/run", description="This package and its peers, side by side.")
    parser.add_argument("--quick", action="store_true", help="fewer and smaller rounds, in about five minutes")
    parser.add_argument("--ensemble", action="store_true", help="three servers that sync every write, instead of one that does not")
    parser.add_argument(
        "--round-trip", metavar="TIME", type=duration, default=0,
        help="as between machines: what a contender sends its server and gets back takes so much longer, such as 1ms",
    )
    parser.add_argument(
        "--counters", action="store_true",
        help="only what is counted and not timed, beside the C floor; fails when a limit is passed",
    )
    parser.add_argument("--cost", action="store_true", help="only what sessions, locks, waiters and grants cost a server, beside a model; takes eleven minutes")
    parser.add_argument(
        "--overload", metavar="STEPS", nargs="?", type=overload.parse_steps, const=overload.DEFAULT_STEPS,
        help="only calls that arrive at a fixed rate; each step is a multiple of the library's capacity and a number of seconds; "
        f"default: {overload.DEFAULT_STEPS}",
    )
    parser.add_argument(
        "--runs", metavar="N", type=int, choices=range(1, 100), default=1,
        help="with --overload, how often this package runs each step above its capacity; the median counts",
    )
    parser.add_argument(
        "--demand", metavar="ROWS", nargs="?", type=demand.parse_rows, const="all",
        help="only each recipe's completed bodies at 1, 2 and 10 times its saturating demand; fails if a rate collapses; "
        f"rows: {','.join(row.name for row in demand.ROWS)}, or groups such as semaphore or try; default: all",
    )
    parser.add_argument(
        "--fleet", action="store_true",
        help=f"only the rate, latency and server writes of calls from {fleet.SESSIONS} sessions; fails if a call takes too many writes",
    )
    parser.add_argument(
        "--recovery", metavar="FAULTS", nargs="?", type=faults.parse, const="all",
        help=f"only the recovery from faults at {recovery.RATE} calls a second; fails if a free key is reported as busy; "
        f"faults: {','.join(fault.name for fault in faults.ALL)}, or groups such as frozen or 7; default: all",
    )
    parser.add_argument(
        "--features", metavar="ROWS", nargs="?", type=features.parse_rows, const="all",
        help="only the table of each feature at two sizes; fails if a cost grows faster than its work; "
        f"rows: {','.join(row.name for row in feature_rows.ALL)}, groups such as client, or ROW:SIZE:SIZE; default: all",
    )
    parser.add_argument("--peers", metavar="LIST", help=f"of {','.join(e.name for e in contenders.ALL[1:])}, or none; default: all")
    parser.add_argument("--earlier", metavar="COMMIT", help="have this package as it was at COMMIT take part, too")
    parser.add_argument("--workloads", metavar="LIST", help=f"of {','.join(groups)}, or one such as W3a-100; default: all")
    parser.add_argument("--output", metavar="DIR", default=os.path.join(contenders.HERE, "results"), help="where results go")
    options = parser.parse_args()
    if options.demand or options.fleet or options.recovery:
        mode, peers = ("--fleet", fleet.PEERS) if options.fleet else ("--demand", ())
        if options.recovery:
            mode, peers = "--recovery", recovery.PEERS
            if options.ensemble or options.round_trip:
                parser.error("--recovery cannot be combined with --ensemble or --round-trip")
        modes = ("demand", "fleet", "recovery", "overload", "cost", "counters", "workloads", "quick")
        if len(given := [f"--{name}" for name in modes if getattr(options, name)]) > 1:
            parser.error(f"{' and '.join(given)} cannot be combined")
        options.peers = options.peers or ",".join(peers) or "none"
        supported = (*peers, "ours-threaded", "ours-nio", "none")
        if not set(options.peers.split(",")) <= set(supported):
            parser.error(f"{mode} supports only these peers: {', '.join(supported)}")
    if options.features:
        if others := [name for name in ("demand", "fleet", "recovery", "overload", "cost", "counters", "workloads") if getattr(options, name)]:
            parser.error(f"--features and --{others[0]} cannot be combined")
        needed = [peer for peer in features.PEERS if any(peer in row.peers for row in options.features)]
        options.peers = options.peers or ",".join(needed) or "none"
    if options.demand:
        options.round_trip = options.round_trip or demand.DEFAULT_ROUND_TRIP
    if options.overload:
        if options.cost or options.counters or options.workloads:
            parser.error("--overload cannot be combined with --cost, --counters or --workloads")
        options.peers = options.peers or ",".join(overload.PEERS)
        if not set(options.peers.split(",")) <= {*overload.PEERS, "none"}:
            parser.error(f"--overload supports only these peers: {', '.join(overload.PEERS)}")
    if options.cost:
        options.peers = "floor-fast"
    if options.counters:
        options.quick = True
        options.peers = options.peers or "floor-fast"
        options.workloads = options.workloads or "W8,W9"
    options.peers = chosen(parser, options.peers, {entry.name: [entry] for entry in contenders.ALL[1:]} | {"none": []}, "peer")
    options.peers.insert(0, contenders.ALL[0])
    if options.earlier:
        options.peers.insert(1, contenders.earlier(options.earlier))
    names = {workload.name: [workload] for workload in workloads.ALL}
    for group in groups:
        names[group] = [workload for workload in workloads.ALL if workload.group == group]
    options.workloads = chosen(parser, options.workloads, names, "workload")
    return options


def duration(text):
    """Seconds, of a text such as 1ms or 250us."""
    number, unit = text.rstrip("mus"), text.lstrip("0123456789.")
    try:
        seconds = float(number) * {"s": 1, "ms": 1e-3, "us": 1e-6}[unit]
    except (KeyError, ValueError):
        raise argparse.ArgumentTypeError(f"'{text}' is no time such as 1ms or 250us") from None
    if not 0 < seconds <= 1:
        raise argparse.ArgumentTypeError(f"'{text}' is not between 1us and 1s")
    return seconds


def chosen(parser, text, known, what):
    """The named ones, in their usual order."""
    everything = [item for items in known.values() for item in items]
    if text is None:
        wanted = everything
    else:
        wanted = []
        for name in text.split(","):
            if name not in known:
                parser.error(f"no {what} '{name}'; there are: {', '.join(known)}")
            wanted += known[name]
    seen = {id(item): item for item in everything if any(item is other for other in wanted)}
    return list(seen.values())


def setup(environment: dict, warm_up: dict | None, seconds: float) -> dict:
    """Returns the description of the run that every report contains."""
    return {
        "when": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime()),
        "command": " ".join(["Tests/Benchmarks/run", *sys.argv[1:]]),
        "seconds": round(seconds),
        "warm_up": warm_up,
        "machine": report.machine(),
        "versions": {name: server.version for name, server in environment.items() if hasattr(server, "version")},
    }


def output_stem(options: argparse.Namespace, suffix: str) -> str:
    """Creates the output directory, and returns the path of the result files without an extension."""
    os.makedirs(options.output, exist_ok=True)
    stem = ("ensemble" if options.ensemble else "one-server") + suffix
    if options.round_trip:
        stem += f"-round-trip-{options.round_trip * 1e3:g}ms"
    return os.path.join(options.output, stem)


def run_demand(options: argparse.Namespace, bench: measure.Bench) -> None:
    began, stem = time.monotonic(), output_stem(options, "-demand")
    entries = [entry for entry in options.peers if not entry.missing]
    rows = [(entry, demand.measure(bench, entry, row, options.round_trip)) for row in options.demand for entry in entries]
    document = setup(bench.environment, None, time.monotonic() - began)
    demand_report.write(stem, document, [row for _, row in rows], options.round_trip)
    conclude(stem, document, [failure for entry, row in rows if entry.name != "earlier" for failure in demand_report.failures(row)])


def run_fleet(options: argparse.Namespace, bench: measure.Bench) -> None:
    began, stem = time.monotonic(), output_stem(options, "-fleet")
    results = [result for entry in options.peers if not entry.missing for result in fleet.measure(bench, entry)]
    document = setup(bench.environment, None, time.monotonic() - began)
    fleet.write(stem, document, results)
    conclude(stem, document, [f"{row.call}, {row.load}: {row.writes:.2f} writes" for row in results if not row.is_met])


def run_features(options: argparse.Namespace, bench: features.FeatureBench) -> None:
    warm_up = bench.warm_up()
    began, stem = time.monotonic(), output_stem(options, "-features")
    results = [result for row in options.features for result in features.measure(bench, row)]
    document = setup(bench.environment, warm_up, time.monotonic() - began)
    features.write(stem, document, results)
    conclude(stem, document, features.failures(results))


def run_recovery(options: argparse.Namespace, directory: str) -> None:
    began, stem = time.monotonic(), os.path.join(options.output, "recovery")
    os.makedirs(options.output, exist_ok=True)
    try:
        results, versions = recovery.measure(directory, [entry for entry in options.peers if not entry.missing], options.recovery)
    except (ContenderFailed, measure.Failed) as problem:
        sys.exit(f"the measurement failed: {problem}")
    document = setup({}, None, time.monotonic() - began) | {"versions": versions}
    recovery.write(stem, document, results)
    failed = [row for row in results if row.falsely_busy and row.library != "earlier"]
    conclude(stem, document, [f"{row.library}, {row.fault}: {row.falsely_busy} calls reported a free key as busy" for row in failed])


def conclude(stem: str, document: dict, failures: list[str]) -> None:
    say(f"\nmeasured in {document['seconds']} s; written: {stem}.*")
    if failures:
        sys.exit(f"not met: {'; '.join(failures)}")


def main():
    options = arguments()
    # Whatever ends this program, what it started is ended on the way out.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    signal.signal(signal.SIGHUP, lambda *_: sys.exit(129))
    began = time.monotonic()
    with contextlib.ExitStack() as stack:
        # Neither the dynamic linker's list of libraries nor MariaDB's installer can cope with a space in a path.
        scratch = contenders.scratch()
        directory = tempfile.mkdtemp(prefix="run-", dir=None if " " in scratch else scratch)
        stack.callback(shutil.rmtree, directory, ignore_errors=True)
        for entry in options.peers:
            entry.prepare()
            if entry.missing:
                say(f"{entry.name} is missing: {entry.missing}")
        ours = options.peers[0]
        if ours.missing:
            sys.exit(f"there is nothing to compare: {ours.missing}")
        if options.cost:
            return cost.measure(stack, directory, ours)
        if options.features:
            features.prepare(options.features, options.peers)
        say(f"installed and built in {time.monotonic() - began:.0f} s")
        if options.recovery:
            return run_recovery(options, directory)
        began = time.monotonic()
        environment = servers.start(stack, directory, options.peers, options.ensemble, options.round_trip)
        environment["witness"] = stack.enter_context(contextlib.closing(measure.Witness(environment["zookeeper"].addresses[0])))
        bench = (features.FeatureBench if options.features else measure.Bench)(options.peers, environment, directory, options.quick)
        stack.callback(bench.close)
        if options.demand or options.fleet or options.features:
            try:
                return (run_demand if options.demand else run_fleet if options.fleet else run_features)(options, bench)
            except (ContenderFailed, measure.Failed) as problem:
                sys.exit(f"the measurement failed: {problem}")
        warm_up = None
        # The time after a crash depends on the servers' timers, not on their speed.
        only_crashes = not options.overload and all(workload.kind == "crash" for workload in options.workloads)
        if not options.counters and not only_crashes:
            warm_up = bench.warm_up()
            began = time.monotonic()
        if options.overload:
            libraries = {entry.name: overload.measure(bench, entry, options.overload, options.runs) for entry in options.peers}
            took = time.monotonic() - began
            files = overload_report.write(output_stem(options, "-overload"), setup(environment, warm_up, took), libraries)
            return say(f"measured in {took:.0f} s; written: {' '.join(files)}")
        wanted = [workload for workload in options.workloads if workload.rounds[options.quick]]
        if options.ensemble:
            # What does not depend on the servers is left to a run with one.
            wanted = [workload for workload in wanted if workload.group not in ("W5", "W9")]
        for index, workload in enumerate(wanted):
            left = measure.ALL_SECONDS[options.quick] - (time.monotonic() - began)
            bench.run(workload, left / (len(wanted) - index))
        summary = report.summarise(bench, wanted)
        checks = targets.across(summary)
        took = time.monotonic() - began
        document = {**setup(environment, warm_up, took), "workloads": summary, "across": checks}
        stem = output_stem(options, "-counters" if options.counters else "-quick" if options.quick else "")
        files = report.write(stem, document) + plots.draw(summary, stem)
    print(report.table(summary, checks))
    if warm_up:
        print(warmup.describe(warm_up))
    say(f"\nmeasured in {took:.0f} s; written: {' '.join(files)}")
    if options.counters:
        failed = [check["target"] for check in checks if not check["met"]]
        missing = {workload.name for workload in wanted} - {name for name, row in summary.items() if contenders.OURS in row["contenders"] and "median" in row["contenders"][contenders.OURS]}
        if failed or missing:
            sys.exit(f"not met: {'; '.join(failed + [f'{name} was not measured' for name in sorted(missing)])}")


if __name__ == "__main__":
    try:
        main()
    except KeyboardInterrupt:
        sys.exit(130)
