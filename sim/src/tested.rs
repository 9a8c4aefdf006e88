//! The attacks and faults that a pass can leave untested, and how to enable each.
//!
//! A run counts how often each [`Topic`] really reached the program. The counts are metrics, so reports add them up over seeds,
//! and [`untested`] lists the topics that no seed tried.

use crate::figures::{Figure, Shape};
use crate::outcome::Outcome;
use serde::Serialize;
use std::collections::BTreeMap;

/// The id of the metric that counts how often each topic was tried.
pub const TRIED: &str = "tried";

/// The id of the metric that counts the runs in which a topic could not be tried.
pub const UNAVAILABLE: &str = "unavailable";

/// A replay belongs to a long run if its receiver has decided this many new packets since the original.
pub(crate) const LONG_RUN_MESSAGES: u64 = 1_000;

const TRACE: &str = "remove --no-trace";

/// Declares [`Topic`] from a table: `Variant = id, description, remedy`, and the remedy if it can be unavailable.
macro_rules! topics {
    ($($topic:ident = $id:literal, $what:literal, $remedy:literal $(, else $if_unavailable:expr)?;)*) => {
        /// An attack or a fault.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[non_exhaustive]
        pub enum Topic {
            $(#[doc = $what] $topic,)*
        }

        impl Topic {
            /// All topics, most important first.
            pub const ALL: &[Self] = &[$(Self::$topic,)*];

            /// Its name in metrics and JSON.
            pub const fn id(self) -> &'static str {
                match self {
                    $(Self::$topic => $id,)*
                }
            }

            const fn untested(self, is_unavailable: bool) -> Untested {
                let (what, remedy) = match self {
                    $(
                        $(Self::$topic if is_unavailable => ($what, $if_unavailable),)?
                        Self::$topic => ($what, $remedy),
                    )*
                };
                Untested { id: self.id(), what, remedy }
            }
        }
    };
}

topics! {
    Replays = "replays", "replays", "--set exec.recent_replays=4";
    Durability = "durability", "durability: no power failure was followed by a replay",
        "--set crashes.at_time=4 --set crashes.power_per_mille=1000", else TRACE;
    Crashes = "crashes", "replays after a crash", "--set crashes.at_time=4";
    LongRuns = "long-runs", "replays after 1,000 newer messages",
        "--set attacks.long_run_every=1 --set attacks.final_replays=100";
    SeveralSenders = "several-senders", "several senders for one receiver", "--set nodes=3, and more seeds";
    Reordering = "reordering", "reordering", "--set links.ordered_per_mille=0 --set links.jitter_us=50ms";
    AlteredReplays = "altered-replays", "altered replays", "--set load.replays=20 --set load.altered_per_mille=500";
    ClockSteps = "clock-steps", "clock steps", "--set clocks.steps=1 --set clocks.step_ms=-1000";
    Forgeries = "forgeries", "forged packets", "--set attacks.forgeries=4", else r#"declare "authenticates":true"#;
    Retries = "retries", "retries of accepted messages", "--set attacks.retries=20", else r#"declare "retries":true"#;
    NumberGaps = "number-gaps", "gaps in numbers",
        "--set attacks.number_gaps_every=1, and obey skip_to in send", else r#"declare "number_bits":32"#;
    OtherReceivers = "other-receivers", "replays to other nodes", "--set guarantee.scope=group";
    StrictDisk = "strict-disk", "a missing fsync of a directory", "--set disk=strict", else TRACE;
    Sweep = "sweep", "a crash at every file operation", "groundhog sweep exec-sweep -- COMMAND", else TRACE;
    Corruption = "corruption", "corrupt files", "--set stores.bit_rot=2", else TRACE;
    Backups = "backups", "restored backups", "--set stores.put_backs=2", else TRACE;
    DiskErrors = "disk-errors", "disk errors", "not supported";
    CpuTime = "cpu-time", "the program's CPU time, which counts as zero", "--set exec.cpu_us=100";
}

/// A topic that no run tried.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Untested {
    /// See [`Topic::id`].
    pub id: &'static str,
    /// A noun phrase for it.
    pub what: &'static str,
    /// How to enable it.
    pub remedy: &'static str,
}

/// Lists the topics that were not tried. `figure` looks up a metric of one run, or of the total of several. The list is empty
/// if the protection does not count topics.
pub fn untested<'f>(figure: impl Fn(&str) -> Option<&'f Figure>) -> Vec<Untested> {
    let count = |id, topic: Topic| match &figure(id)?.shape {
        Shape::Counts(counts) => counts.get(topic.id()).copied(),
        _ => None,
    };
    let untried = Topic::ALL.iter().filter(|topic| count(TRIED, **topic) == Some(0));
    untried.map(|topic| topic.untested(count(UNAVAILABLE, *topic).is_some())).collect()
}

/// The counts of one run.
#[derive(Default)]
pub(crate) struct Tested {
    tried: BTreeMap<&'static str, u64>,
    unavailable: BTreeMap<&'static str, u64>,
}

impl Tested {
    pub fn count(&mut self, topic: Topic) {
        *self.tried.entry(topic.id()).or_default() += 1;
    }

    pub fn rule_out(&mut self, topic: Topic) {
        self.unavailable.insert(topic.id(), 1);
    }

    pub fn add_to(mut self, outcome: &mut Outcome) {
        for topic in Topic::ALL {
            self.tried.entry(topic.id()).or_default();
        }
        let tried =
            Figure::new("Attacks and faults that reached the program", "times", Shape::Counts(self.tried));
        outcome.figures.insert(TRIED, tried);
        let unavailable = Shape::Counts(self.unavailable);
        outcome
            .figures
            .insert(UNAVAILABLE, Figure::new("Attacks and faults that were ruled out", "runs", unavailable));
    }
}
