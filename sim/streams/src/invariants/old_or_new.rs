//! `streams/old-or-new`: after a crash, each record is an old version or a new one, but never a partial one or
//! that of another stream. Nor is it older than what its node had acknowledged.
//!
//! A sender *acknowledges* a sequence by exposing it. A receiver acknowledges a transaction if its answer
//! dispatches it or refuses it as a replay.
//!
//! At each restart, before the new boot touches the disk, the monitor compares each record's image with what
//! was acknowledged. Besides that, a receiver's record may hold only transactions that have arrived. If their
//! batch was reported as failed, that counts as the tolerated deviation `failed-batch-landed`.
//!
//! A node may retire a stream once the highest wall clock reading at any of its admissions
//! (`now.lifespans.latest`) has passed the stream's spent time. The record may then be gone, or may have
//! started again.

use super::excuses;
use super::prelude::*;
use crate::model::stored_records::record_refuses;

/// The tolerated deviation for a transaction that is on disk although its batch was reported as failed.
pub(crate) const FAILED_BATCH_LANDED: &str = "failed-batch-landed";

/// What a node has acknowledged in one stream, and its record must therefore cover.
enum Acknowledged {
    /// The highest sequence exposed, and the boot that reserved it.
    Sender { highest: u64, reserved_in: Life },
    /// The transactions that were dispatched or refused as replays, and the latest of their spent times.
    Receiver { window: Box<ReferenceWindow>, spent: WallMs },
}

impl Acknowledged {
    /// Describes the defect of a decoded record, if it has one: it covers less than was acknowledged, or it
    /// holds a transaction that never arrived.
    fn find_defect(&self, record: &Stored, highest_clock: WallMs, now: &Now<'_>) -> Option<String> {
        match (record, self) {
            (Stored::Sender { leased, .. }, Self::Sender { highest, .. }) => (leased.0 < *highest)
                .then(|| format!("reserves sequence numbers up to {leased}, but {highest} was already sent")),
            (Stored::Receiver { window, .. }, Self::Receiver { window: acknowledged, .. }) => {
                let window = ReferenceWindow::read(window);
                if let Some(sequence) = first_forgotten(&window, acknowledged)
                    && !self.may_be_retired(highest_clock)
                {
                    let high = window.high().unwrap_or(0);
                    return Some(format!(
                        "is too old: it ends at sequence {high} and would let {sequence} be dispatched again"
                    ));
                }
                let (sequence, _) =
                    window.taken().find(|(_, digest_word)| now.arrivals(*digest_word) == 0)?;
                Some(format!("holds a transaction at sequence {sequence} that never arrived"))
            }
            _ => Some("is of the wrong kind".to_owned()),
        }
    }

    /// Whether the stream may have been retired by a node whose clock has reached `highest_clock`.
    fn may_be_retired(&self, highest_clock: WallMs) -> bool {
        matches!(self, Self::Receiver { spent, .. } if highest_clock > *spent)
    }

    const fn table_name(&self) -> &'static str {
        match self {
            Self::Sender { .. } => "sender",
            Self::Receiver { .. } => "receiver",
        }
    }

    /// Returns the id of a tolerated deviation if a fault has destroyed a version of the record that held
    /// what `image` lacks.
    fn excuse(&self, subject: Subject, image: &RecordImage, now: &Now<'_>) -> excuses::Excuse {
        match self {
            Self::Sender { highest, reserved_in } => {
                // The lease may have been lost in any boot since the one that reserved the sequence.
                let subject = Subject { since: subject.since.min(*reserved_in), ..subject };
                excuses::lost_evidence(subject, now, |version| lease_in(version) >= Some(*highest))
            }
            Self::Receiver { window, .. } => {
                // An unusable record is invalid, or stored under another name.
                let is_usable = is_in_place(subject.record, image);
                if !is_usable && self.may_be_retired(now.lifespans.latest(subject.node)) {
                    // The stream may be gone or have started again, so any usable version would have been correct.
                    let is_correct = |version: &RecordImage| {
                        *version == RecordImage::Absent || is_in_place(subject.record, version)
                    };
                    return excuses::lost_evidence(subject, now, is_correct);
                }
                // Find the first acknowledged transaction that the record no longer refuses. An unusable
                // record refuses none.
                let (sequence, digest_word) = window.taken().find(|(sequence, digest_word)| {
                    !is_usable || !record_refuses(image, *sequence, *digest_word)
                })?;
                excuses::lost_evidence(subject, now, |version| record_refuses(version, sequence, digest_word))
            }
        }
    }
}

/// The first acknowledged sequence that the `stored` window would dispatch again.
fn first_forgotten(stored: &ReferenceWindow, acknowledged: &ReferenceWindow) -> Option<u64> {
    let would_dispatch =
        |(sequence, digest_word): &(u64, u64)| stored.classify(*sequence, *digest_word).dispatches();
    acknowledged.taken().find(would_dispatch).map(|(sequence, _)| sequence)
}

/// Whether a fault that no engine can avoid, such as a restored backup, has put an earlier version of the
/// record in its place, in boot `since` or later.
fn was_rolled_back(node: NodeId, record: RecordName, since: Life, now: &Now<'_>) -> bool {
    now.view.effects_on(node, FileId::Record(record), since).iter().any(|effect| {
        let is_rollback = matches!(effect.kind, EffectKind::RolledBack | EffectKind::Undone(_));
        effect.life >= since && effect.cause.is_unavoidable() && is_rollback
    })
}

