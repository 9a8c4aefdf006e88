//! Formats numbers, durations and names for display.

pub use groundhog_core::words::{count, counted};

use groundhog_core::plan::swarm::{Level, Levels};
use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

/// The number `scaled / 10^decimals`, displayed with thousands separators.
struct FixedPoint {
    scaled: u128,
    decimals: usize,
}

impl FixedPoint {
    fn without_trailing_zeros(mut self) -> Self {
        while self.decimals > 0 && self.scaled.is_multiple_of(10) {
            self.scaled /= 10;
            self.decimals -= 1;
        }
        self
    }
}

impl fmt::Display for FixedPoint {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { scaled, decimals } = *self;
        let scale = 10_u128.pow(decimals as u32);
        formatter.write_str(&count(u64::try_from(scaled / scale).unwrap_or(u64::MAX)))?;
        if decimals > 0 {
            write!(formatter, ".{:0decimals$}", scaled % scale)?;
        }
        Ok(())
    }
}

/// Formats a duration with three significant digits: `412 ns`, `8.21 us`, `48.2 s`.
pub fn duration(ns: u64) -> String {
    let (number, unit) = scaled_duration(ns);
    format!("{number} {unit}")
}

/// Chooses the unit of a duration, and rounds it to three significant digits in that unit.
fn scaled_duration(ns: u64) -> (FixedPoint, &'static str) {
    let (unit_ns, unit) = match ns {
        0..1_000 => return (FixedPoint { scaled: ns.into(), decimals: 0 }, "ns"),
        1_000..1_000_000 => (1_000, "us"),
        1_000_000..1_000_000_000 => (1_000_000, "ms"),
        _ => (1_000_000_000_u64, "s"),
    };
    let decimals = match ns / unit_ns {
        0..10 => 2_usize,
        10..100 => 1,
        _ => 0,
    };
    let scale = 10_u128.pow(decimals as u32);
    // Adding half of the divisor rounds to the nearest.
    let scaled = (u128::from(ns) * scale + u128::from(unit_ns / 2)) / u128::from(unit_ns);
    (FixedPoint { scaled, decimals }, unit)
}

/// Formats real time like [`duration`].
pub fn real(time: Duration) -> String {
    duration(u64::try_from(time.as_nanos()).unwrap_or(u64::MAX))
}

/// Formats a long simulated time with one decimal, rounded down: `3.2 years`, `17.5 hours`.
pub fn simulated(ms: u64) -> String {
    let units = [
        (31_557_600_000_u64, "years"), // 365.25 days
        (86_400_000, "days"),
        (3_600_000, "hours"),
        (60_000, "minutes"),
        (1_000, "seconds"),
    ];
    let (unit_ms, unit) = units.into_iter().find(|(unit_ms, _)| ms >= *unit_ms).unwrap_or((1_000, "seconds"));
    let tenths = u128::from(ms) * 10 / u128::from(unit_ms);
    format!("{} {unit}", FixedPoint { scaled: tenths, decimals: 1 })
}

/// Like [`duration`], without trailing zeros: `5 ms`, `1.5 s`.
pub(crate) fn round_duration(ns: u64) -> String {
    if ns == 0 {
        return "0 s".to_owned();
    }
    let (number, unit) = scaled_duration(ns);
    format!("{} {unit}", number.without_trailing_zeros())
}

/// Formats a measured value with three significant digits.
pub fn measurement(value: f64) -> String {
    significant(value, 3)
}

/// Formats a setting or an axis tick. Four significant digits distinguish the neighbouring values that a
/// capacity search tries.
pub(crate) fn decimal(value: f64) -> String {
    significant(value, 4)
}

/// Rounds to `digits` significant digits, but keeps every integer digit: `0.0125`, `5.55`, `90,050`.
fn significant(value: f64, digits: u8) -> String {
    const MAX_DECIMALS: f64 = 15.0;
    // The power of ten of the leading digit, such as -2 for 0.0125.
    let exponent = value.abs().log10().floor();
    let decimals = (f64::from(digits - 1) - exponent).clamp(0.0, MAX_DECIMALS) as usize;
    let scaled = (value.abs() * 10_f64.powi(decimals as i32)).round() as u128;
    let sign = if value < 0.0 && scaled > 0 { "-" } else { "" };
    format!("{sign}{}", FixedPoint { scaled, decimals }.without_trailing_zeros())
}

/// Formats a percentage with one decimal. Rounding never turns a partial share into `0.0 %` or `100.0 %`.
/// `part` may exceed `whole`. If `whole` is 0, the result is `0.0 %`.
pub(crate) fn percentage(part: u64, whole: u64) -> String {
    let part = u128::from(part);
    let whole = u128::from(whole);
    // Adding half of the divisor rounds to the nearest.
    let per_mille = match (part * 1_000 + whole / 2) / whole.max(1) {
        _ if part == 0 || whole == 0 => 0,
        rounded if part < whole => rounded.clamp(1, 999),
        rounded => rounded,
    };
    format!("{}.{} %", per_mille / 10, per_mille % 10)
}

