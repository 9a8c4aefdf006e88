//! Parses and validates the actions of a plan.
//!
//! A plan stores each action as JSON, which is either an [`Act`] or an [`Attack`]. Both become a
//! [`ParsedAction`], so that the simulator executes a single type.

use super::{Act, Burst, DiskRollback, RecordedPacket, ReplayMode};
use crate::ledger::spans;
use crate::plan::check::{MAX_RUN_US, ensure, ensure_in_range};
use crate::plan::keys::program::MAX_DRILL_MS;
use crate::plan::message_limits::{MessageTotal, check_message_size};
use crate::plan::{Action, Entry, Plan, PlanError};
use crate::program::attacks::holds::{self, Hold};
use crate::program::attacks::tampering::{CopyKind, Order};
use crate::program::attacks::{Attack, ReplaySelection};
use crate::program::drills::Stall;
use crate::program::plan_fields::PlanFields;
use crate::sorted::SortedSet;
use crate::units::NodeId;

/// An [`Act`] or an [`Attack`], in the form in which the simulator executes it.
#[derive(Clone)]
pub(in crate::program) enum ParsedAction {
    Send(Burst),
    Replay { recorded: RecordedPacket, target: NodeId },
    Restore(DiskRollback),
    ReplayAccepted(ReplaySelection),
    Tamper { to: NodeId, kind: CopyKind, order: Order },
    Hold(Hold),
    Retry { to: NodeId, after_us: u64 },
    NumberGaps { to: NodeId, count: u32, every_us: u64 },
    Race { to: NodeId, target: NodeId, after_calls: u32 },
    Drill { to: NodeId, stall: Option<Stall> },
    LateCrashes,
    Jobs { to: NodeId },
}

impl From<Attack> for ParsedAction {
    fn from(attack: Attack) -> Self {
        match attack {
            Attack::Redirect { from, to, number, target } => Self::Replay {
                recorded: RecordedPacket { from, to, number, manner: ReplayMode::Plain },
                target,
            },
            Attack::ReplayAccepted(selection) => Self::ReplayAccepted(selection),
            Attack::Forge { to, ahead, signature, order } => {
                Self::Tamper { to, kind: CopyKind::Forged { ahead, signature }, order }
            }
            Attack::Alter { to, order } => Self::Tamper { to, kind: CopyKind::Altered, order },
            Attack::Hold(hold) => Self::Hold(hold),
            Attack::Retry { to, after_us } => Self::Retry { to, after_us },
            Attack::NumberGaps { to, count, every_us } => Self::NumberGaps { to, count, every_us },
            Attack::Race { to, target, after_calls } => Self::Race { to, target, after_calls },
            Attack::LateCrashes => Self::LateCrashes,
            Attack::Jobs { to, .. } => Self::Jobs { to },
            Attack::Probe { to } => Self::Drill { to, stall: None },
            Attack::Stall { to, target, manner, limit_us, server_index } => {
                Self::Drill { to, stall: Some(Stall { target, manner, limit_us, server_index }) }
            }
        }
    }
}

impl ParsedAction {
    pub fn parse(entry: &Entry) -> Result<Self, serde_json::Error> {
        entry.text.cached(|| Self::parse_uncached(entry))
    }

    /// The kind under which its costs are counted.
    pub const fn fault_kind(&self) -> Option<&'static str> {
        match self {
            Self::Replay { .. } | Self::ReplayAccepted(_) => Some(spans::Attack::REPLAY.kind),
            Self::Restore(_) => Some(spans::Attack::RESTORED_BACKUP.kind),
            Self::Tamper { .. } => Some(spans::Attack::FORGERY.kind),
            _ => None,
        }
    }

    fn parse_uncached(entry: &Entry) -> Result<Self, serde_json::Error> {
        match entry.read() {
            Ok(Act::Send(burst)) => Ok(Self::Send(burst)),
            Ok(Act::PutBack(snapshot)) => Ok(Self::Restore(snapshot)),
            Ok(Act::Replay(recorded)) => {
                let target =
                    if recorded.manner == ReplayMode::Returned { recorded.from } else { recorded.to };
                Ok(Self::Replay { recorded, target })
            }
            // The field `do` names the kind of action. If it names no attack, the error from `Act` applies.
            Err(_) if Attack::is_named_by(entry) => entry.read::<Attack>().map(Self::from),
            Err(error) => Err(error),
        }
    }
}

