//! What an invariant is, whatever protects the nodes: which are asked, what they may look at, how often one may break; and
//! those that hold for every engine.
//!
//! Promise: outcome invariants read observed events and the disk only, so that an engine that misreports is still detected;
//! mechanism invariants may read what an engine reports.

pub use crate::ledger::selection::{InvariantKind, InvariantSelection};
pub use crate::ledger::view::{RecordImage, StoreUse, View};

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

/// Describes a tolerated deviation that occurred more often than the plan allows, and names the key that allows it.
pub(crate) fn exceeded_guarantee(known: &[Deviation], id: &str, count: u64, ceiling: u64) -> String {
    let times = crate::words::counted(count, "time");
    let meaning = known.iter().find(|deviation| deviation.id == id);
    let meaning = meaning.map_or_else(String::new, |deviation| format!(" {}", deviation.means));
    format!(
        "the run exceeds what the protection guarantees: {id} occurred {times}; the plan allows at most {ceiling}.{meaning} \
         To accept this, raise deviations.{id}"
    )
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

/// Adds case counts to an invariant that watches whole incarnations: each boot is one case.
#[derive(Default)]
pub(crate) struct PerBoot<I> {
    invariant: I,
    boots: u64,
}

impl<I: Invariant> Invariant for PerBoot<I> {
    fn about(&self) -> &'static About {
        self.invariant.about()
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>, view: &dyn View, broken: &mut Vec<Violation>) {
        self.boots += u64::from(matches!(event, Event::Booted { .. }));
        self.invariant.event(at, event, view, broken);
    }

    fn cases(&self) -> Option<CaseCounts> {
        Some(CaseCounts::new(self.boots, 0))
    }
}

/// Whatever comes from outside, an engine answers with a typed error and not with a panic.
#[derive(Default)]
pub struct NoPanic;

impl NoPanic {
    /// What a list says of it.
    pub const ABOUT: About = About {
        id: "engine/no-panic",
        kind: InvariantKind::Outcome,
        states: "No task of a node panics: the engine returns errors instead.",
    };
}

impl Invariant for NoPanic {
    fn about(&self) -> &'static About {
        &Self::ABOUT
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>, _: &dyn View, broken: &mut Vec<Violation>) {
        if let Event::Panicked { node, life, message } = event {
            let saw = format!("a task of {node} panicked in incarnation {}: {message}", life.0);
            broken.push(Violation { invariant: Self::ABOUT.id, at, node: Some(*node), saw });
        }
    }
}

/// An engine starts no thread of the operating system; its tasks are all that runs.
#[derive(Default)]
pub struct NoThread;

impl NoThread {
    /// What a list says of it.
    pub const ABOUT: About = About {
        id: "engine/no-thread",
        kind: InvariantKind::Outcome,
        states: "No task of a node starts an operating-system thread, because a run with threads cannot be repeated from its \
                 seed.",
    };
}

impl Invariant for NoThread {
    fn about(&self) -> &'static About {
        &Self::ABOUT
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>, _: &dyn View, broken: &mut Vec<Violation>) {
        if let Event::ThreadStarted { node, life, task } = event {
            let saw =
                format!("an operating-system thread was started by task `{task}`, in incarnation {}", life.0);
            broken.push(Violation { invariant: Self::ABOUT.id, at, node: Some(*node), saw });
        }
    }
}