/// Counts a deviation for each transaction that the window holds although its batch failed.
fn count_failed_but_stored(
    window: &ReferenceWindow,
    failed_digests: &mut FxHashSet<u64>,
    findings: &mut Found,
) {
    for (_, digest_word) in window.taken() {
        if failed_digests.remove(&digest_word) {
            findings.tolerated(FAILED_BATCH_LANDED);
        }
    }
}

/// Compares each record at a boot with what its node had answered and sent before.
#[derive(Default)]
pub(crate) struct OldOrNew {
    acknowledged: PerNode<IndexMap<RecordNumber, (StreamNumber, Acknowledged), FxBuildHasher>>,
    /// The digest words of the transactions whose batches failed.
    failed_digests: FxHashSet<u64>,
}

impl OldOrNew {
    /// Notes that the receiver has acknowledged the transaction.
    fn note_received(&mut self, node: NodeId, transaction: &Transaction, now: &Now<'_>) {
        let empty = || Acknowledged::Receiver { window: Box::default(), spent: WallMs::default() };
        let entry = self.acknowledged.at(node).entry(now.record());
        let (_, acknowledged) = entry.or_insert_with(|| (now.numbers.stream(), empty()));
        if let Acknowledged::Receiver { window, spent: stream_spent } = acknowledged {
            let highest_clock = now.lifespans.latest(node);
            if highest_clock > *stream_spent {
                // Everything acknowledged so far is spent, so the stream may have started again.
                **window = ReferenceWindow::default();
            } else if highest_clock > spent(transaction)
                && Some(highest_clock) > now.lifespans.spent_at_arrival(now.transaction())
            {
                // A slow handler has delayed this answer, which may come from before the stream started again.
                return;
            }
            window.observe(transaction.sequence.0, DigestKey::word(&transaction.digest));
            *stream_spent = spent(transaction).max(*stream_spent);
        }
    }

    /// Notes that the sender has exposed the sequence.
    fn note_exposed(&mut self, node: NodeId, sequence: u64, now: &Now<'_>) {
        let sender_state =
            || Acknowledged::Sender { highest: sequence, reserved_in: now.signers.reserved_in };
        let (_, acknowledged) = self
            .acknowledged
            .at(node)
            .entry(now.record())
            .or_insert_with(|| (now.numbers.stream(), sender_state()));
        if matches!(acknowledged, Acknowledged::Sender { highest, .. } if *highest < sequence) {
            *acknowledged = sender_state();
        }
    }

    /// Checks the node's records after a crash. A record that has lost data is no longer tracked, so the loss
    /// is reported once.
    fn check_after_crash(&mut self, node: NodeId, now: &Now<'_>, findings: &mut Found) {
        let highest_clock = now.lifespans.latest(node);
        let previous_life = Life(now.life(node).0 - 1);
        self.acknowledged.at(node).retain(|record, (stream, acknowledged)| {
            let name = now.numbers.name(*record);
            let image = now.view.visible_image(node, name);
            let decoded = read_record(&image);
            findings.checked();
            let defect = match &decoded {
                Some(stored) => {
                    let misfiled =
                        || (!is_in_place(name, &image)).then(|| "belongs to another stream".to_owned());
                    acknowledged.find_defect(stored, highest_clock, now).or_else(misfiled)
                }
                None if image != RecordImage::Absent => Some("is incomplete".to_owned()),
                None if acknowledged.may_be_retired(highest_clock) => None,
                None => Some("is missing".to_owned()),
            };
            if let Some(defect) = &defect {
                let table = acknowledged.table_name();
                let stream = now.names.stream(now.numbers.key(*stream));
                let description = format!("after a crash of {node} its {table} record of {stream} {defect}");
                // The new boot has not touched the disk yet, so look for excuses in the boot that crashed.
                let subject = Subject::in_current_boot(node, name, now).since_previous_boot();
                let excuse = acknowledged.excuse(subject, &image, now);
                findings.violation_unless_excused(excuse, node, subject, description);
            } else if let Some(Stored::Receiver { window, .. }) = decoded {
                count_failed_but_stored(&ReferenceWindow::read(&window), &mut self.failed_digests, findings);
            }
            // Also stop tracking a record that was rolled back. An older version can pass for the lost one,
            // for example by refusing its transactions as forks.
            let is_rolled_back = was_rolled_back(node, name, previous_life, now);
            defect.is_none() && !is_rolled_back
        });
    }
}

impl Monitor for OldOrNew {
    reads!(World { Booted } Seen { Exposed Answered });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        match event {
            Event::Seen(Observed::Exposed { node, transaction, .. }) => {
                self.note_exposed(*node, transaction.sequence.0, now);
            }
            Event::Seen(Observed::Answered { node, transaction, answer, .. }) => match answer {
                Answer::Verdict(verdict) if verdict.dispatches() || *verdict == VerdictKind::Replay => {
                    self.note_received(*node, transaction, now);
                    // The transaction is acknowledged now, so an earlier failure no longer matters.
                    if !self.failed_digests.is_empty() {
                        self.failed_digests.remove(&DigestKey::word(&transaction.digest));
                    }
                }
                Answer::FailedBatch => {
                    self.failed_digests.insert(DigestKey::word(&transaction.digest));
                }
                _ => {}
            },
            Event::World(World::Booted { node, life, .. }) if life.0 > 0 => {
                self.check_after_crash(*node, now, findings)
            }
            _ => {}
        }
    }
}

#[cfg(test)]
#[path = "old_or_new_tests.rs"]
mod tests;
