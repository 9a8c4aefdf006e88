//! `streams/old-or-new`: after a crash, each record is complete and no older than what its node had
//! acknowledged.
//!
//! A receiver has acknowledged every transaction that it dispatched or refused as a replay, and a sender
//! every sequence that it exposed. Records are checked at each restart, before the new incarnation touches
//! the disk.
//!
//! A window may also hold transactions that arrived but were never acknowledged, and nothing else. If their
//! batch was reported as failed, that counts as the tolerated deviation `failed-batch-landed`. Once the clock
//! at an admission has passed a stream's spent time, its record may be gone or may have started again.
//!
//! A transaction *arrives* when it is submitted for admission, and is *answered* when the result is returned.
//! It is *exposed* once it is signed and leaves its sender. An *image* is one version of a record's file.
//!
//! `now.numbers.stream()` and `now.record()` identify the current event's stream and record.
//!
//! `now.lifespans.latest(node)` is the node's highest wall clock reading at any admission. A `Subject` names
//! the record that a violation is about, and the first boot whose faults may excuse it.

use super::excuses;
use super::prelude::*;
use crate::invariants::{Effect, EffectKind, FileId};
use crate::protections::streams::model::stored_records::record_refuses;

/// The tolerated deviation for a transaction that is on disk although its batch was reported as failed.
pub const FAILED_BATCH_LANDED: &str = "failed-batch-landed";

/// What a node has acknowledged in one stream, and its record must therefore cover.
enum Acknowledged {
    /// The highest sequence exposed, and the incarnation that reserved it.
    Sender { highest: u64, reserved_in: Life },
    /// What was dispatched or refused as a replay, and the last instant at which any of it could be
    /// delivered.
    Receiver { window: Box<ReferenceWindow>, spent: WallMs },
}

impl Acknowledged {
    /// Compares a record with what was acknowledged, and describes the record's defect if it has one.
    ///
    /// `decoded` is `None` if the record's file is absent or cannot be decoded, and `is_absent` distinguishes
    /// the two. `highest_clock` is the node's highest clock reading at an admission.
    fn find_defect(
        &self,
        is_absent: bool,
        decoded: Option<&Stored>,
        highest_clock: WallMs,
        now: &Now<'_>,
    ) -> Option<String> {
        let defect = match (decoded, self) {
            // The record may have been retired.
            (None, Self::Receiver { spent, .. }) if is_absent && highest_clock > *spent => return None,
            (None, _) if is_absent => "is missing",
            (None, _) => "is incomplete",
            (Some(Stored::Sender { leased, .. }), Self::Sender { highest, .. }) => {
                let description =
                    || format!("reserves sequence numbers up to {leased}, but {highest} was already sent");
                return (leased.0 < *highest).then(description);
            }
            (Some(Stored::Receiver { window, .. }), Self::Receiver { window: acknowledged, spent }) => {
                let window = ReferenceWindow::read(window);
                // `taken` lists each transaction that a window has accepted, as its sequence and the first 64
                // bits of its digest.
                let would_dispatch = |(sequence, digest_word): &(u64, u64)| {
                    window.classify(*sequence, *digest_word).dispatches()
                };
                if let Some((sequence, _)) = acknowledged.taken().find(would_dispatch)
                    && highest_clock <= *spent
                {
                    let high = window.high().unwrap_or(0);
                    return Some(format!(
                        "is too old: it ends at sequence {high} and would let {sequence} be dispatched again"
                    ));
                }
                let never_arrived = window.taken().find(|(_, digest_word)| now.arrivals(*digest_word) == 0);
                return never_arrived.map(|(sequence, _)| {
                    format!("holds a transaction at sequence {sequence} that never arrived")
                });
            }
            _ => "is of the wrong kind",
        };
        Some(defect.to_owned())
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
                // Find the first acknowledged transaction that the record no longer refuses.
                // A record is usable if it is valid and is stored under its own name.
                let is_usable = is_in_place(subject.record, image);
                let (sequence, digest_word) = window.taken().find(|(sequence, digest_word)| {
                    !is_usable || !record_refuses(image, *sequence, *digest_word)
                })?;
                excuses::lost_evidence(subject, now, |version| record_refuses(version, sequence, digest_word))
            }
        }
    }
}

/// Whether a fault that no engine can avoid has put an earlier version of a record in its place.
const fn is_rollback(effect: &Effect) -> bool {
    effect.cause.is_unavoidable() && matches!(effect.kind, EffectKind::RolledBack | EffectKind::Undone(_))
}

