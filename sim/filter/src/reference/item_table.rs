//! What the reference model remembers about each item. Offers are numbered from 1.

use crate::Item;
use crate::item::hash64;

/// What an item has in common with its duplicates.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct ItemKey {
    sender: u32,
    epoch: u32,
    position: u64,
}

/// The history of one item and its duplicates.
#[derive(Clone, Copy, Default)]
pub(super) struct ItemHistory {
    key: ItemKey,
    /// The number of its latest offer, or 0 if it was never offered.
    pub last_offer: usize,
    /// The number of its latest accepted offer, or 0 if it was never accepted.
    pub accepted_offer: usize,
    /// If the promise lets a duplicate renew its entry, duplicates must be refused before this time.
    pub renewed_until_ms: u64,
}

/// A hash table with linear probing. The standard maps are much slower in unoptimized test builds.
pub(super) struct ItemTable {
    /// The length is a power of two. A slot is free while its `last_offer` is 0.
    slots: Vec<ItemHistory>,
}

impl ItemTable {
    /// Creates a table that stays less than half full, so that it never has to grow.
    pub(super) fn new(max_items: usize) -> Self {
        Self { slots: vec![ItemHistory::default(); (max_items * 2 + 1).next_power_of_two()] }
    }

    /// Finds or inserts the entry of an item.
    pub(super) fn entry(&mut self, sender: u32, item: &Item) -> &mut ItemHistory {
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
