//! The failure of a simulation test.

use super::SEED_VARIABLE;
use groundhog_core::words::counted;
use groundhog_reports::{Exit, Failure, Totals, block};
use groundhog_sim::plan::Plan;
use groundhog_sim::run::RunError;
use std::fmt;

/// The width of a report. Test output is usually captured, so there is no terminal to measure.
pub(super) const WIDTH: usize = 100;

/// Why a [`SimTest`](super::SimTest) failed. `Display` and `Debug` both print the full report.
#[derive(Clone, thiserror::Error)]
#[error("{report}")]
pub struct SimTestError {
    report: String,
    seed: Option<u64>,
    /// The violated invariant, and the smallest plan found that violates it.
    violated: Option<(&'static str, Box<Plan>)>,
}

impl SimTestError {
    /// The id of the violated invariant, such as `program/acted-once`; `None` for any other failure.
    pub fn invariant(&self) -> Option<&'static str> {
        self.violated.as_ref().map(|(invariant, _)| *invariant)
    }

    /// The smallest plan found that violates the invariant.
    pub fn plan(&self) -> Option<&Plan> {
        self.violated.as_ref().map(|(_, plan)| &**plan)
    }

    /// The seed that failed; `None` if the failure concerns the whole test.
    pub fn seed(&self) -> Option<u64> {
        self.seed
    }

    /// The test itself is wrong, for example because a setting is invalid.
    pub(super) fn invalid(cause: impl fmt::Display) -> Self {
        Self { report: format!("invalid simulation test: {cause}"), seed: None, violated: None }
    }

    pub(super) fn from_failure(failure: Failure) -> Self {
        Self { report: block(&[failure], WIDTH, false), seed: None, violated: None }
    }

    /// No seed delivered a message, so the test checked nothing. The report lists why messages were lost.
    pub(super) fn nothing_delivered(totals: &Totals) -> Self {
        let mut text = format!("no message was delivered in {}", counted(totals.seeds, "seed"));
        for (cause, messages) in &totals.losses {
            text += &format!("; {cause}: {messages}");
        }
        Self::from_failure(Failure::new(Exit::NothingChecked, &totals.scenario, text))
    }

    /// Attaches a violation's plan, and puts its `description` before the report.
    pub(super) fn with_case(self, invariant: &'static str, plan: Plan, description: &str) -> Self {
        let report = format!("{description}\n{}", self.report);
        Self { report, violated: Some((invariant, Box::new(plan))), ..self }
    }

    /// Attaches the failing seed, and appends the command that repeats it.
    pub(super) fn at_seed(self, seed: u64) -> Self {
        // The test harness names each thread after its test.
        let thread = std::thread::current();
        let is_test_name =
            |name: &&str| *name != "main" && name.chars().all(|c| c.is_alphanumeric() || "_:".contains(c));
        let test_filter =
            thread.name().filter(is_test_name).map(|name| format!(" {name}")).unwrap_or_default();
        let report = format!("{}\nRepeat with: {SEED_VARIABLE}={seed} cargo test{test_filter}", self.report);
        Self { report, seed: Some(seed), ..self }
    }
}

impl From<RunError> for SimTestError {
    fn from(error: RunError) -> Self {
        Self::from_failure(Failure::new(Exit::Incomplete, "run", error.to_string()))
    }
}

impl fmt::Debug for SimTestError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.report)
    }
}
