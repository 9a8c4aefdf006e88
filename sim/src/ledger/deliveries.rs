//! Delivery accounting for all protections: each message of the workload has exactly one [`DeliveryStatus`].
//!
//! A message can have several copies, such as retries and duplicates. It is dispatched if any copy was.
//! Otherwise its cause of loss is the one with the highest [`LossCause::strength`] among its copies.

use super::loss::LossCause;
use crate::units::{ActionId, MessageId};
use indexmap::IndexMap;
use rustc_hash::FxBuildHasher;
use std::collections::BTreeMap;

/// The name under which held messages are listed among the losses.
pub const STILL_HELD: &str = "still-held";

/// The result of a message if the run ended now.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum DeliveryStatus {
    /// The workload has not offered it.
    #[default]
    NotIntended,
    /// Dispatched at least once.
    Dispatched,
    /// Another node stores it for its receiver.
    #[cfg_attr(not(feature = "streams"), expect(dead_code, reason = "only streams holds messages"))]
    Held,
    /// Lost for this cause.
    Lost(LossCause),
    /// Still in flight, or gone without a known cause.
    Unexplained,
}

impl DeliveryStatus {
    /// Records that a copy was dispatched. Returns whether it was the first.
    pub(crate) fn dispatch(&mut self) -> bool {
        let previous = std::mem::replace(self, Self::Dispatched);
        previous != Self::Dispatched
    }

    /// Records that a copy was lost. Of two equally strong causes, the earlier one counts.
    pub(crate) fn lose(&mut self, cause: LossCause) {
        match *self {
            Self::Dispatched => {}
            Self::Lost(earlier) if earlier.strength() >= cause.strength() => {}
            _ => *self = Self::Lost(cause),
        }
    }
}

/// Returns the number of dispatched messages, and the number of all other offered messages by cause.
pub(crate) fn tally(statuses: impl Iterator<Item = DeliveryStatus>) -> (u64, BTreeMap<&'static str, u64>) {
    let mut dispatched = 0;
    let mut losses = BTreeMap::new();
    for status in statuses {
        match status {
            DeliveryStatus::NotIntended => {}
            DeliveryStatus::Dispatched => dispatched += 1,
            DeliveryStatus::Held => *losses.entry(STILL_HELD).or_default() += 1,
            DeliveryStatus::Lost(cause) => *losses.entry(cause.id()).or_default() += 1,
            DeliveryStatus::Unexplained => *losses.entry("unexplained").or_default() += 1,
        }
    }
    (dispatched, losses)
}

/// A value for each message. A message is identified by the plan's action that sends it, and by its *ordinal*
/// within that action. Ordinals count from zero, so the values are stored densely.
#[derive(Clone, Debug, Default)]
pub(crate) struct PerMessage<T> {
    /// Each vector is indexed by the message's ordinal.
    by_action: IndexMap<ActionId, Vec<T>, FxBuildHasher>,
}

impl<T: Default> PerMessage<T> {
    /// Returns a message's value, after adding defaults for it and the earlier messages of its action if needed.
    pub fn entry(&mut self, message: MessageId) -> &mut T {
        let values = self.by_action.entry(message.action).or_default();
        let index = message.ordinal as usize;
        if values.len() <= index {
            values.resize_with(index + 1, T::default);
        }
        &mut values[index]
    }

    #[cfg(feature = "streams")]
    #[inline]
    pub fn get(&self, message: MessageId) -> Option<&T> {
        self.by_action.get(&message.action)?.get(message.ordinal as usize)
    }

    #[inline]
    pub fn get_mut(&mut self, message: MessageId) -> Option<&mut T> {
        self.by_action.get_mut(&message.action)?.get_mut(message.ordinal as usize)
    }

    /// Iterates over all values. Actions come in the order in which they were added.
    pub fn iter(&self) -> impl Iterator<Item = (MessageId, &T)> {
        self.by_action.iter().flat_map(|(&action, values)| {
            (0..).zip(values).map(move |(ordinal, value)| (MessageId { action, ordinal }, value))
        })
    }
}
