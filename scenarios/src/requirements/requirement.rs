//! The expressions of `--require`, such as `p99<100ms` and `undelivered{to=2}<=0.1%`.
//!
//! A [`Requirement`] is only parsed. Resolving its metric against the results of some runs gives a [`Check`],
//! which can be evaluated for any trial.

use super::column::{Aggregate, Column, NS_PER_MS, Selector, Unit};
use super::metrics::{BY_EXPERIMENT, Metrics};
use super::scope::ScopedMetric;
use groundhog_core::metrics::capacity::UTILISATION;
use groundhog_core::metrics::effects::experiment::ConfirmedKinds;
use groundhog_core::metrics::effects::summary::EFFECT_PREFIX;
use groundhog_core::metrics::gauge::FULL_BY_DESIGN;
use groundhog_core::outcome::measurements::TimeRange;
use groundhog_core::program::survey::direct::RequiredMemory;
use groundhog_core::quantity;
use groundhog_core::quantity::{Number, QuantityError};
use groundhog_sim::plan::Scenario;
use std::cmp::Ordering::{self, Equal, Greater, Less};

/// Each operator with the orderings that satisfy it. `=` is another spelling of `==`.
const OPERATORS: [(&str, &[Ordering]); 6] = [
    ("<=", &[Less, Equal]),
    (">=", &[Greater, Equal]),
    ("==", &[Equal]),
    ("<", &[Less]),
    (">", &[Greater]),
    ("=", &[Equal]),
];

/// `!` is included so that `a!=1` is rejected, instead of being read as the metric `a!`.
const OPERATOR_CHARACTERS: [char; 4] = ['<', '>', '=', '!'];

/// The decimals of a nanosecond, in milliseconds.
const NS_DECIMALS: usize = 6;

/// The unit that a threshold's suffix selects, and the size of the suffix in that unit. For example, `ms`
/// gives nanoseconds and 1,000,000.
fn threshold_unit(metric: &str, suffix: &str) -> Option<(Unit, i128)> {
    // `K` is 1,024 for a metric in bytes and 1,000 otherwise.
    let preferred = if metric.contains("bytes") { quantity::Unit::Bytes(1) } else { quantity::Unit::Count };
    // Fall back to the suffixes of bytes, so that one such as `KiB` is accepted for any metric.
    let multiplier =
        |suffix| preferred.suffix_size(suffix).or_else(|_| quantity::Unit::Bytes(1).suffix_size(suffix)).ok();
    match suffix {
        "" => Some((Unit::Number, 1)),
        "%" => Some((Unit::Percent, 1)),
        _ if let Some(multiple) = suffix.strip_suffix("/s") => Some((Unit::PerSecond, multiplier(multiple)?)),
        _ if let Ok(ns) = quantity::Unit::Time(1).suffix_size(suffix) => Some((Unit::Nanoseconds, ns)),
        _ => Some((Unit::Number, multiplier(suffix)?)),
    }
}

/// Parses what follows `operator`. The unit is `None` for a bare zero, which is the same in every unit.
fn parse_threshold(metric: &str, operator: &str, written: &str) -> Result<(f64, Option<Unit>), String> {
    let no_number = || format!("expected a number from 0 after `{operator}`");
    // A time can have forms that are more than a number and a suffix.
    let in_ns = quantity::parse_duration(written).map(|time| format!("{}ns", time.as_nanos()));
    let (number, suffix) =
        Number::split(in_ns.as_deref().unwrap_or(written)).map_err(|cause| match cause {
            QuantityError::Comma => cause.to_string(),
            _ => no_number(),
        })?;
    let number = number.to_f64();
    let Some((unit, size)) = threshold_unit(&metric.to_ascii_lowercase(), suffix) else {
        return Err(format!(
            "unknown unit `{suffix}`: expected none, %, /s, a time such as ms, or a size such as MiB"
        ));
    };
    let threshold = number * size as f64;
    if threshold.is_sign_negative() || threshold.is_infinite() {
        return Err(no_number());
    }
    let has_unit = number > 0.0 || unit != Unit::Number;
    Ok((threshold, has_unit.then_some(unit)))
}

