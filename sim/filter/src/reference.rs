//! The reference model, which derives the required answer from the promise and the history.
//!
//! An *offer* is one call of the filter with one item. For each offer, the caller asks
//! [`Reference::expected`] for the required answer, calls the filter, and passes the actual answer to
//! [`Reference::record`]. If correct filters can differ, the model allows either answer.
//!
//! The *promise* describes the filter under test. The filter remembers items either in a *window* of recent
//! positions, or in a *log* of individual items. A log with a capacity either forgets old items or refuses
//! new ones when it is full.
//!
//! A sender starts a new *epoch* whenever it restarts its numbering. An item's *position* is its sequence
//! number within the epoch, without wrapping. An item is *authentic* if its signature is valid.

use crate::item::hash64;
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
    items: ItemTable,
    /// One count for each offer: 1 if it is the latest offer of its item, and otherwise 0. The sum over a
    /// range of offers therefore counts distinct items.
    /// Only maintained for a log that evicts.
    latest_offers: FenwickTree,
    /// The number of authentic offers so far. They are numbered from 1.
    offer_count: usize,
    /// The items that may still occupy the filter's log, oldest first.
    log: VecDeque<LogEntry>,
    senders: Vec<SenderState>,
}

/// The offer that stored or last renewed an item in the log.
struct LogEntry {
    offer: usize,
    offered_ms: u64,
}

/// The progress of one sender.
#[derive(Clone, Copy, Default)]
struct SenderState {
    /// The newest epoch in which an item was accepted.
    epoch: u32,
    /// `None` until the first item is accepted.
    accepted: Option<AcceptedPositions>,
    /// A restart allows new items up to this position to be refused.
    skipped_through: Option<u64>,
}

/// The first and the highest position that were accepted from a sender in its newest epoch.
#[derive(Clone, Copy)]
struct AcceptedPositions {
    first: u64,
    highest: u64,
}

/// What an item has in common with its duplicates.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct ItemKey {
    sender: u32,
    epoch: u32,
    position: u64,
}

/// The history of one item and its duplicates.
#[derive(Clone, Copy, Default)]
struct ItemHistory {
    key: ItemKey,
    /// The number of its latest offer, or 0 if it was never offered.
    last_offer: usize,
    /// The number of its latest accepted offer, or 0 if it was never accepted.
    accepted_offer: usize,
    /// With renewal, duplicates must be refused before this time.
    renewed_until_ms: u64,
}

impl<'a> Reference<'a> {
    pub(crate) fn new(promise: &'a Promise, max_offers: usize) -> Self {
        Self {
            promise,
            items: ItemTable::new(max_offers),
            latest_offers: FenwickTree { partial_sums: vec![0; max_offers + 1] },
            offer_count: 0,
            log: VecDeque::new(),
            senders: vec![SenderState::default(); promise.senders as usize],
        }
    }

    /// Whether the promise allows this item to arrive now.
    pub(crate) fn may_arrive(&self, sender: u32, item: &Item) -> bool {
        if item.issued_ms > item.now_ms + self.promise.future_ms {
            return false;
        }
        let state = self.senders[sender as usize];
        if item.epoch < state.epoch {
            // A late item of an earlier epoch can always arrive.
            return true;
        }
        if item.epoch > state.epoch + 1 {
            // A sender does not skip epochs.
            return false;
        }
        let highest = match state.accepted {
            Some(accepted) if item.epoch == state.epoch => accepted.highest,
            // The item would be the first of its epoch.
            _ => return self.promise.may_start_at(item.position),
        };
        item.position.saturating_sub(highest) <= self.promise.longest_jump()
            && highest.saturating_sub(item.position) <= self.promise.max_lag()
    }

