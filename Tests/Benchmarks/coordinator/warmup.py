"""Decides when the servers are warm. A JVM can take minutes to compile its hot code, and runs at a fraction of its speed until then."""

import time
from collections.abc import Callable

from .figures import median

# The rates of two consecutive periods of at least this length are compared.
PERIOD_SECONDS = 15
SAMPLES_PER_PERIOD = 3
# A rate that grows by less than this factor from one period to the next counts as stable.
GROWTH_LIMIT = 1.05
# Compilation proceeds in steps, so one stable period is not enough.
STABLE_PERIODS = 2


def until_stable(measure_rates: Callable[[], dict[str, float]], limit_seconds: float) -> dict:
    """Calls `measure_rates` until none of its rates grows any longer, or until the limit has passed."""
    begin = time.monotonic()
    best: dict[str, float] = {}
    stable_periods = 0
    while stable_periods < STABLE_PERIODS and time.monotonic() - begin < limit_seconds:
        end = time.monotonic() + PERIOD_SECONDS
        samples = [measure_rates()]
        while samples[-1] and (len(samples) < SAMPLES_PER_PERIOD or time.monotonic() < end):
            samples.append(measure_rates())
        if not samples[-1]:
            break
        rates = {name: median([sample[name] for sample in samples]) for name in samples[-1]}
        is_growing = any(rate > GROWTH_LIMIT * best.get(name, 0) for name, rate in rates.items())
        stable_periods = 0 if is_growing else stable_periods + 1
        best = {name: max(rate, best.get(name, 0)) for name, rate in rates.items()}
    return {"seconds": round(time.monotonic() - begin), "is_stable": stable_periods == STABLE_PERIODS}


def describe(result: dict) -> str:
    """Returns one sentence for the report."""
    if result["is_stable"]:
        return f"The servers' rates were stable after a warm-up of {result['seconds']} s."
    return (
        f"WARNING: the servers' rates were not yet stable after a warm-up of {result['seconds']} s, "
        "so the ratios between different kinds of server are unreliable."
    )
