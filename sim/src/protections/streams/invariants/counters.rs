//! `streams/counters`: what a node counts is what its callers were told.
//!
//! A node is asked for its counters when it dies, when all faults have ended, when the run is over. Each of them is no less
//! than what its life told its callers, and no more than that and what was asked and is not told: callers that still wait, or
//! gave up. How often a reservation waits is not seen: of what only reservations are refused for, the lower bound alone is
//! judged here. A node that dies while a transition holds its lock cannot be asked.

use super::available::{CAPACITY, SPENT, UNAVAILABLE};
use super::prelude::*;
use super::stall_ends::CUSTODY_FULL;
use groundhog_engine::streams::Counters as Counted;

/// The engine's reason for a reservation whose sequences would wrap.
pub(super) const EXHAUSTED: &str = "sequence-exhausted";

/// The engine's reason for mail that is to be taken and is not in custody.
pub(super) const NOT_IN_CUSTODY: &str = "not-in-custody";

/// The engine's reason for what failed with its batch.
const FAILED: &str = "persistence";

/// What the callers of one life were told.
#[derive(Default)]
pub struct Node {
    /// How often each verdict and each refusal was told: of admissions by lane, of all else without.
    told: FxHashMap<(&'static str, Option<Class>), u64>,
    /// Admissions asked for.
    arrived: u64,
    /// Admissions answered.
    answered: u64,
    /// The mail that is being taken: one is at a time.
    taking: Option<TransactionNumber>,
    /// What is wrong with its counters is told once.
    is_told: bool,
}

impl Node {
    fn tells(&mut self, result: &'static str, lane: Option<Class>) {
        *self.told.entry((result, lane)).or_default() += 1;
    }

    /// What becomes of mail. Also of what is no mail it is said that it is not taken; nobody began to.
    fn mail(&mut self, mail: TransactionNumber, step: MailStep) {
        if step == MailStep::Taking {
            self.taking = Some(mail);
        }
        if self.taking != Some(mail) {
            return;
        }
        match step {
            MailStep::Taken => self.tells("taken", None),
            MailStep::NotTaken { reason: reason @ (NOT_IN_CUSTODY | FAILED) } => self.tells(reason, None),
            MailStep::NotTaken { .. } => {}
            _ => return,
        }
        self.taking = None;
    }

    /// The first counter that is wrong, in words that go on after the node's name.
    fn wrong(&self, counted: &Counted) -> Option<String> {
        let (untold, untaken) = (self.arrived - self.answered, self.taking.is_some().into());
        let told = |result, lane| self.told.get(&(result, lane)).copied().unwrap_or(0);
        let others = |result| told(result, None);
        let admissions = |result| Class::ALL.into_iter().map(|lane| told(result, Some(lane))).sum::<u64>();
        let unavailable = admissions(UNAVAILABLE) + others(UNAVAILABLE);
        let Counted { stream_capacity_exceeded: refused, custody, quota, .. } = counted;
        // Each with what callers were told, and by how much it may be above that.
        let rows = [
            ("replay", counted.replay, admissions("replay"), untold),
            ("fork", counted.fork, admissions("fork"), untold),
            ("stale", counted.stale, admissions("stale"), untold),
            ("spent", counted.spent, admissions(SPENT), untold),
            ("unavailable-stream", counted.unavailable_stream, unavailable, u64::MAX),
            ("stream-capacity-exceeded", refused.of_receivers(), admissions(CAPACITY), untold),
            ("sender-table-full", refused.sender_table, others(CAPACITY), u64::MAX),
            ("sequence-exhausted", counted.sequence_exhausted, others(EXHAUSTED), u64::MAX),
            ("redelivered", custody.redelivered, admissions("redelivered"), untold),
            ("relay-custody-full", custody.refused_full, admissions(CUSTODY_FULL), untold),
            ("taken", custody.taken, others("taken"), untaken),
            ("not-in-custody", custody.not_in_custody, others(NOT_IN_CUSTODY), untaken),
            ("persistence-failure", counted.persistence_failure, others(FAILED).min(1), u64::MAX),
        ];
        let rows = rows.map(|(name, counted, told, above)| ((name, None), counted, told, above));
        let of_quota = [
            ("message-rate-exhausted", quota.message_rate_exhausted),
            ("byte-rate-exhausted", quota.byte_rate_exhausted),
            ("quota-table-capacity-exhausted", quota.table_capacity_exhausted),
            ("quota-clock-regressed", quota.arithmetic_failure),
        ];
        let of_quota = of_quota.into_iter().flat_map(|(name, lanes)| {
            let of_lane = move |(lane, count)| ((name, Some(lane)), count, told(name, Some(lane)), untold);
            Class::ALL.into_iter().zip(lanes).map(of_lane)
        });
        let mut rows = rows.into_iter().chain(of_quota);
        let ((name, lane), counted, told, _) =
            rows.find(|(_, counted, told, above)| counted < told || *counted > told.saturating_add(*above))?;
        let name = lane.map_or_else(|| name.to_owned(), |lane| format!("{name} of {lane}"));
        Some(format!(
            "counts {counted} for {name}, but returned {told} such results, and at most {untold} admissions have no result yet"
        ))
    }
}

/// See the module.
pub type Counters = PerNode<Node>;

impl Counters {
    fn ask(&mut self, node: NodeId, now: &Now<'_>, found: &mut Found) {
        let state = self.at(node);
        let counted = now.view.asked(node).and_then(|counted| counted.downcast::<Counted>().ok());
        found.checked_if(counted.is_some() && !state.is_told);
        if let Some(counted) = counted.filter(|_| !state.is_told)
            && let Some(wrong) = state.wrong(&counted)
        {
            state.is_told = true;
            found.broken(node, format!("{node} {wrong}"));
        }
    }
}

impl Monitor for Counters {
    reads!(World { Booted Died Quiesced } Seen { Arrived Answered ReserveAnswered Mail });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        match event {
            Event::World(World::Booted { node, .. }) => *self.at(*node) = Node::default(),
            Event::World(World::Died { node, .. }) => self.ask(*node, now, found),
            Event::World(World::Quiesced) => self.end(now, found),
            Event::Seen(Seen::Arrived { node, .. }) => self.at(*node).arrived += 1,
            Event::Seen(Seen::Answered { node, transaction, answer, .. }) => {
                let (state, lane) = (self.at(*node), Some(transaction.stream.class));
                state.answered += 1;
                match answer {
                    Answer::Verdict(verdict) => state.tells(verdict.id(), lane),
                    Answer::Refused(reason) => state.tells(reason, lane),
                    Answer::FailedBatch => state.tells(FAILED, None),
                    Answer::Unscheduled => {}
                }
            }
            Event::Seen(Seen::ReserveAnswered { node, refusal: Some(refusal), .. }) => {
                self.at(*node).tells(refusal, None);
            }
            Event::Seen(Seen::Mail { node, step, .. }) => self.at(*node).mail(now.transaction(), *step),
            _ => {}
        }
    }

    fn end(&mut self, now: &Now<'_>, found: &mut Found) {
        self.numbers().for_each(|node| self.ask(node, now, found));
    }
}

#[cfg(test)]
#[path = "counters_tests.rs"]
mod tests;
