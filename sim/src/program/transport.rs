//! Executes a plan's actions and carries packets between programs.
//!
//! An action puts a message into its sender's [`Inbox`]. The program takes it and sends bytes, which cross
//! the simulated network in a *frame* and reach the receiver's inbox as a packet. Frames also carry
//! challenges and control messages; the type of a frame's metadata tells the three apart. A *route* is a
//! sender and a receiver, and the packets of each route are numbered from 0.
//!
//! A program receives each message and packet once. Whatever it still holds when its node crashes is recorded
//! as lost. The state is a [`Transport`], which the [`World`] stores so that it outlives crashes.
//!
//! A *challenge* is a receiver's request to send a message again with a token. A *control message* is sent by
//! a program on its own, and is not part of the workload. A node's `Abilities` are the optional features that
//! its program declares, such as retries or authentication. Some attacks are *armed* by an action, and then
//! wait for the next suitable packet on their route.

use super::abilities::Abilities;
use super::attacks::history::{self, History};
use super::attacks::retries::{self, Retries};
use super::attacks::{forgeries, gaps, races};
use super::event::{NodeEvent, RETRY_REQUESTED, TAKEN};
use super::guarantee::Guarantee;
use super::plan_fields::PlanFields;
use super::tested_topics::TopicReport;
use super::work::{CapturedPacket, ControlMessage, Message, Packet, Sent, Tampering, Work};
use super::workload::{Burst, DiskRollback, ParsedAction, ReplayMode};
use crate::ledger::event::Event;
use crate::ledger::loss::LossCause;
use crate::plan::{Action, Plan};
use crate::sorted::{SortedMap, SortedSet};
use crate::units::{ActionId, FrameNumber, Lane, MessageId, NodeId, SimTime};
use crate::world::World;
use crate::world::disk::Disk;
use crate::world::network::{Connection, Frame, FrameMetadata, Outgoing, REPLAYED};
use crate::world::recently_accepted::RecentlyAccepted;
use bytes::Bytes;
use groundhog_engine::identity::Did;
use std::collections::VecDeque;
use std::sync::Arc;
use std::task::Waker;

/// The limit on the retries of one message. A receiver that challenges every retry would otherwise keep the
/// run going forever.
pub(super) const MAX_RETRIES: u32 = 8;

// A frame's delay and loss are derived from its route, number and salt. The salts keep frames of different
// kinds independent if they have the same number. The replays of a plan use their action's id plus 1.
const PACKET_SALT: u64 = 0;
const CONTROL_SALT: u64 = u64::MAX;
const CHALLENGE_SALT: u64 = u64::MAX - 1;
const RECENT_REPLAY_SALT: u64 = 1 << 63;

/// The payload size of a message that tests a gap in the numbers.
const GAP_MESSAGE_BYTES: u32 = 16;

/// Calls [`Program::altered`](super::Program::altered) on the bytes of a packet.
pub(super) type Alter = Box<dyn Fn(&Bytes) -> Bytes + Send>;

/// The simulator's state for one run of a program.
pub(super) struct Transport {
    /// The plan's actions, in the same order.
    actions: Vec<ParsedAction>,
    inboxes: Vec<Inbox>,
    /// The packets that the plan replays, by sender, receiver and number. Each is `None` until it is sent.
    packets_to_replay: SortedMap<(NodeId, NodeId, u64), Option<CapturedPacket>>,
    /// The packets to replay after a crash, each with the neighbour that delivered it. The list of a shared
    /// server holds the packets that any of its replicas accepted.
    recently_accepted: RecentlyAccepted<(NodeId, CapturedPacket)>,
    /// Disk snapshots that have not been restored yet.
    snapshots: SortedMap<ActionId, Box<Disk>>,
    /// The packet counters, by sender and receiver.
    routes: SortedMap<(NodeId, NodeId), RouteCounters>,
    /// The number of control messages sent, by sender and receiver.
    control_counts: SortedMap<(NodeId, NodeId), u64>,
    /// The account of each node. This is a cache, because deriving a key is slow.
    pub accounts: SortedMap<NodeId, Did>,
    /// The messages that a node has accepted in an attacker's packet or a network duplicate.
    accepted_as_copy: SortedSet<(NodeId, MessageId)>,
    /// The node that runs the server which the replicas of an external program share.
    server: Option<NodeId>,
    /// Whether the guarantee has a time horizon, for which invariants must know when a packet was taken.
    has_horizon: bool,
    /// Whether the run counts the [attacks and faults that reached the program](super::tested_topics).
    counts_topics: bool,
    alter: Alter,
    /// What each node has declared.
    pub abilities: Vec<Abilities>,
    /// The accepted packets that a `ReplayAccepted` action can replay.
    pub history: History,
    /// The armed attacks that send a forged packet just before a genuine one.
    pub forgeries: Vec<forgeries::Armed>,
    /// The armed attacks that hand a copy of a packet to a second node as the original arrives.
    pub races: Vec<races::Armed>,
    /// The state of the retries in which the sending application repeats a message.
    pub retries: Retries,
}

