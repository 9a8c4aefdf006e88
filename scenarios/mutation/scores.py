"""Prints each group's mutation score, and compares it with the minimum in `floors.toml`.

The raw score is killed / mutants. The adjusted score, to which the floor applies, leaves out the excluded
mutants, because they have no observable effect.
"""

import tomllib
from collections import Counter
from fractions import Fraction
from pathlib import Path

from errors import MeasurementError
from mutants import GROUPS

# The group under which the realistic regressions are scored.
REGRESSIONS = "regressions"


def read_floors(file: Path) -> dict[str, Fraction]:
    """Maps each group to the lowest adjusted score that passes, as a fraction of 1."""
    try:
        percentages = tomllib.loads(file.read_text(encoding="utf-8-sig"))
    except ValueError as error:
        raise MeasurementError(f"{file}: {error}") from error
    groups = (REGRESSIONS, *GROUPS)
    if unknown := percentages.keys() - groups:
        raise MeasurementError(f"{file}: {min(unknown)!r} is not one of {', '.join(groups)}")
    for group in groups:
        value = percentages.get(group)
        # In Python, a bool is also an int.
        if isinstance(value, bool) or not isinstance(value, int | float) or not 0 <= value <= 100:
            raise MeasurementError(f"{file}: {group} needs a percentage from 0 to 100")
    return {group: Fraction(str(percentages[group])) / 100 for group in groups}


def percent(part: int | Fraction, whole: int = 1) -> str:
    return f"{float(part / whole):.1%}" if whole else "-"


def print_scores(tallies: dict[str, Counter[str]], floors: dict[str, Fraction]) -> bool:
    """Prints a row per group from its counts of verdicts. Returns whether every group reaches its floor."""
    row_format = "{:11} {:>8} {:>7} {:>9} {:>7} {:>9} {:>7}"
    print("\n" + row_format.format("group", "mutants", "killed", "excluded", "raw", "adjusted", "floor"))
    groups_below_floor = []
    for group, tally in tallies.items():
        killed = tally["killed"]
        observable = tally.total() - tally["excluded"]
        raw = percent(killed, tally.total())
        adjusted = percent(killed, observable)
        floor = percent(floors[group])
        print(row_format.format(group, tally.total(), killed, tally["excluded"], raw, adjusted, floor))
        if killed < observable * floors[group]:
            groups_below_floor.append(group)
    if groups_below_floor:
        print(f"below the floor: {', '.join(groups_below_floor)}")
    return not groups_below_floor
