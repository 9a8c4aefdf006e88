//! The guard's coverage points.

use super::model::Decision;
use crate::program::prelude::*;

pub(super) const DEFAULT_TABLE_FULL: &str = "guard/default-table-full";
pub(super) const ROOM_BESIDE_DORMANT: &str = "guard/room-beside-dormant";

pub(in crate::protections::guard) const COVERAGE: &[Point] = &[
    Point {
        id: "guard/copy-after-restart",
        says: "A replay of a message accepted before a restart was refused by the floor.",
        scenarios: &["restart-rejoin"],
        per_thousand_seeds: 500,
    },
    Point {
        id: "guard/accepted-after-failure",
        says: "A message was accepted on retry after a write failure at its receiver.",
        scenarios: &["lossy-flush"],
        per_thousand_seeds: 500,
    },
    Point {
        id: "guard/made-to-wait",
        says: "A peer was quarantined because its record was damaged.",
        scenarios: &["corrupt-row"],
        per_thousand_seeds: 300,
    },
    Point {
        id: "guard/served-after-change",
        says: "An upgraded node was accepted after its quarantine.",
        scenarios: &["upgrade-order"],
        per_thousand_seeds: 300,
    },
    Point {
        id: DEFAULT_TABLE_FULL,
        says: "A peer was refused because a table of the default size was full.",
        scenarios: &["guard-defaults"],
        per_thousand_seeds: 500,
    },
    Point {
        id: ROOM_BESIDE_DORMANT,
        says: "A message was accepted while a guard knew more peers than its limit, because dormant ones do not count.",
        scenarios: &["guard-edges"],
        per_thousand_seeds: 20,
    },
];

/// Counts the coverage point that a decision reaches, if any.
pub(super) fn count_coverage(decision: &Decision, found: &mut Found<'_>) {
    let index = match decision.refused {
        Some("floor") if decision.before.is_some() => 0,
        None if !decision.is_first && decision.before.is_none() && decision.disk_failed => 1,
        Some("quarantined") => 2,
        None if decision.may_wait && decision.signed.counter_of.is_none() => 3,
        _ => return,
    };
    found.reached(COVERAGE[index].id);
}
