//! The checks that run outside the ledger because they read the world itself, and what invariants see of it.

pub mod liveness;
pub(super) mod record;
mod resources;
pub mod restarts;
pub mod view;

use self::resources::ResourceAudit;
use self::restarts::RestartAudit;
use self::view::Explanations;
use crate::invariants::of_world::{RESOURCES, RESTART};
use crate::invariants::{About, InvariantSelection};
use crate::outcome::Outcome;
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

    /// Adds the findings to the outcome, and ends the audits.
    pub fn report(&mut self, outcome: &mut Outcome) {
        if let Some(audit) = self.resources.take() {
            audit.report(outcome);
        }
        if let Some(audit) = self.restarts.take() {
            audit.report(outcome);
        }
    }
}