/// Whether a gauge is a table or quota whose exhaustion can explain a failure. One that is full by design can
/// do so only if a requirement names it.
pub fn can_bind(gauge: &str, checks: &[Check]) -> bool {
    !UTILISATION.contains(&gauge)
        && (!FULL_BY_DESIGN.contains(&gauge) || checks.iter().any(|check| check.column.name == gauge))
}

/// The side from which a requirement bounds its metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    Upper,
    Lower,
}

/// A comparison of a metric with a threshold.
#[derive(Clone, Debug)]
pub struct Requirement {
    /// The expression as it was written.
    pub text: String,
    /// In the metric's selected unit, with times in nanoseconds.
    pub threshold: f64,
    pub metric: Selector,
    /// Whether each seed must meet it, and not only all of them together.
    pub is_of_each_seed: bool,
    /// The orderings of a value relative to the threshold that meet the requirement.
    accepted: &'static [Ordering],
}

impl Requirement {
    pub fn needs_survey(&self) -> bool {
        self.metric.figure_id() == groundhog_core::program::survey::Survey::METRIC
    }

    /// If it requires a program to remember for some time or through some packets: the least that meets it.
    pub fn required_memory(&self) -> Option<RequiredMemory> {
        let is_packets = matches!(self.metric.unit, None | Some(Unit::Number));
        let least =
            if self.accepted.contains(&Equal) { self.threshold.ceil() } else { self.threshold.floor() + 1.0 };
        match self.metric.name.to_ascii_lowercase().trim_end_matches("[0]") {
            _ if self.side() == Some(Side::Upper) => None,
            "remembers.time" if !is_packets => Some(RequiredMemory::TimeUs((least as u64).div_ceil(1_000))),
            "remembers.packets" if is_packets => Some(RequiredMemory::Packets(least as u64)),
            _ => None,
        }
    }

    /// Fails if one names a flow or a group that the scenario lacks.
    pub fn check_scopes(requirements: &[Self], scenario: &Scenario) -> Result<(), String> {
        requirements.iter().try_for_each(|Self { metric, text, .. }| {
            let Some(scoped) = &metric.scoped else { return Ok(()) };
            scoped.scope.check_names_in(scenario).map_err(|why| format!("'{text}': {why}"))
        })
    }

    /// The metrics that runs must measure from their messages to judge these requirements.
    pub fn scoped_metrics(requirements: &[Self]) -> Vec<ScopedMetric> {
        requirements.iter().filter_map(|requirement| requirement.metric.scoped.clone()).collect()
    }

    /// Whether it does not fit the metrics of these runs, and would not fit those of further seeds either.
    pub fn cannot_resolve(&self, runs: &[&Metrics]) -> bool {
        self.resolve(runs).is_err() && !self.metric.may_appear_later(runs)
    }

    pub fn names_recovery(&self) -> bool {
        self.metric.is_recovery()
    }

    /// The kinds of fault whose costs these requirements limit.
    pub fn kinds_to_confirm(requirements: &[Self]) -> ConfirmedKinds {
        let mut kinds = ConfirmedKinds::default();
        for requirement in requirements {
            kinds
                .required
                .extend(requirement.metric.figure_id().strip_prefix(EFFECT_PREFIX).map(str::to_owned));
        }
        kinds
    }

