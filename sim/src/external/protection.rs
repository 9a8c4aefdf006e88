//! Presents the external program to the simulator.

use super::invariants::{NoExit, NumberOnce};
use super::protocol::NUMBER_BITS;
use super::sessions::{self, Session};
use super::settings::{self, Exec, TIMING, Timing};
use super::{crash_times, node, replays, wire};
use crate::invariants::InvariantSelection;
use crate::metrics::Instrument;
use crate::plan::{Draft, PlanError, Scenario};
use crate::program::attacks::Attack;
use crate::program::plan_fields::PlanFields;
use crate::program::prelude::*;
use crate::program::{Abilities, default_invariants, protected};
use crate::protection::{EXTERNAL_ID, Protected, Protection, Setup, Vocabulary};
use crate::world::network::Frame;
use crate::world::{Node, World};
use bytes::Bytes;
use std::sync::Arc;

/// The protection `exec`, whose nodes run the [installed](super::ExternalProgram::install) program.
pub fn protection() -> Protected {
    Supervised(protected(Proxy)).into()
}

/// A [`Program`] that forwards its work to a real process.
struct Proxy;

impl Program for Proxy {
    const ID: &'static str = EXTERNAL_ID;
    const SECTIONS: &'static [Section] = &[Exec::SECTION];
    const OPTIONAL_SECTIONS: &'static [Section] = &[Timing::SECTION];

    /// A plan does not depend on the program, so it has every attack. Those that the program does not declare have no effect.
    fn abilities(&self) -> Abilities {
        Abilities::new().authenticates(wire::forged).retries().number_bits(NUMBER_BITS)
    }

    fn altered(&self, packet: &Bytes) -> Bytes {
        wire::altered(packet)
    }

    fn conflict(&self, scenario: &Scenario) -> Option<(&'static str, String)> {
        settings::conflict(scenario)
    }

    fn live(&self, peer: Peer) -> BoxFuture<'static, ()> {
        Box::pin(node::run(peer))
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant>> {
        let mut invariants = default_invariants();
        // Only acting twice is more severe. A reused number also causes refusals, so it must outrank them.
        invariants.splice(1..1, [judged(NumberOnce::default()), judged(NoExit::default())]);
        invariants
    }
}

/// Adds what a [`Program`] has no hooks for: aimed replays, plan restrictions, and stopping processes.
struct Supervised(Protected);

impl Protection for Supervised {
    fn is_external(&self) -> bool {
        true
    }

    fn draw(&self, draft: &mut Draft) {
        self.0.draw(draft);
        replays::generate(draft);
        crash_times::spread(draft);
        let timed_boots: u8 = draft.roll(&TIMING.timed_boots, &mut draft.dice(TIMING.timed_boots.path, 0));
        draft.own.change(|fields: &mut PlanFields| fields.instant_boots = timed_boots == 0);
    }

    fn check(&self, plan: &Plan) -> Result<(), PlanError> {
        self.0.check(plan)?;
        settings::check(plan)
    }

    fn died(&self, world: &mut World, node: NodeId) {
        self.0.died(world, node);
        if let Err(cause) = sessions::with(node, Session::stop) {
            world.abort(cause);
        }
    }

    fn over(&self, world: &mut World) {
        self.0.over(world);
        if let Err(cause) = sessions::take_all().try_for_each(|mut session| session.stop()) {
            world.abort(cause);
        }
    }

    fn id(&self) -> &str {
        self.0.id()
    }

    fn vocabulary(&self) -> &Vocabulary {
        self.0.vocabulary()
    }

    fn at_rest_us(&self, plan: &Plan) -> u64 {
        self.0.at_rest_us(plan)
    }

    fn told(&self, node: NodeId, act: &Entry) -> String {
        let description = self.0.told(node, act);
        let declaration = match act.read::<Attack>() {
            Ok(Attack::Forge { .. }) => "authenticates",
            Ok(Attack::Retry { .. }) => "retries",
            Ok(Attack::NumberGaps { .. }) => "number_bits",
            _ => return description,
        };
        format!("only if the program declares {declaration}: {description}")
    }

    fn set_up(&self, plan: &Arc<Plan>, invariants: &InvariantSelection) -> Result<Setup, PlanError> {
        self.0.set_up(plan, invariants)
    }

    fn conflict(&self, scenario: &Scenario) -> Option<(&'static str, String)> {
        self.0.conflict(scenario)
    }

    fn instrument(&self, plan: &Plan) -> Option<Box<dyn Instrument>> {
        self.0.instrument(plan)
    }

    fn live(&self, node: Node) -> BoxFuture<'static, ()> {
        self.0.live(node)
    }

    fn first_due_us(&self, world: &World, index: u32) -> u64 {
        self.0.first_due_us(world, index)
    }

    fn act(&self, world: &mut World, index: u32, ordinal: u32) {
        self.0.act(world, index, ordinal);
    }

    fn due(&self, world: &mut World, number: u32) {
        self.0.due(world, number);
    }

    fn unfinished(&self, world: &World) -> u64 {
        self.0.unfinished(world)
    }

    fn has_instant_boots(&self, plan: &Plan) -> bool {
        self.0.has_instant_boots(plan)
    }

    fn ready(&self, world: &mut World, node: NodeId) {
        self.0.ready(world, node);
    }

    fn received(&self, world: &mut World, frame: Frame, duplicate: bool) {
        self.0.received(world, frame, duplicate);
    }
}
