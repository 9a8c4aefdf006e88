//! Numbers with units, such as `0x2a`, `1_000`, `2G`, `10ms` and `10%`. Conversion is exact: nothing is
//! rounded.
//!
//! The name of a flag or key determines its [`Unit`]. A text is split into a [`Number`] and a suffix, and
//! then scaled from the suffix to that unit: `10ms` for `latency_us` is 10,000. Scenarios, flags and
//! request files all read their times here.

use jiff::{Span, SpanRelativeTo};
use std::time::Duration;

const NS_PER_S: i128 = 1_000_000_000;

/// Each suffix and its multiplier.
const COUNT_SUFFIXES: &[(&str, i128)] =
    &[("k", 1_000), ("K", 1_000), ("M", 1_000_000), ("G", 1_000_000_000), ("T", 1_000_000_000_000)];

/// Each suffix and its length in nanoseconds.
const TIME_SUFFIXES: &[(&str, i128)] = &[
    ("ns", 1),
    ("us", 1_000),
    ("µs", 1_000),
    ("ms", 1_000_000),
    ("s", NS_PER_S),
    ("m", 60 * NS_PER_S),
    ("min", 60 * NS_PER_S),
    ("h", 3_600 * NS_PER_S),
    ("d", 86_400 * NS_PER_S),
    ("day", 86_400 * NS_PER_S),
    ("days", 86_400 * NS_PER_S),
];

/// The unit of a flag, key or field. A number without a suffix is already in this unit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Unit {
    Count,
    CountPerSecond,
    /// A unit of this many bytes.
    Bytes(i128),
    BytesPerSecond,
    /// A unit of this many nanoseconds.
    Time(i128),
    /// A unit of this many parts per million.
    Fraction(i128),
}

impl Unit {
    pub const SECONDS: Self = Self::Time(NS_PER_S);
    pub const PERCENT: Self = Self::Fraction(10_000);
    pub const PER_MILLE: Self = Self::Fraction(1_000);

    /// The unit that the end of a name specifies. The name is a key, such as `links.latency_us`, or the
    /// placeholder of a flag's value, such as `MIB`.
    pub fn of(name: &str) -> Self {
        let name = name.rsplit('.').next().unwrap_or(name).to_ascii_lowercase();
        match name.split('_').collect::<Vec<_>>()[..] {
            [.., "bytes", "per", "s"] => Self::BytesPerSecond,
            [.., "per", "s"] => Self::CountPerSecond,
            [.., "per", "mille" | "thousand"] => Self::PER_MILLE,
            // The word after `per` is not the unit of the value.
            [.., "per", _] => Self::Count,
            [.., "percent"] => Self::PERCENT,
            [.., "ppm"] => Self::Fraction(1),
            [.., "bytes"] | [.., "byte", "burst"] => Self::Bytes(1),
            [.., "mib"] => Self::Bytes(1 << 20),
            [.., "ns"] => Self::Time(1),
            [.., "us"] => Self::Time(1_000),
            [.., "ms"] => Self::Time(1_000_000),
            [.., "s" | "seconds"] => Self::SECONDS,
            [.., "days"] => Self::Time(86_400 * NS_PER_S),
            _ => Self::Count,
        }
    }

    /// Parses a whole number of this unit.
    pub fn parse(self, text: &str) -> Result<i128, QuantityError> {
        self.parse_fixed_point(text, 0)
    }

    /// Parses a number of this unit, and returns it multiplied by 10 to the power of `decimals`.
    pub fn parse_fixed_point(self, text: &str, decimals: i32) -> Result<i128, QuantityError> {
        let single = self.parse_single(text, decimals);
        if single.is_ok() || !matches!(self, Self::Time(_)) {
            return single;
        }
        if has_ambiguous_comma(text) {
            return Err(QuantityError::Comma);
        }
        let span =
            text.trim().parse().and_then(|span: Span| span.to_duration(SpanRelativeTo::days_are_24_hours()));
        match span {
            Ok(time) => self.convert(Number { mantissa: time.as_nanos(), exponent: 0 }, "ns", decimals),
            Err(_) => single,
        }
    }

    /// Like [`parse_fixed_point`](Self::parse_fixed_point), but refuses the forms of a time that are more than one
    /// number and a short suffix, such as `1h 30m`, `2 weeks` and `01:30:00`.
    pub fn parse_single(self, text: &str, decimals: i32) -> Result<i128, QuantityError> {
        let (number, suffix) = Number::split(text)?;
        self.convert(number, suffix, decimals)
    }

    fn convert(self, number: Number, suffix: &str, decimals: i32) -> Result<i128, QuantityError> {
        let exponent = number.exponent + decimals;
        // The result is mantissa * suffix size * 10^exponent / unit size. To stay in integers, a positive
        // exponent scales the numerator and a negative one the denominator; the other is left unchanged.
        let times_power_of_ten =
            |value: i128, power: i32| value.checked_mul(10_i128.checked_pow(power.max(0).unsigned_abs())?);
        let scaled =
            number.mantissa.checked_mul(self.suffix_size(suffix)?).ok_or(QuantityError::TooManyDigits)?;
        let numerator = times_power_of_ten(scaled, exponent).ok_or(QuantityError::TooManyDigits)?;
        let denominator = times_power_of_ten(self.size(), -exponent).ok_or(QuantityError::TooManyDigits)?;
        if numerator % denominator != 0 {
            return Err(QuantityError::TooPrecise);
        }
        Ok(numerator / denominator)
    }

