//! `streams/bad-records`: a record that cannot be restored makes its own stream unavailable, and no other. The node keeps
//! it, reads its store only once, and never recreates a store that was removed while it was running.

use super::available::UNAVAILABLE;
use super::prelude::*;
use crate::invariants::{EffectKind, FileId};
use crate::plan::DiskOperation;
use crate::protections::streams::model::stores::BadRecord;

/// The state of one node.
#[derive(Default)]
pub struct Node {
    /// Transactions that first arrived after the store was removed. Earlier ones may have become durable in time.
    arrived_without_store: FxHashSet<TransactionNumber>,
}

/// Compares each answer with what the node's open has read.
pub type BadRecords = PerNode<Node>;

/// Checks that the records which were bad at the previous open still are.
fn check_kept(node: NodeId, now: &Now<'_>, found: &mut Found) {
    let Some((since, previously_bad)) = now.store(node).and_then(|store| store.open.previous.as_ref()) else {
        return;
    };
    for (record, bad) in previously_bad {
        let subject = Subject { node, record: *record, since: *since };
        if now.bad_record(node, *record).is_some() {
            found.checked();
        } else if found.checked_if(!may_have_healed(subject, bad, now)) {
            let title = now.record_title(node, *record);
            let saw = "at its last start and no longer is, though no operator changed it";
            found.broken_unless(None, node, subject, format!("{title} of {node} was {} {saw}", bad.why));
        }
    }
}

/// Whether the record was merely unreadable, or a later fault has changed it or its marker.
fn may_have_healed(subject: Subject, bad: &BadRecord, now: &Now<'_>) -> bool {
    let damage = bad.damage.as_ref();
    let files = [FileId::Record(subject.record), FileId::Marker(subject.record)];
    let mut effects =
        files.into_iter().flat_map(|file| now.view.effects_on(subject.node, file, subject.since));
    damage.is_some_and(|damage| damage.kind == EffectKind::Unreadable)
        || effects.any(|effect| {
            !matches!(effect.kind, EffectKind::Failed(_))
                && damage.is_none_or(|damage| effect.number > damage.number)
        })
}

/// Checks that a stream with a bad record is refused, and that no other is refused as unavailable.
fn check_answer(
    subject: Subject,
    stream: &StreamKey,
    refusal: Option<&str>,
    now: &Now<'_>,
    found: &mut Found,
) {
    found.checked();
    let node = subject.node;
    let saw = match (now.bad_record(node, subject.record), refusal) {
        (Some(bad), None) => format!("served a stream although its record is {}", bad.why),
        (None, Some(UNAVAILABLE)) => "refused a stream as unavailable, but its record is intact".to_owned(),
        _ => return,
    };
    found.broken_unless(None, node, subject, format!("{node} {saw}: {}", now.names.stream(stream)));
}

impl Monitor for BadRecords {
    reads!(World { Ready DiskAnswered } Seen { Arrived Answered ReserveAnswered });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        match event {
            Event::World(World::Ready { node, .. }) => {
                self.at(*node).arrived_without_store.clear();
                check_kept(*node, now, found);
            }
            Event::World(World::DiskAnswered {
                node,
                operation:
                    DiskOperation::Open | DiskOperation::Read | DiskOperation::List | DiskOperation::Length,
                ..
            }) if now.ready.contains(node) => {
                found.violation(*node, format!("{node} read its store again after it had opened it"));
            }
            // A connection's window needs no store.
            Event::Seen(Observed::Arrived { node, transaction, .. })
                if now.link.is_none()
                    && now.is_store_removed(*node, now.view)
                    && now.arrivals(DigestKey::word(&transaction.digest)) == 0 =>
            {
                self.at(*node).arrived_without_store.insert(now.transaction());
            }
            Event::Seen(Observed::Answered { node, transaction, record, answer, .. }) => {
                // Mail that is already in custody is dispatched again without a write.
                if answer.admits() && self.at(*node).arrived_without_store.contains(&now.transaction()) {
                    let name = now.names.transaction(transaction);
                    let saw = format!("{node} accepted {name}, but the directory of its store is gone");
                    return found.violation(*node, saw);
                }
                let refusal = match answer {
                    Answer::Verdict(_) => None,
                    Answer::Refused(reason) => Some(*reason),
                    Answer::FailedBatch | Answer::Unscheduled => return,
                };
                check_answer(Subject::of(*node, *record, now), &transaction.stream, refusal, now, found);
            }
            Event::Seen(Observed::ReserveAnswered { message, node, refusal, .. })
                if *refusal == Some(UNAVAILABLE)
                    || now.store(*node).is_some_and(|store| !store.bad.is_empty()) =>
            {
                let Some(stream) = now.stream_of(*message) else { return found.skipped() };
                let subject = Subject::of(*node, record_name_of(Table::Sender, &stream), now);
                check_answer(subject, &stream, *refusal, now, found);
            }
            _ => {}
        }
    }
}

#[cfg(test)]
#[path = "bad_records_tests.rs"]
mod tests;
