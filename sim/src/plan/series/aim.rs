//! Aims each fault and burst at the steady traffic: it strikes within the measured time, at the measured
//! nodes.
//!
//! A [`Series`] is all the occurrences of one kind of fault or burst. Its [`Subject`] is what that kind
//! affects, such as a node or a link, and its [`Target`] is the scenario's choice of which ones. Most series
//! are *placed*, which means that this module chooses their times and targets.
//!
//! Each occurrence is generated from its own random stream ([`Dice`]), which carries its [`Aim`]. The methods
//! of [`Draft`] that pick a node, link or time return the aim if there is one, so a generator works with and
//! without steady traffic.

use super::keys::{SeriesKeys, Target};
use super::kinds::Subject;
use super::timing::Timing;
use super::{Series, section_target};
use crate::plan::{Dice, Draft, Key};
use crate::sorted::{SortedMap, SortedSet};
use crate::units::NodeId;
use std::ops::Range;

/// The steady traffic of a draft.
#[derive(Debug)]
pub(crate) struct Steady {
    pub receiver: NodeId,
    /// In ascending order.
    pub senders: Vec<NodeId>,
    /// The relay of each sender that has one.
    pub relays: SortedMap<NodeId, NodeId>,
    /// The lane that the traffic uses, which selects its channel.
    pub lane: u8,
    /// When the traffic starts, with its warm-up.
    pub start_us: u64,
    /// The measured time.
    pub window_us: Range<u64>,
    /// A time after which evenly spaced traffic repeats.
    pub cycle_us: u64,
}

/// When and where one fault or burst strikes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Aim {
    pub at_us: u64,
    /// The latest start of a crash that waits for a trigger.
    pub deadline_us: u64,
    /// The node to strike, or the sender of a burst. `None` leaves the choice to chance.
    pub node: Option<NodeId>,
    /// A link of the traffic, in its direction. `None` leaves the choice to chance.
    pub link: Option<(NodeId, NodeId)>,
}

/// Where one fault or burst strikes. The fields are those of [`Aim`].
struct Place {
    node: Option<NodeId>,
    link: Option<(NodeId, NodeId)>,
}

impl Place {
    const RANDOM: Self = Self { node: None, link: None };

    const fn at_node(node: NodeId) -> Self {
        Self { node: Some(node), link: None }
    }

    const fn on_link(link: (NodeId, NodeId)) -> Self {
        Self { node: None, link: Some(link) }
    }
}

impl Steady {
    /// The link on which a sender's messages leave: to its relay, or else to the receiver.
    fn first_link(&self, sender: NodeId) -> (NodeId, NodeId) {
        (sender, self.relays.get(&sender).copied().unwrap_or(self.receiver))
    }

    /// The link on which a sender's messages reach the receiver.
    fn last_link(&self, sender: NodeId) -> (NodeId, NodeId) {
        (self.relays.get(&sender).copied().unwrap_or(sender), self.receiver)
    }

    /// The places that one occurrence strikes at once. If the senders take turns, `turn` selects the sender.
    fn places(&self, series: &Series<'_>, turn: usize) -> Vec<Place> {
        let targeted_senders = match series.target() {
            Target::AllSenders => &self.senders[..],
            _ => std::slice::from_ref(&self.senders[turn % self.senders.len()]),
        };
        // In the arms for nodes and links, `_` stands for the two targets that select senders.
        match (series.group.subject, series.target()) {
            (Subject::Attack | Subject::Unplaced, _) | (_, Target::Any) => vec![Place::RANDOM],
            (Subject::Burst, _) => {
                let burst_from =
                    |sender: &NodeId| Place { node: Some(*sender), link: Some(self.last_link(*sender)) };
                targeted_senders.iter().map(burst_from).collect()
            }
            (Subject::Node, Target::Auto | Target::Receiver) => vec![Place::at_node(self.receiver)],
            (Subject::Node, _) => targeted_senders.iter().copied().map(Place::at_node).collect(),
            (Subject::Link, Target::Auto | Target::Receiver) => {
                // Senders that share a relay share its link, so remove duplicates.
                let links: SortedSet<_> = self.senders.iter().map(|sender| self.last_link(*sender)).collect();
                links.into_iter().map(Place::on_link).collect()
            }
            (Subject::Link, _) => {
                targeted_senders.iter().map(|sender| Place::on_link(self.first_link(*sender))).collect()
            }
        }
    }
}

