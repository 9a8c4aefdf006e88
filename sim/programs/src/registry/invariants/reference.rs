//! Checks `registry/matches-model` with a reference model of the rules in `docs/registry.md`.
//!
//! The model predicts exactly one verdict for each submission, even after a clock step, so it tolerates no
//! deviation.
//!
//! This file keeps one [`RegistryModel`] for each registry, and passes it each [`Call`] that the node
//! observes.

mod model;
#[cfg(test)]
mod tests;

use crate::registry::Config;
use crate::registry::calls::{Admission, Authentication, Call, RegistryId, Step};
use groundhog_core::invariants::InvariantKind;
use groundhog_core::program::prelude::*;
use groundhog_core::protections::RANDOM_CALLS;
use groundhog_engine::registry as engine;
use groundhog_engine::registry::events::RegistryEvent;
use model::RegistryModel;
use std::any::Any;

// The coverage points that the model counts.
pub const EXPIRED_ON_ARRIVAL: &str = "registry/expired-on-arrival";
pub const EXPIRED_IN_AUTHENTICATION: &str = "registry/expired-in-authentication";
pub const TOO_FAR_AHEAD: &str = "registry/too-far-ahead";
pub const FORGERY_REFUSED: &str = "registry/forgery-refused";
pub const CERTIFICATE_SUPERSEDED: &str = "registry/certificate-superseded";
pub const HANDLER_OUTLIVED_ID: &str = "registry/handler-outlived-id";
pub const DEFAULT_FULL: &str = "registry/default-size-full";
pub const HANDLER_CANCELLED: &str = "registry/handler-cancelled";

#[derive(Default)]
pub struct MatchesModel {
    config: Config,
    registries: SortedMap<(NodeId, RegistryId), RegistryModel>,
    /// The ids that the engine has reported as expired since the last `Call`. They are checked
    /// together with the next one.
    reported_expired: Vec<engine::MessageId>,
}

impl Judge for MatchesModel {
    const ID: &'static str = "registry/matches-model";
    const EVENT_KINDS: EventMask = event_kinds![Died, Engine];
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "Every verdict, every reported expiry and the number of stored ids match a reference \
         model. An expired id is forgotten only after an hour, or for its room. A message is authenticated only if its lifetime is valid on arrival. A submission waits for nothing but its \
         own authentication and handler.";
    const ABOUT: About = About { id: Self::ID, kind: InvariantKind::Mechanism, states: Self::STATES };

    fn begin(&mut self, plan: &Plan) {
        // A plan of random calls has only extra registries, which bring their own limits.
        if plan.protection.id() != RANDOM_CALLS {
            self.config = plan.config.read_validated();
        }
    }

    fn event(&mut self, event: &Event<'_>, _: &mut Found<'_>) {
        if let Event::Died { node, .. } = event {
            self.registries.retain(|(owner, _), _| owner != node);
        } else if let Some((_, RegistryEvent::Expired { id })) = event.reported() {
            self.reported_expired.push(*id);
        }
    }

    fn observation(&mut self, node: NodeId, value: &dyn Any, found: &mut Found<'_>) {
        // An extra registry's reports arrive here, because they are not recorded as events.
        if let Some(RegistryEvent::Expired { id }) = value.downcast_ref() {
            self.reported_expired.push(*id);
        }
        let Some(call) = value.downcast_ref::<Call>() else { return };
        let reported_expired = std::mem::take(&mut self.reported_expired);
        let model = self.registries.entry((node, call.registry)).or_default();
        if !found.checked_if(!model.has_diverged) {
            return;
        }
        let config = call.registry.extra.map_or(self.config, |extra| self.config.with_limits_of(extra));
        if let Step::Decided(Admission { authentication: Authentication::Passed(_), .. }, _) = call.step
            && let Some((wall, monotonic)) =
                found.view.wall_clock(node, found.at).zip(found.view.monotonic_clock(node, found.at))
        {
            model.clock.note(wall, monotonic);
        }
        match model.check(&config, call, reported_expired) {
            Ok(Some(point)) => found.reached(point),
            Ok(None) => {}
            Err(difference) => {
                model.has_diverged = true;
                let article = if call.registry.extra.is_some() { "an extra" } else { "the" };
                found.violation_about(
                    ViolationSubject::new(node, format!("{article} registry of {node}")),
                    difference,
                );
            }
        }
    }
}