/// Lists the fault kinds that swarm testing set to off or heavy in one seed. All others are light.
pub(crate) fn describe_swarm(levels: &Levels) -> String {
    let kinds_at = |wanted: Level| {
        let kinds = levels.iter().filter(|(_, level)| **level == wanted).map(|(kind, _)| kind.as_str());
        let kinds: Vec<&str> = kinds.collect();
        if kinds.is_empty() { "none".to_owned() } else { kinds.join(", ") }
    };
    format!("off: {}; heavy: {}", kinds_at(Level::Off), kinds_at(Level::Heavy))
}

/// Makes a scenario name safe for file names. Everything but ASCII letters, digits, dashes and underscores
/// becomes a dash.
pub fn file_stem(scenario: &str) -> String {
    let is_safe = |letter: char| letter.is_ascii_alphanumeric() || letter == '-' || letter == '_';
    scenario.chars().map(|letter| if is_safe(letter) { letter } else { '-' }).collect()
}

/// Adds `name` to `taken` and returns it, with a suffix if it was already taken.
pub(crate) fn reserve_unique_name(taken: &mut BTreeSet<String>, mut name: String) -> String {
    while !taken.insert(name.clone()) {
        name.push_str("-again");
    }
    name
}

/// Joins the first `max_shown` items and counts the rest.
pub fn first_of<T: ToString>(items: &[T], max_shown: usize) -> String {
    let shown = items.iter().take(max_shown).map(T::to_string).collect::<Vec<_>>().join(", ");
    match items.len().saturating_sub(max_shown) {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}

/// Bytes as lower-case hexadecimal digits.
pub fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_values_are_not_rounded_to_zero() {
        let cases = [(0.0, "0"), (0.001_234, "0.00123"), (10.0, "10"), (99.99, "100"), (90_050.0, "90,050")];
        for (value, text) in cases {
            assert_eq!(measurement(value), text);
        }
    }

    #[test]
    fn counts_have_thousands_separators() {
        for (number, text) in [(0, "0"), (999, "999"), (1_000, "1,000"), (1_234_567, "1,234,567")] {
            assert_eq!(count(number), text);
        }
    }

    #[test]
    fn durations_have_three_significant_digits() {
        let durations = [
            (0, "0 ns"),
            (999, "999 ns"),
            (1_000, "1.00 us"),
            (12_340, "12.3 us"),
            (123_456, "123 us"),
            (1_234_567, "1.23 ms"),
            (48_249_000_000, "48.2 s"),
            (3_600_000_000_000, "3,600 s"),
        ];
        for (ns, text) in durations {
            assert_eq!(duration(ns), text);
        }
    }

    #[test]
    fn simulated_times_have_one_decimal() {
        let long = [
            (0, "0.0 seconds"),
            (2_400_000, "40.0 minutes"),
            (5_400_000, "1.5 hours"),
            (101_000_000_000, "3.2 years"),
        ];
        for (ms, text) in long {
            assert_eq!(simulated(ms), text);
        }
    }

    #[test]
    fn round_durations_have_no_trailing_zeros() {
        let round = [
            (1, "1 ns"),
            (5_000, "5 us"),
            (200_000, "200 us"),
            (1_500_000_000, "1.5 s"),
            (10_000_000_000, "10 s"),
        ];
        for (ns, text) in round {
            assert_eq!(round_duration(ns), text);
        }
    }

    #[test]
    fn percentages_never_round_to_none_or_all() {
        assert_eq!(percentage(1, 1_000_000), "0.1 %");
        assert_eq!(percentage(0, 10), "0.0 %");
        assert_eq!(percentage(3, 4), "75.0 %");
        assert_eq!([percentage(1, 6), percentage(1, 3), percentage(2, 3)], ["16.7 %", "33.3 %", "66.7 %"]);
        assert_eq!(
            [percentage(9_999, 10_000), percentage(7, 7), percentage(8, 7)],
            ["99.9 %", "100.0 %", "114.3 %"]
        );
        assert_eq!(percentage(5, 0), "0.0 %");
    }

    #[test]
    fn decimals_have_four_significant_digits_and_every_integer_digit() {
        assert_eq!(
            [0.0, 0.0125, -5.55, 455.26, 90_050.0].map(decimal),
            ["0", "0.0125", "-5.55", "455.3", "90,050"]
        );
    }

    #[test]
    fn each_byte_has_two_hex_digits() {
        assert_eq!(hex(&[0, 255]), "00ff");
    }
}
