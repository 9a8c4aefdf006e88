//! Keeps a direct message and the mail that a drain pass has fetched from making each other stale.
//!
//! The pass needs time to verify its mail and to make it durable. One direct message that is a window ahead would make
//! the rest stale meanwhile, so such a message waits in its lane. The gate is never closed while the application
//! runs, because that may be waiting for the lane.
//!
//! Later mail can in turn be a window ahead of the waiting message, and of those that have queued up behind it. The
//! pass then [gives way](ClosedGate::give_way) until the lane has caught up.

use crate::host::Host;
use crate::identity::signing::PublicKey;
use crate::locked;
use crate::streams::key::Class;
use crate::streams::transaction::Transaction;
use crate::streams::window::WINDOW_SLOTS;
use crate::units::Sequence;
use futures_util::future::{Either, select};
use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::Notify;

/// A lag ends after this many frames in a row without a direct message of its origin. A relay's lane may never be idle.
const MOST_UNRELATED_FRAMES: u32 = 32;

/// The lowest sequence in each origin's mail that still needs protection.
type FirstSequences = Mutex<BTreeMap<PublicKey, Sequence>>;

/// The origin and the sequence of a message.
pub(super) type Position = (PublicKey, Sequence);

#[derive(Default)]
pub(super) struct MailGate {
    /// The mail of each pass that has closed the gate.
    passes: Mutex<Vec<Arc<FirstSequences>>>,
    opened: Notify,
    lags: Mutex<Lags>,
    lag_ended: Notify,
}

#[derive(Default)]
struct Lags {
    /// Each has a ticket, because one message can arrive on several lanes.
    positions: BTreeSet<(Position, u64)>,
    next_ticket: u64,
}

/// Exists from when the gate stops a message until its lane has caught up. The position follows that origin's messages.
pub(super) struct Lag<'a> {
    gate: &'a MailGate,
    position: Position,
    ticket: u64,
    unrelated_frames: u32,
}

/// Dropping it opens the gate.
pub(super) struct ClosedGate<'a> {
    gate: &'a MailGate,
    mail: Arc<FirstSequences>,
}

impl MailGate {
    /// Protects the mail with these origins and sequences.
    pub fn close(&self, mail: impl Iterator<Item = Position>) -> ClosedGate<'_> {
        let mut first_sequences = BTreeMap::new();
        for (origin, sequence) in mail {
            let first = first_sequences.entry(origin).or_insert(sequence);
            *first = sequence.min(*first);
        }
        let mail = Arc::new(Mutex::new(first_sequences));
        locked(&self.passes).push(Arc::clone(&mail));
        ClosedGate { gate: self, mail }
    }

    /// Waits until this transaction for the node cannot make protected mail stale, and updates its lane's `lag`.
    pub async fn pass<'a>(&'a self, transaction: &Transaction, lag: &mut Option<Box<Lag<'a>>>) {
        if transaction.class() != Class::Application {
            return;
        }
        let origin = transaction.seal.delegation.delegator;
        let message = (origin, transaction.sequence);
        let is_stopped = self.stops(message);
        // The lag and the future are boxed, so that this rare path does not enlarge every lane.
        if is_stopped || lag.as_ref().is_some_and(|lag| lag.position.0 == origin) {
            *lag = Some(Box::new(self.lag_at(message)));
        }
        if is_stopped {
            Box::pin(self.wait(message)).await;
        }
    }

    fn lag_at(&self, position: Position) -> Lag<'_> {
        let mut lags = locked(&self.lags);
        let ticket = lags.next_ticket;
        lags.next_ticket += 1;
        lags.positions.insert((position, ticket));
        Lag { gate: self, position, ticket, unrelated_frames: 0 }
    }

    async fn wait(&self, message: Position) {
        loop {
            let opened = self.opened.notified();
            if !self.stops(message) {
                return;
            }
            opened.await;
        }
    }

    fn stops(&self, (origin, sequence): Position) -> bool {
        let is_endangered = |mail: &Arc<FirstSequences>| {
            locked(mail).get(&origin).is_some_and(|first| sequence.0.saturating_sub(first.0) >= WINDOW_SLOTS)
        };
        locked(&self.passes).iter().any(is_endangered)
    }

    /// Whether this mail would make the messages of a lagging lane stale.
    pub fn endangers_lane(&self, (origin, mail): Position) -> bool {
        mail.0
            .checked_sub(WINDOW_SLOTS)
            .is_some_and(|last_stale| self.lags_up_to((origin, Sequence(last_stale))))
    }

    fn lags_up_to(&self, last: Position) -> bool {
        let first = (last.0, Sequence(0));
        locked(&self.lags).positions.range((first, 0)..=(last, u64::MAX)).next().is_some()
    }

    async fn catch_up(&self, mail: Position) {
        loop {
            let lag_ended = self.lag_ended.notified();
            if !self.lags_up_to(mail) {
                return;
            }
            lag_ended.await;
        }
    }
}

impl ClosedGate<'_> {
    /// Stops protecting the origin's mail before `mail`, waits until no lane lags there, and returns what is left of
    /// `limit`. The gate of another pass can keep a lane waiting until then.
    pub async fn give_way(&self, host: &Host, mail: Position, limit: Duration) -> Duration {
        let (origin, sequence) = mail;
        locked(&self.mail).insert(origin, sequence);
        self.gate.opened.notify_waiters();
        let start = host.monotonic_now();
        match select(pin!(self.gate.catch_up(mail)), host.sleep(limit)).await {
            Either::Left(_) => limit.saturating_sub(host.monotonic_now().since(start)),
            Either::Right(_) => Duration::ZERO,
        }
    }
}

impl Lag<'_> {
    /// Counts a frame that the lane has received, and returns whether the lag goes on.
    pub const fn outlasts_frame(&mut self) -> bool {
        self.unrelated_frames += 1;
        self.unrelated_frames <= MOST_UNRELATED_FRAMES
    }
}

impl Drop for Lag<'_> {
    fn drop(&mut self) {
        locked(&self.gate.lags).positions.remove(&(self.position, self.ticket));
        self.gate.lag_ended.notify_waiters();
    }
}

impl Drop for ClosedGate<'_> {
    fn drop(&mut self) {
        locked(&self.gate.passes).retain(|mail| !Arc::ptr_eq(mail, &self.mail));
        self.gate.opened.notify_waiters();
    }
}
