//! `streams/lease`: a sender exposes a transaction only if its durable record covers the sequence. A lease
//! covers 64 sequences by default, and a crash skips at most one lease.
//!
//! A second runtime continues from the state of the first, as if after a crash.

use super::excuses;
use super::prelude::*;
use groundhog_engine::streams::events::Decision;

/// The default of `config.lease_length`.
pub const LEASE: u64 = 64;

/// A node's reservations in one stream.
#[derive(Clone, Default)]
struct Reservations {
    sequences: u64,
    writes: u64,
    /// The number of distinct values that `period` has had. Each restart or failed batch may cost one more
    /// write.
    periods: u64,
    /// The incarnation and the node's count of failed batches at the latest reservation.
    period: Option<(Life, u64)>,
}

#[derive(Default)]
struct NodeHistory {
    restarts: u64,
    /// For a second runtime, the restarts of the original, plus one for the copy's start. `restarts` includes
    /// them.
    inherited: u64,
    failures: u64,
}

/// Checks exposed sequences against the disk, and reservations against the lease length.
#[derive(Default)]
pub struct Lease {
    nodes: PerNode<NodeHistory>,
    /// Caches the last sequence that each stream's durable lease was found to cover, and in which
    /// incarnation.
    durable: FxHashMap<(NodeId, StreamNumber), (Life, Option<u64>)>,
    reservations: FxHashMap<(NodeId, StreamNumber), Reservations>,
}

impl Lease {
    fn check_covered(
        &mut self,
        node: NodeId,
        life: Life,
        sent: &Transaction,
        now: &Now<'_>,
        found: &mut Found,
    ) {
        let sequence = Some(sent.sequence.0);
        let (durable_in, durable) = self.durable.entry((node, now.numbers.stream())).or_default();
        if *durable_in == life && *durable >= sequence {
            return;
        }
        let record = now.numbers.name(now.record());
        *durable_in = life;
        *durable = now.view.surviving_images(node, record).iter().map(lease_in).min().flatten();
        if *durable >= sequence {
            return;
        }
        let subject = Subject { node, record, since: now.signers.reserved_in };
        let excuse = excuses::lost_evidence(subject, now, |image| lease_in(image) >= sequence);
        let reserved = durable.map_or_else(String::new, |last| format!(": only numbers up to {last} were"));
        let name = now.names.transaction(sent);
        let saw = format!("{node} sent {name} before its sequence number was reserved on disk{reserved}");
        found.broken_unless(excuse, node, subject, saw);
    }

    fn skipped_too_many(&mut self, node: NodeId, sent: &Transaction, now: &Now<'_>) -> Option<String> {
        let sequence = sent.sequence.0;
        let name = || now.names.transaction(sent);
        let of_stream = (node, now.numbers.stream());
        // A stream starts at 0, so every lower sequence was either reserved or skipped by a restart.
        let reserved = self.reservations.get(&of_stream).map_or(0, |reservations| reservations.sequences);
        let skipped = sequence.saturating_add(1).saturating_sub(reserved);
        let restarts = self.nodes.at(node).restarts;
        let length = now.plan.tuning.lease_length.get();
        (skipped > length * restarts).then(|| {
            format!("sent {} after skipping at least {skipped} sequence numbers in {restarts} restarts; each may skip at most {length}", name())
        })
    }

    fn second_runtime(&mut self, node: NodeId, of: NodeId) {
        self.nodes.at(node).inherited = self.nodes.at(of).restarts + 1;
        let first = self.reservations.iter().filter(|((first, _), _)| *first == of);
        let first: Vec<_> = first.map(|((_, stream), state)| ((node, *stream), state.clone())).collect();
        self.reservations.extend(first);
    }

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
        let wrote = staged.is_some();
        let period = Some((life, self.nodes.at(node).failures));
        let state = self.reservations.entry((node, now.numbers.stream())).or_default();
        state.periods += u64::from(std::mem::replace(&mut state.period, period) != period);
        state.sequences += last - first + 1;
        state.writes += u64::from(wrote);
        let length = now.plan.tuning.lease_length.get();
        let whole_lease = last.max(first.saturating_add(length - 1));
        let allowed = state.sequences.div_ceil(length) + state.periods;
        let Reservations { writes, sequences, .. } = *state;
        let (did, saw) = if wrote && lease != whole_lease {
            let saw = format!(" for {first} to {last}; a full reservation ends at {whole_lease}");
            (format!("reserved numbers up to {lease}"), saw)
        } else if lease < last {
            let saw = format!(", but reserved them only up to {lease}");
            (format!("handed out sequence numbers {first} to {last}"), saw)
        } else if writes > allowed {
            let saw = format!(" for {sequences} sequence numbers; at most {allowed} writes are needed");
            (format!("wrote {writes} reservations"), saw)
        } else {
            return None;
        };
        Some(format!("{did} of {}{saw}", now.names.stream(stream)))
    }
}

