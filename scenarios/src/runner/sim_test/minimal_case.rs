//! Shrinks a violation and describes it for a panic message.

use super::{SimTest, SimTestError};
use crate::runner::results::failures;
use crate::runner::shrinking::{self, Cores};
use crate::support::simulate::{Manner, gather_with_logs};
use groundhog_reports::{Exit, Failure, counted, file_stem, hex, write_files};
use groundhog_sim::explore::shrink::{ShrinkError, Shrunk, shrink};
use groundhog_sim::ledger::observer::Line;
use groundhog_sim::outcome::Violation;
use groundhog_sim::plan::Plan;
use groundhog_sim::run::POLL_BUDGET;
use std::collections::VecDeque;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The most actions and faults that a report lists.
const MAX_STEPS: usize = 20;

/// The most timeline lines that a report shows.
const MAX_LINES: usize = 40;

/// Keeps `Duration::MAX` from overflowing the deadline.
const MAX_SHRINK_TIME: Duration = Duration::from_hours(365 * 24);

/// Builds the report of a violation. Fails if the violation cannot be reproduced.
pub fn report(test: &SimTest, plan: &Plan, violation: &Violation) -> Result<SimTestError, SimTestError> {
    let seed = plan.seed;
    let (plan, violation, heading) = match shrink_within(test.shrink_time, plan, violation.invariant)? {
        Some(Shrunk { plan, violation, from, to, one_minimal, .. }) => {
            let title = if one_minimal { "Minimal case" } else { "Smallest case within the time limit" };
            (plan, violation, format!("{title}: {}", shrinking::sizes(from, to)))
        }
        None => (plan.clone(), violation.clone(), "The plan, not shrunk".to_owned()),
    };
    let timeline =
        Timeline { invariant: violation.invariant, lines: VecDeque::new(), omitted: 0, is_complete: false };
    let (outcome, timeline) = gather_with_logs(&plan, &Manner::default(), timeline, Timeline::push)?;
    let mut failure = Failure::new(Exit::Broken, violation.invariant, failures::saw(&violation))
        .detail("seed", seed.to_string());
    // The shrinker may have reset some of the program's keys to their defaults.
    if !plan.config.fields().is_empty() {
        failure = failure.detail("config", format!("{:?}", plan.config));
    }
    let mut description = format!("\n{heading}\n{}\nTimeline\n{}", steps(&plan), timeline.text());
    if let Some(directory) = &test.out {
        description += &save(directory, &plan, seed, &outcome.fingerprint);
    }
    Ok(SimTestError::of(failure).with_case(violation.invariant, plan, &description))
}

fn shrink_within(time: Duration, plan: &Plan, invariant: &str) -> Result<Option<Shrunk>, SimTestError> {
    if time.is_zero() {
        return Ok(None);
    }
    let mut runner = Cores {
        jobs: 1,
        deadline: Instant::now() + time.min(MAX_SHRINK_TIME),
        stop: Arc::default(),
        max_polls: POLL_BUDGET,
        candidate_polls: POLL_BUDGET,
        progress: &|_, _| {},
        defect: None,
    };
    match shrink(plan, invariant, &mut runner, None) {
        Ok(shrunk) => Ok(Some(shrunk)),
        Err(ShrinkError::Cut(_)) => Ok(None),
        Err(ShrinkError::Run(error)) => Err(error.into()),
        Err(error @ (ShrinkError::Flaky(_) | ShrinkError::NotBroken { .. })) => {
            Err(SimTestError::of(shrinking::flaky(&error)))
        }
    }
}

fn steps(plan: &Plan) -> String {
    let steps = plan.sentences();
    let mut text: String = steps.iter().take(MAX_STEPS).map(|step| format!("  {step}\n")).collect();
    if steps.len() > MAX_STEPS {
        text += &format!("  ... and {} more\n", steps.len() - MAX_STEPS);
    }
    text
}

/// Returns a line for the report. The fingerprint keeps tests that share a directory from overwriting each other's plans.
fn save(directory: &Path, plan: &Plan, seed: u64, fingerprint: &[u8; 32]) -> String {
    let name = format!("{}-{seed}-{:.8}.json", file_stem(plan.protection.id()), hex(fingerprint));
    match write_files(directory, &[(name.clone(), plan.to_json())]) {
        Ok(_) => format!("\nThe plan is saved as {}\n", directory.join(name).display()),
        Err(error) => format!("\nThe plan could not be saved: {error}\n"),
    }
}

/// The last lines up to the first violation of an invariant.
struct Timeline {
    invariant: &'static str,
    lines: VecDeque<String>,
    omitted: u64,
    is_complete: bool,
}

impl Timeline {
    fn push(&mut self, line: &Line<'_>) {
        if self.is_complete {
            return;
        }
        if self.lines.len() == MAX_LINES {
            self.lines.pop_front();
            self.omitted += 1;
        }
        self.lines.push_back(format!("{}\n", line.text));
        self.is_complete = line.broken.iter().any(|violation| violation.invariant == self.invariant);
    }

    fn text(mut self) -> String {
        if self.omitted > 0 {
            self.lines.push_front(format!("  ... {}\n", counted(self.omitted, "earlier line")));
        }
        self.lines.into_iter().collect()
    }
}
