//! A model of the seen table. It uses a different algorithm than the engine, so that they do not share a bug.

use super::calls::CopyTag;
use bytes::Bytes;
use groundhog_engine::receipts::{Attempt, Message};
use rustc_hash::FxHashMap;
use std::collections::VecDeque;

/// What the copies of an attempt have in common.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Identity {
    attempt: Attempt,
    /// The kind and the untagged body of an introduction, whose sender and id anyone can claim.
    content: Option<(u8, Bytes)>,
}

impl Identity {
    fn of(attempt: Attempt, message: &Message) -> Self {
        let content = || (message.kind as u8, CopyTag::removed_from(&message.body));
        Self { attempt, content: message.kind.is_introduction().then(content) }
    }
}

struct Copies {
    count: u32,
    first_tag: CopyTag,
}

/// The longest suffix of all arrivals whose distinct attempts fit in the table. That is equivalent to evicting the
/// least recently seen attempt.
#[derive(Default)]
pub(super) struct RecentAttempts {
    arrivals: VecDeque<Identity>,
    /// The copies of each attempt in `arrivals`.
    copies: FxHashMap<Identity, Copies>,
}

impl RecentAttempts {
    /// The number of distinct attempts.
    pub fn len(&self) -> usize {
        self.copies.len()
    }

    /// The tag of the copy with which the attempt has entered the table, if it is still there.
    pub fn first_tag(&self, attempt: Attempt, message: &Message) -> Option<CopyTag> {
        self.copies.get(&Identity::of(attempt, message)).map(|copies| copies.first_tag)
    }

    /// Records an arrival, and returns whether the attempt is new.
    pub fn insert(&mut self, attempt: Attempt, message: &Message, capacity: usize) -> bool {
        let identity = Identity::of(attempt, message);
        self.arrivals.push_back(identity.clone());
        let first_tag = CopyTag::read_from(message);
        let copies = self.copies.entry(identity).or_insert(Copies { count: 0, first_tag });
        copies.count += 1;
        let is_new = copies.count == 1;
        while self.len() > capacity
            && let Some(oldest) = self.arrivals.pop_front()
        {
            // An attempt leaves the table only with its last copy.
            if let Some(copies) = self.copies.remove(&oldest)
                && copies.count > 1
            {
                self.copies.insert(oldest, Copies { count: copies.count - 1, ..copies });
            }
        }
        is_new
    }
}
