//! Interprets the trials of one search: the answer, what it assumes, and the reasons to distrust it.

use super::experiment::{Experiment, Values, assignments};
use super::trials::{Series, Trial};
use super::{assumptions, bottleneck, objections};
use crate::support::sizing::column::Unit;
use crate::support::sizing::metrics::Metric;
use crate::support::sizing::requirement::Check;
use crate::support::sizing::search::{Boundary, Finding, Phase};
use groundhog_reports::{adjustment_lines, counted};
use serde::Serialize;

/// A peak that grows by less than this in a longer run is noise.
const MIN_GROWTH: f64 = 10.0;

/// How a search ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Status {
    Bracketed,
    AllPass,
    NonePass,
    /// Some values passed, but the answer is withheld because their trials do not test what was asked.
    Inconclusive,
    /// There was no requirement.
    Measured,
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
    /// The answer is the safe end of an interval in which noise decides. This is the other end.
    pub clearly_bad: Option<i64>,
    pub sentence: String,
    /// A description of that interval, if it is wider than the precision.
    interval: Option<String>,
    pub assumptions: Option<String>,
    /// What fails at the first bad value, and which limit is reached there.
    pub binding_limit: Option<String>,
    /// How the answer was confirmed.
    confirmation: Option<String>,
    pub warnings: Vec<Warning>,
}

impl Answer {
    pub fn new(experiment: &Experiment<'_>, checks: &[Check], series: &Series) -> Self {
        let analysis = Analysis { experiment, checks, series, trials: &series.trials };
        let finding = series.finding.as_ref();
        let verdicts = finding.map(Finding::decisive);
        let mut boundary = verdicts.and_then(|verdicts| verdicts.boundary());
        let mut status = match verdicts {
            None => Status::Stopped,
            Some(_) if checks.is_empty() => Status::Measured,
            Some(_) if boundary.is_some() => Status::Bracketed,
            Some(verdicts) if verdicts.0.values().all(|passed| *passed) => Status::AllPass,
            Some(_) => Status::NonePass,
        };
        let mut sentence = analysis.sentence(status, boundary);
        let assumptions = analysis.assumptions(boundary);
        if matches!(status, Status::Bracketed | Status::AllPass)
            && let Some(objection) = finding.and_then(|finding| objections::find(experiment, series, finding))
        {
            status = Status::Inconclusive;
            boundary = None;
            sentence = format!("there is no answer: {objection}.");
        }
        if series.case.is_empty() {
            sentence[..1].make_ascii_uppercase();
        } else {
            sentence = format!("With {}, {sentence}", assignments(&series.case));
        }
        let clearly_bad = boundary.and_then(|_| finding?.clearly_bad);
        let finding = finding.filter(|_| status != Status::Inconclusive);
        Self {
            status,
            boundary,
            clearly_bad,
            sentence,
            interval: boundary.and_then(|boundary| analysis.interval(boundary, clearly_bad)),
            assumptions,
            binding_limit: analysis.binding_limit(status, boundary),
            confirmation: finding.and_then(|_| analysis.confirmation(boundary)),
            warnings: finding.iter().flat_map(|finding| analysis.warnings(finding)).collect(),
        }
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

struct Analysis<'a> {
    experiment: &'a Experiment<'a>,
    checks: &'a [Check],
    series: &'a Series,
    trials: &'a [Trial],
}

impl Analysis<'_> {
    /// The most thorough trial of a value.
    fn last_trial(&self, value: i64) -> &Trial {
        self.trials.iter().rfind(|trial| trial.value == value).expect("every verdict comes from a trial")
    }

    fn format(&self, value: i64) -> String {
        self.experiment.varied.readable(value)
    }

