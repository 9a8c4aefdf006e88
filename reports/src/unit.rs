//! The units of metrics, and how their values are written.

use crate::format::{duration, measurement, round_duration, simulated};
use serde::Serialize;

/// Durations from an hour up are shown in hours or days.
const HOUR_NS: f64 = 3.6e12;

const NS_PER_MS: f64 = 1e6;

/// The unit of a measured value or a threshold.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Unit {
    /// A plain number.
    Number,
    /// A share from 0 to 100.
    Percent,
    /// A rate per simulated second.
    PerSecond,
    /// Simulated time.
    Nanoseconds,
}

impl Unit {
    /// Formats a value of this unit for people.
    pub fn format(self, value: Option<f64>) -> String {
        let Some(value) = value else { return "-".to_owned() };
        match self {
            _ if value.is_infinite() => "infinite".to_owned(),
            Self::Number => measurement(value),
            Self::Percent => format!("{}%", measurement(value)),
            Self::PerSecond => format!("{}/s", measurement(value)),
            Self::Nanoseconds if value >= HOUR_NS => simulated((value / NS_PER_MS) as u64),
            Self::Nanoseconds => duration(value as u64),
        }
    }

    /// Like [`Self::format`], with times written as on a chart.
    pub(crate) fn format_round(self, value: f64) -> String {
        match self {
            Self::Nanoseconds if !value.is_infinite() => round_duration(value.round() as u64),
            _ => self.format(Some(value)),
        }
    }
}
