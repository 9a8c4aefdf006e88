//! What is done in a plan of a program: nodes send messages, attackers send recorded ones again, and disks become what they
//! were; and what happens to stores beside that: bits flip, and flushes lie.

use crate::plan::check::ensure;
use crate::plan::draw::adjust::{Dependency, LONGER_CHAOS};
use crate::plan::scenario::{COUNT, PER_MILLE, TIME_MS, TIME_US};
use crate::plan::traffic::Sender;
use crate::plan::{
    Action, Death, DiskFault, DiskOperation, Draft, Entry, FaultKind, Plan, PlanError, When, is_usual,
};
use crate::units::{ActionId, NodeId};
use crate::words::{apart, counted, nth, time};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

crate::section! {
    /// What the nodes send.
    LOAD Load load {
        /// Bursts of messages in all, from a node to one that it is linked to.
        bursts = 20, COUNT;
        /// Messages of a burst.
        messages = 50, 1..=1_000_000;
        /// Time between two of them in microseconds.
        every_us = 1_000, TIME_US;
        /// Bytes of data in each.
        bytes = 128, 1..=60_000;
        /// Bursts after all faults have ended.
        after_quiesce_bursts = 4, COUNT;
        /// Recorded messages that an attacker sends again.
        replays = 20, COUNT => "replays" x 3;
        /// How long after such a message was sent it is sent again, in milliseconds; 0 for any time.
        replay_after_ms = 0, TIME_MS;
        /// How many of 1,000 of them an attacker changes before, where no signature covers them.
        altered_per_mille = 0, PER_MILLE;
        /// How many of 1,000 of them go back to their sender instead.
        returned_per_mille = 0, PER_MILLE;
    }
}

crate::section! {
    /// What happens to stores, beside the faults of disks.
    STORES Stores stores {
        /// Periods in which a bit of each write flips, each with a crash at its end.
        bit_rot = 0, COUNT => "bit-rot" x 3;
        /// Periods in which flushes report success and do nothing, each with a power failure at its end.
        lying_flushes = 0, COUNT => "lying-flushes" x 3;
        /// How long such a period lasts, in milliseconds.
        lasts_ms = 200, TIME_MS;
        /// Disks that become what they were, as when a snapshot is restored.
        put_backs = 0, COUNT => "restored-snapshots" x 3;
        /// How long before the snapshot was taken, in milliseconds.
        put_back_ms = 1_000, TIME_MS;
    }
}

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

/// One thing that is done.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "do", rename_all = "kebab-case", deny_unknown_fields)]
pub enum Act {
    /// The node sends messages.
    Send(Burst),
    /// An attacker at the node's place sends a recorded message again.
    Replay(Recorded),
    /// The node's disk becomes what it was.
    PutBack(PutBack),
}

/// A recorded message, named by who sent it and never by a number of the run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Recorded {
    /// Who sent it.
    pub from: NodeId,
    /// Who received it, and receives it again.
    pub to: NodeId,
    /// Its place among all that the first sent to the second, from 0.
    pub number: u64,
    /// What becomes of it; left out where it goes to its receiver, byte for byte.
    #[serde(default, skip_serializing_if = "is_usual")]
    pub manner: Manner,
}

/// What an attacker does with a recorded message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Manner {
    /// Its receiver gets it again.
    #[default]
    Plain,
    /// The same, after [`Program::altered`](super::Program::altered).
    Altered,
    /// Its sender gets it.
    Returned,
}

impl Recorded {
    /// Who gets it.
    pub(super) const fn goes_to(&self) -> NodeId {
        if matches!(self.manner, Manner::Returned) { self.from } else { self.to }
    }
}

/// Messages from one node to another that it is linked to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Burst {
    /// Who receives them.
    pub to: NodeId,
    /// How many.
    pub count: u32,
    /// Time between two of them.
    pub every_us: u64,
    /// Bytes of data in each.
    pub bytes: u32,
}

