//! Withdraws the violations of an HTTP service if [`has_never_matched`] finds that its `acted` is wrong.

use crate::runner::campaign::tally::Tally;
use groundhog_exec::has_never_matched;
use groundhog_reports::{Exit, Failure};

pub(super) fn is_unmatched(tally: &Tally) -> bool {
    let mut totals =
        tally.by_target.iter().map(|target| &target.totals).filter(|totals| totals.seeds > 0).peekable();
    totals.peek().is_some()
        && totals.all(|totals| has_never_matched(&totals.coverage, totals.broken.keys().copied()))
}

/// Call this after the last run. It changes the results themselves, so that all outputs agree.
pub(super) fn withdraw(tally: &mut Tally) -> Option<Failure> {
    if !is_unmatched(tally) {
        return None;
    }
    let mut sample = None;
    for target in &mut tally.by_target {
        for (invariant, violations) in std::mem::take(&mut target.totals.broken) {
            let recording = target.first_violation(invariant, violations.first_seed);
            let diagnosis =
                recording.and_then(|recording| recording.explanations.get(invariant)?.diagnosis());
            sample = sample.or(diagnosis.map(|diagnosis| diagnosis.unmatched_sample().join("\n")));
        }
        target.totals.causes.clear();
    }
    if let Some((_, outcome)) = &mut tally.single_run {
        outcome.violations.clear();
    }
    let description = "the service acknowledged messages, but `acted` never matched";
    let mut failure = Failure::new(Exit::NothingChecked, "--http", description);
    failure.details.extend(sample.map(|sample| (Failure::SAMPLE, sample)));
    Some(failure)
}
