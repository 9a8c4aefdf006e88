//! What the checks keep outside the ledger, because they read the world itself.

use super::resources::ResourceAudit;
use super::restarts::RestartAudit;
use super::view::Explanations;
use crate::invariants::of_world::{RESOURCES, RESTART};
use crate::invariants::{About, InvariantSelection};
use crate::plan::Plan;

/// An audit is present if its invariant is checked.
pub(super) struct Audits {
    pub resources: Option<ResourceAudit>,
    pub restarts: Option<Box<RestartAudit>>,
    pub explanations: Explanations,
}

impl Audits {
    pub fn new(plan: &Plan, selection: &InvariantSelection) -> Self {
        let is_checked = |about: About| {
            plan.protection.vocabulary().invariants.contains(&about) && selection.takes(about.id, about.kind)
        };
        Self {
            resources: is_checked(RESOURCES).then(ResourceAudit::default),
            restarts: is_checked(RESTART).then(Box::default),
            explanations: Explanations::default(),
        }
    }
}
