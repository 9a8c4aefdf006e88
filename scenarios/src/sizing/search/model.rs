//! Predicts from the measured values where a requirement starts to fail, so that the search needs fewer trials
//! than bisection.

/// How far a trial is from its tightest requirement, on a logarithmic scale.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Reading {
    /// The logarithm of the measured value over the threshold. It is positive if the requirement is missed.
    pub excess: f64,
    /// How far below 0 the excess must be for a confirmation to prove the requirement.
    pub noise: f64,
}

impl Reading {
    /// The reading of two requirements together.
    pub fn max(self, other: Self) -> Self {
        let excess = self.excess.max(other.excess);
        let with_noise = (self.excess + self.noise).max(other.excess + other.noise);
        Self { excess, noise: with_noise - excess }
    }
}

/// A value of the varied key, and a quantity whose root is sought.
pub type Point = (i64, f64);

/// Estimates where the quantity is 0, between `low` and `high`. It tries the line through the two points that
/// are nearest to 0, and then that through the points at `low` and `high`.
pub fn root_between(points: &[Point], low: i64, high: i64) -> Option<f64> {
    let is_inside = |root: &f64| (low as f64..=high as f64).contains(root);
    let mut nearest = points.to_vec();
    nearest.sort_by(|(_, left), (_, right)| left.abs().total_cmp(&right.abs()));
    let [first, second, ..] = nearest[..] else { return None };
    let point_at = |value| points.iter().copied().find(|(other, _)| *other == value);
    let through_ends = || Some(root_of_line(point_at(low)?, point_at(high)?)).filter(is_inside);
    Some(root_of_line(first, second)).filter(is_inside).or_else(through_ends)
}

/// The root of the line through two points. The scale of positive values is logarithmic, which makes a power
/// law a line. The result is not finite if the line is level.
pub fn root_of_line((left, at_left): Point, (right, at_right): Point) -> f64 {
    let fraction = at_left / (at_left - at_right);
    let [left, right] = [left, right].map(|value| value as f64);
    if left > 0.0 && right > 0.0 {
        left * (right / left).powf(fraction)
    } else {
        left + (right - left) * fraction
    }
}
