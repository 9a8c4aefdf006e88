//! Judges a requirement for one seed or for several, and words the result as `run` prints it.

use super::column::{Aggregate, Column, Selector, Unit};
use super::metrics::Metrics;
use super::requirement::{Check, Requirement, Side};
use super::scope::ScopedTotal;
use groundhog_core::metrics::capacity::RECOVERY;
use groundhog_core::program::survey::Survey;
use groundhog_core::words::{count, counted};
use groundhog_reports::Totals;
use groundhog_reports::requirement::Standing;

const NEVER_COUNTED: &str = "never counted";

/// What some runs have shown about one requirement. It is displayed as `3.2 ms (30 messages)`.
#[derive(Clone, Debug)]
pub struct Judgement {
    pub standing: Standing,
    /// What is compared with the threshold. `None` if there was nothing to measure.
    pub value: Option<f64>,
    /// The value for people, without the name of its metric.
    pub observed: String,
    /// What the value covers, and what a reader must know to interpret it.
    pub notes: Vec<String>,
    /// Why it is not judged although the value meets it, as a clause with a remedy.
    doubt: Option<String>,
}

impl std::fmt::Display for Judgement {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(&self.observed)?;
        if !self.notes.is_empty() {
            write!(formatter, " ({})", self.notes.join("; "))?;
        }
        self.doubt.iter().try_for_each(|doubt| write!(formatter, ", but not judged: {doubt}"))
    }
}

/// Judges each requirement for one seed. An error says that the seed has no such metric, or not in that unit.
pub fn judge_seed(
    requirements: &[Requirement],
    metrics: &Metrics,
    find_doubt: impl Fn(&Check) -> Option<String>,
) -> Vec<Result<Judgement, String>> {
    let is_absent =
        |metric: &Selector| metrics.get(&metric.name).is_none() && metric.may_appear_later(&[metrics]);
    let judge = |requirement: &Requirement| match requirement.resolve(&[metrics]) {
        Ok(check) => Ok(Judgement::of(&check, metrics, 1).unless(|| find_doubt(&check))),
        Err(_) if is_absent(&requirement.metric) => Ok(Judgement::of_absent(requirement)),
        Err(why) => Err(why),
    };
    requirements.iter().map(judge).collect()
}

impl Judgement {
    /// Judges the combined metrics of a number of `seeds`.
    pub fn of(check: &Check, metrics: &Metrics, seeds: u64) -> Self {
        let column = &check.column;
        let value = check.value(metrics);
        let mut observed = check.describe_value(metrics);
        let mut notes = Vec::new();
        // A survey makes its own runs.
        if value.is_some() && !check.requirement.needs_survey() {
            let measurement = column.measurement(metrics);
            let mut covered = counted(metrics.messages_covered(measurement), "message");
            if let Some(period) = measurement.and_then(|measurement| measurement.period) {
                covered = format!("{covered} {}", period.phrase());
            }
            if seeds > 1 {
                covered = format!("{} seeds, {covered}", count(seeds));
                if column.aggregate == Aggregate::Mean {
                    observed = format!("mean {observed}");
                }
            }
            notes.push(covered);
        }
        if let Some(others @ 1..) = column.scope(metrics).map(|scope| scope.other_outcomes) {
            notes.push(format!("{} undelivered in other ways", count(others)));
        }
        if value.is_some() {
            notes.extend(remark(column, metrics).map(str::to_owned));
        }
        let standing = value.map_or(Standing::NotJudged, |_| met_if(check.holds(metrics)));
        Self { standing, value, observed, notes, doubt: None }.unless(|| check.untraced_doubt(metrics))
    }

    /// Withdraws a pass if there is a reason to doubt it. A miss stands.
    pub fn unless(self, find_doubt: impl FnOnce() -> Option<String>) -> Self {
        if self.standing == Standing::Met
            && let Some(doubt) = find_doubt()
        {
            return Self { standing: Standing::NotJudged, doubt: Some(doubt), ..self };
        }
        self
    }

