//! The workload of a program (sends, replays and restored snapshots) and the faults that corrupt its store.
//!
//! This file declares the scenario keys. `sends`, `replays` and `store_faults` generate actions and faults
//! from them. `act` defines the actions as a plan stores them, and `parse` validates them for a run.

mod act;
mod parse;
mod replays;
mod sends;
mod store_faults;

pub use act::{Act, Burst, DiskRollback, RecordedPacket, ReplayMode};
pub(super) use parse::{ParsedAction, parse_actions};
pub(super) use replays::generate_replays;
#[cfg(feature = "guard")]
pub(crate) use replays::has_replays;
pub(super) use sends::{ExpectedPacket, RouteBursts, generate_sends, sample_packet};
pub(super) use store_faults::generate_store_faults;

use crate::plan::generator::adjust::Dependency;
use crate::plan::scenario::{COUNT, PER_MILLE, TIME_MS, TIME_US};
use crate::plan::{Action, Draft, Entry};
use crate::units::{ActionId, NodeId};
use serde::Serialize;

crate::section! {
    /// Messages and replays.
    LOAD Load load {
        /// Total number of bursts. Each goes from one node to a linked node.
        bursts = 20, COUNT;
        /// Number of messages in a burst.
        messages = 50, 1..=1_000_000;
        /// Interval between the messages of a burst, in microseconds.
        every_us = 1_000, TIME_US;
        /// Payload size of a message, in bytes.
        bytes = 128, 1..=60_000;
        /// Number of bursts after all faults have ended.
        after_quiesce_bursts = 4, COUNT;
        /// Recorded packets that an attacker replays.
        replays = 20, COUNT => "replays" x 3;
        /// Delay between a packet and its replay, in milliseconds; 0 picks any time.
        replay_after_ms = 0, TIME_MS;
        /// Replays per 1,000 in which the attacker alters unsigned parts of the packet.
        altered_per_mille = 0, PER_MILLE;
        /// Replays per 1,000 that are reflected to the packet's sender.
        returned_per_mille = 0, PER_MILLE;
    }
}

crate::section! {
    /// Faults that corrupt or roll back stored data.
    STORES Stores stores {
        /// Periods in which every write has one bit flipped. Each ends with a crash.
        bit_rot = 0, COUNT => "bit-rot" x 3;
        /// Periods in which flushes (fsync) report success but do nothing. Each ends with a power failure.
        lying_flushes = 0, COUNT => "lying-flushes" x 3;
        /// Length of a period of bit rot or lying flushes, in milliseconds.
        lasts_ms = 200, TIME_MS;
        /// Disks that are restored from an earlier snapshot.
        put_backs = 0, COUNT => "restored-snapshots" x 3;
        /// Age of a restored snapshot, in milliseconds.
        put_back_ms = 1_000, TIME_MS;
    }
}

/// Keys that have an effect only if one of the `any_of` keys is set.
const DEPENDENCIES: &[Dependency] = &[
    Dependency {
        keys: &["load.messages", "load.every_us", "load.bytes"],
        any_of: &["load.bursts", "load.after_quiesce_bursts"],
    },
    Dependency {
        keys: &["load.replay_after_ms", "load.altered_per_mille", "load.returned_per_mille"],
        any_of: &["load.replays"],
    },
    Dependency { keys: &["stores.lasts_ms"], any_of: &["stores.bit_rot", "stores.lying_flushes"] },
    Dependency { keys: &["stores.put_back_ms"], any_of: &["stores.put_backs"] },
];

/// Adds an action of `node`. Its id is a placeholder until the plan is complete.
pub(crate) fn add_action(draft: &mut Draft, at_us: u64, node: NodeId, act: &impl Serialize) {
    draft.actions.push(Action { id: ActionId(0), at_us, node, act: Entry::of(act) });
}
