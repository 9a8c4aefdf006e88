//! Implements [`Protection`] for streams: the callbacks through which the simulator generates a plan, sets up
//! a run and drives it. Most of them only forward to [`StreamsWorld`].
//!
//! The callbacks receive a `GeneralPlan`, which holds a protection's own parts as JSON. `StreamsPlan::of`
//! parses those parts into the types of streams.

use super::prelude::*;
use super::set_up::set_up_run;
use super::{attacks, excuse, node};
use crate::keys::{MAIL, RING};
use crate::metrics::instrument::StreamsInstrument;
use crate::model::lifespan::{CLOCK_TOLERANCE_MS, RELAY_INBOX_MAX_MS};
use crate::model::specified::MAX_LIFETIME_MS;
use crate::workload::{draft, link_features, lost_mail, overtaking, script, settle_time};
use crate::{Config, Own, OwnFault, Plan as StreamsPlan, Streams, VOCABULARY, coverage, cycles, limits};
use futures_util::future::BoxFuture;
use groundhog_core::invariants::InvariantSelection;
use groundhog_core::metrics::Instrument;
use groundhog_core::outcome::measurements::Resource;
use groundhog_core::plan::cycles::{Cycle, Load};
use groundhog_core::plan::script::EntryKind;
use groundhog_core::plan::{
    Draft, Entry, Fault, FaultDescription, LinkPlan, Plan as GeneralPlan, PlanError, Scenario,
};
use groundhog_core::protection::{Limit, Protection, Setup, Vocabulary};
use groundhog_core::words::time;
use groundhog_core::world::Node;
use groundhog_core::world::liveness::{FailedRetry, Reason};

impl Protection for Streams {
    fn id(&self) -> &str {
        "streams"
    }

    fn has_mail(&self, scenario: &Scenario) -> bool {
        scenario.distribution(&MAIL.lifetime_ms).bounds().1 > 0
    }

    fn has_ring(&self, scenario: &Scenario) -> bool {
        scenario.distribution(&RING.successors).bounds().1 > 0
    }

    fn vocabulary(&self) -> &Vocabulary {
        &VOCABULARY
    }

    /// Enables chunks if the messages need them, and adapts the scenario if this seed is *quiet*.
    ///
    /// The scenario section `[scenes]` stalls one class or channel, to test that the other traffic overtakes
    /// it without delay. Other faults could excuse a delay, so a share of the seeds is quiet: they keep the
    /// load and these stalls, but have no crashes and no disk, network, handler or clock faults.
    fn scenario(&self, scenario: &Scenario, seed: u64) -> Scenario {
        let mut adapted = overtaking::scenario_for_seed(scenario, seed);
        link_features::enable_needed_chunks(&mut adapted);
        adapted
    }

    /// Tells users how to keep a quiet seed from replacing one of their settings.
    fn scenario_remedy(&self) -> &str {
        "this is a quiet seed; set scenes.quiet_per_mille to 0"
    }

