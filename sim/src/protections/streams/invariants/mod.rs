//! The invariants of streams, one per file, and their reference models. [`catalogue`] lists them.

pub mod arrival_order;
pub mod at_most_once;
pub(super) mod audited;
mod authentic;
pub mod available;
pub mod bad_records;
pub mod catalogue;
pub mod chunks;
pub mod conservation;
pub mod counters;
pub mod delivered;
pub mod deviations;
pub mod fair_claim;
pub mod honest;
pub mod lease;
pub(super) mod licences;
pub mod lifespan;
pub mod link_local;
pub mod mail;
pub mod markers;
pub mod names;
pub mod namespace_once;
pub mod old_or_new;
pub mod one_digest;
pub mod origin_rate;
pub mod quota;
pub(super) mod record_format;
pub mod reference_custody;
pub mod reference_quota;
pub mod reference_resolves;
pub mod reference_slots;
pub mod refusal_ends;
pub mod refusal_true;
pub mod refusals_change_nothing;
pub mod relay_unchanged;
pub mod release;
mod restore;
pub mod slots;
pub mod stall_ends;
pub mod stalled_class;
pub mod store_acts;
pub(super) mod store_budget;
pub mod store_limits;
pub mod stored_records;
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

/// What most monitors need.
pub(super) mod prelude {
    pub(crate) use super::lifespan::spent;
    pub(crate) use super::names::{DigestKey, Ends};
    pub(crate) use super::reference_slots::Told;
    pub(crate) use super::store_acts::Touch;
    pub(crate) use super::stored_records::{
        ReferenceWindow, is_in_place, read_record, record_name_of, window_in,
    };
    pub(crate) use super::{Names, RecordImage, StoreUse, View};
    pub(crate) use crate::ledger::loss::LossCause;
    pub(crate) use crate::protections::streams::coverage::CoveragePoint as Point;
    pub(crate) use crate::protections::streams::event::link::LinkEvent;
    pub(crate) use crate::protections::streams::event::transaction::{
        Answer, MailStep, Passage, Transaction,
    };
    pub(crate) use crate::protections::streams::event::{Event, Report, Seen, World};
    pub(crate) use crate::protections::streams::model::interning::{
        Each, PerNode, RecordNumber, StreamNumber, TransactionNumber,
    };
    pub(crate) use crate::protections::streams::monitor::{Found, Monitor, Now, reads};
    pub(crate) use crate::protections::streams::{Act, Plan, StoreAct};
    pub(crate) use crate::units::{FaultId, FrameNumber, Life, MessageId, NodeId, SimTime};
    pub(crate) use groundhog_engine::host::observe::{BatchNumber, CommitEvent, RecordName};
    pub(crate) use groundhog_engine::streams::events::EngineEvent;
    pub(crate) use groundhog_engine::streams::key::{Class, StreamKey, Table};
    pub(crate) use groundhog_engine::streams::record::{Introducer, Stored};
    pub(crate) use groundhog_engine::streams::slots::SlotLimits;
    pub(crate) use groundhog_engine::streams::window::VerdictKind;
    pub(crate) use groundhog_engine::units::WallMs;
    pub(crate) use indexmap::IndexMap;
    pub(crate) use rustc_hash::{FxBuildHasher, FxHashMap, FxHashSet};
    pub(crate) use std::collections::{BTreeMap, BTreeSet};
}

#[doc(hidden)]
pub use crate::compat::modules::streams_invariants::*;
pub(crate) use crate::invariants::{InvariantKind, RecordImage, StoreUse, View};
pub use names::Names;
