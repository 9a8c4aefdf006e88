//! Pairs every decision of a registry with the history before it.
//!
//! The history follows what the servers were seen to do, without reading the engine's reports. Whenever a
//! server handles or refuses a message, it yields a [`Decision`] with the facts that the invariants need.

use crate::registry::Config;
use crate::registry::Observed;
use crate::registry::Observed::{Answered, Checked};
use groundhog_core::accounts::SigningAccount;
use groundhog_core::ledger::paged_map::PagedMap;
use groundhog_core::plan::traffic::ExtraAccounts;
use groundhog_core::program::prelude::*;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// A registry's decision to handle or refuse a message, with the history needed to check it.
#[derive(Clone, Copy, Debug)]
pub struct Decision {
    pub node: NodeId,
    pub life: Life,
    pub message: MessageId,
    /// The refusal reason, or `None` if the handler started.
    pub refusal: Option<&'static str>,
    pub expires_at_s: u64,
    /// The node's wall clock, in seconds.
    pub now_s: u64,
    /// Whether its author signed it.
    pub authentic: bool,
    pub author: SigningAccount,
    /// The number of the message's certificate.
    pub certificate: u64,
    /// The author's newest certificate among the messages that this incarnation has handled.
    pub newest_certificate: Option<u64>,
    /// The previous handling of this message by the same registry, in any incarnation.
    pub previous_handling: Option<Handled>,
    /// Whether this incarnation has already refused the message as `full`.
    pub was_refused_as_full: bool,
    /// The number of other ids that the registry must hold, because they are neither released nor expired.
    pub other_held_ids: usize,
    /// The highest wall clock reading at any decision or answer of this incarnation, in seconds.
    pub highest_clock_s: u64,
    /// The maximum number of ids in the registry.
    pub entry_limit: usize,
    /// How far ahead messages may expire, in seconds.
    pub lifetime_limit_s: u64,
}

/// A message whose handler has begun.
#[derive(Clone, Copy, Debug)]
pub struct Handled {
    pub at: SimTime,
    pub life: Life,
    expires_at_s: u32,
    pub state: IdState,
}

/// The state of a handled message's id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IdState {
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
        self.highest_clock_s > self.now_s
    }

    /// Whether the node's clock has passed the message's expiry at any decision or answer of this incarnation. The
    /// registry may then have forgotten the id, even if the clock was set back afterwards.
    pub const fn may_be_forgotten(&self) -> bool {
        self.highest_clock_s > self.expires_at_s
    }

    /// Whether this incarnation has reserved the message's id and not released it.
    pub fn is_reserved(&self) -> bool {
        self.previous_handling
            .is_some_and(|earlier| earlier.life == self.life && earlier.state != IdState::Free)
    }
}

/// One invariant's handle to a shared [`History`].
///
/// Each event must be applied to the history once, but a run may select any subset of the invariants, so no
/// particular one can do that. Instead, the first handle to read an event applies it, and the others get the
/// stored decision.
#[derive(Clone, Debug, Default)]
pub struct SharedHistory {
    history: Arc<Mutex<History>>,
    /// The number of observed events that this handle has read.
    events_read: u64,
}

impl SharedHistory {
    fn lock(&self) -> MutexGuard<'_, History> {
        self.history.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn begin(&mut self, plan: &Plan) {
        self.events_read = 0;
        *self.lock() = History {
            config: plan.config.read_validated(),
            extra_accounts: ExtraAccounts::of(plan),
            ..History::default()
        };
    }

    /// Returns the decision in this event, if any. All handles must read an event before any reads the next.
    pub fn event(&mut self, event: &Event<'_>, found: &Found<'_>) -> Option<Decision> {
        let Event::Seen { .. } = event else { return None };
        self.events_read += 1;
        let mut history = self.lock();
        let is_first_reader = history.events_applied < self.events_read;
        if is_first_reader {
            history.events_applied = self.events_read;
            history.latest_decision = history.apply(event, found);
        }
        history.latest_decision
    }
}

