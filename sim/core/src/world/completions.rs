//! Slots for results that tasks wait for, such as those of disk operations and timers. A *slot* here works
//! like a one-shot channel, and is unrelated to the connection slots of streams.
//!
//! A task opens a slot and waits. The world fills the slot, at most once, which wakes the task. The slot is
//! freed when the task takes the value or its node crashes. Indices are reused, so each key also has a
//! generation, and a stale key matches nothing.

use super::slab::Slab;
use std::task::Waker;

/// Identifies one use of a slot.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct SlotKey {
    index: u32,
    generation: u32,
}

#[derive(Debug)]
struct Slot<M, T> {
    generation: u32,
    meta: M,
    waker: Option<Waker>,
    value: Option<T>,
}

/// A set of slots. Each has metadata of type `M` that describes what it waits for, and holds a `T` once
/// filled.
#[derive(Debug)]
pub struct Slots<M, T> {
    slots: Slab<Slot<M, T>>,
    last_generation: u32,
}

impl<M, T> Default for Slots<M, T> {
    fn default() -> Self {
        Self { slots: Slab::new(), last_generation: 0 }
    }
}

impl<M, T> Slots<M, T> {
    /// Opens an empty slot.
    pub fn open(&mut self, meta: M) -> SlotKey {
        self.last_generation = self.last_generation.wrapping_add(1);
        let generation = self.last_generation;
        let index = self.slots.insert(Slot { generation, meta, waker: None, value: None });
        SlotKey { index, generation }
    }

    fn slot_mut(&mut self, key: SlotKey) -> Option<&mut Slot<M, T>> {
        self.slots.get_mut(key.index).filter(|slot| slot.generation == key.generation)
    }

    fn slot(&self, key: SlotKey) -> Option<&Slot<M, T>> {
        self.slots.get(key.index).filter(|slot| slot.generation == key.generation)
    }

    /// The slot's metadata, or `None` if it has been freed.
    pub fn meta(&self, key: SlotKey) -> Option<&M> {
        self.slot(key).map(|slot| &slot.meta)
    }

    pub fn meta_mut(&mut self, key: SlotKey) -> Option<&mut M> {
        self.slot_mut(key).map(|slot| &mut slot.meta)
    }

    /// The slot's metadata, or `None` if it has been filled or freed.
    pub fn meta_if_waiting(&self, key: SlotKey) -> Option<&M> {
        self.slot(key).filter(|slot| slot.value.is_none()).map(|slot| &slot.meta)
    }

    /// Whether the slot is open and not filled.
    pub fn is_waiting(&self, key: SlotKey) -> bool {
        self.meta_if_waiting(key).is_some()
    }

    /// Fills a slot and wakes its task. Does nothing if the slot has been freed.
    pub fn fill(&mut self, key: SlotKey, value: T) {
        if let Some(slot) = self.slot_mut(key) {
            assert!(slot.value.is_none(), "a slot is filled once");
            slot.value = Some(value);
            if let Some(waker) = slot.waker.take() {
                waker.wake();
            }
        }
    }

    /// Takes the value of a filled slot and frees it. Otherwise registers `waker` and returns `None`. A freed
    /// slot never completes.
    pub fn take_or_wait(&mut self, key: SlotKey, waker: &Waker) -> Option<T> {
        let slot = self.slot_mut(key)?;
        if let Some(value) = slot.value.take() {
            self.free(key);
            return Some(value);
        }
        match &mut slot.waker {
            Some(registered) if registered.will_wake(waker) => {}
            registered => *registered = Some(waker.clone()),
        }
        None
    }

    /// Frees a slot and returns its metadata, or `None` if it was already free.
    pub fn free(&mut self, key: SlotKey) -> Option<M> {
        // A stale key must not free the slot that now has its index.
        self.slot_mut(key)?;
        Some(self.slots.remove(key.index).meta)
    }

    /// The keys of the open slots whose metadata matches `predicate`, in index order.
    pub fn keys(&self, predicate: impl Fn(&M) -> bool) -> Vec<SlotKey> {
        self.open_slots().filter(|(_, meta)| predicate(meta)).map(|(key, _)| key).collect()
    }

    /// The key and metadata of every open slot, in index order.
    pub fn open_slots(&self) -> impl Iterator<Item = (SlotKey, &M)> {
        let key = |index, slot: &Slot<M, T>| SlotKey { index, generation: slot.generation };
        self.slots.iter().map(move |(index, slot)| (key(index, slot), &slot.meta))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stale_key_does_not_fill_a_reused_slot() {
        const STALE_VALUE: u8 = 9;
        const VALUE: u8 = 7;
        let mut slots: Slots<u8, u8> = Slots::default();
        let stale_key = slots.open(1);
        slots.free(stale_key);
        // The new slot takes the index that was just freed.
        let key = slots.open(2);
        slots.fill(stale_key, STALE_VALUE);
        assert_eq!(slots.take_or_wait(key, Waker::noop()), None);
        slots.fill(key, VALUE);
        assert_eq!(slots.take_or_wait(key, Waker::noop()), Some(VALUE));
        assert_eq!(slots.open_slots().count(), 0);
    }
}
