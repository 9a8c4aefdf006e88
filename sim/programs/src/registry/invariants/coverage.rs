//! The registry's coverage points: rare states that the listed scenarios must reach in a minimum share of
//! their seeds.

use super::history::{Decision, IdState};
use super::reference;
use groundhog_core::program::prelude::*;

const COPY_WHILE_HANDLED: &str = "registry/copy-while-handled";
const COPY_IN_LAST_SECOND: &str = "registry/copy-in-last-second";
const ROOM_AGAIN: &str = "registry/room-again";

pub(in crate::registry) const COVERAGE: &[Point] = &[
    Point {
        id: COPY_WHILE_HANDLED,
        says: "A duplicate was refused while the handler of the original was running.",
        scenarios: &["same-id-everywhere"],
        per_thousand_seeds: 500,
    },
    Point {
        id: COPY_IN_LAST_SECOND,
        says: "A duplicate was refused in the last second of its validity.",
        scenarios: &["expiry-second"],
        per_thousand_seeds: 500,
    },
    Point {
        id: ROOM_AGAIN,
        says: "A message was handled after a full registry had refused it.",
        scenarios: &["registry-full"],
        per_thousand_seeds: 500,
    },
    Point {
        id: reference::DEFAULT_FULL,
        says: "A message was refused because a registry of the default size was full.",
        scenarios: &["registry-edges"],
        per_thousand_seeds: 500,
    },
    model_point(reference::EXPIRED_ON_ARRIVAL, "An expired message was refused without authentication."),
    model_point(reference::EXPIRED_IN_AUTHENTICATION, "A message expired while it was being authenticated."),
    model_point(reference::TOO_FAR_AHEAD, "A message was refused because it expires too far in the future."),
    model_point(reference::FORGERY_REFUSED, "A forged message was refused."),
    model_point(
        reference::CERTIFICATE_SUPERSEDED,
        "A message was refused because its author had used a newer certificate.",
    ),
    model_point(reference::HANDLER_OUTLIVED_ID, "An id expired while its handler was running."),
    model_point(reference::HANDLER_CANCELLED, "A submission was cancelled while its handler was running."),
];

/// A point that the reference model counts, and that the scenario `registry-limits` must reach.
const fn model_point(id: &'static str, says: &'static str) -> Point {
    Point { id, says, scenarios: &["registry-limits"], per_thousand_seeds: 100 }
}

/// Counts the coverage point that a decision reaches, if any.
pub(super) fn count_coverage(decision: &Decision, found: &mut Found<'_>) {
    // Whether the handler of an earlier copy of this message is still running.
    let is_running = decision.previous_handling.is_some_and(|earlier| earlier.state == IdState::Running);
    let point = match decision.refusal {
        Some("already-received") if is_running => COPY_WHILE_HANDLED,
        Some("already-received") if decision.now_s == decision.expires_at_s => COPY_IN_LAST_SECOND,
        // The message is accepted now, although this boot refused it earlier as `full`.
        None if decision.was_refused_as_full => ROOM_AGAIN,
        _ => return,
    };
    found.reached(point);
}
