//! Resolves the protection id in a stored plan to one of the registered protections.
//!
//! An id that is not registered resolves to [`UnknownProtection`], whose only job is to explain the problem.

use super::all;
use crate::invariants::InvariantSelection;
use crate::plan::{Plan, PlanError};
use crate::protection::{Protected, Protection, Setup, Vocabulary};
use crate::world::network::Frame;
use crate::world::{Node, World};
use futures_util::future::BoxFuture;
use serde::{Deserialize, Deserializer};
use std::sync::{Arc, LazyLock};

impl Plan {
    /// Parses and validates a plan of a [registered](all) protection.
    ///
    /// # Errors
    /// If the text is not a plan in a supported format, or the plan is invalid.
    pub fn from_json(text: &str) -> Result<Self, PlanError> {
        Self::from_json_of(text, all())
    }
}

/// An unknown id is accepted here and rejected by [`Plan::check`], so that it is not reported as a damaged
/// file.
impl<'de> Deserialize<'de> for Protected {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let id = String::deserialize(deserializer)?;
        let registered = all().iter().copied().find(|known| known.id() == id);
        Ok(registered.unwrap_or_else(|| UnknownProtection { id }.into()))
    }
}

/// Stands in for a protection that is not registered. It rejects every plan, so the callbacks of a run are
/// never called.
struct UnknownProtection {
    id: String,
}

impl Protection for UnknownProtection {
    fn id(&self) -> &str {
        &self.id
    }

    fn vocabulary(&self) -> &Vocabulary {
        static EMPTY: LazyLock<Vocabulary> = LazyLock::new(Vocabulary::default);
        &EMPTY
    }

    fn set_up(&self, plan: &Arc<Plan>, _: &InvariantSelection) -> Result<Setup, PlanError> {
        Err(self.check(plan).expect_err("it rejects every plan"))
    }

    fn live(&self, _: Node) -> BoxFuture<'static, ()> {
        Box::pin(std::future::pending())
    }

    fn act(&self, _: &mut World, _action_index: u32, _ordinal: u32) {}

    fn received(&self, _: &mut World, _: Frame, _duplicate: bool) {}

    fn check(&self, _: &Plan) -> Result<(), PlanError> {
        // An external program is available only if the command line names it.
        if self.id == crate::protection::EXTERNAL_ID {
            return Err(PlanError::wrong(
                "plan",
                "it tests an external program; add `-- COMMAND` to the command line",
            ));
        }
        let known: Vec<String> = all().iter().map(|known| format!("{:?}", known.id())).collect();
        let message =
            format!("this build has no protection called {:?}, only {}", self.id, known.join(" and "));
        Err(PlanError::wrong("plan", message))
    }
}
