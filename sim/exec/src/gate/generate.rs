//! Generates the node, the attacks and the faults of the `[server]` section.
//!
//! Each attack or fault is aimed at one message of the workload, its [`Target`], so that it meets a call to
//! the server.

use super::faults::GateFault;
use crate::command::ExternalProgram;
use crate::command::request_file::RequestFile;
use crate::command::settings::{can_be_positive, sample, server_count};
use groundhog_core::plan::keys::program::{EXEC, GUARANTEE, LOAD, SERVER, ServerKeys};
use groundhog_core::plan::{Action, Dice, Draft, Draw, Entry, FaultKind, Key, When};
use groundhog_core::program::attacks::ReplaySelection;
use groundhog_core::program::plan_fields::PlanFields;
use groundhog_core::program::{Act, Burst, add_action};
use groundhog_core::units::NodeId;

/// The value of `guarantee.scope` that means `group`.
const GROUP_SCOPE: i64 = 1;

/// The share of outages that affect every replica, per 1,000.
const TOTAL_OUTAGES_PER_MILLE: u64 = 600;

/// The reply to lose is chosen among this many next ones, which covers the calls of a short transaction.
const REPLIES_AHEAD: u64 = 4;

/// Races take turns to send their first copy with the original, or after one of its first calls. An early
/// copy can record the id, and so hide a later gap.
const RACE_STAGES: u32 = 4;

/// During an outage, the two latest accepted packets of each sender are replayed unchanged.
const REPLAYED_IN_OUTAGE: ReplaySelection = ReplaySelection::latest(2);

/// A message of the workload, at which an attack or a fault is aimed.
#[derive(Clone, Copy)]
struct Target {
    from: NodeId,
    to: NodeId,
    sent_us: u64,
}

/// Adds the server's node. Call this first, so that the faults of disks and clocks and the crashes can be
/// aimed at it.
pub fn add_server(draft: &mut Draft) {
    let node_count = draft.scenario.nodes as usize + draft.more.len();
    let server = NodeId(node_count as u16);
    draft.more.push(server);
    draft.server = Some(server);
    // Default to the scope `group`, but only if one of these keys can give another replica a copy of a
    // packet. Otherwise the scope would be reported as an unused setting.
    let copying_keys = [&LOAD.replays, &SERVER.races, &SERVER.outages, &SERVER.slow_calls];
    if draft.script.source.uses(&GUARANTEE.scope)
        || copying_keys.iter().any(|key| can_be_positive(&draft.scenario, key))
    {
        draft.scenario.draws.entry(GUARANTEE.scope.path).or_insert(Draw::Fixed(GROUP_SCOPE));
    }
}

/// Aims overlapping requests, and the attacks and the faults of `[server]`, at the workload.
pub fn add_attacks_and_faults(draft: &mut Draft) {
    for (Target { from, to, sent_us }, _) in pick_targets(draft, &EXEC.overlaps) {
        add_action(draft, sent_us, from, &Act::Race { to, target: to, after_calls: 0 });
    }
    let Some(server) = draft.server else {
        let mut keys: Vec<&str> = ServerKeys::SECTION.keys.iter().map(|key| key.path).collect();
        keys.retain(|key| *key != SERVER.redelivery_ms.path);
        if ExternalProgram::http().is_some_and(RequestFile::has_effects) {
            keys.retain(|key| *key != SERVER.recovery_ms.path);
        }
        return draft.report_unused(&keys, "pass --server COMMAND");
    };
    let call_latency_us = sample(draft, &SERVER.latency_us);
    draft.own.change(|fields: &mut PlanFields| {
        fields.server = Some(server);
        fields.call_latency_us = call_latency_us;
    });
    if !has_group_scope(draft) {
        draft.report_unused(&[SERVER.races.path], "set guarantee.scope=group");
    }
    let calm_bursts = bursts(draft, |at_us| at_us >= draft.chaos_us);
    for ((target, mut dice), index) in pick_targets(draft, &SERVER.races).into_iter().zip(0..) {
        // Faults spoil many races, so every second one follows them.
        let calm_target = pick_message(&calm_bursts, &mut dice).filter(|_| index % 2 == 1);
        add_race(draft, calm_target.unwrap_or(target), index / 2 % RACE_STAGES, &mut dice);
    }
    for (target, mut dice) in pick_targets(draft, &SERVER.outages) {
        add_outage(draft, target, server, &mut dice);
    }
    for (target, mut dice) in pick_targets(draft, &SERVER.lost_replies) {
        add_lost_reply(draft, target, &mut dice);
    }
    for (target, mut dice) in pick_targets(draft, &SERVER.slow_calls) {
        add_slow_calls(draft, target, &mut dice);
    }
}

