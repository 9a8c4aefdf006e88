//! Turns the trials of one search of `size` into the answer that the user reads: the value, what it assumes,
//! and how it was confirmed.

mod partial;
mod proof;
mod saturation;
mod warnings;

use super::confirmation::has_flat_traffic;
use super::experiment::{Experiment, Values, assignments};
use super::trials::{Estimate, SearchTrials, Trial, Verdict};
use super::{assumptions, bottleneck, objections};
use crate::input::steady_state::{Lengths, duration_for_shares_ms, has_script};
use crate::requirements::requirement::Check;
use crate::sizing::search::{Boundary, Finding, Phase, Support};
use groundhog_core::plan::cycles::Load;
use groundhog_core::plan::keys::TRAFFIC;
use groundhog_core::words::counted;
use partial::SoFar;
use serde::Serialize;

const UNBRACKETED: &str = "the range does not bracket the answer";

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
    /// It was interrupted or ran out of time, or a trial could not be run.
    Stopped,
}

impl Status {
    /// The status that the verdicts alone imply. An objection can still make it `Inconclusive`.
    fn before_objections(finding: Option<&Finding>, checks: &[Check]) -> Self {
        let Some(finding) = finding else { return Self::Stopped };
        let verdicts = finding.decisive();
        if checks.is_empty() {
            Self::Measured
        } else if verdicts.boundary().is_some() {
            Self::Bracketed
        } else if verdicts.passed_by_value.values().all(|passed| *passed) {
            Self::AllPass
        } else {
            Self::NonePass
        }
    }
}

/// Something to know before acting on an answer.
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
    /// What a stopped search had found.
    pub so_far: Option<SoFar>,
    /// The answer as one sentence.
    pub sentence: String,
    /// If the load was scaled: where the network gives way, and what helps.
    pub saturation: Option<String>,
    /// A description of the interval from the answer to `clearly_bad`.
    interval: Option<String>,
    /// The traffic and faults under which the answer holds.
    pub assumptions: Option<String>,
    /// What fails at the first bad value, and which limit is reached there.
    pub binding_limit: Option<String>,
    /// How the answer was confirmed.
    confirmation: Option<String>,
    /// How long the answer was proved for.
    pub proof: Option<String>,
    /// The profile and the error of its model, if the answer depends on the disk or the CPU.
    pub model: Option<String>,
    /// Changes to the trials that cast no doubt on the answer.
    pub notes: Vec<String>,
    pub warnings: Vec<Warning>,
    /// Why the answer is not proved.
    pub doubts: Vec<String>,
}

impl Answer {
    pub fn new(experiment: &Experiment<'_>, checks: &[Check], search: &SearchTrials) -> Self {
        let analysis = Analysis { experiment, checks, search, trials: &search.trials };
        let finding = search.finding.as_ref();
        let mut boundary = finding.and_then(|finding| finding.decisive().boundary());
        let mut status = Status::before_objections(finding, checks);
        let mut sentence = analysis.sentence(status, boundary);
        let so_far = analysis.so_far();
        if let Some(so_far) = so_far {
            sentence = analysis.partial_sentence(so_far);
        }
        let safe_so_far = so_far.and_then(SoFar::safe_boundary);
        let assumptions = analysis.assumptions(boundary.or(safe_so_far));
        let objection = match finding {
            Some(finding) if matches!(status, Status::Bracketed | Status::AllPass) => {
                objections::find(experiment, checks, search, finding)
            }
            _ => search.refusal.clone(),
        };
        if let Some(objection) = objection {
            status = Status::Inconclusive;
            boundary = None;
            sentence = format!("there is no answer: {objection}.");
        }
        // The sentence starts in lower case, so that it can follow `by_settings`, the values of `--by` for
        // this search.
        if search.by_settings.is_empty() {
            sentence[..1].make_ascii_uppercase();
        } else {
            sentence = format!("With {}, {sentence}", assignments(&search.by_settings));
        }
        if let Some(trial) = search.trials.first() {
            sentence += &crate::input::traffic_log::doubts(&trial.scenario);
        }
        let clearly_bad =
            if boundary.is_some() { finding.and_then(|finding| finding.clearly_bad) } else { None };
        let mut answer = Self {
            status,
            boundary,
            clearly_bad,
            so_far,
            sentence,
            saturation: boundary.and_then(|boundary| analysis.saturation(boundary)),
            interval: boundary.and_then(|boundary| analysis.interval(boundary, clearly_bad)),
            assumptions,
            binding_limit: analysis.binding_limit(status, boundary),
            confirmation: None,
            proof: None,
            model: analysis.model_error(boundary),
            notes: Vec::new(),
            warnings: Vec::new(),
            doubts: Vec::new(),
        };
        // An answer that is withheld has nothing to confirm or to warn about.
        let mut vouched = finding.filter(|_| status != Status::Inconclusive);
        if let Some((boundary, partial)) = safe_so_far.zip(search.partial_finding.as_ref()) {
            answer.interval = Some(analysis.partial_interval(boundary, partial));
            vouched = Some(partial);
        }
        if let Some(finding) = vouched {
            answer.confirmation = analysis.confirmation(boundary.or(safe_so_far));
            answer.proof = analysis.proof(&finding.decisive().answer_values());
            answer.notes = analysis.notes(finding);
            answer.warnings = analysis.warnings(finding);
            answer.doubts = analysis.doubts(finding);
        }
        if status == Status::Stopped
            && let Some(Estimate { value, gauge }) = &search.estimate
            // Later trials may have refuted it.
            && so_far.is_none_or(|so_far| so_far.may_be_answer(*value))
        {
            let value = analysis.readable(*value);
            answer.notes.push(format!("The gauge {gauge} suggests {value}. That is only an estimate."));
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
            ("long run", &self.proof),
            ("model", &self.model),
        ];
        let texts = texts.into_iter().filter_map(|(label, text)| Some((label, text.as_deref()?)));
        let notes = self.notes.iter().map(|note| ("note", note.as_str()));
        texts
            .chain(notes)
            .chain(self.warnings.iter().map(|warning| ("warning", warning.message.as_str())))
            .collect()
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
        self.search.last_trial(value).expect("every verdict comes from a trial")
    }

