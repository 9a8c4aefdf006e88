//! Aims each fault and burst at the steady traffic.
//!
//! The random stream of an occurrence carries its [`Aim`]. The methods of [`Draft`] that pick a node, link or time return the
//! aim if there is one, so a generator works with and without steady traffic.

use super::keys::{SeriesKeys, Target};
use super::kinds::Subject;
use super::timing::Timing;
use super::{Series, target_of};
use crate::plan::{Dice, Draft, Key};
use crate::units::NodeId;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// The steady traffic of a draft.
#[derive(Debug)]
pub(crate) struct Steady {
    pub receiver: NodeId,
    /// In ascending order.
    pub senders: Vec<NodeId>,
    /// The relay of each sender that has one.
    pub relays: BTreeMap<NodeId, NodeId>,
    /// The lane that the traffic uses, which selects its channel.
    pub lane: u8,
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

type Place = (Option<NodeId>, Option<(NodeId, NodeId)>);

impl Steady {
    fn first_link(&self, sender: NodeId) -> (NodeId, NodeId) {
        (sender, self.relays.get(&sender).copied().unwrap_or(self.receiver))
    }

    fn last_link(&self, sender: NodeId) -> (NodeId, NodeId) {
        (self.relays.get(&sender).copied().unwrap_or(sender), self.receiver)
    }

    /// The places that the occurrence with this index strikes at once.
    fn places(&self, series: &Series<'_>, index: usize) -> Vec<Place> {
        let senders = match series.target() {
            Target::AllSenders => &self.senders[..],
            _ => std::slice::from_ref(&self.senders[index % self.senders.len()]),
        };
        match (series.kinds.subject, series.target()) {
            (Subject::Attack | Subject::Unplaced, _) | (_, Target::Any) => vec![(None, None)],
            (Subject::Burst, _) => {
                senders.iter().map(|node| (Some(*node), Some(self.last_link(*node)))).collect()
            }
            (Subject::Node, Target::Auto | Target::Receiver) => vec![(Some(self.receiver), None)],
            (Subject::Node, _) => senders.iter().map(|node| (Some(*node), None)).collect(),
            (Subject::Link, Target::Auto | Target::Receiver) => {
                let links: BTreeSet<_> = self.senders.iter().map(|node| self.last_link(*node)).collect();
                links.into_iter().map(|link| (None, Some(link))).collect()
            }
            (Subject::Link, _) => senders.iter().map(|node| (None, Some(self.first_link(*node)))).collect(),
        }
    }
}

impl Draft {
    /// Converts a sampled count to a number per run, if its section specifies a period.
    pub(crate) fn per_run(&self, key: &Key, count: u64) -> u64 {
        let has_period = SeriesKeys::of(key.path)
            .is_some_and(|keys| self.scenario.draws.contains_key(keys.period_ms.path));
        let series = if has_period { Series::of(&self.scenario, key.path) } else { None };
        match (series, &self.steady) {
            (Some(series), Some(Steady { window_us, .. })) if series.is_placed() => {
                let time_us = window_us.end - window_us.start;
                let total = series.count_in(count, time_us);
                // The measured time is a multiple of the rarest rate's interval, but not of every other's.
                if let Some(applied_ms) = time_us.saturating_mul(count).div_ceil(1_000).checked_div(total) {
                    let period_ms = series.period_ms().unwrap_or(applied_ms);
                    if applied_ms * 100 < period_ms * 99 {
                        let remedy = "the rate was rounded up; raise traffic.duration_ms";
                        self.adjusted(series.keys.period_ms, period_ms, applied_ms, remedy);
                    }
                }
                total
            }
            (Some(series), _) => series.count_in(count, self.chaos_us),
            (None, _) => count,
        }
    }

    /// The random streams of `count` faults or bursts. With steady traffic, there is one for each place that they strike.
    pub(crate) fn occurrences(&self, key: &Key, count: u64, purpose: &str) -> Vec<Dice> {
        let steady = self.steady.as_ref().filter(|_| count > 0);
        let placed = steady.and_then(|steady| Some((steady, Series::of(&self.scenario, key.path)?)));
        let Some((steady, series)) = placed.filter(|(_, series)| series.is_placed()) else {
            return self.each(count, purpose);
        };
        let timing = Timing {
            rate_from_us: series.period_ms().map(|_| steady.start_us),
            window_us: steady.window_us.clone(),
            length_us: series.length_us(),
        };
        let mut dice = self.dice(&format!("times of {}", key.path), 0);
        let first_sender = dice.below(steady.senders.len() as u64) as usize;
        let starts = if series.is_poisson() {
            timing.independent(count, &mut dice)
        } else {
            let is_alone = Series::all(&self.scenario).len() == 1;
            timing.even(count, is_alone.then_some(steady.cycle_us), &mut dice)
        };
        let mut all = Vec::new();
        for (index, &at_us) in starts.iter().enumerate() {
            let next_us = starts
                .get(index + 1)
                .map_or(timing.last_start_us(), |next_us| next_us.saturating_sub(timing.length_us));
            for (node, link) in steady.places(&series, first_sender + index) {
                // On a ring, the senders have no link to the receiver.
                let link = link.filter(|(from, to)| self.are_linked(*from, *to));
                let mut dice = self.dice(purpose, index as u64);
                dice.aim = Some(Aim { at_us, deadline_us: next_us.max(at_us), node, link });
                all.push(dice);
            }
        }
        all
    }

    /// Whether a fault that a share of the nodes has from the start applies to `node`. Among the senders the share is exact,
    /// rounded up. `default` is the target that `auto` selects.
    pub(crate) fn is_in_share(
        &self,
        key: &Key,
        per_mille: u64,
        default: Target,
        node: NodeId,
        dice: &mut Dice,
    ) -> bool {
        let by_chance = dice.per_mille(per_mille);
        let Some(steady) = &self.steady else { return by_chance };
        let index = steady.senders.binary_search(&node).ok().map(|index| index as u64);
        let among = |senders: u64| (senders * per_mille).div_ceil(1_000);
        let target = target_of(&self.scenario, key.path);
        match if target == Target::Auto { default } else { target } {
            Target::Any => by_chance,
            Target::Auto | Target::Receiver => per_mille > 0 && node == steady.receiver,
            Target::AllSenders => per_mille > 0 && index.is_some(),
            Target::Senders => index.is_some_and(|index| among(index + 1) > among(index)),
        }
    }

    /// Reports periods, targets and arrival processes that nothing uses.
    pub(in crate::plan) fn check_series_keys(&self) {
        let is_given = |key: &&Key| self.scenario.draws.contains_key(key.path);
        for keys in SeriesKeys::all().iter().filter(|keys| keys.section.keys.iter().any(is_given)) {
            let mut used = Series::all(&self.scenario);
            used.retain(|series| std::ptr::eq(series.keys, keys));
            let remedy = format!("set a count in [{}]", keys.section.name);
            if used.is_empty() {
                self.unused(&[keys.period_ms.path], &remedy);
            }
            let is_placed = used.iter().any(Series::is_placed);
            let has_place =
                |series: &Series<'_>| series.is_placed() && series.kinds.subject != Subject::Attack;
            // Skew has a target but no count.
            let has_target = used.iter().any(has_place) || keys.section.name == "clocks";
            for (key, is_used) in [(keys.target, has_target), (keys.arrivals, is_placed)] {
                let Some(key) = key else { continue };
                if self.steady.is_none() {
                    self.unused(&[key.path], "set traffic.rate_per_s");
                } else if !is_used {
                    self.unused(&[key.path], &remedy);
                }
            }
        }
    }
}
