//! Confirms that a plan fails in the same way twice, and describes the problem if it does not. Both the
//! original plan and the minimal case are confirmed.

use super::{CandidateResult, Runner};
use crate::outcome::Cut;
use crate::plan::Plan;
use crate::run::RunError;

/// The number of runs that [`confirm_failure`] compares.
pub(super) const CONFIRMATION_RUNS: u64 = 2;

/// Checks that two runs of a plan violate the invariant with equal fingerprints. If `known_fingerprint` is
/// given, it belongs to an earlier failing run, which counts as the first.
pub(super) fn confirm_failure(
    plan: &Plan,
    invariant: &str,
    runner: &mut dyn Runner,
    stage: Stage,
    known_fingerprint: Option<[u8; 32]>,
) -> Result<CandidateResult, ShrinkError> {
    let (first_fingerprint, broke_first) = match known_fingerprint {
        Some(fingerprint) => (fingerprint, true),
        None => {
            let result = run_to_end(plan, invariant, runner)?;
            // A shrunk plan has already failed once, so if it passes now, it is reported as flaky below.
            if !result.breaks() && stage == Stage::Original {
                return Err(ShrinkError::NotBroken { invariant: invariant.to_owned() });
            }
            (result.fingerprint, result.breaks())
        }
    };
    let second_run = run_to_end(plan, invariant, runner)?;
    if first_fingerprint == second_run.fingerprint && broke_first && second_run.breaks() {
        return Ok(second_run);
    }
    Err(ShrinkError::Flaky(Box::new(Flaky {
        invariant: invariant.to_owned(),
        stage,
        first: first_fingerprint,
        again: second_run.fingerprint,
        broke_first,
        broke_again: second_run.breaks(),
    })))
}

/// Runs a plan, and fails if the run stopped early.
fn run_to_end(plan: &Plan, invariant: &str, runner: &mut dyn Runner) -> Result<CandidateResult, ShrinkError> {
    let result = runner.run(invariant, plan)?;
    match result.cut {
        Some(cut) => Err(ShrinkError::Cut(cut)),
        None => Ok(result),
    }
}

/// The plan that turned out to be nondeterministic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// The plan that was to be shrunk.
    Original,
    /// The result of shrinking.
    Shrunk,
}

/// Why there is no shrunk plan.
#[derive(Debug, thiserror::Error)]
pub enum ShrinkError {
    /// The plan does not violate the invariant.
    #[error("the plan does not violate {invariant}")]
    NotBroken {
        /// The invariant.
        invariant: String,
    },
    /// Two runs of one plan differed.
    #[error("not deterministic: {0}")]
    Flaky(Box<Flaky>),
    /// A run of the plan ended early.
    #[error(
        "a run of the plan stopped early ({0}), so it is unknown whether the plan violates the invariant"
    )]
    Cut(Cut),
    /// The plan could not be run.
    #[error("{0}")]
    Run(#[from] RunError),
}

/// Two differing runs of the same plan, which indicate nondeterminism.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Flaky {
    /// The invariant.
    pub invariant: String,
    /// Which plan.
    pub stage: Stage,
    /// The fingerprint of the first run.
    pub first: [u8; 32],
    /// The fingerprint of the second run.
    pub again: [u8; 32],
    /// Whether the first run violated the invariant.
    pub broke_first: bool,
    /// Whether the second did.
    pub broke_again: bool,
}

impl std::fmt::Display for Flaky {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let has_passed_twice = !self.broke_first && !self.broke_again;
        let plan = match self.stage {
            Stage::Original => "the plan",
            // The two runs may then agree, so the evidence is the earlier run that failed.
            Stage::Shrunk if has_passed_twice => "the shrunk plan failed during shrinking, but later",
            Stage::Shrunk => "the shrunk plan",
        };
        let first = self.describe_run(self.first, self.broke_first);
        let again = self.describe_run(self.again, self.broke_again);
        write!(formatter, "{plan} gave fingerprint {first}, then {again}")
    }
}

impl Flaky {
    fn describe_run(&self, fingerprint: [u8; 32], violated: bool) -> String {
        let hex: String = fingerprint.iter().map(|byte| format!("{byte:02x}")).collect();
        format!("{hex} and {} {}", if violated { "violated" } else { "did not violate" }, self.invariant)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_equal_passing_runs_are_reported_with_the_earlier_failure() {
        let flaky = Flaky {
            invariant: "program/acted-once".to_owned(),
            stage: Stage::Shrunk,
            first: [0; 32],
            again: [0; 32],
            broke_first: false,
            broke_again: false,
        };
        assert!(flaky.to_string().contains("failed during shrinking"), "{flaky}");
    }
}
