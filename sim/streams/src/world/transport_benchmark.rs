//! Runs plans without engines, to benchmark the simulated network alone.
//!
//! Frames pass through links, the timeline and the ledger as usual. There are no lanes, signatures or disks.

use super::prelude::*;
use crate::Streams;
use futures_util::future::BoxFuture;
use groundhog_core::invariants::InvariantSelection;
use groundhog_core::outcome::Outcome;
use groundhog_core::plan;
use groundhog_core::plan::PlanError;
use groundhog_core::protection::{Protection, Setup, Vocabulary};
use groundhog_core::run::{RunError, RunOptions, run};
use groundhog_core::world::Node;
use std::sync::atomic::{AtomicU64, Ordering};

/// The content of every message. Longer messages are truncated to this length.
const ZEROS: &[u8] = &[0; 65_536];

/// Runs a streams plan without engines. Messages go straight to the network and are discarded on delivery.
///
/// The outcome's `intended` counts the messages of the plan's bursts, and `dispatched` those that arrived.
///
/// # Errors
/// Returns the same errors as [`run`].
pub fn run_transport_alone(plan: &plan::Plan, options: RunOptions) -> Result<Outcome, RunError> {
    let delivered = Arc::new(AtomicU64::new(0));
    let protection = TransportAlone { delivered: Arc::clone(&delivered) }.into();
    let mut outcome = run(&plan::Plan { protection, ..plan.clone() }, options)?;
    // The ledger counts only messages that an engine handles. More events would distort the measurement.
    outcome.intended = planned_messages(plan);
    outcome.dispatched = delivered.load(Ordering::Relaxed);
    Ok(outcome)
}

fn planned_messages(plan: &plan::Plan) -> u64 {
    let counts = plan.actions.iter().map(|action| match action.act.read() {
        Ok(Act::Send(burst)) => u64::from(burst.count),
        _ => 0,
    });
    counts.sum()
}

/// A protection that accepts streams plans and runs nothing on its nodes.
struct TransportAlone {
    /// The number of frames that have arrived, without the network's duplicates.
    delivered: Arc<AtomicU64>,
}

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

    /// Counts a delivered frame, and discards it.
    fn received(&self, _: &mut World, _: Frame, duplicate: bool) {
        if !duplicate {
            self.delivered.fetch_add(1, Ordering::Relaxed);
        }
    }
}
