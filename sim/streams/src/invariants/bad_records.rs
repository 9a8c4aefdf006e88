//! `streams/bad-records`: a record that cannot be restored makes its own stream unavailable, and no other.
//! The node keeps it, reads its store only once, and never recreates a store that was removed while it was
//! running.

use super::available::UNAVAILABLE;
use super::prelude::*;
use crate::model::stores::BadRecord;

/// The state of one node.
#[derive(Default)]
pub struct Node {
    /// Transactions that first arrived after the store was removed. The node must not admit them. It may
    /// admit one that arrived earlier, because its record may have been written before the removal.
    arrived_without_store: FxHashSet<TransactionNumber>,
}

/// Compares each answer with what the node's open has read.
pub(crate) type BadRecords = PerNode<Node>;

/// Checks that the records which were bad at the previous open still are.
fn check_still_bad(node: NodeId, now: &Now<'_>, findings: &mut Found) {
    let Some((previous_boot, previously_bad)) =
        now.store(node).and_then(|store| store.open.previous.as_ref())
    else {
        return;
    };
    for (record, bad) in previously_bad {
        let subject = Subject { node, record: *record, since: *previous_boot };
        if now.bad_record(node, *record).is_some() {
            findings.checked();
        } else if may_have_healed(subject, bad, now) {
            findings.skipped();
        } else {
            findings.checked();
            let title = now.record_title(node, *record);
            let detail = "at its last start and no longer is, though no operator changed it";
            let description = format!("{title} of {node} was {} {detail}", bad.reason);
            findings.violation_about(subject, description);
        }
    }
}

/// Whether a bad record may rightly be usable again. Either only its read had failed, which leaves the file
/// intact, or a later fault has changed it or its marker.
fn may_have_healed(subject: Subject, bad: &BadRecord, now: &Now<'_>) -> bool {
    if bad.was_unreadable {
        return true;
    }
    let damage = bad.damage.as_ref();
    let files = [FileId::Record(subject.record), FileId::Marker(subject.record)];
    let mut effects =
        files.into_iter().flat_map(|file| now.view.effects_on(subject.node, file, subject.since));
    effects.any(|effect| {
        let changed_file = !matches!(effect.kind, EffectKind::Failed(_));
        // Effects are numbered in the order in which they happened.
        changed_file && damage.is_none_or(|damage| effect.number > damage.number)
    })
}

/// Checks that a stream with a bad record is refused, and that no other is refused as unavailable. `subject`
/// names the node and the stream's record. `refusal` is the reason, or `None` if the stream was served.
fn check_answer(
    subject: Subject,
    stream: &StreamKey,
    refusal: Option<&str>,
    now: &Now<'_>,
    findings: &mut Found,
) {
    findings.checked();
    let node = subject.node;
    let bad_record = now.bad_record(node, subject.record);
    // The cause must reach back to the damage, which the open of a later boot has found.
    let damage = bad_record.and_then(|bad| bad.damage.as_ref());
    let subject = Subject { since: damage.map_or(subject.since, |damage| damage.life), ..subject };
    let detail = match (bad_record, refusal) {
        (Some(bad), None) => format!("served a stream although its record is {}", bad.reason),
        (None, Some(UNAVAILABLE)) => "refused a stream as unavailable, but its record is intact".to_owned(),
        _ => return,
    };
    findings.violation_about(subject, format!("{node} {detail}: {}", now.names.stream(stream)));
}

const fn reads_store(operation: DiskOperation) -> bool {
    matches!(
        operation,
        DiskOperation::Open | DiskOperation::Read | DiskOperation::List | DiskOperation::Length
    )
}

/// Whether a transaction that needs the store arrives for the first time after the store was removed.
fn is_first_arrival_without_store(node: NodeId, transaction: &Transaction, now: &Now<'_>) -> bool {
    // The window of a link-local transaction is in memory.
    let is_link_local = now.link.is_some();
    !is_link_local
        && now.is_store_removed(node, now.view)
        && now.arrivals(DigestKey::word(&transaction.digest)) == 0
}

impl Monitor for BadRecords {
    reads!(World { Ready DiskAnswered } Seen { Arrived Answered ReserveAnswered });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        match event {
            Event::World(World::Ready { node, .. }) => {
                self.at(*node).arrived_without_store.clear();
                check_still_bad(*node, now, findings);
            }
            Event::World(World::DiskAnswered { node, operation, .. })
                if reads_store(*operation) && now.ready.contains(node) =>
            {
                findings.violation(*node, format!("{node} read its store again after it had opened it"));
            }
            Event::Seen(Observed::Arrived { node, transaction, .. })
                if is_first_arrival_without_store(*node, transaction, now) =>
            {
                self.at(*node).arrived_without_store.insert(now.transaction());
            }
            Event::Seen(Observed::Answered { node, transaction, record, answer, .. }) => {
                // `admits` excludes mail that is already in custody, which is dispatched again without a
                // write.
                if answer.admits() && self.at(*node).arrived_without_store.contains(&now.transaction()) {
                    let name = now.names.transaction(transaction);
                    let description =
                        format!("{node} accepted {name}, but the directory of its store is gone");
                    return findings.violation(*node, description);
                }
                let refusal = match answer {
                    Answer::Verdict(_) => None,
                    Answer::Refused(reason) => Some(*reason),
                    Answer::FailedBatch | Answer::Unscheduled => return,
                };
                let subject = Subject::in_current_boot(*node, *record, now);
                check_answer(subject, &transaction.stream, refusal, now, findings);
            }
            // A reservation can violate the rule only if it is refused as unavailable or a record is bad.
            Event::Seen(Observed::ReserveAnswered { message, node, refusal, .. })
                if *refusal == Some(UNAVAILABLE)
                    || now.store(*node).is_some_and(|store| !store.bad.is_empty()) =>
            {
                // The stream is unknown if the message's first hop depends on the ring.
                let Some(stream) = now.stream_of(*message) else { return findings.skipped() };
                let subject = Subject::in_current_boot(*node, record_name_of(Table::Sender, &stream), now);
                check_answer(subject, &stream, *refusal, now, findings);
            }
            _ => {}
        }
    }
}

#[cfg(test)]
#[path = "bad_records_tests.rs"]
mod tests;
