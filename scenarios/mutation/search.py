"""Searches for a trial that kills a mutant, trying the most promising ones first."""

from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from threading import Lock

from build import MeasurementError
from mutants import Mutant
from trials import PASSED, Trial, TrialResult, run_trial

# From the least to the most evidence that a surviving mutant has an effect.
SURVIVALS = ("unreached", "same", "changed", "unclear")
# Confirming a livelock takes millions of polls.
MINIMUM_TIMEOUT_SECONDS = 120
TIMEOUT_FACTOR = 10


@dataclass(frozen=True)
class Verdict:
    kind: str
    evidence: str = ""


class Search:
    def __init__(self, binary: Path, trials: list[Trial], hints_file: Path) -> None:
        self.binary = binary
        self.trials = trials
        self.surveys: dict[Trial, TrialResult] = {}
        self.survey_locks = {trial: Lock() for trial in trials}
        self.kills: Counter[tuple[Path, Trial]] = Counter()
        # Earlier kills only decide the order of the trials. Every kill is repeated.
        self.hints_file = hints_file
        lines = hints_file.read_text().splitlines() if hints_file.exists() else []
        self.hints = dict(line.split(" ", 1) for line in lines if " " in line)

    def survey(self, trial: Trial) -> TrialResult:
        """The result without any mutant, which also lists the mutants that the trial reaches."""
        with self.survey_locks[trial]:
            if trial not in self.surveys:
                self.surveys[trial] = run_trial(self.binary, trial, "survey", None)
        result = self.surveys[trial]
        if result.exit_code not in PASSED:
            command = " ".join(trial.arguments)
            raise MeasurementError(f"`{command}` exits with {result.exit_code} without any mutant")
        return result

    def ordered_trials(self, mutant: Mutant) -> Iterator[Trial]:
        def expected_cost(trial: Trial) -> float:
            return self.survey(trial).seconds / (1 + 4 * self.kills[mutant.path, trial])

        hint = self.hints.get(mutant.id)
        yield from (trial for trial in self.trials if trial.name == hint)
        others = [trial for trial in self.trials if trial.name != hint]
        for stage in sorted({trial.stage for trial in others}):
            yield from sorted((t for t in others if t.stage == stage), key=expected_cost)

    def attempt(self, mutant: Mutant, trial: Trial) -> Verdict:
        baseline = self.survey(trial)
        if mutant.id not in baseline.reached:
            return Verdict("unreached")
        timeout = MINIMUM_TIMEOUT_SECONDS + TIMEOUT_FACTOR * baseline.seconds
        result = run_trial(self.binary, trial, mutant.id, timeout)
        evidence = ", ".join([trial.name, *result.failures[:1]])
        if result.kills():
            return Verdict("killed", evidence)
        if result.exit_code not in PASSED:
            return Verdict("unclear", evidence)
        is_same = result.fingerprints == baseline.fingerprints
        return Verdict("same" if is_same else "changed", evidence)

    def judge(self, mutant: Mutant) -> Verdict:
        strongest = Verdict("unreached")
        for trial in self.ordered_trials(mutant):
            verdict = self.attempt(mutant, trial)
            if verdict.kind == "killed":
                self.kills[mutant.path, trial] += 1
                if self.hints.get(mutant.id) != trial.name:
                    with self.hints_file.open("a") as file:
                        file.write(f"{mutant.id} {trial.name}\n")
                return verdict
            strongest = max(strongest, verdict, key=lambda v: SURVIVALS.index(v.kind))
        return strongest
