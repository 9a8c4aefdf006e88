//! `streams/lease`: no signature is exposed over a sequence that the sender's durable record does not cover; a lease covers
//! 64, and a crash skips no more. A second runtime goes on from where the first was, as after a crash.

use super::excuses;
use super::prelude::*;
use groundhog_engine::streams::events::Decision;

/// The default of `config.lease_length`.
pub const LEASE: u64 = 64;

/// What a node has reserved of a stream.
#[derive(Clone, Default)]
struct Reservations {
    sequences: u64,
    writes: u64,
    /// Lives in which the stream was reserved of, and failed batches in between: each may cost a write more.
    begun: u64,
    life: Option<(Life, u64)>,
}

#[derive(Default)]
struct Node {
    restarts: u64,
    /// Of these, those of the runtime whose copy the node began as, and that beginning.
    inherited: u64,
    failures: u64,
}

/// See the module.
#[derive(Default)]
pub struct Lease {
    nodes: PerNode<Node>,
    /// The highest lease that was certain in a life.
    certain: FxHashMap<(NodeId, StreamNumber), (Life, Option<u64>)>,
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
        let (certain_in, certain) = self.certain.entry((node, now.numbers.stream())).or_default();
        if *certain_in == life && *certain >= sequence {
            return;
        }
        let record = now.numbers.name(now.record());
        *certain_in = life;
        *certain = now.view.surviving_images(node, record).iter().map(lease_in).min().flatten();
        if *certain >= sequence {
            return;
        }
        let subject = Subject { node, record, since: now.signers.reserved_in };
        let excuse = excuses::lost_evidence(subject, now, |image| lease_in(image) >= sequence);
        let reserved = certain.map_or_else(String::new, |last| format!(": only numbers up to {last} were"));
        let name = now.names.transaction(sent);
        let saw = format!("{node} sent {name} before its sequence number was reserved on disk{reserved}");
        found.broken_unless(excuse, node, subject, saw);
    }

    fn skipped_too_many(&mut self, node: NodeId, sent: &Transaction, now: &Now<'_>) -> Option<String> {
        let sequence = sent.sequence.0;
        let name = || now.names.transaction(sent);
        let of_stream = (node, now.numbers.stream());
        // A stream begins at 0: what lies below a sequence was reserved, or skipped by a restart with a lease's rest.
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

    fn reserved(&mut self, node: NodeId, life: Life, event: &EngineEvent, now: &Now<'_>) -> Option<String> {
        let EngineEvent::Transition { stream, decision, staged, .. } = event else { return None };
        let Decision::Reserved { first, last, lease } = *decision else { return None };
        let ([first, last, lease], wrote) = ([first.0, last.0, lease.0], staged.is_some());
        let begun = Some((life, self.nodes.at(node).failures));
        let state = self.reservations.entry((node, now.numbers.stream())).or_default();
        state.begun += u64::from(std::mem::replace(&mut state.life, begun) != begun);
        state.sequences += last - first + 1;
        state.writes += u64::from(wrote);
        let length = now.plan.tuning.lease_length.get();
        let whole_lease = last.max(first.saturating_add(length - 1));
        let allowed = state.sequences.div_ceil(length) + state.begun;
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
            Event::Seen(Seen::SecondRuntime { node, of }) => return self.second_runtime(*node, *of),
            Event::Seen(Seen::Exposed { node, life, transaction, .. }) => {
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
                (*node, self.reserved(*node, *life, event, now))
            }
            _ => return,
        };
        found.broken(node, wrong.map(|wrong| format!("{node} {wrong}")));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protections::streams::invariants::fake::{
        Image, Ledger, reservation, sender_record, transaction,
    };

    fn ledger() -> Ledger {
        Ledger::over(Lease::ID, Ledger::plan())
    }

    #[test]
    fn what_is_exposed_is_covered_by_every_surviving_lease() {
        let lease = |lease| Image::Lease(1, (1, 3), lease);
        for (images, breaks) in [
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
            assert_eq!(ledger.finish().len(), usize::from(breaks), "{images:?}");
        }
    }

    #[test]
    fn a_restart_skips_at_most_a_lease() {
        // Reserved in the first life, exposed in the second.
        for (reserved, next, breaks) in [(1, 64, false), (1, 65, true), (2, 65, false), (2, 66, true)] {
            let mut ledger = ledger();
            ledger.view.surviving(1, sender_record(1, 3), &[Image::Lease(1, (1, 3), 127)]);
            (0..reserved).for_each(|first| ledger.engine(1, reservation(first, first, 63, None)));
            ledger.exposed(1, &transaction(1, 3, 0, 1));
            ledger.restarted(1);
            ledger.exposed(1, &transaction(1, 3, next, 2));
            assert_eq!(ledger.finish().len(), usize::from(breaks), "{reserved} {next}");
        }
    }

    #[test]
    fn a_lease_covers_64_and_is_written_once_for_them() {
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
