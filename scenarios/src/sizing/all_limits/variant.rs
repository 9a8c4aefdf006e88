//! Removes floods and faults from a plan, because either can hide what the honest load needs.

use groundhog_core::plan::hardware::ClockPlan;
use groundhog_sim::plan::{Action, Plan};

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Variant {
    AsPlanned,
    /// A flood takes any room that it is given.
    WithoutFloods,
    /// Also without faults. A crash empties the tables in memory, and an outage keeps messages out of them.
    Calm,
}

impl Variant {
    pub fn apply(self, plan: &mut Plan) {
        if self != Self::AsPlanned {
            plan.actions.retain(|action| !is_flood(action));
        }
        if self == Self::Calm {
            let protection = plan.protection;
            plan.faults.clear();
            plan.actions.retain(|action| protection.fault_kind_of(&action.act).is_none());
            plan.nodes.iter_mut().for_each(|node| node.clock = ClockPlan::default());
        }
    }
}

pub fn has_floods(plan: &Plan) -> bool {
    plan.actions.iter().any(is_flood)
}

pub fn has_faults(plan: &Plan) -> bool {
    let is_fault =
        |action: &Action| !is_flood(action) && plan.protection.fault_kind_of(&action.act).is_some();
    !plan.faults.is_empty()
        || plan.nodes.iter().any(|node| node.clock != ClockPlan::default())
        || plan.actions.iter().any(is_fault)
}

/// Whether it floods a node with transactions, signalling or mail.
fn is_flood(action: &Action) -> bool {
    let fields = action.act.fields();
    let kind = fields.get("act").or_else(|| fields.get("do"));
    kind.is_some_and(|kind| kind == "flood" || kind == "signalling")
}
