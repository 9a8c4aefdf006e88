//! Parses and validates the actions of a plan.

use super::{Act, Burst, DiskRollback};
use crate::plan::check::{MAX_RUN_US, ensure, ensure_in_range};
use crate::plan::keys::program::{EXEC, MAX_DRILL_MS};
use crate::plan::message_limits::{MessageTotal, check_message_size};
use crate::plan::{Action, Plan, PlanError};
use crate::program::attacks::holds;
use crate::program::attacks::holds::Hold;
use crate::program::plan_fields::PlanFields;
use crate::sorted::SortedSet;
use crate::units::NodeId;

/// Parses and validates the actions of a plan.
pub(in crate::program) fn parse_actions(plan: &Plan) -> Result<Vec<Act>, PlanError> {
    let mut validator = Validator {
        links: plan.links.iter().map(|link| (link.a, link.b)).collect(),
        messages: MessageTotal::default(),
        has_server: PlanFields::of(plan).server.is_some(),
        is_external: plan.protection.is_external(),
    };
    plan.actions
        .iter()
        .map(|action| validator.parse(action).map_err(|error| error.in_action(action.id)))
        .collect()
}

struct Validator {
    /// The two ends of each link, with the lower id first.
    links: SortedSet<(NodeId, NodeId)>,
    /// The number of messages in the bursts so far, which has a limit.
    messages: MessageTotal,
    has_server: bool,
    is_external: bool,
}

impl Validator {
    fn parse(&mut self, action: &Action) -> Result<Act, PlanError> {
        let location = format_args!("action {}", action.id.0);
        let parsed = action.act.read_cached::<Act>().map_err(|error| PlanError::wrong(location, error))?;
        let ensure_linked = |a: NodeId, b: NodeId| {
            let are_linked = self.links.contains(&(a.min(b), a.max(b)));
            ensure(are_linked, location, format_args!("{a} and {b} are not linked"))
        };
        let ensure_linked_or_same = |a, b| if a == b { Ok(()) } else { ensure_linked(a, b) };
        match parsed {
            Act::Send(Burst { to, count, bytes, .. }) => {
                ensure(count > 0, location, "`count` must be at least 1")?;
                self.messages.add(action.id, count.into())?;
                check_message_size(action.id, bytes)?;
                ensure_linked(action.node, to)?;
            }
            Act::NumberGaps { to, count, .. } => {
                ensure(count > 0, location, "`count` must be at least 1")?;
                ensure_linked(action.node, to)?;
            }
            Act::Replay(_) | Act::Redirect { .. } => {
                let (_, target) = parsed.replayed().expect("it is a replay");
                ensure_linked(action.node, target)?;
            }
            Act::Forge { to, .. } | Act::Alter { to, .. } | Act::Jobs { to, .. } => {
                ensure_linked(action.node, to)?
            }
            Act::SendAhead { to, ahead_ms } => {
                ensure(self.is_external, location, "it needs an external program")?;
                let subject = format_args!("ahead_ms of action {}", action.id.0);
                ensure_in_range(subject, ahead_ms, 0, EXEC.sender_ahead_ms.range.end().unsigned_abs())?;
                ensure_linked(action.node, to)?;
            }
            Act::Retry { to, after_us } => {
                ensure_in_range(format_args!("after_us of action {}", action.id.0), after_us, 0, MAX_RUN_US)?;
                ensure_linked(action.node, to)?;
            }
            Act::Probe { to } | Act::Stall { to, .. } => {
                ensure(self.has_server, location, "the plan has no server")?;
                if let Act::Stall { target, limit_us, .. } = parsed {
                    let subject = format_args!("limit_us of action {}", action.id.0);
                    ensure_in_range(subject, limit_us, 0, MAX_DRILL_MS.unsigned_abs() * 1_000)?;
                    ensure_linked_or_same(to, target)?;
                }
                ensure_linked(action.node, to)?;
            }
            Act::Hold(Hold {
                to,
                target,
                first_call,
                last_call,
                first_copy_call,
                last_copy_call,
                limit_us,
            }) => {
                ensure(self.has_server, location, "the plan has no server")?;
                ensure(
                    (1..=last_call).contains(&first_call),
                    location,
                    "`first_call` must be from 1 to `last_call`",
                )?;
                ensure(
                    (last_copy_call.min(1)..=last_copy_call).contains(&first_copy_call),
                    location,
                    "`first_copy_call` must be from 1 to `last_copy_call`",
                )?;
                let subject = format_args!("last_copy_call of action {}", action.id.0);
                ensure_in_range(subject, last_copy_call.into(), 0, holds::MAX_CALLS.into())?;
                let subject = format_args!("limit_us of action {}", action.id.0);
                ensure_in_range(subject, limit_us, 0, holds::LONGEST_LIMIT_US)?;
                ensure_linked(to, target)?;
                ensure_linked(action.node, to)?;
            }
            Act::Race { to, target, .. } => {
                ensure_linked_or_same(to, target)?;
                ensure_linked(action.node, to)?;
            }
            Act::PutBack(DiskRollback { taken_us, .. }) => {
                ensure(taken_us <= action.at_us, location, "`taken_us` must not be after `at_us`")?;
            }
            Act::ReplayAccepted(_) | Act::LateCrashes => {}
        }
        Ok(parsed)
    }
}
