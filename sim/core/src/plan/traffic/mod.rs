//! Steady load: the `[traffic]` section of a scenario.
//!
//! A plan has one ordinary send action per sender, whatever the number of messages. The action's `options`
//! describe when its messages are due, and the world schedules them, so a protection only sends one message
//! each time the action is due.
//!
//! Every [`Program`](crate::program::Program) has the section. A direct implementation of
//! [`Protection`](crate::protection::Protection) lists [`SECTION`] in its vocabulary, provides an
//! [`Instrument`](crate::metrics::Instrument), and turns each [`Sender`] of [`Traffic`] into an action.

mod accounts;
mod check;
mod conflicts;
mod extra_accounts;
mod flows;
mod generate;
pub mod log;
mod logged_flow;
mod routes;
pub mod schedule;
mod stream_rates;
mod truncate;

pub(crate) use check::{check, extra_nodes, schedule_of};
pub use conflicts::conflict;
pub use extra_accounts::ExtraAccounts;
pub use flows::{ACCOUNTS, FLOW_KEYS, Flow, FlowKeys, NEW_ACCOUNTS_PER_S};
pub use generate::{Sender, Traffic, has_traffic_section, is_used};
pub(crate) use logged_flow::LoggedFlow;
pub(in crate::plan) use routes::Shape;
pub use stream_rates::{StreamRate, stream_rates};

use crate::plan::keys::{TRAFFIC, TrafficKeys};
use crate::plan::{Action, Plan, Section};
use crate::units::{NodeId, SimTime};
use std::ops::Range;

/// The keys of `[traffic]`.
pub const SECTION: Section = TrafficKeys::SECTION;

/// The keys that set the amount of traffic. A scenario uses at most one of them.
pub const AMOUNT_KEYS: [&str; 4] =
    [TRAFFIC.rate_per_s.path, TRAFFIC.sender_rate_per_s.path, TRAFFIC.in_flight.path, TRAFFIC.flows.path];

/// The maximum number of messages that a rate or a log may produce in one run. Invariants keep state for each of them.
pub const MAX_MESSAGES: u64 = 10_000_000;

/// The receiver of `node`'s steady traffic, and how many sequences of a lease the node has used before that
/// traffic starts. `None` if it has used none.
pub fn used_lease(
    plan: &Plan,
    node: NodeId,
    lease_length: std::num::NonZeroU64,
) -> Option<(NodeId, std::num::NonZeroU64)> {
    let mut own_actions = plan.actions.iter().filter(|action| action.node == node);
    let (send, position) =
        own_actions.find_map(|action| Some((action, schedule_of(action)?.lease_position?)))?;
    let used = i128::from(position).rem_euclid(lease_length.get().into()) as u64;
    Some((send.act.common().to?, used.try_into().ok()?))
}

/// The size of the largest message that a scenario's steady traffic can have.
pub fn largest_message_bytes(scenario: &crate::plan::Scenario) -> u64 {
    let of_flows = FlowKeys::all(scenario).into_iter().map(|flow| flow.highest(&TRAFFIC.bytes));
    let of_log = scenario.log.iter().flat_map(|log| &log.rows).filter_map(|row| row.bytes.map(u64::from));
    of_flows.chain(of_log).max().unwrap_or(0)
}

/// The node that receives a plan's steady traffic, if there is any and its send actions have the field `to`.
pub fn receiver(plan: &Plan) -> Option<NodeId> {
    let send = plan.actions.iter().find(|action| schedule_of(action).is_some())?;
    send.act.common().to
}

/// The time in which a plan's steady traffic runs before it is measured, if there is any.
pub fn warmup(plan: &Plan) -> Option<Range<SimTime>> {
    let (start_us, schedule) =
        plan.actions.iter().find_map(|action| Some((action.at_us, schedule_of(action)?)))?;
    let end_us = start_us.saturating_add(schedule.warmup_us);
    (start_us < end_us).then(|| SimTime::from_us(start_us)..SimTime::from_us(end_us))
}

/// The index in [`Plan::flows`] of the flow that an action belongs to.
pub(crate) fn flow_of(plan: &Plan, action: &Action) -> Option<usize> {
    let index = (schedule_of(action)?.salt >> generate::FLOW_SHIFT) as usize;
    (index < plan.flows.len()).then_some(index)
}
