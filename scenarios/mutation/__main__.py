"""Measures how many mutants of the engine the scenarios and the corpus kill."""

import argparse
import os
import sys
import tomllib
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from build import MeasurementError, build, rejected_ids
from mutants import PROTECTIONS, Mutant, find_mutants
from search import Search, Verdict
from trials import corpus_trials, scenario_trials

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent
WORK = ROOT / "target/mutation"
BINARY = WORK / "target/debug/groundhog"
REQUIRED_PERCENT = 95


def positive_integer(text: str) -> int:
    if not text.isdecimal() or int(text) == 0:
        raise argparse.ArgumentTypeError(f"expected a positive integer, found {text!r}")
    return int(text)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python3 scenarios/mutation", description=__doc__)
    add = parser.add_argument
    add("filters", nargs="*", metavar="FILTER", help="a mutant id, or part of a path [default: all]")
    add("--seeds", type=positive_integer, default=100, help="seeds per scenario [default: 100]")
    add("--scenario", action="append", help="run only this scenario, or `corpus`; repeatable")
    add("--jobs", type=positive_integer, default=os.cpu_count(), help="number of parallel runs")
    add("--excluded", action="store_true", help="fail if an excluded mutant has an effect")
    add("--list", action="store_true", help="list the mutants without building them")
    add("--no-build", action="store_true", help="reuse the last build; scenarios are read again")
    return parser.parse_args()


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


def select(mutants: list[Mutant], filters: list[str]) -> list[Mutant]:
    selected: set[Mutant] = set()
    for text in filters:
        matches = {mutant for mutant in mutants if text == mutant.id or text in str(mutant.path)}
        if not matches:
            raise MeasurementError(f"no mutant matches {text!r}; see --list")
        selected |= matches
    return [mutant for mutant in mutants if not filters or mutant in selected]


def measure(
    mutants: list[Mutant], exclusions: dict[str, str], options: argparse.Namespace
) -> Counter[str]:
    """Judges mutants of one protection and counts the verdicts."""
    protection = mutants[0].protection
    trials = scenario_trials(ROOT, protection, options.seeds) + corpus_trials(ROOT, WORK, protection)
    if options.scenario:
        trials = [trial for trial in trials if trial.name.split()[0] in options.scenario]
        if missing := set(options.scenario) - {trial.name.split()[0] for trial in trials}:
            raise MeasurementError(
                f"{min(missing)!r} is not a scenario of {protection}, or its share of --seeds is 0"
            )
    search = Search(BINARY, trials, WORK / "hints.txt")

    def judge(mutant: Mutant) -> Verdict:
        if mutant.id in exclusions and not options.excluded:
            return Verdict("excluded")
        verdict = search.judge(mutant)
        if mutant.id not in exclusions:
            return verdict
        if verdict.kind in ("killed", "changed"):
            raise MeasurementError(f"{mutant} is excluded, but has an effect in {verdict.evidence}")
        return Verdict("excluded", verdict.kind)

    tally: Counter[str] = Counter()
    with ThreadPoolExecutor(options.jobs) as pool:
        for mutant, verdict in zip(mutants, pool.map(judge, mutants), strict=True):
            evidence = f"  [{verdict.evidence}]" if verdict.evidence else ""
            print(f"{verdict.kind:9} {mutant}{evidence}", flush=True)
            tally[verdict.kind] += 1
    return tally


def percent(part: int, whole: int) -> str:
    return f"{part / whole:.1%}" if whole else "-"


def print_scores(tallies: dict[str, Counter[str]]) -> bool:
    """Returns whether every protection reaches the required score."""
    row = "{:10} {:>8} {:>7} {:>9} {:>7} {:>9}"
    print("\n" + row.format("protection", "mutants", "killed", "excluded", "raw", "adjusted"))
    passed = True
    for protection, tally in tallies.items():
        killed = tally["killed"]
        observable = tally.total() - tally["excluded"]
        scores = (percent(killed, tally.total()), percent(killed, observable))
        print(row.format(protection, tally.total(), killed, tally["excluded"], *scores))
        passed &= killed * 100 >= observable * REQUIRED_PERCENT
    return passed


def main() -> int:
    options = parse_arguments()
    mutants = find_mutants(ROOT)
    exclusions = read_exclusions(mutants)
    selected = select(mutants, options.filters)
    if options.list:
        for mutant in selected:
            print(mutant)
            if mutant.id in exclusions:
                print(f"        excluded: {exclusions[mutant.id]}")
        return 0
    if not options.no_build:
        print(f"building {len(mutants)} mutants in {WORK}", file=sys.stderr)
        build(ROOT, WORK, mutants)
    elif not BINARY.exists():
        raise MeasurementError("nothing has been built yet; run without --no-build")
    rejected = rejected_ids(WORK)
    for mutant in selected:
        if mutant.id in rejected:
            print(f"{'unviable':9} {mutant}")
    tallies = {}
    for protection in PROTECTIONS:
        viable = [m for m in selected if m.protection == protection and m.id not in rejected]
        if viable:
            tallies[protection] = measure(viable, exclusions, options)
    return 0 if print_scores(tallies) else 1


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (MeasurementError, OSError) as failure:
        print(f"error: {failure}", file=sys.stderr)
        sys.exit(2)
    except KeyboardInterrupt:
        sys.exit(130)
