//! Aims each fault and burst at the steady traffic, so that it strikes the measured nodes within the measured
//! time.
//!
//! A generator adds each fault or burst to the [`Draft`] using a separate random stream ([`Dice`]). This
//! module attaches an [`Aim`] to that stream. The draft's methods that pick a node, link or time then return
//! the aim, so the same generator works with and without steady traffic.
//!
//! The [`Subject`] of a [`Series`] is what it affects, such as a node or a link, and its [`Target`] is the
//! scenario's choice of which ones.

use super::keys::Target;
use super::timing::{Offset, Timing};
use super::{Series, section_target};
use crate::plan::generator::adjust::Effect;
use crate::plan::keys::properties::Subject;
use crate::plan::{Dice, Draft, Key};
use crate::sorted::{SortedMap, SortedSet};
use crate::units::NodeId;
use std::ops::Range;

#[derive(Debug)]
pub struct Steady {
    /// That of the first sender, if there are several.
    pub receiver: NodeId,
    /// In ascending order.
    pub senders: Vec<NodeId>,
    /// The relay of each sender that has one.
    pub relays: SortedMap<NodeId, NodeId>,
    /// The lane that the first sender uses, which selects its channel.
    pub lane: u8,
    /// When the traffic starts, with its warm-up.
    pub start_us: u64,
    /// The measured time.
    pub window_us: Range<u64>,
    /// The length of the measured time before it was lengthened for faults and bursts.
    pub requested_us: u64,
    /// The period of evenly spaced traffic. A fault should be equally likely at every point of it.
    pub cycle_us: u64,
}

/// When and where one fault or burst strikes.
#[derive(Clone, Copy, Debug)]
pub struct Aim {
    pub at_us: u64,
    /// A crash can wait from `at_us` for a trigger, such as a step of a commit. If the trigger does not
    /// occur, the crash strikes at this time.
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
        let target = series.target();
        if target == Target::Any {
            return vec![Place::RANDOM];
        }
        let senders = self.targeted_senders(target, turn).iter().copied();
        let targets_receiver = matches!(target, Target::Auto | Target::Receiver);
        match series.subject {
            // The generators of these kinds choose their own nodes. An attack is aimed only in time.
            Subject::Attack | Subject::Unplaced => vec![Place::RANDOM],
            Subject::Burst => senders
                .map(|sender| Place { node: Some(sender), link: Some(self.last_link(sender)) })
                .collect(),
            Subject::Node if targets_receiver => vec![Place::at_node(self.receiver)],
            Subject::Node => senders.map(Place::at_node).collect(),
            Subject::Link if targets_receiver => {
                self.receiver_links().into_iter().map(Place::on_link).collect()
            }
            Subject::Link => senders.map(|sender| Place::on_link(self.first_link(sender))).collect(),
        }
    }

    /// Every sender for the target `AllSenders`, and otherwise the one whose turn it is.
    fn targeted_senders(&self, target: Target, turn: usize) -> &[NodeId] {
        if target == Target::AllSenders {
            return &self.senders;
        }
        std::slice::from_ref(&self.senders[turn % self.senders.len()])
    }

    /// The links on which the traffic reaches the receiver. Senders that share a relay share one of them.
    fn receiver_links(&self) -> SortedSet<(NodeId, NodeId)> {
        self.senders.iter().map(|sender| self.last_link(*sender)).collect()
    }
}

impl Draft {
    /// The random streams of `count` faults or bursts. With steady traffic, there is one for each place that
    /// they strike. `purpose` names the streams, which keeps them independent of other generators' streams.
    #[doc(hidden)]
    pub fn occurrence_streams(&self, key: &Key, count: u64, purpose: &str) -> Vec<Dice> {
        self.work_limit.check_occurrences(count);
        if count > 0
            && let Some(steady) = &self.steady
            && let Some(series) = Series::for_path(&self.scenario, key.path)
            && series.is_placed()
        {
            return self.aimed_occurrences(steady, &series, count, purpose);
        }
        self.random_streams(count, purpose)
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
        // Senders that are struck in turn start from a random one.
        let first_turn = timing_dice.below(steady.senders.len() as u64) as usize;
        let starts_us = self.sample_starts_us(steady, series, &timing, count, &mut timing_dice);
        let mut streams = Vec::new();
        for (index, &at_us) in starts_us.iter().enumerate() {
            // An occurrence should end before the next one starts, and the last one inside the measured time.
            let latest_start_us = match starts_us.get(index + 1) {
                Some(next_us) => next_us.saturating_sub(timing.length_us),
                None => timing.last_start_us(),
            };
            for Place { node, link } in steady.places(series, first_turn + index) {
                // On a ring, the senders have no link to the receiver.
                let link = link.filter(|(from, to)| self.are_linked(*from, *to));
                // All places of one occurrence get the same random values, and differ only in their aim.
                let mut dice = self.dice(purpose, index as u64);
                dice.aim = Some(Aim { at_us, deadline_us: latest_start_us.max(at_us), node, link });
                streams.push(dice);
                self.work_limit.check_occurrences(streams.len() as u64);
            }
        }
        streams
    }

    /// The start of each occurrence, in ascending order.
    fn sample_starts_us(
        &self,
        steady: &Steady,
        series: &Series<'_>,
        timing: &Timing,
        count: u64,
        dice: &mut Dice,
    ) -> Vec<u64> {
        if series.is_poisson() {
            return timing.independent_starts(count, dice);
        }
        // A single series starts early, so that the recovery from it is measured too. Several series start
        // anywhere, so that they overlap only by chance.
        let is_only_series = Series::all(&self.scenario).len() == 1;
        let offset = if is_only_series { Offset::Early { cycle_us: steady.cycle_us } } else { Offset::Any };
        // A count keeps the spacing that was asked for, unless its occurrences would then overlap at one place.
        let closest_us = timing.length_us.div_ceil(series.max_concurrent(steady.senders.len() as u64));
        let max_spacing_us = (steady.requested_us / count).max(closest_us);
        timing.even_starts(count, max_spacing_us, offset, dice)
    }

    /// Whether `node` is among the `per_mille` of nodes that have a permanent fault, such as a skewed clock.
    ///
    /// Without steady traffic, the answer is random. With steady traffic, the `target` key of `key`'s section
    /// decides which nodes are affected. If that key is `auto`, `auto_target` decides instead.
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
            Target::Auto => {
                // A scenario needs two nodes, so only further ones show that its author expects more.
                let is_bystander =
                    node != steady.receiver && sender_index.is_none() && self.scenario.nodes > 2;
                if is_bystander && by_chance {
                    let remedy =
                        "for the nodes without steady traffic; set clocks.target=any to include them";
                    self.report_effect(key.path, per_mille, 0, remedy, Effect::Harmless);
                }
                auto_target
            }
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
}