/// Compares each record at a boot with what its node had answered and sent before.
#[derive(Default)]
pub struct OldOrNew {
    acknowledged: PerNode<IndexMap<RecordNumber, (StreamNumber, Acknowledged), FxBuildHasher>>,
    /// The digest words (first 64 bits) of the transactions whose batches failed.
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
            let defect =
                acknowledged.find_defect(image == RecordImage::Absent, decoded.as_ref(), highest_clock, now);
            if let Some(defect) = &defect {
                let table =
                    if matches!(acknowledged, Acknowledged::Sender { .. }) { "sender" } else { "receiver" };
                let stream = now.names.stream(now.numbers.key(*stream));
                let description = format!("after a crash of {node} its {table} record of {stream} {defect}");
                // The new boot has not touched the disk yet, so look for excuses in the boot that crashed.
                let subject = Subject::in_current_boot(node, name, now).since_previous_boot();
                findings.violation_unless_excused(
                    acknowledged.excuse(subject, &image, now),
                    node,
                    subject,
                    description,
                );
            } else if let Some(Stored::Receiver { window, .. }) = decoded {
                // The record is sound. Count the transactions that it holds although their batch failed.
                let window = ReferenceWindow::read(&window);
                for (_, digest_word) in window.taken() {
                    if self.failed_digests.remove(&digest_word) {
                        findings.tolerated(FAILED_BATCH_LANDED);
                    }
                }
            }
            // Also stop tracking a record that was rolled back. An older version can pass for the lost one,
            // for example by refusing its transactions as forks.
            let effects = now.view.effects_on(node, FileId::Record(name), previous_life);
            let was_rolled_back =
                effects.iter().any(|effect| effect.life >= previous_life && is_rollback(effect));
            defect.is_none() && !was_rolled_back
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
mod tests {
    use super::*;
    use crate::plan::Death;
    use crate::protections::streams::invariants::fake::{
        HONEST, Image, Ledger, RECEIVER, SENDER, SHORT_LIVED_SPENT_MS, receiver_record, record_of,
        sender_record, short_lived, with_sequence,
    };

    /// The receiver dispatches sequences 1 and 2, and the batch of sequence 3 fails. It then loses power and
    /// is left with `image`. Returns the violations and the number of `failed-batch-landed` deviations.
    fn after_power_failure(image: Image) -> (Vec<String>, u64) {
        let mut ledger = Ledger::checking(OldOrNew::ID, Ledger::plan());
        ledger.arrived_and_judged(RECEIVER, &with_sequence(1), HONEST, VerdictKind::First);
        ledger.arrived_and_judged(RECEIVER, &with_sequence(2), HONEST, VerdictKind::Advance);
        ledger.arrived(RECEIVER, &with_sequence(3), HONEST);
        ledger.answered(RECEIVER, &with_sequence(3), HONEST, Answer::FailedBatch);
        ledger.view.set_durable(RECEIVER, receiver_record(SENDER, RECEIVER), image);
        ledger.crashed(RECEIVER, Death::Power);
        let (descriptions, deviations) = ledger.finish_with_deviations();
        (descriptions, deviations.get(FAILED_BATCH_LANDED).copied().unwrap_or(0))
    }

    #[test]
    fn a_window_must_hold_what_was_acknowledged_and_only_what_arrived() {
        // Each pair is a sequence and the tag of its digest. `with_sequence` uses the sequence as the tag.
        // The generations are arbitrary.
        let acknowledged = vec![(1, 1), (2, 2)];
        assert_eq!(
            after_power_failure(Image::Window {
                generation: 4,
                ends: (SENDER, RECEIVER),
                sequences_and_tags: acknowledged.clone()
            }),
            (vec![], 0)
        );
        let landed = vec![(1, 1), (2, 2), (3, 3)];
        assert_eq!(
            after_power_failure(Image::Window {
                generation: 5,
                ends: (SENDER, RECEIVER),
                sequences_and_tags: landed
            }),
            (vec![], 1),
            "a failed batch reached the disk"
        );
        for (image, expected_text) in [
            (Image::Absent, "is missing"),
            (Image::Torn, "is incomplete"),
            (
                Image::Window { generation: 3, ends: (SENDER, RECEIVER), sequences_and_tags: vec![(1, 1)] },
                "would let 2 be dispatched again",
            ),
            (
                Image::Window {
                    generation: 6,
                    ends: (SENDER, RECEIVER),
                    sequences_and_tags: vec![(1, 1), (2, 2), (9, 9)],
                },
                "never arrived",
            ),
            (Image::Lease { generation: 4, ends: (SENDER, RECEIVER), lease_end: 9 }, "the wrong kind"),
        ] {
            let (descriptions, _) = after_power_failure(image);
            assert!(
                descriptions.len() == 1 && descriptions[0].contains(expected_text),
                "{expected_text}: {descriptions:?}"
            );
        }
    }