/// A node's disk becomes what it was. The life that runs then ends; the next one opens the copy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PutBack {
    /// When the copy was taken.
    pub taken_us: u64,
    /// How long the node is down.
    pub down_us: u64,
}

impl Act {
    /// What a node does, in words.
    pub fn words(&self, node: NodeId) -> String {
        match self {
            Self::Send(Burst { to, count, every_us, bytes }) => {
                let messages = counted((*count).into(), "message");
                format!("{node} sends {messages} to {to}, {bytes} B each{}", apart(*count, *every_us))
            }
            Self::Replay(Recorded { from, to, number, manner }) => {
                let how = match manner {
                    Manner::Plain => "again",
                    Manner::Altered => "again, changed where no signature covers it",
                    Manner::Returned => "back to its sender",
                };
                let nth = nth(number + 1);
                format!("an attacker at {node} sends the {nth} message from {from} to {to} {how}")
            }
            Self::PutBack(PutBack { taken_us, down_us }) => {
                let (taken, down) = (time(*taken_us), time(*down_us));
                format!(
                    "the disk of {node} is restored to its state at {taken}, and the node is down for {down}"
                )
            }
        }
    }
}

/// The acts of a plan, in the order of its actions.
///
/// # Errors
/// [`PlanError`] at the first that cannot be.
pub(super) fn acts_of(plan: &Plan) -> Result<Vec<Act>, PlanError> {
    let links: BTreeSet<_> = plan.links.iter().map(|link| (link.a, link.b)).collect();
    let read = |action: &Action| {
        let (node, place) = (action.node, format_args!("action {}", action.id.0));
        let act: Act = action.act.read().map_err(|error| PlanError::wrong(place, error))?;
        let to = match &act {
            Act::Send(Burst { to, count, .. }) => {
                ensure(*count > 0, place, "`count` must be at least 1")?;
                *to
            }
            Act::Replay(recorded) => recorded.goes_to(),
            Act::PutBack(PutBack { taken_us, .. }) => {
                ensure(*taken_us <= action.at_us, place, "`taken_us` must not be after `at_us`")?;
                return Ok(act);
            }
        };
        let is_linked = links.contains(&(node.min(to), node.max(to)));
        ensure(is_linked, place, format_args!("{node} and {to} are not linked"))?;
        Ok(act)
    };
    plan.actions.iter().map(read).collect()
}

