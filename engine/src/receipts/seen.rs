//! The seen table: an LRU set of recent attempts, so that a duplicate is acknowledged but not handled again.
//!
//! An attempt is evicted once `capacity` other attempts have been seen after it. It then counts as new again.
//!
//! An attempt is identified by its sender, its message id and its attempt number. Anyone can claim those in an
//! introduction, so an introduction is also identified by its content.

use super::frame::{Attempt, Message};
use crate::bugs::{Bug, Bugs};
use crate::identity::signing::sha256;
use std::collections::BTreeMap;
use std::num::NonZeroUsize;

/// What makes two arrivals copies of each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SeenKey {
    attempt: Attempt,
    /// The digest of an introduction's kind and body. `None` for an ordinary message, whose sender is proven.
    content: Option<[u8; 32]>,
}

impl SeenKey {
    pub(super) fn new(attempt: Attempt, message: &Message) -> Self {
        let digest = || sha256(&[&[message.kind as u8], &message.body]);
        Self { attempt, content: message.kind.is_introduction().then(digest) }
    }
}

/// An LRU set of attempts.
#[derive(Clone, Debug)]
pub struct Seen {
    capacity: NonZeroUsize,
    /// The logical time at which each attempt was last seen. Not a hash map, because untrusted peers choose
    /// message ids.
    last_seen: BTreeMap<SeenKey, u64>,
    /// The inverse map, for finding the least recently seen attempt.
    by_time: BTreeMap<u64, SeenKey>,
    bugs: Bugs,
}

impl Seen {
    /// An empty table that remembers `capacity` attempts.
    pub const fn new(capacity: NonZeroUsize, bugs: Bugs) -> Self {
        Self { capacity, last_seen: BTreeMap::new(), by_time: BTreeMap::new(), bugs }
    }

    /// Whether this attempt of an ordinary message is remembered.
    #[cfg(test)]
    pub fn remembers(&self, attempt: Attempt) -> bool {
        self.remembers_key(SeenKey { attempt, content: None })
    }

    /// Records an attempt of an ordinary message; `true` if it is new.
    #[cfg(test)]
    pub fn record(&mut self, attempt: Attempt) -> bool {
        self.record_key(SeenKey { attempt, content: None })
    }

    pub(super) fn newest_first(&self) -> impl Iterator<Item = Attempt> {
        self.by_time.values().rev().map(|key| key.attempt)
    }

    pub(super) fn remembers_key(&self, attempt: SeenKey) -> bool {
        self.last_seen.contains_key(&self.key_for(attempt))
    }

    pub(super) fn record_key(&mut self, attempt: SeenKey) -> bool {
        let attempt = self.key_for(attempt);
        // With this injected bug, a duplicate does not make its entry the most recently seen.
        if self.bugs.has(Bug::SeenForgetsByFirstSight) && self.last_seen.contains_key(&attempt) {
            return false;
        }
        let time = self.by_time.last_key_value().map_or(0, |(last, _)| last + 1);
        let previous_time = self.last_seen.insert(attempt, time);
        self.by_time.insert(time, attempt);
        if let Some(previous_time) = previous_time {
            self.by_time.remove(&previous_time);
        } else if self.by_time.len() > self.capacity.get() {
            let (_, evicted) = self.by_time.pop_first().expect("the table is over capacity");
            tracing::debug!(
                "evicts attempt {} of message {} from the seen table",
                evicted.attempt.number,
                evicted.attempt.message
            );
            self.last_seen.remove(&evicted);
        }
        assert_eq!(self.by_time.len(), self.last_seen.len(), "both maps hold the same attempts");
        previous_time.is_none()
    }

