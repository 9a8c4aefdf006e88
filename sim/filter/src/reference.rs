//! The reference model, which derives the required answer from the promise and the history.
//!
//! If correct filters can differ, it allows either answer.

use crate::item::mixed;
use crate::promise::{Full, Kept, Lifetime, Memory, Promise};
use crate::Item;
use std::collections::VecDeque;

/// What the next answer must be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Expected {
    Accepted,
    Refused(Reason),
    Either,
}

/// Why an item must be refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reason {
    Duplicate,
    Expired,
    Forged,
}

/// The history of one filter.
pub(crate) struct Reference<'a> {
    promise: &'a Promise,
    items: OfferTable,
    /// Marks the latest offer of each item, so that a prefix sum counts distinct items.
    latest: FenwickTree,
    offers: usize,
    /// The offer that stored or renewed each item that may still occupy the log, and its time.
    held: VecDeque<(usize, u64)>,
    senders: Vec<Sender>,
}

/// The progress of one sender.
#[derive(Clone, Copy, Default)]
struct Sender {
    epoch: u32,
    /// The first and the highest accepted position of the epoch.
    accepted: Option<(u64, u64)>,
    /// A restart allows new items up to this position to be refused.
    skipped: Option<u64>,
}

/// The latest offer and acceptance of an item. Offers are numbered from 1, and 0 means never.
#[derive(Clone, Copy, Default)]
struct OfferRecord {
    /// The sender, the epoch and the position.
    key: (u32, u32, u64),
    last: usize,
    accepted: usize,
    /// With renewal, duplicates must be refused before this time.
    renewed_until_ms: u64,
}

impl<'a> Reference<'a> {
    pub(crate) fn new(promise: &'a Promise, offers: usize) -> Self {
        Self {
            promise,
            items: OfferTable::new(offers),
            latest: FenwickTree(vec![0; offers + 1]),
            offers: 0,
            held: VecDeque::new(),
            senders: vec![Sender::default(); promise.senders as usize],
        }
    }

    /// Whether the promise allows this item to arrive now.
    pub(crate) fn may_arrive(&self, sender: u32, item: &Item) -> bool {
        if item.issued_ms > item.now_ms + self.promise.future_ms {
            return false;
        }
        let state = self.senders[sender as usize];
        let highest = match state.accepted {
            _ if item.epoch < state.epoch => return true,
            _ if item.epoch > state.epoch + 1 => return false,
            Some((_, highest)) if item.epoch == state.epoch => highest,
            _ => return self.promise.may_begin(item.position),
        };
        item.position.saturating_sub(highest) <= self.promise.longest_jump()
            && highest.saturating_sub(item.position) <= self.promise.longest_age()
    }

    pub(crate) fn expected(&mut self, sender: u32, item: &Item) -> Expected {
        if !item.authentic {
            return Expected::Refused(Reason::Forged);
        }
        let OfferRecord { last, accepted, renewed_until_ms, .. } = *self.items.of(sender, item);
        if let Some(Lifetime { ms, .. }) = self.promise.lifetime {
            let age_ms = item.now_ms.saturating_sub(item.issued_ms);
            if age_ms > ms && self.promise.refuses_expired {
                return Expected::Refused(Reason::Expired);
            }
            if age_ms >= ms && item.now_ms >= renewed_until_ms {
                return Expected::Either;
            }
        }
        if accepted > 0 {
            return match self.promise.memory {
                Memory::Capacity(n, Full::Forgets) if self.others_since(accepted, last) >= n => {
                    Expected::Either
                }
                _ => Expected::Refused(Reason::Duplicate),
            };
        }
        if self.may_refuse_new(sender, item) {
            Expected::Either
        } else {
            Expected::Accepted
        }
    }

    /// The number of other distinct items offered since an item was accepted.
    fn others_since(&self, accepted: usize, last: usize) -> u64 {
        let offered = self.latest.prefix_sum(self.offers) - self.latest.prefix_sum(accepted);
        u64::try_from(offered).expect("later sums are larger") - u64::from(last > accepted)
    }

