//! One node as its program sees it, and what the world keeps for it: what is to be sent, and what has arrived.
//!
//! Promise: a program is told of a message or a packet once; whatever it holds when its life ends is told as lost.

use super::event::Seen;
use super::workload::{Act, Burst, Manner, PutBack};
use crate::accounts::{account, key_pair};
use crate::draw::{Draws, Purpose};
use crate::ledger::actor::Task;
use crate::ledger::event::{Event, Seen as SeenByWorld};
use crate::ledger::loss::LossCause;
use crate::plan::Plan;
use crate::units::{ActionId, FrameNumber, Lane, Life, MessageId, NodeId, SimTime};
use crate::world::disk::Disk;
use crate::world::network::{Carried, Connection, Frame, Outgoing, REPLAYED};
use crate::world::{Node, World};
use bytes::Bytes;
use groundhog_engine::bugs::Bugs;
use groundhog_engine::host::Host;
use groundhog_engine::identity::Did;
use groundhog_engine::identity::signing::{Crypto, KeyPair};
use serde::de::DeserializeOwned;
use std::any::Any;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::task::{Poll, Waker};

/// The next thing to do.
#[derive(Debug)]
pub enum Work {
    /// The workload wants this sent.
    Send(Message),
    /// This has arrived.
    Packet(Packet),
}

/// What another node has [told](Peer::tell) this one. It may come twice.
#[derive(Debug)]
pub struct Told {
    /// The peer that sent it.
    pub from: NodeId,
    /// What was on the wire.
    pub bytes: Bytes,
}

/// A message that the workload wants sent.
#[derive(Clone, Copy, Debug)]
pub struct Message {
    /// Which.
    pub id: MessageId,
    /// Which copy of it is sent, from 0: a program that sends it again counts this up.
    pub copy: u32,
    intended: SimTime,
    /// To whom.
    pub to: NodeId,
    /// Bytes of its data.
    pub bytes: u32,
}

/// A packet that has arrived. Whoever takes it acts on it or refuses it.
#[derive(Debug)]
pub struct Packet {
    frame: FrameNumber,
    duplicate: bool,
    /// Which copy of its message it is; [`REPLAYED`] where an attacker sent it.
    pub copy: u32,
    sent: Arc<Sent>,
    in_order: bool,
    /// The peer at the other end of the connection that it came by: whoever sent it, or sent it again.
    pub from: NodeId,
    /// Which connection with that peer: counted up each time that one is made.
    pub connection: u32,
    /// Which life of that peer is at its other end.
    pub from_life: Life,
    /// What was on the wire.
    pub bytes: Bytes,
}

impl Packet {
    /// The workload's message in it, which an attacker may have sent again.
    pub fn id(&self) -> MessageId {
        self.sent.message
    }

    /// The workload's message that is lost with it; none with what an attacker sent.
    fn message(&self) -> Option<MessageId> {
        (self.copy != REPLAYED).then_some(self.sent.message)
    }
}

/// What the world knows of a packet.
#[derive(Debug)]
struct Sent {
    message: MessageId,
    by: NodeId,
    number: u64,
    intended: SimTime,
    at: SimTime,
}

/// A node in one life. Cheap to clone, for each task of its program.
#[derive(Clone)]
pub struct Peer(pub(super) Node);

impl Peer {
    /// Which node.
    pub const fn id(&self) -> NodeId {
        self.0.id()
    }

    /// Which of its lives, from 0.
    pub const fn life(&self) -> Life {
        self.0.life()
    }

    /// Its clocks, its disk and its processor.
    pub const fn host(&self) -> &Host {
        self.0.host()
    }

    /// Inspects the node's disk without an event, a fault or simulated time. `inspect` must not call back into the node.
    pub fn inspect_disk<T>(&self, inspect: impl FnOnce(&Disk) -> T) -> T {
        self.0.inspect_disk(inspect)
    }

    /// The configuration of every node, drawn from the program's own keys.
    ///
    /// # Panics
    /// When the plan says no such thing.
    pub fn config<T: DeserializeOwned>(&self) -> T {
        self.0.shared().with(|world| world.plan.config.clone()).said()
    }

    /// The injected bugs of every node.
    ///
    /// # Panics
    /// When the plan names one that its protection does not have, which is checked before a run begins.
    pub fn bugs(&self) -> Bugs {
        let found = self.0.shared().with(|world| world.plan.protection.vocabulary().bugs(&world.plan.bugs));
        found.expect("a plan names injected bugs that there are")
    }

    /// The key of this node's account.
    pub fn key_pair(&self) -> KeyPair {
        key_pair(self.0.shared().with(|world| world.plan.seed), self.id(), 0)
    }

