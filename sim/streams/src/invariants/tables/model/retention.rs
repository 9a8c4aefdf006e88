//! When a node may and must remove a spent stream or mail, if it does not need the room.

use crate::invariants::prelude::*;
use groundhog_core::invariants::retention::{ClockReadings, round_ms};
use groundhog_engine::units::MonotonicNs;

#[derive(Default)]
pub struct Retention {
    node: NodeId,
    readings: ClockReadings,
    opened: MonotonicNs,
}

impl Retention {
    /// The state of a node that has just opened its store.
    pub fn new(node: NodeId, booted: MonotonicNs, now: &Now<'_>) -> Self {
        let readings = ClockReadings::new(now.plan.config.retention_ms, booted);
        Self { node, readings, opened: now.view.monotonic_clock(node, now.at).unwrap_or_default() }
    }

    fn monotonic(&self, now: &Now<'_>) -> MonotonicNs {
        now.view.monotonic_clock(self.node, now.at).unwrap_or_default()
    }

    /// Notes that a call has read the clock.
    pub(super) fn note_call(&mut self, wall: WallMs, now: &Now<'_>) {
        self.readings.note(wall, self.monotonic(now));
    }

    pub(super) fn is_over(&self, spent: WallMs) -> bool {
        self.readings.is_retention_over(spent)
    }

    /// Whether the round has begun that must remove it, whichever reading of its clock the node believes.
    pub(super) fn is_overdue(&self, spent: WallMs, wall: WallMs, now: &Now<'_>) -> bool {
        let retention_ms = now.plan.config.retention_ms;
        if retention_ms == 0 {
            return wall > spent;
        }
        let latest_ms = retention_ms + round_ms(retention_ms);
        let due = spent.plus_ms(latest_ms);
        wall > due
            && self.monotonic(now).since(self.opened).as_millis() > latest_ms.into()
            && wall > due.plus_ms(now.view.clock_span(self.node, SimTime(0), now.at).most_gained_ms(now.at.0))
    }
}