    /// Parses `METRIC OPERATOR THRESHOLD`.
    pub fn parse(text: &str) -> Result<Self, String> {
        const EXPECTED: &str =
            "expected a metric, one of < <= == >= >, and a threshold, in quotes, such as 'p99<100ms'";
        let text = text.trim();
        let scope_end = match text.find('{') {
            Some(start) => start + text[start..].find('}').ok_or("expected `}` at the end of the scope")?,
            None => 0,
        };
        let offset =
            text[scope_end..].find(OPERATOR_CHARACTERS).filter(|index| *index > 0).ok_or(EXPECTED)?;
        let (name, rest) = text.split_at(scope_end + offset);
        let written = rest.trim_start_matches(OPERATOR_CHARACTERS);
        let operator = &rest[..rest.len() - written.len()];
        let (_, accepted) = OPERATORS.into_iter().find(|(known, _)| *known == operator).ok_or(EXPECTED)?;
        let written = written.replace("/S", "/s");
        // The suffix is first read as it was written, because `M` is a million and `m` a minute.
        let (threshold, unit) = parse_threshold(name, operator, &written)
            .or_else(|error| parse_threshold(name, operator, &written.to_ascii_lowercase()).or(Err(error)))?;
        let metric = Selector::new(name.trim(), unit)?;
        Ok(Self { text: text.to_owned(), threshold, metric, is_of_each_seed: false, accepted })
    }

    /// Checks the metric's name and unit against what some runs measured.
    pub fn resolve(&self, samples: &[&Metrics]) -> Result<Check, String> {
        let column = self.metric.resolve(samples).map_err(|error| format!("'{}': {error}", self.text))?;
        Ok(Check { requirement: self.clone(), column })
    }

    /// Whether the threshold is an upper or a lower bound. `None` for an equality.
    pub fn side(&self) -> Option<Side> {
        // In `OPERATORS`, `Equal` comes first only for an equality.
        match self.accepted[0] {
            Less => Some(Side::Upper),
            Greater => Some(Side::Lower),
            Equal => None,
        }
    }

    pub fn accepts(&self, value: f64) -> bool {
        self.accepted.contains(&value.total_cmp(&self.threshold))
    }
}

/// A requirement on a metric that exists.
#[derive(Clone, Debug)]
pub struct Check {
    pub requirement: Requirement,
    pub column: Column,
}

impl Check {
    /// Stands for any requirement on the peak of a gauge, to choose the length of a run before there are metrics.
    pub fn on_peak(gauge: &str) -> Self {
        let requirement = Requirement::parse(&format!("{gauge}<=100%")).expect("a gauge's id is a name");
        let column = Column {
            name: gauge.to_owned(),
            label: format!("{gauge}%"),
            unit: Unit::Percent,
            is_total: false,
            aggregate: Aggregate::Peak,
            percent_above: None,
            scoped: None,
        };
        Self { requirement, column }
    }

    /// Whether the requirement is met. It is not if there was nothing to measure. A lower bound never meets an
    /// upper limit, and a range must meet the requirement at both ends.
    pub fn holds(&self, metrics: &Metrics) -> bool {
        let is_lower_bound = self.column.is_lower_bound(metrics)
            || self.by_experiment(metrics).is_some_and(|column| column.is_lower_bound(metrics));
        if is_lower_bound && self.requirement.side() != Some(Side::Lower) {
            return false;
        }
        self.range(metrics).is_some_and(|range| range.iter().all(|end| self.requirement.accepts(*end)))
    }

    /// The value that is compared with the threshold.
    pub fn value(&self, metrics: &Metrics) -> Option<f64> {
        let [bottom, top] = self.range(metrics)?;
        Some(if self.requirement.side() == Some(Side::Lower) { bottom } else { top })
    }

    /// An upper limit on the cost of a fault applies to the traced cost and to that of the experiment, so this is the
    /// range of the higher one.
    fn range(&self, metrics: &Metrics) -> Option<[f64; 2]> {
        let traced = self.column.range(metrics)?;
        let measured = self.by_experiment(metrics).and_then(|column| column.range(metrics));
        Some(measured.map_or(traced, |measured| [0, 1].map(|end| measured[end].max(traced[end]))))
    }