impl Draft {
    /// Converts a sampled count to a number per run. The count is a rate if its section specifies a period,
    /// and is returned unchanged otherwise.
    pub(crate) fn count_per_run(&self, key: &Key, count: u64) -> u64 {
        let has_period = SeriesKeys::for_path(key.path)
            .is_some_and(|keys| self.scenario.draws.contains_key(keys.period_ms.path));
        if !has_period {
            return count;
        }
        let Some(series) = Series::for_path(&self.scenario, key.path) else { return count };
        match &self.steady {
            Some(steady) if series.is_placed() => self.count_in_window(&series, count, &steady.window_us),
            // Otherwise the rate applies to the whole period with faults.
            _ => series.count_in(count, self.chaos_us),
        }
    }

    /// The number of occurrences in the measured time, at `count` per period.
    ///
    /// The measured time need not be a whole number of this series' periods, so the number is rounded up.
    /// For example, one fault per 4 s gives three faults in 10 s, which is one per 3.3 s. The user is warned
    /// if the resulting period is more than 1 % shorter than the requested one.
    fn count_in_window(&self, series: &Series<'_>, count: u64, window_us: &Range<u64>) -> u64 {
        let measured_us = window_us.end - window_us.start;
        let total = series.count_in(count, measured_us);
        if total == 0 {
            return 0;
        }
        // The time in which `count` occurrences really happen.
        let applied_period_ms = measured_us.saturating_mul(count).div_ceil(1_000) / total;
        let requested_period_ms = series.period_ms().unwrap_or(applied_period_ms);
        let is_noticeably_shorter = applied_period_ms * 100 < requested_period_ms * 99;
        if is_noticeably_shorter {
            let remedy = "the rate was rounded up; raise traffic.duration_ms";
            // Warn that the plan uses another value than the scenario requested.
            self.adjusted(series.section_keys.period_ms, requested_period_ms, applied_period_ms, remedy);
        }
        total
    }

    /// The random streams of `count` faults or bursts. With steady traffic, there is one for each place that
    /// they strike.
    pub(crate) fn occurrence_streams(&self, key: &Key, count: u64, purpose: &str) -> Vec<Dice> {
        if count > 0
            && let Some(steady) = &self.steady
            && let Some(series) = Series::for_path(&self.scenario, key.path)
            && series.is_placed()
        {
            return self.aimed_occurrences(steady, &series, count, purpose);
        }
        // Streams without an aim.
        self.each(count, purpose)
    }

