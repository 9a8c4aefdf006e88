"""Defines the trials, and runs one with a mutant enabled.

A trial is one groundhog command that may detect (kill) a mutant: a range of seeds of a scenario, a baseline
check, a sweep, random settings, or the regression corpus or the real costs of a protection.
"""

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

# Exit codes of groundhog.
FAILED = 1
SLOWER = 5
# The second code only means that some coverage points were not reached.
PASSED = (0, 6)
# Far from the seeds that baselines, tests and mechanical mutants use.
FIRST_FRESH_SEED = 1_000_000
# Mechanical mutants meet the corpus along with the stage that completes 8 seeds.
CORPUS_STAGE = 3
# Sweeps are the most costly trials, so they come after all seeds.
SWEEP_STAGE = 100
# The plans of the error sweeps, each with the second at which the batch that it is about begins.
SWEEPS = {
    "new-record": 0,
    "guard-files": 0,
    "overwrite": 0.6,
    "retired-record": 7,
    "full-budget": 7,
    "guard-journal": 0.208,
    "full-table": 0.2,
    "upgrade": 0.3,
    "spent-disk": 7,
    "idle-disk": 700,
}
# The sweeps of a nightly run, each with the options that limit it.
NIGHTLY_SWEEPS = {
    "guard-files": ("--depth=1",),
    "new-record": ("--depth=1",),
    "mixed-peers": ("--depth=0", "--from=700.006", "--until=700.1"),
    "mixed-batch": ("--depth=0", "--from=7.01", "--until=7.1"),
}
# The runs in one trial of random calls or random settings, and the number of such trials of each.
RANDOM_RUNS = 100
RANDOM_TRIALS = 8
# The line that `switch.rs` prints for each mutant that a run reaches.
REACHED = re.compile(r"reached-mutant (\w+)\n")


@dataclass(frozen=True)
class Trial:
    # A scenario's name, `corpus`, `real-costs` or `sweep`, optionally followed by a space and details.
    name: str
    # Trials of a later stage run only for mutants that survived the earlier stages.
    stage: int
    arguments: tuple[str, ...]
    # The files that the result depends on, apart from the binary.
    inputs: tuple[Path, ...]
    killing_codes: tuple[int, ...] = (FAILED,)
    # Trials run in parallel, so each must keep to one core.
    options: tuple[str, ...] = ("--jobs=1",)

    @property
    def scenario(self) -> str:
        """The first word of the name."""
        return self.name.split()[0]

    def is_kill(self, result: "TrialResult") -> bool:
        """A timeout may only mean a slow machine. A livelock is a kill, as counting polls confirms it."""
        return result.exit_code in self.killing_codes or "livelock" in result.failures


@dataclass(frozen=True)
class TrialResult:
    # `None` after a timeout.
    exit_code: int | None
    # What failed, such as an invariant's id or "livelock".
    failures: list[str]
    # By seed.
    fingerprints: dict[str, str]
    # The ids of the mutants that a run with `MUTANT=survey` reached.
    reached: list[str]
    seconds: float
    # Empty if the trial passed.
    output: str


def scenario_files(root: Path, protection: str) -> Iterator[tuple[Path, int]]:
    """Each scenario file of a protection, with its seeds per thousand."""
    for file in sorted((root / "scenarios/catalogue").glob("*.toml")):
        scenario = tomllib.loads(file.read_text())
        if scenario.get("protection", "streams") == protection:
            yield file, scenario.get("seeds_per_thousand", 1000)


def run_arguments(file: Path, first_seed: int, end_seed: int) -> tuple[str, ...]:
    """The arguments that run the seeds from `first_seed` up to, but excluding, `end_seed`."""
    seed_count = end_seed - first_seed
    return ("run", str(file), f"--from={first_seed}", f"--seeds={seed_count}", "--no-shrink", "--json")


def scenario_trials(root: Path, protection: str, seeds: int) -> list[Trial]:
    """Divides each scenario's share of `seeds` into consecutive ranges, so that a kill can come early."""
    trials = []
    for file, seeds_per_thousand in scenario_files(root, protection):
        first_seed = 0
        # Each stage doubles the number of seeds.
        for stage in range(seeds.bit_length() + 1):
            end_seed = round(min(2**stage, seeds) * seeds_per_thousand / 1000)
            if end_seed > first_seed:
                arguments = run_arguments(file, first_seed, end_seed)
                name = f"{file.stem} {first_seed}..{end_seed}"
                trials.append(Trial(name, stage, arguments, inputs=(file,)))
            first_seed = end_seed
    return trials


