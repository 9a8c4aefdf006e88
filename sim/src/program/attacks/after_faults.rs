//! Generates what follows the faults of an external program: late crashes, drills, holds and the replays at the
//! end of a horizon.

use super::generate::{guarantee_of, sample_key};
use super::guarantee::round_durations_us;
use super::{Attack, ReplaySelection, holds};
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

/// Lets the crashes be repeated if the program turns out to be too slow for their times.
pub fn add_late_crashes(draft: &mut Draft) {
    let has_crash = draft.faults.iter().any(|fault| matches!(fault.kind, FaultKind::Crash { .. }));
    // Steady traffic leaves no node idle.
    if has_crash && draft.steady.is_none() {
        add_action(draft, draft.chaos_us + 1, NodeId(0), &Attack::LateCrashes);
    }
}

/// Probes every replica when the faults end, and then stalls one and holds requests. Call this last.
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
    let replicas: SortedSet<NodeId> = draft.links.iter().flat_map(|link| [link.a, link.b]).collect();
    // A receiver may refuse the packets of a sender whose clock is wrong.
    let route_to = |&to: &NodeId| {
        let mut senders = draft.neighbours(to).into_iter();
        Some((senders.find(|sender| draft.skewed_sender != Some(*sender))?, to))
    };
    let routes: Vec<(NodeId, NodeId)> = replicas.iter().filter_map(route_to).collect();
    let add_probe = |draft: &mut Draft, at_us, (from, to)| {
        if recovery_ms > 0 {
            add_action(draft, at_us, from, &Attack::Probe { to });
        }
    };
    for route in &routes {
        add_probe(draft, draft.chaos_us, *route);
    }
    let ends_us = draft.actions.iter().map(|action| {
        action.at_us.saturating_add(action.act.number("count").saturating_mul(action.act.number("every_us")))
    });
    let at_us = ends_us.max().unwrap_or(0).max(draft.chaos_us) + 1;
    let is_group = guarantee_of(draft).scope == Scope::Group;
    let (_, most_races) = draft.scenario.distribution(&SERVER.races).bounds();
    let has_races = most_races > 0 && is_group;
    if has_races {
        holds::generate(draft, at_us + 2, &routes, timeout);
    }
    let stall_ms = sample_key(draft, &SERVER.stall_ms);
    let Some(&(from, to)) = draft.dice(SERVER.stall_ms.path, 1).pick(&routes).filter(|_| stall_ms > 0) else {
        return;
    };
    // A slow replica may have a backlog during every other race, but a probe finds it idle.
    if has_races {
        for &(sender, receiver) in routes.iter().filter(|route| **route != (from, to)) {
            add_action(draft, at_us, sender, &Attack::Race { to: receiver, target: sender, after_calls: 0 });
        }
    }
    // Any two consecutive seeds try both manners.
    let manner = if draft.seed.is_multiple_of(2) { StallManner::Silence } else { StallManner::Outage };
    // Each pair of seeds stalls the next server.
    let server_index = (draft.seed / 2 % server_count as u64) as usize;
    let target = if is_group { from } else { to };
    add_action(
        draft,
        at_us,
        from,
        &Attack::Stall { to, target, manner, limit_us: stall_ms * 1_000, server_index },
    );
    add_probe(draft, at_us + 1, (from, to));
    draft.end_us = draft.end_us.max(at_us + 2);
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
        let latest = ReplaySelection { latest: since.count() as u32, older: false, altered: false };
        add_action(draft, draft.end_us + replayed_us, burst.to, &Attack::ReplayAccepted(latest));
    }
    // The run lasts until its last message is decided, so this one keeps it going for the last replay.
    let last_us = draft.end_us + HORIZON_ROUNDS * just_within(horizon_us);
    if last_us < MAX_RUN_US {
        add_action(draft, last_us, from, &Act::Send(Burst { count: 1, ..burst }));
    }
}
