"""Searches for a trial that kills a mutant, trying the most promising ones first.

A trial is one groundhog command, and it kills a mutant if it fails with the mutant enabled. Each trial first
runs once without any mutant. That run, its survey, gives its normal duration and fingerprints, and lists the
mutants that it reaches. Regressions are treated like mutants here.
"""

import hashlib
import json
from collections import Counter
from collections.abc import Iterator
from dataclasses import asdict, dataclass
from pathlib import Path
from threading import Lock

from errors import MeasurementError
from mutants import Mutant
from regressions import Regression
from trials import PASSED, SLOWER, Trial, TrialResult, run_trial

# The verdicts of a surviving mutant, from the least to the most evidence that it has an effect.
SURVIVALS = ("unreached", "passed", "same", "changed", "unclear")
# Confirming a livelock takes millions of polls.
MINIMUM_TIMEOUT_SECONDS = 120
# A trial may also take this many times as long as its survey.
TIMEOUT_FACTOR = 10
# An edit that hangs without a confirmed livelock would otherwise use up the timeout of every trial.
MAXIMUM_TIMEOUTS = 2
# How strongly a trial is preferred for each mutant of the same source file that it has killed.
KILL_WEIGHT = 4


@dataclass(frozen=True)
class Verdict:
    """What a trial, or a whole search, showed about a mutant."""

    # "killed", "excluded" or one of SURVIVALS.
    kind: str
    # The name of the trial, and its first failure if it had one.
    evidence: str = ""
    is_timeout: bool = False


class Search:
    """Judges mutants against a fixed list of trials. Several threads share one search."""

    def __init__(self, binary: Path, trials: list[Trial], work: Path) -> None:
        self.binary = binary
        self.work = work
        self.trials = trials
        self.surveys: dict[Trial, TrialResult] = {}
        self.survey_locks = {trial: Lock() for trial in trials}
        # The number of kills, by the mutant's source file and the trial.
        self.kills: Counter[tuple[Path, Trial]] = Counter()
        # Maps a mutant's id to the name of the trial that killed it in an earlier run of this command. A hint
        # only decides the order of the trials: the kill must happen again to count.
        self.hints_file = work / "hints.txt"
        lines = self.hints_file.read_text().splitlines() if self.hints_file.exists() else []
        self.hints = dict(line.split(" ", 1) for line in lines if " " in line)

    def survey(self, trial: Trial) -> TrialResult:
        """The result without any mutant, which also lists the mutants that the trial reaches."""
        with self.survey_locks[trial]:
            if trial not in self.surveys:
                self.surveys[trial] = self.load_or_run_survey(trial)
        result = self.surveys[trial]
        if result.exit_code not in PASSED:
            command = " ".join(trial.arguments)
            raise MeasurementError(
                f"`{command}` exits with {result.exit_code} without any mutant\n{result.output}"
            )
        return result

    def load_or_run_survey(self, trial: Trial) -> TrialResult:
        """Runs are deterministic, so a passing survey stays valid until the binary or an input changes."""
        binary = self.binary.stat()
        inputs = [file.read_bytes() for file in trial.inputs]
        key = repr((binary.st_mtime_ns, binary.st_size, trial.arguments, inputs))
        file = self.work / "surveys" / f"{hashlib.sha256(key.encode()).hexdigest()}.json"
        if file.exists():
            return TrialResult(**json.loads(file.read_text()))
        result = run_trial(self.binary, trial, "survey", None)
        if result.exit_code in PASSED:
            file.parent.mkdir(exist_ok=True)
            temporary = file.with_suffix(".tmp")
            temporary.write_text(json.dumps(asdict(result)))
            temporary.replace(file)
        return result

    def ordered_trials(self, mutant: Mutant | Regression) -> Iterator[Trial]:
        """The hinted trial, and then the others by stage, with the cheapest per expected kill first."""

        def expected_cost(trial: Trial) -> float:
            return self.survey(trial).seconds / (1 + KILL_WEIGHT * self.kills[mutant.path, trial])

        hint = self.hints.get(mutant.id)
        yield from (trial for trial in self.trials if trial.name == hint)
        others = [trial for trial in self.trials if trial.name != hint]
        for stage in sorted({trial.stage for trial in others}):
            in_stage = (trial for trial in others if trial.stage == stage)
            yield from sorted(in_stage, key=expected_cost)

    def attempt(self, mutant: Mutant | Regression, trial: Trial) -> Verdict:
        """Runs one trial with the mutant enabled, unless its survey did not reach the mutant."""
        survey = self.survey(trial)
        if mutant.id not in survey.reached:
            return Verdict("unreached")
        timeout = MINIMUM_TIMEOUT_SECONDS + TIMEOUT_FACTOR * survey.seconds
        result = run_trial(self.binary, trial, mutant.id, timeout)
        evidence = ", ".join([trial.name, *result.failures[:1]])
        if result.exit_code == SLOWER:
            evidence += ", slowdown"
        if result.exit_code not in PASSED:
            log = self.work / "logs" / f"{mutant.id}.txt"
            log.parent.mkdir(exist_ok=True)
            log.write_text(f"MUTANT={mutant.id} groundhog {' '.join(trial.arguments)}\n{result.output}")
            kind = "killed" if trial.is_kill(result) else "unclear"
            return Verdict(kind, evidence, is_timeout=result.exit_code is None)
        # Baseline checks and the corpus report no fingerprints.
        if not result.fingerprints:
            return Verdict("passed", evidence)
        is_same = result.fingerprints == survey.fingerprints
        return Verdict("same" if is_same else "changed", evidence)

    def judge(self, mutant: Mutant | Regression) -> Verdict:
        """Returns the first kill, or else the verdict with the most evidence of an effect."""
        strongest = Verdict("unreached")
        timeouts = 0
        for trial in self.ordered_trials(mutant):
            verdict = self.attempt(mutant, trial)
            if verdict.kind == "killed":
                self.kills[mutant.path, trial] += 1
                if self.hints.get(mutant.id) != trial.name:
                    with self.hints_file.open("a") as file:
                        file.write(f"{mutant.id} {trial.name}\n")
                return verdict
            strongest = max(strongest, verdict, key=lambda candidate: SURVIVALS.index(candidate.kind))
            timeouts += verdict.is_timeout
            if timeouts == MAXIMUM_TIMEOUTS:
                break
        return strongest