    /// A value of the varied key, with its unit.
    fn readable(&self, value: i64) -> String {
        self.experiment.varied.readable(value)
    }

    fn requirements(&self) -> String {
        Vec::from_iter(self.checks.iter().map(|check| check.requirement.text.as_str())).join(" and ")
    }

    fn sentence(&self, status: Status, boundary: Option<Boundary>) -> String {
        let key = self.experiment.varied.path();
        let required = self.requirements();
        // Values at which there was nothing to measure have no verdict.
        let verdicts = self.search.finding.as_ref().map(|finding| &finding.searched.passed_by_value);
        let (listed, values) = match &self.experiment.values {
            Values::Range { low, high } => {
                let [low, high] = self.search.searched_part([*low, *high]);
                let low = self.skipped_start().map_or(low, |(_, first_measured)| first_measured);
                ("", format!("from {} to {}", self.readable(low), self.readable(high)))
            }
            Values::List(values) => {
                let judged = values
                    .iter()
                    .filter(|value| verdicts.is_none_or(|verdicts| verdicts.contains_key(value)));
                (
                    "listed ",
                    format!("({})", Vec::from_iter(judged.map(|value| self.readable(*value))).join(", ")),
                )
            }
        };
        match (status, boundary) {
            (Status::Stopped, _) => "the search was stopped before it had an answer.".to_owned(),
            (Status::Measured, _) => format!("the table has the measurements for each {key}."),
            (_, Some(boundary)) => self.describe_boundary(boundary, listed),
            (Status::AllPass, _) => format!("every tested {key} {values} meets {required}: {UNBRACKETED}."),
            _ => format!("no tested {key} {values} {}.", self.why_none_passes(&required)),
        }
    }

    /// If the lowest value had nothing to measure: that value, and the lowest that the answer covers.
    fn skipped_start(&self) -> Option<(i64, i64)> {
        let lowest = self.trials.iter().min_by_key(|trial| trial.value)?;
        let finding = self.search.finding.as_ref()?;
        let judged = finding.searched.passed_by_value.keys().chain(finding.confirmed.passed_by_value.keys());
        let first_judged = *judged.min()?;
        (lowest.support(self.checks) == Support::None && lowest.value < first_judged)
            .then_some((lowest.value, first_judged))
    }

    /// The end of the sentence for a search in which no value passed.
    fn why_none_passes(&self, required: &str) -> String {
        let lost_share = |trial: &Trial| trial.ending.overflow.map_or(0.0, |overflow| overflow.lost_share);
        let fails_later = |trial: &&Trial| lost_share(trial) > 0.0 || trial.missing_headroom.is_some();
        let passing_so_far =
            self.trials.iter().filter(|trial| trial.meets_requirements()).filter(fails_later);
        if let Some(best) =
            passing_so_far.min_by(|left, right| lost_share(left).total_cmp(&lost_share(right)))
        {
            let symptoms = bottleneck::symptoms(best, self.checks).join(" and ");
            return format!("keeps meeting {required}: at {}, {symptoms}", self.readable(best.value));
        }
        if let Some(limit) = bottleneck::other_limit(self.experiment.varied.path(), self.checks, self.search)
        {
            return format!("meets {required}: another limit binds, {limit}");
        }
        let is_unproven = |trial: &Trial| {
            trial.verdict() == Verdict::Unsure && self.checks.iter().all(|check| check.holds(&trial.metrics))
        };
        if let Some(trial) = self.trials.iter().rfind(|trial| is_unproven(trial)) {
            return format!(
                "is proven to meet {required}: the runs are too short to tell, so {}",
                self.longer_load(trial)
            );
        }
        format!("meets {required}: {UNBRACKETED}")
    }