    fn sentence(&self, status: Status, boundary: Option<Boundary>) -> String {
        let key = self.experiment.varied.path();
        let required: Vec<&str> = self.checks.iter().map(|check| check.requirement.text.as_str()).collect();
        let required = required.join(" and ");
        let (adjective, values) = match &self.experiment.values {
            Values::Range { low, high } => {
                ("", format!("from {} to {}", self.format(*low), self.format(*high)))
            }
            Values::List(values) => {
                let values: Vec<String> = values.iter().map(|value| self.format(*value)).collect();
                ("listed ", format!("({})", values.join(", ")))
            }
        };
        const UNBRACKETED: &str = "the range does not bracket the answer";
        match (status, boundary) {
            (Status::Stopped, _) => "the search was stopped before it had an answer.".to_owned(),
            (Status::Measured, _) => format!("the table has the measurements for each {key}."),
            (_, Some(Boundary { good, bad })) => {
                let extreme = if good < bad { "highest" } else { "lowest" };
                let failed = self.series.trial(bad, false);
                let is_seen =
                    failed.fails_clearly() || self.checks.iter().any(|check| !check.holds(&failed.metrics));
                let verb = if is_seen && !self.last_trial(bad).passed() { "fails" } else { "may fail" };
                let [good, bad] = [good, bad].map(|value| self.format(value));
                format!("the {extreme} {adjective}{key} that meets {required} is {good}; {bad} {verb}.")
            }
            (Status::AllPass, _) => format!("every tested {key} {values} meets {required}: {UNBRACKETED}."),
            _ => format!("no tested {key} {values} meets {required}: {UNBRACKETED}."),
        }
    }

    fn interval(&self, Boundary { good, bad }: Boundary, clearly_bad: Option<i64>) -> Option<String> {
        let is_list = matches!(self.experiment.values, Values::List(_));
        if is_list || clearly_bad == Some(bad) && !self.series.is_random() {
            return None;
        }
        let seeds = counted(self.series.trial(good, true).seeds, "seed");
        let interval = match clearly_bad {
            Some(other) => format!("{} to {}", self.format(good.min(other)), self.format(good.max(other))),
            None => format!("{} to the end of the range", self.format(good)),
        };
        if !self.checks.iter().any(Check::is_worst_case) {
            return Some(format!(
                "{interval}. The answer is the safe end, which holds with 99% confidence over {seeds}."
            ));
        }
        let between = good.min(bad) + 1..good.max(bad);
        let has_margin = self.trials.iter().any(|trial| trial.passed() && between.contains(&trial.value));
        let margin = if has_margin { " It keeps a margin from the last value that passed." } else { "" };
        Some(format!(
            "{interval}. The answer is the safe end, which held in each of {seeds}.{margin} A rarer coincidence can still \
             exceed it."
        ))
    }

    fn assumptions(&self, boundary: Option<Boundary>) -> Option<String> {
        if self.checks.is_empty() {
            return None;
        }
        let highest = || self.trials.iter().max_by_key(|trial| trial.value);
        let trial = boundary.map(|boundary| self.last_trial(boundary.good)).or_else(highest)?;
        assumptions::describe(trial)
    }