    /// The value of a column, or its range if that is wide or contains the threshold.
    fn format(&self, column: &Column, metrics: &Metrics) -> String {
        let Some([bottom, top]) = column.range(metrics) else { return column.format(metrics) };
        if bottom >= top && !column.is_lower_bound(metrics) {
            return self.format_value(column, top);
        }
        let is_wide =
            column.unit != Unit::Nanoseconds || TimeRange::between(bottom as u64, top as u64).is_wide();
        let [bottom_text, top_text] = [bottom, top].map(|end| self.format_value(column, end));
        match column.is_lower_bound(metrics) {
            true if is_wide => format!("over {bottom_text}"),
            false if is_wide || (bottom..=top).contains(&self.requirement.threshold) => {
                format!("between {bottom_text} and {top_text}")
            }
            _ => column.format(metrics),
        }
    }

    /// A time that would be rounded to the threshold gets the fewest digits that tell them apart.
    fn format_value(&self, column: &Column, value: f64) -> String {
        let threshold = self.requirement.threshold;
        let text = column.unit.format(Some(value));
        let looks_equal = value.total_cmp(&threshold).is_ne() && text == column.unit.format(Some(threshold));
        if looks_equal && column.unit == Unit::Nanoseconds {
            let with_decimals = |ns: f64, decimals: usize| format!("{:.decimals$} ms", ns / NS_PER_MS);
            let differ =
                |decimals: &usize| with_decimals(value, *decimals) != with_decimals(threshold, *decimals);
            with_decimals(value, (1..NS_DECIMALS).find(differ).unwrap_or(NS_DECIMALS))
        } else {
            text
        }
    }

    /// If it is an upper limit on a cost that a run without the fault has measured, that measurement.
    fn by_experiment(&self, metrics: &Metrics) -> Option<Column> {
        let is_upper_limit = match self.requirement.side() {
            Some(side) => side == Side::Upper,
            None => self.requirement.threshold <= 0.0,
        };
        let name = format!("{}{BY_EXPERIMENT}", self.column.name.trim_end_matches("[0]"));
        let column = Column { name, ..self.column.clone() };
        (is_upper_limit && column.measurement(metrics).is_some()).then_some(column)
    }

    /// If it limits a cost of a fault: the clause that says why it may be violated although it is met.
    pub fn untraced_doubt(&self, metrics: &Metrics) -> Option<String> {
        let (id, cost) = self.column.name.split_once('.').filter(|(id, _)| id.starts_with(EFFECT_PREFIX))?;
        let is_confirmed = metrics
            .effects
            .get(id)
            .and_then(|(_, removal)| *removal)
            .is_some_and(|removal| removal.is_complete());
        if self.by_experiment(metrics).is_some() && !is_confirmed && self.holds(metrics) {
            return Some(
                "the plan could not be run without that fault, so only the traced cost is known".to_owned(),
            );
        }
        let (column, outcome) = match cost.trim_end_matches("[0]") {
            "refused" | "lost" | "unsent" | "waiting" | "delayed" | "latency" if is_confirmed => {
                return None;
            }
            "refused" | "lost" | "unsent" | "waiting" | "recovery" => ("untraced", "never arrived"),
            "delayed" | "overtaken" | "latency" => ("untraced-late", "arrived late"),
            _ => return None,
        };
        let is_time = self.column.unit == Unit::Nanoseconds;
        let unit = if is_time { Unit::Number } else { self.column.unit };
        let untraced = Column { name: format!("{id}.{column}"), unit, ..self.column.clone() };
        let extra = untraced.value(metrics).filter(|extra| *extra > 0.0)?;
        let worst = if is_time { f64::INFINITY } else { self.column.value(metrics)? + extra };
        (self.holds(metrics) && !self.requirement.accepts(worst)).then(|| {
            let Column { name, .. } = &untraced;
            format!(
                "messages that met the fault {outcome} for no recorded cause ({name} is {})",
                untraced.format(metrics)
            )
        })
    }

    /// The measured value as a clause, such as `p99 is 120 ms`.
    pub fn describe_observed(&self, metrics: &Metrics) -> String {
        let name = &self.column.name;
        match self.column.value(metrics) {
            None if self.column.has_empty_scope(metrics) => format!("the scope of {name} holds no message"),
            None => format!("{name} has no samples"),
            Some(value) if value.is_infinite() => format!("{name} is infinite (undelivered messages)"),
            Some(_) if metrics.shares_nodes && self.column.is_lower_bound(metrics) => {
                format!("{name} is {}, but unknown because senders share nodes", self.column.format(metrics))
            }
            Some(_) => format!("{name} is {}", self.describe_value(metrics)),
        }
    }

