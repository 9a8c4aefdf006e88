"""Runs a range of seeds, or the corpus, with one mutant enabled."""

import json
import os
import re
import shutil
import subprocess
import tempfile
import time
import tomllib
from dataclasses import dataclass
from pathlib import Path

FAILED = 1
# The second code only says that some coverage points were not reached.
PASSED = (0, 6)


@dataclass(frozen=True)
class Trial:
    name: str
    # Trials of a later stage run only for mutants that survived the earlier stages.
    stage: int
    arguments: tuple[str, ...]


@dataclass(frozen=True)
class TrialResult:
    # `None` after a timeout.
    exit_code: int | None
    failures: list[str]
    fingerprints: dict[str, str]
    reached: set[str]
    seconds: float

    def kills(self) -> bool:
        """A timeout proves nothing. A livelock is confirmed by counting polls."""
        return self.exit_code == FAILED or "livelock" in self.failures


def scenario_trials(root: Path, protection: str, seeds: int) -> list[Trial]:
    trials = []
    for file in sorted((root / "scenarios/catalogue").glob("*.toml")):
        scenario = tomllib.loads(file.read_text())
        if scenario.get("protection", "streams") != protection:
            continue
        share = scenario.get("seeds_per_thousand", 1000)
        first = 0
        # Each stage doubles the number of seeds.
        for stage in range(seeds.bit_length() + 1):
            end = min(2**stage, seeds) * share // 1000
            if end > first:
                arguments = ("run", str(file), f"--from={first}", f"--seeds={end - first}")
                name = f"{file.stem} {first}..{end}"
                trials.append(Trial(name, stage, (*arguments, "--no-shrink", "--json")))
            first = end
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
    return [Trial("corpus", 3, ("corpus", "run", *names, f"--corpus={folder}"))] if names else []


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
            return TrialResult(None, ["timeout"], {}, set(), time.monotonic() - started)
    summary = json.loads(process.stdout) if "--json" in trial.arguments and process.stdout else {}
    scenarios = summary.get("scenarios", [])
    return TrialResult(
        exit_code=process.returncode,
        failures=[failure["what"] for failure in summary.get("failures", [])],
        fingerprints=scenarios[0].get("fingerprints", {}) if scenarios else {},
        reached=set(re.findall(r"reached-mutant (\w+)", process.stderr)),
        seconds=time.monotonic() - started,
    )
