//! The input of all renderers.

use crate::failure::{Exit, Failure};
use crate::format::{count, counted};
use crate::history::NightlyRun;
use crate::requirement::RequirementResult;
use crate::scenario_facts::{RowVerdict, ScenarioFacts};
use crate::timeline::Timeline;
use groundhog_core::metrics::record::MessageLog;
use groundhog_core::outcome::Outcome;
use groundhog_core::plan::Plan;
use groundhog_core::units::MessageId;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// A plan and its outcome.
pub type Run<'a> = (&'a Plan, &'a Outcome);

/// Builds the command that follows a message.
pub(crate) type FollowCommand<'a> = &'a dyn Fn(MessageId) -> String;

/// The results of a single run, or of many seeds and scenarios.
#[derive(Clone, Copy, Default)]
pub struct Report<'a> {
    /// The command that reproduces these results.
    pub command: &'a str,
    /// The elapsed real time.
    pub real: Duration,
    /// The scenarios in display order. If `run` is set, this must hold that run's scenario.
    pub scenarios: &'a [ScenarioFacts],
    /// Checks other than seeds, such as regression cases.
    pub parts: &'a [Part],
    /// The reasons why the command did not pass.
    pub failures: &'a [Failure],
    /// The overall verdict.
    pub exit: Exit,
    /// The plan and outcome, in the report of a single run.
    pub run: Option<Run<'a>>,
    /// The output of [`Trace::finish`](crate::Trace::finish) for that run.
    pub trace: Option<&'a str>,
    /// If a failure's diagram is among these, the report includes the events that the diagram leaves out.
    pub timelines: &'a [Timeline],
    /// For a nightly run, its history, oldest first and ending with that run. The report takes its title and its
    /// trend from it.
    pub nights: &'a [NightlyRun],
    /// The result of each requirement.
    pub requirements: &'a [RequirementResult],
    /// The invariants whose failures describe a minimal case, and not the run that found them.
    pub shrunk_invariants: &'a [&'a str],
    /// The failures that an older build has too. The JSON and JUnit files list them as well.
    pub known: &'a [Failure],
    /// The messages of a single run, and the command that follows one of them.
    pub messages: Option<(&'a MessageLog, FollowCommand<'a>)>,
    /// The real time of all runs of each scenario, in the order of [`Report::scenarios`].
    pub scenario_times: &'a [Duration],
    /// The real time of each of [`Report::parts`], in their order.
    pub part_times: &'a [Duration],
    /// Further run details, each with its name.
    pub details: &'a [(&'static str, String)],
}

impl Report<'_> {
    /// The total number of seeds in all scenarios, and the number that passed.
    pub fn seeds_and_passed(&self) -> (u64, u64) {
        let all_totals = || self.scenarios.iter().map(|scenario| &scenario.totals);
        (all_totals().map(|totals| totals.seeds).sum(), all_totals().map(|totals| totals.passed).sum())
    }

    /// Such as `3 of 20 seeds passed`. Seeds with a known failure have a count of their own.
    pub(crate) fn describe_passed_seeds(&self) -> String {
        let (seeds, passed) = self.seeds_and_passed();
        let known = self.scenarios.iter().map(|scenario| scenario.totals.seeds_with_known_failure()).sum();
        let seeds = counted(seeds, "seed");
        match known {
            0 => format!("{} of {seeds} passed", count(passed)),
            _ => format!("{seeds}: {} with a known failure, {} passed", count(known), count(passed)),
        }
    }
}

/// The result of a group of checks other than seeds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Part {
    /// The group's name, such as `regression cases`.
    pub what: &'static str,
    /// The number of checks that passed.
    pub passed: u64,
    /// The total number of checks.
    pub of: u64,
    /// The overall verdict.
    pub verdict: Exit,
}

impl Part {
    /// Checks that tested nothing are not counted, so in a group that passes, all the others are known failures.
    pub(crate) fn row_verdict(&self) -> RowVerdict {
        RowVerdict { exit: self.verdict, has_known_failure: self.passed < self.of }
    }

    pub(crate) fn describe_counts(&self) -> String {
        if self.row_verdict() == RowVerdict::KNOWN {
            format!("{} known, {} passed", count(self.of - self.passed), count(self.passed))
        } else {
            format!("{} of {}", count(self.passed), count(self.of))
        }
    }
}
