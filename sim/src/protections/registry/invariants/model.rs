//! Pairs every decision of a registry with the history before it.

use crate::program::prelude::*;
use crate::protections::registry::Config;
use crate::protections::registry::Observed::{self, Answered, Checked};
use rustc_hash::{FxHashMap, FxHashSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// A registry's decision to handle or refuse a message, with the history needed to check it.
#[derive(Clone, Copy, Debug)]
pub struct Decision {
    pub node: NodeId,
    pub life: Life,
    pub message: MessageId,
    /// The refusal reason, or `None` if the handler started.
    pub refused: Option<&'static str>,
    pub expires_at_s: u64,
    /// The node's wall clock, in seconds.
    pub now_s: u64,
    /// Whether its author signed it.
    pub authentic: bool,
    pub author: NodeId,
    pub certificate: u64,
    /// The author's newest certificate among the messages that this incarnation has handled.
    pub newest: Option<u64>,
    /// The previous handling of this message by the same registry, in any incarnation.
    pub before: Option<Handled>,
    /// Whether this incarnation has already refused the message as `full`.
    pub found_full: bool,
    /// The number of other ids that the registry must hold.
    pub held: usize,
    /// The highest wall clock reading at any decision of this incarnation, in seconds.
    pub latest_s: u64,
    /// The maximum number of ids in the registry.
    pub entries: usize,
    /// How far ahead messages may expire, in seconds.
    pub lifetime_s: u64,
}

/// A message whose handler has begun.
#[derive(Clone, Copy, Debug)]
pub struct Handled {
    pub at: SimTime,
    pub life: Life,
    expires_at_s: u32,
    pub state: State,
}

/// The state of a handled message's id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// The handler is running.
    Running,
    /// The handler has ended, and the id stays reserved.
    Reserved,
    /// The handler rejected the message, and the registry released the id.
    Free,
}

impl Decision {
    /// Whether the node's clock has shown a later time before.
    pub const fn clock_went_back(&self) -> bool {
        self.latest_s > self.now_s
    }

    /// Whether the message had expired by the node's clock before, so that the registry may have forgotten it.
    pub const fn was_forgotten(&self) -> bool {
        self.latest_s > self.expires_at_s
    }

    /// Whether this incarnation has reserved the message's id and not released it.
    pub fn is_known(&self) -> bool {
        self.before.is_some_and(|before| before.life == self.life && before.state != State::Free)
    }
}

/// One invariant's handle to a shared [`History`]. The first handle to read an event applies it, so any subset of the
/// invariants can be selected.
#[derive(Clone, Debug, Default)]
pub struct SharedHistory {
    history: Arc<Mutex<History>>,
    events_read: u64,
}

impl SharedHistory {
    fn lock(&self) -> MutexGuard<'_, History> {
        self.history.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn begin(&mut self, plan: &Plan) {
        self.events_read = 0;
        *self.lock() = History { config: plan.config.read_validated(), ..History::default() };
    }

    /// Returns the decision in this event, if any. All handles must read an event before any reads the next.
    pub fn event(&mut self, at: SimTime, event: &Event<'_>) -> Option<Decision> {
        let Event::Seen { .. } = event else { return None };
        self.events_read += 1;
        let mut history = self.lock();
        if history.events_applied < self.events_read {
            history.events_applied = self.events_read;
            history.latest = history.apply(at, event);
        }
        history.latest
    }
}

/// The observed history of all registries. A node has up to two, distinguished by whether they release
/// rejected ids.
#[derive(Debug, Default)]
struct History {
    events_applied: u64,
    /// The decision in the last event.
    latest: Option<Decision>,
    config: Config,
    registries: BTreeMap<(NodeId, bool), RegistryHistory>,
    /// The `Checked` event that precedes the next decision.
    checked: Option<Observed>,
}

#[derive(Debug, Default)]
struct RegistryHistory {
    life: Life,
    latest_s: u64,
    handled: FxHashMap<MessageId, Handled>,
    /// The reserved ids, in order of expiry.
    held: BTreeSet<(u32, MessageId)>,
    /// Messages that were refused because the registry was full.
    found_full: FxHashSet<MessageId>,
    newest: BTreeMap<NodeId, u64>,
}

impl History {
    fn apply(&mut self, at: SimTime, event: &Event<'_>) -> Option<Decision> {
        if let Some(observed) = event.seen::<Observed>() {
            match observed {
                Checked { .. } => self.checked = Some(observed),
                Answered { message, node, releases, answer, .. } => {
                    self.answered((node, releases), message, answer);
                }
            }
            return None;
        }
        let (message, refused) = match event.seen::<NodeEvent>()? {
            NodeEvent::Acted { message, .. } => (message, None),
            NodeEvent::Refused { message, why, .. } => (message, Some(why)),
            _ => return None,
        };
        let checked = self.checked.take().expect("a `Checked` event precedes each decision");
        Some(self.decided(at, message, refused, checked))
    }

    fn decided(
        &mut self,
        at: SimTime,
        message: MessageId,
        refused: Option<&'static str>,
        seen: Observed,
    ) -> Decision {
        let Checked { node, life, releases, expires_at_s, now_s, author, certificate, authentic, .. } = seen
        else {
            unreachable!("only `Checked` events are stored")
        };
        let history = self.registries.entry((node, releases)).or_default();
        if history.life != life {
            *history = RegistryHistory {
                life,
                handled: std::mem::take(&mut history.handled),
                ..RegistryHistory::default()
            };
        }
        history.latest_s = history.latest_s.max(now_s);
        while history.held.first().is_some_and(|(until_s, _)| u64::from(*until_s) < history.latest_s) {
            history.held.pop_first();
        }
        let is_held = history.held.contains(&(expires_at_s, message));
        let decision = Decision {
            node,
            life,
            message,
            refused,
            expires_at_s: expires_at_s.into(),
            now_s,
            authentic,
            author,
            certificate,
            newest: history.newest.get(&author).copied(),
            before: history.handled.get(&message).copied(),
            found_full: history.found_full.contains(&message),
            held: history.held.len() - usize::from(is_held),
            latest_s: history.latest_s,
            entries: self.config.entries(),
            lifetime_s: self.config.lifetime_s(),
        };
        if refused.is_none() {
            history.handled.insert(message, Handled { at, life, expires_at_s, state: State::Running });
            history.held.insert((expires_at_s, message));
            let newest = history.newest.entry(author).or_default();
            *newest = certificate.max(*newest);
        } else if refused == Some("full") {
            history.found_full.insert(message);
        }
        decision
    }

    /// Updates the state of an id when its handler ends. Answers that are refusals change nothing.
    fn answered(&mut self, registry: (NodeId, bool), message: MessageId, answer: &str) {
        let Some(history) = self.registries.get_mut(&registry) else { return };
        let Some(handled) = history.handled.get_mut(&message) else { return };
        match answer {
            "accept" | "cancelled" => handled.state = State::Reserved,
            "rejected" if registry.1 => {
                handled.state = State::Free;
                history.held.remove(&(handled.expires_at_s, message));
            }
            "rejected" => handled.state = State::Reserved,
            _ => {}
        }
    }
}
