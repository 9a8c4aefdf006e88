//! How large the faults and bursts of the measured time really were, and whether that is less than planned.

use crate::plan::Adjustment;
use crate::plan::generator::adjust::DELAY_ENDS_WITH_PERIOD;
use crate::sorted::SortedMap;
use crate::words::{counted, time};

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

/// Each quantity, with the words that precede its size.
pub(crate) const QUANTITIES: [(Quantity, &str); 13] = [
    (Quantity::Downtime, "downtime of"),
    (Quantity::Delay, "added delay of"),
    (Quantity::DelayPeriod, "period of delay lasting"),
    (Quantity::Partition, "partition lasting"),
    (Quantity::OtherLinkFault, "link fault lasting"),
    (Quantity::DiskFault, "disk fault lasting"),
    (Quantity::ClockFault, "clock fault lasting"),
    (Quantity::OtherFault, "handler or processor fault lasting"),
    (Quantity::ClockStep, "clock step of"),
    (Quantity::ClockDifference, "clock difference of"),
    (Quantity::BurstMessages, "burst of"),
    (Quantity::BurstLength, "burst lasting"),
    (Quantity::FloodMessages, "floods with a total of"),
];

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
    pub(super) fn plan(&mut self, quantity: Quantity, size: u64) {
        let largest = self.0.entry(quantity).or_default();
        largest.planned = largest.planned.max(size);
    }

    pub(super) fn observe(&mut self, quantity: Quantity, size: u64) {
        let largest = self.0.entry(quantity).or_default();
        largest.real = largest.real.max(size);
    }

    pub(crate) fn add(&mut self, other: &Self) {
        for (quantity, largest) in other.0.iter() {
            self.plan(*quantity, largest.planned);
            self.observe(*quantity, largest.real);
        }
    }

    /// The sizes of the faults and bursts that met the traffic.
    pub fn observed(&self) -> Vec<FaultSize> {
        let observed = QUANTITIES.into_iter().filter_map(|(quantity, label)| {
            let largest = *self.0.get(&quantity).filter(|largest| largest.real > 0)?;
            Some(FaultSize { quantity, label, largest })
        });
        observed.collect()
    }
}

/// The largest value that one quantity, such as the downtime, had in the measured time of any seed.
#[derive(Clone, Copy, Debug)]
pub struct FaultSize {
    quantity: Quantity,
    label: &'static str,
    largest: Largest,
}

impl FaultSize {
    /// A phrase such as `downtime of 480 ms`.
    pub fn describe(&self) -> String {
        let size = match self.quantity {
            Quantity::BurstMessages | Quantity::FloodMessages => counted(self.largest.real, "message"),
            _ => time(self.largest.real),
        };
        format!("{} {size}", self.label)
    }

    /// The planned and the real size in the unit of their key, if the real one is smaller.
    pub fn shortfall(&self) -> Option<Adjustment> {
        const OUTLASTS_TRAFFIC: &str = "the measured time ends first; raise traffic.duration_ms";
        // Each row is a key, its unit as a multiple of the stored one, and a remedy. If several keys can set a
        // size, the row has the field of the plan instead.
        let (key, unit, remedy) = match self.quantity {
            Quantity::Downtime => ("faults.down_us", 1, OUTLASTS_TRAFFIC),
            Quantity::Delay => ("network.delay_us", 1, DELAY_ENDS_WITH_PERIOD),
            Quantity::ClockStep => ("clocks.step_ms", 1_000, "another clock error cancels a part of it"),
            Quantity::ClockDifference => (
                "clocks.offset_ms",
                1_000,
                "the other clock is wrong in the same direction; set clocks.target",
            ),
            Quantity::BurstMessages | Quantity::FloodMessages => ("actions.count", 1, OUTLASTS_TRAFFIC),
            // A period lasts as long as its plan specifies.
            _ => return None,
        };
        let [planned, real] =
            [self.largest.planned, self.largest.real].map(|size| (size / unit).cast_signed());
        (real < planned).then(|| Adjustment::new(key, planned, Some(real), remedy))
    }
}
