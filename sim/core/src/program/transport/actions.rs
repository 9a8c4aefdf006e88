//! Executes the actions of a plan when they are due.
//!
//! An action hands messages to a sender, replays a packet, restores a disk, or arms an attack. An action with
//! several steps schedules its own next execution.

use super::{Transport, drills, inbox, late_crashes, replays};
use crate::ledger::event::Event;
use crate::ledger::loss::LossCause;
use crate::plan::Action;
use crate::program::attacks::tampering::CopyKind;
use crate::program::attacks::{gaps, history, holds, races, retries, tampering};
use crate::program::drills::Stall;
use crate::program::work::{Message, Work};
use crate::program::workload::{Act, Burst, DiskRollback};
use crate::units::{Lane, MessageId, NodeId, SimTime};
use crate::world::World;
use std::sync::Arc;

/// The payload size of a message that an attack or a drill sends.
const SMALL_MESSAGE_BYTES: u32 = 16;

/// When an action is first due. For a restore, that is when its snapshot is taken.
pub(in crate::program) fn first_due_us(world: &World, index: u32) -> u64 {
    match &world.protection_state::<Transport>().actions[index as usize] {
        Act::PutBack(rollback) => rollback.taken_us,
        _ => world.plan.actions[index as usize].at_us,
    }
}

/// Executes the action at `index` in the plan. `ordinal` counts its executions from 0: a burst has one per
/// message, and a restore has two.
pub(in crate::program) fn execute_action(world: &mut World, index: u32, ordinal: u32) {
    let plan = Arc::clone(&world.plan);
    let action = &plan.actions[index as usize];
    let node = action.node;
    match world.protection_state::<Transport>().actions[index as usize] {
        Act::Send(burst) => offer_message(world, index, ordinal, &burst, None),
        Act::NumberGaps { to, count, every_us } => {
            // This attack needs a program that declares the width of its numbers.
            let bits = world.protection_state::<Transport>().abilities[node.index()].number_bits;
            if let Some(skip_to) = bits.and_then(|bits| gaps::skip_target(bits, ordinal)) {
                let burst = Burst::new(to, count, every_us, SMALL_MESSAGE_BYTES);
                offer_message(world, index, ordinal, &burst, Some(skip_to));
            }
        }
        Act::ReplayAccepted(selection) => history::replay_when_idle(world, action.id, node, selection),
        Act::Forge { to, ahead, signature, order } => {
            let armed =
                tampering::Armed { from: node, to, kind: CopyKind::Forged { ahead, signature }, order };
            world.protection_state_mut::<Transport>().tamperings.push(armed);
        }
        Act::Alter { to, order } => {
            let armed = tampering::Armed { from: node, to, kind: CopyKind::Altered, order };
            world.protection_state_mut::<Transport>().tamperings.push(armed);
        }
        // The node of the external program changes the sender and the stamp.
        Act::SendAhead { to, .. } => _ = offer_single_message(world, index, ordinal, to),
        Act::Hold(hold) => holds::start(world, index, hold),
        Act::Probe { to } => drills::start(world, index, to, None),
        Act::Stall { to, target, manner, limit_us, server_index } => {
            drills::start(world, index, to, Some(Stall { target, manner, limit_us, server_index }))
        }
        Act::LateCrashes => late_crashes::start(world),
        // Only an HTTP service has workers, and its protection carries this out.
        Act::Jobs { .. } => {}
        Act::Race { to, target, after_calls } => {
            let race = races::Armed { from: node, to, target, after_calls };
            world.protection_state_mut::<Transport>().races.push(race);
        }
        Act::Retry { to, after_us } => {
            let retry = retries::Armed { from: node, to, after_us };
            world.protection_state_mut::<Transport>().retries.armed.push(retry);
        }
        // The first execution takes the snapshot, and the second restores it.
        Act::PutBack(_) if ordinal == 0 => {
            let snapshot = Box::new(world.disk(node).clone());
            world.protection_state_mut::<Transport>().snapshots.insert(action.id, snapshot);
            world.act_again(SimTime::from_us(action.at_us), index, ordinal + 1);
        }
        Act::PutBack(DiskRollback { down_us, .. }) => {
            let snapshot = world.protection_state_mut::<Transport>().snapshots.remove(&action.id);
            world.restore_disk(node, *snapshot.expect("the snapshot is taken first"), down_us);
        }
        replay @ (Act::Replay(_) | Act::Redirect { .. }) => {
            let (recorded, target) = replay.replayed().expect("it is a replay");
            replays::replay_recorded(world, action, recorded, target);
        }
    }
}

pub(in crate::program) fn send_probe(world: &mut World, message: MessageId, to: NodeId) {
    let index = world.plan.actions.partition_point(|action| action.id < message.action);
    match world.protection_state::<Transport>().actions[index] {
        Act::Send(burst) => offer_message(world, index as u32, message.ordinal, &burst, None),
        _ => _ = offer_single_message(world, index as u32, message.ordinal, to),
    }
}

/// Hands a message to the node of the action at `index`.
pub(in crate::program) fn offer_single_message(
    world: &mut World,
    index: u32,
    ordinal: u32,
    to: NodeId,
) -> MessageId {
    offer_message(world, index, ordinal, &Burst::new(to, 1, 0, SMALL_MESSAGE_BYTES), None);
    MessageId { action: world.plan.actions[index as usize].id, ordinal }
}

/// Hands one message of a burst to its sender, and schedules the next. `skip_to` is the packet number to
/// which the sender must jump for this message, if any.
fn offer_message(world: &mut World, index: u32, ordinal: u32, burst: &Burst, skip_to: Option<u64>) {
    let Action { id: action, at_us, node, .. } = world.plan.actions[index as usize];
    let Burst { to, count, every_us, bytes, .. } = *burst;
    if ordinal + 1 < count {
        let after_us = every_us.saturating_mul(u64::from(ordinal) + 1);
        world.act_again(SimTime::from_us(at_us.saturating_add(after_us)), index, ordinal + 1);
    }
    let id = MessageId { action, ordinal };
    world.record(&Event::Intended { message: id, node, to, lane: Lane(0) });
    if !world.is_ready(node) && !world.protection_state::<Transport>().sends_wait {
        return world.record(&Event::NotSent { message: id, node, cause: LossCause::NOT_READY });
    }
    let intended = world.pacer.intended_at(world.now());
    let bytes = world.pacer.message_bytes(id, bytes);
    let message =
        Message { id, copy: 0, first_copy: 0, token: None, skip_to, is_repeat: false, intended, to, bytes };
    inbox(world, node).work.push(Work::Send(message));
}
