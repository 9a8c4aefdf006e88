//! `streams/counters`: a node's counters agree with the results that it returned to its callers.
//!
//! The counters are read when the node crashes, when all faults have ended, and at the end of the run. Each
//! must be at least the number of such results in this incarnation, and may exceed it only by the calls that
//! are pending or were cancelled. Pending reservations are not observed, so the counters that they affect
//! have only a lower bound.
//!
//! The counters cannot be read if the node crashes while a transition holds its lock.

use super::available::{CAPACITY, SPENT, UNAVAILABLE};
use super::prelude::*;
use super::stall_ends::CUSTODY_FULL;
use groundhog_engine::streams::Counters as Counted;

/// The engine's reason for a reservation whose sequences would wrap.
pub(super) const EXHAUSTED: &str = "sequence-exhausted";

/// The engine's reason for a take of mail that is not in custody.
pub(super) const NOT_IN_CUSTODY: &str = "not-in-custody";

/// The engine's reason for a call whose batch failed.
const FAILED: &str = "persistence";

/// The results that one incarnation has returned.
#[derive(Default)]
pub struct Node {
    /// How often each verdict or refusal was returned. Only admissions have a class.
    returned: FxHashMap<(&'static str, Option<Class>), u64>,
    /// The number of admissions requested.
    arrived: u64,
    /// The number of admissions answered.
    answered: u64,
    /// The mail that is being taken. A node takes one at a time.
    taking: Option<TransactionNumber>,
    /// Whether a mismatch has been reported. Each incarnation reports at most one.
    is_reported: bool,
}

impl Node {
    fn count_result(&mut self, result: &'static str, lane: Option<Class>) {
        *self.returned.entry((result, lane)).or_default() += 1;
    }

    /// Counts the result of a take. `NotTaken` also occurs without a take, for example for invalid mail, and
    /// is then ignored.
    fn mail(&mut self, mail: TransactionNumber, step: MailStep) {
        if step == MailStep::Taking {
            self.taking = Some(mail);
        }
        if self.taking != Some(mail) {
            return;
        }
        match step {
            MailStep::Taken => self.count_result("taken", None),
            MailStep::NotTaken { reason: reason @ (NOT_IN_CUSTODY | FAILED) } => {
                self.count_result(reason, None)
            }
            MailStep::NotTaken { .. } => {}
            _ => return,
        }
        self.taking = None;
    }

    /// Describes the first wrong counter, as the rest of a sentence that starts with the node's name.
    fn first_mismatch(&self, counted: &Counted) -> Option<String> {
        let pending = self.arrived - self.answered;
        let untaken = self.taking.is_some().into();
        let returned = |result, lane| self.returned.get(&(result, lane)).copied().unwrap_or(0);
        let others = |result| returned(result, None);
        let admissions =
            |result| Class::ALL.into_iter().map(|lane| returned(result, Some(lane))).sum::<u64>();
        let unavailable = admissions(UNAVAILABLE) + others(UNAVAILABLE);
        let Counted { stream_capacity_exceeded: refused, custody, quota, .. } = counted;
        // Each row has a counter's name, its value, the number of returned results, and the allowed excess.
        let rows = [
            ("replay", counted.replay, admissions("replay"), pending),
            ("fork", counted.fork, admissions("fork"), pending),
            ("stale", counted.stale, admissions("stale"), pending),
            ("spent", counted.spent, admissions(SPENT), pending),
            ("unavailable-stream", counted.unavailable_stream, unavailable, u64::MAX),
            ("stream-capacity-exceeded", refused.of_receivers(), admissions(CAPACITY), pending),
            ("sender-table-full", refused.sender_table, others(CAPACITY), u64::MAX),
            ("sequence-exhausted", counted.sequence_exhausted, others(EXHAUSTED), u64::MAX),
            ("redelivered", custody.redelivered, admissions("redelivered"), pending),
            ("relay-custody-full", custody.refused_full, admissions(CUSTODY_FULL), pending),
            ("taken", custody.taken, others("taken"), untaken),
            ("not-in-custody", custody.not_in_custody, others(NOT_IN_CUSTODY), untaken),
            ("persistence-failure", counted.persistence_failure, others(FAILED).min(1), u64::MAX),
        ];
        let rows = rows.map(|(name, counted, returned, excess)| ((name, None), counted, returned, excess));
        let of_quota = [
            ("message-rate-exhausted", quota.message_rate_exhausted),
            ("byte-rate-exhausted", quota.byte_rate_exhausted),
            ("quota-table-capacity-exhausted", quota.table_capacity_exhausted),
            ("quota-clock-regressed", quota.arithmetic_failure),
        ];
        let of_quota = of_quota.into_iter().flat_map(|(name, lanes)| {
            let of_lane =
                move |(lane, count)| ((name, Some(lane)), count, returned(name, Some(lane)), pending);
            Class::ALL.into_iter().zip(lanes).map(of_lane)
        });
        let mut rows = rows.into_iter().chain(of_quota);
        let ((name, lane), counted, returned, _) = rows.find(|(_, counted, returned, excess)| {
            counted < returned || *counted > returned.saturating_add(*excess)
        })?;
        let name = lane.map_or_else(|| name.to_owned(), |lane| format!("{name} of {lane}"));
        Some(format!(
            "counts {counted} for {name}, but returned {returned} such results, and at most {pending} admissions have no result yet"
        ))
    }
}

/// Compares each node's counters with its observed results.
pub type Counters = PerNode<Node>;

impl Counters {
    fn check_node(&mut self, node: NodeId, now: &Now<'_>, found: &mut Found) {
        let state = self.at(node);
        let counted = now.view.asked(node).and_then(|counted| counted.downcast::<Counted>().ok());
        found.checked_if(counted.is_some() && !state.is_reported);
        if !state.is_reported
            && let Some(counted) = counted
            && let Some(mismatch) = state.first_mismatch(&counted)
        {
            state.is_reported = true;
            found.violation(node, format!("{node} {mismatch}"));
        }
    }
}

impl Monitor for Counters {
    reads!(World { Booted Died Quiesced } Seen { Arrived Answered ReserveAnswered Mail });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        match event {
            Event::World(World::Booted { node, .. }) => *self.at(*node) = Node::default(),
            Event::World(World::Died { node, .. }) => self.check_node(*node, now, found),
            Event::World(World::Quiesced) => self.end(now, found),
            Event::Seen(Observed::Arrived { node, .. }) => self.at(*node).arrived += 1,
            Event::Seen(Observed::Answered { node, transaction, answer, .. }) => {
                let state = self.at(*node);
                let lane = Some(transaction.stream.class);
                state.answered += 1;
                match answer {
                    Answer::Verdict(verdict) => state.count_result(verdict.id(), lane),
                    Answer::Refused(reason) => state.count_result(reason, lane),
                    Answer::FailedBatch => state.count_result(FAILED, None),
                    Answer::Unscheduled => {}
                }
            }
            Event::Seen(Observed::ReserveAnswered { node, refusal: Some(refusal), .. }) => {
                self.at(*node).count_result(refusal, None);
            }
            Event::Seen(Observed::Mail { node, step, .. }) => self.at(*node).mail(now.transaction(), *step),
            _ => {}
        }
    }

    fn end(&mut self, now: &Now<'_>, found: &mut Found) {
        self.numbers().for_each(|node| self.check_node(node, now, found));
    }
}

#[cfg(test)]
#[path = "counters_tests.rs"]
mod tests;
