//! Numbers, and a seed's levels, as people read them. Integers all the way, so that a figure is the same on every machine.

pub use groundhog_sim::words::{count, counted};

use groundhog_sim::plan::swarm::{Level, Levels};
use std::collections::BTreeSet;
use std::time::Duration;

/// Three figures and a unit: `412 ns`, `8.21 us`, `1.23 ms`, `48.2 s`.
pub fn duration(ns: u64) -> String {
    let (unit_ns, unit) = match ns {
        0..1_000 => return format!("{ns} ns"),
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
    let scaled = (u128::from(ns) * scale + u128::from(unit_ns / 2)) / u128::from(unit_ns);
    let (whole, rest) = (scaled / scale, scaled % scale);
    let rest = if decimals == 0 { String::new() } else { format!(".{rest:0decimals$}") };
    format!("{}{rest} {unit}", count(u64::try_from(whole).unwrap_or(u64::MAX)))
}

/// A length of real time, in the same form.
pub fn real(time: Duration) -> String {
    duration(u64::try_from(time.as_nanos()).unwrap_or(u64::MAX))
}

/// A long simulated time with a decimal: `3.2 years`, `17.5 hours`.
pub fn simulated(ms: u64) -> String {
    let units = [
        (31_557_600_000_u64, "years"),
        (86_400_000, "days"),
        (3_600_000, "hours"),
        (60_000, "minutes"),
        (1_000, "seconds"),
    ];
    let (unit_ms, unit) = units.into_iter().find(|(unit_ms, _)| ms >= *unit_ms).unwrap_or((1_000, "seconds"));
    let tenths = u128::from(ms) * 10 / u128::from(unit_ms);
    format!("{}.{} {unit}", count(u64::try_from(tenths / 10).unwrap_or(u64::MAX)), tenths % 10)
}

/// The same without decimals that say nothing, for round numbers: `5 ms`, `1.5 s`.
pub(crate) fn round_duration(ns: u64) -> String {
    match duration(ns).split_once(' ') {
        _ if ns == 0 => "0 s".to_owned(),
        Some((number, unit)) if number.contains('.') => {
            format!("{} {unit}", number.trim_end_matches('0').trim_end_matches('.'))
        }
        _ => duration(ns),
    }
}

/// A number with four significant digits, or all of its integer digits: `0.0125`, `5.55`, `90,050`.
pub(crate) fn decimal(value: f64) -> String {
    let decimals = (3.0 - value.abs().log10().floor()).clamp(0.0, 9.0) as usize;
    let digits = format!("{:.decimals$}", value.abs());
    let (whole, fraction) = digits.split_once('.').unwrap_or((&digits, ""));
    let whole = whole.parse().map_or_else(|_| whole.to_owned(), count);
    let sign = if value < 0.0 { "-" } else { "" };
    match fraction.trim_end_matches('0') {
        "" => format!("{sign}{whole}"),
        fraction => format!("{sign}{whole}.{fraction}"),
    }
}

/// A share in tenths of a percent, rounded to the nearest: `12.3 %`, and `0.1 %` for anything that is not nothing, and
/// `99.9 %` for anything that is not all.
pub(crate) fn share(part: u64, whole: u64) -> String {
    let (part, whole) = (u128::from(part), u128::from(whole));
    let per_mille = match (part * 1_000 + whole / 2) / whole.max(1) {
        _ if part == 0 || whole == 0 => 0,
        rounded if part < whole => rounded.clamp(1, 999),
        rounded => rounded,
    };
    format!("{}.{} %", per_mille / 10, per_mille % 10)
}

/// What a seed had of each kind of fault: what is left out is light.
pub(crate) fn swarm_words(levels: &Levels) -> String {
    let of = |wanted: Level| {
        let kinds = levels.iter().filter(|(_, level)| **level == wanted).map(|(kind, _)| kind.as_str());
        let kinds: Vec<&str> = kinds.collect();
        if kinds.is_empty() { "none".to_owned() } else { kinds.join(", ") }
    };
    format!("off: {}; heavy: {}", of(Level::Off), of(Level::Heavy))
}

/// A scenario's name as part of a file's name: whatever is neither letter, digit, dash nor underscore becomes a dash.
pub fn file_stem(scenario: &str) -> String {
    let keep = |letter: char| letter.is_ascii_alphanumeric() || letter == '-' || letter == '_';
    scenario.chars().map(|letter| if keep(letter) { letter } else { '-' }).collect()
}

/// The name, or a longer one where it is taken; from now on that one is.
pub(crate) fn unused(taken: &mut BTreeSet<String>, mut name: String) -> String {
    while !taken.insert(name.clone()) {
        name.push_str("-again");
    }
    name
}

/// Bytes as lower-case hexadecimal digits.
pub fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_read_as_written_here() {
        for (number, text) in [(0, "0"), (999, "999"), (1_000, "1,000"), (1_234_567, "1,234,567")] {
            assert_eq!(count(number), text);
        }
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
        let long = [
            (0, "0.0 seconds"),
            (2_400_000, "40.0 minutes"),
            (5_400_000, "1.5 hours"),
            (101_000_000_000, "3.2 years"),
        ];
        for (ms, text) in long {
            assert_eq!(simulated(ms), text);
        }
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
        assert_eq!(share(1, 1_000_000), "0.1 %");
        assert_eq!(share(0, 10), "0.0 %");
        assert_eq!(share(3, 4), "75.0 %");
        assert_eq!([share(1, 6), share(1, 3), share(2, 3)], ["16.7 %", "33.3 %", "66.7 %"]);
        assert_eq!([share(9_999, 10_000), share(7, 7), share(8, 7)], ["99.9 %", "100.0 %", "114.3 %"]);
        assert_eq!(share(5, 0), "0.0 %");
        assert_eq!(
            [0.0, 0.0125, -5.55, 455.26, 90_050.0].map(decimal),
            ["0", "0.0125", "-5.55", "455.3", "90,050"]
        );
        assert_eq!(hex(&[0, 255]), "00ff");
    }
}
