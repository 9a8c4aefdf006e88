//! Implements [`Protection`] for streams: the callbacks through which the simulator generates a plan, sets up
//! a run and drives it. Most of them only forward to [`StreamsWorld`].
//!
//! The callbacks receive the general `plan::Plan`, which holds a protection's own parts as JSON.
//! `StreamsPlan::of` parses those parts into the types of streams.

use super::node;
use super::prelude::*;
use super::sending::{ChangeKind, ConnectionChange};
use crate::invariants::InvariantSelection;
use crate::ledger::mask::EventMask;
use crate::ledger::{self, Readers};
use crate::metrics::Instrument;
use crate::plan::{self, Draft, Entry, Fault, FaultDescription, LinkPlan, PlanError, Scenario};
use crate::protection::{Protection, Setup, Vocabulary};
use crate::protections::streams::checkers::StreamsMonitor;
use crate::protections::streams::conformance::{Audit, defaults};
use crate::protections::streams::event::subjects::Subjects;
use crate::protections::streams::event::{LANES, kinds};
use crate::protections::streams::invariants::{Names as NodesByAccount, catalogue};
use crate::protections::streams::metrics::instrument::StreamsInstrument;
use crate::protections::streams::workload::hostile::{describe as describe_hostile, is_hostile};
use crate::protections::streams::workload::rewrites::Rewrite;
use crate::protections::streams::workload::{draft, lost_mail, overtaking, settle_time};
use crate::protections::streams::{
    Act, Own, OwnFault, Plan as StreamsPlan, Streams, VOCABULARY, config, coverage,
};
use crate::words::time;
use crate::world::Node;
use crate::world::recently_accepted::RecentlyAccepted;
use futures_util::future::BoxFuture;

/// The events that can commit a node to something that it must still honour after a crash.
///
/// A crash sweep hashes these events up to each crash point. Two crashes that leave the same disk image are
/// different cases if one of these events happened between them. The engine's reports of transitions and
/// batches are included, so a decision counts even before its result has left the node.
///
/// The part before `::` is the event's source. `Seen` marks what the simulator observes of a node.
const EXPOSING_EVENTS: EventMask = kinds![
    Seen::ReserveAnswered,
    Seen::Exposed,
    World::FrameSent,
    Seen::Relayed,
    Seen::Arrived,
    Seen::Answered,
    Seen::Dispatched,
    Seen::Handled,
    Engine::Transition,
    Commit::Released,
    Commit::BatchClosed,
    Commit::BatchDurable
];

impl Protection for Streams {
    fn id(&self) -> &str {
        "streams"
    }

    fn vocabulary(&self) -> &Vocabulary {
        &VOCABULARY
    }

    /// Adapts the scenario if this seed is *quiet*.
    ///
    /// The scenario section `[scenes]` stalls one class or channel, to test that the other traffic overtakes
    /// it without delay. Other faults could excuse a delay, so a share of the seeds is quiet: they keep the
    /// load and these stalls, but have no crashes and no disk, network, handler or clock faults.
    fn scenario(&self, scenario: &Scenario, seed: u64) -> Scenario {
        overtaking::scenario_for_seed(scenario, seed)
    }

    /// Tells users how to keep a quiet seed from replacing one of their settings.
    fn scenario_remedy(&self) -> &str {
        "this is a quiet seed; set scenes.quiet_per_mille to 0"
    }