    /// Whether the promise lets the filter refuse this item although it is new.
    fn may_refuse_new(&mut self, sender: u32, item: &Item) -> bool {
        let state = self.senders[sender as usize];
        let future_ms = self.promise.future_ms;
        let is_at_future_limit = future_ms > 0 && item.issued_ms == item.now_ms + future_ms;
        if is_at_future_limit || self.promise.may_refuse_one_in.is_some() || item.epoch < state.epoch {
            return true;
        }
        let room = match self.promise.memory {
            Memory::Capacity(n, Full::Refuses) => {
                let retention_ms = self.promise.lifetime.map_or(u64::MAX, |lifetime| lifetime.ms + future_ms);
                while matches!(self.held.front(), Some((_, since)) if item.now_ms - since > retention_ms) {
                    self.held.pop_front();
                }
                (self.held.len() as u64) < n
            }
            _ => true,
        };
        if item.epoch > state.epoch {
            return !room;
        }
        let in_window = match (self.promise.memory, state.accepted) {
            (Memory::Window(n), Some((first, highest))) => {
                (self.promise.starts_empty || item.position >= first)
                    && highest.saturating_sub(item.position) < n
            }
            _ => true,
        };
        !room || !in_window || matches!(state.skipped, Some(skipped) if item.position <= skipped)
    }

    /// Records an offer and its answer.
    pub(crate) fn record(&mut self, sender: u32, item: &Item, accepted: bool) {
        if !item.authentic {
            return;
        }
        self.offers += 1;
        let now = self.offers;
        let offered = self.items.of(sender, item);
        if matches!(self.promise.memory, Memory::Capacity(_, Full::Forgets)) {
            if offered.last > 0 {
                self.latest.change(offered.last, -1);
            }
            self.latest.change(now, 1);
        }
        let previous = std::mem::replace(&mut offered.last, now);
        match self.promise.lifetime {
            Some(Lifetime { ms, .. }) if self.promise.renews => {
                if accepted || item.now_ms < offered.renewed_until_ms {
                    offered.renewed_until_ms = item.now_ms + ms;
                }
                // The filter may also have renewed an entry that it was free to drop.
                let held = self.held.binary_search_by_key(&previous, |(offer, _)| *offer);
                let was_held = held.ok().and_then(|index| self.held.remove(index)).is_some();
                if accepted || was_held {
                    self.held.push_back((now, item.now_ms));
                }
            }
            _ if accepted => self.held.push_back((now, item.now_ms)),
            _ => {}
        }
        if !accepted {
            return;
        }
        offered.accepted = now;
        let state = &mut self.senders[sender as usize];
        if item.epoch > state.epoch {
            *state = Sender { epoch: item.epoch, ..Sender::default() };
        }
        if item.epoch == state.epoch {
            let (first, highest) = state.accepted.unwrap_or((item.position, item.position));
            state.accepted = Some((first, highest.max(item.position)));
        }
    }

    /// Records a restart.
    pub(crate) fn restart(&mut self) {
        if let Some(Kept::Highest { skips }) = self.promise.restart_keeps {
            for state in &mut self.senders {
                let highest = state.accepted.map_or(self.promise.first, |(_, highest)| highest);
                state.skipped = Some(state.skipped.unwrap_or(0).max(highest).saturating_add(skips));
            }
        }
    }
}

/// An open-addressing hash table. The standard maps are much slower in unoptimized test builds.
struct OfferTable(Vec<OfferRecord>);

impl OfferTable {
    fn new(offers: usize) -> Self {
        Self(vec![OfferRecord::default(); (offers * 2 + 1).next_power_of_two()])
    }

    /// Finds or inserts the entry of an item.
    fn of(&mut self, sender: u32, item: &Item) -> &mut OfferRecord {
        let last = self.0.len() - 1;
        let key = (sender, item.epoch, item.position);
        let mut index =
            mixed(item.position ^ (u64::from(item.epoch) << 48) ^ (u64::from(sender) << 36)) as usize & last;
        while self.0[index].last > 0 && self.0[index].key != key {
            index = (index + 1) & last;
        }
        self.0[index].key = key;
        &mut self.0[index]
    }
}

/// A Fenwick tree of counts, indexed from 1.
struct FenwickTree(Vec<i32>);

impl FenwickTree {
    fn change(&mut self, mut index: usize, by: i32) {
        while index < self.0.len() {
            self.0[index] += by;
            index += index & index.wrapping_neg();
        }
    }

    fn prefix_sum(&self, mut index: usize) -> i32 {
        let mut sum = 0;
        while index > 0 {
            sum += self.0[index];
            index &= index - 1;
        }
        sum
    }
}
