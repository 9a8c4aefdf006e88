//! Describes how two runs of one plan differ.
//!
//! In these failures, "here" is the parent's run, which is the `left` side of a comparison. "There" is the
//! child's run, which is the `right` side.

use super::MAX_PAIRS;
use crate::process::external;
use groundhog_core::ledger::compare::{Divergence, RecordedEvent};
use groundhog_core::ledger::names::without_time_and_place;
use groundhog_core::words::count;
use groundhog_reports::{Exit, Failure};
use groundhog_sim::figures::Difference;
use std::ops::Range;

pub const USUAL_CAUSES: &str = "usual causes";

/// The failure for two runs of one plan that differ.
pub fn nondeterminism_failure(description: String) -> Failure {
    Failure::new(Exit::NotDeterministic, "not deterministic", description)
}

/// Adds a hint on what usually makes node code nondeterministic.
pub fn with_usual_causes(failure: Failure) -> Failure {
    let causes = if external::is_active() {
        "background threads or timers; the real clock (use at_ms); random numbers (derive them from the seed in open); the \
         order of hash tables; process ids"
    } else {
        "statics or other state shared between runs; HashMap or HashSet order; system clocks (use Host); OS \
         randomness, as in rand::rng and tokio::select! (use Peer::random); threads; real files or sockets; addresses or \
         process ids"
    };
    failure.detail(USUAL_CAUSES, causes)
}

/// Reports that only one of the runs produced an outcome.
pub(super) fn missing_outcome_failure(run_name: &str, error: String) -> Failure {
    let failure = nondeterminism_failure(format!("{run_name}, only one run has an outcome"));
    with_usual_causes(failure.detail("here", "an outcome").detail("there", error))
}

/// Reports identical events with different metrics, which is a bug in the ledger.
pub(super) fn metric_failure(run_name: &str, Difference { name, left, right }: Difference) -> Failure {
    let value = |value: Option<String>| value.unwrap_or_else(|| "nothing".to_owned());
    let description = format!("{run_name}: identical events, but different metrics");
    let failure = Failure::new(Exit::NotDeterministic, "defect of the ledger", description);
    failure.detail("figure", name).detail("here", value(left)).detail("there", value(right))
}

/// Reports two runs that diverged within the range `events`, although all later pairs of runs were identical.
pub(super) fn intermittent_failure(run_name: &str, events: Range<u64>) -> Failure {
    let event_range = format!("events {} to {}", count(events.start), count(events.end.saturating_sub(1)));
    let failure = nondeterminism_failure(format!("{run_name}, intermittently"))
        .detail("first", format!("two runs diverged within {event_range}"))
        .detail("then", format!("{MAX_PAIRS} further pairs of runs were identical, event by event"));
    with_usual_causes(failure)
}

/// Reports the first differing event.
pub fn divergence_failure(run_name: &str, Divergence { index, left, right }: &Divergence) -> Failure {
    // Adds one property of the event. It is printed for each run only if the runs disagree on it.
    let add_property = |failure: Failure,
                        label: &'static str,
                        label_there: &'static str,
                        describe: fn(&RecordedEvent) -> String| {
        match (left.as_ref().map(describe), right.as_ref().map(describe)) {
            (Some(here), Some(there)) if here != there => {
                failure.detail(label, here).detail(label_there, there)
            }
            (Some(value), _) | (None, Some(value)) => failure.detail(label, value),
            (None, None) => failure,
        }
    };
    let mut failure = nondeterminism_failure(format!("{run_name}, at event {}", count(*index)));
    failure = add_property(failure, "time", "time there", describe_time);
    failure = add_property(failure, "node", "node there", describe_node);
    failure = add_property(failure, "task", "task there", |event| event.task.clone());
    failure = failure.detail("here", describe_event(left.as_ref()));
    failure = failure.detail("there", describe_event(right.as_ref()));
    if let (Some(left), Some(right)) = (left, right)
        && have_same_text(left, right)
    {
        failure = failure.detail("bytes", describe_first_differing_byte(left, right));
    }
    failure
}

/// The time in nanoseconds, because a coarser time could hide the divergence.
fn describe_time(event: &RecordedEvent) -> String {
    format!("{}.{:09} s", event.at.0 / 1_000_000_000, event.at.0 % 1_000_000_000)
}

