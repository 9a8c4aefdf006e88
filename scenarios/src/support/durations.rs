//! Parses durations given on the command line.

use super::quantity::{Number, Unit};
use jiff::SignedDuration;
use std::time::Duration;

/// The longest time limit, which also applies if none is set.
pub const YEAR: Duration = Duration::from_secs(31_536_000);

/// Parses a real time. The unit is required.
pub fn time(text: &str) -> Result<Duration, String> {
    let has_unit = !matches!(Number::split(text), Ok((_, "")));
    match duration(text) {
        Some(time) if has_unit && !time.is_zero() && time <= YEAR => Ok(time),
        _ => Err("expected a time above 0 and up to 365d, with ms, s, m, h or d, such as 10m".to_owned()),
    }
}

/// Parses a simulated time, by default in seconds. Returns microseconds.
pub fn seconds(text: &str) -> Result<u64, String> {
    // The last part of `1m30` is in seconds too.
    let time = duration(text).or_else(|| duration(&format!("{text}s")));
    let time = time.filter(|time| time.subsec_nanos() % 1_000 == 0);
    let us = time.and_then(|time| u64::try_from(time.as_micros()).ok());
    us.ok_or_else(|| {
        "expected seconds, such as 8.214, or a time such as 10ms, in whole microseconds".to_owned()
    })
}

/// Parses one quantity, such as `1_500ms`, or several, such as `1h 30m`.
fn duration(text: &str) -> Option<Duration> {
    const NANOSECOND_DECIMALS: i32 = 9;
    let ns =
        Unit::SECONDS.parse_fixed_point(text, NANOSECOND_DECIMALS).ok().and_then(|ns| u64::try_from(ns).ok());
    ns.map(Duration::from_nanos).or_else(|| text.parse::<SignedDuration>().ok()?.try_into().ok())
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
            assert_eq!(time(text).ok(), ms.map(Duration::from_millis), "{text}");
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
            assert_eq!(seconds(text).ok(), us, "{text}");
        }
    }

    #[test]
    fn fuzz_durations() {
        crate::support::fuzz::check_text(&["8.214", "1_500ms", "1h 30m", "2d"], |text| {
            if let (Ok(time), Ok(us)) = (time(text), seconds(text)) {
                assert_eq!(time, Duration::from_micros(us));
            }
            seconds(text).is_ok()
        });
    }
}
