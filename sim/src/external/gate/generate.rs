//! The `[server]` section of a scenario, and the node, the attacks and the faults that it adds to a plan.

use super::faults::GateFault;
use crate::plan::scenario::{COUNT, TIME_MS, TIME_US, WAIT_US};
use crate::plan::{Dice, Draft, Draw, Entry, FaultKind, Key, When};
use crate::program::attacks::{Attack, Selection};
use crate::program::guarantee::GUARANTEE;
use crate::program::plan_fields::PlanFields;
use crate::program::{Act, LOAD, add_action};
use crate::units::NodeId;

crate::section! {
    /// The server that the replicas of an external program share, if `--server` is given.
    SERVER ServerKeys server {
        /// Longest time that a call or a reply takes between a replica and the server, in microseconds. The shortest is a fifth of it.
        latency_us = 500, WAIT_US;
        /// Packets of which a second replica gets a copy at the same time.
        races = 0, COUNT;
        /// Periods in which one replica or all of them lose their connections to the server and cannot make new ones.
        outages = 0, COUNT;
        /// Replies that are lost together with their connection, after the server has run the call.
        lost_replies = 0, COUNT;
        /// Periods in which the calls of one replica are delayed.
        slow_calls = 0, COUNT;
        /// Delay of a slow call, in microseconds.
        delay_us = 3_000, TIME_US;
        /// Length of an outage or of a period with slow calls, in milliseconds.
        lasts_ms = 20, TIME_MS;
    }
}

/// The value of `guarantee.scope` that means `group`.
const GROUP_SCOPE: i64 = 1;

/// The share of outages that affect every replica, per 1,000.
const TOTAL_OUTAGES_PER_MILLE: u64 = 600;

/// A lost reply is one of this many next ones, which covers the calls of a short transaction.
const REPLIES_AHEAD: u64 = 4;

/// What is replayed to a replica during an outage.
const REPLAYED_IN_OUTAGE: Selection = Selection { latest: 2, older: false, altered: false };

/// A message of the workload.
#[derive(Clone, Copy)]
struct Target {
    from: NodeId,
    to: NodeId,
    sent_us: u64,
}

/// Adds the server's node. Call this first, so that the faults of disks and clocks and the crashes can be aimed at it.
pub fn add_server(draft: &mut Draft) {
    let server = NodeId((draft.scenario.nodes as usize + draft.more.len()) as u16);
    draft.more.push(server);
    draft.server = Some(server);
    // Without these no copy reaches another replica, and the scope would be reported as an unused setting.
    let copying = [&LOAD.replays, &SERVER.races, &SERVER.outages, &SERVER.slow_calls];
    if copying.iter().any(|key| draft.scenario.draw(key).bounds().1 > 0) {
        draft.scenario.draws.entry(GUARANTEE.scope.path).or_insert(Draw::Fixed(GROUP_SCOPE));
    }
}

/// Aims the attacks and the faults of `[server]` at the workload.
pub fn attacks_and_faults(draft: &mut Draft) {
    let Some(server) = draft.server else {
        let keys: Vec<&str> = ServerKeys::SECTION.keys.iter().map(|key| key.path).collect();
        return draft.unused(&keys, "pass --server COMMAND");
    };
    let call_latency_us = value(draft, &SERVER.latency_us);
    draft.own.change(|fields: &mut PlanFields| {
        fields.server = Some(server);
        fields.call_latency_us = call_latency_us;
    });
    if !is_group(draft) {
        draft.unused(&[SERVER.races.path], "set guarantee.scope=group");
    }
    for (target, mut dice) in targets(draft, &SERVER.races) {
        add_race(draft, target, &mut dice);
    }
    for (target, mut dice) in targets(draft, &SERVER.outages) {
        let node = if dice.per_mille(TOTAL_OUTAGES_PER_MILLE) { server } else { target.to };
        let from_us = add_period(draft, target, GateFault::Outage { node }, &mut dice);
        add_action(draft, from_us + 1, target.to, &Attack::ReplayAccepted(REPLAYED_IN_OUTAGE));
        add_race(draft, target, &mut dice);
    }
    for (target, mut dice) in targets(draft, &SERVER.lost_replies) {
        let fault = GateFault::LostReply { node: target.to, skip: dice.below(REPLIES_AHEAD) as u32 };
        draft.fault(
            When::Time { us: target.sent_us },
            Some(draft.chaos_us),
            FaultKind::Own(Entry::of(&fault)),
        );
    }
    for (target, mut dice) in targets(draft, &SERVER.slow_calls) {
        let fault =
            GateFault::SlowCalls { node: target.to, delay_us: draft.roll(&SERVER.delay_us, &mut dice) };
        add_period(draft, target, fault, &mut dice);
        add_race(draft, target, &mut dice);
    }
}

fn value<T: TryFrom<i64>>(draft: &Draft, key: &Key) -> T {
    draft.roll(key, &mut draft.dice(key.path, 0))
}

fn is_group(draft: &Draft) -> bool {
    value::<i64>(draft, &GUARANTEE.scope) == GROUP_SCOPE
}

/// Picks as many messages from the period with faults as `key` specifies.
fn targets(draft: &Draft, key: &Key) -> Vec<(Target, Dice)> {
    let mut bursts = Vec::new();
    for action in draft.actions.iter().filter(|action| action.at_us < draft.chaos_us) {
        if let Ok(Act::Send(burst)) = action.act.read() {
            bursts.push((action, burst));
        }
    }
    if bursts.is_empty() {
        draft.unused(&[key.path], "set load.bursts");
    }
    let pick = |mut dice: Dice| {
        let (action, burst) = dice.pick(&bursts)?;
        let offset_us = burst.every_us.saturating_mul(dice.below(burst.count.into()));
        let sent_us = action.at_us.saturating_add(offset_us).min(draft.chaos_us - 1);
        Some((Target { from: action.node, to: burst.to, sent_us }, dice))
    };
    draft.each(draft.count(key, key.path), key.path).into_iter().filter_map(pick).collect()
}

/// If each replica may act on a message once, the copy would only make a correct receiver refuse the original.
fn add_race(draft: &mut Draft, Target { from, to, sent_us }: Target, dice: &mut Dice) {
    if is_group(draft)
        && let Some(&target) = dice.pick(&draft.neighbours(to))
    {
        add_action(draft, sent_us, from, &Attack::Race { to, target });
    }
}

/// Adds a fault that begins when the target is sent. Returns its start.
fn add_period(draft: &mut Draft, target: Target, fault: GateFault, dice: &mut Dice) -> u64 {
    let lasts_ms = draft.roll(&SERVER.lasts_ms, dice);
    let span = draft.reported(&SERVER.lasts_ms, lasts_ms, draft.span_from(target.sent_us, lasts_ms));
    draft.fault_within(span, FaultKind::Own(Entry::of(&fault)));
    span.from_us
}
