//! The numbers and message ids of one sender. They outlast its boots.

use crate::units::MessageId;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub struct Numbering {
    /// The last number that the simulator assigned for a program that does not number its own packets.
    last_number: u64,
    stable_ids: BTreeMap<MessageId, u64>,
    /// The numbers that the program gave to each message, if it declares retries.
    used: BTreeSet<(MessageId, u64)>,
}

impl Numbering {
    /// Assigns the next number, or returns `None` if `max` has been used.
    pub fn next(&mut self, skip_to: Option<u64>, max: u64) -> Option<u64> {
        let number = (self.last_number + 1).max(skip_to.unwrap_or(0));
        if number > max {
            return None;
        }
        self.last_number = number;
        Some(number)
    }

    /// A count from 1 that is the same for every copy of a message.
    pub fn stable_id(&mut self, message: MessageId) -> u64 {
        let next = self.stable_ids.len() as u64 + 1;
        *self.stable_ids.entry(message).or_insert(next)
    }

    /// Returns false if the program has given this number to this message before.
    pub fn record(&mut self, message: MessageId, number: u64) -> bool {
        self.used.insert((message, number))
    }
}