    fn entry_kinds(&self) -> Vec<&'static EntryKind> {
        script::KINDS.iter().collect()
    }

    fn swarm_coverage_targets(&self) -> &[(&'static str, u64)] {
        coverage::SWARM_TARGETS
    }

    /// Generates the plan's configuration, actions and faults.
    fn draw(&self, draft: &mut Draft) {
        draft::generate(draft);
    }

    /// An upper bound on the time at which the nodes finish their work.
    fn at_rest_us(&self, plan: &GeneralPlan) -> u64 {
        StreamsPlan::of(&Arc::new(plan.clone()))
            .map_or(plan.end_us, |plan| settle_time::estimate_idle_us(&plan))
    }

    fn longest_lifetime_ms(&self, _plan: &GeneralPlan) -> Option<u64> {
        Some(MAX_LIFETIME_MS + RELAY_INBOX_MAX_MS + 2 * CLOCK_TOLERANCE_MS)
    }

    fn check(&self, plan: &GeneralPlan) -> Result<(), PlanError> {
        StreamsPlan::of(&Arc::new(plan.clone()))?.check()
    }

    fn describe_action(&self, node: NodeId, act: &Entry) -> String {
        act.read().map_or_else(|error| error.to_string(), |act: Act| act.describe(node))
    }

    fn fault_kind_of(&self, act: &Entry) -> Option<&'static str> {
        attacks::kind_of(act)
    }

    fn double(&self, resource: Resource, plan: &mut GeneralPlan) {
        match resource {
            Resource::LaneWindow => plan.config.change(Config::double_lane_window),
            Resource::Link if let Ok(Own { ring: Some(mut ring) }) = plan.own.read() => {
                let (low, high) = ring.links.bandwidth_bytes_per_s;
                if high > 0 {
                    ring.links.bandwidth_bytes_per_s = (low.saturating_mul(2), high.saturating_mul(2));
                    plan.own.change(|own: &mut Own| own.ring = Some(ring));
                }
            }
            Resource::Latency if let Ok(Own { ring: Some(mut ring) }) = plan.own.read() => {
                for (low, high) in [&mut ring.links.latency_us, &mut ring.links.jitter_us] {
                    *low = low.div_ceil(2);
                    *high = high.div_ceil(2);
                }
                plan.own.change(|own: &mut Own| own.ring = Some(ring));
            }
            _ => {}
        }
    }

    /// Describes a streams-specific fault, whose content is `own`, for reports.
    fn describe_fault(&self, plan: &GeneralPlan, fault: &Fault, own: &Entry) -> FaultDescription {
        let until = format!(", until {}", time(fault.until_us.unwrap_or(plan.quiesce_us)));
        own.read_validated::<OwnFault>().describe(&until)
    }

    /// The link that a ring creates on demand between two nodes.
    fn link(&self, plan: &GeneralPlan, node: NodeId, peer: NodeId) -> Option<LinkPlan> {
        let is_valid_pair = node != peer && node.max(peer).index() < plan.nodes.len();
        if !is_valid_pair {
            return None;
        }
        let Own { ring } = plan.own.read::<Own>().ok()?;
        Some(ring?.links.link(plan.seed, node, peer))
    }

    fn set_up(&self, plan: &Arc<GeneralPlan>, selection: &InvariantSelection) -> Result<Setup, PlanError> {
        set_up_run(plan, selection)
    }

    /// Finds keys that are valid separately but not together.
    fn conflict(&self, scenario: &Scenario) -> Option<(&'static str, String)> {
        lost_mail::conflict(scenario)
    }

    fn limits(&self) -> Vec<Limit> {
        limits::all()
    }

    fn cycles(&self, load: &Load<'_>) -> Vec<Cycle> {
        cycles::all(load)
    }

    fn retry_time_s(&self, load: &Load<'_>) -> Option<f64> {
        cycles::retry_time_s(load)
    }

    fn excuse(&self, world: &World, retry: &FailedRetry) -> Option<Reason> {
        excuse::of(world, retry)
    }

    fn refusal_reasons(&self) -> Vec<&'static str> {
        excuse::REFUSALS.map(|refusal| refusal.id()).to_vec()
    }

    /// Creates the collector of a run's throughput metrics.
    fn instrument(&self, plan: &GeneralPlan) -> Option<Box<dyn Instrument>> {
        Some(Box::new(StreamsInstrument::new(plan.config.read().ok()?)))
    }

    fn live(&self, node: Node) -> BoxFuture<'static, ()> {
        Box::pin(node::run_boot(node))
    }

    /// When an action first runs. For a restore (`PutBack`), that is when its backup is taken.
    fn first_due_us(&self, world: &World, index: u32) -> u64 {
        let action = &world.protection_state::<RunState>().plan.actions[index as usize];
        if let Act::PutBack { taken_us, .. } = action.act { taken_us } else { action.at_us }
    }

    /// Runs repetition `ordinal` of the plan's action at `index`.
    fn act(&self, world: &mut World, index: u32, ordinal: u32) {
        StreamsWorld(world).run_action(index, ordinal);
    }

    fn send_probe(&self, world: &mut World, message: MessageId, _to: NodeId) {
        let index = world.plan.actions.partition_point(|action| action.id < message.action);
        if world.liveness.is_in_aftermath() {
            StreamsWorld(world).renew_old_delegations();
        }
        self.act(world, index as u32, message.ordinal);
    }

    /// Runs the `ScheduledEvent` that streams has stored under `number`, now that its timer has fired.
    fn due(&self, world: &mut World, number: u32) {
        StreamsWorld(world).run_scheduled(number);
    }

    /// Whether a node that is down may boot now.
    fn boots(&self, world: &World, node: NodeId) -> bool {
        world.protection_state::<RunState>().nodes[node.index()].should_run
    }

    /// Joins the ring and, after a crash, lets the adversary replay the node's latest frames.
    fn ready(&self, world: &mut World, node: NodeId) {
        StreamsWorld(world).enter_ring(node);
        StreamsWorld(world).replay_recent(node);
        StreamsWorld(world).resume_all_passes();
    }

    fn died(&self, world: &mut World, node: NodeId) {
        StreamsWorld(world).discard_volatile_state(node);
    }

    fn connected(&self, world: &mut World, node: NodeId, connection: Connection) {
        StreamsWorld(world).open_lanes(node, connection);
    }

    /// Called when `node` closes a connection. `frames_in_flight` counts the lost frames of `node` and of its
    /// peer.
    fn disconnected(
        &self,
        world: &mut World,
        node: NodeId,
        connection: Connection,
        frames_in_flight: [u32; 2],
    ) {
        StreamsWorld(world).tear_down_closed_connection(node, connection, frames_in_flight);
    }

    /// Called for each connection of the crashed `node`. The peer notices immediately.
    fn peer_died(&self, world: &mut World, node: NodeId, connection: Connection) {
        StreamsWorld(world).tear_down_crashed_connection(node, connection);
    }

    /// Called when a frame reaches the receiver's transport. Resolves the frame's delegation references,
    /// and hands it on to `received`.
    fn arrives(&self, world: &mut World, frame: Frame, duplicate: bool) {
        let mut world = StreamsWorld(world);
        let FrameTag { transfer, ends_transfer, .. } = *FrameTag::of_frame(&frame.sent);
        // A transfer is the frames of one message. The sender's lane waits to hear that the last has arrived.
        if let Some(transfer) = transfer
            && ends_transfer
            && !duplicate
        {
            world.signal(&frame.return_path(), Notice::Arrived(transfer));
        }
        if let Some(frame) = world.resolve_on_arrival(frame, duplicate) {
            world.hand_on(frame, duplicate);
        }
    }

    /// Queues a frame for the receiver's engine.
    fn received(&self, world: &mut World, frame: Frame, duplicate: bool) {
        StreamsWorld(world).push_to_lane(
            frame.sent.from,
            frame.sent.to,
            Box::new(Inbound::from_frame(&frame, duplicate)),
        );
    }

    /// Called when a frame is lost in flight. Its sender stops waiting for it at `given_up_at`.
    fn lost(&self, world: &mut World, sent: &Outgoing, given_up_at: SimTime) {
        StreamsWorld(world).frame_lost(sent, given_up_at);
    }

    /// Counts the change. Each member of the ring refreshes its view when it next sees a higher count.
    fn reachability_changed(&self, world: &mut World) {
        StreamsWorld(world).streams_mut().ring_changes += 1;
        StreamsWorld(world).resume_all_passes();
    }

    /// Starts a streams-specific fault. Returns whether the world should end it when its time is up.
    fn begin_fault(&self, world: &mut World, index: usize) -> bool {
        StreamsWorld(world).begin_own_fault(index)
    }

    fn end_fault(&self, world: &mut World, index: usize) {
        StreamsWorld(world).end_own_fault(index);
    }

    /// Called at the end of the run. Records the mail that is still stored, and checks for leaks and for
    /// nodes that are stuck with work.
    fn over(&self, world: &mut World) {
        let mut world = StreamsWorld(world);
        world.record_stored_mail();
        world.check_for_leaked_reference_tables();
        world.check_idle_nodes();
    }
}
