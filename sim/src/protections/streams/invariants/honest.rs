//! `streams/honest`: the first arrival of an honest transaction is never refused by its stream's window.
//!
//! The simulated world marks an arrival as
//! [honest](crate::protections::streams::event::transaction::Passage::honest) if it is the original copy, was
//! queued in signing order, and came directly from its origin over one channel of one connection.
//!
//! Two cases are skipped. A stream that the plan sends over several routes has no single lane to keep it in
//! order. A transaction may also be stale because another party delivered a much later one first, since the
//! window must follow every authentic transaction, whoever delivers it.

use super::excuses;
use super::prelude::*;
use crate::protections::streams::model::stored_records::WINDOW_SLOTS;
use crate::sorted::{SortedMap, SortedSet};

/// Checks the verdict on each honest first arrival.
#[derive(Default)]
pub struct Honest {
    /// Whether the first arrival of a transaction at its destination was the honest one.
    first_was_honest: DenseMap<TransactionNumber, Option<bool>>,
    /// For each stream, the highest sequence that first reached its destination in an arrival that was
    /// not honest, such as a retransmission.
    highest_not_honest: DenseMap<RecordNumber, Option<u64>>,
    /// The streams that the plan sends over more than one route.
    multi_route_streams: SortedSet<StreamEndpoints>,
}

impl Honest {
    /// Checks a verdict that has refused an honest arrival.
    fn check_refusal(
        &mut self,
        node: NodeId,
        transaction: &Transaction,
        verdict: VerdictKind,
        now: &Now<'_>,
        findings: &mut Found,
    ) {
        // At most one arrival of a transaction is honest, so this verdict belongs to the first arrival if and
        // only if that one was honest.
        let is_first_arrival = *self.first_was_honest.at(now.transaction()) == Some(true);
        if !is_first_arrival {
            return;
        }
        let is_overtaken =
            verdict == VerdictKind::Stale && self.has_other_party_moved_window_past(transaction, now);
        if is_overtaken || self.has_several_routes(&transaction.stream, now) {
            return findings.skipped();
        }
        findings.checked();
        let name = now.names.transaction(transaction);
        let verdict = verdict.id();
        let description =
            format!("{node} refused {name} as {verdict} at its first arrival, though its sender is honest");
        // The refusal is excused if a fault, such as a lost lease, made the sender reuse this sequence.
        let since_first_boot = Life(0);
        let (subject, excuse) = excuses::reused_sequence(transaction, since_first_boot, now);
        findings.violation_unless_excused(excuse, node, subject, description);
    }

    fn has_other_party_moved_window_past(&mut self, transaction: &Transaction, now: &Now<'_>) -> bool {
        let highest = *self.highest_not_honest.at(now.record());
        let distance = highest.and_then(|highest| highest.checked_sub(transaction.sequence.0));
        distance.is_some_and(|distance| distance >= WINDOW_SLOTS)
    }

    fn has_several_routes(&self, stream: &StreamKey, now: &Now<'_>) -> bool {
        now.names.ends(stream).is_some_and(|ends| self.multi_route_streams.contains(&ends))
    }
}

impl Monitor for Honest {
    reads!(Seen { Arrived Answered });

