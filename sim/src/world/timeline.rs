//! The event queue. Entries with equal times keep the order in which they were scheduled.
//!
//! Time never goes back, which allows a radix heap (Ahuja, Mehlhorn, Orlin and Tarjan 1990).

use super::completions::SlotKey;
use super::network::FrameHandle;
use crate::units::{NodeId, SimTime};
use std::collections::VecDeque;

/// What is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Due {
    /// A disk operation completes.
    Disk(SlotKey),
    /// A node-monotonic timer or a charge of processor time ends.
    Timer(SlotKey),
    /// A frame reaches the receiver's transport.
    Deliver {
        /// Who receives.
        to: NodeId,
        /// The frame.
        frame: FrameHandle,
    },
    /// A node may notice that a connection of its has closed.
    Notice {
        /// Which node.
        node: NodeId,
        /// What it does not know yet.
        key: SlotKey,
    },
    /// Something that the protection scheduled.
    Own {
        /// Whose machine does it; `None` where no machine does.
        node: Option<NodeId>,
        /// What, as the protection numbers it.
        number: u32,
    },
    /// An action of the plan: for a burst, its `ordinal`-th message.
    Act {
        /// Its place in the plan.
        index: u32,
        /// Which message of a burst.
        ordinal: u32,
    },
    /// The fault at this place of the plan begins.
    FaultBegin(u32),
    /// The fault at this place of the plan ends.
    FaultEnd(u32),
    /// The node boots.
    Boot(NodeId),
    /// The node's clock, which was wrong at boot, is corrected.
    CorrectClock(NodeId),
    /// Every fault ends.
    Quiesce,
    /// The run ends.
    End,
}

impl Due {
    /// What happens then, for whoever asks why no task was at work.
    pub const fn word(&self) -> &'static str {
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
        }
    }
}

/// What is due moves more often than anything else in a run.
const _: () = assert!(size_of::<(SimTime, Due)>() == 24);

/// The queue, and what time it is.
#[derive(Debug)]
pub struct Timeline {
    now: SimTime,
    /// What is due now.
    due: VecDeque<Due>,
    /// What is due later, in order of scheduling, by the highest bit in which its time differs from now.
    later: [Vec<(SimTime, Due)>; 64],
    /// A bit for each of these places that holds something.
    held: u64,
}

impl Default for Timeline {
    fn default() -> Self {
        Self { now: SimTime(0), due: VecDeque::new(), later: [const { Vec::new() }; 64], held: 0 }
    }
}

impl Timeline {
    /// True simulated time.
    pub fn now(&self) -> SimTime {
        self.now
    }

    /// Schedules; never in the past.
    pub fn at(&mut self, at: SimTime, due: Due) {
        self.put(at.max(self.now), due);
    }

    /// Whether more is due now.
    pub fn is_due(&self) -> bool {
        !self.due.is_empty()
    }

    /// Takes the next thing and moves time to it.
    pub fn pop(&mut self) -> Option<Due> {
        if !self.due.is_empty() || self.held == 0 {
            return self.due.pop_front();
        }
        // What is due next lies in the lowest place that holds something.
        let lowest = self.held.trailing_zeros() as usize;
        self.held &= self.held - 1;
        if let [(at, due)] = self.later[lowest][..] {
            self.later[lowest].clear();
            self.move_to(at);
            return Some(due);
        }
        self.advance(lowest);
        self.due.pop_front()
    }

    /// Moves time to what is due next; whatever shares its place goes to lower ones.
    fn advance(&mut self, lowest: usize) {
        let mut nearest = std::mem::take(&mut self.later[lowest]);
        self.move_to(nearest.iter().map(|(at, _)| *at).min().expect("it holds something"));
        nearest.drain(..).for_each(|(at, due)| self.put(at, due));
        // Its memory is used again.
        self.later[lowest] = nearest;
    }

    fn move_to(&mut self, at: SimTime) {
        assert!(at > self.now, "time never goes back");
        self.now = at;
    }

    fn put(&mut self, at: SimTime, due: Due) {
        let Some(place) = (at.0 ^ self.now.0).checked_ilog2() else { return self.due.push_back(due) };
        self.held |= 1 << place;
        self.later[place as usize].push((at, due));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_due_at_once_happens_in_the_order_of_scheduling() {
        let mut timeline = Timeline::default();
        timeline.at(SimTime(5), Due::Quiesce);
        timeline.at(SimTime(5), Due::End);
        timeline.at(SimTime(1), Due::Boot(NodeId(1)));
        assert_eq!(timeline.pop(), Some(Due::Boot(NodeId(1))));
        assert_eq!(timeline.pop(), Some(Due::Quiesce));
        timeline.at(SimTime(0), Due::Boot(NodeId(2)));
        assert_eq!(timeline.pop(), Some(Due::End));
        assert_eq!(timeline.now(), SimTime(5));
        assert_eq!(timeline.pop(), Some(Due::Boot(NodeId(2))));
    }

    proptest::proptest! {
        #[test]
        fn things_happen_in_the_order_of_their_times_and_then_of_scheduling(
            steps in proptest::collection::vec((0_u64..2_000, 0_u32..40, 0..3_u8), 1..200),
        ) {
            let (mut timeline, mut expected) = (Timeline::default(), std::collections::BTreeMap::new());
            for ((after, far, pops), order) in steps.into_iter().zip(0_u32..) {
                let at = timeline.now().plus_ns(after << far);
                timeline.at(at, Due::FaultEnd(order));
                expected.insert((at, order), Due::FaultEnd(order));
                for _ in 0..pops {
                    let next = expected.pop_first();
                    proptest::prop_assert_eq!(timeline.pop(), next.map(|(_, due)| due));
                    proptest::prop_assert_eq!(timeline.now(), next.map_or(timeline.now(), |((at, _), _)| at));
                }
            }
        }
    }
}
