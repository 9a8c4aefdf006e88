//! The state with which the simulator executes a plan's actions and carries packets between programs.
//!
//! A message passes through the child modules in this order:
//!
//! 1. `actions` puts it into its sender's inbox.
//! 2. `inboxes` hands it to the program, which encodes it as bytes.
//! 3. `frames` carries the bytes across the network, and puts them into the receiver's inbox as a packet.
//! 4. `decisions` handles the receiver's decision about the packet.
//! 5. `replays` may later send the packet again, as an attacker.
//!
//! A *route* is a sender and a receiver, and the packets of each route are numbered from 0.

mod actions;
pub(super) mod arrivals;
mod decisions;
#[doc(hidden)]
pub mod drills;
mod frames;
pub(crate) mod inboxes;
pub(super) mod late_crashes;
pub(super) mod replays;

pub(super) use actions::{execute_action, first_due_us, offer_single_message, send_probe};
pub(super) use decisions::{MAX_RETRIES, Verdict, packet_decided, record_note, request_retry};
pub(super) use frames::{FrameHeader, frame_arrived, send_control_message, send_frame, send_packet};
pub(super) use inboxes::inbox;
pub(super) use replays::replay;

use super::abilities::Abilities;
use super::attacks::history::{self, History};
use super::attacks::retries::Retries;
use super::attacks::{holds, races, tampering};
use super::event::TAKEN;
use super::guarantee::{Guarantee, Restarts};
use super::plan_fields::PlanFields;
use super::tested_topics::TopicReport;
use super::work::{CapturedPacket, Packet, Sent, Tampering, Work};
use super::workload::Act;
use crate::plan::Plan;
use crate::plan::traffic::ExtraAccounts;
use crate::sorted::{SortedMap, SortedSet};
use crate::units::{ActionId, MessageId, NodeId};
use crate::world::World;
use crate::world::disk::Disk;
use crate::world::recently_accepted::RecentlyAccepted;
use bytes::Bytes;
use groundhog_engine::identity::Did;
use inboxes::Inbox;
use std::sync::Arc;
use std::task::Waker;

// A frame's delay and loss are derived from its route, number and salt. The salts keep frames of different
// kinds independent if they have the same number. The replays of a plan use their action's id plus 1.
pub(super) const PACKET_SALT: u64 = 0;
const CONTROL_SALT: u64 = u64::MAX;
const CHALLENGE_SALT: u64 = u64::MAX - 1;
const RECENT_REPLAY_SALT: u64 = 1 << 63;

/// Calls [`Program::altered`](super::Program::altered) on the bytes of a packet.
pub(super) type Alter = Box<dyn Fn(&Bytes) -> Bytes + Send>;

/// The simulator's state for one run of a program. The [`World`] stores it, so that it outlives crashes.
pub(super) struct Transport {
    /// The plan's actions, in the same order.
    actions: Vec<Act>,
    inboxes: Vec<Inbox>,
    /// The packets that the plan replays, by sender, receiver and number. Each is `None` until it is sent.
    packets_to_replay: SortedMap<(NodeId, NodeId, u64), Option<CapturedPacket>>,
    /// The packets to replay after a crash, each with the neighbour that delivered it. The list of a shared
    /// server holds the packets that any of its replicas accepted.
    recently_accepted: RecentlyAccepted<(NodeId, CapturedPacket)>,
    /// Disk snapshots that have not been restored yet.
    snapshots: SortedMap<ActionId, Box<Disk>>,
    /// The counters of each route, by sender and receiver.
    routes: SortedMap<(NodeId, NodeId), RouteCounters>,
    /// The account of each node. This is a cache, because deriving a key is slow.
    pub accounts: SortedMap<NodeId, Did>,
    pub extra_accounts: ExtraAccounts,
    /// The messages that a node has accepted in an attacker's packet or a network duplicate.
    accepted_as_copy: SortedSet<(NodeId, MessageId)>,
    /// The node that runs the database server of `exec --server`, which all replicas share.
    server: Option<NodeId>,
    /// Whether the guarantee has a time horizon, for which invariants must know when a packet was taken.
    has_horizon: bool,
    /// See [`PlanFields::sends_wait`].
    sends_wait: bool,
    /// Whether the run counts the [attacks and faults that reached the program](super::tested_topics).
    counts_topics: bool,
    /// Whether the program reports the sends and handlers that the run must wait for.
    pub reports_due_work: bool,
    alter: Alter,
    pub abilities: Vec<Abilities>,
    pub history: History,
    pub tamperings: Vec<tampering::Armed>,
    pub holds: holds::Holds,
    pub races: Vec<races::Armed>,
    pub staged_races: Vec<races::Staged>,
    pub retries: Retries,
    drills: drills::Drills,
    late_crashes: late_crashes::LateCrashes,
    /// Whether attackers must wait until the effects of a service have been counted, because a replay could
    /// repair a loss.
    pub holds_replays: bool,
    /// The copies that wait for that, each with its target.
    pub held_copies: Vec<(NodeId, Packet)>,
}

#[derive(Default)]
struct RouteCounters {
    packets_sent: u64,
    control_messages_sent: u64,
    arrivals: arrivals::Arrivals,
}