def nightly_trials(root: Path, work: Path, protection: str, seeds: int) -> list[Trial]:
    """The phases of `nightly`, split so that a run can skip some and stop early."""
    corpus = corpus_trials(root, work, protection)
    trials = [replace(trial, name=f"corpus {protection}", stage=0) for trial in corpus]
    real_costs = ("bench", "retained", f"--protection={protection}")
    trials.append(Trial(f"real-costs {protection}", 0, real_costs, (), (SLOWER,), options=()))
    baselines = root / "scenarios/baselines"
    for file, seeds_per_thousand in scenario_files(root, protection):
        baseline = baselines / f"{file.stem}.json"
        if baseline.exists():
            check = ("baseline", "check", str(file), f"--baselines={baselines}")
            trials.append(
                Trial(
                    f"{file.stem} baseline",
                    stage=0,
                    arguments=check,
                    inputs=(file, baseline),
                    killing_codes=(FAILED, SLOWER),
                )
            )
        end_seed = FIRST_FRESH_SEED + seeds * seeds_per_thousand // 1000
        if end_seed > FIRST_FRESH_SEED:
            # A requirement applies only to the scenario as written, so it would leave these seeds INCOMPLETE.
            run = (*run_arguments(file, FIRST_FRESH_SEED, end_seed), "--swarm", "--set=require=[]")
            name = f"{file.stem} {FIRST_FRESH_SEED}..{end_seed} --swarm"
            trials.append(Trial(name, stage=0, arguments=run, inputs=(file,)))
    return trials


def exploring_trials(root: Path, work: Path) -> list[Trial]:
    """The random calls, random settings and error sweeps of `nightly`, for edits that survive its other phases."""
    trials = [replace(trial, name="corpus calls", stage=0) for trial in corpus_trials(root, work, "calls")]
    calls = root / "scenarios/catalogue/random-calls.toml"
    for index in range(RANDOM_TRIALS):
        first_seed = FIRST_FRESH_SEED + index * RANDOM_RUNS
        run = run_arguments(calls, first_seed, first_seed + RANDOM_RUNS)
        trials.append(Trial(f"random-calls {first_seed}", 1 + index, run, inputs=(calls,)))
        settings = ("random-settings", f"--from={first_seed}", f"--runs={RANDOM_RUNS}", "--no-shrink")
        trials.append(Trial(f"random-settings {first_seed}", 1 + index, settings, inputs=()))
    for name, limits in NIGHTLY_SWEEPS.items():
        sweep = ("sweep", name, "--errors=1", "--node=1", "--first", "--no-shrink", *limits)
        trials.append(Trial(f"sweep {name}", SWEEP_STAGE, sweep, inputs=()))
    return trials


def sweep_trials(root: Path) -> list[Trial]:
    trials = []
    for name, start_s in SWEEPS.items():
        plan = root / "scenarios/plans" / f"{name}.json"
        # Node 1 is the receiver.
        arguments = ("sweep", str(plan), f"--from={start_s}", "--errors=1", "--depth=1", "--node=1")
        trials.append(Trial(f"sweep {name}", SWEEP_STAGE, arguments, inputs=(plan,)))
    return trials


def corpus_trials(root: Path, work: Path, protection: str) -> list[Trial]:
    """One trial for a protection's regression cases, or none if it has no cases.

    The cases are copied without their injected bugs, because hiding such a bug is not a kill.
    """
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
    return [Trial("corpus", CORPUS_STAGE, arguments, tuple(sorted(folder.iterdir())))] if names else []


def run_trial(binary: Path, trial: Trial, mutant_id: str, timeout: float | None) -> TrialResult:
    """Runs a trial in an empty folder. `mutant_id` may also be "survey"; `timeout` is in seconds."""
    started = time.monotonic()
    with tempfile.TemporaryDirectory() as reports:
        try:
            process = subprocess.run(
                [binary, *trial.arguments, *trial.options],
                cwd=reports,
                env=os.environ | {"MUTANT": mutant_id},
                capture_output=True,
                check=False,
                text=True,
                timeout=timeout,
            )
        except subprocess.TimeoutExpired:
            seconds = time.monotonic() - started
            return TrialResult(
                exit_code=None, failures=["timeout"], fingerprints={}, reached=[], seconds=seconds, output=""
            )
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
