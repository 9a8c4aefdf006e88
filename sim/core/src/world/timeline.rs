//! The event queue. Entries with equal times keep the order in which they were scheduled.
//!
//! Time never goes back, which allows a radix heap (Ahuja, Mehlhorn, Orlin and Tarjan 1990). Bucket `i` holds
//! the entries for which `i` is the highest bit in which their time differs from the current time.
//! The lowest non-empty bucket therefore holds the earliest entry. When time advances to that entry, the rest
//! of its bucket moves to lower buckets.
//!
//! Entries are small. A [`SlotKey`] in an entry identifies its details, which the world stores elsewhere.

use super::completions::SlotKey;
use super::network::FrameHandle;
use crate::units::{NodeId, SimTime};
use std::collections::VecDeque;

/// Something that is scheduled to happen at a simulated time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QueueEntry {
    /// A disk operation completes.
    Disk(SlotKey),
    /// A timer on a node's monotonic clock expires, or a simulated computation ends.
    Timer(SlotKey),
    /// A frame reaches the receiver's transport.
    Deliver {
        /// The receiver.
        to: NodeId,
        /// The frame.
        frame: FrameHandle,
    },
    /// A node checks whether it has noticed that a connection closed.
    Notice {
        /// The node.
        node: NodeId,
        /// The slot that describes the closed connection.
        key: SlotKey,
    },
    /// Something that the protection scheduled.
    Own {
        /// The node whose pause delays it, if any.
        node: Option<NodeId>,
        /// The protection's own identifier for it.
        number: u32,
    },
    /// An action of the plan: for a burst, its `ordinal`-th message.
    Act {
        /// Its index in the plan.
        index: u32,
        /// Which message of a burst.
        ordinal: u32,
    },
    /// The fault at this index in the plan begins.
    FaultBegin(u32),
    /// The fault at this index in the plan ends.
    FaultEnd(u32),
    /// The node boots.
    Boot(NodeId),
    /// The node's clock, which was wrong at boot, is corrected.
    CorrectClock(NodeId),
    /// Every fault ends.
    Quiesce,
    /// The run ends.
    End,
    /// The visits of `recovery/rest` begin, or time out.
    Visit,
    /// The retries of `recovery/delivers` take their next step.
    Retry,
    Sabotage(NodeId),
    /// The next probe of the series at this index is due.
    Probe(u32),
}

impl QueueEntry {
    /// Describes the entry, as the cause of events that occur outside any task.
    pub const fn description(&self) -> &'static str {
        match self {
            Self::Disk(_) => "the disk answers",
            Self::Timer(_) => "a sleep or a computation ends",
            Self::Deliver { .. } => "a frame arrives",
            Self::Notice { .. } => "a node notices a closed connection",
            Self::Own { .. } => "the protection does what it scheduled",
            Self::Act { .. } => "the workload or an attacker acts",
            Self::FaultBegin(_) => "a fault begins",
            Self::FaultEnd(_) => "a fault ends",
            Self::Boot(_) => "a node boots",
            Self::CorrectClock(_) => "a clock is corrected",
            Self::Quiesce => "all faults end",
            Self::End => "the run ends",
            Self::Retry => "an unserved route is retried",
            Self::Sabotage(_) => "a saboteur stops serving",
            Self::Visit => "a new sender visits each node",
            Self::Probe(_) => "a probe tests whether a sender has recovered",
        }
    }
}

/// Entries are moved more often than anything else in a run, so they must stay small.
const _: () = assert!(size_of::<(SimTime, QueueEntry)>() == 24);

/// The event queue and the current time.
#[derive(Debug)]
pub struct Timeline {
    now: SimTime,
    /// The entries that are due now.
    due_now: VecDeque<QueueEntry>,
    /// Later entries in scheduling order, bucketed by the highest bit in which their time differs from `now`.
    buckets: [Vec<(SimTime, QueueEntry)>; 64],
    /// One bit for each non-empty bucket.
    occupied_buckets: u64,
    /// When the last disk operation, computation or frame that has been scheduled ends.
    hardware_busy_until: SimTime,
}

impl Default for Timeline {
    fn default() -> Self {
        Self {
            now: SimTime(0),
            due_now: VecDeque::new(),
            buckets: [const { Vec::new() }; 64],
            occupied_buckets: 0,
            hardware_busy_until: SimTime(0),
        }
    }
}

impl Timeline {
    /// True simulated time.
    pub fn now(&self) -> SimTime {
        self.now
    }