/// Draws what the nodes send, and what attackers send again.
pub(super) fn draw(draft: &mut Draft, senders: &[Sender]) {
    draft.check_dependencies(DEPENDENCIES);
    let settle_us = draft.end_us - draft.chaos_us;
    let mut sent: BTreeMap<(NodeId, NodeId), Vec<(u64, Burst)>> = BTreeMap::new();
    for sender in senders {
        let Sender { node, to, at_us, count, every_us, bytes, .. } = *sender;
        let burst = Burst { to, count, every_us, bytes };
        sent.entry((node, to)).or_default().push((at_us, burst.clone()));
        draft.busy.push(node);
        let act = sender.scheduled(&Entry::of(&Act::Send(burst)));
        draft.actions.push(Action { id: ActionId(0), at_us, node, act });
    }
    for (purpose, key) in [("bursts", &LOAD.bursts), ("after-quiesce", &LOAD.after_quiesce_bursts)] {
        for mut dice in draft.each(draft.count(key, purpose), purpose) {
            let (node, to) = draft.busy_link(&mut dice);
            let burst = Burst {
                to,
                count: draft.roll(&LOAD.messages, &mut dice),
                every_us: draft.roll(&LOAD.every_us, &mut dice),
                bytes: draft.roll(&LOAD.bytes, &mut dice),
            };
            let after_us = draft.chaos_us + settle_us / 4 + dice.below(settle_us / 4 + 1);
            let at_us = if key.path == LOAD.bursts.path { dice.below(draft.chaos_us) } else { after_us };
            if at_us < draft.chaos_us {
                sent.entry((node, to)).or_default().push((at_us, burst.clone()));
            }
            draft.busy.push(node);
            act(draft, at_us, node, &Act::Send(burst));
        }
    }
    let sent: Vec<_> = sent.into_iter().collect();
    for mut dice in draft.each(draft.faults_of(&LOAD.replays, "replays"), "replay") {
        let Some(((from, to), sent)) = dice.pick(&sent) else {
            return draft.unused(&[LOAD.replays.path], "set load.bursts");
        };
        let (from, to) = (*from, *to);
        let mut node = dice.pick(&draft.neighbours(to)).copied().unwrap_or(from);
        let first_us = sent.iter().map(|(began_us, _)| *began_us).min().unwrap_or_default();
        let mut at_us = dice.between(first_us, draft.chaos_us - 1);
        let mut number = dice.below(sent.iter().map(|(_, burst)| u64::from(burst.count)).sum());
        let after_us = draft.roll::<u64>(&LOAD.replay_after_ms, &mut dice) * 1_000;
        if after_us > 0 {
            let (began_us, burst) = dice.pick(sent).expect("something was sent");
            let sent_us = began_us + burst.every_us * dice.below(burst.count.into());
            at_us = (sent_us + after_us).min(draft.chaos_us - 1);
            let applied_ms = at_us.saturating_sub(sent_us) / 1_000;
            draft.adjusted(&LOAD.replay_after_ms, after_us / 1_000, applied_ms, LONGER_CHAOS);
            let before = |(began_us, burst): &(u64, Burst)| {
                sent_us.saturating_sub(*began_us).div_ceil(burst.every_us.max(1)).min(burst.count.into())
            };
            number = sent.iter().map(before).sum();
        }
        let manner = if draft.chance(&LOAD.altered_per_mille, &mut dice) {
            Manner::Altered
        } else if draft.chance(&LOAD.returned_per_mille, &mut dice) {
            node = dice.pick(&draft.neighbours(from)).copied().unwrap_or(to);
            Manner::Returned
        } else {
            Manner::Plain
        };
        act(draft, at_us, node, &Act::Replay(Recorded { from, to, number, manner }));
    }
}

fn act(draft: &mut Draft, at_us: u64, node: NodeId, act: &Act) {
    draft.actions.push(Action { id: ActionId(0), at_us, node, act: Entry::of(act) });
}

/// Draws what happens to stores.
pub(super) fn draw_stores(draft: &mut Draft) {
    use DiskOperation::{Flush, FlushDirectory, Write};
    let flushes = vec![Flush, FlushDirectory];
    let periods = [
        (&STORES.bit_rot, "bit-rot", DiskFault::FlippedBit, vec![Write], Death::Process),
        (&STORES.lying_flushes, "lying-flush", DiskFault::LyingFlush, flushes, Death::Power),
    ];
    for (key, purpose, fault, operations, death) in periods {
        for mut dice in draft.each_fault(key, purpose) {
            let node = draft.busy_node(&mut dice);
            let span = draft.span_of(&STORES.lasts_ms, &mut dice);
            let operations = operations.clone();
            draft.fault_within(span, FaultKind::Disk { node, fault, operations, skip: 0, count: 0 });
            let at = When::Time { us: span.until_us.saturating_sub(1) };
            draft.die(at, node, death, &mut dice);
        }
    }
    for mut dice in draft.each_fault(&STORES.put_backs, "put-back") {
        let node = draft.busy_node(&mut dice);
        let at_us = dice.between(draft.chaos_us / 8, draft.chaos_us - 1);
        let age_ms: u64 = draft.roll(&STORES.put_back_ms, &mut dice);
        let taken_us = at_us.saturating_sub(age_ms * 1_000);
        draft.adjusted(&STORES.put_back_ms, age_ms, (at_us - taken_us) / 1_000, LONGER_CHAOS);
        act(draft, at_us, node, &Act::PutBack(PutBack { taken_us, down_us: 1_000 }));
    }
}
