"""Measures contenders in alternating rounds, and prints the results."""

import sys
from collections.abc import Callable, Mapping
from statistics import median
from typing import NamedTuple


class Round(NamedTuple):
    ids_per_second: float
    # `None` for a contender that has no blocks.
    reservations: int | None = None


def compare(title: str, contenders: Mapping[str, Callable[[], Round]], rounds: int) -> None:
    """Prints a Markdown table with the median and the range of each rate and ratio."""
    results: dict[str, list[Round]] = {name: [] for name in contenders}
    for _ in range(rounds):
        for name, measure in contenders.items():
            result = measure()
            results[name].append(result)
            print(f"{name}: {result}", file=sys.stderr)

    print(f"| {title} | IDs/s | Relative to the first row | Reservations in each round |")
    print("|---|--:|--:|--:|")
    first = next(iter(results.values()))
    for name, own in results.items():
        rates = [result.ids_per_second for result in own]
        # Ratios are taken within a round, so that a slow period of the machine cancels out.
        ratios = [rate / other.ids_per_second for rate, other in zip(rates, first, strict=True)]
        counts = [str(result.reservations) for result in own if result.reservations is not None]
        cells = [name, summary(rates, ",.0f"), summary(ratios, ".3g"), ", ".join(counts)]
        print(f"| {' | '.join(cells)} |")

    for name, own in results.items():
        if any(result.reservations == 0 for result in own):
            print(f"\n{name} had a round without a reservation; increase --duration.")
    print(flush=True)


def summary(values: list[float], style: str) -> str:
    return f"{median(values):{style}} ({min(values):{style}} to {max(values):{style}})"
