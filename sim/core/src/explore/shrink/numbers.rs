//! Ranks numbers by how easy they are to read, and proposes simpler ones. A field's default is simplest, and
//! after it come small and round numbers.

use crate::sorted::SharedSort;

/// Whether a field with this default, such as `count`, holds a number of repetitions. The shrinker knows
/// fields only by name and default, and assumes this of every field whose default is 1.
pub(super) const fn is_repetition_field(default: i128) -> bool {
    default == 1
}

/// The cost of each bit of a number's magnitude. For comparison, a significant decimal digit costs 1.
const COST_PER_BIT: u64 = 8;

/// How hard a number is to read. The default costs nothing. Other numbers are ranked by magnitude, then by
/// their significant digits.
pub(super) fn cost(value: i128, default: i128) -> u64 {
    if value == default {
        return 0;
    }
    let magnitude = value.unsigned_abs();
    let bits = u64::from(u128::BITS - magnitude.leading_zeros());
    let significant_digits = magnitude.to_string().trim_end_matches('0').len() as u64;
    let minus_sign = u64::from(value < 0);
    // The 1 makes even zero cost more than a nonzero default.
    1 + COST_PER_BIT * bits + significant_digits + minus_sign
}

/// Candidates that are simpler than `value`, simplest first.
pub(super) fn simpler_than(value: i128, default: i128) -> Vec<i128> {
    let magnitude = value.unsigned_abs().min(u128::from(u64::MAX)).cast_signed();
    let sign = if value < 0 { -1 } else { 1 };
    let mut candidates = vec![0, 1, 2, 3, default];
    let mut power_of_ten = 1;
    while power_of_ten <= magnitude {
        candidates.extend([1, 2, 5].map(|digit| sign * digit * power_of_ten));
        if power_of_ten * 100 > magnitude {
            // The value itself, rounded down and up to its first one or two digits.
            let rounded_down = magnitude / power_of_ten * power_of_ten;
            candidates.extend([sign * rounded_down, sign * (rounded_down + power_of_ten)]);
        }
        power_of_ten *= 10;
    }
    candidates.extend([sign * (magnitude / 2), sign * (magnitude - 1)]);
    let value_cost = cost(value, default);
    candidates.retain(|other| {
        let other_cost = cost(*other, default);
        other_cost < value_cost || (other_cost == value_cost && other.unsigned_abs() < value.unsigned_abs())
    });
    candidates.order_by_key(|other| (cost(*other, default), *other));
    candidates.dedup();
    candidates
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_is_simpler_than_the_default() {
        assert_eq!(simpler_than(0, 0), Vec::<i128>::new());
        assert_eq!(simpler_than(1_000, 1_000), Vec::<i128>::new());
    }

    #[test]
    fn a_count_can_be_lowered_by_one() {
        let default = 1;
        assert_eq!(simpler_than(2, default), [1, 0]);
        assert!(simpler_than(6, default).contains(&5));
    }

    #[test]
    fn the_default_comes_first_and_round_numbers_follow() {
        let simpler_values = simpler_than(48_213, 0);
        assert_eq!(simpler_values[0], 0);
        for expected in [50_000, 40_000, 48_000, 20_000, 10_000, 1] {
            assert!(simpler_values.contains(&expected), "{expected} is not among {simpler_values:?}");
        }
        assert!(simpler_than(-1_234, 0).contains(&-1_000));
    }

    #[test]
    fn no_candidate_costs_more_than_the_value() {
        for value in [3, 48_213, -1_234, 1_000_001, i128::from(u64::MAX)] {
            for other in simpler_than(value, 0) {
                assert!(cost(other, 0) <= cost(value, 0) && other != value, "{other} for {value}");
            }
        }
    }
}
