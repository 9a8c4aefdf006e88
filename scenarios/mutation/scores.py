"""Prints each group's score and compares it with the recorded floor."""

import tomllib
from collections import Counter
from fractions import Fraction
from pathlib import Path

from errors import MeasurementError
from mutants import GROUPS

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
        if isinstance(value, bool) or not isinstance(value, int | float) or not 0 <= value <= 100:
            raise MeasurementError(f"{file}: {group} needs a percentage from 0 to 100")
    return {group: Fraction(str(percentages[group])) / 100 for group in groups}


def percent(part: int | Fraction, whole: int = 1) -> str:
    return f"{float(part / whole):.1%}" if whole else "-"


def print_scores(tallies: dict[str, Counter[str]], floors: dict[str, Fraction]) -> bool:
    """Returns whether every group reaches its floor."""
    row = "{:11} {:>8} {:>7} {:>9} {:>7} {:>9} {:>7}"
    print("\n" + row.format("group", "mutants", "killed", "excluded", "raw", "adjusted", "floor"))
    below = []
    for group, tally in tallies.items():
        killed = tally["killed"]
        observable = tally.total() - tally["excluded"]
        scores = (percent(killed, tally.total()), percent(killed, observable), percent(floors[group]))
        print(row.format(group, tally.total(), killed, tally["excluded"], *scores))
        if killed < observable * floors[group]:
            below.append(group)
    if below:
        print(f"below the floor: {', '.join(below)}")
    return not below
