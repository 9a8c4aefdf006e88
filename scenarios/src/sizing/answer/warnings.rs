//! Finds what a reader must know about an answer of `size`, and the reasons why it is printed but not proved.

use super::{Analysis, Warning};
use crate::input::steady_state::{Lengthening, cycle_after_script};
use crate::input::traffic_log;
use crate::sizing::experiment::assignments;
use crate::sizing::objections::fault_name;
use crate::sizing::relief::busy_resources;
use crate::sizing::search::{Boundary, Finding, Phase};
use crate::sizing::trials::Trial;
use groundhog_core::outcome::measurements::Resource;
use groundhog_reports::format::measurement;
use groundhog_reports::sections::adjusted::adjustment_lines;
use groundhog_sim::plan::Adjustment;

impl Analysis<'_> {
    /// What the trials have shown beside the answer, or have left untested.
    pub(super) fn warnings(&self, finding: &Finding) -> Vec<Warning> {
        let warnings = [
            ("adjusted", self.describe_adjustments(finding, /* harmless */ false)),
            ("missed-traffic", self.missed_traffic()),
            ("fewer-deliveries", if self.limits_undelivered() { None } else { self.shortfall(finding) }),
            ("not-steady", self.early_script_warning(finding)),
            ("few-samples", self.few_samples_warning(finding).or_else(|| self.single_seed_warning())),
            ("never-counted", self.never_counted_warning()),
        ];
        warnings.into_iter().filter_map(|(kind, message)| Some(Warning { kind, message: message? })).collect()
    }

    /// Why the answer may be wrong.
    pub(super) fn doubts(&self, finding: &Finding) -> Vec<String> {
        let is_log_doubtful =
            self.trials.first().is_some_and(|trial| traffic_log::is_doubtful(&trial.scenario));
        let doubts = [
            self.reversals(finding),
            self.untraced_cost(finding),
            is_log_doubtful.then(|| traffic_log::OBJECTION.to_owned()),
        ];
        doubts.into_iter().flatten().collect()
    }

    /// What was changed for the trials without casting doubt on the answer.
    pub(super) fn notes(&self, finding: &Finding) -> Vec<String> {
        let mut notes = Vec::from_iter(self.describe_adjustments(finding, /* harmless */ true));
        if let Some(narrowed) =
            self.search.narrowed.as_ref().filter(|narrowed| !narrowed.omits_only_zero_load)
        {
            let [low, high] = narrowed.ends.map(|value| self.readable(value));
            notes.push(format!("Only {low} to {high} was searched, because {}.", narrowed.reason));
        }
        if let Some((empty, first_judged)) = self.skipped_start() {
            let [empty, first_judged] = [empty, first_judged].map(|value| self.readable(value));
            notes.push(format!(
                "At {empty} there is nothing to measure, so only values from {first_judged} were judged."
            ));
        }
        if let Some(trial) = self.representative(finding, |trial| !trial.lengthening.cycles.is_empty()) {
            let Lengthening { settings, cycles } = &trial.lengthening;
            let value = self.readable(trial.value);
            notes.push(format!(
                "At {value}, the search used {} to cover {}.",
                assignments(settings),
                cycles.join(" and ")
            ));
        }
        if self.search.saturation.is_some_and(|saturation| saturation.omits_faults) {
            notes.push(
                "The saturation is that without faults and attacks. A search with --require has them."
                    .to_owned(),
            );
        }
        if self.limits_undelivered() {
            notes.extend(self.shortfall(finding));
        }
        notes
    }

    /// Whether the requirements bound the undelivered messages of the passing trials, so that those are no surprise.
    fn limits_undelivered(&self) -> bool {
        let only_refuses = |trial: &Trial| trial.metrics.undelivered_share <= trial.metrics.refused_share;
        self.checks.iter().any(|check| match check.column.name.as_str() {
            "refused" => self.trials.iter().filter(|trial| trial.passed()).all(only_refuses),
            name => {
                ["undelivered", "delivered", "losses"].contains(&name) || check.allowed_percent().is_some()
            }
        })
    }

    /// Compares the answer with the passing value that delivers most, if chance does not explain their difference.
    fn shortfall(&self, finding: &Finding) -> Option<String> {
        if self.checks.is_empty() {
            return None;
        }
        let missing = |trial: &Trial| trial.metrics.undelivered_share;
        let by_missing = |left: &&Trial, right: &&Trial| missing(left).total_cmp(&missing(right));
        let answers = finding.decisive().answer_values().into_iter();
        let answer = answers.map(|value| self.search.passing_trial(value)).max_by(by_missing)?;
        let others = self.trials.iter().filter(|trial| trial.passed() && trial.value != answer.value);
        let generous = others.min_by(by_missing)?;
        // Three standard deviations of a count of independent losses.
        let noise = 3.0 * (missing(generous) / (generous.metrics.messages * generous.seeds as f64)).sqrt();
        if missing(answer) <= missing(generous) + noise || generous.metrics.messages <= 0.0 {
            return None;
        }
        let [at_answer, at_best] = [answer, generous].map(|trial| measurement(100.0 * missing(trial)));
        let [answer, generous] = [answer, generous].map(|trial| self.readable(trial.value));
        Some(format!(
            "{answer} delivers fewer of its messages than {generous}: {at_answer}% are undelivered instead of {at_best}%."
        ))
    }

    /// States the error of the machine model, if the answer depends on it. The confidence does not cover that error.
    pub(super) fn model_error(&self, boundary: Option<Boundary>) -> Option<String> {
        let Boundary { good, bad } = boundary?;
        let failing = self.search.failing_trial(bad);
        // A run that has ended in its warm-up has measured no utilisation.
        let measured =
            if failing.metrics.measured_s <= 0.0 { self.search.passing_trial(good) } else { failing };
        let is_modelled = |(resource, _): &(Resource, u64)| *resource != Resource::Link;
        if !failing.is_bound_by_lanes() && !busy_resources(measured).iter().any(is_modelled) {
            return None;
        }
        Some(format!(
            "The answer holds for {}. Even with a calibrated profile, simulated throughput and p99 \
             can be off by a factor of two or more (docs/reference/calibration.md).",
            self.experiment.machine()
        ))
    }

    /// The last trial with a property, at the answer if there is one.
    fn representative(&self, finding: &Finding, has_property: impl Fn(&Trial) -> bool) -> Option<&Trial> {
        let boundary = finding.decisive().boundary();
        let is_at_answer = |trial: &Trial| boundary.is_none_or(|boundary| trial.value == boundary.good);
        self.trials.iter().rfind(|trial| is_at_answer(trial) && has_property(trial))
    }

    /// Describes either the harmless adjustments, or the others that did not invalidate the answer.
    fn describe_adjustments(&self, finding: &Finding, harmless: bool) -> Option<String> {
        let is_selected = |adjustment: &Adjustment| adjustment.harmless == harmless;
        let trial = self.representative(finding, |trial| trial.adjustments.iter().any(is_selected))?;
        let mut adjustments = trial.adjustments.clone();
        adjustments.retain(is_selected);
        let value = self.readable(trial.value);
        let change =
            if harmless { "adjusted without lightening the load" } else { "not applied as requested" };
        Some(format!("At {value}, settings were {change}: {}.", adjustment_lines(&adjustments).join("; ")))
    }

    /// Names a kind of fault that never affected the measured traffic. This applies only without
    /// requirements; with them, the answer is withheld instead.
    fn missed_traffic(&self) -> Option<String> {
        if !self.checks.is_empty() {
            return None;
        }
        self.trials.iter().find_map(|trial| {
            let (kind, _) = trial.metrics.met_traffic.iter().find(|(_, touched)| !**touched)?;
            Some(format!(
                "At {}, no {} touched the measured traffic.",
                self.readable(trial.value),
                fault_name(kind)
            ))
        })
    }

    /// Warns if a script strikes a fresh node, whose tables may have more room than later.
    fn early_script_warning(&self, finding: &Finding) -> Option<String> {
        let trial = self.representative(finding, |trial| trial.passed() && !trial.is_stretched())?;
        let (cycle, warmup_ms) = cycle_after_script(&trial.scenario, self.checks)?;
        Some(format!(
            "The script plays before {cycle} has settled, and may do more harm later. To test that, set \
             traffic.warmup_ms={warmup_ms} and move the script after the warm-up."
        ))
    }

    /// Warns if the answer rests on a random trial with only one seed.
    fn single_seed_warning(&self) -> Option<String> {
        let fixed_seeds = self.experiment.sampling.fixed_seeds(self.experiment.decisive_phase());
        let rests_on_one_seed = !self.checks.is_empty() && fixed_seeds == Some(1) && self.search.is_random();
        rests_on_one_seed.then(|| {
            format!(
                "The trials are random, and one seed does not show their spread. Raise {}.",
                self.seeds_option()
            )
        })
    }

    /// The option for the number of seeds that the answer rests on.
    fn seeds_option(&self) -> &'static str {
        if self.experiment.is_decisive(Phase::Confirm) { "--confirm-seeds" } else { "--seeds" }
    }

    /// Lists the changes of the verdict over the range, if there are several.
    fn reversals(&self, finding: &Finding) -> Option<String> {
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

    /// Warns if the trial at the answer had no messages, or too few for a required percentile.
    fn few_samples_warning(&self, finding: &Finding) -> Option<String> {
        let verdicts = finding.decisive();
        let highest_tested = || verdicts.passed_by_value.keys().max().copied();
        let value = verdicts.boundary().map(|boundary| boundary.good).or_else(highest_tested)?;
        let trial = self.last_trial(value);
        let value = self.readable(value);
        if trial.metrics.messages <= 0.0 {
            return Some(format!("No message was offered at {value}. Lengthen the load."));
        }
        if trial.metrics.has_ended_early {
            return None;
        }
        let name = &self.checks.iter().find(|check| check.column.is_sparse(&trial.metrics))?.column.name;
        Some(format!(
            "At {value}, fewer than ten samples are above {name}. Lengthen the load or raise {}.",
            self.seeds_option()
        ))
    }

    /// Warns of a required metric that no trial reported, which may be misspelled, or whose scope was empty.
    fn never_counted_warning(&self) -> Option<String> {
        let first_judged = self.skipped_start().map_or(i64::MIN, |(_, first_judged)| first_judged);
        for trial in self.trials.iter().filter(|trial| trial.value >= first_judged) {
            if let Some(check) = self.checks.iter().find(|check| check.column.has_empty_scope(&trial.metrics))
            {
                let observed = check.describe_observed(&trial.metrics);
                return Some(format!(
                    "At {}, {observed}, so the requirement is not met.",
                    self.readable(trial.value)
                ));
            }
        }
        let mut columns = self.checks.iter().map(|check| &check.column);
        let uncounted = columns
            .find(|column| self.trials.iter().all(|trial| column.measurement(&trial.metrics).is_none()))?;
        Some(format!("No trial counted {}, so it was taken as 0.", uncounted.name))
    }

    fn untraced_cost(&self, finding: &Finding) -> Option<String> {
        let doubt = |trial: &Trial| self.checks.iter().find_map(|check| check.untraced_doubt(&trial.metrics));
        let trial = self.representative(finding, |trial| doubt(trial).is_some())?;
        Some(format!("At {}, the cost may be higher: {}.", self.readable(trial.value), doubt(trial)?))
    }
}
