//! The wait table: the sends that wait for a receipt, and their retry schedule.
//!
//! A send occupies one entry from its first attempt until it ends. It ends exactly once: when its current
//! attempt is acknowledged, its last window closes, or its caller cancels it. A full table refuses new sends
//! and never evicts one.
//!
//! A send alternates between the window of an attempt and the delay before the next attempt. The table has no
//! timers: the sender calls `Waits::due` at the end of each window and delay.

use super::frame::{Attempt, MessageId};
use super::snapshot::Wait;
use crate::bugs::{Bug, Bugs};
use crate::identity::Did;
use crate::units::MonotonicNs;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::num::NonZeroU32;
use std::time::Duration;

/// How long a sender waits before its second attempt and before its third, without jitter.
pub const RETRY_DELAYS: [Duration; 2] = [Duration::from_secs(2), Duration::from_secs(5)];

/// The default number of attempts per send. Any further ones repeat the last delay and its jitter.
pub const ATTEMPTS: NonZeroU32 = NonZeroU32::new(RETRY_DELAYS.len() as u32 + 1).unwrap();

/// The longest jitter.
pub const MAX_JITTER: Duration = Duration::from_millis(200);

/// A random number for each retry, so that devices do not retry in lockstep. It lengthens the delay in
/// proportion: 0 adds nothing, and `u16::MAX` adds 200 ms.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Jitter(pub [u16; RETRY_DELAYS.len()]);

crate::named! {
    /// Why a send is refused. Other sends are unaffected.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
    #[expect(missing_docs, reason = "each message says what its fields are")]
    pub enum NoPlace {
        /// The wait table is full.
        #[error(
            "the wait table is full with {limit} messages: retry after one has completed"
        )]
        WaitsFull { limit: usize } = "waits-full",
        /// This message is already being sent to this device.
        #[error("message {message} is already waiting for its receipt: give each message a unique id")]
        AlreadyWaiting { message: MessageId } = "already-waiting",
    }
}

/// The start of an attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Begins {
    /// Which attempt, from 1.
    pub number: u32,
    /// When its window closes. A receipt at this very instant is late.
    pub closes: MonotonicNs,
}

/// A deadline of a send that has been reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Due {
    /// The window of attempt `number` closed without a receipt. `next` is when the next attempt begins, or
    /// `None` if the send has failed.
    TimedOut { number: u32, next: Option<MonotonicNs> },
    /// The next attempt begins.
    Again(Begins),
}

#[derive(Debug)]
struct WaitingSend<T> {
    /// The current attempt, from 1.
    number: u32,
    /// True during the window of attempt `number`, and false during the delay after it.
    is_window_open: bool,
    /// When that window or delay ends.
    deadline: MonotonicNs,
    /// The length of each window.
    window: Duration,
    jitter: Jitter,
    notifier: T,
}

/// The wait table. `T` is the handle that wakes a send when its receipt arrives.
#[derive(Debug)]
pub struct Waits<T> {
    limit: usize,
    max_attempts: NonZeroU32,
    waits: BTreeMap<(Did, MessageId), WaitingSend<T>>,
    bugs: Bugs,
}

impl<T> Waits<T> {
    /// An empty table with room for `limit` sends.
    pub const fn new(limit: usize, max_attempts: NonZeroU32, bugs: Bugs) -> Self {
        Self { limit, max_attempts, waits: BTreeMap::new(), bugs }
    }

