//! Generates what follows the faults of an external program: late crashes, drills, holds, jobs and the replays at the
//! end of a horizon.

use super::generate::{guarantee_of, sample_key};
use super::guarantee::round_durations_us;
use super::{ReplaySelection, holds};
use crate::plan::check::MAX_RUN_US;
use crate::plan::keys::program::SERVER;
use crate::plan::{Draft, FaultKind};
use crate::program::drills::StallManner;
use crate::program::guarantee::Scope;
use crate::program::plan_fields::PlanFields;
use crate::program::{Act, Burst, add_action};
use crate::sorted::SortedSet;
use crate::units::NodeId;
use std::time::Duration;

/// The number of messages that are sent and replayed after the workload, at intervals of a little less than
/// one horizon.
const HORIZON_ROUNDS: u64 = 4;

/// Such a message is replayed just before its horizon ends. The margin is the horizon divided by this.
const HORIZON_MARGIN_DIVISOR: u64 = 32;

/// The time that the message of a sender that is ahead gets to arrive.
const AHEAD_FLIGHT_US: u64 = 20_000;

/// One in this many seeds lets held requests finish while their copies wait. It is even, as those with other holds are not.
const WAITING_COPY_SEEDS: u64 = 4;
const FIRST_WAITING_COPY_SEED: u64 = 2;

/// What follows the workload of replicas, in this order. Each stage waits until the earlier ones have ended.
#[derive(Clone, Copy)]
enum Stage {
    Stall,
    ProbeAfterStall,
    Holds,
}

/// Adds the actions of the stages. A plan orders its actions only by time, so each stage has its own microsecond.
struct Schedule {
    start_us: u64,
}

impl Schedule {
    fn after_workload(draft: &Draft) -> Self {
        Self { start_us: after_last_action_us(draft) }
    }

    fn add(&self, draft: &mut Draft, stage: Stage, node: NodeId, attack: &Act) {
        add_before_end(draft, self.start_us + stage as u64, node, attack);
    }
}

/// How a seed makes a request wait for a reply. Such a wait costs many turns, so each seed has only one kind.
#[derive(Clone, Copy, PartialEq, Eq)]
enum LongWait {
    SilentStall,
    Holds,
}

impl LongWait {
    const ALL: [Self; 2] = [Self::SilentStall, Self::Holds];

    const fn stall_manner(self) -> StallManner {
        match self {
            Self::SilentStall => StallManner::Silence,
            Self::Holds => StallManner::Outage,
        }
    }
}

/// The long wait of a seed, and the index of the server that it stalls. Consecutive seeds try every combination.
fn variant_of(seed: u64, server_count: usize) -> (LongWait, usize) {
    let variants: Vec<(LongWait, usize)> =
        (0..server_count).flat_map(|server_index| LongWait::ALL.map(|wait| (wait, server_index))).collect();
    variants[(seed % variants.len() as u64) as usize]
}

/// The first time after the faults and all actions so far.
fn after_last_action_us(draft: &Draft) -> u64 {
    let ends_us = draft.actions.iter().map(|action| {
        action.at_us.saturating_add(action.act.common().count.saturating_mul(action.act.common().every_us))
    });
    ends_us.max().unwrap_or(0).max(draft.chaos_us) + 1
}

/// Adds an action, and lengthens the run if it would end first.
fn add_before_end(draft: &mut Draft, at_us: u64, node: NodeId, attack: &Act) {
    add_action(draft, at_us, node, attack);
    draft.end_us = draft.end_us.max(at_us + 1);
}

/// One sender and its receiver, for each node that has links.
fn routes(draft: &Draft) -> Vec<(NodeId, NodeId)> {
    let receivers: SortedSet<NodeId> = draft.links.iter().flat_map(|link| [link.a, link.b]).collect();
    // A receiver may refuse the packets of a sender whose clock is wrong.
    let route_to = |&to: &NodeId| {
        let mut senders = draft.neighbours(to).into_iter();
        Some((senders.find(|sender| draft.skewed_sender != Some(*sender))?, to))
    };
    receivers.iter().filter_map(route_to).collect()
}

/// Lets the crashes be repeated if the program turns out to be too slow for their times.
pub fn add_late_crashes(draft: &mut Draft) {
    let has_crash = draft.faults.iter().any(|fault| matches!(fault.kind, FaultKind::Crash { .. }));
    // Steady traffic leaves no node idle.
    if has_crash && draft.steady.is_none() {
        add_action(draft, draft.chaos_us + 1, NodeId(0), &Act::LateCrashes);
    }
}

