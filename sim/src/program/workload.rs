//! The workload of a program (sends, replays and restored snapshots) and the faults that corrupt its store.
//!
//! This file has the scenario keys, the actions as a plan stores them ([`Act`]), their validation, and the
//! functions that generate them. A *route* is a sender and a receiver.
//!
//! The generators add to a [`Draft`], the plan under construction, whose period with faults ends at
//! `chaos_us`. Each burst, replay or fault has its own random stream ([`Dice`]), and `draft.roll` samples a
//! key from it.
//!
//! In a scenario with steady traffic, a `Dice` can also carry an *aim*: a time and a target that were chosen
//! in advance, so that the replay or fault affects the measured traffic.

use super::attacks::{Attack, ReplaySelection};
use crate::plan::check::{MAX_RUN_US, ensure, ensure_in_range};
use crate::plan::generator::adjust::{Dependency, LONGER_CHAOS};
use crate::plan::message_limits::{MessageTotal, check_message_size};
use crate::plan::scenario::{COUNT, PER_MILLE, TIME_MS, TIME_US};
use crate::plan::traffic::Sender;
use crate::plan::{
    Action, Death, Dice, DiskFault, DiskOperation, Draft, Entry, FaultKind, Plan, PlanError, When, is_default,
};
use crate::sorted::{SortedMap, SortedSet};
use crate::units::{ActionId, NodeId};
use crate::words::{apart, counted, nth, time};
use serde::{Deserialize, Serialize};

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

/// An action in a program's plan. Plans can also have the actions of `[attacks]` and of
/// `guarantee.scope = "group"`, which this type does not cover.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "do", rename_all = "kebab-case", deny_unknown_fields)]
pub enum Act {
    /// The node sends messages.
    Send(Burst),
    /// An attacker replays a packet over one of the node's connections.
    Replay(RecordedPacket),
    /// The node's disk is restored from a snapshot.
    PutBack(DiskRollback),
}

/// Identifies a packet to replay.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordedPacket {
    /// The original sender.
    pub from: NodeId,
    /// The original receiver.
    pub to: NodeId,
    /// The index of the packet among those from `from` to `to`, starting at 0.
    pub number: u64,
    /// How the packet is replayed. Plans omit the default.
    #[serde(default, skip_serializing_if = "is_default")]
    pub manner: ReplayMode,
}

/// How an attacker replays a packet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ReplayMode {
    /// Unchanged, to its original receiver.
    #[default]
    Plain,
    /// To its original receiver, changed by [`Program::altered`](super::Program::altered).
    Altered,
    /// Unchanged, to its sender.
    Returned,
}

/// A series of messages to a linked node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Burst {
    /// The receiver.
    pub to: NodeId,
    /// The number of messages.
    pub count: u32,
    /// The interval between messages, in microseconds.
    pub every_us: u64,
    /// The payload size of each message.
    pub bytes: u32,
}

/// Stops a node and restarts it from an earlier snapshot of its disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DiskRollback {
    /// When the snapshot is taken, in microseconds.
    pub taken_us: u64,
    /// How long the node is down.
    pub down_us: u64,
}

impl Act {
    /// Describes this action, as performed by `node`.
    pub fn words(&self, node: NodeId) -> String {
        match self {
            Self::Send(Burst { to, count, every_us, bytes }) => {
                let messages = counted((*count).into(), "message");
                format!("{node} sends {messages} to {to}, {bytes} B each{}", apart(*count, *every_us))
            }
            Self::Replay(RecordedPacket { from, to, number, manner }) => {
                let how = match manner {
                    ReplayMode::Plain => "again",
                    ReplayMode::Altered => "again, with its unsigned parts altered",
                    ReplayMode::Returned => "back to its sender",
                };
                let nth = nth(number.saturating_add(1));
                format!("an attacker at {node} sends the {nth} message from {from} to {to} {how}")
            }
            Self::PutBack(DiskRollback { taken_us, down_us }) => {
                let taken = time(*taken_us);
                let down = time(*down_us);
                format!(
                    "the disk of {node} is restored to its state at {taken}, and the node is down for {down}"
                )
            }
        }
    }
}

