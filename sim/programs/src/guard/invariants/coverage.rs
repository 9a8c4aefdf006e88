//! The guard's coverage points: rare states that the listed scenarios must reach in a minimum share of their
//! seeds.

use super::history::Decision;
use groundhog_core::program::prelude::*;

const COPY_AFTER_RESTART: &str = "guard/copy-after-restart";
const ACCEPTED_AFTER_FAILURE: &str = "guard/accepted-after-failure";
const QUARANTINED: &str = "guard/made-to-wait";
const ACCEPTED_AFTER_UPGRADE: &str = "guard/served-after-change";
// Other invariants count these, so `count_coverage` does not.
pub(super) const ROLLBACK_REFUSED: &str = "guard/rollback-refused";
pub(super) const ROOM_GROWTH: &str = "limit/journal-room";
pub(super) const NO_SPACE_FOR_EXTRA_ROOM: &str = "limit/journal-disk";
pub(super) const DEFAULT_TABLE_FULL: &str = "guard/default-table-full";
pub(super) const ROOM_BESIDE_DORMANT: &str = "guard/room-beside-dormant";

pub(in crate::guard) const COVERAGE: &[Point] = &[
    Point {
        id: COPY_AFTER_RESTART,
        says: "A replay of an accepted message was refused by the floor, which a restart or a filter rotation raises.",
        scenarios: &["restart-rejoin"],
        per_thousand_seeds: 500,
    },
    Point {
        id: ACCEPTED_AFTER_FAILURE,
        says: "A message was accepted on retry after a write failure at its receiver.",
        scenarios: &["lossy-flush"],
        per_thousand_seeds: 500,
    },
    Point {
        id: QUARANTINED,
        says: "A peer was quarantined, after damage to its record or after an upgrade.",
        scenarios: &["corrupt-row"],
        per_thousand_seeds: 300,
    },
    Point {
        id: ACCEPTED_AFTER_UPGRADE,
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
    Point {
        id: NO_SPACE_FOR_EXTRA_ROOM,
        says: "A compaction did not fit on the disk with extra room, and had to try a smaller file.",
        scenarios: &["journal-full-disk"],
        per_thousand_seeds: 1_000,
    },
    Point {
        id: ROLLBACK_REFUSED,
        says: "A release that knows only files refused a store in which the import of a journal had begun.",
        scenarios: &["journal-rollback"],
        per_thousand_seeds: 500,
    },
    Point {
        id: ROOM_GROWTH,
        says: "A batch was so large that its compaction left the most room for appends that it may.",
        scenarios: &["journal-burst"],
        per_thousand_seeds: 300,
    },
];

/// Counts the coverage point that a receiver's decision about one copy of a message reaches, if any.
pub(super) fn count_coverage(decision: &Decision, found: &mut Found<'_>) {
    let was_accepted_before = decision.previous_acceptance.is_some();
    let has_durable_counter = decision.signed.legacy_boot.is_none();
    let point = match decision.refusal {
        // Within one boot, the filter refuses a replay. The floor covers an accepted sequence only after a
        // restart, or much more rarely after the filter has rotated.
        Some("floor") if was_accepted_before => COPY_AFTER_RESTART,
        // An earlier copy arrived but was not accepted, and a disk operation has failed in this boot.
        None if !decision.is_only_copy && !was_accepted_before && decision.disk_failed => {
            ACCEPTED_AFTER_FAILURE
        }
        Some("quarantined") => QUARANTINED,
        // The upgraded sender is accepted, so any quarantine that its upgrade caused has ended.
        None if decision.may_be_in_upgrade_quarantine && has_durable_counter => ACCEPTED_AFTER_UPGRADE,
        _ => return,
    };
    found.reached(point);
}
