//! Executes a plan's actions and carries packets between programs.
//!
//! A program receives each message and packet once. Whatever it still holds when its node crashes is recorded as lost.

use super::abilities::Abilities;
use super::attacks::history::{self, History};
use super::attacks::retries::{self, Retries};
use super::attacks::{forgeries, gaps, races};
use super::event::{NodeEvent, RETRY_REQUESTED, TAKEN};
use super::guarantee::Guarantee;
use super::plan_fields::PlanFields;
use super::tried::TopicReport;
use super::work::{ControlMessage, Message, OnWire, Packet, Sent, Tampering, Work};
use super::workload::{Burst, DiskRollback, ReplayMode, Step};
use crate::ledger::event::Event;
use crate::ledger::loss::LossCause;
use crate::plan::{Action, Plan};
use crate::units::{ActionId, FrameNumber, Lane, MessageId, NodeId, SimTime};
use crate::world::World;
use crate::world::disk::Disk;
use crate::world::network::{Connection, Frame, FrameMetadata, Outgoing, REPLAYED};
use crate::world::recently_accepted::RecentlyAccepted;
use bytes::Bytes;
use groundhog_engine::identity::Did;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::task::Waker;

/// A receiver that challenges every retry would otherwise keep the run going forever.
pub(super) const MAX_RETRIES: u32 = 8;

/// These distinguish the random link behaviour of a frame from that of a packet or a replay with the same number.
const CONTROL_SALT: u64 = u64::MAX;
const CHALLENGE_SALT: u64 = u64::MAX - 1;
const RECENT_REPLAY_SALT: u64 = 1 << 63;

/// The payload size of a message that tests a gap in the numbers.
const GAP_MESSAGE_BYTES: u32 = 16;

/// [`Program::altered`](super::Program::altered).
pub(super) type Alter = Box<dyn Fn(&Bytes) -> Bytes + Send>;

/// The simulator's state for one run of a program.
pub(super) struct Transport {
    acts: Vec<Step>,
    nodes: Vec<Inbox>,
    /// The packets that the plan replays, by sender, receiver and number. Each is `None` until it is sent.
    recorded: BTreeMap<(NodeId, NodeId, u64), Option<OnWire>>,
    /// The packets to replay after a crash, each with the neighbour that delivered it. A server has those of all nodes.
    accepted: RecentlyAccepted<(NodeId, OnWire)>,
    /// Disk snapshots that have not been restored yet.
    snapshots: BTreeMap<ActionId, Box<Disk>>,
    /// For each route, the number of packets sent and the highest number that has arrived.
    passed: BTreeMap<(NodeId, NodeId), (u64, Option<u64>)>,
    /// The number of control messages sent on each route.
    told: BTreeMap<(NodeId, NodeId), u64>,
    /// A cache, because deriving a key is slow.
    pub accounts: BTreeMap<NodeId, Did>,
    /// The messages that a node has accepted in an attacker's packet or a network duplicate.
    accepted_as_copy: BTreeSet<(NodeId, MessageId)>,
    server: Option<NodeId>,
    has_horizon: bool,
    /// Whether the run counts the [attacks and faults that reached the program](super::tried).
    counts_topics: bool,
    alter: Alter,
    /// What each node has declared.
    pub abilities: Vec<Abilities>,
    pub history: History,
    pub forgeries: Vec<forgeries::Armed>,
    pub races: Vec<races::Armed>,
    pub retries: Retries,
}

