//! How large the faults and bursts of the measured time really were, and whether that is less than planned.

use crate::outcome::measurements::{FaultSizes, Largest, Quantity};
use crate::plan::Adjustment;
use crate::plan::generator::adjust::DELAY_ENDS_WITH_PERIOD;
use crate::words::{counted, time};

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

impl FaultSizes {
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
