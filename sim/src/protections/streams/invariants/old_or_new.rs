//! `streams/old-or-new`: after a crash a record is whole, and holds what was told of it before, or something staged later.
//!
//! What was told: to a receiver, every transaction dispatched or answered as a replay; of a sender, every sequence
//! exposed. Looked at when a node boots again, before its new life touches the disk. A window may also hold what
//! arrived and was never told (a failed batch whose rename landed is the tolerated deviation `failed-batch-landed`); it
//! may hold nothing else. What was told is owed until it is spent: once an admission's clock was past all of it, the
//! stream may be gone, or begun anew.

use super::excuses;
use super::prelude::*;
use crate::invariants::{Effect, EffectKind, FileId};
use crate::protections::streams::model::stored_records::refuses;

/// The tolerated deviation that is counted where the invariant would be broken otherwise.
pub const FAILED_BATCH_LANDED: &str = "failed-batch-landed";

enum Told {
    /// The highest sequence exposed, and the incarnation that reserved it.
    Sender(u64, Life),
    /// What was dispatched or refused as a replay, and the last instant at which any of it could be delivered.
    Receiver { window: Box<ReferenceWindow>, spent: WallMs },
}

impl Told {
    /// What is wrong with a record of which this was told, and which is `gone` or reads so, at a node that read this clock last.
    fn wrong(&self, gone: bool, read: Option<&Stored>, latest: WallMs, now: &Now<'_>) -> Option<String> {
        let wrong = match (read, self) {
            (None, Self::Receiver { spent, .. }) if gone && latest > *spent => return None,
            (None, _) if gone => "is missing",
            (None, _) => "is incomplete",
            (Some(Stored::Sender { leased, .. }), Self::Sender(highest, _)) => {
                let saw =
                    || format!("reserves sequence numbers up to {leased}, but {highest} was already sent");
                return (leased.0 < *highest).then(saw);
            }
            (Some(Stored::Receiver { window, .. }), Self::Receiver { window: told, spent }) => {
                let window = ReferenceWindow::read(window);
                let admits = |(sequence, word): &(u64, u64)| window.classify(*sequence, *word).dispatches();
                if let Some((sequence, _)) = told.taken().find(admits).filter(|_| latest <= *spent) {
                    let high = window.high().unwrap_or(0);
                    return Some(format!(
                        "is too old: it ends at sequence {high} and would let {sequence} be dispatched again"
                    ));
                }
                let strange = window.taken().find(|(_, word)| now.arrivals(*word) == 0);
                return strange.map(|(sequence, _)| {
                    format!("holds a transaction at sequence {sequence} that never arrived")
                });
            }
            _ => "is of the wrong kind",
        };
        Some(wrong.to_owned())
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
    told: PerNode<IndexMap<RecordNumber, (StreamNumber, Told), FxBuildHasher>>,
    /// What failed with its batch.
    failed: FxHashSet<u64>,
}

impl OldOrNew {
    fn received(&mut self, node: NodeId, transaction: &Transaction, now: &Now<'_>) {
        let nothing = || Told::Receiver { window: Box::default(), spent: WallMs::default() };
        let told = self.told.at(node).entry(now.record());
        let (_, told) = told.or_insert_with(|| (now.numbers.stream(), nothing()));
        if let Told::Receiver { window, spent: until } = told {
            if now.lifespans.latest(node) > *until {
                **window = ReferenceWindow::default();
            }
            window.observe(transaction.sequence.0, DigestKey::word(&transaction.digest));
            *until = spent(transaction).max(*until);
        }
    }

    fn exposed(&mut self, node: NodeId, sequence: u64, now: &Now<'_>) {
        let new = || Told::Sender(sequence, now.signers.reserved_in);
        let (_, told) =
            self.told.at(node).entry(now.record()).or_insert_with(|| (now.numbers.stream(), new()));
        if matches!(told, Told::Sender(highest, _) if *highest < sequence) {
            *told = new();
        }
    }