/// Probes every replica when the faults end, and then stalls one and holds requests. Call this after the workload.
/// `timeout` is how long a sender waits for an answer, if that is known.
pub fn add_drills(draft: &mut Draft, server_count: usize, timeout: Option<Duration>) {
    if draft.server.is_none() {
        return;
    }
    // Drills wait until all nodes are idle.
    if draft.steady.is_some() {
        return draft.report_unused(&[SERVER.stall_ms.path, SERVER.recovery_ms.path], "remove [traffic]");
    }
    let recovery_ms = sample_key(draft, &SERVER.recovery_ms);
    draft.own.change(|fields: &mut PlanFields| fields.recovery_ms = recovery_ms);
    let routes = routes(draft);
    let has_probes = recovery_ms > 0;
    if has_probes {
        for &(from, to) in &routes {
            add_action(draft, draft.chaos_us, from, &Act::Probe { to });
        }
    }
    let schedule = Schedule::after_workload(draft);
    let (long_wait, server_index) = variant_of(draft.seed, server_count);
    let is_group = guarantee_of(draft).scope == Scope::Group;
    let (_, most_races) = draft.scenario.distribution(&SERVER.races).bounds();
    let has_races = most_races > 0 && is_group;
    if has_races
        && long_wait == LongWait::Holds
        && let Some((from, hold)) = holds::sample(draft, &routes, timeout)
    {
        schedule.add(draft, Stage::Holds, from, &Act::Hold(hold));
    }
    if has_races
        && draft.seed % WAITING_COPY_SEEDS == FIRST_WAITING_COPY_SEED
        && let Some((from, hold)) = holds::sample_with_waiting_copy(draft, &routes, timeout)
    {
        schedule.add(draft, Stage::Holds, from, &Act::Hold(hold));
    }
    let stall_ms = sample_key(draft, &SERVER.stall_ms);
    if stall_ms == 0 {
        return;
    }
    let Some(&(from, to)) = draft.dice(SERVER.stall_ms.path, 1).pick(&routes) else {
        return;
    };
    // A slow replica may have a backlog during every other race, but a probe finds it idle.
    if has_races {
        for &(sender, receiver) in routes.iter().filter(|route| **route != (from, to)) {
            let race = Act::Race { to: receiver, target: sender, after_calls: 0 };
            schedule.add(draft, Stage::Stall, sender, &race);
        }
    }
    let target = if is_group { from } else { to };
    let manner = long_wait.stall_manner();
    let stall = Act::Stall { to, target, manner, limit_us: stall_ms * 1_000, server_index };
    schedule.add(draft, Stage::Stall, from, &stall);
    if has_probes {
        schedule.add(draft, Stage::ProbeAfterStall, from, &Act::Probe { to });
    }
}

/// Lets a sender whose clock is ahead follow the workload. A receiver that takes the highest stamp for the time then
/// forgets what the others have sent, or refuses what they send next.
pub fn add_sender_ahead(draft: &mut Draft, ahead_ms: u64) {
    // Steady traffic measures the faults that were asked for, and no others.
    if ahead_ms == 0 || draft.steady.is_some() {
        return;
    }
    let Some(&(from, to)) = draft.dice("sender-ahead", 0).pick(&routes(draft)) else { return };
    let sent_us = after_last_action_us(draft);
    add_before_end(draft, sent_us, from, &Act::SendAhead { to, ahead_ms });
    add_before_end(draft, sent_us + AHEAD_FLIGHT_US, to, &Act::ReplayAccepted(ReplaySelection::latest(2)));
    add_before_end(draft, sent_us + 2 * AHEAD_FLIGHT_US, from, &Act::Send(Burst::new(to, 1, 0, 0)));
}

/// Adds the messages whose background work is faulted. Call this last.
pub fn add_jobs(draft: &mut Draft, replays: u32) {
    if let Some(&(from, to)) = draft.dice("jobs", 0).pick(&routes(draft)) {
        add_before_end(draft, after_last_action_us(draft), from, &Act::Jobs { to, replays });
    }
}

/// After the workload, repeatedly sends one message and replays it just within `guarantee.horizon_ms`. This
/// finds a store that drops all of its ids at once, as an expiry of a whole set does. Without these messages,
/// every id would be beyond the horizon when the store drops it, and the bug would not show.
///
/// Each shorter round duration gets one such message too, because a design may refuse older packets as stale.
pub fn add_horizon_replays(draft: &mut Draft) {
    let horizon_ms = guarantee_of(draft).horizon_ms;
    let first_burst = draft.actions.iter().find_map(|action| match action.act.read() {
        Ok(Act::Send(burst)) => Some((action.node, burst)),
        _ => None,
    });
    // Steady traffic measures rates, which a long idle time would distort.
    if horizon_ms == 0 || draft.steady.is_some() {
        return;
    }
    let Some((from, burst)) = first_burst else { return };
    let horizon_us = horizon_ms * 1_000;
    let just_within = |duration_us: u64| duration_us - duration_us / HORIZON_MARGIN_DIVISOR;
    // When each message is sent after the workload, and its age at its replay.
    let mut messages: Vec<(u64, u64)> =
        (0..HORIZON_ROUNDS).map(|round| (round * just_within(horizon_us), just_within(horizon_us))).collect();
    messages.extend(
        round_durations_us(horizon_us).map(|duration_us| (duration_us / 2, just_within(duration_us))),
    );
    for &(sent_us, age_us) in &messages {
        let replayed_us = sent_us + age_us;
        if draft.end_us + replayed_us >= MAX_RUN_US {
            continue;
        }
        add_action(draft, draft.end_us + sent_us, from, &Act::Send(Burst { count: 1, ..burst }));
        // The replay also covers the messages that were sent in between.
        let since = messages.iter().filter(|(other_us, _)| (sent_us..replayed_us).contains(other_us));
        let latest = ReplaySelection::latest(since.count() as u32);
        add_action(draft, draft.end_us + replayed_us, burst.to, &Act::ReplayAccepted(latest));
    }
    // The run lasts until its last message is decided, so this one keeps it going for the last replay.
    let last_us = draft.end_us + HORIZON_ROUNDS * just_within(horizon_us);
    if last_us < MAX_RUN_US {
        add_action(draft, last_us, from, &Act::Send(Burst { count: 1, ..burst }));
    }
}