    /// The size of this unit in items, bytes, nanoseconds or parts per million.
    fn size(self) -> i128 {
        match self {
            Self::Bytes(size) | Self::Time(size) | Self::Fraction(size) => size,
            Self::Count | Self::CountPerSecond | Self::BytesPerSecond => 1,
        }
    }

    /// The size of a suffix in items, bytes, nanoseconds or parts per million.
    pub fn suffix_size(self, suffix: &str) -> Result<i128, QuantityError> {
        if suffix.is_empty() {
            return Ok(self.size());
        }
        let find =
            |table: &[(&str, i128)]| table.iter().find(|(name, _)| *name == suffix).map(|(_, size)| *size);
        let without_rate = suffix.strip_suffix("/s").unwrap_or(suffix);
        let (size, expected) = match self {
            Self::CountPerSecond => return Self::Count.suffix_size(without_rate),
            Self::BytesPerSecond => return Self::Bytes(1).suffix_size(without_rate),
            Self::Count => (find(COUNT_SUFFIXES), "k, M, G or T"),
            Self::Bytes(_) => (byte_suffix_size(suffix), "a size such as B, kB, MiB or G"),
            Self::Time(_) => (find(TIME_SUFFIXES), "ns, us, ms, s, m, h or d"),
            Self::Fraction(_) => (find(&[("%", 10_000), ("ppm", 1)]), "% or ppm"),
        };
        size.ok_or_else(|| QuantityError::WrongUnit { found: suffix.to_owned(), expected })
    }
}

/// Parses a time that has a unit and is not negative.
pub fn parse_duration(text: &str) -> Result<Duration, QuantityError> {
    if Number::split(text).is_ok_and(|(_, suffix)| suffix.is_empty()) {
        return Err(QuantityError::NoUnit);
    }
    let ns = Unit::Time(1).parse(text)?;
    u64::try_from(ns).map(Duration::from_nanos).or(Err(QuantityError::OutOfRange))
}

/// Whether a comma could separate thousands as well as decimals, as in `3,000`.
fn has_ambiguous_comma(text: &str) -> bool {
    text.match_indices(',').any(|(index, _)| {
        let before = text[..index].rsplit(|letter: char| !letter.is_ascii_digit()).next().unwrap_or_default();
        let digits_after = text[index + 1..].bytes().take_while(u8::is_ascii_digit).count();
        (1..=3).contains(&before.len()) && !before.starts_with('0') && digits_after == 3
    })
}

/// The number of bytes that a suffix stands for. A bare `G` is binary, as in Docker and Slurm. `Gb` is
/// rejected, because it may mean bits.
fn byte_suffix_size(suffix: &str) -> Option<i128> {
    if suffix == "B" {
        return Some(1);
    }
    let (prefix, rest) = suffix.split_at_checked(1)?;
    // K is the first power of 1,024 or 1,000, M the second, and so on.
    let power = "KMGT".find(&prefix.to_ascii_uppercase())? as u32 + 1;
    match rest {
        "" | "i" | "iB" | "ib" => Some(1_024_i128.pow(power)),
        "B" => Some(1_000_i128.pow(power)),
        _ => None,
    }
}

/// Why a text is not a quantity of the required unit.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum QuantityError {
    #[error("expected a number, such as 42, 1_000 or 0x2a")]
    NotANumber,
    #[error("a comma in a number is ambiguous; write 1000 or 1.5")]
    Comma,
    #[error("the unit `{found}` does not apply here; use {expected}")]
    WrongUnit { found: String, expected: &'static str },
    #[error("the value would have to be rounded")]
    TooPrecise,
    #[error("the number has too many digits")]
    TooManyDigits,
    #[error("it has no unit")]
    NoUnit,
    #[error("it is negative or too long")]
    OutOfRange,
}

/// `mantissa` times 10 to the power of `exponent`.
#[derive(Clone, Copy, Debug)]
pub struct Number {
    mantissa: i128,
    exponent: i32,
}

impl Number {
    /// Splits a text into its leading number and the suffix.
    pub fn split(text: &str) -> Result<(Self, &str), QuantityError> {
        let mut rest = text.trim();
        let sign = take_sign(&mut rest);
        let radix = take_radix(&mut rest);
        let mut digits = take_digits(&mut rest, radix);
        let mut exponent = 0;
        if radix == 10 {
            if let Some(after_point) = rest.strip_prefix('.') {
                rest = after_point;
                let fraction = take_digits(&mut rest, radix);
                exponent -= i32::from(u16::try_from(fraction.len()).or(Err(QuantityError::TooManyDigits))?);
                digits += &fraction;
            }
            exponent += i32::from(take_exponent(&mut rest)?);
        }
        if digits.is_empty() {
            return Err(QuantityError::NotANumber);
        }
        if rest.starts_with(',') {
            return Err(QuantityError::Comma);
        }
        let magnitude = i128::from_str_radix(&digits, radix).or(Err(QuantityError::TooManyDigits))?;
        Ok((Self { mantissa: i128::from(sign) * magnitude, exponent }, rest.trim_start()))
    }

