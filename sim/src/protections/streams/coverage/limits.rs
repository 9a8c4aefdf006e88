//! Coverage points for the engine's bounded work and state. The code for what is left over runs only if a
//! scenario exceeds the limit, or attacks the state while it exists.
//!
//! The invariant that models a limit counts its point.

use crate::invariants::Point;

pub(in crate::protections::streams) const RETIREMENTS: &str = "limit/retirements";
pub(in crate::protections::streams) const SPENT_FILL_POOL: &str = "limit/retirements-at-full-pool";
pub(in crate::protections::streams) const SPENT_FILL_CLAIM: &str = "limit/retirements-at-full-claim";
pub(in crate::protections::streams) const FILES_OF_BATCH: &str = "limit/files-of-batch";
pub(in crate::protections::streams) const FILES_OF_OPEN: &str = "limit/files-of-open";
pub(in crate::protections::streams) const CALLS_OF_BATCH: &str = "limit/calls-of-batch";
pub(in crate::protections::streams) const CONTROL_BURST: &str = "limit/control-burst";
pub(in crate::protections::streams) const COPY_OF_MAIL: &str = "limit/copy-of-mail-in-custody";
pub(in crate::protections::streams) const OPEN_BEYOND_BUDGET: &str = "limit/open-beyond-budget";

pub(in crate::protections::streams) const POINTS: &[Point] = &[
    Point {
        id: RETIREMENTS,
        says: "An admission retired as many streams as it may, and more were spent.",
        scenarios: &["spent-backlog"],
        per_thousand_seeds: 1_000,
    },
    Point {
        id: SPENT_FILL_POOL,
        says: "A new stream had room although spent streams, which its admission could not all retire, filled the pool.",
        scenarios: &["spent-backlog"],
        per_thousand_seeds: 10,
    },
    Point {
        id: SPENT_FILL_CLAIM,
        says: "A new stream had room although spent streams, which its admission could not all retire, filled its slot's share.",
        scenarios: &["spent-backlog"],
        per_thousand_seeds: 10,
    },
    Point {
        id: FILES_OF_BATCH,
        says: "A batch wrote more records than a store writes at once.",
        scenarios: &["spent-backlog"],
        per_thousand_seeds: 1_000,
    },
    Point {
        id: FILES_OF_OPEN,
        says: "An open restored more records than a store reads at once.",
        scenarios: &["spent-backlog"],
        per_thousand_seeds: 300,
    },
    Point {
        id: CALLS_OF_BATCH,
        says: "A call was refused because the next batch was full.",
        scenarios: &["full-batch"],
        per_thousand_seeds: 1_000,
    },
    Point {
        id: CONTROL_BURST,
        says: "A control frame waited for another lane, because four had been sent in a row.",
        scenarios: &["hostile-peers"],
        per_thousand_seeds: 300,
    },
    Point {
        id: COPY_OF_MAIL,
        says: "A copy of a mail arrived over a connection while the mail was in custody.",
        scenarios: &["custody-churn"],
        per_thousand_seeds: 500,
    },
    Point {
        id: OPEN_BEYOND_BUDGET,
        says: "A node restarted while its store exceeded its budget.",
        scenarios: &["tight-budget"],
        per_thousand_seeds: 200,
    },
];
