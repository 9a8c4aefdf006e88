//! Draws requirements as horizontal lines.

use super::Line;
use super::theme::FAILED;
use crate::requirement::{Charted, RequirementResult};

/// The requirements on the quantity that one chart shows, each with its text and threshold.
pub(super) struct Thresholds<'a>(Vec<(&'a str, f64)>);

impl<'a> Thresholds<'a> {
    pub fn on(quantity: Charted, requirements: &'a [RequirementResult]) -> Self {
        let threshold = |requirement: &'a RequirementResult| match requirement.line {
            Some((charted, value)) if charted == quantity && value > 0.0 => {
                Some((requirement.text.as_str(), value))
            }
            _ => None,
        };
        Self(requirements.iter().filter_map(threshold).collect())
    }

    /// The values that the vertical axis must include.
    pub fn values(&self) -> impl Iterator<Item = u64> + Clone {
        self.0.iter().map(|(_, value)| value.ceil() as u64)
    }

    /// `coordinate` maps a threshold to the vertical axis.
    pub fn lines(&self, coordinate: impl Fn(f64) -> f64) -> impl Iterator<Item = Line> {
        self.0.iter().map(move |(text, value)| line(text, coordinate(*value)))
    }
}

/// Axes clamp coordinates, so the line runs from edge to edge.
pub(super) fn line(requirement: &str, y: f64) -> Line {
    Line::new(&format!("required: {requirement}"), FAILED, vec![(f64::MIN, y), (f64::MAX, y)])
}
