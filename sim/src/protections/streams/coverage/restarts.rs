//! Coverage points of crashes and of clocks at boot.
//!
//! A crash counts once for the [phase](crate::protections::streams::model::batches) and each table of every
//! batch in flight.

use crate::plan::{ClockFault, FaultKind};
use crate::protections::streams::invariants::prelude::*;

/// The membership and clock history of one node.
#[derive(Default)]
pub struct NodeHistory {
    left: bool,
    boot_wall: Option<WallMs>,
    /// Whether this incarnation booted with a wrong clock that has not been corrected yet.
    boot_clock_is_wrong: bool,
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
                let earlier = state.boot_wall.replace(wall);
                let node_plan = now.plan.nodes.get(node.index());
                state.boot_clock_is_wrong = node_plan.is_some_and(|node| node.clock.wrong_at_boot_ms != 0);
                found.reached_if(earlier > Some(wall), Point::BootBeforeEarlierLife);
            }
            Event::World(World::Died { node, death, .. }) => {
                for (phase, roles) in now.batches.phases(node) {
                    found.reached_if(roles.leases > 0, Point::of_crash(death, false, phase));
                    found.reached_if(roles.windows > 0, Point::of_crash(death, true, phase));
                }
                found.reached_if(!now.ready.contains(&node), Point::DeathWhileOpening);
                let is_untaken = now.custody.of_node(node).any(|delivery| delivery.is_held(delivery.wall));
                found.reached_if(is_untaken, Point::DiedBeforeTaking);
            }
            Event::World(World::ClockSet { node, .. }) => {
                let state = self.at(node);
                let is_fault = state.clock_fault_at == Some(now.at);
                let corrected = !is_fault && std::mem::take(&mut state.boot_clock_is_wrong);
                found.reached_if(corrected, Point::BootClockCorrected);
            }
            Event::World(World::FaultBegan { fault }) | Event::World(World::FaultEnded { fault }) => {
                if let Some(FaultKind::Clock { node, fault }) = now.fault(fault).map(|fault| &fault.kind)
                    && matches!(fault, ClockFault::Step { .. } | ClockFault::Freeze)
                {
                    self.at(*node).clock_fault_at = Some(now.at);
                }
            }
            Event::Seen(Observed::Left { node, .. }) => self.at(node).left = true,
            Event::Seen(Observed::Joined { node }) => {
                found.reached_if(std::mem::take(&mut self.at(node).left), Point::Rejoined);
            }
            Event::Engine { node, event: Report::Commit(CommitEvent::BatchFailed { batch, .. }), .. } => {
                found.reached_if(now.batches.failed_with_another(node), Point::FailedWithAnother);
                // The view shows the store after the failure.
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
