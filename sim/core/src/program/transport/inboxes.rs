//! The inbox of each node, from which its program takes messages to send and packets to decide.
//!
//! A program receives each item once. The inbox keeps track of the item until the program has finished with
//! it, so that a crash can record everything that the node held as lost.

use super::Transport;
use crate::ledger::event::Event;
use crate::ledger::loss::LossCause;
use crate::program::work::{ControlMessage, Work};
use crate::sorted::{SortedMap, SortedSet};
use crate::units::{FrameNumber, MessageId, NodeId};
use crate::world::World;
use std::task::Waker;

use crate::world::queue::Queue;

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

impl Inbox {
    /// Takes the next item and keeps track of it, or registers `waker`.
    pub(super) fn take_work(&mut self, waker: &Waker) -> Option<Work> {
        let work = self.work.pop(waker)?;
        match &work {
            Work::Send(message) => {
                self.unsent_messages.insert(message.id);
            }
            // Losing a network duplicate loses nothing.
            Work::Packet(packet) if packet.duplicate => {}
            Work::Packet(packet) => {
                self.undecided_packets.insert(packet.frame, packet.message_at_stake());
            }
        }
        Some(work)
    }
}

impl Transport {
    /// Whether the node is waiting for work. A concurrent external program does so before it has finished.
    pub fn is_idle(&self, node: NodeId) -> bool {
        let inbox = &self.inboxes[node.index()];
        let is_deciding = self.abilities[node.index()].is_concurrent && !inbox.undecided_packets.is_empty();
        inbox.work.has_waiting_consumer() && !is_deciding && !inbox.owes_response
    }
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
    let has_frames_in_flight = world.last_arrival_due() >= world.now();
    held as u64 + u64::from(has_frames_in_flight)
}

pub(in crate::program) fn inbox(world: &mut World, node: NodeId) -> &mut Inbox {
    &mut world.protection_state_mut::<Transport>().inboxes[node.index()]
}

/// Empties the inbox of a crashed node, and records what it held as lost.
pub(super) fn record_losses(world: &mut World, node: NodeId) {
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