    /// A number that grows as the value gets worse for `requirement`.
    pub fn badness(&self, requirement: &Requirement) -> Option<f64> {
        self.value.map(|value| match requirement.side() {
            Some(Side::Upper) => value,
            Some(Side::Lower) => -value,
            None => (value - requirement.threshold).abs(),
        })
    }

    /// For a seed without the fault or attack that a metric measures. A count is then zero, and a time has no samples.
    fn of_absent(requirement: &Requirement) -> Self {
        let notes = vec![NEVER_COUNTED.to_owned()];
        let (standing, value, observed) = if requirement.metric.unit == Some(Unit::Nanoseconds) {
            (Standing::NotJudged, None, "no samples")
        } else {
            (met_if(requirement.accepts(0.0)), Some(0.0), "0")
        };
        Self { standing, value, observed: observed.to_owned(), notes, doubt: None }
    }
}

const fn met_if(holds: bool) -> Standing {
    if holds { Standing::Met } else { Standing::Missed }
}

/// What a reader must know to interpret the value of a metric.
fn remark(column: &Column, metrics: &Metrics) -> Option<&'static str> {
    let is_costless = |id: &str| {
        metrics.effects.get(id).is_some_and(|(traced, _)| traced.undelivered() + traced.delayed == 0)
    };
    Some(match column.name.split_once('.') {
        _ if column.value(metrics).is_some_and(f64::is_infinite) => "some undelivered",
        _ if column.is_sparse(metrics) => "few samples above it",
        _ if column.measurement(metrics).is_none() => NEVER_COUNTED,
        _ if column.unit == Unit::PerSecond && column.measurement(metrics)?.completed.is_some() => {
            "a backlog that drained later does not count"
        }
        _ if column.simulated_share(metrics).is_some() => "the period outlasts the run",
        Some((Survey::METRIC, "packets" | "capacity")) if column.is_lower_bound(metrics) => {
            "the survey went no further; raise --survey-budget"
        }
        Some((Survey::METRIC, "time" | "packets")) if !column.is_lower_bound(metrics) => {
            "the program's limit can be up to 10 % higher"
        }
        _ if metrics.shares_nodes && column.is_lower_bound(metrics) => "senders share nodes",
        _ if column.is_lower_bound(metrics) => "its end was not seen",
        _ if column.name == RECOVERY => "restarts only; effect-of-KIND.recovery covers senders",
        Some((effect, RECOVERY)) if is_costless(effect) => {
            "no message is traced to that fault, so no sender was probed for it"
        }
        _ => return None,
    })
}

/// For each requirement of a list, the seed that misses it most or meets it least.
#[derive(Clone, Debug, Default)]
pub struct WorstSeeds(Vec<Option<(u64, Judgement)>>);

impl WorstSeeds {
    /// Adds one seed. Of equally bad seeds, the first is kept.
    pub fn add(&mut self, requirements: &[Requirement], seed: u64, totals: &Totals, scoped: &[ScopedTotal]) {
        if requirements.is_empty() {
            return;
        }
        self.0.resize(requirements.len(), None);
        let judgements = judge_seed(requirements, &Metrics::with_scoped(totals, scoped), |_| None);
        for ((requirement, judgement), worst) in requirements.iter().zip(judgements).zip(&mut self.0) {
            // Only all seeds together can show that a metric is unknown or has nothing to measure.
            let Ok(judgement @ Judgement { value: Some(_), .. }) = judgement else { continue };
            let badness = |judgement: &Judgement| (judgement.standing, judgement.badness(requirement));
            if worst.as_ref().is_none_or(|(_, worst)| badness(&judgement) > badness(worst)) {
                *worst = Some((seed, judgement));
            }
        }
    }

    /// The worst seed for the requirement with this index.
    pub fn get(&self, index: usize) -> Option<&(u64, Judgement)> {
        self.0.get(index)?.as_ref()
    }
}
