//! `streams/lease`: a sender exposes a transaction only if its durable record covers the sequence. A lease
//! covers 64 sequences by default, and a crash skips at most one lease.
//!
//! When a transaction is exposed, the monitor reads every version of the record that a power failure could
//! leave.
//!
//! A second runtime continues from the state of the original, as if after a crash.

use super::excuses;
use super::prelude::*;

/// A stretch of a node's run without a restart or a failed batch.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Period {
    life: Life,
    failed_batches: u64,
}

#[derive(Clone, Default)]
struct Reservations {
    /// The number of sequences that were handed out.
    sequences: u64,
    /// The number of leases that were written.
    writes: u64,
    /// The number of periods with a reservation.
    periods: u64,
    latest_period: Option<Period>,
}

impl Reservations {
    fn note_reservation(&mut self, period: Period, sequences: u64, wrote_lease: bool) {
        if self.latest_period != Some(period) {
            self.latest_period = Some(period);
            self.periods += 1;
        }
        self.sequences += sequences;
        self.writes += u64::from(wrote_lease);
    }

    /// One write for each full lease, and one more for each period, because a restart or a failed batch can
    /// waste the rest of a lease.
    const fn allowed_writes(&self, lease_length: u64) -> u64 {
        self.sequences.div_ceil(lease_length) + self.periods
    }
}

/// What a sender's record covered when it was last read.
#[derive(Default)]
struct DurableLease {
    /// The boot in which it was read. A later boot reads it again.
    read_in: Life,
    /// The last sequence that every surviving version covers, or `None` if one of them has no lease.
    end: Option<u64>,
}

impl DurableLease {
    fn covers(&self, sequence: u64) -> bool {
        self.end.is_some_and(|end| end >= sequence)
    }
}

#[derive(Default)]
struct NodeHistory {
    restarts: u64,
    /// The part of `restarts` that a second runtime starts with: those of the original, plus one for its own
    /// start.
    inherited_restarts: u64,
    failed_batches: u64,
}

/// Checks exposed sequences against the disk, and reservations against the lease length.
#[derive(Default)]
pub struct Lease {
    nodes: PerNode<NodeHistory>,
    /// A cache that saves reading the disk for every transaction.
    durable_leases: FxHashMap<(NodeId, StreamNumber), DurableLease>,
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
        let sequence = sent.sequence.0;
        let durable = self.durable_leases.entry((node, now.numbers.stream())).or_default();
        if durable.read_in == life && durable.covers(sequence) {
            return;
        }
        let record = now.numbers.name(now.record());
        // `None` is the minimum, so one version without a lease means that nothing is covered.
        let end = now.view.surviving_images(node, record).iter().map(lease_in).min().flatten();
        *durable = DurableLease { read_in: life, end };
        if durable.covers(sequence) {
            return;
        }
        // Only faults since the boot that reserved this sequence can excuse the missing lease.
        let subject = Subject { node, record, since: now.signers.reserved_in };
        let excuse =
            excuses::lost_evidence(subject, now, |image| lease_in(image).is_some_and(|end| end >= sequence));
        let detail = end.map_or_else(String::new, |last| format!(": only numbers up to {last} were"));
        let name = now.names.transaction(sent);
        let description =
            format!("{node} sent {name} before its sequence number was reserved on disk{detail}");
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
        let lease_length = now.plan.config.options.lease_length.get();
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
        let [first, last, lease_end] = [first.0, last.0, lease.0];
        let wrote_lease = staged.is_some();
        let period = Period { life, failed_batches: self.nodes.at(node).failed_batches };
        let state = self.reservations.entry((node, now.numbers.stream())).or_default();
        state.note_reservation(period, last - first + 1, wrote_lease);
        let lease_length = now.plan.config.options.lease_length.get();
        // A new lease has the full length, or is longer if this one reservation needs more.
        let full_lease_end = last.max(first.saturating_add(lease_length - 1));
        let allowed_writes = state.allowed_writes(lease_length);
        let Reservations { writes, sequences, .. } = *state;
        let name = || now.names.stream(stream);
        if wrote_lease && lease_end != full_lease_end {
            Some(format!(
                "reserved numbers up to {lease_end} of {} for {first} to {last}; a full reservation ends at {full_lease_end}",
                name()
            ))
        } else if lease_end < last {
            Some(format!(
                "handed out sequence numbers {first} to {last} of {}, but reserved them only up to {lease_end}",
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
        findings.did_wrong(node, mistake);
    }
}

#[cfg(test)]
#[path = "lease_tests.rs"]
mod tests;
