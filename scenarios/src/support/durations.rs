//! Parses durations given on the command line.

use super::quantity::{Number, Unit};
use jiff::SignedDuration;
use std::time::Duration;

/// The longest time limit, which also applies if none is set.
pub const YEAR: Duration = Duration::from_secs(31_536_000);

/// Parses a span of real time, such as a time limit. The unit is required.
pub fn parse_real_time(text: &str) -> Result<Duration, String> {
    let is_bare_number = Number::split(text).is_ok_and(|(_, suffix)| suffix.is_empty());
    match parse_duration(text) {
        Some(time) if !is_bare_number && !time.is_zero() && time <= YEAR => Ok(time),
        _ => Err("expected a time above 0 and up to 365d, with ms, s, m, h or d, such as 10m".to_owned()),
    }
}

/// Parses a simulated time, by default in seconds. Returns microseconds.
pub fn parse_simulated_us(text: &str) -> Result<u64, String> {
    // Retry with a unit appended, so that `1m30` means `1m30s`.
    let time = parse_duration(text).or_else(|| parse_duration(&format!("{text}s")));
    let time = time.filter(|time| time.subsec_nanos() % 1_000 == 0);
    let us = time.and_then(|time| u64::try_from(time.as_micros()).ok());
    us.ok_or_else(|| {
        "expected seconds, such as 8.214, or a time such as 10ms, in whole microseconds".to_owned()
    })
}

/// Parses one quantity, such as `1_500ms`, or several, such as `1h 30m`.
fn parse_duration(text: &str) -> Option<Duration> {
    const NANOSECOND_DECIMALS: i32 = 9;
    if let Ok(ns) = Unit::SECONDS.parse_fixed_point(text, NANOSECOND_DECIMALS)
        && let Ok(ns) = u64::try_from(ns)
    {
        return Some(Duration::from_nanos(ns));
    }
    let compound: SignedDuration = text.parse().ok()?;
    compound.try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_read_with_their_unit() {
        for (text, ms) in [
            ("90s", Some(90_000)),
            ("10m", Some(600_000)),
            ("1h", Some(3_600_000)),
            ("5ms", Some(5)),
            ("1_500ms", Some(1_500)),
            ("1d", Some(86_400_000)),
            ("5", None),
            ("m", None),
            ("-1s", None),
            ("99999999999h", None),
        ] {
            assert_eq!(parse_real_time(text).ok(), ms.map(Duration::from_millis), "{text}");
        }
    }

    #[test]
    fn seconds_are_read_to_the_microsecond() {
        for (text, us) in [
            ("8.214", Some(8_214_000)),
            ("0", Some(0)),
            ("1.000001", Some(1_000_001)),
            ("1.0000001", None),
            ("-1", None),
            ("", None),
            ("1e3", Some(1_000_000_000)),
            ("10ms", Some(10_000)),
            ("2m", Some(120_000_000)),
            ("1m30", Some(90_000_000)),
        ] {
            assert_eq!(parse_simulated_us(text).ok(), us, "{text}");
        }
    }

    /// If both parsers accept a text, they agree.
    #[test]
    fn fuzz_durations() {
        crate::support::fuzz::check_text(&["8.214", "1_500ms", "1h 30m", "2d"], |text| {
            if let (Ok(time), Ok(us)) = (parse_real_time(text), parse_simulated_us(text)) {
                assert_eq!(time, Duration::from_micros(us));
            }
            parse_simulated_us(text).is_ok()
        });
    }
}
