"""Measures how many mechanical mutants or realistic regressions of the engine Groundhog catches."""

# An edit is a mutant (a one-line change found by `mutants`) or a regression (a change listed in
# regressions.toml). `build` compiles all edits into one binary, in which an environment variable enables one
# at a time. For each edit, `search` runs trials (groundhog commands) until one fails and so kills the edit.
# `scores` compares the share of killed edits with each group's floor. See docs/development/mutation.md.

import argparse
import os
import sys
import tomllib
from collections import Counter
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import TypeVar

from build import build, check_regressions, rejected_ids
from errors import MeasurementError
from mutants import GROUPS, Mutant, find_mutants
from regressions import Regression, read_regressions
from scores import REGRESSIONS, print_scores, read_floors
from search import Search, Verdict
from trials import (
    Trial,
    corpus_trials,
    exploring_trials,
    nightly_trials,
    scenario_trials,
    sweep_trials,
)

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent
WORK = ROOT / "target/mutation"
BINARY = WORK / "target/debug/groundhog"
MUTANT_SEEDS = 100
REGRESSION_SEEDS = 2

Edit = TypeVar("Edit", Mutant, Regression)


def positive_integer(text: str) -> int:
    if not text.isdecimal() or int(text) == 0:
        raise argparse.ArgumentTypeError(f"expected a positive integer, found {text!r}")
    return int(text)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python3 scenarios/mutation", description=__doc__)
    add = parser.add_argument
    add("filters", nargs="*", metavar="FILTER", help="an id, name, group or part of a path [default: all]")
    add("--regressions", action="store_true", help="run the realistic regressions against nightly's phases")
    add("--harmless", action="store_true", help="run the harmless edits instead, and fail if one is reported")
    seeds_help = f"seeds per scenario [default: {MUTANT_SEEDS}, or {REGRESSION_SEEDS} with --regressions]"
    add("--seeds", type=positive_integer, help=seeds_help)
    scenario_help = "run only this scenario, `corpus`, `real-costs`, `random-settings` or `sweep`; repeatable"
    add("--scenario", action="append", help=scenario_help)
    add("--jobs", type=positive_integer, default=os.cpu_count(), help="number of parallel runs")
    add("--excluded", action="store_true", help="fail if an excluded mutant has an effect")
    add("--list", action="store_true", help="list the edits and check that they still apply")
    add("--no-build", action="store_true", help="reuse the last build; scenarios are read again")
    options = parser.parse_args()
    options.regressions |= options.harmless
    if options.regressions and options.excluded:
        parser.error("--excluded applies only to mechanical mutants")
    options.seeds = options.seeds or (REGRESSION_SEEDS if options.regressions else MUTANT_SEEDS)
    return options


def read_exclusions(mutants: list[Mutant]) -> dict[str, str]:
    """Maps the id of each mutant without an observable effect to the reason."""
    known = {mutant.id for mutant in mutants}
    exclusions: dict[str, str] = {}
    for file in sorted((HERE / "excluded").glob("*.toml")):
        try:
            reasons = tomllib.loads(file.read_text(encoding="utf-8-sig"))
        except ValueError as error:
            raise MeasurementError(f"{file}: {error}") from error
        for mutant_id, reason in reasons.items():
            if mutant_id not in known:
                raise MeasurementError(f"{file}: mutant {mutant_id} does not exist; see --list")
            if mutant_id in exclusions:
                raise MeasurementError(f"{file}: another file already excludes {mutant_id}")
            if not isinstance(reason, str) or not reason.strip():
                raise MeasurementError(f"{file}: mutant {mutant_id} needs a reason")
        exclusions |= reasons
    return exclusions


def matches_filter(edit: Mutant | Regression, text: str) -> bool:
    names = (edit.name, edit.area) if isinstance(edit, Regression) else (edit.group,)
    return text in (edit.id, *names) or text in str(edit.path)


def select_edits(edits: list[Edit], filters: list[str]) -> list[Edit]:
    """The edits that match any filter, or all if there is none. Every filter must match some edit."""
    for text in filters:
        if not any(matches_filter(edit, text) for edit in edits):
            raise MeasurementError(f"nothing matches {text!r}; see --list")
    return [edit for edit in edits if not filters or any(matches_filter(edit, text) for text in filters)]


def select_trials(trials: list[Trial], names: list[str] | None, group: str) -> list[Trial]:
    """The trials of the named scenarios, or all if none is named. `group` is for the error message."""
    if not names:
        return trials
    if missing := set(names) - {trial.scenario for trial in trials}:
        raise MeasurementError(f"{min(missing)!r} is not a scenario of {group}, or its share of --seeds is 0")
    return [trial for trial in trials if trial.scenario in names]