    /// The answer that the promise requires for this offer.
    pub(crate) fn expected(&mut self, sender: u32, item: &Item) -> Expected {
        if !item.authentic {
            return Expected::Refused(Reason::Forged);
        }
        let ItemHistory { last_offer, accepted_offer, renewed_until_ms, .. } =
            *self.items.entry(sender, item);
        if let Some(Lifetime { ms: lifetime_ms, .. }) = self.promise.lifetime {
            let age_ms = item.now_ms.saturating_sub(item.issued_ms);
            if age_ms > lifetime_ms && self.promise.refuses_expired {
                return Expected::Refused(Reason::Expired);
            }
            // The filter may forget an item whose lifetime has ended, unless a duplicate has renewed it.
            if age_ms >= lifetime_ms && item.now_ms >= renewed_until_ms {
                return Expected::Either;
            }
        }
        let was_accepted = accepted_offer > 0;
        if was_accepted {
            return match self.promise.memory {
                // Enough other items have been offered for the log to have evicted this one.
                Memory::Capacity(capacity, Full::Forgets)
                    if self.other_items_since(accepted_offer, last_offer) >= capacity =>
                {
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
    fn other_items_since(&self, accepted_offer: usize, last_offer: usize) -> u64 {
        let distinct_items =
            self.latest_offers.prefix_sum(self.offer_count) - self.latest_offers.prefix_sum(accepted_offer);
        let includes_item_itself = last_offer > accepted_offer;
        u64::try_from(distinct_items).expect("later sums are larger") - u64::from(includes_item_itself)
    }

    /// Whether the promise lets the filter refuse this item although it is new.
    fn may_refuse_new(&mut self, sender: u32, item: &Item) -> bool {
        let state = self.senders[sender as usize];
        let future_ms = self.promise.future_ms;
        let is_at_future_limit = future_ms > 0 && item.issued_ms == item.now_ms + future_ms;
        // A filter may refuse a timestamp exactly at the limit, and an item of an earlier epoch. A
        // probabilistic filter may refuse any item.
        if is_at_future_limit || self.promise.may_refuse_one_in.is_some() || item.epoch < state.epoch {
            return true;
        }
        let has_room = self.log_has_room(item.now_ms);
        if item.epoch > state.epoch {
            // A new epoch starts a new window, so only a full log can justify a refusal.
            return !has_room;
        }
        let is_below_window = match (self.promise.memory, state.accepted) {
            (Memory::Window(size), Some(AcceptedPositions { first, highest })) => {
                // Unless the window starts empty, it may treat everything below the first item as seen.
                let is_before_start = !self.promise.starts_empty && item.position < first;
                is_before_start || highest.saturating_sub(item.position) >= size
            }
            _ => false,
        };
        let was_skipped =
            matches!(state.skipped_through, Some(last_skipped) if item.position <= last_skipped);
        !has_room || is_below_window || was_skipped
    }

    /// Drops the entries that every correct filter has dropped by `now_ms`, and returns whether a new item
    /// must fit. Only a log that refuses items when it is full can lack room.
    fn log_has_room(&mut self, now_ms: u64) -> bool {
        let capacity = match self.promise.memory {
            Memory::Capacity(capacity, Full::Refuses) => capacity,
            _ => return true,
        };
        let future_ms = self.promise.future_ms;
        // An item that was dated into the future stays valid for that much longer.
        let retention_ms = self.promise.lifetime.map_or(u64::MAX, |lifetime| lifetime.ms + future_ms);
        while matches!(self.log.front(), Some(oldest) if now_ms - oldest.offered_ms > retention_ms) {
            self.log.pop_front();
        }
        (self.log.len() as u64) < capacity
    }

    /// Records an offer and its answer.
    pub(crate) fn record(&mut self, sender: u32, item: &Item, is_accepted: bool) {
        if !item.authentic {
            return;
        }
        self.offer_count += 1;
        let offer = self.offer_count;
        let history = self.items.entry(sender, item);
        if matches!(self.promise.memory, Memory::Capacity(_, Full::Forgets)) {
            // Move the item's mark from its previous offer to this one.
            if history.last_offer > 0 {
                self.latest_offers.add(history.last_offer, -1);
            }
            self.latest_offers.add(offer, 1);
        }
        let previous_offer = std::mem::replace(&mut history.last_offer, offer);
        let mut occupies_log = is_accepted;
        match self.promise.lifetime {
            Some(lifetime) if self.promise.renews => {
                if is_accepted || item.now_ms < history.renewed_until_ms {
                    history.renewed_until_ms = item.now_ms + lifetime.ms;
                }
                // A duplicate moves its entry to the end of the log. That includes an expired entry, because
                // the filter may not have dropped it yet.
                if let Ok(index) = self.log.binary_search_by_key(&previous_offer, |entry| entry.offer) {
                    self.log.remove(index);
                    occupies_log = true;
                }
            }
            _ => {}
        }
        if occupies_log {
            self.log.push_back(LogEntry { offer, offered_ms: item.now_ms });
        }
        if is_accepted {
            history.accepted_offer = offer;
            self.senders[sender as usize].record_accepted(item);
        }
    }

    /// Records a restart. A filter that stores only its highest position may then refuse new items up to
    /// `skips` positions above it.
    pub(crate) fn restart(&mut self) {
        if let Some(Kept::Highest { skips }) = self.promise.restart_keeps {
            for state in &mut self.senders {
                let highest = state.accepted.map_or(self.promise.first, |accepted| accepted.highest);
                // The skips of consecutive restarts add up.
                let skips_from = state.skipped_through.unwrap_or(0).max(highest);
                state.skipped_through = Some(skips_from.saturating_add(skips));
            }
        }
    }
}

impl SenderState {
    fn record_accepted(&mut self, item: &Item) {
        if item.epoch > self.epoch {
            *self = Self { epoch: item.epoch, ..Self::default() };
        }
        if item.epoch == self.epoch {
            let accepted = self
                .accepted
                .get_or_insert(AcceptedPositions { first: item.position, highest: item.position });
            accepted.highest = accepted.highest.max(item.position);
        }
    }
}

/// A hash table with linear probing. The standard maps are much slower in unoptimized test builds.
struct ItemTable {
    /// The length is a power of two. A slot is free while its `last_offer` is 0.
    slots: Vec<ItemHistory>,
}

impl ItemTable {
    /// Creates a table that stays less than half full, so that it never has to grow.
    fn new(max_items: usize) -> Self {
        Self { slots: vec![ItemHistory::default(); (max_items * 2 + 1).next_power_of_two()] }
    }

    /// Finds or inserts the entry of an item.
    fn entry(&mut self, sender: u32, item: &Item) -> &mut ItemHistory {
        let index_mask = self.slots.len() - 1;
        let key = ItemKey { sender, epoch: item.epoch, position: item.position };
        // The shifts put the epoch and the sender above most positions.
        let packed_key = item.position ^ (u64::from(item.epoch) << 48) ^ (u64::from(sender) << 36);
        let mut index = hash64(packed_key) as usize & index_mask;
        while self.slots[index].last_offer > 0 && self.slots[index].key != key {
            index = (index + 1) & index_mask;
        }
        self.slots[index].key = key;
        &mut self.slots[index]
    }
}

/// An array of counts, indexed from 1, with updates and prefix sums in logarithmic time.
struct FenwickTree {
    /// Element `i` is the sum of the `lowest_set_bit(i)` counts that end at index `i`.
    partial_sums: Vec<i32>,
}

impl FenwickTree {
    fn add(&mut self, mut index: usize, delta: i32) {
        while index < self.partial_sums.len() {
            self.partial_sums[index] += delta;
            index += lowest_set_bit(index);
        }
    }

    /// The sum of the counts up to and including `index`.
    fn prefix_sum(&self, mut index: usize) -> i32 {
        let mut sum = 0;
        while index > 0 {
            sum += self.partial_sums[index];
            index -= lowest_set_bit(index);
        }
        sum
    }
}

const fn lowest_set_bit(value: usize) -> usize {
    value & value.wrapping_neg()
}
