//! Counts the coverage points of crashes, wrong clocks at boot, returns to the ring and failed batches.
//!
//! A batch passes through several [phases](crate::model::batches). Each combination of
//! a kind of crash, a table (sender or receiver) and a phase has its own point, to show that crashes strike
//! every step of a commit. A crash reaches the points of every batch that it interrupts.

use crate::invariants::prelude::*;
use groundhog_core::plan::{ClockFault, FaultKind};

/// The membership and clock history of one node.
#[derive(Default)]
pub struct NodeHistory {
    has_left_ring: bool,
    clock_at_last_boot: Option<WallMs>,
    /// Whether this boot started with a wrong clock that has not been corrected yet.
    boot_clock_is_wrong: bool,
    /// When a fault last stepped, froze or released the clock. A `ClockSet` event at the same instant is due
    /// to that fault.
    clock_fault_at: Option<SimTime>,
}

/// The monitor. `self.at(node)` returns the history of one node.
pub type Restarts = PerNode<NodeHistory>;

impl Monitor for Restarts {
    reads!(World { Booted Died ClockSet FaultBegan FaultEnded } Seen { Joined Left } Commit { BatchFailed });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        match *event {
            Event::World(World::Booted { node, wall, .. }) => {
                let state = self.at(node);
                let previous_boot_clock = state.clock_at_last_boot.replace(wall);
                let node_plan = now.plan.nodes.get(node.index());
                state.boot_clock_is_wrong = node_plan.is_some_and(|node| node.clock.wrong_at_boot_ms != 0);
                let is_before_previous_boot = previous_boot_clock.is_some_and(|previous| wall < previous);
                found.reached_if(is_before_previous_boot, Point::BootBeforeEarlierLife);
            }
            Event::World(World::Died { node, death: crash_kind, .. }) => {
                count_crash(node, crash_kind, now, found);
            }
            Event::World(World::ClockSet { node, .. }) => {
                let state = self.at(node);
                // A change of the clock that no fault explains is the correction of a wrong boot clock.
                let is_fault = state.clock_fault_at == Some(now.at);
                if !is_fault {
                    let was_wrong = std::mem::take(&mut state.boot_clock_is_wrong);
                    found.reached_if(was_wrong, Point::BootClockCorrected);
                }
            }
            Event::World(World::FaultBegan { fault }) | Event::World(World::FaultEnded { fault }) => {
                if let Some(FaultKind::Clock { node, fault: clock_fault }) =
                    now.fault(fault).map(|fault| &fault.kind)
                    && matches!(clock_fault, ClockFault::Step { .. } | ClockFault::Freeze)
                {
                    self.at(*node).clock_fault_at = Some(now.at);
                }
            }
            Event::Seen(Observed::Left { node, .. }) => self.at(node).has_left_ring = true,
            Event::Seen(Observed::Joined { node }) => {
                found.reached_if(std::mem::take(&mut self.at(node).has_left_ring), Point::Rejoined);
            }
            Event::Engine { node, event: Report::Commit(CommitEvent::BatchFailed { batch, .. }), .. } => {
                count_failed_batch(node, batch, now, found);
            }
            _ => {}
        }
    }
}

/// Counts what a crash interrupts: batches, the opening of the store, and mail in custody.
fn count_crash(node: NodeId, crash_kind: Death, now: &Now<'_>, found: &mut Found) {
    // A sender record holds a lease, and a receiver record holds a window.
    for (phase, records) in now.batches.phases(node) {
        found.reached_if(records.leases > 0, Point::of_crash(crash_kind, Table::Sender, phase));
        found.reached_if(records.windows > 0, Point::of_crash(crash_kind, Table::Receiver, phase));
    }
    let is_opening_store = !now.ready.contains(&node);
    found.reached_if(is_opening_store, Point::DeathWhileOpening);
    // Mail counts even if it has expired by now, so `is_held` is asked about the time of the mail's latest
    // arrival (`wall`).
    let has_untaken_mail = now.custody.of_node(node).any(|delivery| delivery.is_held(delivery.wall));
    found.reached_if(has_untaken_mail, Point::DiedBeforeTaking);
}

fn count_failed_batch(node: NodeId, batch: BatchNumber, now: &Now<'_>, found: &mut Found) {
    let was_next_batch_gathering = now.batches.was_gathering_at_failure(node);
    found.reached_if(was_next_batch_gathering, Point::FailedWithAnother);
    // Check whether the batch changed a file although it failed.
    let has_reached_disk = now.batches.records(node).iter().any(|(record, _)| {
        let image = now.view.visible_image(node, *record);
        matches!(image, RecordImage::Whole { generation, .. } if generation == batch.0)
    });
    found.reached_if(has_reached_disk, Point::FailedBatchLanded);
}