    /// The measured value without the name of its metric, such as `120 ms`.
    pub fn describe_value(&self, metrics: &Metrics) -> String {
        match self.column.value(metrics) {
            None if self.column.has_empty_scope(metrics) => "the scope holds no message".to_owned(),
            None => "no samples".to_owned(),
            Some(traced)
                if let Some(column) = self.by_experiment(metrics)
                    && (column.value(metrics) > Some(traced) || column.is_lower_bound(metrics)) =>
            {
                let measured = self.format(&column, metrics);
                format!(
                    "{} as traced, but {measured} by a run without that fault",
                    self.format(&self.column, metrics)
                )
            }
            Some(_) => self.format(&self.column, metrics),
        }
    }

    /// Whether one bad seed can violate the requirement, so that an average over seeds cannot show that it
    /// holds.
    pub fn is_worst_case(&self) -> bool {
        self.is_of_each_seed() || self.is_absolute()
    }

    /// Whether seeds are judged one by one. Only shares, rates and percentiles can be pooled.
    pub const fn is_of_each_seed(&self) -> bool {
        self.requirement.is_of_each_seed || self.column.is_total
    }

    /// Whether one bad moment can violate the requirement, however long the run is.
    pub fn is_absolute(&self) -> bool {
        let threshold = self.requirement.threshold;
        match (self.column.aggregate, self.requirement.side()) {
            // No statistical confidence bound is available for a peak, for an equality, or for a lower bound
            // on a percentile.
            (Aggregate::Peak, _) | (_, None) | (Aggregate::Percentile, Some(Side::Lower)) => true,
            // Other bounds are worst cases if they tolerate nothing: at most 0, or at least 100 %.
            (_, Some(Side::Upper)) => threshold <= 0.0,
            (_, Some(Side::Lower)) => self.column.unit == Unit::Percent && threshold >= 100.0,
        }
    }

    /// Whether it limits a count of messages that did not arrive.
    pub fn limits_losses(&self) -> bool {
        const LOSS_METRICS: [&str; 8] = [
            "refused",
            "refused-messages",
            "undelivered",
            "delivered",
            "losses",
            "lost",
            "unsent",
            "waiting",
        ];
        LOSS_METRICS.contains(&self.column.name.split(['.', '{']).next().unwrap_or_default())
    }

    /// The percentage of all messages that may be refused or undelivered, if that is all that it limits.
    pub fn allowed_loss_percent(&self) -> Option<f64> {
        let threshold = self.requirement.threshold;
        match (self.column.name.as_str(), self.column.unit, self.requirement.side()) {
            ("refused" | "undelivered", _, None | Some(Side::Upper)) if threshold <= 0.0 => Some(0.0),
            ("refused" | "undelivered", Unit::Percent, Some(Side::Upper)) => Some(threshold),
            ("delivered", Unit::Percent, Some(Side::Lower)) => Some((100.0 - threshold).max(0.0)),
            _ => None,
        }
    }

    /// Like [`Self::allowed_loss_percent`], and also the percentage that a percentile allows to be late.
    pub fn allowed_percent(&self) -> Option<f64> {
        match self.column.percent_above {
            _ if self.column.scoped.is_some() => None,
            Some(percent) if self.requirement.side() == Some(Side::Upper) => Some(percent),
            _ => self.allowed_loss_percent(),
        }
    }

    /// Whether the loss of less than one message in 100 can violate it.
    pub fn limits_rare_losses(&self) -> bool {
        let threshold = self.requirement.threshold;
        let allowed =
            if self.requirement.side() == Some(Side::Lower) { 100.0 - threshold } else { threshold };
        self.limits_losses() && (self.is_absolute() || (self.column.unit == Unit::Percent && allowed < 1.0))
    }

