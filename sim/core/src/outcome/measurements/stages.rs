//! The stages at which a message waits, and the time that messages spend in each.

use super::add_each;

/// A part of a message's latency. At any moment, a message is in exactly one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// Until the sender hands it to its transport.
    Sender,
    /// In a lane of streams, while the link is idle.
    FlowControl,
    /// Behind other frames that the link is transmitting.
    LinkQueue,
    Link,
    /// At its receiver or a relay, while a core is busy.
    Processor,
    /// In a batch that is not durable yet, or at a node of which only the disk is busy.
    Disk,
    Mail,
    /// From its first frame until the copy that follows a failure.
    Retry,
    Other,
}

impl Stage {
    pub const COUNT: usize = 9;

    /// In the order of the variants.
    pub const NAMES: [&str; Self::COUNT] =
        ["sender", "flow control", "link queue", "link", "processor", "disk", "mail", "retry", "other"];

    /// The column of each in `messages.csv`.
    pub fn columns() -> [String; Self::COUNT] {
        Self::NAMES.map(|name| format!("{}_us", name.replace(' ', "_")))
    }
}

/// The nanoseconds in each [`Stage`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StageTimes(pub [u64; Stage::COUNT]);

impl StageTimes {
    pub fn iter(self) -> impl Iterator<Item = (&'static str, u64)> {
        Stage::NAMES.into_iter().zip(self.0)
    }

    pub fn total_ns(&self) -> u64 {
        self.0.iter().copied().fold(0, u64::saturating_add)
    }

    /// The times in microseconds. Each carries its remainder to the next, so that they add up to the rounded total.
    pub fn as_us(self) -> [u64; Stage::COUNT] {
        let mut remainder_ns = 0;
        self.0.map(|ns| {
            let ns = ns + remainder_ns;
            remainder_ns = ns % 1_000;
            ns / 1_000
        })
    }

    pub(crate) const fn add(&mut self, stage: Stage, ns: u64) {
        self.0[stage as usize] += ns;
    }
}

/// The mean stages of two groups of the delivered messages of the measurement window. Over several seeds, each seed
/// selects its own.
#[derive(Clone, Copy, Debug)]
pub struct TimeSpent {
    /// The messages between p40 and p60.
    pub typical: StageTimes,
    /// The slowest 1 %, or the slowest message.
    pub slowest: StageTimes,
}

impl TimeSpent {
    /// Stands for a class, and holds the messages of all.
    pub const ALL_CLASSES: &str = "all-classes";
}

/// The sums from which [`TimeSpent`] is computed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct StageTotals {
    pub typical: GroupTotal,
    pub slowest: GroupTotal,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct GroupTotal {
    pub messages: u64,
    pub us: [u64; Stage::COUNT],
}

impl StageTotals {
    pub fn add(&mut self, other: &Self) {
        for (total, other) in [(&mut self.typical, other.typical), (&mut self.slowest, other.slowest)] {
            total.messages += other.messages;
            add_each(&mut total.us, &other.us);
        }
    }

    pub fn means(&self) -> Option<TimeSpent> {
        Some(TimeSpent { typical: self.typical.means()?, slowest: self.slowest.means()? })
    }
}

impl GroupTotal {
    fn means(&self) -> Option<StageTimes> {
        let mean_ns = |us| u64::try_from(u128::from(us) * 1_000 / u128::from(self.messages));
        (self.messages > 0).then(|| StageTimes(self.us.map(|us| mean_ns(us).unwrap_or(u64::MAX))))
    }
}
