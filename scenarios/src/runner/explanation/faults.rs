//! Describes the faults that preceded a violation.

use groundhog_sim::invariants::Explanation as FaultEffects;
use groundhog_sim::ledger::event::Event;
use groundhog_sim::ledger::loss::LossCause;
use groundhog_sim::outcome::{FaultSpan, Outcome, Violation};
use groundhog_sim::plan::Plan;
use groundhog_sim::units::SimTime;
use std::collections::{BTreeMap, BTreeSet};

/// The number of faults that a cause names.
const MAX_FAULTS: usize = 4;

/// When each fault that the plan does not list, such as a lost frame, first occurred. Keyed by its label.
pub(super) type UnplannedFaults = BTreeMap<String, SimTime>;

/// The recorded effects on the violation's subject. Without any, the faults that preceded the violation.
pub(super) fn cause(
    on_subject: &FaultEffects,
    are_effects_complete: bool,
    mut faults: Vec<String>,
) -> Vec<String> {
    if !on_subject.effects.is_empty() {
        return on_subject.effects.clone();
    }
    if faults.is_empty() {
        return vec!["no fault was involved".to_owned()];
    }
    if faults.len() > MAX_FAULTS {
        faults.splice(MAX_FAULTS.., [format!("and {} more", faults.len() - MAX_FAULTS)]);
    }
    let faults = faults.join("; ");
    vec![match &on_subject.subject {
        Some(subject) if are_effects_complete => {
            format!("no fault damaged {subject}; the violation followed these faults: {faults}")
        }
        _ => format!("the violation followed these faults: {faults}"),
    }]
}

/// The label of a fault that has no entry among the plan's faults, because it is a property of a link.
pub(super) fn link_fault(event: &Event<'_>) -> Option<&'static str> {
    match *event {
        Event::FrameDelivered { duplicate: true, .. } => Some("a link duplicated a frame"),
        Event::FrameLost { cause: LossCause::LINK_LOSS, .. } => Some("a link lost a frame"),
        _ => None,
    }
}

/// A sentence for each fault that had struck by `at` although the plan does not list it.
pub(super) fn unlisted_faults(at: SimTime, outcome: &Outcome, link_faults: &UnplannedFaults) -> Vec<String> {
    let second_errors = outcome.fault_spans.iter().filter(|span| span.kind == FaultSpan::SECOND_DISK_ERROR);
    let second_errors = second_errors.map(|span| (span.from, format!("{}, at t={}", span.label, span.from)));
    let link_faults =
        link_faults.iter().map(|(label, first)| (*first, format!("{label}, first at t={first}")));
    let mut faults: Vec<_> = second_errors.chain(link_faults).filter(|(time, _)| *time <= at).collect();
    faults.sort();
    faults.into_iter().map(|(_, sentence)| sentence).collect()
}

/// The distinct labels of the faults that had taken effect by `at`.
pub(super) fn faults_until(
    violation: &Violation,
    plan: &Plan,
    outcome: &Outcome,
    unplanned: &UnplannedFaults,
) -> Vec<String> {
    let at = violation.at;
    let initial_clock_faults = plan.initial_clock_faults().into_iter().map(|fault| fault.label());
    let spans = || outcome.fault_spans.iter().filter(|span| span.from <= at);
    let unplanned = unplanned.iter().filter(|(_, first)| **first <= at).map(|(label, _)| label.clone());
    let mut labels =
        Vec::from_iter(initial_clock_faults.chain(spans().map(|span| span.label.clone())).chain(unplanned));
    // If the cause cannot name them all, it starts with those at the violation's node.
    if let Some(node) = violation.node.filter(|_| labels.len() > MAX_FAULTS) {
        let at_node = plan.faults.iter().filter(|fault| fault.kind.nodes().contains(&node));
        let ids: BTreeSet<_> = at_node.map(|fault| fault.id).collect();
        labels.splice(..0, spans().filter(|span| ids.contains(&span.fault)).map(|span| span.label.clone()));
    }
    let mut listed = BTreeSet::new();
    labels.retain(|label| listed.insert(label.clone()));
    labels
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cause_denies_faults_only_if_there_was_none() {
        let untouched = FaultEffects::new("record a".to_owned(), Vec::new());
        let crash = || vec!["process crash, node 1".to_owned()];
        assert_eq!(cause(&untouched, true, Vec::new()), ["no fault was involved"]);
        for are_effects_complete in [true, false] {
            let text = cause(&untouched, are_effects_complete, crash()).concat();
            assert_eq!(text.contains("no fault damaged"), are_effects_complete, "{text}");
        }
        for on_subject in [untouched, FaultEffects::default()] {
            let text = cause(&on_subject, true, crash()).concat();
            assert!(text.ends_with(": process crash, node 1") && !text.contains("involved"), "{text}");
        }
        let damaged = FaultEffects::new("record a".to_owned(), vec!["a bit flipped".to_owned()]);
        assert_eq!(cause(&damaged, true, crash()), ["a bit flipped"]);
    }
}
