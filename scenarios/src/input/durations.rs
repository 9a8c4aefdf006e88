//! Parses durations given on the command line.

use groundhog_core::quantity::{QuantityError, Unit, parse_duration};
use std::time::Duration;

/// The longest time limit, which also applies if none is set.
pub const YEAR: Duration = Duration::from_secs(31_536_000);

/// Parses a span of real time, such as a time limit. The unit is required.
pub fn parse_real_time(text: &str) -> Result<Duration, String> {
    const EXPECTED: &str = "expected a time above 0 and up to 365d, with ms, s, m, h or d, such as 10m";
    match parse_duration(text) {
        Ok(time) if !time.is_zero() && time <= YEAR => Ok(time),
        Err(cause @ QuantityError::Comma) => Err(cause.to_string()),
        _ => Err(EXPECTED.to_owned()),
    }
}

/// Parses a simulated time, by default in seconds. Returns microseconds.
pub fn parse_simulated_us(text: &str) -> Result<u64, String> {
    const MICROSECOND_DECIMALS: i32 = 6;
    let parse = |text: &str| Unit::SECONDS.parse_fixed_point(text, MICROSECOND_DECIMALS);
    // Retry with a unit appended, so that `1m30` means `1m30s`.
    match parse(text).or_else(|_| parse(&format!("{text}s"))).map(u64::try_from) {
        Ok(Ok(us)) => Ok(us),
        Err(cause @ QuantityError::Comma) => Err(cause.to_string()),
        _ => Err("expected seconds, such as 8.214, or a time such as 10ms, in whole microseconds".to_owned()),
    }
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

    /// Plain numbers parse as they do in the standard library, and no unit's parser panics.
    #[test]
    fn fuzz_quantities() {
        let samples = ["0x2a", "1_000", "1.5e3", "2 GB", "-1.5m", ".01%", "1MB/s", "1 day, 2,5h"];
        crate::input::fuzz::check_text(&samples, |text| {
            if let Ok(expected) = text.parse::<i64>() {
                assert_eq!(Unit::Count.parse(text), Ok(expected.into()));
            }
            if let (Ok(value), Ok(expected)) = (Unit::Count.parse(text), text.parse::<f64>()) {
                assert!((value as f64).partial_cmp(&expected).is_some_and(|order| order.is_eq()));
            }
            let units = [Unit::CountPerSecond, Unit::BytesPerSecond, Unit::Time(1), Unit::Fraction(1)];
            units.map(|unit| unit.parse(text)).iter().any(Result::is_ok)
        });
    }

    /// If both parsers accept a text, they agree.
    #[test]
    fn fuzz_durations() {
        crate::input::fuzz::check_text(&["8.214", "1_500ms", "1h 30m", "2d"], |text| {
            if let (Ok(time), Ok(us)) = (parse_real_time(text), parse_simulated_us(text)) {
                assert_eq!(time, Duration::from_micros(us));
            }
            parse_simulated_us(text).is_ok()
        });
    }
}
