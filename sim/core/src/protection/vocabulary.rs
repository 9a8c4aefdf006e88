//! What a protection declares about itself: its scenario keys, plan fields, invariants and injected bugs.

use crate::invariants::of_world::READY;
use crate::invariants::{About, Deviation, Point};
use crate::plan::{Entry, Key, Section};
use groundhog_engine::bugs::{Bug, Bugs};

/// The ids of the invariants that detect an injected bug: an outcome invariant, which reads only observed
/// events and the disk, and optionally a mechanism invariant, which also reads the engine's reports.
pub(crate) type Detectors = (&'static str, Option<&'static str>);

/// Describes a protection to scenario readers, the shrinker and reports.
///
/// The simulator sees a protection's actions and configuration only as JSON objects. These optional fields
/// have fixed meanings. In an action, `do` is its kind, `count` its repetitions and `every_us` their
/// interval. Any field ending in `_us` holds microseconds. In the configuration, `clock_tolerance_ms` is the
/// maximum clock skew.
#[derive(Clone, Debug, Default)]
#[doc(hidden)]
pub struct Vocabulary {
    /// All scenario sections, including the common ones.
    pub sections: Vec<Section>,
    /// The JSON fields that hold node ids.
    pub nodes: &'static [&'static str],
    /// The JSON fields that hold instants. All other times are durations.
    pub instants: &'static [&'static str],
    /// The value that the shrinker aims at for each field, if it is not 0.
    pub usual: &'static [(&'static str, u64)],
    /// The default configuration.
    pub config: Entry,
    /// Fields of `config` that the shrinker may reset to their defaults but must not reduce.
    pub settings: Vec<&'static str>,
    /// The bugs that can be injected into its engine.
    pub bugs: Vec<Bug>,
    /// Returns the invariants that detect a bug.
    pub detected_by: Option<fn(Bug) -> Detectors>,
    /// Its invariants, most severe first.
    pub invariants: Vec<About>,
    /// The deviations that its invariants tolerate.
    pub deviations: Vec<Deviation>,
    /// Its coverage points.
    pub coverage: Vec<Point>,
}

impl Vocabulary {
    /// Every key of its sections, in order.
    pub fn keys(&self) -> impl Iterator<Item = &'static Key> {
        self.sections.iter().flat_map(|section| section.keys).copied()
    }

    /// Every invariant that a run checks: the listed ones, and `recovery/ready` even if it is not listed.
    pub fn all_invariants(&self) -> Vec<About> {
        let mut all = self.invariants.clone();
        if !all.contains(&READY) {
            all.push(READY);
        }
        all
    }

    /// Finds an injected bug by id.
    pub fn bug(&self, id: &str) -> Option<Bug> {
        self.bugs.iter().copied().find(|bug| bug.id() == id)
    }

    /// The invariants that detect `bug`, if it belongs to this protection and they are declared.
    pub(crate) fn detectors(&self, bug: Bug) -> Option<Detectors> {
        let detected_by = self.detected_by?;
        self.bugs.contains(&bug).then(|| detected_by(bug))
    }

    /// Converts bug ids to a set.
    ///
    /// # Errors
    /// A message naming the first unknown id.
    pub fn bugs(&self, ids: &[String]) -> Result<Bugs, String> {
        let mut bugs = Bugs::NONE;
        for id in ids {
            let bug = self.bug(id).ok_or_else(|| format!("no injected bug is called {id:?}"))?;
            bugs = bugs.with(bug);
        }
        Ok(bugs)
    }
}
