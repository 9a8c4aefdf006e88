//! Interprets the trials of one search: the answer, the binding limit, and the reasons to distrust the answer.

use super::experiment::{Experiment, Values, assignment};
use super::trials::{Series, Trial};
use crate::support::sizing::column::Unit;
use crate::support::sizing::metrics::Metric;
use crate::support::sizing::requirement::Check;
use crate::support::sizing::search::{Boundary, Finding, Phase};
use groundhog_reports::{count, counted};
use groundhog_sim::figures::LimitUse;
use serde::Serialize;

/// A confirmation that moves the answer by more than this, beyond the precision, shows that the trials are too short.
const MAX_SHIFT_PERCENT: u128 = 5;

/// A peak that grows by less than this in a longer run is noise.
const MIN_GROWTH: f64 = 10.0;

/// The share of the offered rate below which goodput is worth a mention.
const KEEPING_UP: f64 = 0.995;

/// Gauges that fill up in healthy runs and refuse nothing when they do.
const FULL_BY_DESIGN: [&str; 3] = ["seen-table", "busiest-store", "lease"];

/// How a search ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Status {
    Bracketed,
    AllPass,
    NonePass,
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
    pub sentence: String,
    /// What fails at the first bad value, and which limit is reached there.
    pub binding_limit: Option<String>,
    /// How the answer was confirmed.
    pub confirmation: Option<String>,
    pub warnings: Vec<Warning>,
}

impl Answer {
    pub fn new(experiment: &Experiment<'_>, checks: &[Check], series: &Series) -> Self {
        let analysis = Analysis { experiment, checks, trials: &series.trials };
        let verdicts = series.finding.as_ref().map(Finding::decisive);
        let boundary = verdicts.and_then(|verdicts| verdicts.boundary());
        let status = match verdicts {
            None => Status::Stopped,
            Some(_) if checks.is_empty() => Status::Measured,
            Some(_) if boundary.is_some() => Status::Bracketed,
            Some(verdicts) if verdicts.0.values().all(|passed| *passed) => Status::AllPass,
            Some(_) => Status::NonePass,
        };
        let mut sentence = analysis.sentence(status, boundary);
        match &series.case {
            Some(case) => sentence = format!("With {}, {sentence}", assignment(case)),
            None => sentence[..1].make_ascii_uppercase(),
        }
        let binding_limit = match (status, boundary) {
            (_, Some(boundary)) => Some(analysis.binding_limit(analysis.last_trial(boundary.bad))),
            // The direction is unknown, and the two ends of the range can fail for different reasons.
            (Status::NonePass, _) => {
                let failed = || series.trials.iter().filter(|trial| !trial.passed);
                let ends =
                    [failed().min_by_key(|trial| trial.value), failed().max_by_key(|trial| trial.value)];
                let mut texts: Vec<String> =
                    ends.into_iter().flatten().map(|trial| analysis.binding_limit(trial)).collect();
                texts.dedup();
                Some(texts.join(" "))
            }
            _ => None,
        };
        Self {
            status,
            boundary,
            sentence,
            binding_limit,
            confirmation: series.finding.as_ref().and_then(|_| analysis.confirmation()),
            warnings: series.finding.iter().flat_map(|finding| analysis.warnings(finding)).collect(),
        }
    }

    /// What follows the sentence, as labels and texts.
    pub fn details(&self) -> Vec<(&'static str, &str)> {
        let limit = self.binding_limit.iter().map(|text| ("binding limit", text.as_str()));
        let confirmation = self.confirmation.iter().map(|text| ("confirmed", text.as_str()));
        let warnings = self.warnings.iter().map(|warning| ("warning", warning.message.as_str()));
        limit.chain(confirmation).chain(warnings).collect()
    }
}

struct Analysis<'a> {
    experiment: &'a Experiment<'a>,
    checks: &'a [Check],
    trials: &'a [Trial],
}

