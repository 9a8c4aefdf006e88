//! Axes: ranges, ticks and labels.

use plotters::coord::ranged1d::{KeyPointHint, NoDefaultFormatting, Ranged, ValueFormatter};
use plotters::coord::types::RangedCoordf64;
use std::ops::Range;

/// A range of coordinates with labelled ticks.
#[derive(Clone, Debug)]
pub(super) struct Axis {
    pub from: f64,
    pub until: f64,
    pub labels: Vec<(f64, String)>,
}

impl Axis {
    /// From zero to at least `most`, with about `labels` evenly spaced labels. The axis ends on a label.
    pub(super) fn linear(most: u64, labels: usize, label: impl Fn(u64) -> String) -> Self {
        let wanted = most.div_ceil(labels.max(2) as u64 - 1).max(1);
        let step = round_numbers().find(|step| *step >= wanted).unwrap_or(wanted);
        let steps = most.max(1).div_ceil(step);
        let labels = (0..=steps).map(|count| (to_f64(count * step), label(count * step))).collect();
        Self { from: 0.0, until: to_f64(steps * step), labels }
    }

    /// The decimal logarithm, from a round number at or below `least` to one at or above `most`.
    pub(super) fn logarithmic(least: u64, most: u64, label: impl Fn(u64) -> String) -> Self {
        let from = round_numbers().take_while(|number| *number <= least).last().unwrap_or(1);
        let until = round_numbers().find(|number| *number >= most.max(from + 1)).unwrap_or(u64::MAX);
        let all = || round_numbers().filter(|number| (from..=until).contains(number));
        let is_few = all().count() <= 9;
        let labelled = all().filter(|number| is_few || number.to_string().starts_with('1'));
        let labels = labelled.map(|number| (log10(number), label(number))).collect();
        Self { from: log10(from), until: log10(until), labels }
    }

    /// A vertical axis without labels, on which row `n` from the top covers `n..n + 1`.
    pub(super) fn rows(rows: usize) -> Self {
        let separators = (0..=rows as u64).map(|row| (to_f64(row), String::new())).collect();
        Self { from: to_f64(rows as u64), until: 0.0, labels: separators }
    }
}

impl Ranged for Axis {
    type FormatOption = NoDefaultFormatting;
    type ValueType = f64;

    fn map(&self, value: &f64, (first, last): (i32, i32)) -> i32 {
        let share = ((value - self.from) / (self.until - self.from)).clamp(0.0, 1.0);
        first + (share * f64::from(last - first)).round() as i32
    }

    fn key_points<Hint: KeyPointHint>(&self, _: Hint) -> Vec<f64> {
        self.labels.iter().map(|(tick, _)| *tick).collect()
    }

    fn range(&self) -> Range<f64> {
        self.from..self.until
    }
}

impl ValueFormatter<f64> for Axis {
    fn format_ext(&self, value: &f64) -> String {
        let found = self.labels.iter().find(|(tick, _)| tick.total_cmp(value).is_eq());
        found.map(|(_, label)| label.clone()).unwrap_or_default()
    }
}

/// Maps measured values to coordinates: logarithmically if they are positive and far apart, otherwise linearly.
#[derive(Clone, Copy, Debug)]
pub(super) struct Scale {
    least: f64,
    most: f64,
    is_logarithmic: bool,
}

impl Scale {
    const LOGARITHMIC_FROM_RATIO: f64 = 30.0;

    /// Share of the range added at the ends, to keep markers off the edge.
    const PADDING: f64 = 0.04;

    /// A scale that covers the finite values.
    pub(super) fn covering(values: impl Iterator<Item = f64>) -> Self {
        let finite: Vec<f64> = values.filter(|value| value.is_finite()).collect();
        let least = finite.iter().copied().reduce(f64::min).unwrap_or(0.0);
        let most = finite.iter().copied().reduce(f64::max).unwrap_or(0.0);
        Self { least, most, is_logarithmic: least > 0.0 && most / least >= Self::LOGARITHMIC_FROM_RATIO }
    }