    /// Chooses the start and the places of each occurrence, and returns random streams that carry them.
    fn aimed_occurrences(
        &self,
        steady: &Steady,
        series: &Series<'_>,
        count: u64,
        purpose: &str,
    ) -> Vec<Dice> {
        let is_rate = series.period_ms().is_some();
        let timing = Timing {
            // A rate also applies during the warm-up. A fixed count applies only to the measured time.
            rate_from_us: if is_rate { Some(steady.start_us) } else { None },
            window_us: steady.window_us.clone(),
            length_us: series.length_us(),
        };
        let mut timing_dice = self.dice(&format!("times of {}", series.count_key.path), 0);
        let first_sender = timing_dice.below(steady.senders.len() as u64) as usize;
        let starts_us = if series.is_poisson() {
            timing.independent_starts(count, &mut timing_dice)
        } else {
            // If the scenario has only this series, it starts early, so that the recovery from it is measured
            // too. Passing `cycle_us` requests that, and keeps every point of the traffic's cycle equally
            // likely. Several series that all started early would coincide, so they may start at any offset.
            let is_only_series = Series::all(&self.scenario).len() == 1;
            let cycle_us = if is_only_series { Some(steady.cycle_us) } else { None };
            timing.even_starts(count, cycle_us, &mut timing_dice)
        };
        let mut streams = Vec::new();
        for (index, &at_us) in starts_us.iter().enumerate() {
            // An occurrence should end before the next one starts, and the last one inside the measured time.
            let latest_start_us = match starts_us.get(index + 1) {
                Some(next_us) => next_us.saturating_sub(timing.length_us),
                None => timing.last_start_us(),
            };
            for Place { node, link } in steady.places(series, first_sender + index) {
                // On a ring, the senders have no link to the receiver.
                let link = link.filter(|(from, to)| self.are_linked(*from, *to));
                let mut dice = self.dice(purpose, index as u64);
                dice.aim = Some(Aim { at_us, deadline_us: latest_start_us.max(at_us), node, link });
                streams.push(dice);
            }
        }
        streams
    }

    /// Whether `node` is among the `per_mille` of nodes that have a permanent fault, such as a skewed clock.
    ///
    /// Without steady traffic this is random. With it, the `target` of the key's section decides, and `auto`
    /// means `auto_target`. Among the senders the share is exact, rounded up.
    pub(crate) fn is_in_share(
        &self,
        key: &Key,
        per_mille: u64,
        auto_target: Target,
        node: NodeId,
        dice: &mut Dice,
    ) -> bool {
        // Always sample, so that the rest of the stream does not depend on the target.
        let by_chance = dice.per_mille(per_mille);
        let Some(steady) = &self.steady else { return by_chance };
        let sender_index = steady.senders.binary_search(&node).ok().map(|index| index as u64);
        let target = match section_target(&self.scenario, key.path) {
            Target::Auto => auto_target,
            explicit => explicit,
        };
        match target {
            Target::Any => by_chance,
            Target::Auto | Target::Receiver => per_mille > 0 && node == steady.receiver,
            Target::AllSenders => per_mille > 0 && sender_index.is_some(),
            Target::Senders => {
                // Spread the share evenly: a sender is affected if the rounded share of the senders up to
                // and including it exceeds that of the senders before it.
                let affected_among_first = |senders: u64| (senders * per_mille).div_ceil(1_000);
                sender_index
                    .is_some_and(|index| affected_among_first(index + 1) > affected_among_first(index))
            }
        }
    }

    /// Reports the `period_ms`, `target` and `arrivals` keys that the scenario sets but nothing uses.
    pub(in crate::plan) fn check_series_keys(&self) {
        let is_set = |key: &&Key| self.scenario.draws.contains_key(key.path);
        // Each section of faults has its own copy of the three keys.
        for keys in SeriesKeys::all().iter().filter(|keys| keys.section.keys.iter().any(is_set)) {
            let mut section_series = Series::all(&self.scenario);
            section_series.retain(|series| std::ptr::eq(series.section_keys, keys));
            let remedy = format!("set a count in [{}]", keys.section.name);
            if section_series.is_empty() {
                self.report_unused(&[keys.period_ms.path], &remedy);
            }
            let uses_arrivals = section_series.iter().any(Series::is_placed);
            let needs_target =
                |series: &Series<'_>| series.is_placed() && series.group.subject != Subject::Attack;
            // Clock skew uses the target, although it has no count and so is not a series.
            let uses_target = section_series.iter().any(needs_target) || keys.section.name == "clocks";
            for (key, is_used) in [(keys.target, uses_target), (keys.arrivals, uses_arrivals)] {
                let Some(key) = key else { continue };
                if self.steady.is_none() {
                    self.report_unused(&[key.path], "set traffic.rate_per_s");
                } else if !is_used {
                    self.report_unused(&[key.path], &remedy);
                }
            }
        }
    }
}
