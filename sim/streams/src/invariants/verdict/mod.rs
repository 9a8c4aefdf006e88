//! `streams/verdict`: every verdict matches a reference window that sees only the arrivals.
//!
//! Each stream's reference window reads the sequence and digest of its arrivals in admission order.
//! Timestamps, relays and other streams play no part. Failed and refused admissions leave it unchanged, and
//! after a restart it starts from the record that the node has read. It starts again if the stream is spent
//! when a transaction arrives.
//!
//! An admission is *abandoned* if its caller stops waiting, so that its answer is never observed.
//!
//! This file passes events to each stream's `WindowModel`. Answers can come in another order than arrivals,
//! so a verdict waits there until all earlier arrivals have ended.
//!
//! To know whether the batch of an abandoned admission may have failed, this file counts the errors at each node.
//! If the count has not risen since the arrival, the batch has succeeded.

mod candidates;
mod window_model;

use super::prelude::*;
use window_model::Arrival;

pub(super) use candidates::Mismatch;
pub(super) use window_model::WindowModel;

/// An admission that was answered or abandoned.
#[derive(Clone, Copy)]
struct EndedAdmission<'a> {
    node: NodeId,
    life: Life,
    transaction: &'a Transaction,
    /// How this copy reached admission, which helps to match the answer with its arrival if there are several
    /// copies. `None` if the admission was abandoned.
    passage: Option<Passage>,
    /// An abandoned admission has no answer. The model represents it as `Unscheduled`, which is otherwise the
    /// answer of an engine that is shutting down.
    answer: Answer,
}

/// Compares each verdict of a durable window with its reference window.
#[derive(Default)]
pub struct Verdict {
    /// The model of each stream, by the number of its record. `now.record()` is that number for the stream
    /// of the current event.
    streams: DenseMap<RecordNumber, Option<WindowModel>>,
    /// Counts the events at each node that may have failed a batch.
    error_count: PerNode<u32>,
    /// Whether a batch may be cleaning up after a disk error. An error sets this, and the next successful
    /// directory flush clears it.
    is_failing: PerNode<bool>,
}

impl Verdict {
    /// Counts the disk operations that may have failed a batch.
    fn note_disk_operation(&mut self, node: NodeId, operation: DiskOperation, has_failed: bool) {
        let is_failing = self.is_failing.at(node);
        if has_failed {
            *is_failing = true;
            *self.error_count.at(node) += 1;
        } else if operation == DiskOperation::Remove && *is_failing {
            // After an error, a batch removes its files and only then reports its failure. Admissions that
            // arrive in between fail with it, so each removal counts as another possible failure.
            *self.error_count.at(node) += 1;
        } else if operation == DiskOperation::FlushDirectory {
            *is_failing = false;
        }
    }

    /// Queues an arrival. A stream's first arrival in each boot starts a new model of its window.
    fn queue_arrival(
        &mut self,
        node: NodeId,
        life: Life,
        stream: &StreamKey,
        arrival: Arrival,
        now: &Now<'_>,
        findings: &mut Found,
    ) {
        let entry = self.streams.at(now.record());
        let model = match entry {
            Some(model) if model.life == life => model,
            _ => {
                // The arrivals of an earlier boot will never be answered.
                if let Some(previous_model) = entry {
                    previous_model.skip_waiting_verdicts(findings);
                }
                let image = now.view.loaded_record(node, now.numbers.name(now.record())).image;
                entry.insert(WindowModel::from_record(life, &image, stream))
            }
        };
        model.push(arrival);
    }

    /// Attaches an answer to its arrival, and checks the verdicts that were waiting for it.
    fn check_answer(&mut self, ended: EndedAdmission<'_>, now: &Now<'_>, findings: &mut Found) {
        let EndedAdmission { node, life, transaction, passage, answer } = ended;
        let model = self.streams.at(now.record()).as_mut().filter(|model| model.life == life);
        let Some(model) = model else { return };
        model.record_answer(transaction.sequence.0, DigestKey::word(&transaction.digest), passage, answer);
        let mismatch = model.check_answers(*self.error_count.at(node), findings);
        let Some(Mismatch { sequence, actual, expected }) = mismatch else { return };
        let stream = now.names.stream(&transaction.stream);
        let actual = actual.id();
        let expected = expected.map_or("unavailable, because its record is damaged", |kind| kind.id());
        let detail = format!("as {actual}, but earlier arrivals make it {expected}");
        findings.did_wrong(node, format!("judged {stream}#{sequence} {detail}"));
    }
}

impl Monitor for Verdict {
    reads!(World { DiskAnswered } Seen { Arrived Answered AdmissionAbandoned });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        match event {
            Event::Seen(Observed::Arrived { node, life, wall, transaction, passage, .. }) => {
                let arrival = Arrival {
                    sequence: transaction.sequence.0,
                    digest_word: DigestKey::word(&transaction.digest),
                    spent: spent(transaction),
                    wall: *wall,
                    // If the clock was set back, an admission at this time may have retired the stream.
                    highest_wall: now.lifespans.latest_since_boot(*node).max(*wall),
                    has_retention: now.plan.config.retention_ms > 0,
                    passage: *passage,
                    is_limited: now.plan.config.quota.is_some() || passage.is_from_inbox(),
                    error_count: *self.error_count.at(*node),
                    answer: None,
                };
                self.queue_arrival(*node, *life, &transaction.stream, arrival, now, findings);
            }
            Event::Seen(Observed::Answered { node, life, transaction, passage, answer, .. }) => {
                let answer = match answer {
                    // A redelivery from custody bypasses the window, so it is treated like a refusal.
                    Answer::Verdict(kind @ VerdictKind::Redelivered) => Answer::Refused(kind.id()),
                    _ => *answer,
                };
                let ended =
                    EndedAdmission { node: *node, life: *life, transaction, passage: Some(*passage), answer };
                self.check_answer(ended, now, findings);
            }
            Event::Seen(Observed::AdmissionAbandoned { node, life, transaction, .. }) => {
                // A batch also fails if it would exceed the store's size limit, which no disk error shows.
                if now.budget.may_exceed(*node, now.view) {
                    *self.error_count.at(*node) += 1;
                }
                let answer = Answer::Unscheduled;
                let ended = EndedAdmission { node: *node, life: *life, transaction, passage: None, answer };
                self.check_answer(ended, now, findings);
            }
            Event::World(World::DiskAnswered { node, operation, error, .. }) => {
                self.note_disk_operation(*node, *operation, error.is_some());
            }
            _ => {}
        }
    }

    fn end(&mut self, _: &Now<'_>, findings: &mut Found) {
        let streams = self.streams.numbers().filter_map(|record| self.streams.get(record)?.as_ref());
        streams.for_each(|stream| stream.skip_waiting_verdicts(findings));
    }
}

#[cfg(test)]
mod tests;
