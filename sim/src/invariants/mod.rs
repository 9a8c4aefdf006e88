//! What an invariant is, whatever protects the nodes: which are asked, what they may look at, how often one may break; and
//! those that hold for every engine.
//!
//! Promise: outcome invariants read observed events and the disk only, so that an engine that misreports is still detected;
//! mechanism invariants may read what an engine reports.

pub(crate) mod checker;
mod universal;

pub use crate::ledger::selection::{InvariantKind, InvariantSelection};
pub use crate::ledger::view::{RecordImage, StoreUse, View};
pub(crate) use universal::PerBoot;
pub use universal::{NoPanic, NoThread};

use crate::cases::CaseCounts;
use crate::figures::Figure;
use crate::ledger::event::Event;
use crate::outcome::Violation;
use crate::plan::Plan;
use crate::units::SimTime;
use std::collections::BTreeMap;

/// How often one invariant may be broken before it is no longer asked: enough to see a pattern, and a limit on what a
/// run that breaks at every event keeps.
pub const MOST_VIOLATIONS_PER_INVARIANT: usize = 16;

/// What a list says of an invariant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct About {
    /// Its id, such as `program/acted-once`.
    pub id: &'static str,
    /// What it reads.
    pub kind: InvariantKind,
    /// What must hold, in a sentence.
    pub states: &'static str,
}

/// Something that an invariant tolerates, since an act of the plan licenses it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Deviation {
    /// Its id, as plans give its ceiling.
    pub id: &'static str,
    /// What it means for a user, in one sentence.
    pub means: &'static str,
    /// The invariants that it deviates from.
    pub invariants: &'static [&'static str],
}

/// A place or a state that a run over many seeds must reach.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Point {
    /// Its id.
    pub id: &'static str,
    /// When it is reached, in one sentence.
    pub says: &'static str,
    /// The scenarios that must reach it.
    pub scenarios: &'static [&'static str],
    /// How often 1,000 seeds of such a scenario must reach it.
    pub per_thousand_seeds: u64,
}

/// One invariant, whatever protects the nodes.
pub trait Invariant: Send {
    /// What a list says of it.
    fn about(&self) -> &'static About;
    /// A run of this plan begins.
    fn begin(&mut self, _plan: &Plan) {}
    /// Reads one event, which happens at `at`.
    fn event(&mut self, at: SimTime, event: &Event<'_>, view: &dyn View, broken: &mut Vec<Violation>);
    /// The run is over.
    fn end(&mut self, _at: SimTime, _view: &dyn View, _broken: &mut Vec<Violation>) {}
    /// Adds the tolerated deviations that it met in place of a violation: id -> how often.
    fn deviations(&self, _into: &mut BTreeMap<&'static str, u64>) {}
    /// Adds the coverage points that it saw reached: id -> how often.
    fn coverage(&self, _into: &mut BTreeMap<&'static str, u64>) {}
    /// The cases that it checked and skipped. By default it does not count them, and reports show no numbers for it.
    fn cases(&self) -> Option<CaseCounts> {
        None
    }
    /// What it counted, in the order in which it is shown.
    fn figures(&mut self) -> Vec<(&'static str, Figure)> {
        Vec::new()
    }
}