    /// The advice for a trial that had too few messages for a proof.
    fn longer_load(&self, trial: &Trial) -> String {
        if !has_flat_traffic(&trial.scenario) {
            return "lengthen the load".to_owned();
        }
        let load = Load::of(&trial.scenario);
        let for_shares_ms = duration_for_shares_ms(&load, self.checks).unwrap_or(0);
        let duration_ms = for_shares_ms.max(2 * Lengths::of(&load).duration_ms);
        format!("set {}={duration_ms}", TRAFFIC.duration_ms.path)
    }

    /// `listed` is a word for the values of a list, and ends with a space.
    fn describe_boundary(&self, Boundary { good, bad }: Boundary, listed: &str) -> String {
        let key = self.experiment.varied.path();
        let extreme = if good < bad { "highest" } else { "lowest" };
        let good = self.readable(good);
        format!(
            "the {extreme} {listed}{key} that meets {} is {good}; {}.",
            self.requirements(),
            self.describe_bad(bad)
        )
    }

    fn describe_bad(&self, value: i64) -> String {
        let outcome = if self.last_trial(value).verdict() == Verdict::Fail { "fails" } else { "may fail" };
        format!("{} {outcome}", self.readable(value))
    }

    /// `LOW to HIGH`, for two values in any order.
    fn range(&self, one: i64, other: i64) -> String {
        format!("{} to {}", self.readable(one.min(other)), self.readable(one.max(other)))
    }

    /// Describes the range in which noise decides the verdict. `None` for a list of values, or an exact
    /// answer.
    fn interval(&self, Boundary { good, bad }: Boundary, clearly_bad: Option<i64>) -> Option<String> {
        if let Some(saturation) = self.search.saturation {
            let [interval, value] = [self.range(good, bad), self.readable(saturation.value)];
            return Some(format!(
                "{interval}. The saturation is near {value}, and the answer keeps a margin from it."
            ));
        }
        let is_list = matches!(self.experiment.values, Values::List(_));
        let is_exact = clearly_bad == Some(bad) && !self.search.is_random();
        if is_list || is_exact {
            return None;
        }
        // The seeds of a harder value that passed count for the answer too.
        let is_evidence = |trial: &&Trial| {
            let is_in_margin = (good.min(bad)..=good.max(bad)).contains(&trial.value);
            is_in_margin && trial.passed() && self.experiment.is_decisive(trial.phase)
        };
        let most_seeds = self.trials.iter().filter(is_evidence).map(|trial| trial.seeds).max();
        let seeds = counted(most_seeds.unwrap_or_default(), "seed");
        let interval = match clearly_bad {
            Some(other) => self.range(good, other),
            None => format!("{} to the end of the range", self.readable(good)),
        };
        if !self.checks.iter().any(Check::is_worst_case) {
            return Some(format!(
                "{interval}. The answer is the safe end, which holds with 99% confidence over {seeds}."
            ));
        }
        // The answer for a worst-case requirement may keep a safety margin. That shows as a value between
        // `good` and `bad` that passed.
        let between = good.min(bad) + 1..good.max(bad);
        let has_margin = self.trials.iter().filter(is_evidence).any(|trial| between.contains(&trial.value));
        let margin = if has_margin { "keeps a margin from a value that " } else { "" };
        Some(format!(
            "{interval}. The answer is the safe end, which {margin}held in each of {seeds}. A rarer coincidence can still \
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
        // The warm-up of a stretched trial can hide the faults of a script.
        let measures_script = |other: &&Trial| {
            other.value == trial.value && has_script(&other.scenario) && !other.is_stretched()
        };
        let Trial { scenario, metrics, .. } = self.trials.iter().rfind(measures_script).unwrap_or(trial);
        assumptions::describe(scenario, metrics)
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
                let is_judged =
                    |trial: &Trial| self.skipped_start().is_none_or(|(_, first)| trial.value >= first);
                let failed = || self.trials.iter().filter(|trial| !trial.passed() && is_judged(trial));
                let ends =
                    [failed().min_by_key(|trial| trial.value), failed().max_by_key(|trial| trial.value)];
                let mut texts: Vec<String> = ends.into_iter().flatten().map(describe).collect();
                // If only one value was tested, both ends can have the same text.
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
            return Some(format!("with {seeds} of the same length"));
        }
        Some(format!("with {seeds} and {}", assignments(&trial.length_settings)))
    }
}
