//! The attacks and faults that a pass can leave untested, and how to enable each.
//!
//! A run counts how often each [`Topic`] really reached the program. The counts are metrics, so reports add them up over seeds,
//! and [`Tested::untested`] lists the topics that no seed tried.

mod remedy;

pub use remedy::Caller;

use crate::figures::{Figure, Shape};
use crate::outcome::Outcome;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The id of the metric that counts how often each topic was tried.
const TRIED: &str = "tried";

/// The id of the metric that counts the runs in which a topic could not be tried.
const UNAVAILABLE: &str = "unavailable";

/// A replay belongs to a long run if its receiver has decided this many new packets since the original.
pub(crate) const LONG_RUN_MESSAGES: u64 = 1_000;

/// Declares [`Topic`] from a table of `Variant = id, description;`.
macro_rules! topics {
    ($($topic:ident = $id:literal, $what:literal;)*) => {
        /// An attack or a fault.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        pub(crate) enum Topic {
            $(#[serde(rename = $id)] $topic,)*
        }

        impl Topic {
            /// All topics, most important first.
            const ALL: &[Self] = &[$(Self::$topic,)*];

            /// Its name in metrics and JSON.
            const fn id(self) -> &'static str {
                match self {
                    $(Self::$topic => $id,)*
                }
            }

            const fn description(self) -> &'static str {
                match self {
                    $(Self::$topic => $what,)*
                }
            }
        }
    };
}

topics! {
    Replays = "replays", "replays";
    Durability = "durability", "durability, because no power failure was followed by a replay";
    Crashes = "crashes", "replays after a crash";
    LongRuns = "long-runs", "replays after 1,000 newer messages";
    SeveralSenders = "several-senders", "several senders for one receiver";
    Reordering = "reordering", "reordering";
    AlteredReplays = "altered-replays", "altered replays";
    ClockSteps = "clock-steps", "clock steps";
    Forgeries = "forgeries", "forged packets";
    Retries = "retries", "retries of accepted messages";
    NumberGaps = "number-gaps", "gaps in numbers";
    OtherReceivers = "other-receivers", "replays to other nodes";
    StrictDisk = "strict-disk", "a missing fsync of a directory";
    Sweep = "sweep", "a crash at every file operation";
    Corruption = "corruption", "corrupt files";
    Backups = "backups", "restored backups";
    DiskErrors = "disk-errors", "disk errors";
    CpuTime = "cpu-time", "the program's CPU time, which counts as zero";
}

/// A topic that no run tried.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Untested {
    /// Its name in the metric `tried`.
    pub id: &'static str,
    /// A noun phrase for it.
    pub what: &'static str,
    /// How to enable it.
    pub remedy: String,
}

/// Joins topics into the text of the `not tested` line. Topics with the same remedy share one mention of it.
pub fn sentence(topics: &[Untested]) -> String {
    let mut groups: Vec<(&str, Vec<&str>)> = Vec::new();
    for topic in topics {
        match groups.iter_mut().find(|(remedy, _)| *remedy == topic.remedy) {
            Some((_, group)) => group.push(topic.what),
            None => groups.push((&topic.remedy, vec![topic.what])),
        }
    }
    let parts: Vec<String> =
        groups.iter().map(|(remedy, group)| format!("{} ({remedy})", group.join(", "))).collect();
    parts.join("; ")
}

/// The counts of one or more runs. They are empty if the protection does not count topics.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tested {
    /// Has every topic that applies to this kind of program.
    tried: BTreeMap<Topic, u64>,
    unavailable: BTreeMap<Topic, u64>,
}

impl Tested {
    /// The counts at the start of a run.
    pub(crate) fn new(is_external: bool) -> Self {
        let mut tried: BTreeMap<Topic, u64> = Topic::ALL.iter().map(|topic| (*topic, 0)).collect();
        if !is_external {
            // A Rust program models its own CPU time.
            tried.remove(&Topic::CpuTime);
        }
        Self { tried, unavailable: BTreeMap::new() }
    }

    fn is_external(&self) -> bool {
        self.tried.contains_key(&Topic::CpuTime)
    }

    /// Reads the counts back. `figure` looks up a metric of one run, or of the total of several.
    pub fn from_figures<'f>(figure: impl Fn(&str) -> Option<&'f Figure>) -> Self {
        let read = |id| {
            let Some(Figure { shape: Shape::Counts(counts), .. }) = figure(id) else {
                return BTreeMap::new();
            };
            Topic::ALL.iter().filter_map(|topic| Some((*topic, *counts.get(topic.id())?))).collect()
        };
        Self { tried: read(TRIED), unavailable: read(UNAVAILABLE) }
    }

    /// Adds the counts of more runs.
    pub fn add(&mut self, more: &Self) {
        for (sums, counts) in [(&mut self.tried, &more.tried), (&mut self.unavailable, &more.unavailable)] {
            for (topic, count) in counts {
                *sums.entry(*topic).or_default() += count;
            }
        }
    }

    /// Lists the topics that were not tried, with remedies for this caller.
    pub fn untested(&self, caller: Caller) -> Vec<Untested> {
        let is_untried = |topic: &&Topic| self.tried.get(topic) == Some(&0);
        let is_swept = |topic: &&Topic| caller == Caller::Sweep && **topic == Topic::Sweep;
        let describe = |topic: &Topic| {
            let is_available = !self.unavailable.contains_key(topic);
            let remedy = remedy::of(*topic, caller, self.is_external(), is_available);
            Untested { id: topic.id(), what: topic.description(), remedy }
        };
        Topic::ALL.iter().filter(|topic| is_untried(topic) && !is_swept(topic)).map(describe).collect()
    }

    pub(crate) fn count(&mut self, topic: Topic) {
        *self.tried.entry(topic).or_default() += 1;
    }

    pub(crate) fn rule_out(&mut self, topic: Topic) {
        self.unavailable.insert(topic, 1);
    }

    pub(crate) fn add_to(self, outcome: &mut Outcome) {
        for (id, title, unit, counts) in [
            (TRIED, "Attacks and faults that reached the program", "times", self.tried),
            (UNAVAILABLE, "Attacks and faults that were ruled out", "runs", self.unavailable),
        ] {
            let counts = Shape::Counts(counts.iter().map(|(topic, count)| (topic.id(), *count)).collect());
            // A program's own metric may have the same id.
            outcome.figures.entry(id).or_insert(Figure::new(title, unit, counts));
        }
    }
}