    /// The nearest float.
    pub fn to_f64(self) -> f64 {
        format!("{}e{}", self.mantissa, self.exponent).parse().expect("this is a float literal")
    }
}

// Each `take_` function consumes one part of a number from the front of `text`, if it is there.

fn take_sign(text: &mut &str) -> i16 {
    let sign = if text.starts_with('-') { -1 } else { 1 };
    *text = text.strip_prefix(['-', '+']).unwrap_or(text);
    sign
}

fn take_radix(text: &mut &str) -> u32 {
    let Some(digits) = text.strip_prefix("0x").or_else(|| text.strip_prefix("0X")) else { return 10 };
    *text = digits;
    16
}

/// Returns the digits without their `_` separators.
fn take_digits(text: &mut &str, radix: u32) -> String {
    let length = text.find(|c: char| !c.is_digit(radix) && c != '_').unwrap_or(text.len());
    let (digits, rest) = text.split_at(length);
    *text = rest;
    digits.replace('_', "")
}

fn take_exponent(text: &mut &str) -> Result<i16, QuantityError> {
    let Some(mut rest) = text.strip_prefix(['e', 'E']) else { return Ok(0) };
    let sign = take_sign(&mut rest);
    let digits = take_digits(&mut rest, 10);
    if digits.is_empty() {
        return Ok(0);
    }
    *text = rest;
    Ok(sign * digits.parse::<i16>().or(Err(QuantityError::TooManyDigits))?)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The name of a key, a text, and its value in the key's unit.
    const VALID: [(&str, &str, i128); 18] = [
        ("seed", "0x2a", 42),
        ("seed", "0xFFFF_ffff_ffff_ffff", u64::MAX as i128),
        ("seed", "9007199254740993.0", 9_007_199_254_740_993),
        ("nodes", "1_000", 1_000),
        ("nodes", "1.5e3", 1_500),
        ("load.messages", "2G", 2_000_000_000),
        ("load.bytes", "2G", 2 << 30),
        ("load.bytes", "0B", 0),
        ("quota_byte_burst", "2 GB", 2_000_000_000),
        ("MIB", "1.5GiB", 1_536),
        ("latency_us", "10ms", 10_000),
        ("offset_ms", "-1.5m", -90_000),
        ("hash_kib_ns", "2.5us", 2_500),
        ("lost_for_days", "48h", 2),
        ("loss_per_mille", "10%", 100),
        ("drift_ppm", ".01%", 100),
        ("rate_per_s", "2k/s", 2_000),
        ("narrow_bytes_per_s", "1MB/s", 1_000_000),
    ];

    #[test]
    fn values_are_converted_to_the_unit_of_their_name() {
        for (name, text, expected) in VALID {
            assert_eq!(Unit::of(name).parse(text), Ok(expected), "{name} = {text}");
        }
    }

    #[test]
    fn ambiguous_and_inexact_values_are_rejected() {
        for (name, text, cause) in [
            ("nodes", "10m", "unit `m`"),
            ("nodes", "10%", "unit `%`"),
            ("latency_us", "2M", "unit `M`"),
            ("rate_per_s", "10s", "unit `s`"),
            ("narrow_bytes_per_s", "10Mb/s", "unit `Mb`"),
            ("chaos_ms", "1us", "rounded"),
            ("loss_per_mille", "0.05%", "rounded"),
            ("nodes", "1,000", "comma"),
            ("nodes", "1e99", "too many digits"),
            ("nodes", "0x", "expected a number"),
        ] {
            let error = Unit::of(name).parse(text).expect_err(text).to_string();
            assert!(error.contains(cause), "{text}: {error}");
        }
    }

    #[test]
    fn times_may_be_spelled_out_or_have_several_parts() {
        for (text, ms) in [
            ("1.5d", 129_600_000),
            ("7 days", 604_800_000),
            ("1.5 days", 129_600_000),
            ("2w", 1_209_600_000),
            ("1h 30m", 5_400_000),
            ("1 min, 500 ms", 60_500),
            ("PT10S", 10_000),
            ("00:01:30", 90_000),
            ("1,5s", 1_500),
            ("0,250s", 250),
        ] {
            assert_eq!(Unit::of("ms").parse(text), Ok(ms), "{text}");
        }
        for text in ["3,000ms", "1h 1,500s", "1,000,000ms", "3,000"] {
            assert_eq!(Unit::of("ms").parse(text), Err(QuantityError::Comma), "{text}");
        }
        assert!(Unit::of("ms").parse("1 month").is_err());
    }
}