    fn begin(&mut self, plan: &Plan) -> bool {
        // `accounts.of(node)` is the node whose account it uses. That is the node itself, unless it runs as a
        // copy of another.
        let accounts = plan.accounts();
        let mut routes = SortedMap::new();
        for action in &plan.actions {
            let Act::Send(burst) = &action.act else { continue };
            let stream = (accounts.of(action.node), accounts.of(burst.to), burst.class);
            let first_relay = *routes.entry(stream).or_insert(burst.via);
            if first_relay != burst.via {
                self.multi_route_streams.insert(stream);
            }
        }
        // This invariant applies to every plan.
        true
    }

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        match event {
            Event::Seen(Observed::Arrived { transaction, passage, .. }) => {
                let first_was_honest = self.first_was_honest.at(now.transaction());
                if first_was_honest.is_none() && !passage.honest {
                    let highest = self.highest_not_honest.at(now.record());
                    *highest = (*highest).max(Some(transaction.sequence.0));
                }
                first_was_honest.get_or_insert(passage.honest);
            }
            Event::Seen(Observed::Answered { node, transaction, passage, answer, .. }) if passage.honest => {
                let Answer::Verdict(verdict) = answer else { return };
                if verdict.dispatches() {
                    return findings.checked();
                }
                self.check_refusal(*node, transaction, *verdict, now, findings);
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protections::streams::invariants::fake::{
        HONEST, Ledger, RECEIVER, RETRANSMITTED, SENDER, plan_of_a_burst, sample_transaction, transaction,
    };

    /// A different transaction of the same stream, `distance` sequences after the sample transaction.
    fn ahead_of_sample(distance: u64) -> Transaction {
        transaction(SENDER, RECEIVER, sample_transaction().sequence.0 + distance, 8)
    }

    #[test]
    fn an_honest_first_arrival_may_not_be_refused_by_verdict() {
        for verdict in [VerdictKind::Stale, VerdictKind::Fork, VerdictKind::Replay] {
            let mut ledger = Ledger::checking(Honest::ID, Ledger::plan());
            ledger.arrived(RECEIVER, &sample_transaction(), HONEST);
            ledger.answered(RECEIVER, &sample_transaction(), HONEST, Answer::Verdict(verdict));
            assert_eq!(ledger.finish().len(), 1, "{verdict:?}");
        }
    }

    #[test]
    fn copies_and_originals_overtaken_by_a_copy_are_not_judged() {
        let mut ledger = Ledger::checking(Honest::ID, Ledger::plan());
        ledger.arrived(RECEIVER, &sample_transaction(), HONEST);
        ledger.answered(RECEIVER, &sample_transaction(), HONEST, Answer::Verdict(VerdictKind::Advance));
        // A copy that follows its original is a replay.
        ledger.arrived(RECEIVER, &sample_transaction(), RETRANSMITTED);
        ledger.answered(RECEIVER, &sample_transaction(), RETRANSMITTED, Answer::Verdict(VerdictKind::Replay));
        // So is an original that follows its copy.
        ledger.arrived(RECEIVER, &ahead_of_sample(1), RETRANSMITTED);
        ledger.arrived(RECEIVER, &ahead_of_sample(1), HONEST);
        ledger.answered(RECEIVER, &ahead_of_sample(1), HONEST, Answer::Verdict(VerdictKind::Replay));
        assert_eq!(ledger.finish(), Vec::<String>::new());
    }

    #[test]
    fn an_overtaken_transaction_may_only_be_stale_and_only_below_the_window() {
        for (ahead, verdict, expected_violations) in [
            (WINDOW_SLOTS, VerdictKind::Stale, 0),
            (WINDOW_SLOTS - 1, VerdictKind::Stale, 1),
            (WINDOW_SLOTS, VerdictKind::Fork, 1),
        ] {
            let mut ledger = Ledger::checking(Honest::ID, Ledger::plan());
            ledger.arrived_and_judged(RECEIVER, &ahead_of_sample(ahead), RETRANSMITTED, VerdictKind::Advance);
            ledger.arrived_and_judged(RECEIVER, &sample_transaction(), HONEST, verdict);
            assert_eq!(ledger.finish().len(), expected_violations, "{ahead} ahead, {verdict:?}");
        }
        let mut ledger = Ledger::checking(Honest::ID, Ledger::plan());
        ledger.arrived_and_judged(RECEIVER, &ahead_of_sample(100), HONEST, VerdictKind::Advance);
        ledger.arrived_and_judged(RECEIVER, &sample_transaction(), HONEST, VerdictKind::Stale);
        assert_eq!(ledger.finish().len(), 1, "an honest arrival does not excuse a stale verdict");
    }

    #[test]
    fn a_stream_with_two_routes_is_skipped() {
        for (via, is_violation) in [(None, true), (Some(NodeId(2)), false)] {
            let mut plan = plan_of_a_burst(SENDER, RECEIVER, 1);
            // Add a second burst in the same stream, directly or through a relay.
            let mut other = plan.actions[0].clone();
            other.act.change(|act: &mut Act| {
                let Act::Send(burst) = act else { unreachable!("the plan is one burst") };
                burst.via = via;
            });
            plan.actions.push(other);
            let mut ledger = Ledger::checking(Honest::ID, plan);
            ledger.arrived_and_judged(RECEIVER, &sample_transaction(), HONEST, VerdictKind::Stale);
            assert_eq!(ledger.finish().len(), usize::from(is_violation), "{via:?}");
        }
    }
}
