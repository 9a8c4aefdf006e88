//! What the invariants know of the delivery of a message. They share no state with the metrics.
//!
//! A message can have several copies, such as retries and duplicates. It is dispatched if any copy was.
//! Otherwise its cause of loss is the one with the highest [`LossCause::strength`] among its copies.

use groundhog_core::ledger::loss::LossCause;

/// The result of a message if the run ended now.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum DeliveryStatus {
    /// The workload has not offered it.
    #[default]
    NotIntended,
    /// Dispatched at least once.
    Dispatched,
    /// Another node stores it for its receiver.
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

/// A [`DeliveryStatus`] in 2 bytes instead of 32, as its index in a [`StatusTable`].
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct StatusIndex(u16);

/// The distinct statuses of one run.
#[derive(Clone, Debug)]
pub(crate) struct StatusTable(Vec<DeliveryStatus>);

impl Default for StatusTable {
    fn default() -> Self {
        Self(vec![DeliveryStatus::default()])
    }
}

impl StatusTable {
    pub fn get(&self, index: StatusIndex) -> DeliveryStatus {
        self.0[usize::from(index.0)]
    }

    /// Applies `change` to the status that `index` stands for.
    pub fn update<T>(&mut self, index: &mut StatusIndex, change: impl FnOnce(&mut DeliveryStatus) -> T) -> T {
        let mut status = self.get(*index);
        let result = change(&mut status);
        let position = self.0.iter().position(|known| *known == status).unwrap_or_else(|| {
            self.0.push(status);
            self.0.len() - 1
        });
        index.0 = u16::try_from(position).expect("a protection has few causes of loss");
        result
    }
}