def judge_all(edits: Sequence[Edit], judge: Callable[[Edit], Verdict], jobs: int) -> Counter[str]:
    """Prints and counts the verdicts."""
    tally: Counter[str] = Counter()
    with ThreadPoolExecutor(jobs) as pool:
        for edit, verdict in zip(edits, pool.map(judge, edits), strict=True):
            evidence = f"  [{verdict.evidence}]" if verdict.evidence else ""
            print(f"{verdict.kind:9} {edit}{evidence}", flush=True)
            tally[verdict.kind] += 1
    return tally


def measure_group(
    group: str, mutants: list[Mutant], exclusions: dict[str, str], options: argparse.Namespace
) -> Counter[str]:
    """Runs one group's mutants against its protections' scenarios and corpus, and counts the verdicts."""
    trials = []
    for protection in GROUPS[group].protections:
        trials += scenario_trials(ROOT, protection, options.seeds) + corpus_trials(ROOT, WORK, protection)
    if group == "shared":
        trials += sweep_trials(ROOT)
    search = Search(BINARY, select_trials(trials, options.scenario, group), WORK)

    def judge(mutant: Mutant) -> Verdict:
        is_excluded = mutant.id in exclusions
        if is_excluded and not options.excluded:
            return Verdict("excluded")
        verdict = search.judge(mutant)
        if not is_excluded:
            return verdict
        # With --excluded, the mutant was run to confirm that it has no effect.
        if verdict.kind in ("killed", "changed"):
            raise MeasurementError(f"{mutant} is excluded, but has an effect in {verdict.evidence}")
        return Verdict("excluded", verdict.kind)

    return judge_all(mutants, judge, options.jobs)


def measure_mutants(
    mutants: list[Mutant], exclusions: dict[str, str], options: argparse.Namespace
) -> dict[str, Counter[str]]:
    """Counts the verdicts by group. Mutants that did not compile are listed as `unviable` and not counted."""
    rejected = rejected_ids(WORK)
    for mutant in mutants:
        if mutant.id in rejected:
            print(f"{'unviable':9} {mutant}")
    tallies = {}
    for group in GROUPS:
        viable = [mutant for mutant in mutants if mutant.group == group and mutant.id not in rejected]
        if viable:
            tallies[group] = measure_group(group, viable, exclusions, options)
    return tallies


def measure_regressions(regressions: list[Regression], options: argparse.Namespace) -> Counter[str]:
    """Runs the regressions against the nightly phases of every protection, and counts the verdicts."""
    trials = exploring_trials(ROOT, WORK)
    for protection in sorted({name for group in GROUPS.values() for name in group.protections}):
        trials += nightly_trials(ROOT, WORK, protection, options.seeds)
    search = Search(BINARY, select_trials(trials, options.scenario, "the catalogue"), WORK)
    # Most edits never get to the later stages.
    first_stage = [trial for trial in search.trials if trial.stage == 0]
    print(f"running {len(first_stage)} trials without any edit", file=sys.stderr)
    with ThreadPoolExecutor(options.jobs) as pool:
        list(pool.map(search.survey, first_stage))
    return judge_all(regressions, search.judge, options.jobs)


def print_list(edits: Sequence[Mutant | Regression], exclusions: dict[str, str]) -> None:
    for edit in edits:
        print(edit)
        if edit.id in exclusions:
            print(f"        excluded: {exclusions[edit.id]}")


def main() -> int:
    options = parse_arguments()
    mutants = find_mutants(ROOT)
    faulty = read_regressions(ROOT, HERE / "regressions.toml")
    harmless = read_regressions(ROOT, HERE / "harmless.toml")
    regressions = faulty + harmless
    exclusions = read_exclusions(mutants)
    floors = read_floors(HERE / "floors.toml")
    selected_mutants = [] if options.regressions else select_edits(mutants, options.filters)
    selected_regressions = []
    if options.regressions:
        selected_regressions = select_edits(harmless if options.harmless else faulty, options.filters)
    if options.list:
        if options.regressions:
            check_regressions(ROOT, WORK / "check", regressions)
        print_list([*selected_mutants, *selected_regressions], exclusions)
        return 0
    if not options.no_build:
        print(f"building {len(mutants)} mutants and {len(regressions)} regressions in {WORK}", file=sys.stderr)
        build(ROOT, WORK, mutants, regressions)
    elif not BINARY.exists():
        raise MeasurementError("nothing has been built yet; run without --no-build")
    if options.harmless:
        verdicts = measure_regressions(selected_regressions, options)
        # An edit that no run has reached shows nothing.
        return 1 if verdicts.keys() & {"killed", "unclear", "unreached"} else 0
    if options.regressions:
        tallies = {REGRESSIONS: measure_regressions(selected_regressions, options)}
    else:
        tallies = measure_mutants(selected_mutants, exclusions, options)
    return 0 if print_scores(tallies, floors) else 1


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (MeasurementError, OSError) as failure:
        print(f"error: {failure}", file=sys.stderr)
        sys.exit(2)
    except KeyboardInterrupt:
        sys.exit(130)  # A shell's exit code for SIGINT.
