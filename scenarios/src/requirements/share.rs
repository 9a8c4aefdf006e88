//! Restates a percentile, or a limit on the share of lost messages, as the share of the messages that may fail.

use super::column::Unit;
use super::metrics::Metrics;
use super::requirement::{Check, Side};
use groundhog_core::outcome::account::Period;

/// A message *fails* if it is later than a percentile's threshold, or if a limit on losses counts it.
#[derive(Clone, Copy, Debug)]
pub struct FailingShare {
    pub allowed_percent: f64,
    pub observed_percent: f64,
    /// The messages that the metric covers, in all seeds together.
    pub messages: u64,
}

impl Check {
    /// `None` unless it allows some of the messages to fail. Without messages, none has failed.
    pub fn failing_share(&self, metrics: &Metrics) -> Option<FailingShare> {
        let measurement = self.column.measurement(metrics);
        let side = self.requirement.side()?;
        if let Some(allowed_percent) = self.column.percent_above.filter(|_| side == Side::Upper) {
            let is_in_time = |ns| self.requirement.accepts(ns);
            let lateness = measurement.and_then(|percentile| metrics.lateness(percentile, is_in_time));
            let observed_percent = lateness.map_or(0.0, |lateness| lateness.percent);
            let messages = metrics.messages_covered(measurement);
            return Some(FailingShare { allowed_percent, observed_percent, messages });
        }
        let counts_deliveries = self.column.name.starts_with("delivered");
        let is_loss_limit = self.limits_losses() && counts_deliveries == (side == Side::Lower);
        if !is_loss_limit || self.column.unit != Unit::Percent || self.is_absolute() {
            return None;
        }
        let failing = |percent: f64| if counts_deliveries { 100.0 - percent } else { percent };
        // Without a scope, the value is that of the worst period, which may be a short one.
        let messages = match self.column.scoped {
            Some(_) => metrics.messages_covered(measurement),
            None => metrics.account.offered_in(Period::Measured),
        };
        Some(FailingShare {
            allowed_percent: failing(self.requirement.threshold),
            observed_percent: self.value(metrics).map_or(0.0, failing),
            messages,
        })
    }
}
