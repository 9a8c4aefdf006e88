//! Checks that an action fits its plan: its nodes exist, the links that it needs are listed, and its counts
//! and sizes are within the limits. Bursts, floods and mail actions build their own checks from these.

use super::{Act, Replay};
use crate::{Action, Plan};
use groundhog_core::plan::PlanError;
use groundhog_core::plan::check::ensure;
use groundhog_core::sorted::SortedSet;
use groundhog_core::units::NodeId;
use std::fmt::Display;

/// A limit on the data in one message.
pub(crate) struct DataLimit {
    /// What holds the data, for error messages.
    pub container: &'static str,
    pub max_bytes: u32,
}

/// The limit of an unchunked message. With its proofs, it fits into a frame of 64 KiB.
pub(crate) const FRAME_LIMIT: DataLimit = DataLimit { container: "a frame", max_bytes: 61_440 };

impl Act {
    pub(crate) fn check(&self, context: &ActionContext<'_>) -> Result<(), PlanError> {
        let at_us = context.action.at_us;
        match self {
            Self::Send(burst) => burst.check(context),
            Self::RotateDelegatee {} => Ok(()),
            Self::Replay(Replay { frame, to, .. }) => {
                context.check_node_exists(frame.origin)?;
                context.check_node_exists(frame.destination)?;
                context.check_can_connect(*to)
            }
            Self::Flood(flood) => flood.check(context),
            Self::Hostile(burst) => {
                let is_possible = burst.hostility.applies_to(&context.plan.config);
                context.ensure(is_possible, "hostile payloads need config.links.namespace")?;
                burst.as_flood().check(context)
            }
            Self::Reconnect { peer, .. } => context.check_linked(context.action.node, *peer),
            Self::Signalling { count, .. } => context.ensure(*count > 0, "`count` must be at least 1"),
            Self::PutBack { taken_us, .. } => {
                let problem = format_args!(
                    "the backup is taken at {taken_us} us, but restored at {at_us} us, which is earlier"
                );
                context.ensure(*taken_us <= at_us, problem)
            }
            Self::SecondRuntime { of, .. } => context.check_second_runtime(*of),
            Self::Mail(act) => act.check(context),
            Self::Join {} => context.check_has_ring(),
            Self::Leave { .. } => {
                context.check_has_ring()?;
                context.ensure(at_us <= context.plan.quiesce_us, "a member leaves after quiesce_us")
            }
        }
    }
}

/// An action under validation, with its plan.
pub(crate) struct ActionContext<'a> {
    pub plan: &'a Plan,
    pub action: &'a Action,
    /// The ends of each link in the plan, lower id first.
    pub links: &'a SortedSet<(NodeId, NodeId)>,
}

impl ActionContext<'_> {
    /// Returns an error that names this action and `problem`, unless `condition` is true.
    pub fn ensure(&self, condition: bool, problem: impl Display) -> Result<(), PlanError> {
        ensure(condition, format_args!("action {}", self.action.id.0), problem)
    }

    /// Checks that there is at least one message, and that its data is within `limit`.
    pub(super) fn check_messages(&self, count: u32, bytes: u32, limit: DataLimit) -> Result<(), PlanError> {
        let DataLimit { container, max_bytes } = limit;
        self.ensure(count > 0, "`count` must be at least 1")?;
        let problem = format_args!("`bytes` is {bytes}, but {container} holds at most {max_bytes}");
        self.ensure(bytes <= max_bytes, problem)
    }

    pub(super) fn check_node_exists(&self, node: NodeId) -> Result<(), PlanError> {
        self.ensure(node.index() < self.plan.nodes.len(), format_args!("there is no {node}"))
    }

    /// Checks that the plan lists a link between the two nodes.
    pub(super) fn check_linked(&self, one: NodeId, other: NodeId) -> Result<(), PlanError> {
        let is_linked = self.links.contains(&(one.min(other), one.max(other)));
        self.ensure(is_linked, format_args!("{one} and {other} are not linked"))
    }

    /// Checks that the plan lists the links from the action's node to `to`, directly or through `via`.
    pub(super) fn check_path(&self, via: Option<NodeId>, to: NodeId) -> Result<(), PlanError> {
        self.check_linked(self.action.node, via.unwrap_or(to))?;
        via.map_or(Ok(()), |via| self.check_linked(via, to))
    }

    /// Checks that the action's node is linked to `other`, or can connect to it on the ring.
    pub(super) fn check_can_connect(&self, other: NodeId) -> Result<(), PlanError> {
        let node = self.action.node;
        if self.plan.ring.is_some() && node != other {
            self.check_node_exists(other)
        } else {
            self.check_linked(node, other)
        }
    }

    pub(super) fn check_has_ring(&self) -> Result<(), PlanError> {
        self.ensure(self.plan.ring.is_some(), "the plan has no ring")
    }

    /// Checks that no relay is named, because the ring chooses its own.
    pub(super) fn check_no_relay(&self, via: Option<NodeId>) -> Result<(), PlanError> {
        self.ensure(via.is_none(), "`via` is not allowed here: the ring finds its own relays")
    }

    /// Checks that the action's node can start as a second runtime of `original`.
    fn check_second_runtime(&self, original: NodeId) -> Result<(), PlanError> {
        let plan = self.plan;
        let node = self.action.node;
        self.check_node_exists(original)?;
        self.ensure(original != node, format_args!("{node} cannot run as a copy of itself"))?;
        let is_original = plan.accounts().of(original) == original;
        self.ensure(is_original, format_args!("{original} is itself a copy of another node"))?;
        let starts = plan.second_runtimes().filter(|(second, _)| *second == node).count();
        let problem = format_args!("{node} starts as a copy {starts} times, but may only once");
        self.ensure(starts == 1, problem)?;
        self.ensure(plan.ring.is_none(), "a copy of a node cannot run on a ring")?;
        self.ensure(plan.config.mail.is_none(), "a copy of a node cannot run where mail is held")
    }
}
