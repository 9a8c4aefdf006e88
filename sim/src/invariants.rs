//! What an invariant is, whatever protects the nodes: which are asked, what they may look at, how often one may break; and
//! those that hold for every engine.
//!
//! Promise: outcome invariants read observed events and the disk only, so that an engine that misreports is still detected;
//! mechanism invariants may read what an engine reports.

use crate::cases::CaseCounts;
use crate::figures::Figure;
use crate::ledger::event::Event;
use crate::outcome::Violation;
use crate::plan::Plan;
use crate::units::{NodeId, SimTime};
use groundhog_engine::host::observe::RecordName;
use groundhog_engine::units::WallMs;
use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};

/// How often one invariant may be broken before it is no longer asked: enough to see a pattern, and a limit on what a
/// run that breaks at every event keeps.
pub const MOST_VIOLATIONS_PER_INVARIANT: usize = 16;

/// Which invariants a run checks.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub enum InvariantSelection {
    /// All that were given.
    #[default]
    All,
    /// None: for measuring, and for runs whose invariants were checked before.
    None,
    /// Those of one kind.
    Kind(InvariantKind),
    /// Those with these ids.
    Ids(BTreeSet<String>),
}

impl InvariantSelection {
    /// Whether the invariant of this id and kind is checked.
    pub fn takes(&self, id: &str, kind: InvariantKind) -> bool {
        match self {
            Self::All => true,
            Self::None => false,
            Self::Kind(taken) => kind == *taken,
            Self::Ids(ids) => ids.contains(id),
        }
    }
}

/// Whether an invariant reads only what the world observes, or also what an engine reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InvariantKind {
    /// Observed events and the disk only.
    Outcome,
    /// Reported events too.
    Mechanism,
}

/// The whole content of one record file in one surviving state of a disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecordImage {
    /// No file of that name.
    Absent,
    /// A file that is a whole record: its generation and its value bytes.
    Whole {
        /// The batch that wrote it.
        generation: u64,
        /// The frame's value.
        value: bytes::Bytes,
    },
    /// A file that is not a whole record.
    Torn,
}

/// Record files of one store, counted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StoreUse {
    /// How many.
    pub records: u64,
    /// Their length together.
    pub bytes: u64,
}

/// What an invariant may look at beside the events: the disks, over all states that could survive a power failure now,
/// and what a node says when it is asked, as an operator asks it.
pub trait View {
    /// Every distinct generation that the record could have after a power failure now; `None` for absent or torn.
    fn surviving_generations(&self, node: NodeId, record: RecordName, into: &mut Vec<Option<u64>>);
    /// Every distinct image that the record could have after a power failure now.
    fn surviving_images(&self, node: NodeId, record: RecordName) -> Vec<RecordImage>;
    /// The image that a reader sees now.
    fn visible_image(&self, node: NodeId, record: RecordName) -> RecordImage;
    /// Every record name that a reader sees now, with whether its marker is visible, in order.
    fn visible_records(&self, node: NodeId) -> Vec<(RecordName, bool)>;
    /// Markers that a reader sees without a record.
    fn visible_orphan_markers(&self, node: NodeId) -> Vec<RecordName>;
    /// The record files that a reader sees.
    fn store_use(&self, node: NodeId) -> StoreUse;
    /// What the protection of a node's present life, or of the one that dies now, says of itself, such as its counters; `None`
    /// while it is not open, and while it cannot answer.
    fn asked(&self, node: NodeId) -> Option<Box<dyn Any>>;
    /// The node's wall clock. `now` must be the time of the current event. The default is for views without clocks.
    fn wall_clock(&self, _node: NodeId, _now: SimTime) -> Option<WallMs> {
        None
    }
}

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
