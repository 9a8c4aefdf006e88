//! Requirement expressions, such as `p99<100ms` and `undelivered<=0.1%`.

use super::column::{Column, Selector, Unit};
use super::metrics::Metrics;
use std::cmp::Ordering::{self, Equal, Greater, Less};

/// Each operator with the orderings that satisfy it. Longer operators come first, because they are matched as prefixes.
const OPERATORS: [(&str, &[Ordering]); 6] = [
    ("<=", &[Less, Equal]),
    (">=", &[Greater, Equal]),
    ("==", &[Equal]),
    ("<", &[Less]),
    (">", &[Greater]),
    ("=", &[Equal]),
];

/// Each suffix of a threshold, with its unit and its size in that unit.
const SUFFIXES: [(&str, Unit, u64); 13] = [
    ("", Unit::Number, 1),
    ("%", Unit::Percent, 1),
    ("/s", Unit::PerSecond, 1),
    ("ns", Unit::Nanoseconds, 1),
    ("us", Unit::Nanoseconds, 1_000),
    ("ms", Unit::Nanoseconds, 1_000_000),
    ("s", Unit::Nanoseconds, 1_000_000_000),
    ("m", Unit::Nanoseconds, 60_000_000_000),
    ("h", Unit::Nanoseconds, 3_600_000_000_000),
    ("d", Unit::Nanoseconds, 86_400_000_000_000),
    ("KiB", Unit::Number, 1 << 10),
    ("MiB", Unit::Number, 1 << 20),
    ("GiB", Unit::Number, 1 << 30),
];

/// A comparison of a metric with a threshold.
#[derive(Clone, Debug)]
pub struct Requirement {
    /// The expression as it was written.
    pub text: String,
    pub threshold: f64,
    metric: Selector,
    accepted: &'static [Ordering],
}

impl Requirement {
    /// Parses `METRIC OPERATOR THRESHOLD`.
    pub fn parse(text: &str) -> Result<Self, String> {
        const EXPECTED: &str =
            "expected a metric, one of < <= == >= >, and a threshold, in quotes, such as 'p99<100ms'";
        let text = text.trim();
        let operator_at = text.find(['<', '>', '=', '!']).filter(|at| *at > 0).ok_or(EXPECTED)?;
        let (name, rest) = text.split_at(operator_at);
        let (operator, accepted) =
            OPERATORS.into_iter().find(|(operator, _)| rest.starts_with(operator)).ok_or(EXPECTED)?;
        let quantity = rest[operator.len()..].trim();
        let suffix = quantity.trim_start_matches(|c: char| c.is_ascii_digit() || c == '.');
        let digits = &quantity[..quantity.len() - suffix.len()];
        let number = digits.parse::<f64>().ok().filter(|number| number.is_finite());
        let number = number.ok_or_else(|| format!("expected a number from 0 after `{operator}`"))?;
        let Some((_, unit, size)) = SUFFIXES.into_iter().find(|(known, ..)| *known == suffix.trim()) else {
            let known = SUFFIXES.map(|(suffix, ..)| suffix)[1..].join(", ");
            return Err(format!("unknown unit `{}`: expected none or one of {known}", suffix.trim()));
        };
        // Zero is the same in every unit.
        let unit = (number > 0.0 || unit != Unit::Number).then_some(unit);
        let metric = Selector { name: name.trim().to_owned(), unit };
        Ok(Self { text: text.to_owned(), threshold: number * size as f64, metric, accepted })
    }

    /// Checks the metric's name and unit against what some runs measured.
    pub fn resolve(&self, samples: &[&Metrics]) -> Result<Check, String> {
        let column = self.metric.resolve(samples).map_err(|why| format!("'{}': {why}", self.text))?;
        Ok(Check { requirement: self.clone(), column })
    }

    fn accepts(&self, value: f64) -> bool {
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
    /// Whether the requirement is met. It is not if there was nothing to measure.
    pub fn holds(&self, metrics: &Metrics) -> bool {
        self.column.value(metrics).is_some_and(|value| self.requirement.accepts(value))
    }

    /// The measured value as a clause, such as `p99 is 120 ms`.
    pub fn observed(&self, metrics: &Metrics) -> String {
        let name = &self.column.name;
        match self.column.value(metrics) {
            None => format!("{name} has no samples"),
            Some(value) if value.is_infinite() => format!("{name} is infinite (undelivered messages)"),
            Some(_) => format!("{name} is {}", self.column.format(metrics)),
        }
    }

    /// Whether a longer run would change what the requirement means.
    pub fn depends_on_duration(&self) -> bool {
        self.column.is_total && self.requirement.threshold > 0.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn thresholds_are_scaled_and_compared() {
        for (text, accepted, rejected) in [
            ("p99<100ms", 99_999_999.0, 1e8),
            (" p99.9 <= 1.5 s ", 1.5e9, f64::INFINITY),
            ("undelivered<=0.1%", 100.0 / 1_000.0, 0.11),
            ("goodput>=50/s", 50.0, 49.9),
            ("refused==0", 0.0, 0.5),
            ("footprint.bytes>2KiB", 2_049.0, 2_048.0),
        ] {
            let requirement = Requirement::parse(text).expect("it is valid");
            assert!(requirement.accepts(accepted), "{text}");
            assert!(!requirement.accepts(rejected), "{text}");
        }
    }

    #[test]
    fn malformed_expressions_are_rejected() {
        for text in [
            "", "p99", "<1", "p99<", "p99<<1", "p99=<1", "a!=1", "a<-1", "a<NaN", "a<1.2.3", "a<1µs",
            "a<1,000",
        ] {
            assert!(Requirement::parse(text).is_err(), "{text}");
        }
    }
}
