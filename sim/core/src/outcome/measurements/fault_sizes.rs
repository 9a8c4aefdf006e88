//! The planned and the real sizes of the faults and bursts of the measured time.

use crate::sorted::SortedMap;

/// Something about a fault or burst that has a size. Stored results use these numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Quantity {
    Downtime = 0,
    Delay = 1,
    DelayPeriod = 2,
    Partition = 3,
    OtherLinkFault = 4,
    DiskFault = 5,
    ClockFault = 6,
    OtherFault = 7,
    ClockStep = 8,
    ClockDifference = 9,
    BurstMessages = 10,
    BurstLength = 11,
    FloodMessages = 12,
}

/// The largest planned and real values of a quantity, in microseconds or messages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Largest {
    pub planned: u64,
    pub real: u64,
}

/// The sizes in one or more runs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FaultSizes(pub(crate) SortedMap<Quantity, Largest>);

impl FaultSizes {
    pub(crate) fn plan(&mut self, quantity: Quantity, size: u64) {
        let largest = self.0.entry(quantity).or_default();
        largest.planned = largest.planned.max(size);
    }

    pub(crate) fn observe(&mut self, quantity: Quantity, size: u64) {
        let largest = self.0.entry(quantity).or_default();
        largest.real = largest.real.max(size);
    }

    pub(crate) fn add(&mut self, other: &Self) {
        for (quantity, largest) in other.0.iter() {
            self.plan(*quantity, largest.planned);
            self.observe(*quantity, largest.real);
        }
    }
}