/// Parses and validates the actions of a plan.
pub(in crate::program) fn parse_actions(plan: &Plan) -> Result<Vec<ParsedAction>, PlanError> {
    let mut validator = Validator {
        links: plan.links.iter().map(|link| (link.a, link.b)).collect(),
        messages: MessageTotal::default(),
        has_server: PlanFields::of(plan).server.is_some(),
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
}

impl Validator {
    fn parse(&mut self, action: &Action) -> Result<ParsedAction, PlanError> {
        let location = format_args!("action {}", action.id.0);
        let parsed = ParsedAction::parse(&action.act).map_err(|error| PlanError::wrong(location, error))?;
        let ensure_linked = |a: NodeId, b: NodeId| {
            let are_linked = self.links.contains(&(a.min(b), a.max(b)));
            ensure(are_linked, location, format_args!("{a} and {b} are not linked"))
        };
        let ensure_linked_or_same = |a, b| if a == b { Ok(()) } else { ensure_linked(a, b) };
        match parsed {
            ParsedAction::Send(Burst { to, count, bytes, .. }) => {
                ensure(count > 0, location, "`count` must be at least 1")?;
                self.messages.add(action.id, count.into())?;
                check_message_size(action.id, bytes)?;
                ensure_linked(action.node, to)?;
            }
            ParsedAction::NumberGaps { to, count, .. } => {
                ensure(count > 0, location, "`count` must be at least 1")?;
                ensure_linked(action.node, to)?;
            }
            ParsedAction::Replay { target, .. } => ensure_linked(action.node, target)?,
            ParsedAction::Tamper { to, .. } | ParsedAction::Jobs { to } => ensure_linked(action.node, to)?,
            ParsedAction::Retry { to, after_us } => {
                ensure_in_range(format_args!("after_us of action {}", action.id.0), after_us, 0, MAX_RUN_US)?;
                ensure_linked(action.node, to)?;
            }
            ParsedAction::Drill { to, stall } => {
                ensure(self.has_server, location, "the plan has no server")?;
                if let Some(Stall { target, limit_us, .. }) = stall {
                    let subject = format_args!("limit_us of action {}", action.id.0);
                    ensure_in_range(subject, limit_us, 0, MAX_DRILL_MS.unsigned_abs() * 1_000)?;
                    ensure_linked_or_same(to, target)?;
                }
                ensure_linked(action.node, to)?;
            }
            ParsedAction::Hold(Hold { to, target, first_call, last_call, limit_us }) => {
                ensure(self.has_server, location, "the plan has no server")?;
                ensure(
                    (1..=last_call).contains(&first_call),
                    location,
                    "`first_call` must be from 1 to `last_call`",
                )?;
                let subject = format_args!("limit_us of action {}", action.id.0);
                ensure_in_range(subject, limit_us, 0, holds::LONGEST_LIMIT_US)?;
                ensure_linked(to, target)?;
                ensure_linked(action.node, to)?;
            }
            ParsedAction::Race { to, target, .. } => {
                ensure_linked_or_same(to, target)?;
                ensure_linked(action.node, to)?;
            }
            ParsedAction::Restore(DiskRollback { taken_us, .. }) => {
                ensure(taken_us <= action.at_us, location, "`taken_us` must not be after `at_us`")?;
            }
            ParsedAction::ReplayAccepted(_) | ParsedAction::LateCrashes => {}
        }
        Ok(parsed)
    }
}