/// The observed history of all registries. With `registry.when_rejected = 2`, each node runs two to compare
/// them: one keeps the ids of rejected messages, and the other releases them.
#[derive(Debug, Default)]
struct History {
    /// The number of observed events that have been applied.
    events_applied: u64,
    /// The decision in the last event.
    latest_decision: Option<Decision>,
    config: Config,
    extra_accounts: ExtraAccounts,
    registries: SortedMap<RegistryKey, RegistryHistory>,
    /// The facts about the next decision. A server records them as a `Checked` event just before it acts on
    /// or refuses the message.
    pending_facts: Option<Observed>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct RegistryKey {
    node: NodeId,
    /// Whether the registry releases the ids of rejected messages.
    releases: bool,
}

/// The history of one registry. Only `handled` survives a restart.
#[derive(Debug, Default)]
struct RegistryHistory {
    life: Life,
    highest_clock_s: u64,
    /// The latest handling of each message.
    handled: PagedMap<MessageId, Handled>,
    /// The ids that are `Running` or `Reserved` and have not expired, keyed by their expiry in seconds.
    held_ids: SortedSet<(u32, MessageId)>,
    /// Messages that were refused because the registry was full.
    refused_as_full: PagedMap<MessageId, ()>,
    /// The newest certificate number of each author.
    newest_certificates: SortedMap<SigningAccount, u64>,
}

impl RegistryHistory {
    /// Forgets what the registry no longer has to hold, now that it decides in boot `life` at second `now_s`.
    fn advance_to(&mut self, life: Life, now_s: u64) {
        let has_restarted = self.life != life;
        if has_restarted {
            let handled = std::mem::take(&mut self.handled);
            *self = Self { life, handled, ..Self::default() };
        }
        self.highest_clock_s = self.highest_clock_s.max(now_s);
        while let Some(&(expiry_s, _)) = self.held_ids.first()
            && u64::from(expiry_s) < self.highest_clock_s
        {
            self.held_ids.pop_first();
        }
    }
}

impl History {
    /// Applies an observed event, and returns a decision if the event is the handling or refusal of a
    /// message.
    fn apply(&mut self, event: &Event<'_>, found: &Found<'_>) -> Option<Decision> {
        if let Some(observed) = event.seen::<Observed>() {
            match observed {
                Checked { .. } => self.pending_facts = Some(observed),
                Answered { message, node, releases, answer, .. } => {
                    let now_s = found.view.wall_clock(node, found.at).map_or(0, |now| now.0 / 1_000);
                    self.record_answer(RegistryKey { node, releases }, message, answer, now_s);
                }
            }
            return None;
        }
        let (message, refusal) = match event.seen::<NodeEvent>()? {
            NodeEvent::Acted { message, .. } => (message, None),
            NodeEvent::Refused { message, why, .. } => (message, Some(why)),
            _ => return None,
        };
        let checked = self.pending_facts.take().expect("a `Checked` event precedes each decision");
        Some(self.record_decision(found.at, message, refusal, checked))
    }

    /// Builds the decision from the history so far, and then adds it to the history.
    fn record_decision(
        &mut self,
        at: SimTime,
        message: MessageId,
        refusal: Option<&'static str>,
        checked: Observed,
    ) -> Decision {
        let Checked { node, life, releases, expires_at_s, now_s, author, certificate, authentic, .. } =
            checked
        else {
            unreachable!("only `Checked` events are stored")
        };
        let author = self.extra_accounts.signer(message, author);
        let history = self.registries.entry(RegistryKey { node, releases }).or_default();
        history.advance_to(life, now_s);
        let is_held = history.held_ids.contains(&(expires_at_s, message));
        let decision = Decision {
            node,
            life,
            message,
            refusal,
            expires_at_s: expires_at_s.into(),
            now_s,
            authentic,
            author,
            certificate,
            newest_certificate: history.newest_certificates.get(&author).copied(),
            previous_handling: history.handled.get(message).copied(),
            was_refused_as_full: history.refused_as_full.contains_key(message),
            other_held_ids: history.held_ids.len() - usize::from(is_held),
            highest_clock_s: history.highest_clock_s,
            entry_limit: self.config.entry_limit(),
            lifetime_limit_s: self.config.lifetime_limit_s(),
        };
        if refusal.is_none() {
            history.handled.insert(message, Handled { at, life, expires_at_s, state: IdState::Running });
            history.held_ids.insert((expires_at_s, message));
            let newest_certificate = history.newest_certificates.entry(author).or_default();
            *newest_certificate = certificate.max(*newest_certificate);
        } else if refusal == Some("full") {
            history.refused_as_full.insert(message, ());
        }
        decision
    }

    /// Updates the state of an id when its handler ends. Answers that are refusals change nothing.
    fn record_answer(&mut self, registry: RegistryKey, message: MessageId, answer: &str, now_s: u64) {
        let Some(history) = self.registries.get_mut(&registry) else { return };
        history.advance_to(history.life, now_s);
        let Some(handled) = history.handled.get_mut(message) else { return };
        match answer {
            // A cancelled handler may have had an effect, so its id stays reserved.
            "accept" | "cancelled" => handled.state = IdState::Reserved,
            "rejected" if registry.releases => {
                handled.state = IdState::Free;
                history.held_ids.remove(&(handled.expires_at_s, message));
            }
            "rejected" => handled.state = IdState::Reserved,
            _ => {}
        }
    }
}