    fn swarm_coverage_targets(&self) -> &[(&'static str, u64)] {
        coverage::SWARM_TARGETS
    }

    /// Generates the plan's configuration, actions and faults.
    fn draw(&self, draft: &mut Draft) {
        draft::generate(draft);
    }

    /// An upper bound on the time at which the nodes finish their work.
    fn at_rest_us(&self, plan: &plan::Plan) -> u64 {
        StreamsPlan::of(&Arc::new(plan.clone()))
            .map_or(plan.end_us, |plan| settle_time::estimate_idle_us(&plan))
    }

    fn check(&self, plan: &plan::Plan) -> Result<(), PlanError> {
        StreamsPlan::of(&Arc::new(plan.clone()))?.check()
    }

    /// Describes an action for reports.
    fn told(&self, node: NodeId, act: &Entry) -> String {
        if let Some(description) = describe_hostile(node, act) {
            return description;
        }
        act.read().map_or_else(|error| error.to_string(), |act: Act| act.describe(node))
    }

    /// Describes a streams-specific fault, whose content is `own`, for reports.
    fn told_fault(&self, plan: &plan::Plan, fault: &Fault, own: &Entry) -> FaultDescription {
        let until = format!(", until {}", time(fault.until_us.unwrap_or(plan.quiesce_us)));
        let description = own.read::<OwnFault>().expect("the plan was checked").describe(&until);
        match Rewrite::read(&fault.kind) {
            // The fault's options make it replace the value of `record`, which needs another description.
            Ok(Some((rewrite, record))) => rewrite.describe(record, description),
            _ => description,
        }
    }

    /// The link that a ring creates on demand between two nodes.
    fn link(&self, plan: &plan::Plan, node: NodeId, peer: NodeId) -> Option<LinkPlan> {
        let is_valid_pair = node != peer && node.max(peer).index() < plan.nodes.len();
        if !is_valid_pair {
            return None;
        }
        // `own` is the part of the plan that is specific to streams.
        let Own { ring } = plan.own.read::<Own>().ok()?;
        Some(ring?.links.link(plan.seed, node, peer))
    }

    fn set_up(&self, plan: &Arc<plan::Plan>, selection: &InvariantSelection) -> Result<Setup, PlanError> {
        // This keeps the packets that an attacker replays after a crash.
        let accepted = RecentlyAccepted::new(plan);
        let plan = Arc::new(StreamsPlan::of(plan)?);
        let bugs = VOCABULARY.bugs(&plan.bugs).map_err(|what| PlanError::wrong("plan", what))?;
        // The audit collects the differences between components of the engine and their reference models.
        let audit = Audit::new(selection);
        // Compare the engine's defaults with the documented ones. No node is involved, so node 0 reports.
        defaults::check(&audit.auditor(Component::Defaults, NodeId(0)));
        let state = RunState::new(Arc::clone(&plan), bugs, accepted, Arc::clone(&audit));
        // Several nodes can share an account. Reports name it after its owner, the node that had it first.
        let account_owner = plan.accounts();
        let node_ids = plan.nodes.iter().map(|node| node.id);
        let node_accounts = state.nodes.iter().map(|node| node.identity.did);
        let owning_nodes = node_ids.zip(node_accounts).filter(|(node, _)| account_owner.of(*node) == *node);
        let nodes_by_account = NodesByAccount::new(owning_nodes);
        // The consumers of the run's events: the invariants, and the naming and filtering of timelines.
        let readers = Readers {
            monitor: Box::new(
                StreamsMonitor::new(&plan, &nodes_by_account, catalogue::build_all(), selection)
                    .with_audit(&audit),
            ),
            names: ledger::names::Names::new(Box::new(move |did| nodes_by_account.node(did)), LANES, &plan),
            subjects: Box::new(Subjects::new(&plan)),
        };
        Ok(Setup {
            // The world stores this, and `protection_state` returns it.
            kept: Box::new(state),
            store_root: node::store_root(),
            gives_out: EXPOSING_EVENTS,
            readers,
        })
    }

    /// Finds keys that are valid separately but not together.
    fn conflict(&self, scenario: &Scenario) -> Option<(&'static str, String)> {
        lost_mail::conflict(scenario)
    }

    fn instrument(&self, plan: &plan::Plan) -> Option<Box<dyn Instrument>> {
        let limits = plan.config.read().ok()?;
        let tuning = config::read_tuning(plan).ok()?;
        Some(Box::new(StreamsInstrument::new(limits, tuning)))
    }

    /// Whether streams itself parses this action's `options`.
    fn reads_options(&self, act: &Entry) -> bool {
        is_hostile(act)
    }

    /// Runs one boot of a node.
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

    /// Called when the timer of a scheduled event fires.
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
    }