#[derive(Default)]
struct RouteCounters {
    packets_sent: u64,
    highest_arrived: Option<u64>,
}

/// What a node decided about a packet. A challenge counts as a refusal.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    Accepted,
    Refused,
}

/// What waits for a node's program, and what the program has taken and not finished.
#[derive(Default)]
pub(super) struct Inbox {
    pub work: Queue<Work>,
    pub control_messages: Queue<ControlMessage>,
    /// Messages that the program has taken and not sent.
    pub unsent_messages: SortedSet<MessageId>,
    /// Packets that the program has taken and not decided, each with its message unless it is a replay.
    undecided_packets: SortedMap<FrameNumber, Option<MessageId>>,
}

/// A queue with a single waiting task.
pub(super) struct Queue<T> {
    waiting: VecDeque<T>,
    waker: Option<Waker>,
}

impl<T> Default for Queue<T> {
    fn default() -> Self {
        Self { waiting: VecDeque::new(), waker: None }
    }
}

impl<T> Queue<T> {
    pub fn push(&mut self, item: T) {
        self.waiting.push_back(item);
        if let Some(waker) = self.waker.take() {
            waker.wake();
        }
    }

    pub fn pop(&mut self, waker: &Waker) -> Option<T> {
        let next = self.waiting.pop_front();
        if next.is_none() {
            self.waker = Some(waker.clone());
        }
        next
    }
}

impl Transport {
    pub fn new(
        plan: &Plan,
        actions: Vec<ParsedAction>,
        abilities: &Abilities,
        alter: Alter,
        counts_topics: bool,
    ) -> Self {
        let mut packets_to_replay = SortedMap::new();
        let mut history = History::default();
        for action in &actions {
            match action {
                ParsedAction::Replay { recorded: packet, .. } => {
                    packets_to_replay.insert((packet.from, packet.to, packet.number), None);
                }
                ParsedAction::ReplayAccepted(_) => history.is_enabled = true,
                _ => {}
            }
        }
        Self {
            actions,
            inboxes: plan.nodes.iter().map(|_| Inbox::default()).collect(),
            packets_to_replay,
            recently_accepted: RecentlyAccepted::new(plan),
            accepted_as_copy: SortedSet::new(),
            snapshots: SortedMap::new(),
            routes: SortedMap::new(),
            control_counts: SortedMap::new(),
            accounts: SortedMap::new(),
            server: PlanFields::of(plan).server,
            has_horizon: Guarantee::of(plan).horizon_ms > 0,
            counts_topics,
            alter,
            abilities: vec![abilities.clone(); plan.nodes.len()],
            history,
            forgeries: Vec::new(),
            races: Vec::new(),
            retries: Retries::default(),
        }
    }

