//! The parts of `recovery/delivers` that only a program has: the limit on the time in which a replica of a shared
//! server must accept a message again, and advice for a route that is refused. The world checks the routes.

use super::forgery_log::{FORGERY_HINT, ForgeryLog};
use crate::figures::LimitUse;
use crate::invariants::of_world::DELIVERS;
use crate::program::drills::ProbeResult;
use crate::program::plan_fields::PlanFields;
use crate::program::prelude::*;
use crate::words::time;
use crate::world::liveness::{RefusalReport, stored_state_subject};
use std::any::Any;

/// The refusal reason of a message that its sender [withholds](Peer::withhold).
pub const WITHHELD: &str = crate::metrics::WITHHELD;

const NS_PER_MS: u64 = 1_000_000;

/// The last message of a probe is sent at the limit, and gets this long to be accepted.
const GRACE_MS: u64 = 1_000;

#[derive(Default)]
#[doc(hidden)]
pub struct Delivers {
    has_server: bool,
    limit_ms: u64,
    slowest_ms: Option<u64>,
    /// The latest message that each replica has refused, with the reason.
    refusals: SortedMap<NodeId, (MessageId, &'static str)>,
    forgeries: ForgeryLog,
}

impl Delivers {
    fn check_probe(&mut self, result: &ProbeResult, found: &mut Found<'_>) {
        let problem = match (result.accepted_at, self.refusals.get(&result.to)) {
            (Some(accepted_at), _) => {
                let took_ms = (accepted_at.0 - result.began.0).div_ceil(NS_PER_MS);
                self.slowest_ms = self.slowest_ms.max(Some(took_ms));
                if took_ms <= self.limit_ms + GRACE_MS {
                    return found.checked();
                }
                format!("took {} to accept a new message after all faults had ended", time(took_ms * 1_000))
            }
            (None, Some(&(message, reason))) if result.last_message == Some(message) => {
                let limit = time(self.limit_ms * 1_000);
                format!("still refused new messages as {reason} {limit} after all faults had ended")
            }
            (None, _) => return found.skipped(),
        };
        found.checked();
        let text = format!("{problem}; if that is by design, raise server.recovery_ms");
        found.violation_about(stored_state_subject(found.view, result.to), text);
    }

    fn advise(&self, node: NodeId, report: &RefusalReport, found: &Found<'_>) {
        let hint = if report.reason != WITHHELD && self.forgeries.has_reached(node) {
            report.subject.replace_with(|subject| self.forgeries.add_as_causes(subject.clone()));
            FORGERY_HINT.to_owned()
        } else if let Some(hint) = found.lost_writes_hint() {
            hint
        } else {
            let remedy = found.external_refusal_hint(report.reason);
            format!(
                "if that is by design, {}",
                remedy.as_deref().unwrap_or("list it in Program::EXPECTED_REFUSALS")
            )
        };
        report.text.replace_with(|text| format!("{text}; {hint}"));
    }
}

impl Judge for Delivers {
    const ID: &'static str = DELIVERS.id;
    const STATES: &'static str = DELIVERS.states;
    const EVENT_KINDS: EventMask = event_kinds![Seen];
    const COUNTS_CASES: bool = true;

    fn begin(&mut self, plan: &Plan) {
        let PlanFields { server, recovery_ms, .. } = PlanFields::of(plan);
        self.has_server = server.is_some();
        self.limit_ms = recovery_ms;
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        self.forgeries.track(found.at, event);
        if self.has_server
            && self.limit_ms > 0
            && let Some(NodeEvent::Refused { message, node, in_order: true, why, .. }) = event.seen()
        {
            self.refusals.insert(node, (message, why));
        }
    }

    fn observation(&mut self, node: NodeId, value: &dyn Any, found: &mut Found<'_>) {
        if let Some(result) = value.downcast_ref() {
            self.check_probe(result, found);
        } else if let Some(report) = value.downcast_ref() {
            self.advise(node, report, found);
        }
    }

    fn figures(&mut self) -> Vec<(&'static str, Figure)> {
        let Some(most) = self.slowest_ms else { return Vec::new() };
        let shape = Shape::Limit { used: LimitUse { most, limit: self.limit_ms }, over_time: Vec::new() };
        vec![("reconnection", Figure::new("Slowest recovery of a replica", "ms", shape))]
    }
}