#[derive(Default)]
pub(super) struct Inbox {
    pub work: Queue<Work>,
    pub told: Queue<ControlMessage>,
    /// Messages that the program has taken and not sent.
    pub messages: BTreeSet<MessageId>,
    /// Packets that the program has taken and not decided.
    pub packets: BTreeMap<FrameNumber, Option<MessageId>>,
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
    pub fn push(&mut self, one: T) {
        self.waiting.push_back(one);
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
        acts: Vec<Step>,
        abilities: &Abilities,
        alter: Alter,
        counts_topics: bool,
    ) -> Self {
        let mut recorded = BTreeMap::new();
        let mut history = History::default();
        for act in &acts {
            match act {
                Step::Replay { recorded: packet, .. } => {
                    recorded.insert((packet.from, packet.to, packet.number), None);
                }
                Step::ReplayAccepted(_) => history.is_kept = true,
                _ => {}
            }
        }
        Self {
            acts,
            nodes: plan.nodes.iter().map(|_| Inbox::default()).collect(),
            recorded,
            accepted: RecentlyAccepted::new(plan),
            accepted_as_copy: BTreeSet::new(),
            snapshots: BTreeMap::new(),
            passed: BTreeMap::new(),
            told: BTreeMap::new(),
            accounts: BTreeMap::new(),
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
        self.nodes[node.index()].work.waker.is_some()
    }

    pub fn altered(&self, (sent, bytes): OnWire) -> OnWire {
        let altered = (self.alter)(&bytes);
        if altered == bytes {
            return (sent, bytes);
        }
        (Arc::new(Sent { tampering: Some(Tampering::Altered), ..*sent }), altered)
    }
}

/// The amount of unfinished work that delays the end of a run which replays accepted packets. The backlog of messages
/// does not include replays.
pub(super) fn unfinished(world: &World) -> u64 {
    let transport = world.protection_state::<Transport>();
    if !transport.history.is_kept {
        return 0;
    }
    let held: usize =
        transport.nodes.iter().map(|inbox| inbox.work.waiting.len() + inbox.packets.len()).sum();
    held as u64 + u64::from(world.has_frames_in_flight())
}

pub(super) fn inbox(world: &mut World, node: NodeId) -> &mut Inbox {
    &mut world.protection_state_mut::<Transport>().nodes[node.index()]
}

/// Hands the next item to a program, or registers `waker`.
pub(super) fn next_work(world: &mut World, node: NodeId, waker: &Waker) -> Option<Work> {
    let inbox = inbox(world, node);
    let Some(work) = inbox.work.pop(waker) else {
        history::replay_to_idle_nodes(world);
        return None;
    };
    match &work {
        Work::Send(message) => {
            inbox.messages.insert(message.id);
        }
        Work::Packet(packet) => {
            if !packet.duplicate {
                inbox.packets.insert(packet.frame, packet.message());
            }
            if world.protection_state::<Transport>().has_horizon && packet.is_authentic() {
                note(world, node, packet, TAKEN);
            }
        }
    }
    Some(work)
}

fn note(world: &mut World, node: NodeId, packet: &Packet, what: &'static str) {
    let life = world.life(node);
    world.see(&NodeEvent::Noted { message: packet.id(), node, life, copy: packet.copy, what });
}

/// When an action is first due. For a restore, that is when its snapshot is taken.
pub(super) fn first_due_us(world: &World, index: u32) -> u64 {
    match &world.protection_state::<Transport>().acts[index as usize] {
        Step::Restore(put_back) => put_back.taken_us,
        _ => world.plan.actions[index as usize].at_us,
    }
}

/// Executes an action for the `ordinal`-th time.
pub(super) fn act(world: &mut World, index: u32, ordinal: u32) {
    let plan = Arc::clone(&world.plan);
    let action = &plan.actions[index as usize];
    let node = action.node;
    match world.protection_state::<Transport>().acts[index as usize].clone() {
        Step::Send(burst) => offer(world, index, ordinal, &burst, None),
        Step::NumberGaps { to, count, every_us } => {
            let bits = world.protection_state::<Transport>().abilities[node.index()].number_bits;
            if let skip_to @ Some(_) = bits.and_then(|bits| gaps::number(bits, ordinal)) {
                offer(
                    world,
                    index,
                    ordinal,
                    &Burst { to, count, every_us, bytes: GAP_MESSAGE_BYTES },
                    skip_to,
                );
            }
        }
        Step::ReplayAccepted(selection) => history::arm(world, action.id, node, selection),
        Step::Forge { to, ahead } => {
            world.protection_state_mut::<Transport>().forgeries.push(forgeries::Armed {
                from: node,
                to,
                ahead,
            });
        }
        Step::Race { to, target } => {
            world.protection_state_mut::<Transport>().races.push(races::Armed { from: node, to, target })
        }
        Step::Retry { to, after_us } => {
            world.protection_state_mut::<Transport>().retries.armed.push(retries::Armed {
                from: node,
                to,
                after_us,
            });
        }
        Step::Restore(_) if ordinal == 0 => {
            let copy = Box::new(world.disk(node).clone());
            world.protection_state_mut::<Transport>().snapshots.insert(action.id, copy);
            world.act_again(SimTime::from_us(action.at_us), index, 1);
        }
        Step::Restore(DiskRollback { down_us, .. }) => {
            let copy = world.protection_state_mut::<Transport>().snapshots.remove(&action.id);
            world.restore_disk(node, *copy.expect("the snapshot is taken first"), down_us);
        }
        Step::Replay { recorded, target } => {
            let name = (recorded.from, recorded.to, recorded.number);
            let transport = world.protection_state::<Transport>();
            let Some(packet) = transport.recorded[&name].clone() else {
                return world.record(&Event::ReplayMissed { node });
            };
            let packet =
                if recorded.manner == ReplayMode::Altered { transport.altered(packet) } else { packet };
            replay(world, (node, target), u64::from(action.id.0) + 1, packet);
        }
    }
}

/// Hands one message of a burst to its sender, and schedules the next.
fn offer(world: &mut World, index: u32, ordinal: u32, burst: &Burst, skip_to: Option<u64>) {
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
pub(super) fn decided(world: &mut World, node: NodeId, packet: Packet, is_accepted: bool) {
    let transport = world.protection_state_mut::<Transport>();
    transport.nodes[node.index()].packets.remove(&packet.frame);
    if is_accepted && packet.is_authentic() {
        for keeper in [node].into_iter().chain(transport.server) {
            transport.accepted.record(keeper, || (packet.from, packet.on_wire()));
        }
        transport.history.record(node, &packet);
        if packet.copy == REPLAYED || packet.duplicate {
            transport.accepted_as_copy.insert((node, packet.id()));
        }
    }
    if transport.counts_topics {
        world.observe(node, &TopicReport::Decided { packet, is_accepted });
    }
}

/// Shows a node's abilities to the invariants. If it has restarted from a crash, replays the packets that it accepted last.
pub(super) fn ready(world: &mut World, node: NodeId) {
    let abilities = world.protection_state::<Transport>().abilities[node.index()].clone();
    if abilities.declares_anything() || world.plan.protection.is_external() {
        world.observe(node, &abilities);
    }
    if world.protection_state::<Transport>().counts_topics {
        for topic in abilities.undeclared_topics() {
            world.observe(node, &TopicReport::Unavailable(topic));
        }
    }
    if !world.is_exposed_by_crash(node) {
        return;
    }
    let salt = RECENT_REPLAY_SALT + u64::from(world.life(node).0);
    let is_server = world.protection_state::<Transport>().server == Some(node);
    for (from, packet) in world.protection_state::<Transport>().accepted.of(node) {
        if is_server {
            // Both ends of the packet's route are replicas.
            let Sent { by, message: Message { to, .. }, .. } = *packet.0;
            replay(world, (by, to), salt, packet.clone());
            replay(world, (to, by), salt, packet);
        } else {
            replay(world, (from, node), salt, packet);
        }
    }
}

/// Sends a recorded packet as an attacker at `from`.
pub(super) fn replay(world: &mut World, (from, to): (NodeId, NodeId), salt: u64, (sent, bytes): OnWire) {
    if world.connection(from, to).is_none() {
        return world.record(&Event::ReplayMissed { node: from });
    }
    world.name_replayed(|| format!("message {}", sent.message.id));
    send_frame(world, (from, to), (None, REPLAYED), [sent.number, salt], sent, bytes);
}

/// Sends a frame, or returns false if the nodes are not connected.
pub(super) fn send_frame(
    world: &mut World,
    (from, to): (NodeId, NodeId),
    (message, copy): (Option<MessageId>, u32),
    [number, salt]: [u64; 2],
    carried: FrameMetadata,
    bytes: Bytes,
) -> bool {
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
        carried,
        bytes,
    });
    true
}

