//! Finds the attacks and faults that a passing run left untested, for the `not tested` line of reports.
//!
//! A [`Topic`] is something that a run may leave untested. Most topics are a kind of attack or fault. A run
//! counts how often each of these really reached the program, and marks it as unavailable if the program, or
//! the way in which it is run, rules it out. The counts are metrics, so reports add them up over seeds, and
//! [`Tested::untested`] lists the topics that no seed tried.
//!
//! A *caveat* is a topic that no run can try, such as a clock that is not simulated. Only certain programs
//! have it, so it has no count, and is listed only if a run has marked it as unavailable.
//!
//! Two topics concern the *distance* of a replay: the number of new packets that its receiver accepted or
//! refused between the original and the replay. A greater distance is always left untested, so the report
//! lists `LongRuns` until a replay reaches `LONG_RUN_MESSAGES`, and `LongerRuns` from then on. Likewise,
//! it always states the latest replay and the deepest reordering that happened.

mod remedy;
mod topic;

pub use remedy::Caller;
pub use topic::Topic;

use crate::figures::{Figure, Shape};
use crate::outcome::Outcome;
use crate::words::{counted, time};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The id of the metric that counts how often each topic was tried.
const TRIED: &str = "tried";

/// The id of the metric that counts the runs in which a topic could not be tried.
const UNAVAILABLE: &str = "unavailable";

/// The id of the metric that counts runs by their greatest replay distance.
const REPLAY_DISTANCE: &str = "replay-distance";

/// The id of the metric that counts runs by the age of their latest replay.
const REPLAY_AGE: &str = "replay-age";

/// The id of the metric that counts runs by the most packets that overtook another.
const REORDERING_DEPTH: &str = "reordering-depth";

/// The id of the metric that counts runs by the longest time for which a request was held.
const HOLD_LENGTH: &str = "hold-length";

/// The id of the metric that counts the lost messages which no experiment could judge.
pub const UNJUDGED_LOSSES: &str = "unjudged-losses";

/// The id of the metric that holds the result of a survey.
pub(crate) const SURVEY: &str = "remembers";

/// The replay distance from which a replay counts as [`Topic::LongRuns`].
pub(crate) const LONG_RUN_MESSAGES: u64 = 1_000;

/// A topic that no run tried.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Untested {
    /// Its name in JSON, and in the metric `tried` if runs count it.
    pub id: &'static str,
    /// A noun phrase for it.
    pub what: String,
    /// How to enable it.
    pub remedy: String,
    /// Whether it is a limit of `exec` that no user can lift.
    #[serde(skip)]
    pub is_fixed_limit: bool,
}

/// The start of a [`listing`].
pub const LABEL: &str = "not tested   ";

/// Formats the `not tested` part of a summary, with a line for each topic. `wrap` gets the text of a line and
/// its indentation.
pub fn listing(topics: &[Untested], wrap: impl Fn(&str, usize) -> String) -> String {
    let line = |(index, topic): (usize, &Untested)| {
        let label = if index == 0 { LABEL } else { "" };
        let text = wrap(&format!("{} ({})", topic.what, topic.remedy), LABEL.len() + 2);
        format!("{label:width$}{text}\n", width = LABEL.len())
    };
    topics.iter().enumerate().map(line).collect()
}

/// Joins topics into one line of text. Topics with the same remedy share one mention of it.
pub fn sentence(topics: &[Untested]) -> String {
    // Each remedy with the descriptions of its topics, in order of first appearance.
    let mut groups: Vec<(&str, Vec<&str>)> = Vec::new();
    for topic in topics {
        match groups.iter_mut().find(|(remedy, _)| *remedy == topic.remedy) {
            Some((_, descriptions)) => descriptions.push(&topic.what),
            None => groups.push((&topic.remedy, vec![topic.what.as_str()])),
        }
    }
    let parts: Vec<String> = groups
        .iter()
        .map(|(remedy, descriptions)| format!("{} ({remedy})", descriptions.join(", ")))
        .collect();
    parts.join("; ")
}