    /// The same requirement for a run that is `factor` times as long, in which a total may be that much higher.
    pub fn stretched(&self, factor: f64) -> Self {
        let mut check = self.clone();
        if self.depends_on_duration()
            && !self.column.has_fixed_period()
            && self.requirement.side() != Some(Side::Lower)
        {
            // The run can end in any phase of a cycle, so it may have the events of one more trial.
            check.requirement.threshold *= factor.ceil() + 1.0;
            check.requirement.accepted = &[Less, Equal];
        }
        check
    }

    /// Whether a longer run would change what the requirement means. A total grows with the run, so only a
    /// threshold of zero keeps its meaning. Random faults would move out of a fixed period.
    pub fn depends_on_duration(&self) -> bool {
        (self.column.is_total && self.requirement.threshold > 0.0) || self.column.has_fixed_period()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn thresholds_are_scaled_and_compared() {
        // Each case has an expression, a value that meets it and one that does not. Times are in nanoseconds.
        for (text, accepted, rejected) in [
            ("p99<100ms", 99_999_999.0, 1e8),
            (" p99.9 <= 1.5 s ", 1.5e9, f64::INFINITY),
            ("undelivered<=0.1%", 100.0 / 1_000.0, 0.11),
            ("recovery<1 min 30 s", 89e9, 9e10),
            ("goodput>=50/s", 50.0, 49.9),
            ("refused==0", 0.0, 0.5),
            ("refused==1_000", 1e3, 1.0),
            ("goodput==2k/s", 2e3, 2_048.0),
            ("footprint.bytes==2K", 2_048.0, 2e3),
            ("footprint.bytes>2KiB", 2_049.0, 2_048.0),
            ("FOOTPRINT.BYTES==2K", 2_048.0, 2e3),
            ("P99<100MS", 99_999_999.0, 1e8),
            ("goodput==2M/S", 2e6, 2_097_152.0),
        ] {
            let requirement = Requirement::parse(text).expect("it is valid");
            assert!(requirement.accepts(accepted), "{text}");
            assert!(!requirement.accepts(rejected), "{text}");
        }
    }

    #[test]
    fn the_error_for_an_unknown_operator_lists_the_known_ones() {
        for text in ["p99 =< 20ms", "goodput=>5/s", "refused<>0", "refused===0", "refused!=0"] {
            assert!(Requirement::parse(text).unwrap_err().contains("one of < <= == >= >"), "{text}");
        }
    }

    #[test]
    fn a_time_near_its_threshold_has_the_fewest_digits_that_differ() {
        let mut check =
            Check { requirement: Requirement::parse("p99<100ms").unwrap(), ..Check::on_peak("any") };
        check.column.unit = Unit::Nanoseconds;
        assert_eq!(check.format_value(&check.column, 100_383_524.0), "100.4 ms");
        assert_eq!(check.format_value(&check.column, 100_001_234.0), "100.001 ms");
    }

    #[test]
    fn malformed_expressions_are_rejected() {
        for text in [
            "",
            "p99",
            "<1",
            "p99<",
            "p99<<1",
            "p99=<1",
            "a!=1",
            "a<-1",
            "a<-1e-999",
            "a<NaN",
            "a<1.2.3",
            "a<1µ",
            "a<1,000",
        ] {
            assert!(Requirement::parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn fuzz_requirements() {
        crate::input::fuzz::check_text(
            &[
                "p99.9 < 1.5ms",
                "undelivered<=0.1%",
                "goodput>=2k/s",
                "bytes==0x10MiB",
                "max{from=7,at=1s..2.5s}<1s",
            ],
            |text| {
                let Ok(parsed) = Requirement::parse(text) else { return false };
                assert!(parsed.threshold.is_finite() && parsed.threshold.is_sign_positive());
                // The threshold itself meets the requirement exactly if the operator allows equality.
                assert_eq!(parsed.accepts(parsed.threshold), text.rsplit('}').next().unwrap().contains('='));
                true
            },
        );
    }
}