impl Analysis<'_> {
    /// The most thorough trial of a value.
    fn last_trial(&self, value: i64) -> &Trial {
        self.trials.iter().rfind(|trial| trial.value == value).expect("every verdict comes from a trial")
    }

    fn format(&self, value: i64) -> String {
        self.experiment.varied.format(value)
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
                let [good, bad] = [good, bad].map(|value| self.format(value));
                format!("the {extreme} {adjective}{key} that meets {required} is {good}; {bad} fails.")
            }
            (Status::AllPass, _) => format!("every tested {key} {values} meets {required}: {UNBRACKETED}."),
            _ => format!("no tested {key} {values} meets {required}: {UNBRACKETED}."),
        }
    }

    fn binding_limit(&self, trial: &Trial) -> String {
        let metrics = &trial.metrics;
        let missed = self.checks.iter().filter(|check| !check.holds(metrics));
        let mut symptoms: Vec<String> = missed.map(|check| check.observed(metrics)).collect();
        symptoms.extend(trial.violated.map(|invariant| format!("{invariant} is violated")));
        let mut text = format!("At {}, {}.", self.format(trial.value), symptoms.join(" and "));

        let full = self.full_limits(trial);
        if full.is_empty() {
            text += " No table or quota is exhausted.";
        } else {
            text += &format!(" Full: {}.", full.join(", "));
        }
        let reasons = metrics.iter().filter_map(|(name, metric)| match metric {
            Metric::Count { count, .. } if count > 0.0 => {
                Some((name.strip_prefix("refused-messages.")?, count))
            }
            _ => None,
        });
        if let Some((reason, _)) = reasons.max_by(|one, other| one.1.total_cmp(&other.1)) {
            text += &format!(" Most refusals: {reason}.");
        }
        let rates = (metrics.get("offered"), metrics.get("goodput"));
        if let (Some(Metric::Rate(offered)), Some(Metric::Rate(goodput))) = rates
            && full.is_empty()
            && goodput < offered * KEEPING_UP
        {
            let [offered, goodput] = [offered, goodput].map(|rate| Unit::PerSecond.format(Some(rate)));
            text += &format!(" Goodput is {goodput} of {offered} offered.");
        }
        text
    }

    /// The limits that a trial reaches. If some of them have room in a passing trial, only those explain the failure.
    fn full_limits(&self, trial: &Trial) -> Vec<String> {
        let is_full = |used: LimitUse| used.most >= used.limit.max(1);
        let has_room_when_passing = |name: &str| {
            let passing = self.trials.iter().filter(|trial| trial.passed);
            passing
                .flat_map(|trial| trial.metrics.gauges())
                .any(|(gauge, used)| gauge == name && !is_full(used))
        };
        let mut full = Vec::from_iter(trial.metrics.gauges());
        full.retain(|(name, used)| is_full(*used) && self.can_bind(name));
        if full.iter().any(|(name, _)| has_room_when_passing(name)) {
            full.retain(|(name, _)| has_room_when_passing(name));
        }
        full.iter()
            .map(|(name, used)| format!("{name} ({} of {})", count(used.most), count(used.limit)))
            .collect()
    }

    fn can_bind(&self, gauge: &str) -> bool {
        !FULL_BY_DESIGN.contains(&gauge) || self.checks.iter().any(|check| check.column.name == gauge)
    }

    fn confirmation(&self) -> Option<String> {
        let trial = self.trials.iter().rfind(|trial| trial.phase == Phase::Confirm)?;
        let seeds = counted(trial.seeds, "seed");
        if trial.longer.is_empty() {
            return Some(format!("with {seeds} of the same length; steady state was not checked"));
        }
        let longer: Vec<String> = trial.longer.iter().map(assignment).collect();
        Some(format!("with {seeds} and {}", longer.join(" and ")))
    }

    fn warnings(&self, finding: &Finding) -> Vec<Warning> {
        let warnings = [
            ("adjusted", self.adjusted(finding)),
            ("not-monotonic", self.reversals(finding)),
            ("not-steady", self.growth().or_else(|| self.shift(finding))),
            ("few-samples", self.few_samples(finding)),
            ("never-counted", self.never_counted()),
        ];
        warnings.into_iter().filter_map(|(kind, message)| Some(Warning { kind, message: message? })).collect()
    }

    /// A trial whose settings were cut or unused did not test the value that it is listed under.
    fn adjusted(&self, finding: &Finding) -> Option<String> {
        let answer = finding.decisive().boundary().map(|boundary| self.last_trial(boundary.good));
        let trial =
            answer.into_iter().chain(self.trials.iter().rev()).find(|trial| !trial.adjusted.is_empty())?;
        let value = self.format(trial.value);
        Some(format!("At {value}, settings were not applied as requested: {}.", trial.adjusted.join("; ")))
    }

    fn reversals(&self, finding: &Finding) -> Option<String> {
        let boundaries = finding.searched.boundaries();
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
                |short: &&Trial| short.phase == Phase::Search && short.value == long.value && short.passed;
            let Some(short) = self.trials.iter().find(is_twin) else { continue };
            let added_load = long.metrics.messages / short.metrics.messages - 1.0;
            for (name, metric) in short.metrics.iter().filter(|(name, _)| self.can_bind(name)) {
                let (before, after) = match (metric, long.metrics.get(name)) {
                    (Metric::Gauge(before), Some(Metric::Gauge(after))) => {
                        (before.most as f64, after.most as f64)
                    }
                    (Metric::Level(before), Some(Metric::Level(after)))
                        if name == "backlog" && long.passed =>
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

    fn shift(&self, finding: &Finding) -> Option<String> {
        let [before, after] =
            [&finding.searched, finding.decisive()].map(|verdicts| verdicts.boundary().map(|one| one.good));
        let allowed_percent = MAX_SHIFT_PERCENT + u128::from(self.experiment.options.precision_percent);
        let is_stable = match before.zip(after) {
            Some((before, after)) => {
                u128::from(before.abs_diff(after)) * 100
                    <= u128::from(before.unsigned_abs()) * allowed_percent
            }
            None => before == after,
        };
        if is_stable {
            return None;
        }
        let [before, after] =
            [before, after].map(|good| good.map_or("outside the range".to_owned(), |good| self.format(good)));
        Some(format!(
            "The trials are too short to reach steady state, or too noisy: the confirmation moved the answer from {before} \
             to {after}. Lengthen the load or raise --seeds."
        ))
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
