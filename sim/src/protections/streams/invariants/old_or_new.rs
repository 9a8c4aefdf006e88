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

use super::excuses;
use super::prelude::*;
use crate::invariants::{Effect, EffectKind, FileId};
use crate::protections::streams::model::stored_records::refuses;

/// The tolerated deviation for a transaction that is on disk although its batch was reported as failed.
pub const FAILED_BATCH_LANDED: &str = "failed-batch-landed";

/// What a node has acknowledged in one stream, and its record must therefore cover.
enum Acknowledged {
    /// The highest sequence exposed, and the incarnation that reserved it.
    Sender(u64, Life),
    /// What was dispatched or refused as a replay, and the last instant at which any of it could be delivered.
    Receiver { window: Box<ReferenceWindow>, spent: WallMs },
}

impl Acknowledged {
    /// Describes how a record fails to cover this. `gone` is whether its file is absent, `read` its decoded
    /// value, and `latest` the node's highest clock reading at an admission.
    fn find_defect(
        &self,
        gone: bool,
        read: Option<&Stored>,
        latest: WallMs,
        now: &Now<'_>,
    ) -> Option<String> {
        let defect = match (read, self) {
            (None, Self::Receiver { spent, .. }) if gone && latest > *spent => return None,
            (None, _) if gone => "is missing",
            (None, _) => "is incomplete",
            (Some(Stored::Sender { leased, .. }), Self::Sender(highest, _)) => {
                let saw =
                    || format!("reserves sequence numbers up to {leased}, but {highest} was already sent");
                return (leased.0 < *highest).then(saw);
            }
            (Some(Stored::Receiver { window, .. }), Self::Receiver { window: acknowledged, spent }) => {
                let window = ReferenceWindow::read(window);
                let admits = |(sequence, word): &(u64, u64)| window.classify(*sequence, *word).dispatches();
                if let Some((sequence, _)) = acknowledged.taken().find(admits)
                    && latest <= *spent
                {
                    let high = window.high().unwrap_or(0);
                    return Some(format!(
                        "is too old: it ends at sequence {high} and would let {sequence} be dispatched again"
                    ));
                }
                let never_arrived = window.taken().find(|(_, word)| now.arrivals(*word) == 0);
                return never_arrived.map(|(sequence, _)| {
                    format!("holds a transaction at sequence {sequence} that never arrived")
                });
            }
            _ => "is of the wrong kind",
        };
        Some(defect.to_owned())
    }

