//! `streams/lease`: a sender exposes a transaction only if its durable record covers the sequence. A lease
//! covers 64 sequences by default, and a crash skips at most one lease.
//!
//! A transaction is *exposed* once it is signed and leaves its sender. At that moment, the monitor reads
//! every version of the record that a power failure could leave: its *surviving images*.
//!
//! A *second runtime* is another node that runs with the same account and a copy of the disk. It continues
//! from the state of the original, as if after a crash.
//!
//! `now.numbers.stream()` and `now.record()` identify the current event's stream and record.

use super::excuses;
use super::prelude::*;
use groundhog_engine::streams::events::Decision;

/// The default of `config.lease_length`.
pub const LEASE: u64 = 64;

/// A stretch of a node's run without a restart or a failed batch.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Period {
    life: Life,
    failed_batches: u64,
}

/// A node's reservations in one stream.
#[derive(Clone, Default)]
struct Reservations {
    /// The number of sequences that were handed out.
    sequences: u64,
    /// The number of leases that were written.
    writes: u64,
    /// The number of periods with a reservation. Each may cost one more write.
    periods: u64,
    latest_period: Option<Period>,
}

#[derive(Default)]
struct NodeHistory {
    restarts: u64,
    /// For a second runtime, the restarts of the original, plus one for the copy's start. `restarts` includes
    /// them.
    inherited_restarts: u64,
    failed_batches: u64,
}

/// Checks exposed sequences against the disk, and reservations against the lease length.
#[derive(Default)]
pub struct Lease {
    nodes: PerNode<NodeHistory>,
    /// For each stream, the boot in which its record was last read, and the last sequence that the durable
    /// lease covered then. This cache saves reading the disk for every transaction.
    durable_end: FxHashMap<(NodeId, StreamNumber), (Life, Option<u64>)>,
    reservations: FxHashMap<(NodeId, StreamNumber), Reservations>,
}

impl Lease {
    /// Checks that every surviving version of the sender's record covers the exposed sequence.
    fn check_covered(
        &mut self,
        node: NodeId,
        life: Life,
        sent: &Transaction,
        now: &Now<'_>,
        findings: &mut Found,
    ) {
        // The end of a lease is `None` if there is no lease. `None` is less than any `Some`, so comparing
        // with this value treats a missing lease as too short.
        let needed_end = Some(sent.sequence.0);
        let (cached_in, durable_end) = self.durable_end.entry((node, now.numbers.stream())).or_default();
        if *cached_in == life && *durable_end >= needed_end {
            return;
        }
        let record = now.numbers.name(now.record());
        *cached_in = life;
        // `None` is the minimum, so one version without a lease means that nothing is covered.
        *durable_end = now.view.surviving_images(node, record).iter().map(lease_in).min().flatten();
        if *durable_end >= needed_end {
            return;
        }
        // Only faults since the boot that reserved this sequence can excuse the missing lease.
        let subject = Subject { node, record, since: now.signers.reserved_in };
        let excuse = excuses::lost_evidence(subject, now, |image| lease_in(image) >= needed_end);
        let reserved =
            durable_end.map_or_else(String::new, |last| format!(": only numbers up to {last} were"));
        let name = now.names.transaction(sent);
        let description =
            format!("{node} sent {name} before its sequence number was reserved on disk{reserved}");
        findings.violation_unless_excused(excuse, node, subject, description);
    }

    /// Describes the violation if more sequences were skipped than the node's restarts allow.
    fn skipped_too_many(&mut self, node: NodeId, sent: &Transaction, now: &Now<'_>) -> Option<String> {
        let sequence = sent.sequence.0;
        let key = (node, now.numbers.stream());
        // A stream starts at 0, so every lower sequence was either reserved or skipped by a restart.
        let reserved = self.reservations.get(&key).map_or(0, |reservations| reservations.sequences);
        let skipped = sequence.saturating_add(1).saturating_sub(reserved);
        let restarts = self.nodes.at(node).restarts;
        let lease_length = now.plan.tuning.lease_length.get();
        if skipped <= lease_length * restarts {
            return None;
        }
        let name = now.names.transaction(sent);
        Some(format!(
            "sent {name} after skipping at least {skipped} sequence numbers in {restarts} restarts; each may skip at most {lease_length}"
        ))
    }