    /// The key itself, unless an injected bug leaves out a part of it. Such a bug leaves out the content too,
    /// which would otherwise hide it.
    fn key_for(&self, SeenKey { mut attempt, mut content }: SeenKey) -> SeenKey {
        if self.bugs.has(Bug::SeenWithoutAttempt) {
            attempt.number = 0;
            content = None;
        }
        if self.bugs.has(Bug::SeenWithoutSender) {
            attempt.peer.0 = [0; 20];
            content = None;
        }
        SeenKey { attempt, content }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::identity::Did;
    use crate::receipts::MessageId;
    use groundhog_filter::{Forgets, Item, Promise, check};
    use proptest::prelude::*;

    fn new_table(capacity: usize, bugs: Bugs) -> Seen {
        Seen::new(NonZeroUsize::new(capacity).unwrap(), bugs)
    }

    const ORIGINAL: Attempt = Attempt { peer: Did([1; 20]), message: MessageId([1; 16]), number: 1 };
    const OTHER_SENDER: Attempt = Attempt { peer: Did([2; 20]), ..ORIGINAL };
    const OTHER_MESSAGE: Attempt = Attempt { message: MessageId([2; 16]), ..ORIGINAL };
    const RETRY: Attempt = Attempt { number: 2, ..ORIGINAL };

    /// The first attempt of the message `id`. Message 1 is `ORIGINAL`.
    fn first_attempt_of(id: u8) -> Attempt {
        Attempt { message: MessageId([id; 16]), ..ORIGINAL }
    }

    #[test]
    fn sender_message_and_attempt_are_all_part_of_the_key() {
        let mut seen = new_table(8, Bugs::NONE);
        for new in [ORIGINAL, OTHER_SENDER, OTHER_MESSAGE, RETRY] {
            assert!(seen.record(new), "{new:?}");
        }
        assert!(!seen.record(ORIGINAL));
    }

    #[test]
    fn a_copy_is_forgotten_after_as_many_others_as_the_table_holds() {
        for (others, is_new) in [(1_023, false), (1_024, true)] {
            let mut seen = new_table(1_024, Bugs::NONE);
            seen.record(ORIGINAL);
            for number in 0..others {
                assert!(seen.record(Attempt { peer: OTHER_SENDER.peer, number, ..OTHER_MESSAGE }));
            }
            assert_eq!(seen.record(ORIGINAL), is_new, "after {others} others");
        }
    }

    #[test]
    fn an_attempt_is_new_once_for_as_long_as_it_is_remembered() {
        for capacity in [1, 2, 64, 1_000] {
            check(Promise::capacity(capacity, Forgets), || {
                let mut seen = new_table(capacity as usize, Bugs::NONE);
                move |item: &Item| seen.record(Attempt { message: MessageId(item.nonce()), ..ORIGINAL })
            });
        }
    }

    #[cfg(feature = "bugs")]
    mod bugs {
        use super::*;

        /// Whether `last` is new after `first`, with the bug and without it.
        fn is_new_after(bug: Bug, first: Attempt, last: Attempt) -> [bool; 2] {
            [Bugs::NONE.with(bug), Bugs::NONE].map(|bugs| {
                let mut seen = new_table(8, bugs);
                seen.record(first);
                seen.record(last)
            })
        }

        #[test]
        fn without_the_attempt_in_the_key_a_retry_counts_as_a_duplicate() {
            let bug = Bug::SeenWithoutAttempt;
            assert_eq!(is_new_after(bug, ORIGINAL, RETRY), [false, true]);
        }

        #[test]
        fn without_the_sender_in_the_key_another_devices_message_counts_as_a_duplicate() {
            let bug = Bug::SeenWithoutSender;
            assert_eq!(is_new_after(bug, ORIGINAL, OTHER_SENDER), [false, true]);
        }

        #[test]
        fn insertion_order_eviction_forgets_a_recently_seen_duplicate() {
            let is_first_forgotten = |bugs| {
                let mut seen = new_table(2, bugs);
                // Seeing message 1 again should make message 2 the one that message 3 evicts.
                let _ = [1, 2, 1, 3].map(|message| seen.record(first_attempt_of(message)));
                seen.record(ORIGINAL)
            };
            assert!(is_first_forgotten(Bugs::NONE.with(Bug::SeenForgetsByFirstSight)));
            assert!(!is_first_forgotten(Bugs::NONE));
        }
    }

    proptest! {
        #[test]
        fn the_table_matches_an_lru_model(
            capacity in 1..6usize,
            arrivals in proptest::collection::vec(0..9u8, 0..60),
        ) {
            let mut seen = new_table(capacity, Bugs::NONE);
            // The remembered messages, least recently seen first.
            let mut model: Vec<u8> = Vec::new();
            for message in arrivals {
                let position = model.iter().position(|other| *other == message);
                prop_assert_eq!(seen.remembers(first_attempt_of(message)), position.is_some());
                prop_assert_eq!(seen.record(first_attempt_of(message)), position.is_none());
                if let Some(index) = position {
                    model.remove(index);
                }
                model.push(message);
                let too_many = model.len().saturating_sub(capacity);
                model.drain(..too_many);
            }
        }
    }
}