    /// Whether the node is waiting for work.
    pub fn is_idle(&self, node: NodeId) -> bool {
        self.inboxes[node.index()].work.waker.is_some()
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

/// The amount of unfinished work for which the end of the run must wait. The world already waits for the
/// workload's messages, but not for replays. If the plan replays accepted packets, this therefore counts all
/// queued work, undecided packets and frames in flight. Otherwise it is 0.
pub(super) fn unfinished_work(world: &World) -> u64 {
    let transport = world.protection_state::<Transport>();
    if !transport.history.is_enabled {
        return 0;
    }
    let held: usize =
        transport.inboxes.iter().map(|inbox| inbox.work.waiting.len() + inbox.undecided_packets.len()).sum();
    held as u64 + u64::from(world.has_frames_in_flight())
}

pub(super) fn inbox(world: &mut World, node: NodeId) -> &mut Inbox {
    &mut world.protection_state_mut::<Transport>().inboxes[node.index()]
}

/// Hands the next item to a program, or registers `waker`.
pub(super) fn next_work(world: &mut World, node: NodeId, waker: &Waker) -> Option<Work> {
    let inbox = inbox(world, node);
    let Some(work) = inbox.work.pop(waker) else {
        // The node has just become idle, which an armed replay may be waiting for.
        history::replay_to_idle_nodes(world);
        return None;
    };
    match &work {
        Work::Send(message) => {
            inbox.unsent_messages.insert(message.id);
        }
        Work::Packet(packet) => {
            // Losing a network duplicate loses nothing.
            if !packet.duplicate {
                inbox.undecided_packets.insert(packet.frame, packet.message_at_stake());
            }
            if world.protection_state::<Transport>().has_horizon && packet.is_authentic() {
                record_note(world, node, packet, TAKEN);
            }
        }
    }
    Some(work)
}

/// Records an event that tells the invariants what happened to `packet`. `what` is `TAKEN` when the packet is
/// handed to the program, and `RETRY_REQUESTED` when the program answers it with a challenge.
fn record_note(world: &mut World, node: NodeId, packet: &Packet, what: &'static str) {
    let life = world.life(node);
    world.see(&NodeEvent::Noted { message: packet.id(), node, life, copy: packet.copy, what });
}

/// When an action is first due. For a restore, that is when its snapshot is taken.
pub(super) fn first_due_us(world: &World, index: u32) -> u64 {
    match &world.protection_state::<Transport>().actions[index as usize] {
        ParsedAction::Restore(rollback) => rollback.taken_us,
        _ => world.plan.actions[index as usize].at_us,
    }
}

/// Executes the action at `index` in the plan. `ordinal` counts its executions from 0: a burst has one per
/// message, and a restore has two.
pub(super) fn execute_action(world: &mut World, index: u32, ordinal: u32) {
    let plan = Arc::clone(&world.plan);
    let action = &plan.actions[index as usize];
    let node = action.node;
    match world.protection_state::<Transport>().actions[index as usize].clone() {
        ParsedAction::Send(burst) => offer_message(world, index, ordinal, &burst, None),
        ParsedAction::NumberGaps { to, count, every_us } => {
            // This attack makes the sender skip to extreme packet numbers. It needs a program that declares
            // the width of its numbers.
            let bits = world.protection_state::<Transport>().abilities[node.index()].number_bits;
            if let Some(skip_to) = bits.and_then(|bits| gaps::skip_target(bits, ordinal)) {
                let burst = Burst { to, count, every_us, bytes: GAP_MESSAGE_BYTES };
                offer_message(world, index, ordinal, &burst, Some(skip_to));
            }
        }
        ParsedAction::ReplayAccepted(selection) => {
            history::replay_when_idle(world, action.id, node, selection)
        }
        ParsedAction::Forge { to, ahead } => {
            let forgery = forgeries::Armed { from: node, to, ahead };
            world.protection_state_mut::<Transport>().forgeries.push(forgery);
        }
        ParsedAction::Race { to, target } => {
            let race = races::Armed { from: node, to, target };
            world.protection_state_mut::<Transport>().races.push(race);
        }
        ParsedAction::Retry { to, after_us } => {
            let retry = retries::Armed { from: node, to, after_us };
            world.protection_state_mut::<Transport>().retries.armed.push(retry);
        }
        // The first execution takes the snapshot, and the second restores it.
        ParsedAction::Restore(_) if ordinal == 0 => {
            let snapshot = Box::new(world.disk(node).clone());
            world.protection_state_mut::<Transport>().snapshots.insert(action.id, snapshot);
            world.act_again(SimTime::from_us(action.at_us), index, ordinal + 1);
        }
        ParsedAction::Restore(DiskRollback { down_us, .. }) => {
            let snapshot = world.protection_state_mut::<Transport>().snapshots.remove(&action.id);
            world.restore_disk(node, *snapshot.expect("the snapshot is taken first"), down_us);
        }
        ParsedAction::Replay { recorded, target } => {
            let key = (recorded.from, recorded.to, recorded.number);
            let transport = world.protection_state::<Transport>();
            // The packet to replay may not have been sent yet.
            let Some(packet) = transport.packets_to_replay[&key].clone() else {
                return world.record(&Event::ReplayMissed { node });
            };
            let packet =
                if recorded.manner == ReplayMode::Altered { transport.altered(packet) } else { packet };
            let salt = u64::from(action.id.0) + 1;
            replay(world, node, target, salt, packet);
        }
    }
}

/// Hands one message of a burst to its sender, and schedules the next. `skip_to` is the packet number to
/// which the sender must jump for this message, if any.
fn offer_message(world: &mut World, index: u32, ordinal: u32, burst: &Burst, skip_to: Option<u64>) {
    let Action { id: action, at_us, node, .. } = world.plan.actions[index as usize];
    let Burst { to, count, every_us, bytes } = *burst;
    if ordinal + 1 < count {
        let after_us = every_us.saturating_mul(u64::from(ordinal) + 1);
        world.act_again(SimTime::from_us(at_us.saturating_add(after_us)), index, ordinal + 1);
    }
    let id = MessageId { action, ordinal };
    world.record(&Event::Intended { message: id, node, to, lane: Lane(0) });
    if !world.is_ready(node) {
        return world.record(&Event::NotSent { message: id, node, cause: LossCause::NOT_READY });
    }
    let intended = world.now();
    let message =
        Message { id, copy: 0, first_copy: 0, token: None, skip_to, is_repeat: false, intended, to, bytes };
    inbox(world, node).work.push(Work::Send(message));
}

/// Releases a packet that a node has decided, and remembers it for replays if the node acts on it.
pub(super) fn packet_decided(world: &mut World, node: NodeId, packet: Packet, verdict: Verdict) {
    let is_accepted = verdict == Verdict::Accepted;
    let transport = world.protection_state_mut::<Transport>();
    transport.inboxes[node.index()].undecided_packets.remove(&packet.frame);
    if is_accepted && packet.is_authentic() {
        // A crash of the node or of its server can lose the acceptance. The packet is listed under both, so
        // that it is replayed when either of them restarts.
        for node_or_server in [node].into_iter().chain(transport.server) {
            transport.recently_accepted.record(node_or_server, || (packet.from, packet.capture()));
        }
        transport.history.record(node, &packet);
        if packet.copy == REPLAYED || packet.duplicate {
            transport.accepted_as_copy.insert((node, packet.id()));
        }
    }
    // A *topic* is a kind of attack or fault. The run reports which ones reached the program.
    if transport.counts_topics {
        world.observe(node, &TopicReport::Decided { packet, is_accepted });
    }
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
    if !world.is_exposed_by_crash(node) {
        return;
    }
    let salt = RECENT_REPLAY_SALT + u64::from(world.life(node).0);
    let is_server = world.protection_state::<Transport>().server == Some(node);
    for (from, packet) in world.protection_state::<Transport>().recently_accepted.packets_of(node) {
        if is_server {
            // Both ends of the packet's route are replicas that use the server, so both get the replay.
            let sender = packet.sent.sender;
            let receiver = packet.sent.message.to;
            replay(world, sender, receiver, salt, packet.clone());
            replay(world, receiver, sender, salt, packet);
        } else {
            replay(world, from, node, salt, packet);
        }
    }
}

/// Sends a recorded packet as an attacker at `from`.
pub(super) fn replay(world: &mut World, from: NodeId, to: NodeId, salt: u64, packet: CapturedPacket) {
    if world.connection(from, to).is_none() {
        return world.record(&Event::ReplayMissed { node: from });
    }
    let CapturedPacket { sent, bytes } = packet;
    // Label the frame in timelines.
    world.name_replayed(|| format!("message {}", sent.message.id));
    let header = FrameHeader { from, to, message: None, copy: REPLAYED, number: sent.number, salt };
    send_frame(world, header, sent, bytes);
}

/// The addressing and identity of a frame to send.
#[derive(Clone, Copy)]
pub(super) struct FrameHeader {
    pub from: NodeId,
    pub to: NodeId,
    /// The message that is lost if the frame is lost.
    pub message: Option<MessageId>,
    /// Which copy of the message it is, or [`REPLAYED`].
    pub copy: u32,
    /// Together with the route and `salt`, this selects the frame's random delay and loss.
    pub number: u64,
    pub salt: u64,
}

/// Sends a frame, or returns false if the nodes are not connected.
pub(super) fn send_frame(
    world: &mut World,
    header: FrameHeader,
    metadata: FrameMetadata,
    bytes: Bytes,
) -> bool {
    let FrameHeader { from, to, message, copy, number, salt } = header;
    let Some(Connection { generation, .. }) = world.connection(from, to) else { return false };
    let identity = [from.0.into(), to.0.into(), number, salt];
    world.send(Outgoing {
        from,
        to,
        lane: Lane(0),
        channel: 0,
        generation,
        message,
        copy,
        identity,
        carried: metadata,
        bytes,
    });
    true
}

/// Sends the program's packet for `message`, and records it if the plan replays it.
pub(super) fn send_packet(world: &mut World, from: NodeId, message: &Message, bytes: Bytes) {
    let now = world.now();
    let to = message.to;
    let transport = world.protection_state_mut::<Transport>();
    transport.inboxes[from.index()].unsent_messages.remove(&message.id);
    let route = transport.routes.entry((from, to)).or_default();
    let number = route.packets_sent;
    route.packets_sent += 1;
    let sent = Arc::new(Sent { message: *message, sender: from, number, at: now, tampering: None });
    if let Some(slot) = transport.packets_to_replay.get_mut(&(from, to, number))
        && slot.is_none()
    {
        *slot = Some(CapturedPacket { sent: Arc::clone(&sent), bytes: bytes.clone() });
    }
    forgeries::send_if_armed(world, &sent, &bytes);
    let header =
        FrameHeader { from, to, message: Some(message.id), copy: message.copy, number, salt: PACKET_SALT };
    if !send_frame(world, header, sent, bytes) {
        let cause = world.network().disconnection_cause(from, to);
        world.record(&Event::NotSent { message: message.id, node: from, cause });
    }
}

pub(super) fn send_control_message(world: &mut World, from: NodeId, to: NodeId, bytes: Bytes) {
    if world.connection(from, to).is_none() {
        return;
    }
    let count = world.protection_state_mut::<Transport>().control_counts.entry((from, to)).or_default();
    let number = *count;
    *count += 1;
    let header = FrameHeader { from, to, message: None, copy: 0, number, salt: CONTROL_SALT };
    send_frame(world, header, Arc::new(()), bytes);
}

/// Sends a challenge to the sender of `packet`. The frame carries the retry, so losing the frame loses the
/// message.
pub(super) fn request_retry(world: &mut World, node: NodeId, packet: &Packet, token: u64) {
    // No sender waits for the answer to a network duplicate or a replay, so neither leads to a retry.
    if packet.duplicate || packet.copy == REPLAYED || packet.copy >= MAX_RETRIES {
        return;
    }
    let Sent { message, sender, number, .. } = *packet.sent;
    // A replay or a network duplicate may have overtaken this packet and been accepted. A retry would then
    // deliver the message a second time, in a new packet. Only a program that declares the `retries` ability
    // promises to act once in that case, so the simulator sends no retry for other programs.
    let transport = world.protection_state::<Transport>();
    if transport.accepted_as_copy.contains(&(node, message.id))
        && !transport.abilities[sender.index()].retries
    {
        return;
    }
    record_note(world, node, packet, RETRY_REQUESTED);
    // A sender that has crashed since it sent the packet no longer has the message.
    if !world.is_ready(sender) || world.life(sender) != packet.from_life {
        return world.record(&Event::NotSent {
            message: message.id,
            node: sender,
            cause: LossCause::SENDER_CRASH,
        });
    }
    let copy = packet.copy + 1;
    let retry = Arc::new(Message { copy, first_copy: copy, token: Some(token), skip_to: None, ..message });
    let bytes = Bytes::copy_from_slice(&token.to_be_bytes());
    let header = FrameHeader {
        from: node,
        to: sender,
        message: Some(message.id),
        copy: packet.copy,
        number,
        salt: CHALLENGE_SALT,
    };
    if !send_frame(world, header, retry, bytes) {
        let cause = world.network().disconnection_cause(sender, node);
        world.record(&Event::NotSent { message: message.id, node: sender, cause });
    }
}

/// Queues an arriving packet, challenge or control message.
pub(super) fn frame_arrived(world: &mut World, frame: Frame, duplicate: bool) {
    let generation = frame.sent.generation;
    let Outgoing { from, to, copy, carried, bytes, .. } = frame.sent;
    // The metadata is a `Message` for a challenge, a `Sent` for a packet, and `()` for a control message.
    if let Some(retry) = carried.downcast_ref::<Message>() {
        if !duplicate {
            inbox(world, to).work.push(Work::Send(*retry));
        }
        return;
    }
    let Ok(sent) = carried.downcast::<Sent>() else {
        return inbox(world, to).control_messages.push(ControlMessage { from, bytes });
    };
    let from_life = world.life(from);
    let transport = world.protection_state_mut::<Transport>();
    let highest_arrived = &mut transport.routes.entry((sent.sender, to)).or_default().highest_arrived;
    let is_forged = sent.tampering == Some(Tampering::Forged);
    // A forgery counts as an attacker's packet.
    let copy = if is_forged { REPLAYED } else { copy };
    // An original is not a replay, a retransmission, a network duplicate or a retry by the application.
    // `first_copy` is the copy number with which the sender's program was given the message, so a replay or
    // a retransmission has a different number.
    let is_original = copy == sent.message.first_copy && !duplicate && !sent.message.is_repeat;
    let in_order = is_original && *highest_arrived < Some(sent.number);
    // Two kinds of packet must not make later genuine packets look out of order. One is a packet that an
    // attacker has redirected to this node, whose number belongs to another route. The other is a forgery.
    if sent.message.to == to && !is_forged {
        *highest_arrived = (*highest_arrived).max(Some(sent.number));
    }
    let connection = generation.0;
    let packet =
        Packet { frame: frame.number, duplicate, copy, sent, in_order, from, connection, from_life, bytes };
    if is_original && !transport.races.is_empty() {
        races::copy_if_armed(world, to, &packet);
    }
    inbox(world, to).work.push(Work::Packet(packet));
}

/// Records everything that a crashed node held as lost.
pub(super) fn node_crashed(world: &mut World, node: NodeId) {
    let Inbox { work, unsent_messages, undecided_packets, .. } = std::mem::take(inbox(world, node));
    let mut lost_packets = undecided_packets;
    for queued in work.waiting {
        match queued {
            Work::Send(message) => {
                world.record(&Event::NotSent { message: message.id, node, cause: LossCause::SENDER_CRASH });
            }
            Work::Packet(packet) if !packet.duplicate => {
                lost_packets.insert(packet.frame, packet.message_at_stake());
            }
            Work::Packet(_) => {}
        }
    }
    for message in unsent_messages {
        world.record(&Event::NotSent { message, node, cause: LossCause::SENDER_CRASH });
    }
    for (frame, message) in lost_packets {
        world.record(&Event::FrameLost { frame, message, cause: LossCause::RECEIVER_CRASH });
    }
}
