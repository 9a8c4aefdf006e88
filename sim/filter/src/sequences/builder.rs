//! Turns positions into the steps of a sequence. The caller sets the builder's sender, epoch and clock, which
//! apply to the items that it offers next.

use crate::Item;
use crate::promise::{Memory, Promise};
use crate::run::Step;
use std::collections::BTreeMap;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Signature {
    Authentic,
    Forged,
}

/// Builds a test sequence for a filter, whose declared behaviour is its `Promise`.
/// In the sequence, duplicates keep their timestamps and time never goes backwards.
pub(super) struct SequenceBuilder<'a> {
    promise: &'a Promise,
    pub steps: Vec<Step>,
    pub sender: u32,
    pub epoch: u32,
    /// Whether each item is preceded by forgeries.
    pub adds_forgeries: bool,
    /// The time that a new item spends in flight.
    pub delay_ms: u64,
    /// How far the sender's clock is ahead.
    pub skew_ms: u64,
    pub now_ms: u64,
    /// The timestamp of each item so far, by epoch and position.
    issued_ms: BTreeMap<(u32, u64), u64>,
}

impl<'a> SequenceBuilder<'a> {
    pub(super) fn new(promise: &'a Promise) -> Self {
        let now_ms = promise.start_ms();
        let issued_ms = BTreeMap::new();
        Self {
            promise,
            steps: Vec::new(),
            sender: 0,
            epoch: 0,
            adds_forgeries: false,
            delay_ms: 0,
            skew_ms: 0,
            now_ms,
            issued_ms,
        }
    }

    /// Offers the items at these positions.
    pub(super) fn offer_all(&mut self, positions: &[u64]) {
        let (Memory::Window(size) | Memory::Capacity(size, _)) = self.promise.memory;
        for position in positions {
            if self.adds_forgeries {
                // A forgery must change no state. If the filter remembered one of these, far ahead or with
                // the same number, it could refuse the authentic item.
                self.offer(position.saturating_add(size), Signature::Forged);
                self.offer(*position, Signature::Forged);
            }
            self.offer(*position, Signature::Authentic);
        }
    }

    /// Offers the item at this position if the position is valid.
    pub(super) fn offer(&mut self, position: u64, signature: Signature) {
        if !self.promise.is_valid_position(position) {
            return;
        }
        let authentic = signature == Signature::Authentic;
        let mut item = Item { epoch: self.epoch, authentic, ..self.promise.item(position) };
        if self.promise.lifetime.is_some() {
            item.now_ms = self.now_ms;
            let issued_ms = self.issued_ms.entry((self.epoch, position));
            item.issued_ms = *issued_ms.or_insert(self.now_ms + self.skew_ms - self.delay_ms);
        }
        self.steps.push(Step::Offer { sender: self.sender, item });
    }
}

/// Rounds `value` down to a multiple of `unit`.
pub(super) const fn round_down(value: u64, unit: u64) -> u64 {
    value / unit * unit
}