    /// Gives the second runtime on `node` the history of the `original` node.
    fn copy_history(&mut self, node: NodeId, original: NodeId) {
        self.nodes.at(node).inherited_restarts = self.nodes.at(original).restarts + 1;
        let of_original = self.reservations.iter().filter(|((owner, _), _)| *owner == original);
        let copies: Vec<_> =
            of_original.map(|((_, stream), state)| ((node, *stream), state.clone())).collect();
        self.reservations.extend(copies);
    }

    /// Describes the violation if a reservation writes a lease of the wrong length, exceeds its lease, or
    /// writes more often than needed.
    fn check_reservation(
        &mut self,
        node: NodeId,
        life: Life,
        event: &EngineEvent,
        now: &Now<'_>,
    ) -> Option<String> {
        let EngineEvent::Transition { stream, decision, staged, .. } = event else { return None };
        let Decision::Reserved { first, last, lease } = *decision else { return None };
        let [first, last, lease] = [first.0, last.0, lease.0];
        // `first..=last` were handed out, and `lease` is the last sequence that the lease covers. `staged` is
        // the batch that will write a new lease, if one is needed.
        let wrote = staged.is_some();
        let period = Some(Period { life, failed_batches: self.nodes.at(node).failed_batches });
        let state = self.reservations.entry((node, now.numbers.stream())).or_default();
        if state.latest_period != period {
            state.latest_period = period;
            state.periods += 1;
        }
        state.sequences += last - first + 1;
        state.writes += u64::from(wrote);
        let lease_length = now.plan.tuning.lease_length.get();
        // A new lease has the full length, or is longer if this one reservation needs more.
        let full_lease_end = last.max(first.saturating_add(lease_length - 1));
        // A restart or a failed batch can waste the rest of a lease, so each period may cost one more write.
        let allowed_writes = state.sequences.div_ceil(lease_length) + state.periods;
        let Reservations { writes, sequences, .. } = *state;
        let name = || now.names.stream(stream);
        if wrote && lease != full_lease_end {
            Some(format!(
                "reserved numbers up to {lease} of {} for {first} to {last}; a full reservation ends at {full_lease_end}",
                name()
            ))
        } else if lease < last {
            Some(format!(
                "handed out sequence numbers {first} to {last} of {}, but reserved them only up to {lease}",
                name()
            ))
        } else if writes > allowed_writes {
            Some(format!(
                "wrote {writes} reservations of {} for {sequences} sequence numbers; at most {allowed_writes} writes are needed",
                name()
            ))
        } else {
            None
        }
    }
}