    /// Records the loss of every frame and message that the crashed node held. Hash tables are sorted first,
    /// so that the order of the events is deterministic.
    fn died(&self, world: &mut World, node: NodeId) {
        let mut world = StreamsWorld(world);
        // `volatile` is the simulator's state for the node that does not survive a crash.
        let volatile = std::mem::take(world.volatile(node));
        let mut unreleased_frames = Vec::from_iter(volatile.unreleased_frames);
        unreleased_frames.sort_unstable();
        let queued_frames = volatile
            .lanes
            .values()
            .flat_map(|lane| &lane.waiting)
            .filter(|inbound| !inbound.duplicate)
            .map(|inbound| (inbound.frame, inbound.message));
        let cause = LossCause::RECEIVER_CRASH;
        for (frame, message) in queued_frames.chain(unreleased_frames) {
            world.record(&Event::FrameLost { frame, message, cause });
        }
        world.remove_from_ring(node);
        // After its restart, the node cannot resend a message that had not left it yet.
        world.streams_mut().signed_messages.retain(|_, signed| signed.from != node || signed.exposed);
        let mut unsent_messages = Vec::from_iter(volatile.unsent_messages);
        unsent_messages.sort_unstable();
        let queued_messages = volatile.jobs.iter().flat_map(|queue| &queue.waiting).map(|job| job.message);
        for message in queued_messages.chain(unsent_messages) {
            world.record(&Event::NotSent { message, node, cause: LossCause::SENDER_CRASH });
        }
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
        let mut world = StreamsWorld(world);
        let Connection { peer, generation, .. } = connection;
        for ((from, to), in_flight) in [(node, peer), (peer, node)].into_iter().zip(frames_in_flight) {
            let cause = world.network().disconnection_cause(from, to);
            let in_lanes = world.close_lanes(Direction { from, to }, cause);
            let kind = ChangeKind::Closed { lost: in_flight + in_lanes };
            world.volatile(from).connection_changes.push(ConnectionChange { peer: to, generation, kind });
        }
        world.members_disconnected(node, peer);
    }

    /// Called for each connection of the crashed `node`. The peer notices immediately.
    fn peer_died(&self, world: &mut World, node: NodeId, connection: Connection) {
        let mut world = StreamsWorld(world);
        let Connection { peer, generation, .. } = connection;
        world.close_lanes(Direction { from: node, to: peer }, LossCause::SENDER_CRASH);
        world.close_lanes(Direction { from: peer, to: node }, LossCause::RECEIVER_CRASH);
        // `lost` feeds the coverage point `ring/retired-under-way`, which is about closing a working
        // connection with frames in flight. A crash must not reach that point, so it reports no losses here.
        let kind = ChangeKind::Closed { lost: 0 };
        world.volatile(peer).connection_changes.push(ConnectionChange { peer: node, generation, kind });
    }

    /// Called when a frame reaches the receiver's transport. Notifies the sender, resolves the frame's
    /// delegation references, and hands it on to `received`.
    fn arrives(&self, world: &mut World, frame: Frame, duplicate: bool) {
        let mut world = StreamsWorld(world);
        let FrameTag { transfer, ends_transfer, .. } = *FrameTag::of_frame(&frame.sent);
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

    /// Makes the members of the ring refresh their views of it.
    fn reachability_changed(&self, world: &mut World) {
        StreamsWorld(world).streams_mut().ring_changes += 1;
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
        // Freeing the tables is the check for leaks: their model reports any table that remains afterwards.
        world.free_reference_tables();
        world.check_idle_nodes();
    }
}