    /// The DID of a node's account.
    pub fn account_of(&self, node: NodeId) -> Did {
        self.0.shared().with(|world| {
            let seed = world.plan.seed;
            *world.kept_mut::<Kept>().accounts.entry(node).or_insert_with(|| account(seed, node))
        })
    }

    /// How signatures are made and checked.
    pub fn crypto(&self) -> Crypto {
        self.0.shared().with(|world| world.plan.crypto)
    }

    /// A number that is the same in each run of the plan, and another for each purpose and life.
    pub fn random(&self, purpose: u64) -> u64 {
        let words = [u64::from(self.id().0) << 32 | u64::from(self.life().0), purpose];
        let seed = self.0.shared().with(|world| world.plan.seed);
        Draws::new(seed).draw(Purpose::Program, words).below(u64::MAX)
    }

    /// The node can take work: it is connected to whom it is linked.
    pub fn ready(&self) {
        self.0.ready(None);
    }

    /// The same; `says` is what its protection says of itself from now on, for invariants that
    /// [ask](crate::invariants::View::asked). They ask when something is seen of the program, so that it must hold no lock
    /// then.
    pub fn ready_to_say<T: Any>(&self, says: impl Fn() -> T + Send + 'static) {
        self.0.ready(Some(Box::new(move || Some(Box::new(says())))));
    }

    /// The program cannot begin, for a reason in kebab case: the process ends, and is started again a little later.
    pub fn gives_up(&self, reason: &'static str) {
        self.0.open_failed(reason);
    }

    /// Runs a task beside this one, until the life ends.
    pub fn start(&self, does: &'static str, task: impl Future<Output = ()> + Send + 'static) {
        self.0.start(Task::Program { does, of: "", peer: None }, Box::pin(task));
    }

    /// The next thing to do, in the order in which things come. It never ends once the life is over.
    pub async fn next(&self) -> Work {
        self.comes(|kept, waker| kept.next(self.id(), waker)).await
    }

    /// The next thing that another node has [told](Self::tell) this one. It never ends once the life is over.
    pub async fn next_told(&self) -> Told {
        self.comes(|kept, waker| kept.nodes[self.id().index()].told.pop(waker)).await
    }

