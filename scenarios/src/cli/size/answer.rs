//! Interprets the trials of one search of `size`: the answer, what it assumes, and the reasons to distrust
//! it.
//!
//! A trial runs some seeds with one value of the varied key. The search's [`Finding`] maps each tested value
//! to whether it passed; its *decisive* verdicts are those of the confirmation, if there was one. A
//! [`Boundary`] is a passing (`good`) value next to a failing (`bad`) one, and its good value is the answer.
//! A [`Check`] is one requirement, resolved to a metric.
//!
//! The *confirmation* repeats trials after the search, with more seeds or a longer run. A trial's
//! `length_settings` are the settings that made it longer. A search's `by_settings` are its values of `--by`.

use super::experiment::{Experiment, Values, assignments};
use super::trials::{SearchTrials, Trial};
use super::{assumptions, bottleneck, objections};
use crate::support::sizing::column::Unit;
use crate::support::sizing::metrics::Metric;
use crate::support::sizing::requirement::Check;
use crate::support::sizing::search::{Boundary, Finding, Phase, Verdicts};
use groundhog_reports::{adjustment_lines, counted};
use serde::Serialize;

/// A peak that grows by less than this amount, in its own unit, in a longer run is noise.
const MIN_GROWTH: f64 = 10.0;

/// How a search ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Status {
    /// It found a passing value next to a failing one.
    Bracketed,
    /// Every tested value passed.
    AllPass,
    /// No tested value passed.
    NonePass,
    /// Some values passed, but the answer is withheld because their trials do not test what was asked.
    Inconclusive,
    /// There was no requirement.
    Measured,
    /// It was interrupted, or a trial could not be run.
    Stopped,
}

/// A reason to distrust an answer.
#[derive(Serialize)]
pub struct Warning {
    kind: &'static str,
    pub message: String,
}

/// The conclusion of one search.
pub struct Answer {
    pub status: Status,
    pub boundary: Option<Boundary>,
    /// The nearest value that fails beyond doubt. Between it and the answer, noise decides the verdict.
    pub clearly_bad: Option<i64>,
    /// The answer as one sentence.
    pub sentence: String,
    /// A description of the interval up to `clearly_bad`, if it is wider than the precision.
    interval: Option<String>,
    /// The traffic and faults under which the answer holds.
    pub assumptions: Option<String>,
    /// What fails at the first bad value, and which limit is reached there.
    pub binding_limit: Option<String>,
    /// How the answer was confirmed.
    confirmation: Option<String>,
    pub warnings: Vec<Warning>,
}

impl Answer {
    pub fn new(experiment: &Experiment<'_>, checks: &[Check], search: &SearchTrials) -> Self {
        let analysis = Analysis { experiment, checks, search, trials: &search.trials };
        let finding = search.finding.as_ref();
        let verdicts = finding.map(Finding::decisive);
        let mut boundary = verdicts.and_then(|verdicts| verdicts.boundary());
        let mut status = match verdicts {
            None => Status::Stopped,
            Some(_) if checks.is_empty() => Status::Measured,
            Some(_) if boundary.is_some() => Status::Bracketed,
            Some(Verdicts { passed_by_value }) if passed_by_value.values().all(|passed| *passed) => {
                Status::AllPass
            }
            Some(_) => Status::NonePass,
        };
        let mut sentence = analysis.sentence(status, boundary);
        let assumptions = analysis.assumptions(boundary);
        if matches!(status, Status::Bracketed | Status::AllPass)
            && let Some(objection) = finding.and_then(|finding| objections::find(experiment, search, finding))
        {
            status = Status::Inconclusive;
            boundary = None;
            sentence = format!("there is no answer: {objection}.");
        }
        // The sentence starts in lower case, so that it can follow the `--by` values.
        if search.by_settings.is_empty() {
            sentence[..1].make_ascii_uppercase();
        } else {
            sentence = format!("With {}, {sentence}", assignments(&search.by_settings));
        }
        let clearly_bad =
            if boundary.is_some() { finding.and_then(|finding| finding.clearly_bad) } else { None };
        let mut answer = Self {
            status,
            boundary,
            clearly_bad,
            sentence,
            interval: boundary.and_then(|boundary| analysis.interval(boundary, clearly_bad)),
            assumptions,
            binding_limit: analysis.binding_limit(status, boundary),
            confirmation: None,
            warnings: Vec::new(),
        };
        // A search that was stopped, or whose answer is withheld, has nothing to confirm or to warn about.
        if let Some(finding) = finding
            && status != Status::Inconclusive
        {
            answer.confirmation = analysis.confirmation(boundary);
            answer.warnings = analysis.warnings(finding);
        }
        answer
    }

