//! Finds the reasons to distrust an answer of `size` that are not serious enough to withhold it.

use super::{Analysis, Warning};
use crate::cli::size::bottleneck;
use crate::cli::size::trials::Trial;
use crate::support::sizing::column::Unit;
use crate::support::sizing::metrics::Metric;
use crate::support::sizing::search::{Boundary, Finding, Phase};
use groundhog_reports::adjustment_lines;

/// A peak that grows by less than this amount, in its own unit, in a longer run is noise.
const MIN_GROWTH: f64 = 10.0;

impl Analysis<'_> {
    /// Every warning that applies to the search.
    pub(super) fn warnings(&self, finding: &Finding) -> Vec<Warning> {
        let warnings = [
            ("adjusted", self.adjustment_warning(finding)),
            ("missed-traffic", self.missed_traffic_warning()),
            ("not-monotonic", self.monotonicity_warning(finding)),
            ("not-steady", self.growth_warning()),
            ("few-samples", self.few_samples_warning(finding).or_else(|| self.single_seed_warning())),
            ("never-counted", self.never_counted_warning()),
        ];
        warnings.into_iter().filter_map(|(kind, message)| Some(Warning { kind, message: message? })).collect()
    }

    /// Warns of settings that the plan generator adjusted without invalidating the answer, for example by
    /// lengthening the run. Uses the trial at the answer or, if there is no answer, the last adjusted trial.
    fn adjustment_warning(&self, finding: &Finding) -> Option<String> {
        let trial = match finding.decisive().boundary() {
            Some(boundary) => self.trials.iter().find(|trial| trial.value == boundary.good)?,
            None => self.trials.iter().rfind(|trial| !trial.adjustments.is_empty())?,
        };
        let lines = adjustment_lines(&trial.adjustments);
        let value = self.readable(trial.value);
        (!lines.is_empty())
            .then(|| format!("At {value}, settings were not applied as requested: {}.", lines.join("; ")))
    }

    /// Warns of a kind of fault that never affected the measured traffic. This applies only without
    /// requirements; with them, the answer is withheld instead.
    fn missed_traffic_warning(&self) -> Option<String> {
        if !self.checks.is_empty() {
            return None;
        }
        self.trials.iter().find_map(|trial| {
            let (kind, _) = trial.metrics.met_traffic.iter().find(|(_, touched)| !**touched)?;
            Some(format!(
                "At {}, no {} touched the measured traffic.",
                self.readable(trial.value),
                kind.replace('-', " ")
            ))
        })
    }

    /// Warns if the answer rests on a random trial with only one seed.
    fn single_seed_warning(&self) -> Option<String> {
        let fixed_seeds = self.experiment.sampling.fixed_seeds(self.experiment.decisive_phase());
        let rests_on_one_seed = !self.checks.is_empty() && fixed_seeds == Some(1) && self.search.is_random();
        rests_on_one_seed.then(|| {
            "The trials are random, and one seed does not show their spread. Leave out --seeds.".to_owned()
        })
    }

    /// Warns if the verdict changes more than once over the range.
    fn monotonicity_warning(&self, finding: &Finding) -> Option<String> {
        let boundaries = finding.searched.boundaries();
        // Between `clearly_bad` and the answer, noise decides the verdict, so reversals there need no
        // warning.
        if let Some((answer, clearly_bad)) = finding.decisive().boundary().zip(finding.clearly_bad) {
            let interval = answer.good.min(clearly_bad)..=answer.good.max(clearly_bad);
            let touches_interval =
                |boundary: &Boundary| interval.contains(&boundary.good) || interval.contains(&boundary.bad);
            if boundaries.iter().all(touches_interval) {
                return None;
            }
        }
        if boundaries.len() < 2 {
            return None;
        }
        let describe = |boundary: &Boundary| {
            format!("{} passes and {} fails", self.readable(boundary.good), self.readable(boundary.bad))
        };
        let changes: Vec<String> = boundaries.iter().map(describe).collect();
        Some(format!(
            "The result is not monotonic: {}. Narrow the range or raise --seeds.",
            changes.join("; ")
        ))
    }

    /// Warns if a peak grew in the longer confirmation of a value that had passed. In steady state, a longer
    /// run uses no more of a limit.
    fn growth_warning(&self) -> Option<String> {
        self.trials.iter().rev().find_map(|long| self.describe_growth(long))
    }

    /// Compares a lengthened trial with the shorter one of the same value, and describes the first peak that
    /// grew.
    fn describe_growth(&self, long: &Trial) -> Option<String> {
        let length_setting = long.length_settings.first()?;
        let is_short_counterpart =
            |trial: &&Trial| trial.phase == Phase::Search && trial.value == long.value && trial.passed();
        let short = self.trials.iter().find(is_short_counterpart)?;
        let relative_load_increase = long.metrics.messages / short.metrics.messages - 1.0;
        // Skip metrics whose growth predicts no failure.
        for (name, metric) in short.metrics.iter().filter(|(name, _)| bottleneck::can_bind(name, self.checks))
        {
            // The only level to compare is the backlog, which can grow too slowly to fail the longer trial.
            let (before, after) = match (metric, long.metrics.get(name)) {
                (Metric::Gauge(before), Some(Metric::Gauge(after))) => {
                    (before.most as f64, after.most as f64)
                }
                (Metric::Level(before), Some(Metric::Level(after))) if name == "backlog" && long.passed() => {
                    (before, after)
                }
                _ => continue,
            };
            // A peak counts as growing if it rises at least half as fast as the number of messages.
            let proportional_growth = before * relative_load_increase;
            if after - before >= MIN_GROWTH.max(proportional_growth / 2.0) {
                let [before, after] = [before, after].map(|peak| Unit::Number.format(Some(peak)));
                return Some(format!(
                    "The trials are too short to reach steady state: at {}, {name} grows from {before} to {after} in \
                     the longer run. Raise {}.",
                    self.readable(long.value),
                    length_setting.key
                ));
            }
        }
        None
    }

    /// Warns if the trial at the answer had no messages, or too few for a required percentile.
    fn few_samples_warning(&self, finding: &Finding) -> Option<String> {
        let verdicts = finding.decisive();
        let highest_tested = || verdicts.passed_by_value.keys().max().copied();
        let value = verdicts.boundary().map(|boundary| boundary.good).or_else(highest_tested)?;
        let metrics = &self.last_trial(value).metrics;
        let value = self.readable(value);
        if metrics.messages <= 0.0 {
            return Some(format!("No message was offered at {value}. Lengthen the load."));
        }
        let name = &self.checks.iter().find(|check| check.column.is_sparse(metrics))?.column.name;
        Some(format!(
            "At {value}, fewer than ten samples are above {name}. Lengthen the load or raise --seeds."
        ))
    }

    /// Warns of a required metric that no trial reported, which may be misspelled.
    fn never_counted_warning(&self) -> Option<String> {
        let mut names = self.checks.iter().map(|check| &check.column.name);
        let name = names.find(|name| self.trials.iter().all(|trial| trial.metrics.get(name).is_none()))?;
        Some(format!("No trial counted {name}, so it was taken as 0."))
    }
}
