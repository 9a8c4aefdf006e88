"""Searches for a trial that kills a mutant, trying the most promising ones first."""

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

# From the least to the most evidence that a surviving mutant has an effect.
SURVIVALS = ("unreached", "passed", "same", "changed", "unclear")
# Confirming a livelock takes millions of polls.
MINIMUM_TIMEOUT_SECONDS = 120
TIMEOUT_FACTOR = 10
# An edit that hangs without a confirmed livelock would otherwise use up the timeout of every trial.
MAXIMUM_TIMEOUTS = 2


@dataclass(frozen=True)
class Verdict:
    kind: str
    evidence: str = ""
    is_timeout: bool = False


class Search:
    def __init__(self, binary: Path, trials: list[Trial], work: Path) -> None:
        self.binary = binary
        self.work = work
        self.trials = trials
        self.surveys: dict[Trial, TrialResult] = {}
        self.survey_locks = {trial: Lock() for trial in trials}
        self.kills: Counter[tuple[Path, Trial]] = Counter()
        # Earlier kills only decide the order of the trials. Every kill is repeated.
        self.hints_file = work / "hints.txt"
        lines = self.hints_file.read_text().splitlines() if self.hints_file.exists() else []
        self.hints = dict(line.split(" ", 1) for line in lines if " " in line)

    def survey(self, trial: Trial) -> TrialResult:
        """The result without any mutant, which also lists the mutants that the trial reaches."""
        with self.survey_locks[trial]:
            if trial not in self.surveys:
                self.surveys[trial] = self.saved_survey(trial)
        result = self.surveys[trial]
        if result.exit_code not in PASSED:
            command = " ".join(trial.arguments)
            raise MeasurementError(
                f"`{command}` exits with {result.exit_code} without any mutant\n{result.output}"
            )
        return result

    def saved_survey(self, trial: Trial) -> TrialResult:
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
        def expected_cost(trial: Trial) -> float:
            return self.survey(trial).seconds / (1 + 4 * self.kills[mutant.path, trial])

        hint = self.hints.get(mutant.id)
        yield from (trial for trial in self.trials if trial.name == hint)
        others = [trial for trial in self.trials if trial.name != hint]
        for stage in sorted({trial.stage for trial in others}):
            yield from sorted((t for t in others if t.stage == stage), key=expected_cost)

    def attempt(self, mutant: Mutant | Regression, trial: Trial) -> Verdict:
        baseline = self.survey(trial)
        if mutant.id not in baseline.reached:
            return Verdict("unreached")
        timeout = MINIMUM_TIMEOUT_SECONDS + TIMEOUT_FACTOR * baseline.seconds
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
        is_same = result.fingerprints == baseline.fingerprints
        return Verdict("same" if is_same else "changed", evidence)

    def judge(self, mutant: Mutant | Regression) -> Verdict:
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
            strongest = max(strongest, verdict, key=lambda v: SURVIVALS.index(v.kind))
            timeouts += verdict.is_timeout
            if timeouts == MAXIMUM_TIMEOUTS:
                break
        return strongest