pub(super) fn send(world: &mut World, from: NodeId, message: &Message, bytes: Bytes) {
    let now = world.now();
    let to = message.to;
    let kept = world.protection_state_mut::<Transport>();
    kept.nodes[from.index()].messages.remove(&message.id);
    let (passed, _) = kept.passed.entry((from, to)).or_default();
    let number = *passed;
    *passed += 1;
    let sent = Arc::new(Sent { message: *message, by: from, number, at: now, tampering: None });
    if let Some(place @ None) = kept.recorded.get_mut(&(from, to, number)) {
        *place = Some((Arc::clone(&sent), bytes.clone()));
    }
    forgeries::precede(world, &sent, &bytes);
    if !send_frame(world, (from, to), (Some(message.id), message.copy), [number, 0], sent, bytes) {
        let cause = world.network().disconnection_cause(from, to);
        world.record(&Event::NotSent { message: message.id, node: from, cause });
    }
}

pub(super) fn tell(world: &mut World, from: NodeId, to: NodeId, bytes: Bytes) {
    if world.connection(from, to).is_none() {
        return;
    }
    let told = world.protection_state_mut::<Transport>().told.entry((from, to)).or_default();
    let number = *told;
    *told += 1;
    send_frame(world, (from, to), (None, 0), [number, CONTROL_SALT], Arc::new(()), bytes);
}

