//! `streams/old-or-new`: after a crash a record is whole, and holds what was told of it before, or something staged later.
//!
//! What was told: to a receiver, every transaction dispatched or answered as a replay; of a sender, every sequence
//! exposed. Looked at when a node boots again, before its new life touches the disk. A window may also hold what
//! arrived and was never told (a failed batch whose rename landed is the tolerated deviation `failed-batch-landed`); it
//! may hold nothing else. What was told is owed until it is spent: once an admission's clock was past all of it, the
//! stream may be gone, or begun anew.

use super::prelude::*;

/// The tolerated deviation that is counted where the invariant would be broken otherwise.
pub const FAILED_BATCH_LANDED: &str = "failed-batch-landed";

enum Told {
    /// The highest sequence exposed.
    Sender(u64),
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
            (Some(Stored::Sender { leased, .. }), Self::Sender(highest)) => {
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
}

/// See the module.
#[derive(Default)]
pub struct OldOrNew {
    told: PerNode<IndexMap<RecordNumber, (StreamNumber, Told), FxBuildHasher>>,
    /// What failed with its batch.
    failed: FxHashSet<u64>,
    /// Senders' records that somebody laid hands on: what was signed before is sent again for long, and owed by nobody.
    unowed: BTreeSet<RecordName>,
    /// Nodes whose whole store was removed: the same for every sender's record of theirs.
    unowed_of: BTreeSet<NodeId>,
    /// Nodes whose store was removed from under them, until they boot: nothing that they tell is owed.
    rootless: BTreeSet<NodeId>,
}

impl OldOrNew {
    fn received(&mut self, node: NodeId, transaction: &Transaction, now: &Now<'_>) {
        if self.rootless.contains(&node) {
            return;
        }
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

    /// Somebody laid hands on records: what was told of them is owed by nobody any more.
    fn touched(&mut self, fault: FaultId, now: &Now<'_>, found: &mut Found) {
        let Some(touch) = now.acts.get(&fault).filter(|touch| touch.changes_records()) else { return };
        let told = self.told.at(touch.node);
        if touch.is_of_all() {
            self.unowed_of.insert(touch.node);
            told.drain(..).for_each(|_| found.skipped());
            if touch.while_it_runs {
                self.rootless.insert(touch.node);
            }
        }
        for (name, _, table) in &touch.records {
            if now.numbers.of_name(touch.node, *name).and_then(|record| told.swap_remove(&record)).is_some() {
                found.skipped();
            }
            if *table == Table::Sender {
                self.unowed.insert(*name);
            }
        }
    }

    fn exposed(&mut self, node: NodeId, sequence: u64, now: &Now<'_>) {
        let is_named = || self.unowed.contains(&now.numbers.name(now.record()));
        if self.unowed_of.contains(&node) || !self.unowed.is_empty() && is_named() {
            return;
        }
        let told = self.told.at(node).entry(now.record());
        let (_, told) = told.or_insert_with(|| (now.numbers.stream(), Told::Sender(sequence)));
        if let Told::Sender(highest) = told {
            *highest = sequence.max(*highest);
        }
    }

    /// What is lost is told once; from then on the record is what the disk holds.
    fn look(&mut self, node: NodeId, now: &Now<'_>, found: &mut Found) {
        let latest = now.lifespans.latest(node);
        self.told.at(node).retain(|record, (stream, told)| {
            let image = now.view.visible_image(node, now.numbers.name(*record));
            let read = read_record(&image);
            found.checked();
            let wrong = told.wrong(image == RecordImage::Absent, read.as_ref(), latest, now);
            if let Some(wrong) = &wrong {
                let role = if matches!(told, Told::Sender(_)) { "sender" } else { "receiver" };
                let stream = now.names.stream(now.numbers.key(*stream));
                let saw = format!("after a crash of {node} its {role} record of {stream} {wrong}");
                found.broken(node, saw);
            } else if let Some(Stored::Receiver { window, .. }) = read {
                let window = ReferenceWindow::read(&window);
                let landed = window.taken().filter(|(_, word)| self.failed.remove(word));
                landed.for_each(|_| found.tolerated(FAILED_BATCH_LANDED));
            }
            wrong.is_none()
        });
    }
}

impl Monitor for OldOrNew {
    reads!(World { FaultBegan Booted } Seen { Exposed Answered });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        match event {
            Event::World(World::FaultBegan { fault }) => self.touched(*fault, now, found),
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
            Event::World(World::Booted { node, life, .. }) if life.0 > 0 => {
                self.rootless.remove(node);
                self.look(*node, now, found);
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::{Death, Fault, When};
    use crate::protections::streams::invariants::fake::{
        HONEST, Image, Ledger, brief, receiver_record, record_of, sender_record, transaction,
    };
    use crate::protections::streams::{OwnFault, StoreAct};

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

    #[test]
    fn a_sender_owes_nothing_of_what_it_signed_before_its_store_was_removed() {
        for removed in [false, true] {
            let mut plan = Ledger::plan();
            let kind = OwnFault::Store { node: NodeId(1), act: StoreAct::RemoveStore, stopped_us: 1 }.into();
            let at = When::Time { us: 0 };
            plan.faults.push(Fault { id: FaultId(0), at, until_us: None, kind });
            let mut ledger = Ledger::over(OldOrNew::ID, plan);
            if removed {
                ledger.event(&Event::World(World::FaultBegan { fault: FaultId(0) }));
            }
            ledger.restarted(1);
            ledger.exposed(1, &transaction(1, 3, 4, 4));
            ledger.restarted(1);
            assert_eq!(ledger.finish().len(), usize::from(!removed));
        }
    }
}
