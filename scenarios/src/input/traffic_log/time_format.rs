//! Reads times as `traffic.time_format` specifies them.

use super::times::{self, Form};
use jiff::fmt::strtime::BrokenDownTime;
use jiff::tz::Offset;

pub const TIME_ADVICE: &str = "set traffic.time_format, such as ms or '%d/%m/%Y %H:%M:%S%.f'";

#[derive(Clone, Debug, Default, PartialEq)]
pub enum TimeFormat {
    #[default]
    Detected,
    /// A number, with its unit in microseconds.
    Unit(f64),
    Directives(String),
}

impl TimeFormat {
    pub fn parse(text: &str) -> Result<Self, String> {
        match times::unit_of(text) {
            _ if text.is_empty() => Ok(Self::Detected),
            _ if text.contains('%') => Ok(Self::Directives(text.to_owned())),
            Some(unit_us) if text.chars().all(char::is_alphabetic) => Ok(Self::Unit(unit_us)),
            _ => {
                Err("expected ns, us, ms, s, min, h, days, or strftime directives such as %H:%M:%S"
                    .to_owned())
            }
        }
    }

    /// A time in microseconds, with its form. `unit_us` is that of its column.
    pub(super) fn read(&self, text: &str, unit_us: Option<f64>) -> Result<(i64, Form), String> {
        match self {
            Self::Detected => Ok(times::parse(text, unit_us)?),
            Self::Unit(_) if text.contains(':') => Err("expected a number".to_owned()),
            Self::Unit(unit_us) => Ok(times::parse(text, Some(*unit_us))?),
            Self::Directives(format) => {
                BrokenDownTime::parse(format, text).and_then(from_parts).map_err(|cause| cause.to_string())
            }
        }
    }

    /// A time in another format counts too, so that the mismatch is reported.
    pub(super) fn is_time(&self, text: &str) -> bool {
        times::parse(text, None).is_ok() || (*self != Self::Detected && self.read(text, None).is_ok())
    }
}

fn from_parts(mut parts: BrokenDownTime) -> Result<(i64, Form), jiff::Error> {
    if let Ok(time) = parts.to_timestamp() {
        return Ok((time.as_microsecond(), Form::Absolute));
    }
    let mut form = Form::WithoutZone;
    if parts.year().or(parts.iso_week_year()).is_none() {
        if parts.month().or(parts.day()).is_none() && parts.day_of_year().is_none() {
            return Ok(times::since_midnight(parts.to_time()?));
        }
        form = Form::WithoutYear;
        parts.set_year(Some(times::LEAP_YEAR))?;
        parts.set_weekday(None);
    }
    let time = parts.offset().unwrap_or(Offset::UTC).to_timestamp(parts.to_datetime()?)?;
    Ok((time.as_microsecond(), form))
}
