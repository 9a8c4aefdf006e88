//! Parses durations given on the command line.

use jiff::SignedDuration;
use std::time::Duration;

/// The longest time that can be asked for, and how long that may go on for which none was.
pub const YEAR: Duration = Duration::from_secs(31_536_000);

/// A length of real time: a number and ms, s, m or h.
pub fn time(text: &str) -> Result<Duration, String> {
    let time = text.parse::<SignedDuration>().ok().and_then(|time| Duration::try_from(time).ok());
    time.filter(|time| !time.is_zero() && *time <= YEAR)
        .ok_or_else(|| "expected a number above 0 with ms, s, m or h, such as 10m".to_owned())
}

/// Seconds of simulated time with up to six decimals, as microseconds.
pub fn seconds(text: &str) -> Result<u64, String> {
    let time = format!("{text}s").parse::<SignedDuration>().ok();
    let time = time.filter(|time| time.subsec_nanos() % 1_000 == 0);
    let us = time.and_then(|time| u64::try_from(time.as_micros()).ok());
    us.ok_or_else(|| "expected seconds, such as 8.214".to_owned())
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
            ("1e3", None),
        ] {
            assert_eq!(seconds(text).ok(), us, "{text}");
        }
    }
}
