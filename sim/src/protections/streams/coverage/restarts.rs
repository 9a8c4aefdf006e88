//! Coverage points of crashes and of clocks at boot.
//!
//! A crash counts once for the [phase](crate::protections::streams::model::batches) and each table of every
//! batch in flight.

use crate::plan::{ClockFault, FaultKind};
use crate::protections::streams::invariants::prelude::*;

/// What is known of a node.
#[derive(Default)]
pub struct Node {
    left: bool,
    boot_wall: Option<WallMs>,
    /// Whether this life's boot clock still waits for its correction.
    boot_clock_is_wrong: bool,
    clock_fault_at: Option<SimTime>,
}

/// See the module.
pub type Lives = PerNode<Node>;

impl Monitor for Lives {
    reads!(World { Booted Died ClockSet FaultBegan FaultEnded } Seen { Joined Left } Commit { BatchFailed });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        match *event {
            Event::World(World::Booted { node, wall, .. }) => {
                let state = self.at(node);
                let earlier = state.boot_wall.replace(wall);
                let of_plan = now.plan.nodes.get(node.index());
                state.boot_clock_is_wrong = of_plan.is_some_and(|node| node.clock.wrong_at_boot_ms != 0);
                found.reached_if(earlier > Some(wall), Point::BootBeforeEarlierLife);
            }
            Event::World(World::Died { node, death, .. }) => {
                for (phase, roles) in now.batches.phases(node) {
                    found.reached_if(roles.leases > 0, Point::of_death(death, false, phase));
                    found.reached_if(roles.windows > 0, Point::of_death(death, true, phase));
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
            Event::Seen(Seen::Left { node, .. }) => self.at(node).left = true,
            Event::Seen(Seen::Joined { node }) => {
                found.reached_if(std::mem::take(&mut self.at(node).left), Point::Rejoined);
            }
            Event::Engine { node, event: Report::Commit(CommitEvent::BatchFailed { batch, .. }), .. } => {
                found.reached_if(now.batches.failed_with_another(node), Point::FailedWithAnother);
                // The store is looked at as it is after the failure.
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