    /// The receiver dispatches sequence 1 of a short-lived stream, reads `clock_ms` at another admission, and
    /// admits the sequences in `later_sequences`. It loses power and is left with `image`. Returns the
    /// violations.
    fn violations_of_short_lived_stream(clock_ms: u64, later_sequences: &[u8], image: Image) -> Vec<String> {
        let mut ledger = Ledger::checking(OldOrNew::ID, Ledger::plan());
        ledger.arrived_and_judged(RECEIVER, &short_lived(SENDER, RECEIVER, 1), HONEST, VerdictKind::First);
        ledger.receiver_reads_clock_ms(clock_ms);
        for sequence in later_sequences {
            ledger.arrived_and_judged(RECEIVER, &long_lived(*sequence), HONEST, VerdictKind::First);
        }
        ledger.view.set_durable(RECEIVER, record_of(&short_lived(SENDER, RECEIVER, 1)), image);
        ledger.crashed(RECEIVER, Death::Power);
        ledger.finish()
    }

    /// A transaction of the short-lived stream that is spent much later.
    fn long_lived(sequence: u8) -> Transaction {
        Transaction { expires: WallMs(50_000), ..short_lived(SENDER, RECEIVER, sequence) }
    }

    /// The last clock reading at which sequence 1 of the short-lived stream is not spent.
    const NOT_YET_SPENT_MS: u64 = SHORT_LIVED_SPENT_MS;

    /// The first clock reading at which the short-lived stream may be retired.
    const JUST_SPENT_MS: u64 = SHORT_LIVED_SPENT_MS + 1;

    #[test]
    fn a_record_may_disappear_only_after_it_is_spent() {
        let when_spent = violations_of_short_lived_stream(JUST_SPENT_MS, &[], Image::Absent);
        assert_eq!(when_spent, Vec::<String>::new());
        let too_early = violations_of_short_lived_stream(NOT_YET_SPENT_MS, &[], Image::Absent);
        assert!(too_early[0].contains("is missing"));
    }

    #[test]
    fn a_spent_record_may_remain_but_must_be_complete() {
        // The power failure can undo the removal of a retired record.
        let old_window =
            Image::Window { generation: 4, ends: (SENDER, RECEIVER), sequences_and_tags: vec![(1, 1)] };
        let if_complete = violations_of_short_lived_stream(JUST_SPENT_MS, &[], old_window);
        assert_eq!(if_complete, Vec::<String>::new());
        let if_torn = violations_of_short_lived_stream(JUST_SPENT_MS, &[], Image::Torn);
        assert!(if_torn[0].contains("is incomplete"));
    }

    #[test]
    fn a_stream_may_start_again_only_after_it_is_spent() {
        // Sequence 9 is admitted into a new window, which has forgotten sequence 1.
        let new_window =
            || Image::Window { generation: 5, ends: (SENDER, RECEIVER), sequences_and_tags: vec![(9, 9)] };
        let when_spent = violations_of_short_lived_stream(JUST_SPENT_MS, &[9], new_window());
        assert_eq!(when_spent, Vec::<String>::new());
        let too_early = violations_of_short_lived_stream(NOT_YET_SPENT_MS, &[9], new_window());
        assert!(too_early[0].contains("would let 1 be dispatched again"));
    }

    #[test]
    fn the_record_of_a_restarted_stream_must_survive() {
        // Sequence 1 is spent, but sequence 9 has restarted the stream and is still valid.
        let violations = violations_of_short_lived_stream(JUST_SPENT_MS, &[9], Image::Absent);
        assert!(violations[0].contains("is missing"));
    }

    #[test]
    fn a_lease_covers_every_sequence_exposed() {
        for (lease_end, is_violation) in [(63, false), (5, false), (4, true)] {
            let mut ledger = Ledger::checking(OldOrNew::ID, Ledger::plan());
            ledger.exposed(SENDER, &with_sequence(4));
            ledger.exposed(SENDER, &with_sequence(5));
            ledger.view.set_durable(
                SENDER,
                sender_record(SENDER, RECEIVER),
                Image::Lease { generation: 1, ends: (SENDER, RECEIVER), lease_end },
            );
            // The second crash checks that a loss is reported only once.
            ledger.crashed(SENDER, Death::Process);
            ledger.crashed(SENDER, Death::Process);
            assert_eq!(ledger.finish().len(), usize::from(is_violation), "lease {lease_end}");
        }
    }
}
