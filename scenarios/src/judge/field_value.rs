//! Converts the value of a field to the required type, accepting the forms that logging libraries write.
//!
//! For example, an integer may be written as `1000`, `1000.0`, `"1000"` or `"1s"`, and a timestamp also as a
//! date and time. [`FieldValue`] is a serde deserializer, so the record types of `groundhog judge` get these
//! conversions by deriving `Deserialize`.

use crate::input::logs::{keywords, spellings};
use groundhog_core::quantity::{Number, QuantityError, Unit};
use serde::de::{Deserializer, Error as _, IntoDeserializer, Visitor};
use serde_json::{Error, Value};

/// Fields that hold a time since the Unix epoch, with their unit in milliseconds.
const TIMESTAMPS: [(&str, i64); 3] = [("at_ms", 1), ("stamp_ms", 1), ("expires_at", 1_000)];

/// The Unix times from 2001 to 2096.
pub const PLAUSIBLE_SECONDS: std::ops::Range<i128> = 1_000_000_000..4_000_000_000;

/// The name by which [`FieldValue::suspected_unit`] reports seconds.
pub const SECONDS: &str = "seconds";

const NANOSECONDS_PER_MS: i128 = 1_000_000;

/// Parsing a larger JSON float may change its integer part.
const MAX_EXACT_FLOAT: f64 = 1e15;

/// Parsing a timestamp that is a whole number may give a float slightly below it. Adding this tolerance
/// before rounding down gives the whole number back.
const FLOAT_TOLERANCE: f64 = 0.0005;

/// Spreadsheets write numbers of this many digits with an exponent.
const LONG_NUMBER_DIGITS: usize = 12;

/// The digits of a Unix time in seconds. A narrow column rounds even these, and a time is hardly ever round.
const UNIX_TIME_DIGITS: usize = 10;

/// A deserializer for one field.
#[derive(Clone, Copy)]
pub struct FieldValue<'a> {
    /// The canonical name, which specifies the unit.
    pub name: &'static str,
    pub value: &'a Value,
}