    async fn comes<T>(&self, next: impl Fn(&mut Kept, &Waker) -> Option<T>) -> T {
        std::future::poll_fn(|task| {
            let next = self.0.alive(|world| next(world.kept_mut::<Kept>(), task.waker()));
            next.flatten().map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }

    /// Sends a message as these bytes.
    pub fn send(&self, message: &Message, bytes: Bytes) {
        self.0.alive(|world| send(world, self.id(), message, bytes));
    }

    /// Sends no packet for a message: the protection refuses to.
    pub fn withhold(&self, message: &Message) {
        self.0.alive(|world| {
            world.kept_mut::<Kept>().nodes[self.id().index()].messages.remove(&message.id);
            world.record(&Event::NotSent { message: message.id, node: self.id(), cause: LossCause::REFUSED });
        });
    }

    /// Sends something of the protection's own to a node that it is connected to, such as a receipt: a message of the workload
    /// is not in it.
    pub fn tell(&self, to: NodeId, bytes: Bytes) {
        self.0.alive(|world| tell(world, self.id(), to, bytes));
    }

    /// Acts on a packet: what its protection is there to let happen once.
    pub fn act(&self, packet: Packet) {
        let Sent { message, intended, at, .. } = *packet.sent;
        let (intended_ns, sent_ns) = (intended.0, at.0);
        let (node, life, copy) = (self.id(), self.life(), packet.copy);
        self.decide(&packet, Seen::Acted { message, node, life, copy, intended_ns, sent_ns });
    }

    /// Refuses a packet, for a reason in kebab case.
    pub fn refuse(&self, packet: Packet, why: &'static str) {
        let (message, in_order, copy) = (packet.sent.message, packet.in_order, packet.copy);
        let (node, life) = (self.id(), self.life());
        self.decide(&packet, Seen::Refused { message, node, life, copy, in_order, why });
    }

    /// Holds a packet against a peer, for something in kebab case that it did wrong.
    pub fn blame(&self, packet: &Packet, what: &'static str) {
        let (message, node, life, copy) = (packet.sent.message, self.id(), self.life(), packet.copy);
        self.0.alive(|world| world.see(&Seen::Blamed { message, node, life, copy, what }));
    }

    /// What the program learns of a copy of a message, or does for it, in kebab case, for invariants of its own.
    pub fn note(&self, message: MessageId, copy: u32, what: &'static str) {
        let (node, life) = (self.id(), self.life());
        self.0.alive(|world| world.see(&Seen::Noted { message, node, life, copy, what }));
    }

    /// Something more that the world is to know, such as what its application does. Outcome invariants may read it: it must say
    /// nothing on the word of the protection.
    pub fn see(&self, event: &dyn SeenByWorld) {
        self.0.alive(|world| world.see(event));
    }

    fn decide(&self, packet: &Packet, seen: Seen) {
        self.0.alive(|world| {
            world.kept_mut::<Kept>().nodes[self.id().index()].packets.remove(&packet.frame);
            world.see(&seen);
        });
    }
}

/// A packet as it was on the wire, and what the world knows of it.
type OnWire = (Arc<Sent>, Bytes);

/// What the world keeps for a program in one run.
#[derive(Default)]
pub(super) struct Kept {
    acts: Vec<Act>,
    nodes: Vec<OfNode>,
    /// What attackers send again, once it was on the wire: by its ends, and its place among all that one sent the other.
    recorded: BTreeMap<(NodeId, NodeId, u64), Option<OnWire>>,
    /// Copies of disks, until they are put back.
    copies: BTreeMap<ActionId, Box<Disk>>,
    /// Messages that went from one node to another so far, and the highest number that has arrived.
    passed: BTreeMap<(NodeId, NodeId), (u64, Option<u64>)>,
    /// What one node has told another so far, counted.
    told: BTreeMap<(NodeId, NodeId), u64>,
    /// The accounts that were asked for: each takes a key, which is slow to make.
    accounts: BTreeMap<NodeId, Did>,
}

#[derive(Default)]
struct OfNode {
    work: Queue<Work>,
    told: Queue<Told>,
    /// Messages that the program has taken and not sent.
    messages: BTreeSet<MessageId>,
    /// Packets that it has taken and not decided about.
    packets: BTreeMap<FrameNumber, Option<MessageId>>,
}

/// What one task of a node waits for.
struct Queue<T> {
    waiting: VecDeque<T>,
    waker: Option<Waker>,
}

impl<T> Default for Queue<T> {
    fn default() -> Self {
        Self { waiting: VecDeque::new(), waker: None }
    }
}

impl<T> Queue<T> {
    fn push(&mut self, one: T) {
        self.waiting.push_back(one);
        if let Some(waker) = self.waker.take() {
            waker.wake();
        }
    }

    fn pop(&mut self, waker: &Waker) -> Option<T> {
        let next = self.waiting.pop_front();
        if next.is_none() {
            self.waker = Some(waker.clone());
        }
        next
    }
}

impl Kept {
    pub fn new(plan: &Plan, acts: Vec<Act>) -> Self {
        let replays = acts.iter().filter_map(|act| match act {
            Act::Replay(recorded) => Some(((recorded.from, recorded.to, recorded.number), None)),
            Act::Send(_) | Act::PutBack(_) => None,
        });
        let recorded = replays.collect();
        let nodes = plan.nodes.iter().map(|_| OfNode::default()).collect();
        Self { acts, nodes, recorded, ..Self::default() }
    }

    fn next(&mut self, node: NodeId, waker: &Waker) -> Option<Work> {
        let node = &mut self.nodes[node.index()];
        let work = node.work.pop(waker);
        match &work {
            Some(Work::Send(message)) => drop(node.messages.insert(message.id)),
            Some(Work::Packet(packet)) if !packet.duplicate => {
                node.packets.insert(packet.frame, packet.message());
            }
            _ => {}
        }
        work
    }
}

/// When an action is due for the first time: of a disk that is put back, when the copy is taken.
pub(super) fn first_due_us(world: &World, index: u32) -> u64 {
    match &world.kept::<Kept>().acts[index as usize] {
        Act::PutBack(put_back) => put_back.taken_us,
        _ => world.plan.actions[index as usize].at_us,
    }
}

/// An action's moment has come. `alter` is what an attacker can do to a packet.
pub(super) fn act(world: &mut World, index: u32, ordinal: u32, alter: &dyn Fn(&Bytes) -> Bytes) {
    let plan = Arc::clone(&world.plan);
    let action = &plan.actions[index as usize];
    let node = action.node;
    match world.kept::<Kept>().acts[index as usize].clone() {
        Act::Send(Burst { to, count, every_us, bytes }) => {
            if ordinal + 1 < count {
                let after_us = every_us.saturating_mul(u64::from(ordinal) + 1);
                world.act_again(SimTime::from_us(action.at_us.saturating_add(after_us)), index, ordinal + 1);
            }
            let id = MessageId { action: action.id, ordinal };
            world.record(&Event::Intended { message: id, node, to, lane: Lane(0) });
            if world.is_ready(node) {
                let message = Message { id, copy: 0, intended: world.now(), to, bytes };
                world.kept_mut::<Kept>().nodes[node.index()].work.push(Work::Send(message));
            } else {
                world.record(&Event::NotSent { message: id, node, cause: LossCause::NOT_READY });
            }
        }
        Act::PutBack(_) if ordinal == 0 => {
            let copy = Box::new(world.disks[node.index()].clone());
            world.kept_mut::<Kept>().copies.insert(action.id, copy);
            world.act_again(SimTime::from_us(action.at_us), index, 1);
        }
        Act::PutBack(PutBack { down_us, .. }) => {
            let copy = world.kept_mut::<Kept>().copies.remove(&action.id);
            world.restore_disk(node, *copy.expect("it was taken before"), down_us);
        }
        Act::Replay(recorded) => {
            let name = (recorded.from, recorded.to, recorded.number);
            let (found, to) = (world.kept::<Kept>().recorded[&name].clone(), recorded.goes_to());
            let is_sent = found.is_some_and(|(sent, bytes)| {
                let bytes = if recorded.manner == Manner::Altered { alter(&bytes) } else { bytes };
                let identity = [sent.number, u64::from(action.id.0) + 1];
                send_frame(world, (node, to), (None, REPLAYED), identity, sent, bytes)
            });
            if !is_sent {
                world.record(&Event::ReplayMissed { node });
            }
        }
    }
}

/// Whether the two are connected: only then does it send anything.
fn send_frame(
    world: &mut World,
    (from, to): (NodeId, NodeId),
    (message, copy): (Option<MessageId>, u32),
    [number, act]: [u64; 2],
    carried: Carried,
    bytes: Bytes,
) -> bool {
    let Some(Connection { generation, .. }) = world.connection(from, to) else { return false };
    let (lane, channel, identity) = (Lane(0), 0, [from.0.into(), to.0.into(), number, act]);
    world.send(Outgoing { from, to, lane, channel, generation, message, copy, identity, carried, bytes });
    true
}

fn send(world: &mut World, from: NodeId, message: &Message, bytes: Bytes) {
    let (now, to) = (world.now(), message.to);
    let kept = world.kept_mut::<Kept>();
    kept.nodes[from.index()].messages.remove(&message.id);
    let (passed, _) = kept.passed.entry((from, to)).or_default();
    let number = *passed;
    *passed += 1;
    let sent = Arc::new(Sent { message: message.id, by: from, number, intended: message.intended, at: now });
    if let Some(place @ None) = kept.recorded.get_mut(&(from, to, number)) {
        *place = Some((Arc::clone(&sent), bytes.clone()));
    }
    if !send_frame(world, (from, to), (Some(message.id), message.copy), [number, 0], sent, bytes) {
        let cause = world.network.disconnection_cause(from, to);
        world.record(&Event::NotSent { message: message.id, node: from, cause });
    }
}

fn tell(world: &mut World, from: NodeId, to: NodeId, bytes: Bytes) {
    if world.connection(from, to).is_none() {
        return;
    }
    let told = world.kept_mut::<Kept>().told.entry((from, to)).or_default();
    let number = *told;
    *told += 1;
    // No message and no attacker's act has this as its second word.
    send_frame(world, (from, to), (None, 0), [number, u64::MAX], Arc::new(()), bytes);
}

/// A packet has arrived.
pub(super) fn received(world: &mut World, frame: Frame, duplicate: bool) {
    let generation = frame.sent.generation;
    let Outgoing { from, to, copy, carried, bytes, .. } = frame.sent;
    let Ok(sent) = carried.downcast::<Sent>() else {
        return world.kept_mut::<Kept>().nodes[to.index()].told.push(Told { from, bytes });
    };
    let from_life = world.nodes[from.index()].life;
    let kept = world.kept_mut::<Kept>();
    let (_, highest) = kept.passed.entry((sent.by, to)).or_default();
    let is_original = copy == 0 && !duplicate;
    let in_order = is_original && *highest < Some(sent.number);
    *highest = (*highest).max(Some(sent.number));
    let connection = generation.0;
    let packet =
        Packet { frame: frame.number, duplicate, copy, sent, in_order, from, connection, from_life, bytes };
    kept.nodes[to.index()].work.push(Work::Packet(packet));
}

/// A life has ended, and all that its program held is lost.
pub(super) fn died(world: &mut World, node: NodeId) {
    let OfNode { work, messages, packets, .. } =
        std::mem::take(&mut world.kept_mut::<Kept>().nodes[node.index()]);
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
