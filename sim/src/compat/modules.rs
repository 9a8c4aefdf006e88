//! The module paths of releases 90409bd and 7f357194. The contents of each module here are re-exported from the module of the same
//! name.

pub mod ledger {
    pub use crate::ledger::{actor as doer, observer as onlooker};
}

#[cfg(feature = "streams")]
pub use crate::protections::streams::ring;

// The release also exported the ring without the `streams` feature.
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