    /// Whether a fault has destroyed a version of the record that held what `image` lacks.
    fn excuse(&self, subject: Subject, image: &RecordImage, now: &Now<'_>) -> excuses::Excuse {
        match self {
            Self::Sender(highest, since) => {
                let subject = Subject { since: subject.since.min(*since), ..subject };
                excuses::lost_evidence(subject, now, |version| lease_in(version) >= Some(*highest))
            }
            Self::Receiver { window, .. } => {
                let is_usable = is_in_place(subject.record, image);
                let (sequence, word) = window
                    .taken()
                    .find(|(sequence, word)| !is_usable || !refuses(image, *sequence, *word))?;
                excuses::lost_evidence(subject, now, |version| refuses(version, sequence, word))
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
    /// The digest words of the transactions whose batches failed.
    failed: FxHashSet<u64>,
}

impl OldOrNew {
    fn received(&mut self, node: NodeId, transaction: &Transaction, now: &Now<'_>) {
        let empty = || Acknowledged::Receiver { window: Box::default(), spent: WallMs::default() };
        let acknowledged = self.acknowledged.at(node).entry(now.record());
        let (_, acknowledged) = acknowledged.or_insert_with(|| (now.numbers.stream(), empty()));
        if let Acknowledged::Receiver { window, spent: until } = acknowledged {
            if now.lifespans.latest(node) > *until {
                **window = ReferenceWindow::default();
            }
            window.observe(transaction.sequence.0, DigestKey::word(&transaction.digest));
            *until = spent(transaction).max(*until);
        }
    }

    fn exposed(&mut self, node: NodeId, sequence: u64, now: &Now<'_>) {
        let new = || Acknowledged::Sender(sequence, now.signers.reserved_in);
        let (_, acknowledged) =
            self.acknowledged.at(node).entry(now.record()).or_insert_with(|| (now.numbers.stream(), new()));
        if matches!(acknowledged, Acknowledged::Sender(highest, _) if *highest < sequence) {
            *acknowledged = new();
        }
    }

    /// Checks the node's records after a crash. A record that has lost data is no longer tracked, so the loss
    /// is reported once.
    fn check_after_crash(&mut self, node: NodeId, now: &Now<'_>, found: &mut Found) {
        let latest = now.lifespans.latest(node);
        let previous_life = Life(now.life(node).0 - 1);
        self.acknowledged.at(node).retain(|record, (stream, acknowledged)| {
            let name = now.numbers.name(*record);
            let image = now.view.visible_image(node, name);
            let read = read_record(&image);
            found.checked();
            let defect = acknowledged.find_defect(image == RecordImage::Absent, read.as_ref(), latest, now);
            if let Some(defect) = &defect {
                let role =
                    if matches!(acknowledged, Acknowledged::Sender(..)) { "sender" } else { "receiver" };
                let stream = now.names.stream(now.numbers.key(*stream));
                let saw = format!("after a crash of {node} its {role} record of {stream} {defect}");
                let subject = Subject::of(node, name, now).since_previous_boot();
                found.broken_unless(acknowledged.excuse(subject, &image, now), node, subject, saw);
            } else if let Some(Stored::Receiver { window, .. }) = read {
                let window = ReferenceWindow::read(&window);
                let landed = window.taken().filter(|(_, word)| self.failed.remove(word));
                landed.for_each(|_| found.tolerated(FAILED_BATCH_LANDED));
            }
            // An older version can pass for the lost one, for example by refusing its transactions as forks.
            let effects = now.view.effects_on(node, FileId::Record(name), previous_life);
            defect.is_none()
                && !effects.iter().any(|effect| effect.life >= previous_life && is_rollback(effect))
        });
    }
}

impl Monitor for OldOrNew {
    reads!(World { Booted } Seen { Exposed Answered });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        match event {
            Event::Seen(Observed::Exposed { node, transaction, .. }) => {
                self.exposed(*node, transaction.sequence.0, now);
            }
            Event::Seen(Observed::Answered { node, transaction, answer, .. }) => match answer {
                Answer::Verdict(verdict) if verdict.dispatches() || *verdict == VerdictKind::Replay => {
                    self.received(*node, transaction, now);
                    if !self.failed.is_empty() {
                        self.failed.remove(&DigestKey::word(&transaction.digest));
                    }
                }
                Answer::FailedBatch => _ = self.failed.insert(DigestKey::word(&transaction.digest)),
                _ => {}
            },
            Event::World(World::Booted { node, life, .. }) if life.0 > 0 => {
                self.check_after_crash(*node, now, found)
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
        HONEST, Image, Ledger, receiver_record, record_of, sender_record, short_lived, transaction,
    };

    /// Node 3 dispatched sequences 1 and 2; then it lost power and held `image`.
    fn receiver(image: Image) -> (Vec<String>, u64) {
        let mut ledger = Ledger::checking(OldOrNew::ID, Ledger::plan());
        ledger.admitted(3, &transaction(1, 3, 1, 1), HONEST, VerdictKind::First);
        ledger.admitted(3, &transaction(1, 3, 2, 2), HONEST, VerdictKind::Advance);
        ledger.arrived(3, &transaction(1, 3, 3, 3), HONEST);
        ledger.answered(3, &transaction(1, 3, 3, 3), HONEST, Answer::FailedBatch);
        ledger.view.set_durable(3, receiver_record(1, 3), image);
        ledger.crashed(3, Death::Power);
        let (saw, deviations) = ledger.finish_with_deviations();
        (saw, deviations.get(FAILED_BATCH_LANDED).copied().unwrap_or(0))
    }

    #[test]
    fn a_window_must_hold_what_was_acknowledged_and_only_what_arrived() {
        let acknowledged = vec![(1, 1), (2, 2)];
        assert_eq!(receiver(Image::Window(4, (1, 3), acknowledged.clone())), (vec![], 0));
        let landed = vec![(1, 1), (2, 2), (3, 3)];
        assert_eq!(
            receiver(Image::Window(5, (1, 3), landed)),
            (vec![], 1),
            "a failed batch reached the disk"
        );
        for (image, word) in [
            (Image::Absent, "is missing"),
            (Image::Torn, "is incomplete"),
            (Image::Window(3, (1, 3), vec![(1, 1)]), "would let 2 be dispatched again"),
            (Image::Window(6, (1, 3), vec![(1, 1), (2, 2), (9, 9)]), "never arrived"),
            (Image::Lease(4, (1, 3), 9), "the wrong kind"),
        ] {
            let (saw, _) = receiver(image);
            assert!(saw.len() == 1 && saw[0].contains(word), "{word}: {saw:?}");
        }
    }

    /// Node 3 dispatches sequence 1 of a stream that is spent after 4,000 ms, reads `clock` at another
    /// admission, and admits the sequences in `then`. It loses power and is left with `image`. Returns the
    /// violations.
    fn short_lived_receiver(clock: u64, then: &[u8], image: Image) -> Vec<String> {
        let mut ledger = Ledger::checking(OldOrNew::ID, Ledger::plan());
        ledger.admitted(3, &short_lived(1, 3, 1), HONEST, VerdictKind::First);
        ledger.clock_shows(clock);
        for sequence in then {
            ledger.admitted(3, &long_lived(*sequence), HONEST, VerdictKind::First);
        }
        ledger.view.set_durable(3, record_of(&short_lived(1, 3, 1)), image);
        ledger.crashed(3, Death::Power);
        ledger.finish()
    }

    /// A transaction of the short-lived stream that is spent much later.
    fn long_lived(sequence: u8) -> Transaction {
        Transaction { expires: WallMs(50_000), ..short_lived(1, 3, sequence) }
    }

    #[test]
    fn a_record_may_disappear_only_after_it_is_spent() {
        let old = || Image::Window(4, (1, 3), vec![(1, 1)]);
        let restarted = || Image::Window(5, (1, 3), vec![(9, 9)]);
        assert_eq!(short_lived_receiver(4_001, &[], Image::Absent), Vec::<String>::new());
        assert_eq!(
            short_lived_receiver(4_001, &[], old()),
            Vec::<String>::new(),
            "a retired record may reappear"
        );
        assert!(
            short_lived_receiver(4_000, &[], Image::Absent)[0].contains("is missing"),
            "not yet spent at exactly 4,000 ms"
        );
        assert_eq!(
            short_lived_receiver(4_001, &[9], restarted()),
            Vec::<String>::new(),
            "the stream started again"
        );
        assert!(
            short_lived_receiver(4_000, &[9], restarted())[0].contains("would let 1 be dispatched again")
        );
        assert!(
            short_lived_receiver(4_001, &[9], Image::Absent)[0].contains("is missing"),
            "the restarted stream must survive"
        );
        assert!(short_lived_receiver(4_001, &[], Image::Torn)[0].contains("is incomplete"));
    }

    #[test]
    fn a_lease_covers_every_sequence_exposed() {
        for (lease, is_violation) in [(63, false), (5, false), (4, true)] {
            let mut ledger = Ledger::checking(OldOrNew::ID, Ledger::plan());
            ledger.exposed(1, &transaction(1, 3, 4, 4));
            ledger.exposed(1, &transaction(1, 3, 5, 5));
            ledger.view.set_durable(1, sender_record(1, 3), Image::Lease(1, (1, 3), lease));
            ledger.crashed(1, Death::Process);
            ledger.crashed(1, Death::Process);
            assert_eq!(ledger.finish().len(), usize::from(is_violation), "lease {lease}");
        }
    }
}
