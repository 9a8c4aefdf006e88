//! Aims replays at the packets that a crash is most likely to lose. Real processes are too slow to rely on random replays.

use super::settings::EXEC;
use crate::plan::draw::machines::MACHINES;
use crate::plan::{Action, Draft, Entry, FaultKind, When};
use crate::program::{Act, Manner, Recorded};
use crate::units::{ActionId, NodeId};
use std::collections::BTreeMap;

/// A program is assumed to be ready within the time of this many flushes.
const STARTUP_FLUSHES: u64 = 16;

/// The last replays come after an eighth of the settling time, when every node is up, and before a quarter, when traffic resumes.
const SETTLE_DIVISOR: u64 = 5;

pub fn generate(draft: &mut Draft) {
    let count = draft.roll(&EXEC.recent_replays, &mut draft.dice(EXEC.recent_replays.path, 0));
    let startup_us = draft.scenario.draw(&MACHINES.flush_us).bounds().1.cast_unsigned() * STARTUP_FLUSHES;
    let last_us = draft.chaos_us + (draft.end_us - draft.chaos_us) / SETTLE_DIVISOR;
    let mut replays = Vec::new();
    let mut replay = |packet: Recorded, at_us| {
        replays.push(Action {
            id: ActionId(0),
            at_us,
            node: packet.from,
            act: Entry::of(&Act::Replay(packet)),
        });
    };
    for fault in &draft.faults {
        if let (When::Time { us }, FaultKind::Crash { node, down_us, .. }) = (fault.at, &fault.kind) {
            for packet in latest_packets(draft, us, count).filter(|packet| packet.to == *node) {
                replay(packet, last_us.min(us + down_us + startup_us));
            }
        }
    }
    latest_packets(draft, draft.chaos_us, count).for_each(|packet| replay(packet, last_us));
    draft.actions.extend(replays);
}

/// For each sender and receiver, the last `count` packets that are due before a time.
fn latest_packets(draft: &Draft, before_us: u64, count: u64) -> impl Iterator<Item = Recorded> {
    let mut sent: BTreeMap<(NodeId, NodeId), u64> = BTreeMap::new();
    for action in &draft.actions {
        if let Ok(Act::Send(burst)) = action.act.read() {
            let due = before_us.saturating_sub(action.at_us).div_ceil(burst.every_us.max(1));
            *sent.entry((action.node, burst.to)).or_default() += due.min(burst.count.into());
        }
    }
    sent.into_iter().flat_map(move |((from, to), total)| {
        (total.saturating_sub(count)..total).map(move |number| Recorded {
            from,
            to,
            number,
            manner: Manner::Plain,
        })
    })
}
