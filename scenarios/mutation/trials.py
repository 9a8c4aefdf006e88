"""Runs a range of seeds, a baseline or the corpus with one mutant enabled."""

import json
import os
import re
import shutil
import subprocess
import tempfile
import time
import tomllib
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path

FAILED = 1
SLOWER = 5
# The second code only says that some coverage points were not reached.
PASSED = (0, 6)
# Far from the seeds that baselines, tests and mechanical mutants use.
FIRST_FRESH_SEED = 1_000_000
REACHED = re.compile(r"reached-mutant (\w+)\n")


@dataclass(frozen=True)
class Trial:
    name: str
    # Trials of a later stage run only for mutants that survived the earlier stages.
    stage: int
    arguments: tuple[str, ...]
    # The files that the result depends on, apart from the binary.
    inputs: tuple[Path, ...]
    killing_codes: tuple[int, ...] = (FAILED,)

    def is_kill(self, result: "TrialResult") -> bool:
        """A timeout proves nothing. A livelock is confirmed by counting polls."""
        return result.exit_code in self.killing_codes or "livelock" in result.failures


@dataclass(frozen=True)
class TrialResult:
    # `None` after a timeout.
    exit_code: int | None
    failures: list[str]
    fingerprints: dict[str, str]
    reached: list[str]
    seconds: float
    output: str


def scenarios(root: Path, protection: str) -> Iterator[tuple[Path, int]]:
    """Each scenario file of a protection, with its seeds per thousand."""
    for file in sorted((root / "scenarios/catalogue").glob("*.toml")):
        scenario = tomllib.loads(file.read_text())
        if scenario.get("protection", "streams") == protection:
            yield file, scenario.get("seeds_per_thousand", 1000)


def run_arguments(file: Path, first: int, end: int) -> tuple[str, ...]:
    return ("run", str(file), f"--from={first}", f"--seeds={end - first}", "--no-shrink", "--json")


def scenario_trials(root: Path, protection: str, seeds: int) -> list[Trial]:
    trials = []
    for file, share in scenarios(root, protection):
        first = 0
        # Each stage doubles the number of seeds.
        for stage in range(seeds.bit_length() + 1):
            end = min(2**stage, seeds) * share // 1000
            if end > first:
                arguments = run_arguments(file, first, end)
                trials.append(Trial(f"{file.stem} {first}..{end}", stage, arguments, (file,)))
            first = end
    return trials


def nightly_trials(root: Path, work: Path, protection: str, seeds: int) -> list[Trial]:
    """The corpus, baselines and new seeds of `nightly`, divided so that a run can skip some and stop early."""
    corpus = corpus_trials(root, work, protection)
    trials = [replace(trial, name=f"corpus {protection}", stage=0) for trial in corpus]
    baselines = root / "scenarios/baselines"
    for file, share in scenarios(root, protection):
        baseline = baselines / f"{file.stem}.json"
        if baseline.exists():
            check = ("baseline", "check", str(file), f"--baselines={baselines}")
            trials.append(Trial(f"{file.stem} baseline", 0, check, (file, baseline), (FAILED, SLOWER)))
        end = FIRST_FRESH_SEED + seeds * share // 1000
        if end > FIRST_FRESH_SEED:
            run = (*run_arguments(file, FIRST_FRESH_SEED, end), "--swarm")
            trials.append(Trial(f"{file.stem} {FIRST_FRESH_SEED}..{end} --swarm", 0, run, (file,)))
    return trials


def corpus_trials(root: Path, work: Path, protection: str) -> list[Trial]:
    """Copies the cases without their injected bugs, because hiding such a bug is not a kill."""
    folder = work / "corpus" / protection
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    names = []
    for file in sorted((root / "scenarios/corpus").glob("*.json")):
        plan = json.loads(file.read_text())
        if plan.get("protection", "streams") == protection:
            names.append(f"unmodified-{file.stem}")
            (folder / f"{names[-1]}.json").write_text(json.dumps(plan | {"bugs": []}))
    arguments = ("corpus", "run", *names, f"--corpus={folder}")
    return [Trial("corpus", 3, arguments, tuple(sorted(folder.iterdir())))] if names else []


def run_trial(binary: Path, trial: Trial, mutant_id: str, timeout: float | None) -> TrialResult:
    started = time.monotonic()
    with tempfile.TemporaryDirectory() as reports:
        try:
            process = subprocess.run(
                [binary, *trial.arguments, "--jobs=1"],
                cwd=reports,
                env=os.environ | {"MUTANT": mutant_id},
                capture_output=True,
                check=False,
                text=True,
                timeout=timeout,
            )
        except subprocess.TimeoutExpired:
            return TrialResult(None, ["timeout"], {}, [], time.monotonic() - started, "")
    summary = json.loads(process.stdout) if "--json" in trial.arguments and process.stdout else {}
    results = summary.get("scenarios", [])
    return TrialResult(
        exit_code=process.returncode,
        failures=[failure["what"] for failure in summary.get("failures", [])],
        fingerprints=results[0].get("fingerprints", {}) if results else {},
        reached=REACHED.findall(process.stderr),
        seconds=time.monotonic() - started,
        output="" if process.returncode in PASSED else process.stdout + REACHED.sub("", process.stderr),
    )