/// Sends a challenge to the sender of `packet`. The frame carries the retry, so losing the frame loses the message.
pub(super) fn request_retry(world: &mut World, node: NodeId, packet: &Packet, token: u64) {
    if packet.duplicate || packet.copy == REPLAYED || packet.copy >= MAX_RETRIES {
        return;
    }
    let Sent { message, by: sender, number, .. } = *packet.sent;
    // If a copy has overtaken the packet, this would retry an accepted message. Only a program that declares retries can detect that.
    let transport = world.protection_state::<Transport>();
    if transport.accepted_as_copy.contains(&(node, message.id))
        && !transport.abilities[sender.index()].retries
    {
        return;
    }
    note(world, node, packet, RETRY_REQUESTED);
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
    if !send_frame(
        world,
        (node, sender),
        (Some(message.id), packet.copy),
        [number, CHALLENGE_SALT],
        retry,
        bytes,
    ) {
        let cause = world.network().disconnection_cause(sender, node);
        world.record(&Event::NotSent { message: message.id, node: sender, cause });
    }
}

/// Queues an arriving packet, challenge or control message.
pub(super) fn received(world: &mut World, frame: Frame, duplicate: bool) {
    let generation = frame.sent.generation;
    let Outgoing { from, to, copy, carried, bytes, .. } = frame.sent;
    if let Some(retry) = carried.downcast_ref::<Message>() {
        if !duplicate {
            inbox(world, to).work.push(Work::Send(*retry));
        }
        return;
    }
    let Ok(sent) = carried.downcast::<Sent>() else {
        return inbox(world, to).told.push(ControlMessage { from, bytes });
    };
    let from_life = world.life(from);
    let kept = world.protection_state_mut::<Transport>();
    let (_, highest) = kept.passed.entry((sent.by, to)).or_default();
    let is_forged = sent.tampering == Some(Tampering::Forged);
    let copy = if is_forged { REPLAYED } else { copy };
    let is_original = copy == sent.message.first_copy && !duplicate && !sent.message.is_repeat;
    let in_order = is_original && *highest < Some(sent.number);
    // The number of a redirected packet belongs to another route, and a forgery must not displace the genuine packet.
    if sent.message.to == to && !is_forged {
        *highest = (*highest).max(Some(sent.number));
    }
    let connection = generation.0;
    let packet =
        Packet { frame: frame.number, duplicate, copy, sent, in_order, from, connection, from_life, bytes };
    if is_original && !kept.races.is_empty() {
        races::copy(world, to, &packet);
    }
    inbox(world, to).work.push(Work::Packet(packet));
}

/// Records everything that a crashed node held as lost.
pub(super) fn died(world: &mut World, node: NodeId) {
    let Inbox { work, messages, packets, .. } = std::mem::take(inbox(world, node));
    let mut lost = packets;
    for work in work.waiting {
        match work {
            Work::Send(message) => {
                world.record(&Event::NotSent { message: message.id, node, cause: LossCause::SENDER_CRASH });
            }
            Work::Packet(packet) if !packet.duplicate => drop(lost.insert(packet.frame, packet.message())),
            Work::Packet(_) => {}
        }
    }
    for message in messages {
        world.record(&Event::NotSent { message, node, cause: LossCause::SENDER_CRASH });
    }
    for (frame, message) in lost {
        world.record(&Event::FrameLost { frame, message, cause: LossCause::RECEIVER_CRASH });
    }
}