impl Transport {
    pub fn new(
        plan: &Plan,
        actions: Vec<Act>,
        abilities: &Abilities,
        alter: Alter,
        counts_topics: bool,
    ) -> Self {
        let mut packets_to_replay = SortedMap::new();
        let mut history = History::default();
        history.may_forget = Guarantee::of(plan).restarts == Restarts::Forget;
        for action in &actions {
            if let Some((packet, _)) = action.replayed() {
                packets_to_replay.insert((packet.from, packet.to, packet.number), None);
            }
            history.is_enabled |= matches!(action, Act::ReplayAccepted(_));
        }
        Self {
            actions,
            inboxes: plan.nodes.iter().map(|_| Inbox::default()).collect(),
            packets_to_replay,
            recently_accepted: RecentlyAccepted::new(plan),
            accepted_as_copy: SortedSet::new(),
            snapshots: SortedMap::new(),
            routes: SortedMap::new(),
            accounts: SortedMap::new(),
            extra_accounts: ExtraAccounts::of(plan),
            server: PlanFields::of(plan).server,
            has_horizon: Guarantee::of(plan).horizon_ms > 0,
            sends_wait: PlanFields::of(plan).sends_wait,
            counts_topics,
            reports_due_work: false,
            alter,
            abilities: vec![abilities.clone(); plan.nodes.len()],
            history,
            tamperings: Vec::new(),
            holds: holds::Holds::default(),
            races: Vec::new(),
            staged_races: Vec::new(),
            retries: Retries::default(),
            drills: drills::Drills::default(),
            late_crashes: late_crashes::LateCrashes::new(plan.nodes.len()),
            holds_replays: false,
            held_copies: Vec::new(),
        }
    }

    /// Applies the program's alteration, and marks the packet as altered if that changed its bytes.
    pub fn altered(&self, packet: CapturedPacket) -> CapturedPacket {
        let bytes = (self.alter)(&packet.bytes);
        if bytes == packet.bytes {
            return packet;
        }
        CapturedPacket { sent: Arc::new(Sent { tampering: Some(Tampering::Altered), ..*packet.sent }), bytes }
    }
}

pub fn are_all_ready(world: &World) -> bool {
    world.plan.nodes.iter().all(|node| world.is_ready(node.id))
}

/// Whether the faults have ended, and every node is ready and has nothing to do.
pub fn is_quiet(world: &World) -> bool {
    world.now().as_us() >= world.plan.quiesce_us
        && are_all_ready(world)
        && world.backlog() == 0
        && inboxes::held_work(world) == 0
}

/// The amount of unfinished work for which the end of the run must wait. The world already waits for the
/// workload's messages, but not for their replays and retries. If the plan replays accepted packets or has a
/// server, or the program reports its retries, this therefore counts the drills and the held work. Otherwise it is 0.
pub(super) fn unfinished_work(world: &World) -> u64 {
    let transport = world.protection_state::<Transport>();
    if !transport.history.is_enabled && transport.server.is_none() && !transport.reports_due_work {
        return 0;
    }
    // The world itself decides how long to wait for a node that does not start.
    let waiting_steps = if are_all_ready(world) {
        transport.late_crashes.unfinished_work() + transport.holds.unfinished_work()
    } else {
        0
    };
    transport.drills.unfinished_work() + waiting_steps + inboxes::held_work(world)
}

/// Hands the next item to a program, or registers `waker`.
pub(super) fn next_work(world: &mut World, node: NodeId, waker: &Waker) -> Option<Work> {
    let work = inbox(world, node).take_work(waker);
    match &work {
        // An attacker's replay may be waiting for its target to become idle, as this node just has.
        None => history::replay_to_idle_nodes(world),
        Some(Work::Send(_)) => {}
        Some(Work::Packet(packet)) => {
            let transport = world.protection_state_mut::<Transport>();
            transport.record_progress(node, late_crashes::Progress::TookPacket);
            // If the guarantee lasts only for a time horizon, invariants must know when a packet was taken.
            if transport.has_horizon && packet.is_authentic() {
                record_note(world, node, packet.id(), packet.copy, TAKEN);
            }
        }
    }
    work
}

pub(super) fn node_crashed(world: &mut World, node: NodeId) {
    let transport = world.protection_state_mut::<Transport>();
    transport.late_crashes.record_crash(node);
    transport.history.record_crash(node, transport.server == Some(node));
    inboxes::record_losses(world, node);
}

/// Shows a node's abilities to the invariants. If it has restarted from a crash, replays the packets that it
/// accepted last.
pub(super) fn node_became_ready(world: &mut World, node: NodeId) {
    let abilities = world.protection_state::<Transport>().abilities[node.index()].clone();
    if abilities.declares_anything() || world.plan.protection.is_external() {
        world.observe(node, &abilities);
    }
    if world.protection_state::<Transport>().counts_topics {
        for topic in abilities.undeclared_topics() {
            world.observe(node, &TopicReport::Unavailable(topic));
        }
    }
    // Attackers replay only after a planned crash, and only during the period with faults.
    if world.faults.is_exposed_by_crash(node) {
        replays::replay_recently_accepted(world, node);
    }
}
