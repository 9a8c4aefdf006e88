//! The packet numbers and message ids of one sender. They are kept in its session, so they survive its
//! crashes.

use crate::sorted::{SortedMap, SortedSet};
use crate::units::MessageId;

#[derive(Default)]
pub struct Numbering {
    /// The last number that the simulator assigned for a program that does not number its own packets.
    last_number: u64,
    /// The number with which [`next_wrapping`](Self::next_wrapping) began.
    first_number: Option<u64>,
    /// The ids that [`stable_id`](Self::stable_id) has assigned.
    stable_ids: SortedMap<MessageId, u64>,
    /// The numbers that the program gave to each message, if it declares retries.
    used: SortedSet<(MessageId, u64)>,
}

impl Numbering {
    /// Assigns the next number, which is at least `skip_to`. Returns `None` if it would exceed `max`.
    pub fn next(&mut self, skip_to: Option<u64>, max: u64) -> Option<u64> {
        let number = (self.last_number + 1).max(skip_to.unwrap_or(0));
        if number > max {
            return None;
        }
        self.last_number = number;
        Some(number)
    }

    /// Assigns the next number of a counter that wraps after `max`, and whose first number is `below_max` lower.
    /// Returns `None` after half of the range, because a receiver would then take the first numbers for new ones.
    pub fn next_wrapping(&mut self, below_max: u64, max: u64) -> Option<u64> {
        let first = *self.first_number.get_or_insert(max.saturating_sub(below_max));
        let count = self.next(None, max.div_ceil(2))?;
        Some((first + count - 1) % (max + 1))
    }

    /// The id by which the program knows a message. Ids count from 1, and all retries of a message have the
    /// same one.
    pub fn stable_id(&mut self, message: MessageId) -> u64 {
        let next = self.stable_ids.len() as u64 + 1;
        *self.stable_ids.entry(message).or_insert(next)
    }

    /// Records that the program gave this number to this message. Returns false if it has done so before.
    pub fn record_if_new(&mut self, message: MessageId, number: u64) -> bool {
        self.used.insert((message, number))
    }
}