impl FieldValue<'_> {
    /// If this is a numeric timestamp that would be a date from 2001 to 2096 in another unit, names that
    /// unit.
    pub fn suspected_unit(self) -> Option<&'static str> {
        const UNITS: [(&str, i128); 4] = [
            (SECONDS, 1),
            ("milliseconds", 1_000),
            ("microseconds", 1_000_000),
            ("nanoseconds", 1_000_000_000),
        ];
        let expected_per_second = i128::from(1_000 / self.timestamp_unit_ms()?);
        let value = self.integer().ok()?;
        let (unit, per_second) =
            UNITS.into_iter().find(|(_, per_second)| PLAUSIBLE_SECONDS.contains(&(value / per_second)))?;
        (per_second != expected_per_second).then_some(unit)
    }

    /// Whether this is a numeric timestamp with a fraction, which [`Self::integer`] drops.
    pub fn is_rounded(self) -> bool {
        self.timestamp_unit_ms().is_some()
            && self.float().is_some_and(|float| (float - float.round()).abs() > FLOAT_TOLERANCE)
    }

    /// The length of this field's unit in milliseconds, or `None` if the field is not a timestamp.
    fn timestamp_unit_ms(self) -> Option<i64> {
        TIMESTAMPS.iter().find(|(name, _)| *name == self.name).map(|(_, unit_ms)| *unit_ms)
    }

    /// The value of a JSON number, or of a string that holds a number without a unit.
    fn float(self) -> Option<f64> {
        match self.value.as_str().map(spellings::plain_number).as_deref().map(Number::split) {
            Some(Ok((number, ""))) => Some(number.to_f64()),
            _ => self.value.as_f64(),
        }
    }

    /// The value as a whole number in the field's unit. Only timestamps are rounded down; any other fraction
    /// is an error.
    pub fn integer(self) -> Result<i128, Error> {
        let Value::String(text) = self.value else {
            let exact = self.value.as_number().and_then(serde_json::Number::as_i128);
            return exact.map_or_else(|| self.integer_from_float(), Ok);
        };
        self.reject_lost_digits()?;
        let unit_ms = self.timestamp_unit_ms();
        let unit = match unit_ms {
            Some(unit_ms) => Unit::Time(i128::from(unit_ms) * NANOSECONDS_PER_MS),
            // The name of any other field implies its unit.
            None => Unit::of(self.name),
        };
        let number = spellings::plain_number(text);
        // In a timestamp, `01:30:00` is no duration.
        let parsed = if unit_ms.is_some() { unit.parse_single(&number, 0) } else { unit.parse(&number) };
        match (parsed, unit_ms) {
            (Ok(number), _) => Ok(number),
            (Err(error), None) => Err(self.error(error)),
            // Only a timestamp has further forms: a fraction, or a date and time.
            (Err(QuantityError::TooPrecise), Some(_)) => self.integer_from_float(),
            (Err(error @ QuantityError::Comma), Some(_)) => Err(self.error(error)),
            (Err(_), Some(unit_ms)) => match spellings::time(text) {
                Some(time) => Ok(time.as_millisecond().div_euclid(unit_ms).into()),
                None => Err(self.error(
                    "expected a number, or a date and time with an offset, such as 2026-01-31T12:00:00Z",
                )),
            },
        }
    }

    fn reject_lost_digits(self) -> Result<(), Error> {
        let min_digits =
            if self.timestamp_unit_ms().is_some() { UNIX_TIME_DIGITS } else { LONG_NUMBER_DIGITS };
        if self.value.as_str().is_some_and(|text| spellings::has_lost_digits(text, min_digits)) {
            return Err(self.error(
                "this number has lost digits, as in a spreadsheet; use the original log, or export all digits",
            ));
        }
        Ok(())
    }

    fn integer_from_float(self) -> Result<i128, Error> {
        match self.float() {
            Some(float) if float.abs() >= MAX_EXACT_FLOAT => {
                Err(self.error("this number may have lost digits; write it as a string"))
            }
            Some(float) if self.timestamp_unit_ms().is_some() => {
                Ok((float + FLOAT_TOLERANCE).floor() as i128)
            }
            Some(float) if float.fract() == 0.0 => Ok(float as i128),
            _ => Err(self.error("expected a whole number")),
        }
    }

    fn error(self, cause: impl std::fmt::Display) -> Error {
        Error::custom(format_args!("invalid value {:.80}: {cause}", self.value.to_string()))
    }
}

/// Implements each of the given integer methods of `Deserializer` with `deserialize_i64`.
macro_rules! forward_to_i64 {
    ($($method:ident)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
            self.deserialize_i64(visitor)
        }
    )*};
}

impl<'de> Deserializer<'de> for FieldValue<'de> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.value.deserialize_any(visitor)
    }

    fn deserialize_i64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let number = serde_json::Number::from_i128(self.integer()?);
        number.ok_or_else(|| self.error("out of range"))?.deserialize_any(visitor)
    }

    /// Accepts a whole number in place of a string, so that `7` and `"7"` are the same value.
    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if self.value.is_number() {
            return visitor.visit_string(self.integer()?.to_string());
        }
        self.reject_lost_digits()?;
        self.deserialize_any(visitor)
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let word = self.value.as_str().map_or_else(|| self.value.to_string(), str::to_owned);
        visitor.visit_bool(spellings::boolean(&word).ok_or_else(|| self.error("expected true or false"))?)
    }

    /// Fields that are `null` were dropped earlier.
    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_some(self)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        // The search ignores letter case and separators, so `PowerLoss` matches `power-loss`.
        match self.value.as_str().and_then(|word| keywords::find(word, variants)) {
            Some(variant) => visitor.visit_enum(variant.into_deserializer()),
            None => self.value.deserialize_enum(name, variants, visitor),
        }
    }

    forward_to_i64! {
        deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64 deserialize_i8 deserialize_i16 deserialize_i32
    }

    serde::forward_to_deserialize_any! {
        f32 f64 char str bytes byte_buf unit unit_struct newtype_struct seq tuple tuple_struct map struct identifier
        ignored_any
    }
}