    fn binding_limit(&self, status: Status, boundary: Option<Boundary>) -> Option<String> {
        let describe =
            |trial: &Trial| bottleneck::describe(trial, &self.format(trial.value), self.checks, self.trials);
        match (status, boundary) {
            (_, Some(boundary)) => Some(describe(self.series.trial(boundary.bad, false))),
            // The direction is unknown, and the two ends of the range can fail for different reasons.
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

    fn confirmation(&self, boundary: Option<Boundary>) -> Option<String> {
        let confirmed = self.trials.iter().filter(|trial| trial.phase == Phase::Confirm && trial.passed());
        let of_answer =
            confirmed.filter(|trial| boundary.is_none_or(|boundary| trial.value == boundary.good));
        let trial = of_answer.max_by_key(|trial| trial.seeds)?;
        let seeds = counted(trial.seeds, "seed");
        if trial.longer.is_empty() {
            return Some(format!("with {seeds} of the same length; steady state was not checked"));
        }
        Some(format!("with {seeds} and {}", assignments(&trial.longer)))
    }

    fn warnings(&self, finding: &Finding) -> Vec<Warning> {
        let warnings = [
            ("adjusted", self.adjusted(finding)),
            ("missed-traffic", self.missed_traffic()),
            ("not-monotonic", self.reversals(finding)),
            ("not-steady", self.growth()),
            ("few-samples", self.few_samples(finding).or_else(|| self.one_seed())),
            ("never-counted", self.never_counted()),
        ];
        warnings.into_iter().filter_map(|(kind, message)| Some(Warning { kind, message: message? })).collect()
    }

    /// Changed settings that do not invalidate the answer, such as a longer run.
    fn adjusted(&self, finding: &Finding) -> Option<String> {
        let trial = match finding.decisive().boundary() {
            Some(boundary) => self.trials.iter().find(|trial| trial.value == boundary.good)?,
            None => self.trials.iter().rfind(|trial| !trial.adjustments.is_empty())?,
        };
        let lines = adjustment_lines(&trial.adjustments);
        let value = self.format(trial.value);
        (!lines.is_empty())
            .then(|| format!("At {value}, settings were not applied as requested: {}.", lines.join("; ")))
    }

    /// A table without requirements has no answer to withhold.
    fn missed_traffic(&self) -> Option<String> {
        if !self.checks.is_empty() {
            return None;
        }
        self.trials.iter().find_map(|trial| {
            let (kind, _) = trial.metrics.met_traffic.iter().find(|(_, has_met)| !**has_met)?;
            Some(format!(
                "At {}, no {} touched the measured traffic.",
                self.format(trial.value),
                kind.replace('-', " ")
            ))
        })
    }

    fn one_seed(&self) -> Option<String> {
        let mut decisive = self.trials.iter().filter(|trial| self.experiment.is_decisive(trial.phase));
        let is_unchecked =
            !self.checks.is_empty() && decisive.any(|trial| trial.seeds == 1 && trial.randomness.is_random());
        is_unchecked.then(|| {
            "The trials are random, and one seed does not show their spread. Leave out --seeds.".to_owned()
        })
    }

    fn reversals(&self, finding: &Finding) -> Option<String> {
        let boundaries = finding.searched.boundaries();
        // Inside the interval, noise is expected to reverse verdicts.
        if let Some((answer, clearly_bad)) = finding.decisive().boundary().zip(finding.clearly_bad) {
            let interval = answer.good.min(clearly_bad)..=answer.good.max(clearly_bad);
            if boundaries.iter().all(|one| interval.contains(&one.good) || interval.contains(&one.bad)) {
                return None;
            }
        }
        if boundaries.len() < 2 {
            return None;
        }
        let describe =
            |one: &Boundary| format!("{} passes and {} fails", self.format(one.good), self.format(one.bad));
        let changes: Vec<String> = boundaries.iter().map(describe).collect();
        Some(format!(
            "The result is not monotonic: {}. Narrow the range or raise --seeds.",
            changes.join("; ")
        ))
    }

    /// In steady state, a longer run of a passing value uses no more of a limit.
    fn growth(&self) -> Option<String> {
        for long in self.trials.iter().rev() {
            let Some(duration) = long.longer.first() else { continue };
            let is_twin =
                |short: &&Trial| short.phase == Phase::Search && short.value == long.value && short.passed();
            let Some(short) = self.trials.iter().find(is_twin) else { continue };
            let added_load = long.metrics.messages / short.metrics.messages - 1.0;
            for (name, metric) in
                short.metrics.iter().filter(|(name, _)| bottleneck::can_bind(name, self.checks))
            {
                let (before, after) = match (metric, long.metrics.get(name)) {
                    (Metric::Gauge(before), Some(Metric::Gauge(after))) => {
                        (before.most as f64, after.most as f64)
                    }
                    (Metric::Level(before), Some(Metric::Level(after)))
                        if name == "backlog" && long.passed() =>
                    {
                        (before, after)
                    }
                    _ => continue,
                };
                if after - before >= MIN_GROWTH.max(before * added_load / 2.0) {
                    let [before, after] = [before, after].map(|peak| Unit::Number.format(Some(peak)));
                    return Some(format!(
                        "The trials are too short to reach steady state: at {}, {name} grows from {before} to {after} in \
                         the longer run. Raise {}.",
                        self.format(long.value),
                        duration.key
                    ));
                }
            }
        }
        None
    }

    fn few_samples(&self, finding: &Finding) -> Option<String> {
        let verdicts = finding.decisive();
        let value = verdicts.boundary().map(|one| one.good).or_else(|| verdicts.0.keys().max().copied())?;
        let metrics = &self.last_trial(value).metrics;
        let value = self.format(value);
        if metrics.messages <= 0.0 {
            return Some(format!("No message was offered at {value}. Lengthen the load."));
        }
        let name = &self.checks.iter().find(|check| check.column.is_sparse(metrics))?.column.name;
        Some(format!(
            "At {value}, fewer than ten samples are above {name}. Lengthen the load or raise --seeds."
        ))
    }

    fn never_counted(&self) -> Option<String> {
        let mut names = self.checks.iter().map(|check| &check.column.name);
        let name = names.find(|name| self.trials.iter().all(|trial| trial.metrics.get(name).is_none()))?;
        Some(format!("No trial counted {name}, so it was taken as 0."))
    }
}