fn describe_node(event: &RecordedEvent) -> String {
    match (event.node, event.life) {
        (Some(node), Some(boot)) => format!("{}, boot {}", node.0, boot.0),
        (Some(node), None) => node.0.to_string(),
        (None, _) => "none".to_owned(),
    }
}

fn describe_event(event: Option<&RecordedEvent>) -> String {
    match event {
        Some(event) => without_time_and_place(&event.line).to_owned(),
        None => "no event: the run had ended".to_owned(),
    }
}

fn have_same_text(left: &RecordedEvent, right: &RecordedEvent) -> bool {
    without_time_and_place(&left.line) == without_time_and_place(&right.line)
}

fn describe_first_differing_byte(left: &RecordedEvent, right: &RecordedEvent) -> String {
    let offset = left.encoded.iter().zip(&right.encoded).take_while(|(left, right)| left == right).count();
    let byte = |event: &RecordedEvent| {
        event.encoded.get(offset).map_or_else(|| "none".to_owned(), |byte| format!("{byte:02x}"))
    };
    format!("first difference at byte {offset}: {} here, {} there", byte(left), byte(right))
}

#[cfg(test)]
mod tests {
    use super::*;
    use groundhog_sim::units::{Life, NodeId, SimTime};

    fn recorded_event(at_ns: u64, text: &str, encoded: &[u8]) -> RecordedEvent {
        RecordedEvent {
            index: 2_314,
            at: SimTime(at_ns),
            node: Some(NodeId(3)),
            life: Some(Life(1)),
            task: "sender of application".to_owned(),
            encoded: encoded.to_vec(),
            line: format!("{:>4}.{:06} s n3.1    {text}", at_ns / 1_000_000_000, at_ns / 1_000 % 1_000_000),
        }
    }

    fn details_of(left: Option<RecordedEvent>, right: Option<RecordedEvent>) -> Vec<(&'static str, String)> {
        let failure = divergence_failure("crash-mid-batch seed 7", &Divergence { index: 2_314, left, right });
        assert_eq!((failure.exit, failure.what.as_str()), (Exit::NotDeterministic, "not deterministic"));
        assert_eq!(failure.saw, "crash-mid-batch seed 7, at event 2,314");
        failure.details
    }

    fn expected(details: &[(&'static str, &str)]) -> Vec<(&'static str, String)> {
        details.iter().map(|(label, text)| (*label, (*text).to_owned())).collect()
    }

    #[test]
    fn a_divergence_reports_shared_details_once() {
        let event = recorded_event(412_345_678, "send  one", &[1, 2]);
        let shared = [("time", "0.412345678 s"), ("node", "3, boot 1"), ("task", "sender of application")];
        // Only the text differs.
        let other = recorded_event(412_345_678, "send  other", &[1, 3]);
        let sides = [("here", "send  one"), ("there", "send  other")];
        assert_eq!(details_of(Some(event.clone()), Some(other)), expected(&[&shared[..], &sides].concat()));
        // The child's run has no event at this index.
        let one_run_ended = [("here", "send  one"), ("there", "no event: the run had ended")];
        assert_eq!(details_of(Some(event.clone()), None), expected(&[&shared[..], &one_run_ended].concat()));
        // The text is the same, but the time, the task and the encoding differ.
        let mut later = recorded_event(500_000_000, "send  one", &[1, 3]);
        later.task = "reader of control from node 2".to_owned();
        assert_eq!(
            details_of(Some(event), Some(later)),
            expected(&[
                ("time", "0.412345678 s"),
                ("time there", "0.500000000 s"),
                ("node", "3, boot 1"),
                ("task", "sender of application"),
                ("task there", "reader of control from node 2"),
                ("here", "send  one"),
                ("there", "send  one"),
                ("bytes", "first difference at byte 1: 02 here, 03 there"),
            ])
        );
    }

    #[test]
    fn a_differing_metric_is_reported_with_both_values_as_a_ledger_defect() {
        let difference =
            Difference { name: "messages intended".to_owned(), left: Some("3".to_owned()), right: None };
        let failure = metric_failure("a seed 1", difference);
        assert_eq!(failure.what, "defect of the ledger");
        let details = expected(&[("figure", "messages intended"), ("here", "3"), ("there", "nothing")]);
        assert_eq!(failure.details, details);
    }
}