    /// Schedules an entry. A time in the past means now.
    pub fn schedule(&mut self, at: SimTime, entry: QueueEntry) {
        if matches!(entry, QueueEntry::Disk(_) | QueueEntry::Deliver { .. }) {
            self.occupy_hardware(at);
        }
        self.insert(at.max(self.now), entry);
    }

    pub fn occupy_hardware(&mut self, until: SimTime) {
        self.hardware_busy_until = self.hardware_busy_until.max(until);
    }

    pub fn is_hardware_busy(&self) -> bool {
        self.now <= self.hardware_busy_until
    }

    /// Whether another entry is due now.
    pub fn is_due(&self) -> bool {
        !self.due_now.is_empty()
    }

    /// Removes the next entry and advances time to it.
    pub fn pop(&mut self) -> Option<QueueEntry> {
        if !self.due_now.is_empty() || self.occupied_buckets == 0 {
            return self.due_now.pop_front();
        }
        // The next entry is in the lowest non-empty bucket.
        let lowest = self.occupied_buckets.trailing_zeros() as usize;
        self.occupied_buckets &= !(1 << lowest);
        // A bucket with a single entry needs no redistribution.
        if let [(at, entry)] = self.buckets[lowest][..] {
            self.buckets[lowest].clear();
            self.set_now(at);
            return Some(entry);
        }
        self.advance_to_bucket(lowest);
        self.due_now.pop_front()
    }

    /// Advances time to the earliest entry of a bucket, and redistributes its entries to lower buckets.
    fn advance_to_bucket(&mut self, lowest: usize) {
        let mut entries = std::mem::take(&mut self.buckets[lowest]);
        self.set_now(entries.iter().map(|(at, _)| *at).min().expect("the bucket is not empty"));
        entries.drain(..).for_each(|(at, entry)| self.insert(at, entry));
        // Reuse the allocation.
        self.buckets[lowest] = entries;
    }

    fn set_now(&mut self, at: SimTime) {
        assert!(at > self.now, "time never goes back");
        self.now = at;
    }

    fn insert(&mut self, at: SimTime, entry: QueueEntry) {
        let differing_bits = at.0 ^ self.now.0;
        // The logarithm is the index of the highest set bit, and is `None` if the times are equal.
        let Some(bucket) = differing_bits.checked_ilog2() else {
            self.due_now.push_back(entry);
            return;
        };
        self.occupied_buckets |= 1 << bucket;
        self.buckets[bucket as usize].push((at, entry));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn simultaneous_entries_keep_their_scheduling_order() {
        let mut timeline = Timeline::default();
        timeline.schedule(SimTime(5), QueueEntry::Quiesce);
        timeline.schedule(SimTime(5), QueueEntry::End);
        timeline.schedule(SimTime(1), QueueEntry::Boot(NodeId(1)));
        assert_eq!(timeline.pop(), Some(QueueEntry::Boot(NodeId(1))));
        assert_eq!(timeline.pop(), Some(QueueEntry::Quiesce));
        // An entry in the past is due now, after the one that is already waiting.
        timeline.schedule(SimTime(0), QueueEntry::Boot(NodeId(2)));
        assert_eq!(timeline.pop(), Some(QueueEntry::End));
        assert_eq!(timeline.now(), SimTime(5));
        assert_eq!(timeline.pop(), Some(QueueEntry::Boot(NodeId(2))));
    }

    proptest::proptest! {
        #[test]
        fn entries_are_ordered_by_time_and_then_by_scheduling(
            steps in proptest::collection::vec((0_u64..2_000, 0_u32..40, 0..3_u8), 1..200),
        ) {
            let mut timeline = Timeline::default();
            let mut expected = std::collections::BTreeMap::new();
            // Each step schedules one entry and pops some. The shift spreads the delays over many buckets.
            for ((delay_ns, shift, pops), order) in steps.into_iter().zip(0_u32..) {
                let at = timeline.now().plus_ns(delay_ns << shift);
                // `FaultEnd` is used only because it can carry the scheduling order.
                timeline.schedule(at, QueueEntry::FaultEnd(order));
                expected.insert((at, order), QueueEntry::FaultEnd(order));
                for _ in 0..pops {
                    let next = expected.pop_first();
                    proptest::prop_assert_eq!(timeline.pop(), next.map(|(_, entry)| entry));
                    proptest::prop_assert_eq!(timeline.now(), next.map_or(timeline.now(), |((at, _), _)| at));
                }
            }
        }
    }
}