/// Disconnects the target's receiver or all replicas from the server, and offers them copies of packets
/// while they cannot ask the server.
fn add_outage(draft: &mut Draft, target: Target, server: NodeId, dice: &mut Dice) {
    // An outage of the server's node affects every replica.
    let node = if dice.per_mille(TOTAL_OUTAGES_PER_MILLE) { server } else { target.to };
    let fault = GateFault::Outage { node, server_index: pick_server(dice) };
    let from_us = add_lasting_fault(draft, target, fault, dice);
    add_action(draft, from_us + 1, target.to, &Act::ReplayAccepted(REPLAYED_IN_OUTAGE));
    add_race(draft, target, 0, dice);
}

/// Loses one of the first replies that the target's receiver gets after the target is sent.
fn add_lost_reply(draft: &mut Draft, target: Target, dice: &mut Dice) {
    let skip = dice.below(REPLIES_AHEAD) as u32;
    let fault =
        GateFault::LostReply { from_call: None, node: target.to, skip, server_index: pick_server(dice) };
    let until_us = Some(draft.chaos_us);
    draft.fault(When::Time { us: target.sent_us }, until_us, FaultKind::Own(Entry::of(&fault)));
}

/// Delays the calls of the target's receiver, and lets a second replica race against it.
fn add_slow_calls(draft: &mut Draft, target: Target, dice: &mut Dice) {
    let delay_us = draft.roll(&SERVER.delay_us, dice);
    let fault = GateFault::SlowCalls { node: target.to, delay_us, server_index: pick_server(dice) };
    add_lasting_fault(draft, target, fault, dice);
    add_race(draft, target, 0, dice);
}

/// Picks the index of a server. With only one, it samples nothing, which would change the later choices.
fn pick_server(dice: &mut Dice) -> usize {
    if server_count() > 1 { dice.below(server_count() as u64) as usize } else { 0 }
}

/// Whether the guarantee is that the replicas as a group act on a message at most once.
fn has_group_scope(draft: &Draft) -> bool {
    sample::<i64>(draft, &GUARANTEE.scope) == GROUP_SCOPE
}

/// Picks as many messages from the period with faults as `key` specifies. Each comes with its own random
/// stream for further choices.
fn pick_targets(draft: &Draft, key: &Key) -> Vec<(Target, Dice)> {
    let bursts = bursts(draft, |at_us| at_us < draft.chaos_us);
    if bursts.is_empty() {
        draft.report_unused(&[key.path], "set load.bursts=20");
    }
    let pick = |mut dice: Dice| {
        let target = pick_message(&bursts, &mut dice)?;
        Some((Target { sent_us: target.sent_us.min(draft.chaos_us - 1), ..target }, dice))
    };
    let purpose = key.path;
    let count = draft.count(key, purpose);
    let random_streams = draft.random_streams(count, purpose);
    random_streams.into_iter().filter_map(pick).collect()
}

/// The bursts whose start is selected, each with its first message.
fn bursts(draft: &Draft, is_selected: impl Fn(u64) -> bool) -> Vec<(Target, Burst)> {
    let burst_of = |action: &Action| match action.act.read() {
        Ok(Act::Send(burst)) => {
            Some((Target { from: action.node, to: burst.to, sent_us: action.at_us }, burst))
        }
        _ => None,
    };
    draft.actions.iter().filter(|action| is_selected(action.at_us)).filter_map(burst_of).collect()
}

fn pick_message(bursts: &[(Target, Burst)], dice: &mut Dice) -> Option<Target> {
    let (first, burst) = dice.pick(bursts)?;
    let offset_us = burst.every_us.saturating_mul(dice.below(burst.count.into()));
    Some(Target { sent_us: first.sent_us.saturating_add(offset_us), ..*first })
}

/// Gives a second replica a copy of the target's packet. It does nothing unless the scope is `group`. Under
/// another scope both replicas may act on the message. The copy would then only make a correct receiver refuse
/// the original, because the shared server already has its id.
fn add_race(draft: &mut Draft, Target { from, to, sent_us }: Target, after_calls: u32, dice: &mut Dice) {
    if has_group_scope(draft)
        && let Some(&second_replica) = dice.pick(&draft.neighbours(to))
    {
        add_action(draft, sent_us, from, &Act::Race { to, target: second_replica, after_calls });
    }
}

/// Adds a fault that begins when the target is sent. Returns its start.
fn add_lasting_fault(draft: &mut Draft, target: Target, fault: GateFault, dice: &mut Dice) -> u64 {
    let lasts_ms = draft.roll(&SERVER.lasts_ms, dice);
    let span = draft.span_from(target.sent_us, lasts_ms);
    let span = draft.report_if_shortened(&SERVER.lasts_ms, lasts_ms, span);
    draft.fault_within(span, FaultKind::Own(Entry::of(&fault)));
    span.from_us
}