/// An [`Act`] or an [`Attack`], in the form in which the simulator executes it.
#[derive(Clone)]
pub(super) enum ParsedAction {
    /// Sends a series of messages.
    Send(Burst),
    /// Sends a recorded packet to `target`.
    Replay { recorded: RecordedPacket, target: NodeId },
    /// Restores the node's disk from a snapshot.
    Restore(DiskRollback),
    /// Replays packets that the node has accepted, as soon as it is ready and idle.
    ReplayAccepted(ReplaySelection),
    /// Precedes the node's next packet to `to` with a forgery whose number is higher by `ahead`.
    Forge { to: NodeId, ahead: u64 },
    /// Makes the node retry the next message that `to` accepts from it, `after_us` later.
    Retry { to: NodeId, after_us: u64 },
    /// Sends up to `count` messages whose packet numbers skip ahead to each power of two.
    NumberGaps { to: NodeId, count: u32, every_us: u64 },
    /// Hands `target` a copy of the node's next packet to `to`, at the instant when `to` gets the original.
    Race { to: NodeId, target: NodeId },
}

impl From<Attack> for ParsedAction {
    fn from(attack: Attack) -> Self {
        match attack {
            Attack::Redirect { from, to, number, target } => Self::Replay {
                recorded: RecordedPacket { from, to, number, manner: ReplayMode::Plain },
                target,
            },
            Attack::ReplayAccepted(selection) => Self::ReplayAccepted(selection),
            Attack::Forge { to, ahead } => Self::Forge { to, ahead },
            Attack::Retry { to, after_us } => Self::Retry { to, after_us },
            Attack::NumberGaps { to, count, every_us } => Self::NumberGaps { to, count, every_us },
            Attack::Race { to, target } => Self::Race { to, target },
        }
    }
}

impl ParsedAction {
    pub fn parse(entry: &Entry) -> Result<Self, serde_json::Error> {
        match entry.read() {
            Ok(Act::Send(burst)) => Ok(Self::Send(burst)),
            Ok(Act::PutBack(snapshot)) => Ok(Self::Restore(snapshot)),
            Ok(Act::Replay(recorded)) => {
                let target =
                    if recorded.manner == ReplayMode::Returned { recorded.from } else { recorded.to };
                Ok(Self::Replay { recorded, target })
            }
            Err(_) if Attack::is_named_by(entry) => entry.read::<Attack>().map(Self::from),
            Err(error) => Err(error),
        }
    }
}

/// Parses and validates the actions of a plan.
pub(super) fn parse_actions(plan: &Plan) -> Result<Vec<ParsedAction>, PlanError> {
    let links: SortedSet<_> = plan.links.iter().map(|link| (link.a, link.b)).collect();
    let mut messages = MessageTotal::default();
    let are_linked = |a: NodeId, b: NodeId| links.contains(&(a.min(b), a.max(b)));
    let parse = |action: &Action| {
        let node = action.node;
        let location = format_args!("action {}", action.id.0);
        let act = ParsedAction::parse(&action.act).map_err(|error| PlanError::wrong(location, error))?;
        // The node that the action sends to.
        let to = match &act {
            ParsedAction::Send(Burst { to, count, bytes, .. }) => {
                ensure(*count > 0, location, "`count` must be at least 1")?;
                messages.add(action.id, (*count).into())?;
                check_message_size(action.id, *bytes)?;
                *to
            }
            ParsedAction::NumberGaps { to, count, .. } => {
                ensure(*count > 0, location, "`count` must be at least 1")?;
                *to
            }
            ParsedAction::Replay { target: to, .. } | ParsedAction::Forge { to, .. } => *to,
            ParsedAction::Retry { to, after_us } => {
                ensure_in_range(
                    format_args!("after_us of action {}", action.id.0),
                    *after_us,
                    0,
                    MAX_RUN_US,
                )?;
                *to
            }
            ParsedAction::Race { to, target } => {
                ensure(are_linked(*to, *target), location, format_args!("{to} and {target} are not linked"))?;
                *to
            }
            ParsedAction::ReplayAccepted(_) => return Ok(act),
            ParsedAction::Restore(DiskRollback { taken_us, .. }) => {
                ensure(*taken_us <= action.at_us, location, "`taken_us` must not be after `at_us`")?;
                return Ok(act);
            }
        };
        ensure(are_linked(node, to), location, format_args!("{node} and {to} are not linked"))?;
        Ok(act)
    };
    plan.actions.iter().map(parse).collect()
}

pub(super) struct TimedBurst {
    start_us: u64,
    burst: Burst,
}

/// The bursts from one node to another that start during the period with faults. Attacks are aimed at the
/// packets of these bursts.
pub(super) struct RouteBursts {
    pub from: NodeId,
    pub to: NodeId,
    pub bursts: Vec<TimedBurst>,
}

