//! The reference model, which derives the answer that a filter must give from its promise and from the
//! earlier calls.
//!
//! An *offer* is one call of the filter with one item. For each offer, the caller asks
//! [`Reference::expected`] for the required answer, calls the filter, and passes the actual answer to
//! [`Reference::record`]. If correct filters can differ, the model allows either answer.
//!
//! An item is authentic if its signature is valid.
//!
//! A filter remembers items either in a *window* of recent positions, or in a *log* of individual items. A
//! log with a capacity either forgets old items or refuses new ones when it is full. A promise can also state
//! that a duplicate *renews* its item, which the filter must then remember for another lifetime.

mod fenwick_tree;
mod item_table;

use crate::Item;
use crate::promise::{Full, Kept, Lifetime, Memory, Promise};
use fenwick_tree::FenwickTree;
use item_table::{ItemHistory, ItemTable};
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
    /// One mark for each offer: 1 if it is the latest offer of its item, and otherwise 0. The sum over all
    /// offers after a given one therefore counts their distinct items. It is maintained only for a log that
    /// forgets.
    latest_offers: FenwickTree,
    /// The number of authentic offers so far. They are numbered from 1, so an offer number of 0 means none.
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

impl<'a> Reference<'a> {
    pub(crate) fn new(promise: &'a Promise, max_offers: usize) -> Self {
        Self {
            promise,
            items: ItemTable::new(max_offers),
            latest_offers: FenwickTree::new(max_offers),
            offer_count: 0,
            log: VecDeque::new(),
            senders: vec![SenderState::default(); promise.senders as usize],
        }
    }

    /// Whether the promise covers this item now. If not, it must not be offered, because no answer is
    /// defined.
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
        if !was_accepted {
            return if self.may_refuse_new(sender, item) { Expected::Either } else { Expected::Accepted };
        }
        if self.may_have_evicted(accepted_offer, last_offer) {
            return Expected::Either;
        }
        Expected::Refused(Reason::Duplicate)
    }

    /// Whether the filter is a log that forgets, and enough other items have followed an accepted item to
    /// evict it.
    fn may_have_evicted(&self, accepted_offer: usize, last_offer: usize) -> bool {
        match self.promise.memory {
            Memory::Capacity(capacity, Full::Forgets) => {
                self.other_items_since(accepted_offer, last_offer) >= capacity
            }
            _ => false,
        }
    }

    /// The number of other distinct items offered since an item was accepted. Refused offers count too.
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
        !has_room || state.is_below_window(self.promise, item.position) || state.was_skipped(item.position)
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
        if let (true, Some(lifetime)) = (self.promise.renews, self.promise.lifetime) {
            if is_accepted || item.now_ms < history.renewed_until_ms {
                history.renewed_until_ms = item.now_ms + lifetime.ms;
            }
            // A duplicate moves its entry to the end of the log. That includes an expired entry, because the
            // filter may not have dropped it yet.
            if let Ok(index) = self.log.binary_search_by_key(&previous_offer, |entry| entry.offer) {
                self.log.remove(index);
                occupies_log = true;
            }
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
    /// Whether the filter has a window that need not cover `position`.
    fn is_below_window(&self, promise: &Promise, position: u64) -> bool {
        match (promise.memory, self.accepted) {
            (Memory::Window(size), Some(AcceptedPositions { first, highest })) => {
                // Unless the window starts empty, it may treat everything below the first item as seen.
                let is_before_start = !promise.starts_empty && position < first;
                is_before_start || highest.saturating_sub(position) >= size
            }
            _ => false,
        }
    }

    /// Whether a restart allows the filter to refuse `position`.
    fn was_skipped(&self, position: u64) -> bool {
        matches!(self.skipped_through, Some(last_skipped) if position <= last_skipped)
    }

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