impl Monitor for Lease {
    reads!(World { Booted } Seen { SecondRuntime Exposed } Engine { Transition } Commit { BatchFailed });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        let (node, wrong) = match event {
            Event::World(World::Booted { node, life, .. }) => {
                let state = self.nodes.at(*node);
                return state.restarts = state.inherited + u64::from(life.0);
            }
            Event::Seen(Observed::SecondRuntime { node, of }) => return self.second_runtime(*node, *of),
            Event::Seen(Observed::Exposed { node, life, transaction, .. }) => {
                found.checked();
                self.check_covered(*node, *life, transaction, now, found);
                (*node, self.skipped_too_many(*node, transaction, now))
            }
            Event::Engine { node, event: Report::Commit(CommitEvent::BatchFailed { .. }), .. } => {
                return self.nodes.at(*node).failures += 1;
            }
            Event::Engine { node, life, event: Report::Own(event) } => {
                if let EngineEvent::Transition { decision: Decision::Reserved { .. }, .. } = event {
                    found.checked();
                }
                (*node, self.check_reservation(*node, *life, event, now))
            }
            _ => return,
        };
        found.violation(node, wrong.map(|wrong| format!("{node} {wrong}")));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protections::streams::invariants::fake::{
        Image, Ledger, reservation, sender_record, transaction,
    };

    fn ledger() -> Ledger {
        Ledger::checking(Lease::ID, Ledger::plan())
    }

    #[test]
    fn every_surviving_lease_must_cover_an_exposed_sequence() {
        let lease = |lease| Image::Lease(1, (1, 3), lease);
        for (images, is_violation) in [
            (vec![lease(63)], false),
            (vec![lease(63), lease(127)], false),
            (vec![lease(63), lease(3)], true),
            (vec![lease(63), Image::Absent], true),
            (vec![], true),
        ] {
            let mut ledger = ledger();
            ledger.view.surviving(1, sender_record(1, 3), &images);
            (0..5).for_each(|first| ledger.engine(1, reservation(first, first, 63, None)));
            ledger.exposed(1, &transaction(1, 3, 4, 4));
            assert_eq!(ledger.finish().len(), usize::from(is_violation), "{images:?}");
        }
    }

    #[test]
    fn a_restart_skips_at_most_a_lease() {
        // `reserved` sequences are reserved before the restart, and `next` is exposed after it.
        for (reserved, next, is_violation) in [(1, 64, false), (1, 65, true), (2, 65, false), (2, 66, true)] {
            let mut ledger = ledger();
            ledger.view.surviving(1, sender_record(1, 3), &[Image::Lease(1, (1, 3), 127)]);
            (0..reserved).for_each(|first| ledger.engine(1, reservation(first, first, 63, None)));
            ledger.exposed(1, &transaction(1, 3, 0, 1));
            ledger.restarted(1);
            ledger.exposed(1, &transaction(1, 3, next, 2));
            assert_eq!(ledger.finish().len(), usize::from(is_violation), "{reserved} {next}");
        }
    }

    #[test]
    fn one_write_reserves_64_sequences() {
        let mut good = ledger();
        good.engine(1, reservation(0, 0, 63, Some(1)));
        (1..64).for_each(|first| good.engine(1, reservation(first, first, 63, None)));
        good.engine(1, reservation(64, 64, 127, Some(2)));
        assert_eq!(good.finish(), Vec::<String>::new());

        let mut short = ledger();
        short.engine(1, reservation(0, 0, 0, Some(1)));
        assert!(short.finish()[0].contains("a full reservation ends at 63"));

        let mut uncovered = ledger();
        uncovered.engine(1, reservation(0, 64, 63, None));
        assert!(uncovered.finish()[0].contains("reserved them only up to"));

        let mut often = ledger();
        (0..3).for_each(|first| often.engine(1, reservation(first, first, first + 63, Some(first))));
        let saw = often.finish();
        assert!(saw.len() == 1 && saw[0].contains("wrote 3 reservations"), "{saw:?}");
    }
}
