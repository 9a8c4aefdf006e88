//! The imports that most models and monitors need.

pub(crate) use super::lifespan::spent;
pub(crate) use super::names::{DigestKey, Names, StreamEndpoints};
pub(crate) use super::reference_slots::SlotFinding;
pub(crate) use super::stored_records::{
    ReferenceWindow, is_in_place, lease_in, read_record, record_name_of, window_in,
};
pub(crate) use crate::event::link::LinkEvent;
pub(crate) use crate::event::transaction::{Answer, MailGone, MailStep, Passage, Transaction};
pub(crate) use crate::event::{Event, Observed, Report, World};
pub(crate) use crate::model::interning::{DenseMap, PerNode, RecordNumber, StreamNumber, TransactionNumber};
pub(crate) use crate::{Act, Plan, StoreAct};
pub(crate) use groundhog_core::invariants::{EffectCause, EffectKind, FileId, RecordImage, StoreUse, View};
pub(crate) use groundhog_core::ledger::loss::LossCause;
pub(crate) use groundhog_core::plan::{Death, DiskOperation};
pub(crate) use groundhog_core::sorted::{SortedMap, SortedSet};
pub(crate) use groundhog_core::units::{FaultId, FrameNumber, Life, MessageId, NodeId, SimTime};
pub(crate) use groundhog_engine::RecordName;
pub(crate) use groundhog_engine::host::disk::DiskErrorKind;
pub(crate) use groundhog_engine::host::observe::commit::CommitEvent;
pub(crate) use groundhog_engine::host::observe::{BatchNumber, TransitionNumber};
pub(crate) use groundhog_engine::identity::Did;
pub(crate) use groundhog_engine::streams::Introducer;
pub(crate) use groundhog_engine::streams::events::{CustodyChange, Decision, EngineEvent};
pub(crate) use groundhog_engine::streams::key::{Class, StreamKey, Table};
pub(crate) use groundhog_engine::streams::record::Stored;
pub(crate) use groundhog_engine::streams::slots::{CapacityLimit, SlotIndex, SlotLimits};
pub(crate) use groundhog_engine::streams::window::VerdictKind;
pub(crate) use groundhog_engine::units::WallMs;
pub(crate) use indexmap::IndexMap;
pub(crate) use rustc_hash::{FxBuildHasher, FxHashMap, FxHashSet};
pub(crate) use smallvec::SmallVec;
pub(crate) use std::collections::BTreeMap;
