//! Keeps the module paths of earlier releases compiling.
//!
//! Each module here is named after a real module, which re-exports its contents. For example, `crate::ledger`
//! re-exports `ledger` below, so the old path `ledger::doer` still resolves to `ledger::actor`. In every
//! `x as y`, `x` is the current name and `y` is the released one.

pub use crate::untested as tested;

pub mod ledger {
    pub use crate::ledger::{actor as doer, observer as onlooker};
}

#[cfg(feature = "streams")]
pub use crate::protections::streams::ring;

// The ring was also exported without the `streams` feature. Its parent module does not exist in such a build,
// so its source is compiled here.
#[cfg(not(feature = "streams"))]
#[path = "../protections/streams/ring/mod.rs"]
pub mod ring;

#[cfg(feature = "streams")]
pub mod streams {
    pub use crate::protections::streams::event::{link as link_event, loss, transaction as passing};
    pub use crate::protections::streams::metrics::lanes;
    pub use crate::protections::streams::model::{batches, deliveries as fates, interning as numbers};
    pub use crate::protections::streams::workload::{acts, benchmark_plans as yardstick};
    pub use crate::protections::streams::{checkers as book, metrics as collector, model as known};
}

#[cfg(feature = "streams")]
pub mod streams_invariants {
    pub use crate::protections::streams::invariants::universal as of_all;
    pub use crate::protections::streams::model::{
        fair_claim, lifespan, names, reference_custody, reference_custody as custody_book, reference_quota,
        reference_slots, store_acts, stored_records, stored_records as reading,
    };
}

pub mod protection {
    pub use crate::protections::{all, bring, bug, bugs, coverage, detected_by, deviations, invariants};
}