/// A packet that a route is expected to carry.
pub(super) struct ExpectedPacket {
    /// Its index among the route's packets.
    pub number: u64,
    pub sent_us: u64,
}

/// Generates the bursts of `[load]` and the steady traffic of `senders`.
pub(super) fn generate_sends(draft: &mut Draft, senders: &[Sender]) -> Vec<RouteBursts> {
    draft.check_dependencies(DEPENDENCIES);
    let fault_free_us = draft.end_us - draft.chaos_us;
    let mut by_route: SortedMap<(NodeId, NodeId), Vec<TimedBurst>> = SortedMap::new();
    for sender in senders {
        let Sender { node, to, at_us, count, every_us, bytes, .. } = *sender;
        let burst = Burst { to, count, every_us, bytes };
        by_route.entry((node, to)).or_default().push(TimedBurst { start_us: at_us, burst: burst.clone() });
        // Faults strike busy nodes more often.
        draft.busy.push(node);
        // A `Burst` can only express evenly spaced messages. Steady traffic can also be random or wait for
        // earlier messages, so the sender's schedule is added to the action as its `options`.
        let act = sender.scheduled(&Entry::of(&Act::Send(burst)));
        draft.actions.push(Action { id: ActionId(0), at_us, node, act });
    }
    for (purpose, key) in [("bursts", &LOAD.bursts), ("after-quiesce", &LOAD.after_quiesce_bursts)] {
        // `purpose` names the random streams. `occurrence_streams` returns one for each burst.
        let burst_count = draft.count(key, purpose);
        for mut dice in draft.occurrence_streams(key, burst_count, purpose) {
            let (node, to) = draft.busy_link(&mut dice);
            let burst = Burst {
                to,
                count: draft.roll(&LOAD.messages, &mut dice),
                every_us: draft.roll(&LOAD.every_us, &mut dice),
                bytes: draft.roll(&LOAD.bytes, &mut dice),
            };
            // A time in the second quarter of the period without faults. It is sampled for both kinds of
            // burst, because skipping the sample would change the plans of existing seeds.
            let after_faults_us = draft.chaos_us + fault_free_us / 4 + dice.below(fault_free_us / 4 + 1);
            let is_during_faults = key.path == LOAD.bursts.path;
            // A burst may continue after the period with faults, so no room is reserved after its start.
            let reserved_us = 0;
            let at_us = if is_during_faults {
                draft.start_us(&mut dice, draft.chaos_us, reserved_us)
            } else {
                after_faults_us
            };
            if at_us < draft.chaos_us {
                by_route
                    .entry((node, to))
                    .or_default()
                    .push(TimedBurst { start_us: at_us, burst: burst.clone() });
            }
            draft.busy.push(node);
            add_action(draft, at_us, node, &Act::Send(burst));
        }
    }
    by_route.into_iter().map(|((from, to), bursts)| RouteBursts { from, to, bursts }).collect()
}

/// Picks a random packet from the bursts of one route.
pub(super) fn sample_packet(bursts: &[TimedBurst], dice: &mut Dice) -> ExpectedPacket {
    let TimedBurst { start_us, burst } = dice.pick(bursts).expect("a route has at least one burst");
    let sent_us = start_us + burst.every_us * dice.below(burst.count.into());
    ExpectedPacket { number: sent_before(bursts, sent_us), sent_us }
}

/// The expected number of packets that a route has carried before a time.
fn sent_before(bursts: &[TimedBurst], at_us: u64) -> u64 {
    let sent_in_burst = |TimedBurst { start_us, burst }: &TimedBurst| {
        let elapsed_us = at_us.saturating_sub(*start_us);
        elapsed_us.div_ceil(burst.every_us.max(1)).min(burst.count.into())
    };
    bursts.iter().map(sent_in_burst).sum()
}

/// Whether any seed of the scenario can have replays.
#[cfg(feature = "guard")]
pub(crate) fn has_replays(scenario: &crate::plan::Scenario) -> bool {
    scenario.draw(&LOAD.replays).bounds() != (0, 0)
}

