//! Coverage points of crashes and of clocks at boot.
//!
//! A crash counts once for the [phase](crate::protections::streams::model::batches) and each table of every
//! batch in flight.

use crate::plan::{ClockFault, FaultKind};
use crate::protections::streams::invariants::prelude::*;

/// The membership and clock history of one node.
#[derive(Default)]
pub struct NodeHistory {
    has_left_ring: bool,
    clock_at_last_boot: Option<WallMs>,
    /// Whether this incarnation booted with a wrong clock that has not been corrected yet.
    boot_clock_is_wrong: bool,
    /// When a fault last stepped, froze or released the clock.
    clock_fault_at: Option<SimTime>,
}

/// Counts the coverage points of crashes, boots, rejoins and failed batches.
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
                found.reached_if(previous_boot_clock > Some(wall), Point::BootBeforeEarlierLife);
            }
            Event::World(World::Died { node, death, .. }) => {
                // `roles` counts the sender records (leases) and receiver records (windows) of the batch.
                for (phase, roles) in now.batches.phases(node) {
                    found.reached_if(roles.leases > 0, Point::of_crash(death, Table::Sender, phase));
                    found.reached_if(roles.windows > 0, Point::of_crash(death, Table::Receiver, phase));
                }
                found.reached_if(!now.ready.contains(&node), Point::DeathWhileOpening);
                let has_untaken_mail =
                    now.custody.of_node(node).any(|delivery| delivery.is_held(delivery.wall));
                found.reached_if(has_untaken_mail, Point::DiedBeforeTaking);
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
                if let Some(FaultKind::Clock { node, fault }) = now.fault(fault).map(|fault| &fault.kind)
                    && matches!(fault, ClockFault::Step { .. } | ClockFault::Freeze)
                {
                    self.at(*node).clock_fault_at = Some(now.at);
                }
            }
            Event::Seen(Observed::Left { node, .. }) => self.at(node).has_left_ring = true,
            Event::Seen(Observed::Joined { node }) => {
                found.reached_if(std::mem::take(&mut self.at(node).has_left_ring), Point::Rejoined);
            }
            Event::Engine { node, event: Report::Commit(CommitEvent::BatchFailed { batch, .. }), .. } => {
                found.reached_if(now.batches.failed_with_another(node), Point::FailedWithAnother);
                // The view shows the store after the failure. A record's generation is the number of the
                // batch that wrote it.
                let has_landed = now.batches.records(node).iter().any(|(record, _)| {
                    let image = now.view.visible_image(node, *record);
                    matches!(image, RecordImage::Whole { generation, .. } if generation == batch.0)
                });
                found.reached_if(has_landed, Point::FailedBatchLanded);
            }
            _ => {}
        }
    }
}
