//! Pairs every decision of a registry with the history before it.

use crate::program::prelude::*;
use crate::protections::registry::Config;
use crate::protections::registry::Observed::{self, Answered, Checked};
use rustc_hash::{FxHashMap, FxHashSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// One decision: the handler of a message begins, or the message is refused.
#[derive(Clone, Copy, Debug)]
pub struct Decision {
    pub node: NodeId,
    pub life: Life,
    pub message: MessageId,
    /// Why it is refused, if it is.
    pub refused: Option<&'static str>,
    pub expires_at_s: u64,
    /// The second that the node's wall clock shows.
    pub now_s: u64,
    /// Whether its author signed it.
    pub authentic: bool,
    pub author: NodeId,
    pub certificate: u64,
    /// The newest certificate of the author among what this life has handled.
    pub newest: Option<u64>,
    /// When the same registry's node handled the message last.
    pub before: Option<Handled>,
    /// Whether this life has refused it before because the registry was full.
    pub found_full: bool,
    /// Other ids that the registry must hold.
    pub held: usize,
    /// The highest second that the clock has shown at any decision of this life.
    pub latest_s: u64,
    /// Most ids that the registry may hold.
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

/// What became of the message's id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// Its handler runs.
    Running,
    /// It stays reserved.
    Reserved,
    /// Its handler rejected it, and the registry releases such ids.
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

    /// Whether the message's id is reserved, as far as this life knows.
    pub fn is_known(&self) -> bool {
        self.before.is_some_and(|before| before.life == self.life && before.state != State::Free)
    }
}

/// One invariant's handle to a shared [`Book`]. The first handle to read an event applies it, so any subset of the
/// invariants can be selected.
#[derive(Clone, Debug, Default)]
pub struct SharedBook {
    book: Arc<Mutex<Book>>,
    events_read: u64,
}

impl SharedBook {
    fn lock(&self) -> MutexGuard<'_, Book> {
        self.book.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn begin(&mut self, plan: &Plan) {
        self.events_read = 0;
        *self.lock() = Book { config: plan.config.said(), ..Book::default() };
    }

    /// Returns the decision in this event, if any. All handles must read an event before any reads the next.
    pub fn event(&mut self, at: SimTime, event: &Event<'_>) -> Option<Decision> {
        let Event::Seen { .. } = event else { return None };
        self.events_read += 1;
        let mut book = self.lock();
        if book.events_applied < self.events_read {
            book.events_applied = self.events_read;
            book.latest = book.apply(at, event);
        }
        book.latest
    }
}

/// See the module. A node has a registry of either kind, told apart by whether it releases the ids of rejected messages.
#[derive(Debug, Default)]
struct Book {
    events_applied: u64,
    /// The decision in the last event.
    latest: Option<Decision>,
    config: Config,
    registries: BTreeMap<(NodeId, bool), Known>,
    checked: Option<Observed>,
}

#[derive(Debug, Default)]
struct Known {
    life: Life,
    latest_s: u64,
    handled: FxHashMap<MessageId, Handled>,
    /// Ids that are reserved, the first to expire first.
    held: BTreeSet<(u32, MessageId)>,
    /// Messages that were refused because the registry was full.
    found_full: FxHashSet<MessageId>,
    newest: BTreeMap<NodeId, u64>,
}

impl Book {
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
        let (message, refused) = match event.seen::<Seen>()? {
            Seen::Acted { message, .. } => (message, None),
            Seen::Refused { message, why, .. } => (message, Some(why)),
            _ => return None,
        };
        let checked = self.checked.take().expect("what is known of a submission is seen first");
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
            unreachable!("nothing else is kept")
        };
        let known = self.registries.entry((node, releases)).or_default();
        if known.life != life {
            *known = Known { life, handled: std::mem::take(&mut known.handled), ..Known::default() };
        }
        known.latest_s = known.latest_s.max(now_s);
        while known.held.first().is_some_and(|(until_s, _)| u64::from(*until_s) < known.latest_s) {
            known.held.pop_first();
        }
        let is_held = known.held.contains(&(expires_at_s, message));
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
            newest: known.newest.get(&author).copied(),
            before: known.handled.get(&message).copied(),
            found_full: known.found_full.contains(&message),
            held: known.held.len() - usize::from(is_held),
            latest_s: known.latest_s,
            entries: self.config.entries(),
            lifetime_s: self.config.lifetime_s(),
        };
        if refused.is_none() {
            known.handled.insert(message, Handled { at, life, expires_at_s, state: State::Running });
            known.held.insert((expires_at_s, message));
            let newest = known.newest.entry(author).or_default();
            *newest = certificate.max(*newest);
        } else if refused == Some("full") {
            known.found_full.insert(message);
        }
        decision
    }

    /// An answer that a handler's end gives ends its message's state; any other changes nothing.
    fn answered(&mut self, registry: (NodeId, bool), message: MessageId, answer: &str) {
        let Some(known) = self.registries.get_mut(&registry) else { return };
        let Some(handled) = known.handled.get_mut(&message) else { return };
        match answer {
            "accept" | "cancelled" => handled.state = State::Reserved,
            "rejected" if registry.1 => {
                handled.state = State::Free;
                known.held.remove(&(handled.expires_at_s, message));
            }
            "rejected" => handled.state = State::Reserved,
            _ => {}
        }
    }
}
