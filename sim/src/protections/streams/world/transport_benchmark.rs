//! Runs plans without engines, to benchmark the simulated network alone.
//!
//! Frames pass through links, the timeline and the ledger as usual. There are no lanes, signatures or disks.

use super::prelude::*;
use crate::invariants::InvariantSelection;
use crate::outcome::Outcome;
use crate::plan::{self, PlanError};
use crate::protection::{Protection, Setup, Vocabulary};
use crate::protections::streams::{Act, Streams};
use crate::run::{RunError, RunOptions, run};
use crate::world::Node;
use futures_util::future::BoxFuture;

/// The content of every message. Longer messages are truncated to this length.
const ZEROS: &[u8] = &[0; 65_536];

/// Runs a streams plan without engines. Messages go straight to the network and are discarded on delivery.
///
/// # Errors
/// Returns the same errors as [`run`].
pub fn run_transport_alone(plan: &plan::Plan, options: RunOptions) -> Result<Outcome, RunError> {
    run(&plan::Plan { protection: TransportAlone.into(), ..plan.clone() }, options)
}

/// A protection that accepts streams plans and runs nothing on its nodes.
struct TransportAlone;

impl Protection for TransportAlone {
    fn id(&self) -> &str {
        Streams.id()
    }

    fn vocabulary(&self) -> &Vocabulary {
        Streams.vocabulary()
    }

    fn check(&self, plan: &plan::Plan) -> Result<(), PlanError> {
        Streams.check(plan)
    }

    fn set_up(&self, plan: &Arc<plan::Plan>, invariants: &InvariantSelection) -> Result<Setup, PlanError> {
        Streams.set_up(plan, invariants)
    }

    /// A node is ready as soon as it boots. It has no state to publish to invariants.
    fn live(&self, node: Node) -> BoxFuture<'static, ()> {
        Box::pin(async move { node.ready(None) })
    }

    /// Sends message number `ordinal` of the plan's action at `index`. Ignores actions that do not send
    /// messages.
    fn act(&self, world: &mut World, index: u32, ordinal: u32) {
        let mut world = StreamsWorld(world);
        let plan = Arc::clone(&world.streams().plan);
        let action = &plan.actions[index as usize];
        let Act::Send(burst) = &action.act else { return };
        // Schedule the next message of the burst, unless this is its last.
        world.schedule_repetition(index, ordinal, burst.count, burst.every_us);
        let from = action.node;
        let Burst { to, class, .. } = *burst;
        let Some(connection) = world.connection(from, to) else { return };
        let name = FrameName { origin: from, destination: to, class, sequence: ordinal.into(), copy: 0 };
        let length = usize::try_from(burst.bytes).map_or(ZEROS.len(), |bytes| bytes.min(ZEROS.len()));
        // The tag is the simulator's metadata for the frame. An unscheduled frame bypasses the lanes.
        let tag = FrameTag::new(name, world.now());
        world.send(tag.into_unscheduled_frame(
            &connection,
            from,
            class,
            Bytes::from_static(&ZEROS[..length]),
        ));
    }

    /// Discards a delivered frame.
    fn received(&self, _: &mut World, _: Frame, _: bool) {}
}