    /// The details that are printed below the answer, as labels and texts.
    pub fn details(&self) -> Vec<(&'static str, &str)> {
        let texts = [
            ("interval", &self.interval),
            ("assumes", &self.assumptions),
            ("binding limit", &self.binding_limit),
            ("confirmed", &self.confirmation),
        ];
        let texts = texts.into_iter().filter_map(|(label, text)| Some((label, text.as_deref()?)));
        texts.chain(self.warnings.iter().map(|warning| ("warning", warning.message.as_str()))).collect()
    }
}

/// Writes the texts of an [`Answer`] from the trials of one search.
struct Analysis<'a> {
    experiment: &'a Experiment<'a>,
    checks: &'a [Check],
    search: &'a SearchTrials,
    trials: &'a [Trial],
}

impl Analysis<'_> {
    /// The most thorough trial of a value.
    fn last_trial(&self, value: i64) -> &Trial {
        self.trials.iter().rfind(|trial| trial.value == value).expect("every verdict comes from a trial")
    }

    /// A value of the varied key, with its unit.
    fn readable(&self, value: i64) -> String {
        self.experiment.varied.readable(value)
    }

    fn sentence(&self, status: Status, boundary: Option<Boundary>) -> String {
        let key = self.experiment.varied.path();
        let required: Vec<&str> = self.checks.iter().map(|check| check.requirement.text.as_str()).collect();
        let required = required.join(" and ");
        let (qualifier, values) = match &self.experiment.values {
            Values::Range { low, high } => {
                ("", format!("from {} to {}", self.readable(*low), self.readable(*high)))
            }
            Values::List(values) => {
                let values: Vec<String> = values.iter().map(|value| self.readable(*value)).collect();
                ("listed ", format!("({})", values.join(", ")))
            }
        };
        const UNBRACKETED: &str = "the range does not bracket the answer";
        match (status, boundary) {
            (Status::Stopped, _) => "the search was stopped before it had an answer.".to_owned(),
            (Status::Measured, _) => format!("the table has the measurements for each {key}."),
            (_, Some(Boundary { good, bad })) => {
                let extreme = if good < bad { "highest" } else { "lowest" };
                let failing_trial = self.search.failing_trial(bad);
                // A trial can fail although its measurements meet every requirement, because a confidence
                // bound does not. The value is then unproven, but was not seen to fail.
                let failure_was_observed = failing_trial.fails_clearly()
                    || self.checks.iter().any(|check| !check.holds(&failing_trial.metrics));
                // One value can have several trials. Write "fails" only if a failure was observed and the
                // value's last, most thorough trial did not pass.
                let is_certain = failure_was_observed && !self.last_trial(bad).passed();
                let bad_outcome = if is_certain { "fails" } else { "may fail" };
                let [good, bad] = [good, bad].map(|value| self.readable(value));
                format!(
                    "the {extreme} {qualifier}{key} that meets {required} is {good}; {bad} {bad_outcome}."
                )
            }
            (Status::AllPass, _) => format!("every tested {key} {values} meets {required}: {UNBRACKETED}."),
            _ => format!("no tested {key} {values} meets {required}: {UNBRACKETED}."),
        }
    }

    /// Describes the range in which noise decides the verdict. `None` for a list of values, or an exact
    /// answer.
    fn interval(&self, Boundary { good, bad }: Boundary, clearly_bad: Option<i64>) -> Option<String> {
        let is_list = matches!(self.experiment.values, Values::List(_));
        let is_exact = clearly_bad == Some(bad) && !self.search.is_random();
        if is_list || is_exact {
            return None;
        }
        let seeds = counted(self.search.passing_trial(good).seeds, "seed");
        let interval = match clearly_bad {
            Some(other) => {
                format!("{} to {}", self.readable(good.min(other)), self.readable(good.max(other)))
            }
            None => format!("{} to the end of the range", self.readable(good)),
        };
        if !self.checks.iter().any(Check::is_worst_case) {
            return Some(format!(
                "{interval}. The answer is the safe end, which holds with 99% confidence over {seeds}."
            ));
        }
        // A worst-case requirement, which one bad seed can violate, has no confidence bound. Its answer may
        // keep a safety margin instead. That shows as a value between `good` and `bad` that passed.
        let between = good.min(bad) + 1..good.max(bad);
        let has_margin = self.trials.iter().any(|trial| trial.passed() && between.contains(&trial.value));
        let margin = if has_margin { " It keeps a margin from the last value that passed." } else { "" };
        Some(format!(
            "{interval}. The answer is the safe end, which held in each of {seeds}.{margin} A rarer coincidence can still \
             exceed it."
        ))
    }

    /// The assumptions of the trial at the answer, or of the highest value if there is no answer.
    fn assumptions(&self, boundary: Option<Boundary>) -> Option<String> {
        if self.checks.is_empty() {
            return None;
        }
        let highest = || self.trials.iter().max_by_key(|trial| trial.value);
        let trial = boundary.map(|boundary| self.last_trial(boundary.good)).or_else(highest)?;
        assumptions::describe(trial)
    }

    /// Explains why the value beyond the answer fails, or why both ends of the range do if no value passes.
    fn binding_limit(&self, status: Status, boundary: Option<Boundary>) -> Option<String> {
        let describe = |trial: &Trial| {
            bottleneck::describe(trial, &self.readable(trial.value), self.checks, self.trials)
        };
        match (status, boundary) {
            (_, Some(boundary)) => Some(describe(self.search.failing_trial(boundary.bad))),
            // Without a passing value, it is unknown whether higher or lower values are better. The two ends
            // of the range can fail for different reasons, so describe both.
            (Status::NonePass, _) => {
                let failed = || self.trials.iter().filter(|trial| !trial.passed());
                let ends =
                    [failed().min_by_key(|trial| trial.value), failed().max_by_key(|trial| trial.value)];
                let mut texts: Vec<String> = ends.into_iter().flatten().map(describe).collect();
                texts.dedup();
                Some(texts.join(" "))
            }
            _ => None,
        }
    }

    /// Describes the confirmation trial that passed with the most seeds.
    fn confirmation(&self, boundary: Option<Boundary>) -> Option<String> {
        let confirmed = self.trials.iter().filter(|trial| trial.phase == Phase::Confirm && trial.passed());
        let of_answer =
            confirmed.filter(|trial| boundary.is_none_or(|boundary| trial.value == boundary.good));
        let trial = of_answer.max_by_key(|trial| trial.seeds)?;
        let seeds = counted(trial.seeds, "seed");
        if trial.length_settings.is_empty() {
            return Some(format!("with {seeds} of the same length; steady state was not checked"));
        }
        Some(format!("with {seeds} and {}", assignments(&trial.length_settings)))
    }

    fn warnings(&self, finding: &Finding) -> Vec<Warning> {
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

    /// Warns of settings that the plan generator changed without invalidating the answer, such as a longer
    /// run.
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
        let mut decisive = self.trials.iter().filter(|trial| self.experiment.is_decisive(trial.phase));
        let is_unchecked =
            !self.checks.is_empty() && decisive.any(|trial| trial.seeds == 1 && trial.randomness.is_random());
        is_unchecked.then(|| {
            "The trials are random, and one seed does not show their spread. Leave out --seeds.".to_owned()
        })
    }

    /// Warns if the verdict changes more than once over the range.
    fn monotonicity_warning(&self, finding: &Finding) -> Option<String> {
        let boundaries = finding.searched.boundaries();
        // Inside the interval, noise is expected to reverse verdicts.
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
        // Skip utilisations, and tables that are full by design unless a requirement names them. Their growth
        // does not predict a failure.
        for (name, metric) in short.metrics.iter().filter(|(name, _)| bottleneck::can_bind(name, self.checks))
        {
            // A gauge is the use of a limit, and `most` is its peak. A level is a size that has no limit. The
            // only level to compare is the backlog, which can grow too slowly to fail the longer trial.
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
        // A column is sparse if it is a percentile with too few samples above it.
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