/// The counts of one or more runs. They are empty if the protection does not count topics.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tested {
    /// How often each topic reached the program. Every counted topic that applies to this kind of program has
    /// an entry, even if it is 0, so the keys also show what kind of program it is.
    tried: BTreeMap<Topic, u64>,
    /// For each topic, the number of runs that could not try it. For a caveat, these are the runs to which
    /// it applies.
    unavailable: BTreeMap<Topic, u64>,
    /// The greatest distance of any replay.
    #[serde(default)]
    replay_distance: Option<u32>,
    /// The longest time from the acceptance of a packet to the decision about its replay.
    #[serde(default)]
    replay_age_ms: Option<u32>,
    /// The most packets that overtook another of their sender. `None` in the counts of 0.1.4 and before.
    #[serde(default)]
    reordering_depth: Option<u32>,
    /// The longest time for which a request was held before another replica got a copy.
    #[serde(default)]
    hold_ms: Option<u32>,
    /// The number of lost messages that no experiment could judge.
    #[serde(default)]
    unjudged_losses: u64,
    /// Whether a survey has measured the limits in time and in packets, which replaces the hints about them.
    #[serde(skip)]
    is_surveyed: bool,
}

impl Tested {
    /// The counts at the start of a run.
    pub(crate) fn new(is_external: bool, has_server: bool) -> Self {
        let topics =
            Topic::ALL.iter().filter(|topic| topic.is_counted() && (has_server || !topic.needs_server()));
        let mut tried: BTreeMap<Topic, u64> = topics.map(|topic| (*topic, 0)).collect();
        if !is_external {
            // A Rust program models its own CPU time and concurrency.
            tried.remove(&Topic::Overlaps);
            tried.remove(&Topic::CpuTime);
        }
        Self { tried, reordering_depth: Some(0), ..Self::default() }
    }

    /// Whether the runs were of an external program. Only such programs have the topic `CpuTime`.
    pub fn is_external(&self) -> bool {
        self.tried.contains_key(&Topic::CpuTime)
    }

    /// Whether the program is an HTTP service. Only a service tries `Signatures`, or rules them out.
    fn is_service(&self) -> bool {
        self.tried.contains_key(&Topic::Signatures) || self.is_ruled_out(Topic::Signatures)
    }

    pub(crate) fn is_ruled_out(&self, topic: Topic) -> bool {
        self.unavailable.contains_key(&topic)
    }

