//! Invariants, tolerated deviations and coverage points.
//!
//! To write an invariant, implement [`Judge`](crate::program::Judge). There are two kinds. An *outcome
//! invariant* reads only observed events and the disk, so it catches an engine that misreports. A *mechanism
//! invariant* may also read the engine's reports.
//!
//! A violation is excused only by an [`Effect`] that a fault really had on its subject, such as one
//! record of one node. A fault that is merely in the plan excuses nothing.

#[doc(hidden)]
pub mod checker;
#[doc(hidden)]
pub mod findings;
#[doc(hidden)]
pub mod of_world;
#[doc(hidden)]
pub mod refusal_kinds;
#[doc(hidden)]
pub mod retention;
mod universal;

pub use crate::ledger::effects::{
    ClockSpan, Effect, EffectCause, EffectKind, Explanation, FileChange, FileId, FileVersion, LoadedRecord,
};
pub use crate::ledger::selection::{InvariantKind, InvariantSelection};
pub use crate::ledger::view::{RecordImage, StoreUse, View};
#[doc(hidden)]
pub use universal::NoPanic;
#[doc(hidden)]
pub use universal::NoThread;
#[doc(hidden)]
pub use universal::PerBoot;

use crate::cases::CaseCounts;
use crate::figures::Figure;
use crate::ledger::event::Event;
use crate::ledger::mask::EventMask;
use crate::outcome::Violation;
use crate::plan::Plan;
use crate::units::{NodeId, SimTime};
use std::any::Any;
use std::collections::BTreeMap;

/// After this many violations an invariant receives no more events, which bounds the size of an outcome.
pub const MOST_VIOLATIONS_PER_INVARIANT: usize = 16;

/// The description of an invariant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct About {
    /// Its id, such as `program/acted-once`.
    pub id: &'static str,
    /// Whether it reads only observed events and the disk, or also the engine's reports.
    pub kind: InvariantKind,
    /// What must hold, in a sentence.
    pub states: &'static str,
}

/// An exception to an invariant that is tolerated because the plan caused it, for example by restoring a
/// backup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Deviation {
    /// Its id. The key `deviations.ID` sets how often it may occur in a run.
    pub id: &'static str,
    /// What it means for a user, in one sentence.
    pub means: &'static str,
    /// The invariants that it deviates from.
    pub invariants: &'static [&'static str],
}

/// A coverage point: a state that a scenario must reach over many seeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Point {
    /// Its id.
    pub id: &'static str,
    /// One sentence that describes when the point is reached.
    pub says: &'static str,
    /// The scenarios that must reach it.
    pub scenarios: &'static [&'static str],
    /// The minimum number of times that it must be reached per 1,000 seeds of each of those scenarios.
    pub per_thousand_seeds: u64,
}

/// The object-safe form of an invariant. [`judged`](crate::program::judged) creates one from a `Judge`.
pub trait Invariant: Send {
    /// Its id and statement.
    fn about(&self) -> &'static About;
    /// The [`EventKind`](crate::ledger::event::EventKind)s that it needs. The default is all.
    #[doc(hidden)]
    fn event_kinds(&self) -> EventMask {
        EventMask::ALL
    }
    /// Whether it needs the values that nodes pass to [`Peer::observe`](crate::program::Peer::observe).
    #[doc(hidden)]
    fn reads_observations(&self) -> bool {
        true
    }
    /// Called before the first event.
    fn begin(&mut self, _plan: &Plan) {}
    /// Checks one event, and appends any violations to `violations`.
    fn event(&mut self, at: SimTime, event: &Event<'_>, view: &dyn View, violations: &mut Vec<Violation>);
    /// Checks a value that `node` passed to [`Peer::observe`](crate::program::Peer::observe).
    fn observation(
        &mut self,
        _at: SimTime,
        _node: NodeId,
        _value: &dyn Any,
        _view: &dyn View,
        _violations: &mut Vec<Violation>,
    ) {
    }
    /// Called at the end of the run, unless the run was cut short.
    fn end(&mut self, _at: SimTime, _view: &dyn View, _violations: &mut Vec<Violation>) {}
    /// Adds its counts of tolerated deviations, by id.
    fn deviations(&self, _counts: &mut BTreeMap<&'static str, u64>) {}
    /// Adds its counts of coverage points, by id.
    fn coverage(&self, _counts: &mut BTreeMap<&'static str, u64>) {}
    /// The cases that it checked and skipped. By default it does not count them, and reports show no numbers
    /// for it.
    fn cases(&self) -> Option<CaseCounts> {
        None
    }
    /// Its metrics, in display order.
    fn figures(&mut self) -> Vec<(&'static str, Figure)> {
        Vec::new()
    }
}