    /// Extends a linear scale down to zero.
    pub(super) fn including_zero(self) -> Self {
        if self.is_logarithmic { self } else { Self { least: self.least.min(0.0), ..self } }
    }

    pub(super) fn coordinate(self, value: f64) -> f64 {
        if self.is_logarithmic { value.log10() } else { value }
    }

    /// An axis with at most `labels` round ticks.
    pub(super) fn axis(self, labels: usize, label: impl Fn(f64) -> String) -> Axis {
        let least = self.coordinate(self.least);
        let most = self.coordinate(self.most);
        let span = if most > least { most - least } else { least.abs().max(1.0) };
        let from = least - span * Self::PADDING;
        let until = least + span * (1.0 + Self::PADDING);
        let ticks = if self.is_logarithmic {
            logarithmic_ticks(from..until, labels)
        } else {
            RangedCoordf64::from(from..until).key_points(labels)
        };
        let labels = ticks.into_iter().map(|tick| (self.coordinate(tick), label(tick))).collect();
        Axis { from, until, labels }
    }
}

/// At most `most` round values whose logarithms are in the range.
fn logarithmic_ticks(range: Range<f64>, most: usize) -> Vec<f64> {
    let multiples = |factors: &[f64]| -> Vec<f64> {
        let powers = range.start.floor() as i32..=range.end.ceil() as i32;
        let all = powers.flat_map(|power| factors.iter().map(move |factor| factor * 10_f64.powi(power)));
        all.filter(|tick| range.contains(&tick.log10())).collect()
    };
    for ticks in [multiples(&[1.0, 2.0, 5.0]), multiples(&[1.0, 3.0])] {
        if ticks.len() <= most {
            return ticks;
        }
    }
    let decades = multiples(&[1.0]);
    decades.iter().copied().step_by(decades.len().div_ceil(most).max(1)).collect()
}

/// 1, 2, 5, 10, 20, 50, ...
fn round_numbers() -> impl Iterator<Item = u64> {
    (0..19).flat_map(|power| [1, 2, 5].map(|factor| factor * 10_u64.pow(power)))
}

/// The decimal logarithm for placing a value on an axis.
pub(super) fn log10(value: u64) -> f64 {
    to_f64(value.max(1)).log10()
}

/// A count as a coordinate.
#[expect(clippy::cast_precision_loss, reason = "only used for drawing")]
pub(crate) fn to_f64(value: u64) -> f64 {
    value as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    fn logarithmic(least: u64, most: u64) -> Vec<String> {
        let axis = Axis::logarithmic(least, most, |number| number.to_string());
        axis.labels.into_iter().map(|(_, label)| label).collect()
    }

    #[test]
    fn a_logarithmic_axis_reaches_around_the_values_and_is_thinned_to_powers_of_ten() {
        assert_eq!(logarithmic(3, 40), ["2", "5", "10", "20", "50"]);
        assert_eq!(logarithmic(1, 1), ["1", "2"]);
        assert_eq!(logarithmic(0, 9), ["1", "2", "5", "10"]);
        assert_eq!(logarithmic(10, 10), ["10", "20"]);
        assert_eq!(logarithmic(2, 4_000), ["10", "100", "1000"]);
        assert_eq!(logarithmic(1, u64::MAX).len(), 19);
    }

    #[test]
    fn a_linear_axis_ends_on_a_label() {
        for most in [0, 1, 7, 99, 100, 101, 12_345] {
            let axis = Axis::linear(most, 6, |value| value.to_string());
            let last = axis.labels.last().expect("it has labels").0;
            assert!(last >= to_f64(most) && (last - axis.until).abs() < 0.1, "{most}: {axis:?}");
            assert!((2..=7).contains(&axis.labels.len()), "{most}: {axis:?}");
        }
    }
}