    /// Reads the counts back. `find_figure` looks up a metric of one run, or of the total of several.
    pub fn from_figures<'f>(find_figure: impl Fn(&str) -> Option<&'f Figure>) -> Self {
        let read_counts = |id| {
            let Some(Figure { shape: Shape::Counts(counts), .. }) = find_figure(id) else {
                return BTreeMap::new();
            };
            Topic::ALL.iter().filter_map(|topic| Some((*topic, *counts.get(topic.id())?))).collect()
        };
        let read_greatest = |id| match find_figure(id) {
            Some(Figure { shape: Shape::Sizes(runs), .. }) => runs.keys().max().copied(),
            _ => None,
        };
        let unjudged_losses = match find_figure(UNJUDGED_LOSSES) {
            Some(Figure { shape: Shape::Counts(counts), .. }) => counts.values().sum(),
            _ => 0,
        };
        let mut tested = Self {
            unjudged_losses,
            tried: read_counts(TRIED),
            unavailable: read_counts(UNAVAILABLE),
            replay_distance: read_greatest(REPLAY_DISTANCE),
            replay_age_ms: read_greatest(REPLAY_AGE),
            reordering_depth: read_greatest(REORDERING_DEPTH),
            hold_ms: read_greatest(HOLD_LENGTH),
            is_surveyed: find_figure(SURVEY).is_some(),
        };
        // 0.1.4 never looked for loss, and counted altered replays that it sent to a service unaltered.
        if tested.is_service() && tested.reordering_depth.is_none() {
            tested.tried.insert(Topic::AlteredReplays, 0);
            tested.rule_out(Topic::AlteredReplays);
            tested.rule_out(Topic::Loss);
        }
        tested
    }

    /// Adds the counts of more runs.
    pub fn add(&mut self, more: &Self) {
        self.replay_distance = self.replay_distance.max(more.replay_distance);
        self.replay_age_ms = self.replay_age_ms.max(more.replay_age_ms);
        self.reordering_depth = self.reordering_depth.max(more.reordering_depth);
        self.hold_ms = self.hold_ms.max(more.hold_ms);
        self.unjudged_losses += more.unjudged_losses;
        self.is_surveyed |= more.is_surveyed;
        for (sums, counts) in [(&mut self.tried, &more.tried), (&mut self.unavailable, &more.unavailable)] {
            for (topic, count) in counts {
                *sums.entry(*topic).or_default() += count;
            }
        }
    }

    /// Lists the topics that were not tried. `caller` is the command or test that ran the program, and
    /// selects the wording of the remedies.
    pub fn untested(&self, caller: Caller) -> Vec<Untested> {
        let mut untested = Vec::new();
        for &topic in Topic::ALL {
            let is_tested_by_caller =
                matches!(caller, Caller::Sweep | Caller::SweepOfPlan) && topic == Topic::Sweep;
            if self.is_untried(topic) && !is_tested_by_caller {
                let remedy = self.remedy(topic, caller);
                let is_fixed_limit = self.is_fixed_limit(topic);
                untested.push(Untested {
                    id: topic.id(),
                    what: self.describe(topic),
                    remedy,
                    is_fixed_limit,
                });
            }
        }
        untested
    }

    fn is_fixed_limit(&self, topic: Topic) -> bool {
        match topic {
            Topic::SeparateCrashes | Topic::RealTimers | Topic::CrashAfterSkip => true,
            Topic::NumberGaps | Topic::SenderAhead => self.is_service(),
            Topic::DiskErrors => self.has_server(),
            _ => false,
        }
    }

    fn has_server(&self) -> bool {
        self.tried.contains_key(&Topic::Races)
    }

    fn remedy(&self, topic: Topic, caller: Caller) -> String {
        let is_external = self.is_external();
        // With `acknowledged`, senders retry although the service has declared nothing.
        let is_retried = topic == Topic::Retries && self.is_service() && !self.is_ruled_out(Topic::Loss);
        match (topic, self.greatest(topic)) {
            (Topic::LongerRuns, Some(distance)) => remedy::for_longer_run(distance, caller, is_external),
            (Topic::LaterReplays, Some(age_ms)) => remedy::for_later_replays(age_ms, caller, is_external),
            (Topic::DeeperReordering, Some(depth)) => {
                remedy::for_deeper_reordering(depth, caller, is_external)
            }
            (Topic::LongerHolds, hold_ms) => remedy::for_longer_holds(hold_ms, caller),
            (Topic::StrictDisk, _) if self.is_untried(Topic::Durability) && !self.is_ruled_out(topic) => {
                remedy::for_topics(&[topic, Topic::Durability], caller)
            }
            (Topic::NumberGaps, _)
                if self.is_ruled_out(topic) && self.tried.contains_key(&Topic::NumberWrap) =>
            {
                r#"run it without "numbers_wrap" too"#.to_owned()
            }
            (Topic::DiskErrors, _) if self.has_server() => "not supported for a shared server".to_owned(),
            _ if is_retried || topic == Topic::LostAcknowledgements || !self.is_ruled_out(topic) => {
                remedy::for_available_topic(topic, caller, is_external)
            }
            _ => match remedy::for_service(topic) {
                Some(remedy) if self.is_service() => remedy.to_owned(),
                _ => remedy::for_unavailable_topic(topic, is_external).to_owned(),
            },
        }
    }

    /// How far the runs went, for a topic that lies beyond that.
    const fn greatest(&self, topic: Topic) -> Option<u32> {
        match topic {
            Topic::LongRuns | Topic::LongerRuns => self.replay_distance,
            Topic::LaterReplays => self.replay_age_ms,
            Topic::DeeperReordering => self.reordering_depth,
            Topic::LongerHolds => self.hold_ms,
            _ => None,
        }
    }

    fn is_untried(&self, topic: Topic) -> bool {
        let was_tried = |topic| self.tried.get(&topic).is_some_and(|count| *count > 0);
        match topic {
            Topic::LongRuns | Topic::LongerRuns | Topic::LaterReplays if self.is_surveyed => false,
            // Each of these takes the place of another topic once that has been tried.
            Topic::LongerRuns => was_tried(Topic::LongRuns),
            Topic::LaterReplays => self.replay_age_ms.is_some(),
            Topic::DeeperReordering => was_tried(Topic::Reordering) && self.reordering_depth.is_some(),
            Topic::LongerHolds => self.has_server(),
            Topic::UnjudgedLosses => self.unjudged_losses > 0,
            Topic::LostAcknowledgements | Topic::SenderAhead => {
                self.tried.get(&topic) == Some(&0) || self.is_ruled_out(topic)
            }
            // The entry for signatures covers it.
            Topic::Forgeries if self.is_ruled_out(Topic::Signatures) => false,
            // One entry covers both.
            Topic::SharedObjects if self.is_untried(Topic::SharedKeys) => false,
            Topic::DroppedPages if self.is_untried(Topic::DiskErrors) => false,
            Topic::Workers
            | Topic::DroppedPages
            | Topic::NumberWrap
            | Topic::LateRetries
            | Topic::SharedKeys
            | Topic::SharedObjects => self.tried.get(&topic) == Some(&0),
            // The errors of a replica's own files say nothing about the server.
            Topic::DiskErrors if self.has_server() => true,
            _ if topic.is_counted() => self.tried.get(&topic) == Some(&0),
            // The remaining topics are caveats. A run marks a caveat that applies as unavailable.
            _ => self.is_ruled_out(topic),
        }
    }

    fn describe(&self, topic: Topic) -> String {
        match (topic, self.greatest(topic).map(u64::from)) {
            (Topic::LongRuns | Topic::LongerRuns, Some(distance)) => {
                format!("replays after more than {}", counted(distance, "newer message"))
            }
            (Topic::LaterReplays, Some(age_ms)) => {
                format!(
                    "replays more than {} after the original, when ids may have expired",
                    time(age_ms * 1_000)
                )
            }
            (Topic::DeeperReordering, Some(depth)) => {
                format!("a packet overtaken by more than {}", counted(depth, "newer one"))
            }
            (Topic::LongerHolds, Some(hold_ms)) => format!(
                "a request that waits more than {} for a reply, or whose replica pauses, until its lock has expired",
                time(hold_ms * 1_000)
            ),
            (Topic::UnjudgedLosses, _) => format!(
                "the loss of {} whose retry was refused after a fault",
                counted(self.unjudged_losses, "message")
            ),
            (Topic::SharedKeys, _) if self.tried.get(&Topic::SharedObjects) == Some(&0) => {
                format!("{}, and {}", topic.description(), Topic::SharedObjects.description())
            }
            _ => topic.description().to_owned(),
        }
    }

    /// Records a replay by the newer packets and the time since its original.
    pub(crate) fn record_replay(&mut self, distance: u64, age_ms: u64) {
        raise(&mut self.replay_age_ms, two_digits(age_ms));
        raise(&mut self.replay_distance, distance);
    }

    pub(crate) fn record_hold(&mut self, length_ms: u64) {
        raise(&mut self.hold_ms, two_digits(length_ms));
    }

    pub(crate) fn record_reordering(&mut self, depth: u64) {
        raise(&mut self.reordering_depth, depth);
    }

    /// Records that an attack or a fault reached the program.
    pub(crate) fn count(&mut self, topic: Topic) {
        *self.tried.entry(topic).or_default() += 1;
    }

    pub(crate) fn start_counting(&mut self, topic: Topic) {
        self.tried.entry(topic).or_default();
    }

    pub(crate) fn stop_counting(&mut self, topic: Topic) {
        self.tried.remove(&topic);
    }

    /// Marks a topic as unavailable in this run. This is also how a run reports that a caveat applies.
    pub(crate) fn rule_out(&mut self, topic: Topic) {
        self.unavailable.insert(topic, 1);
    }

    /// Stores the counts as metrics of `outcome`.
    pub(crate) fn add_to(self, outcome: &mut Outcome) {
        for (id, title, unit, counts) in [
            (TRIED, "Attacks and faults that reached the program", "times", self.tried),
            (UNAVAILABLE, "Attacks and faults that were ruled out", "runs", self.unavailable),
        ] {
            let counts = Shape::Counts(counts.iter().map(|(topic, count)| (topic.id(), *count)).collect());
            // Do not overwrite a program's own metric with the same id.
            outcome.figures.entry(id).or_insert(Figure::new(title, unit, counts));
        }
        for (id, title, unit, greatest) in [
            (REPLAY_DISTANCE, "Greatest distance of a replay in a run", "messages", self.replay_distance),
            (REPLAY_AGE, "Greatest age of a replay in a run", "ms", self.replay_age_ms),
            (REORDERING_DEPTH, "Deepest reordering in a run", "packets", self.reordering_depth),
            (HOLD_LENGTH, "Longest hold of a request in a run", "ms", self.hold_ms),
        ] {
            let Some(greatest) = greatest else { continue };
            // A histogram with one sample, so that the totals count the runs at each value.
            let runs = Shape::Sizes([(greatest, 1)].into());
            outcome.figures.entry(id).or_insert(Figure::new(title, unit, runs));
        }
    }
}

/// Rounds down to two digits, so that the totals of many runs have few distinct values.
fn two_digits(value: u64) -> u64 {
    let unit = 10_u64.pow(value.max(10).ilog10() - 1);
    value / unit * unit
}

fn raise(greatest: &mut Option<u32>, value: u64) {
    *greatest = (*greatest).max(Some(u32::try_from(value).unwrap_or(u32::MAX)));
}