/// Generates the replays of `[load]`.
pub(super) fn generate_replays(draft: &mut Draft, routes: &[RouteBursts]) {
    let replay_count = draft.faults_of(&LOAD.replays, "replays");
    for mut dice in draft.occurrence_streams(&LOAD.replays, replay_count, "replay") {
        let Some(&RouteBursts { from, to, ref bursts }) = dice.pick(routes) else {
            return draft.report_unused(&[LOAD.replays.path], "set load.bursts");
        };
        // By default, any neighbour of the receiver replays any packet of the route at any time.
        let mut attacker = dice.pick(&draft.neighbours(to)).copied().unwrap_or(from);
        let first_us = bursts.iter().map(|timed| timed.start_us).min().unwrap_or_default();
        let mut at_us = dice.between(first_us, draft.chaos_us - 1);
        let mut number = dice.below(bursts.iter().map(|timed| u64::from(timed.burst.count)).sum());
        // An aim replaces the random time, and the packet must then be one that was sent before it.
        if let Some(aim) = dice.aim {
            at_us = aim.at_us;
            // Arrivals may be random, so pick from the older half of the packets that are expected by then.
            // Those have been sent even if the traffic is behind its average rate.
            number = dice.below(sent_before(bursts, at_us) / 2 + 1);
        }
        // If the scenario sets a delay, the packet and the time are chosen again to match it.
        let after_us = draft.roll::<u64>(&LOAD.replay_after_ms, &mut dice) * 1_000;
        if after_us > 0 {
            let packet = sample_packet(bursts, &mut dice);
            number = packet.number;
            at_us = (packet.sent_us + after_us).min(draft.chaos_us - 1);
            let applied_ms = at_us.saturating_sub(packet.sent_us) / 1_000;
            // Report it if the end of the period with faults has shortened the delay.
            draft.adjusted(&LOAD.replay_after_ms, after_us / 1_000, applied_ms, LONGER_CHAOS);
        }
        let manner = if draft.chance(&LOAD.altered_per_mille, &mut dice) {
            ReplayMode::Altered
        } else if draft.chance(&LOAD.returned_per_mille, &mut dice) {
            attacker = dice.pick(&draft.neighbours(from)).copied().unwrap_or(to);
            ReplayMode::Returned
        } else {
            ReplayMode::Plain
        };
        add_action(draft, at_us, attacker, &Act::Replay(RecordedPacket { from, to, number, manner }));
    }
}

/// Adds an action of `node`. Its id is a placeholder until the plan is complete.
pub(crate) fn add_action(draft: &mut Draft, at_us: u64, node: NodeId, act: &impl Serialize) {
    draft.actions.push(Action { id: ActionId(0), at_us, node, act: Entry::of(act) });
}

/// How long a node is down while its disk is restored.
const RESTORE_DOWN_US: u64 = 1_000;

/// Generates the faults of `[stores]`.
pub(super) fn generate_store_faults(draft: &mut Draft) {
    use DiskOperation::{Flush, FlushDirectory, Write};
    let flushes = vec![Flush, FlushDirectory];
    // Each period ends with the kind of crash that exposes its damage.
    let periods = [
        (&STORES.bit_rot, "bit-rot", DiskFault::FlippedBit, vec![Write], Death::Process),
        (&STORES.lying_flushes, "lying-flush", DiskFault::LyingFlush, flushes, Death::Power),
    ];
    for (key, purpose, fault, operations, crash_kind) in periods {
        for mut dice in draft.each_fault(key, purpose) {
            let node = draft.busy_node(&mut dice);
            let span = draft.sample_span(&STORES.lasts_ms, &mut dice);
            let operations = operations.clone();
            // With a `count` of 0, the fault strikes every such operation in the span.
            draft.fault_within(span, FaultKind::Disk { node, fault, operations, skip: 0, count: 0 });
            let at = When::Time { us: span.until_us.saturating_sub(1) };
            draft.add_crash(at, node, crash_kind, &mut dice);
        }
    }
    for mut dice in draft.each_fault(&STORES.put_backs, "put-back") {
        let node = draft.busy_node(&mut dice);
        let at_us = match dice.aim {
            Some(aim) => aim.at_us,
            None => dice.between(draft.chaos_us / 8, draft.chaos_us - 1),
        };
        let age_ms: u64 = draft.roll(&STORES.put_back_ms, &mut dice);
        let taken_us = at_us.saturating_sub(age_ms * 1_000);
        // Report it if the snapshot is younger than requested, because it cannot precede the run.
        draft.adjusted(&STORES.put_back_ms, age_ms, (at_us - taken_us) / 1_000, LONGER_CHAOS);
        add_action(draft, at_us, node, &Act::PutBack(DiskRollback { taken_us, down_us: RESTORE_DOWN_US }));
    }
}
