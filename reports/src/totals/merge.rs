//! Merges the [`Totals`] of different seeds. The result does not depend on the order in which they are added.
//!
//! Counts are summed. If only one example can be kept, it comes from the lowest seed.

use super::{CutTotal, DeviationUse, FigureTotal, InvariantViolations, MAX_FINGERPRINTS, Totals};
use groundhog_core::figures::{ByName, Shape, Span, add_counts, add_row};
use groundhog_core::metrics::SETTING;
use groundhog_core::metrics::effects::EFFECT_PREFIX;
use groundhog_core::plan::Crypto;
use std::cmp::Reverse;
use std::collections::BTreeMap;

impl Totals {
    /// Adds other seeds of the same scenario.
    pub fn add(&mut self, other: Self) {
        self.setup.add(other.setup);
        self.seeds += other.seeds;
        self.passed += other.passed;
        self.differ += other.differ;
        self.fingerprints.extend(other.fingerprints);
        // Keep the fingerprints of the lowest seeds.
        while self.fingerprints.len() > MAX_FINGERPRINTS {
            self.fingerprints.pop_last();
        }
        self.bugs.extend(other.bugs);
        for (kind, seeds) in other.swarm {
            add_counts(self.swarm.entry(kind).or_default(), &seeds);
        }
        // The totals claim real signatures only if every run used them.
        if other.signatures == Crypto::KeyedHash {
            self.signatures = other.signatures;
        }
        self.nodes = self.nodes.max(other.nodes);
        self.events += other.events;
        self.covered_ns += other.covered_ns;
        self.intended += other.intended;
        self.dispatched += other.dispatched;
        self.arrived += other.arrived;
        self.lost += other.lost;
        self.unexplained += other.unexplained;
        add_violations(&mut self.broken, other.broken);
        for (first_violated_invariant, cause) in other.causes {
            let existing = self.causes.entry(first_violated_invariant).or_default();
            existing.seeds += cause.seeds;
            add_violations(&mut existing.broken, cause.broken);
        }
        add_cuts(&mut self.cuts, other.cuts);
        add_deviations(&mut self.deviations, other.deviations);
        add_counts(&mut self.coverage, &other.coverage);
        add_counts(&mut self.losses, &other.losses);
        self.account.add(other.account);
        add_counts(&mut self.faults, &other.faults);
        self.add_figures(other.figures);
        self.measurements.add(other.measurements);
    }

    /// Merges metrics so that their order does not depend on which seed finished first.
    fn add_figures(&mut self, figures: ByName<FigureTotal>) {
        // A metric that only some seeds report goes after the one that precedes it in those seeds.
        let mut insert_index = 0;
        for (id, figure) in figures {
            if let Some((index, _, total)) = self.figures.get_full_mut(id) {
                total.add(&figure);
                insert_index = index + 1;
            } else {
                self.figures.shift_insert(insert_index, id, figure);
                insert_index += 1;
            }
        }
        self.move_optional_figures_last();
    }

    /// Moves the effects of faults and the metrics with the unit `SETTING` to the end, sorted by id. Each seed may
    /// report other ones.
    fn move_optional_figures_last(&mut self) {
        // All other metrics have the key `None`, so the stable sort keeps their order.
        self.figures.sort_by_cached_key(|id, total| {
            (total.figure.unit == SETTING || id.starts_with(EFFECT_PREFIX)).then_some(*id)
        });
    }
}

impl FigureTotal {
    /// Merges the same metric of other seeds. If two peaks or longest spans are equal, the lower seed wins.
    pub(crate) fn add(&mut self, other: &Self) {
        let other_seed = other.seed;
        // Breaks ties: it is `Greater`, so that `other` wins, if `other` has the lower seed.
        let prefer_lower_seed = self.seed.cmp(&other_seed);
        match (&mut self.figure.shape, &other.figure.shape) {
            (Shape::Counts(total), Shape::Counts(other)) => add_counts(total, other),
            (Shape::Sizes(total), Shape::Sizes(other)) => add_counts(total, other),
            (Shape::Latency(total), Shape::Latency(other)) => {
                other.iter().for_each(|(name, latency)| total.entry(name).or_default().add(latency));
            }
            (Shape::Table { rows, .. }, Shape::Table { rows: other, .. }) => {
                other.iter().for_each(|(key, row)| add_row(rows, *key, row.clone()));
                if self.figure.unit == SETTING {
                    // Each row is one value of the setting. Keep the lowest and the highest, so that the
                    // table does not grow with the number of seeds.
                    *rows = [rows.pop_first(), rows.pop_last()].into_iter().flatten().collect();
                }
            }
            (Shape::Limit { used, .. }, Shape::Limit { used: other, .. }) => {
                // This is a gauge. Keep the peak that came closest to its limit.
                if other.cmp_share_used(used).then(prefer_lower_seed).is_gt() {
                    *used = *other;
                    self.seed = other_seed;
                }
            }
            (Shape::Spans(total), Shape::Spans(other)) => {
                let longest = |spans: &[Span]| spans.iter().map(Span::length_ns).max();
                if longest(other).cmp(&longest(total)).then(prefer_lower_seed).is_gt() {
                    *total = other.clone();
                    self.seed = other_seed;
                }
                // Keep only the longest span.
                total.sort_by_key(|span| Reverse(span.length_ns()));
                total.truncate(1);
            }
            _ => unreachable!("a figure has one shape in every run"),
        }
    }
}

/// Adds up the counts of each invariant, and keeps the first violation of the lowest seed.
fn add_violations(
    into: &mut BTreeMap<&'static str, InvariantViolations>,
    from: BTreeMap<&'static str, InvariantViolations>,
) {
    for (invariant, mut broken) in from {
        if let Some(existing) = into.remove(invariant) {
            let violations = existing.violations + broken.violations;
            let seeds = existing.seeds + broken.seeds;
            let first = if existing.first_seed <= broken.first_seed { existing } else { broken };
            broken = InvariantViolations { violations, seeds, ..first };
        }
        into.insert(invariant, broken);
    }
}

/// Adds up the stopped runs of each limit, and keeps the example of the lowest seed.
fn add_cuts(into: &mut BTreeMap<&'static str, CutTotal>, from: BTreeMap<&'static str, CutTotal>) {
    for (limit, mut cut) in from {
        if let Some(existing) = into.remove(limit) {
            let seeds = existing.seeds + cut.seeds;
            let lowest_seed = if existing.first_seed <= cut.first_seed { existing } else { cut };
            cut = CutTotal { seeds, ..lowest_seed };
        }
        into.insert(limit, cut);
    }
}

/// Adds up each tolerated deviation. `most` is its highest count in one seed, which `ceiling` limits.
fn add_deviations(
    into: &mut BTreeMap<&'static str, DeviationUse>,
    from: BTreeMap<&'static str, DeviationUse>,
) {
    for (id, added) in from {
        let existing = into.entry(id).or_default();
        // Report the strictest ceiling of any seed.
        let ceiling = existing.ceiling.into_iter().chain(added.ceiling).min();
        let times = existing.times + added.times;
        let seeds = existing.seeds + added.seeds;
        let most = existing.most.max(added.most);
        *existing = DeviationUse { deviation: id, times, seeds, most, ceiling };
    }
}
