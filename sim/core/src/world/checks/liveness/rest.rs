//! Checks the invariant `recovery/rest`.
//!
//! After the retries and one more wait for every lifetime, each node gets a *visit*: a task in which a new sender
//! calls its engine, and which then counts what has expired.

use super::{CLOCK_MARGIN, Liveness, Reason, stored_state_subject};
use crate::accounts::derive_key;
use crate::invariants::of_world::REST;
use crate::ledger::actor::Task;
use crate::sorted::{SortedMap, SortedSet};
use crate::units::{NodeId, SimTime};
use crate::words::counted;
use crate::world::timeline::QueueEntry;
use crate::world::{Node, World};
use futures_util::future::BoxFuture;
use groundhog_engine::identity::signing::KeyPair;
use std::sync::Arc;
use std::time::Duration;

/// A visit hangs if it takes a year. The slowest disk needs weeks to remove a full table.
const VISIT_TIMEOUT_NS: u64 = 365 * 86_400 * 1_000_000_000;

/// The keys of the new sender.
pub fn visitor_keys() -> KeyPair {
    derive_key(&[b"groundhog visitor"])
}

/// What a node did with the messages of a new sender.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Answer {
    Served,
    Refused(&'static str),
    /// Refused for a reason that can hold even without anything that has expired.
    Excused(&'static str, Reason),
}

impl Answer {
    /// The expired entries of a table in memory that count against the node. A batch that finds no space is undone
    /// with its removals, so only their files must be gone then.
    pub const fn unless_rolled_back(self, entries: usize) -> usize {
        if matches!(self, Self::Excused(_, Reason::NoSpace)) { 0 } else { entries }
    }
}

pub struct Visit {
    pub answer: Answer,
    /// The number of expired things of each kind that the node still holds, with the kind as a singular noun.
    pub expired: Vec<(usize, &'static str)>,
}

impl Visit {
    /// The visit of a node that can write nothing until an operator helps, so that it cannot remove anything either.
    pub const fn skipped(answer: Answer) -> Self {
        Self { answer, expired: Vec::new() }
    }

    pub fn has_leftovers(&self) -> bool {
        self.expired.iter().any(|(count, _)| *count > 0)
    }

    /// Completes a sentence that starts with the node, if the visit shows a violation.
    fn problem(&self) -> Option<String> {
        let expired = self.expired.iter().filter(|(count, _)| *count > 0);
        let held = Vec::from_iter(expired.map(|(count, noun)| counted(*count as u64, noun))).join(" and ");
        match self.answer {
            Answer::Served | Answer::Excused(..) if held.is_empty() => None,
            Answer::Served => Some(format!("served a new sender, but still held {held}")),
            Answer::Refused(reason) if held.is_empty() => Some(format!("refused a new sender as {reason}")),
            Answer::Refused(reason) | Answer::Excused(reason, _) => {
                Some(format!("refused a new sender as {reason}, and still held {held}"))
            }
        }
    }
}

#[derive(Default)]
pub(super) struct Rest {
    /// The task that visits the latest boot of each node.
    visitors: SortedMap<NodeId, (Node, BoxFuture<'static, ()>)>,
    /// The nodes whose visits are in progress.
    visited: SortedSet<NodeId>,
    /// When the last frame with a message arrives. On a slow link, that can be long after the retries.
    last_message_at: SimTime,
}

impl Node {
    /// Waits for the disk calls with which a store finishes a batch after it has returned the results. That takes at
    /// least a second, which also refills any quota.
    #[doc(hidden)]
    pub async fn wait_until_idle(&self) {
        loop {
            self.host().sleep(Duration::from_secs(1)).await;
            if self.alive(|world| world.storage.is_busy(self.id())) != Some(true) {
                return;
            }
        }
    }

    /// Registers the visit of this boot. It does not keep `state` alive, so an engine can still be closed.
    #[doc(hidden)]
    pub fn on_visit<S: Send + Sync + 'static, F: Future<Output = Visit> + Send + 'static>(
        &self,
        state: &Arc<S>,
        visit: fn(Arc<S>) -> F,
    ) {
        self.alive(|world| {
            let Some(rest) = &mut world.liveness.rest else { return };
            let node = self.clone();
            let state = Arc::downgrade(state);
            let task = async move {
                let visit = visit(state.upgrade().expect("a ready node has its engine")).await;
                node.alive(|world| world.end_visit(node.id(), &visit));
            };
            rest.visitors.insert(self.id(), (self.clone(), Box::pin(task)));
        });
    }
}

impl Liveness {
    fn rest(&mut self) -> &mut Rest {
        self.rest.as_mut().expect("the plan checks rest")
    }

    pub(in crate::world) fn postpone_rest(&mut self, message_arrives_at: SimTime) {
        if let Some(rest) = &mut self.rest {
            rest.last_message_at = rest.last_message_at.max(message_arrives_at);
        }
    }
}

impl World {
    /// Starts the visits, or gives up on those that are in progress.
    pub(in crate::world) fn start_or_abandon_visits(&mut self) {
        let hanging = std::mem::take(&mut self.liveness.rest().visited);
        if hanging.is_empty() {
            let last_message_at = self.liveness.rest().last_message_at;
            if last_message_at.plus_ns(self.every_lifetime_ns() / CLOCK_MARGIN) > self.now() {
                return self
                    .timeline
                    .schedule(last_message_at.plus_ns(self.every_lifetime_ns()), QueueEntry::Visit);
            }
            Vec::from_iter(self.expected_nodes()).into_iter().for_each(|node| self.start_visit(node));
            self.timeline.schedule(self.now().plus_ns(VISIT_TIMEOUT_NS), QueueEntry::Visit);
        }
        for node in hanging {
            self.report_unrest(node, "never answered a new sender");
        }
        self.end.has_come = self.liveness.rest().visited.is_empty();
    }

    fn start_visit(&mut self, node: NodeId) {
        if self.is_ready(node) {
            let (machine, task) =
                self.liveness.rest().visitors.remove(&node).expect("each boot registers a visit");
            self.liveness.rest().visited.insert(node);
            machine.start(Task::Program { does: "visitor", of: "", peer: None }, task);
        } else if let Some(reason) = self.reason_to_be_unready(node) {
            self.liveness.count(REST, Some(reason));
        } else {
            self.report_unrest(node, "still failed to start");
        }
    }

    fn end_visit(&mut self, node: NodeId, visit: &Visit) {
        match (visit.problem(), visit.answer) {
            (Some(problem), _) => self.report_unrest(node, &problem),
            (None, Answer::Excused(_, reason)) => self.liveness.count(REST, Some(reason)),
            (None, _) => self.liveness.count(REST, None),
        }
        self.liveness.rest().visited.remove(&node);
        self.end.has_come = self.liveness.rest().visited.is_empty();
    }

    fn report_unrest(&mut self, node: NodeId, problem: &str) {
        let saw = format!("after every lifetime had passed, {node} {problem}");
        self.report_violation(REST, self.now(), stored_state_subject(&self.view(), node), saw);
    }
}
