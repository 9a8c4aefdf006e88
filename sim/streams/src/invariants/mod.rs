//! The invariants of streams, one per file. [`catalogue`] lists them.
//!
//! These files use the names of events as terms. A transaction is *exposed* when its signature leaves the
//! sender, *arrives* when it reaches admission, and is *answered* when the result of the admission is
//! returned. An *open* is the reading of the store at boot.

pub mod allowance;
pub mod arrival_order;
pub mod at_most_once;
mod authentic;
pub mod available;
pub mod bad_records;
mod budget_refusals;
pub mod catalogue;
pub mod chunks;
pub mod conservation;
mod cost;
pub mod counters;
pub mod delivered;
pub mod deviations;
mod directory;
mod excuses;
pub mod honest;
pub mod lease;
pub mod link_local;
pub mod mail;
pub mod markers;
pub(crate) mod namespace_once;
mod note;
pub(crate) mod old_or_new;
pub mod one_digest;
mod open_cost;
pub(crate) mod origin_rate;
pub mod quota;
mod quota_charges;
pub(crate) mod reference_resolves;
pub(crate) mod refusal_ends;
pub(crate) mod refusal_true;
pub(crate) mod refusals_change_nothing;
pub(crate) mod relay_unchanged;
pub mod release;
mod restore;
pub mod slots;
mod space;
pub mod stall_ends;
pub mod stalled_class;
pub(crate) mod store_limits;
mod store_required;
mod tables;
pub mod two_batches;
pub mod undo_digest;
pub mod universal;
pub mod verdict;

#[cfg(test)]
#[path = "tests/fake.rs"]
pub(crate) mod fake;
#[cfg(test)]
#[path = "tests/fake_view.rs"]
mod fake_view;

/// The imports that most monitors need.
pub(super) mod prelude {
    pub(crate) use crate::coverage::CoveragePoint as Point;
    pub(crate) use crate::model::prelude::*;
    pub(crate) use crate::monitor::{Found, Monitor, Now, reads};
    pub(crate) use crate::subject::Subject;
}

pub use super::model::names::Names;
pub(crate) use groundhog_core::invariants::InvariantKind;
