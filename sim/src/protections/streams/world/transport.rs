//! Nodes without engines: their messages go straight to the network, to measure the network alone.
//!
//! Promise: links, heap, driver and ledger do for such a frame what they do for any other; there is no lane, no credit, no
//! signature and no disk behind it.

use super::prelude::*;
use crate::invariants::InvariantSelection;
use crate::outcome::Outcome;
use crate::plan::{self, PlanError};
use crate::protection::{Protection, Setup, Vocabulary};
use crate::protections::streams::{Act, Streams};
use crate::run::{RunError, RunOptions, run};
use crate::world::Node;
use futures_util::future::BoxFuture;

/// The longest message that is sent without engines.
const ZEROS: &[u8] = &[0; 65_536];

/// Runs a plan of streams whose nodes run no engines: what its bursts send is handed to the network as it is, and is done
/// with once delivered.
///
/// # Errors
/// [`RunError`].
pub fn run_transport_alone(plan: &plan::Plan, options: RunOptions) -> Result<Outcome, RunError> {
    run(&plan::Plan { protection: TransportAlone.into(), ..plan.clone() }, options)
}

/// Plans of streams, and nodes that run nothing.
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

    fn live(&self, node: Node) -> BoxFuture<'static, ()> {
        Box::pin(async move { node.ready(None) })
    }

    fn act(&self, world: &mut World, index: u32, ordinal: u32) {
        let plan = Arc::clone(&world.streams().plan);
        let action = &plan.actions[index as usize];
        let Act::Send(burst) = &action.act else { return };
        world.act_on(index, ordinal, (burst.count, burst.every_us));
        let (from, to, class) = (action.node, burst.to, burst.class);
        let Some(connection) = world.connection(from, to) else { return };
        let name = FrameName { origin: from, destination: to, class, sequence: ordinal.into(), copy: 0 };
        let length = usize::try_from(burst.bytes).map_or(ZEROS.len(), |bytes| bytes.min(ZEROS.len()));
        let tag = Tag::alone(name, world.now());
        world.send(tag.over(&connection, from, class, Bytes::from_static(&ZEROS[..length])));
    }

    fn received(&self, _: &mut World, _: Frame, _: bool) {}
}