impl Monitor for Lease {
    reads!(World { Booted } Seen { SecondRuntime Exposed } Engine { Transition } Commit { BatchFailed });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        let (node, mistake) = match event {
            Event::World(World::Booted { node, life, .. }) => {
                let state = self.nodes.at(*node);
                state.restarts = state.inherited_restarts + u64::from(life.0);
                return;
            }
            Event::Seen(Observed::SecondRuntime { node, of }) => return self.copy_history(*node, *of),
            Event::Seen(Observed::Exposed { node, life, transaction, .. }) => {
                findings.checked();
                self.check_covered(*node, *life, transaction, now, findings);
                (*node, self.skipped_too_many(*node, transaction, now))
            }
            Event::Engine { node, event: Report::Commit(CommitEvent::BatchFailed { .. }), .. } => {
                self.nodes.at(*node).failed_batches += 1;
                return;
            }
            Event::Engine { node, life, event: Report::Own(event) } => {
                if let EngineEvent::Transition { decision: Decision::Reserved { .. }, .. } = event {
                    findings.checked();
                }
                (*node, self.check_reservation(*node, *life, event, now))
            }
            _ => return,
        };
        if let Some(mistake) = mistake {
            findings.violation(node, format!("{node} {mistake}"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protections::streams::invariants::fake::{
        Image, Ledger, RECEIVER, Reservation, SENDER, first_transaction, sender_record, transaction,
        with_sequence,
    };

    /// Reserves `sequence` under the first lease, which ends at 63, without a write.
    fn reserve_from_first_lease(ledger: &mut Ledger, sequence: u64) {
        ledger.engine_reported(
            SENDER,
            Reservation { transition: sequence, sequence, lease_end: 63, written_in_batch: None }.report(),
        );
    }

    /// A fake run that checks only this invariant. Its `finish` returns the descriptions of the violations.
    fn ledger() -> Ledger {
        Ledger::checking(Lease::ID, Ledger::plan())
    }

    #[test]
    fn every_surviving_lease_must_cover_an_exposed_sequence() {
        let lease = |lease_end| Image::Lease { generation: 1, ends: (SENDER, RECEIVER), lease_end };
        // Each case lists the versions of the record that could survive when sequence 4 is exposed.
        for (images, is_violation) in [
            (vec![lease(63)], false),
            (vec![lease(63), lease(127)], false),
            (vec![lease(63), lease(3)], true),
            (vec![lease(63), Image::Absent], true),
            (vec![], true),
        ] {
            let mut ledger = ledger();
            ledger.view.set_surviving(SENDER, sender_record(SENDER, RECEIVER), &images);
            (0..5).for_each(|sequence| reserve_from_first_lease(&mut ledger, sequence));
            ledger.exposed(SENDER, &with_sequence(4));
            assert_eq!(ledger.finish().len(), usize::from(is_violation), "{images:?}");
        }
    }

    #[test]
    fn a_restart_skips_at_most_a_lease() {
        // The sender reserves the first `reserved` sequences, restarts, and exposes sequence `next`. The test
        // reports no reservation after the restart, so all sequences from `reserved` to `next` inclusive
        // count as skipped. The cases alternate between 64 of them, which one restart allows, and 65.
        for (reserved, next, is_violation) in [(1, 64, false), (1, 65, true), (2, 65, false), (2, 66, true)] {
            let mut ledger = ledger();
            ledger.view.set_surviving(
                SENDER,
                sender_record(SENDER, RECEIVER),
                &[Image::Lease { generation: 1, ends: (SENDER, RECEIVER), lease_end: 127 }],
            );
            (0..reserved).for_each(|sequence| reserve_from_first_lease(&mut ledger, sequence));
            ledger.exposed(SENDER, &first_transaction());
            ledger.restarted(SENDER);
            // The tag only gives the second transaction a digest of its own.
            let other_digest_tag = 2;
            ledger.exposed(SENDER, &transaction(SENDER, RECEIVER, next, other_digest_tag));
            assert_eq!(ledger.finish().len(), usize::from(is_violation), "{reserved} {next}");
        }
    }

    #[test]
    fn one_write_reserves_64_sequences() {
        let mut correct = ledger();
        correct.engine_reported(
            SENDER,
            Reservation { transition: 0, sequence: 0, lease_end: 63, written_in_batch: Some(1) }.report(),
        );
        (1..64).for_each(|sequence| reserve_from_first_lease(&mut correct, sequence));
        correct.engine_reported(
            SENDER,
            Reservation { transition: 64, sequence: 64, lease_end: 127, written_in_batch: Some(2) }.report(),
        );
        assert_eq!(correct.finish(), Vec::<String>::new());
    }

    #[test]
    fn a_new_lease_must_have_the_full_length() {
        let mut short_lease = ledger();
        short_lease.engine_reported(
            SENDER,
            Reservation { transition: 0, sequence: 0, lease_end: 0, written_in_batch: Some(1) }.report(),
        );
        assert!(short_lease.finish()[0].contains("a full reservation ends at 63"));
    }

    #[test]
    fn a_reservation_must_not_exceed_its_lease() {
        let mut uncovered = ledger();
        uncovered.engine_reported(
            SENDER,
            Reservation { transition: 0, sequence: 64, lease_end: 63, written_in_batch: None }.report(),
        );
        assert!(uncovered.finish()[0].contains("reserved them only up to"));
    }

    #[test]
    fn a_write_for_every_sequence_is_a_violation() {
        // Three sequences allow two writes: one because they fit in one lease, and one spare for their single
        // `Period`. Only the third write is therefore a violation.
        let mut too_many_writes = ledger();
        for sequence in 0..3 {
            too_many_writes.engine_reported(
                SENDER,
                Reservation {
                    transition: sequence,
                    sequence,
                    lease_end: sequence + 63,
                    written_in_batch: Some(sequence),
                }
                .report(),
            );
        }
        let descriptions = too_many_writes.finish();
        assert!(
            descriptions.len() == 1 && descriptions[0].contains("wrote 3 reservations"),
            "{descriptions:?}"
        );
    }
}
