//! The messages and the limits of each hub.

use crate::figures::LimitUse;
use crate::units::NodeId;
use std::collections::BTreeMap;
use std::fmt;

/// The node under which a message is counted. A message between two hubs is counted under both.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum End {
    FromHub(u16),
    ToHub(u16),
    /// Neither end is a hub.
    ToNode(u16),
}

impl fmt::Display for End {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::FromHub(hub) => write!(formatter, "from hub-{hub}"),
            Self::ToHub(hub) => write!(formatter, "to hub-{hub}"),
            Self::ToNode(node) => write!(formatter, "to {}", NodeId(*node)),
        }
    }
}

/// The messages of one class at one [`End`], in the measured time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ClassLoad {
    /// The deliveries inside that time, whenever their messages were offered.
    pub completed: u64,
    /// The messages that were offered in it and arrived at any time, and the sum of their latencies.
    pub delivered: u64,
    pub latency_us: u64,
    pub undelivered: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeLoads {
    pub messages: BTreeMap<(End, &'static str), ClassLoad>,
    /// By hub and gauge.
    pub(crate) peaks: BTreeMap<(u16, &'static str), LimitUse>,
}

impl NodeLoads {
    pub(super) fn add(&mut self, other: Self) {
        for (key, load) in other.messages {
            let total = self.messages.entry(key).or_default();
            total.completed += load.completed;
            total.delivered += load.delivered;
            total.latency_us += load.latency_us;
            total.undelivered += load.undelivered;
        }
        for (key, used) in other.peaks {
            self.peaks.entry(key).or_insert(used).keep_fuller(used);
        }
    }

    /// The gauge of a hub that came closest to its limit, or the first of several.
    pub fn fullest(&self, hub: u16) -> Option<(&'static str, LimitUse)> {
        let gauges = self.peaks.iter().filter(|((owner, _), _)| *owner == hub);
        gauges
            .map(|((_, gauge), used)| (*gauge, *used))
            .min_by(|(_, left), (_, right)| right.cmp_share_used(left))
    }
}
