//! The inbox of each node, from which its program takes messages to send and packets to decide.
//!
//! A program receives each item once. The inbox keeps track of the item until the program has finished with
//! it, so that a crash can record everything that the node held as lost.

use super::Transport;
use super::late_crashes::Progress;
use crate::ledger::event::Event;
use crate::ledger::loss::LossCause;
use crate::program::attacks::history;
use crate::program::event::{NodeEvent, TAKEN};
use crate::program::work::{ControlMessage, Packet, Work};
use crate::sorted::{SortedMap, SortedSet};
use crate::units::{FrameNumber, MessageId, NodeId};
use crate::world::World;
use std::collections::VecDeque;
use std::task::Waker;

/// What waits for a node's program, and what the program has taken and not finished.
#[derive(Default)]
pub(in crate::program) struct Inbox {
    pub work: Queue<Work>,
    pub control_messages: Queue<ControlMessage>,
    /// Messages that the program has taken and not sent.
    pub unsent_messages: SortedSet<MessageId>,
    /// Packets that the program has taken and not decided, each with its message unless it is a replay.
    pub(super) undecided_packets: SortedMap<FrameNumber, Option<MessageId>>,
    /// Whether an HTTP service owes a response. That can be so after it has acted, or for a copy.
    pub owes_response: bool,
    /// The number of sends and handlers that have not ended.
    pub due_work: usize,
}

/// A queue with a single waiting task.
pub(in crate::program) struct Queue<T> {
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

    #[cfg(feature = "external")]
    pub fn iter(&self) -> impl Iterator<Item = &T> {
        self.waiting.iter()
    }

    /// Takes the next item. If there is none, the next `push` wakes `waker`.
    pub fn pop(&mut self, waker: &Waker) -> Option<T> {
        let next = self.waiting.pop_front();
        if next.is_none() {
            self.waker = Some(waker.clone());
        }
        next
    }
}

impl Transport {
    /// Whether the node is waiting for work. A concurrent external program does so before it has finished.
    pub fn is_idle(&self, node: NodeId) -> bool {
        let inbox = &self.inboxes[node.index()];
        let is_deciding = self.abilities[node.index()].is_concurrent && !inbox.undecided_packets.is_empty();
        inbox.work.waker.is_some() && !is_deciding && !inbox.owes_response
    }
}

/// The amount of unfinished work for which the end of the run must wait. The world already waits for the
/// workload's messages, but not for their replays and retries. If the plan replays accepted packets or has a
/// server, or the program reports its retries, this therefore counts the drills and the held work. Otherwise it is 0.
pub(in crate::program) fn unfinished_work(world: &World) -> u64 {
    let transport = world.protection_state::<Transport>();
    if !transport.history.is_enabled && transport.server.is_none() && !transport.reports_due_work {
        return 0;
    }
    // The world itself decides how long to wait for a node that does not start.
    let waiting_steps = if super::are_all_ready(world) {
        transport.late_crashes.unfinished_work() + transport.holds.unfinished_work()
    } else {
        0
    };
    transport.drills.unfinished_work() + waiting_steps + held_work(world)
}

/// Counts the queued work, the undecided packets and the frames in flight.
pub(super) fn held_work(world: &World) -> u64 {
    let transport = world.protection_state::<Transport>();
    let held_by = |inbox: &Inbox| {
        inbox.work.waiting.len()
            + inbox.undecided_packets.len()
            + usize::from(inbox.owes_response)
            + inbox.due_work
    };
    let held: usize = transport.inboxes.iter().map(held_by).sum();
    held as u64 + u64::from(world.last_arrival_due() >= world.now())
}

pub(in crate::program) fn inbox(world: &mut World, node: NodeId) -> &mut Inbox {
    &mut world.protection_state_mut::<Transport>().inboxes[node.index()]
}

/// Hands the next item to a program, or registers `waker`.
pub(in crate::program) fn next_work(world: &mut World, node: NodeId, waker: &Waker) -> Option<Work> {
    let inbox = inbox(world, node);
    let Some(work) = inbox.work.pop(waker) else {
        // An attacker's replay may be waiting for its target to become idle, as this node just has.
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
            world.protection_state_mut::<Transport>().record_progress(node, Progress::TookPacket);
            // If the guarantee lasts only for a time horizon, invariants must know when a packet was taken.
            if world.protection_state::<Transport>().has_horizon && packet.is_authentic() {
                record_note(world, node, packet, TAKEN);
            }
        }
    }
    Some(work)
}

/// Records an event that tells the invariants what happened to `packet`.
pub(super) fn record_note(world: &mut World, node: NodeId, packet: &Packet, what: &'static str) {
    let life = world.life(node);
    world.record_event(&NodeEvent::Noted { message: packet.id(), node, life, copy: packet.copy, what });
}

/// Records everything that a crashed node held as lost.
pub(in crate::program) fn node_crashed(world: &mut World, node: NodeId) {
    let transport = world.protection_state_mut::<Transport>();
    transport.late_crashes.record_crash(node);
    transport.history.record_crash(node, transport.server == Some(node));
    let Inbox { work, unsent_messages, undecided_packets, .. } = std::mem::take(inbox(world, node));
    let mut lost_packets = undecided_packets;
    // After the faults, a node that never starts again must not keep the run going with its messages.
    let keeps_sends =
        world.protection_state::<Transport>().sends_wait && world.now().as_us() < world.plan.quiesce_us;
    for queued in work.waiting {
        match queued {
            Work::Send(_) if keeps_sends => inbox(world, node).work.push(queued),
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