    /// The number of waiting sends.
    pub(super) fn len(&self) -> usize {
        self.waits.len()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = Wait> {
        self.waits.iter().map(|(&(peer, message), send)| Wait {
            attempt: Attempt { peer, message, number: send.number },
            is_window_open: send.is_window_open,
            deadline: send.deadline,
        })
    }

    /// Whether no send is waiting.
    #[cfg(test)]
    pub(super) fn is_empty(&self) -> bool {
        self.waits.is_empty()
    }

    /// Whether a new send is refused.
    pub fn is_full(&self) -> bool {
        self.waits.len() >= self.limit
    }

    /// Adds a send of `message` to `peer`, and begins its first attempt. Each attempt waits for `window`.
    /// The table keeps `notifier` until [`Self::receipt`] returns it.
    ///
    /// # Errors
    /// [`NoPlace`] if the table is full or already holds this send.
    pub fn begin(
        &mut self,
        (peer, message): (Did, MessageId),
        (window, jitter): (Duration, Jitter),
        notifier: T,
        now: MonotonicNs,
    ) -> Result<Begins, NoPlace> {
        if self.is_full() && self.bugs.has(Bug::FullWaitsEvict) {
            self.evict_earliest();
        }
        let is_full = self.is_full();
        let Entry::Vacant(entry) = self.waits.entry((peer, message)) else {
            return Err(NoPlace::AlreadyWaiting { message });
        };
        if is_full {
            return Err(NoPlace::WaitsFull { limit: self.limit });
        }
        let number = 1;
        let closes = now.plus(window);
        entry.insert(WaitingSend {
            number,
            is_window_open: true,
            deadline: closes,
            window,
            jitter,
            notifier,
        });
        Ok(Begins { number, closes })
    }

    /// Ends the send that waits for this receipt, and returns its notifier. Returns `None` unless the receipt
    /// is for a send's current attempt and arrives within that attempt's window.
    pub fn receipt(&mut self, receipt: Attempt, now: MonotonicNs) -> Option<T> {
        let Entry::Occupied(wait) = self.waits.entry((receipt.peer, receipt.message)) else { return None };
        let WaitingSend { number, is_window_open, deadline, .. } = *wait.get();
        let is_current_attempt = number == receipt.number || self.bugs.has(Bug::ReceiptMatchedByMessage);
        let is_in_time = (is_window_open && now < deadline) || self.bugs.has(Bug::LateReceiptCounts);
        (is_current_attempt && is_in_time).then(|| wait.remove().notifier)
    }

    /// Advances a send whose deadline has been reached. Returns `None` if nothing is due or the send has
    /// ended.
    pub fn due(&mut self, key: (Did, MessageId), now: MonotonicNs) -> Option<Due> {
        let Entry::Occupied(mut entry) = self.waits.entry(key) else { return None };
        let wait = entry.get_mut();
        if now < wait.deadline {
            return None;
        }
        let number = wait.number;
        if !wait.is_window_open {
            // The delay has ended, so the next attempt begins.
            let begins = Begins { number: number + 1, closes: now.plus(wait.window) };
            wait.number = begins.number;
            wait.is_window_open = true;
            wait.deadline = begins.closes;
            return Some(Due::Again(begins));
        }
        // The window has closed without a receipt. Schedule a retry, or end the send if there is none left.
        let next =
            retry_delay(number, self.max_attempts, wait.jitter, self.bugs).map(|delay| now.plus(delay));
        match next {
            Some(next) => {
                wait.is_window_open = false;
                wait.deadline = next;
            }
            // This injected bug leaks the entry: it stays in the table and is never due again.
            None if self.bugs.has(Bug::WaitKeptAfterTimeout) => wait.deadline = MonotonicNs(u64::MAX),
            None => drop(entry.remove()),
        }
        Some(Due::TimedOut { number, next })
    }

    /// The notifier of the send that is waiting under `key`.
    pub(super) fn notifier(&self, key: (Did, MessageId)) -> Option<&T> {
        self.waits.get(&key).map(|wait| &wait.notifier)
    }

    pub(super) fn notifier_mut(&mut self, key: (Did, MessageId)) -> Option<&mut T> {
        self.waits.get_mut(&key).map(|wait| &mut wait.notifier)
    }

    /// Cancels a send. Returns `false` if it had already ended.
    pub(crate) fn give_up(&mut self, key: (Did, MessageId)) -> bool {
        self.waits.remove(&key).is_some()
    }

    /// For the injected bug `FullWaitsEvict`: evicts the send with the earliest deadline, and leaks its
    /// handle so that it is never notified.
    fn evict_earliest(&mut self) {
        let earliest = self.waits.iter().min_by_key(|(_, wait)| wait.deadline).map(|(key, _)| *key);
        if let Some((peer, message)) = earliest {
            tracing::debug!("evicts message {message} from the wait table");
            std::mem::forget(self.waits.remove(&(peer, message)));
        }
    }
}

/// How long to wait after the window of attempt `number` closes; `None` after the last.
fn retry_delay(
    number: u32,
    max_attempts: NonZeroU32,
    Jitter(random): Jitter,
    bugs: Bugs,
) -> Option<Duration> {
    if number >= max_attempts.get() && !bugs.has(Bug::UnboundedRetries) {
        return None;
    }
    // The index of the delay. Attempts count from 1, and any beyond the list repeat its last delay.
    let retry = (number as usize - 1).min(RETRY_DELAYS.len() - 1);
    let random = if bugs.has(Bug::NoJitter) { [0; _] } else { random };
    // Scale `0..=u16::MAX` to `0..=MAX_JITTER`.
    let jitter = MAX_JITTER * u32::from(random[retry]) / u32::from(u16::MAX);
    Some(RETRY_DELAYS[retry] + jitter)
}

#[cfg(test)]
#[path = "waits_tests/mod.rs"]
mod tests;