    /// What is lost is told once; from then on the record is what the disk holds.
    fn look(&mut self, node: NodeId, now: &Now<'_>, found: &mut Found) {
        let latest = now.lifespans.latest(node);
        let previous_life = Life(now.life(node).0 - 1);
        self.told.at(node).retain(|record, (stream, told)| {
            let name = now.numbers.name(*record);
            let image = now.view.visible_image(node, name);
            let read = read_record(&image);
            found.checked();
            let wrong = told.wrong(image == RecordImage::Absent, read.as_ref(), latest, now);
            if let Some(wrong) = &wrong {
                let role = if matches!(told, Told::Sender(..)) { "sender" } else { "receiver" };
                let stream = now.names.stream(now.numbers.key(*stream));
                let saw = format!("after a crash of {node} its {role} record of {stream} {wrong}");
                let subject = Subject::of(node, name, now).since_previous_boot();
                found.broken_unless(told.excuse(subject, &image, now), node, subject, saw);
            } else if let Some(Stored::Receiver { window, .. }) = read {
                let window = ReferenceWindow::read(&window);
                let landed = window.taken().filter(|(_, word)| self.failed.remove(word));
                landed.for_each(|_| found.tolerated(FAILED_BATCH_LANDED));
            }
            // An older version can pass for the lost one, for example by refusing its transactions as forks.
            let effects = now.view.effects_on(node, FileId::Record(name), previous_life);
            wrong.is_none()
                && !effects.iter().any(|effect| effect.life >= previous_life && is_rollback(effect))
        });
    }
}

impl Monitor for OldOrNew {
    reads!(World { Booted } Seen { Exposed Answered });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        match event {
            Event::Seen(Seen::Exposed { node, transaction, .. }) => {
                self.exposed(*node, transaction.sequence.0, now);
            }
            Event::Seen(Seen::Answered { node, transaction, answer, .. }) => match answer {
                Answer::Verdict(verdict) if verdict.dispatches() || *verdict == VerdictKind::Replay => {
                    self.received(*node, transaction, now);
                    if !self.failed.is_empty() {
                        self.failed.remove(&DigestKey::word(&transaction.digest));
                    }
                }
                Answer::FailedBatch => _ = self.failed.insert(DigestKey::word(&transaction.digest)),
                _ => {}
            },
            Event::World(World::Booted { node, life, .. }) if life.0 > 0 => self.look(*node, now, found),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::Death;
    use crate::protections::streams::invariants::fake::{
        HONEST, Image, Ledger, brief, receiver_record, record_of, sender_record, transaction,
    };

    /// Node 3 dispatched sequences 1 and 2; then it lost power and held `image`.
    fn receiver(image: Image) -> (Vec<String>, u64) {
        let mut ledger = Ledger::over(OldOrNew::ID, Ledger::plan());
        ledger.admitted(3, &transaction(1, 3, 1, 1), HONEST, VerdictKind::First);
        ledger.admitted(3, &transaction(1, 3, 2, 2), HONEST, VerdictKind::Advance);
        ledger.arrived(3, &transaction(1, 3, 3, 3), HONEST);
        ledger.answered(3, &transaction(1, 3, 3, 3), HONEST, Answer::FailedBatch);
        ledger.view.certain(3, receiver_record(1, 3), image);
        ledger.died(3, Death::Power);
        let (saw, deviations) = ledger.finish_with_deviations();
        (saw, deviations.get(FAILED_BATCH_LANDED).copied().unwrap_or(0))
    }

    #[test]
    fn a_window_holds_what_was_told_or_something_staged_later() {
        let told = vec![(1, 1), (2, 2)];
        assert_eq!(receiver(Image::Window(4, (1, 3), told.clone())), (vec![], 0));
        let landed = vec![(1, 1), (2, 2), (3, 3)];
        assert_eq!(receiver(Image::Window(5, (1, 3), landed)), (vec![], 1), "a failed batch landed");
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

    /// Node 3 dispatched sequence 1 of a stream that is spent after 4,000 ms and read its clock at a later admission; then it
    /// dispatched these, lost power and held `image`.
    fn brief_receiver(clock: u64, then: &[u8], image: Image) -> Vec<String> {
        let mut ledger = Ledger::over(OldOrNew::ID, Ledger::plan());
        ledger.admitted(3, &brief(1, 3, 1), HONEST, VerdictKind::First);
        ledger.clock_shows(clock);
        for sequence in then {
            ledger.admitted(3, &transaction_of_brief(*sequence), HONEST, VerdictKind::First);
        }
        ledger.view.certain(3, record_of(&brief(1, 3, 1)), image);
        ledger.died(3, Death::Power);
        ledger.finish()
    }

    /// The same stream, spent much later.
    fn transaction_of_brief(sequence: u8) -> Transaction {
        Transaction { expires: WallMs(50_000), ..brief(1, 3, sequence) }
    }

    #[test]
    fn a_record_falls_only_once_all_that_it_holds_is_spent() {
        let old = || Image::Window(4, (1, 3), vec![(1, 1)]);
        let anew = || Image::Window(5, (1, 3), vec![(9, 9)]);
        assert_eq!(brief_receiver(4_001, &[], Image::Absent), Vec::<String>::new());
        assert_eq!(brief_receiver(4_001, &[], old()), Vec::<String>::new(), "it may come back");
        assert!(
            brief_receiver(4_000, &[], Image::Absent)[0].contains("is missing"),
            "not at the instant itself"
        );
        assert_eq!(brief_receiver(4_001, &[9], anew()), Vec::<String>::new(), "begun anew");
        assert!(brief_receiver(4_000, &[9], anew())[0].contains("would let 1 be dispatched again"));
        assert!(
            brief_receiver(4_001, &[9], Image::Absent)[0].contains("is missing"),
            "what began anew is owed"
        );
        assert!(brief_receiver(4_001, &[], Image::Torn)[0].contains("is incomplete"));
    }

    #[test]
    fn a_lease_covers_every_sequence_exposed() {
        for (lease, breaks) in [(63, false), (5, false), (4, true)] {
            let mut ledger = Ledger::over(OldOrNew::ID, Ledger::plan());
            ledger.exposed(1, &transaction(1, 3, 4, 4));
            ledger.exposed(1, &transaction(1, 3, 5, 5));
            ledger.view.certain(1, sender_record(1, 3), Image::Lease(1, (1, 3), lease));
            ledger.died(1, Death::Process);
            ledger.died(1, Death::Process);
            assert_eq!(ledger.finish().len(), usize::from(breaks), "lease {lease}");
        }
    }
}
