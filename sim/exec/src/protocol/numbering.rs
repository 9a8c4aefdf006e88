//! The packet numbers and message ids of one sender. They are kept in its session, so they survive its
//! crashes.

use groundhog_core::sorted::{SortedMap, SortedSet};
use groundhog_core::units::{MessageId, NodeId};

#[derive(Default)]
pub struct Numbering {
    /// The last number that the simulator assigned. If numbers wrap, it counts the packets instead.
    last_number: u64,
    /// The number with which [`next_wrapping`](Self::next_wrapping) began.
    first_number: Option<u64>,
    /// The ids that [`stable_id`](Self::stable_id) has assigned.
    stable_ids: SortedMap<MessageId, u64>,
    /// The numbers that the program gave to each message, if it declares retries.
    used: SortedSet<(MessageId, u64)>,
    /// The first and the latest number that the program's own counter has given each receiver, if it wraps.
    own_numbers: SortedMap<NodeId, (u64, u64)>,
    /// Whether that counter has covered half of its range.
    pub is_used_up: bool,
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

    /// Records a new number of the program's own counter, which wraps after `max`. Returns false once the counter has
    /// covered half of the range, which it does in fewer packets if it skips numbers.
    pub fn record_wrapping(&mut self, to: NodeId, number: u64, max: u64) -> bool {
        let range = max + 1;
        let (first, latest) = self.own_numbers.entry(to).or_insert((number, number));
        let distance = |from: u64, to: u64| (to + range - from) % range;
        // A counter that goes back a little has a bug, which stopping it would hide.
        let has_gone_back = distance(number, *latest) <= range / 4;
        let is_beyond_half = distance(*first, number) >= range / 2 && !has_gone_back;
        *latest = number;
        self.is_used_up |= is_beyond_half || self.next(None, range / 2).is_none();
        !self.is_used_up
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
