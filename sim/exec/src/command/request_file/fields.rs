//! The values of the request file, in the forms that people type. Each is checked while it is read, so that
//! an error has its line.

use super::NO_RESPONSE;
use groundhog_core::quantity::{QuantityError, parse_duration};
use serde::Deserialize;
use std::time::Duration;
use toml::Value;

/// Groundhog frames the request itself.
const FRAMING_HEADERS: [&str; 3] = ["connection", "content-length", "transfer-encoding"];

/// The method in upper case, and the path.
#[derive(Clone, Debug, Deserialize)]
#[serde(try_from = "String")]
pub(super) struct RequestLine {
    pub method: String,
    pub path: String,
}

impl TryFrom<String> for RequestLine {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        let is_method = |word: &str| is_token(word) && !word.eq_ignore_ascii_case("HEAD");
        let is_path = |word: &str| word.starts_with('/') && word.bytes().all(|byte| byte.is_ascii_graphic());
        match text.split_whitespace().collect::<Vec<_>>()[..] {
            [method, path] | [method, path, "HTTP/1.1"] if is_method(method) && is_path(path) => {
                Ok(Self { method: method.to_ascii_uppercase(), path: path.to_owned() })
            }
            _ => {
                Err("expected a method other than HEAD and a percent-encoded path, such as \"POST /webhook\"")
            }
        }
    }
}

fn is_token(text: &str) -> bool {
    !text.is_empty()
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"!#$%&'*+-.^_`|~".contains(&byte))
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(try_from = "String")]
pub(super) struct HeaderName(pub String);

impl TryFrom<String> for HeaderName {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        if !is_token(&text) || FRAMING_HEADERS.iter().any(|name| text.eq_ignore_ascii_case(name)) {
            return Err(
                "expected the name of a header other than Connection, Content-Length and Transfer-Encoding",
            );
        }
        Ok(Self(text))
    }
}

#[derive(Clone, Debug, Deserialize)]
#[serde(try_from = "Value")]
pub(super) struct HeaderValue(pub String);

impl TryFrom<Value> for HeaderValue {
    type Error = &'static str;

    fn try_from(value: Value) -> Result<Self, Self::Error> {
        let text = text_of(value).ok_or("the value of a header must be in quotes")?;
        if text.contains(|character: char| character.is_control() && character != '\t') {
            return Err("a header must not contain a line break or a control character");
        }
        Ok(Self(text))
    }
}

/// The text of a string, or of a value whose quotes can be left out. A float cannot: `1.10` would be `1.1`.
fn text_of(value: Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text),
        Value::Integer(number) => Some(number.to_string()),
        Value::Boolean(flag) => Some(flag.to_string()),
        _ => None,
    }
}

/// Text as it is written, or a table or an array as JSON.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(try_from = "Value")]
pub(super) struct Body(pub String);

impl TryFrom<Value> for Body {
    type Error = &'static str;

    fn try_from(value: Value) -> Result<Self, Self::Error> {
        match value {
            Value::String(text) => Ok(Self(text)),
            Value::Table(_) | Value::Array(_) => Ok(Self(json_of(value)?.to_string())),
            _ => Err("`body` must be text in quotes, or a table to send as JSON"),
        }
    }
}

fn json_of(value: Value) -> Result<serde_json::Value, &'static str> {
    match value {
        Value::String(text) => Ok(text.into()),
        Value::Integer(number) => Ok(number.into()),
        Value::Float(number) if number.is_finite() => Ok(number.into()),
        Value::Float(_) => Err("JSON has no inf or nan"),
        Value::Boolean(flag) => Ok(flag.into()),
        Value::Datetime(time) => Ok(time.to_string().into()),
        Value::Array(items) => items.into_iter().map(json_of).collect(),
        Value::Table(table) => table.into_iter().map(|(key, value)| Ok((key, json_of(value)?))).collect(),
    }
}

/// Parses each item of an array, or a single value as a list of one.
fn list_of<T>(value: Value, parse: impl Fn(&str) -> Option<T>) -> Option<Vec<T>> {
    let items = if let Value::Array(items) = value { items } else { vec![value] };
    items.into_iter().map(|item| parse(text_of(item)?.trim())).collect()
}

fn parse_status(text: &str) -> Option<u16> {
    text.parse().ok().filter(|status| (200..600).contains(status))
}

/// At least one status.
#[derive(Deserialize)]
#[serde(try_from = "Value")]
pub(super) struct Statuses(pub Vec<u16>);

impl TryFrom<Value> for Statuses {
    type Error = &'static str;

    fn try_from(value: Value) -> Result<Self, Self::Error> {
        let parse = |text: &str| match text.strip_suffix("xx") {
            Some(class) => parse_status(&format!("{class}00")).map(|first| (first..first + 100).collect()),
            None => parse_status(text).map(|status| vec![status]),
        };
        let statuses = list_of(value, parse).map(|lists: Vec<Vec<u16>>| lists.concat());
        let statuses = statuses.filter(|statuses| !statuses.is_empty());
        statuses.map(Self).ok_or("expected statuses from 200 to 599, such as [200, 204] or \"2xx\"")
    }
}

/// The names of some headers.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(try_from = "Value")]
pub(super) struct HeaderNames(Vec<String>);

impl HeaderNames {
    pub fn iter(&self) -> impl Iterator<Item = &String> {
        self.0.iter()
    }

    pub fn contains(&self, name: &str) -> bool {
        self.iter().any(|own| own.eq_ignore_ascii_case(name))
    }
}

impl TryFrom<Value> for HeaderNames {
    type Error = &'static str;

    fn try_from(value: Value) -> Result<Self, Self::Error> {
        let names = list_of(value, |text| is_token(text).then(|| text.to_owned()));
        names.map(Self).ok_or("expected names of headers, such as [\"Idempotency-Key\"]")
    }
}

/// Refusal reasons. A bare status stands for its reason.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(try_from = "Value")]
pub(super) struct Reasons(pub Vec<String>);

impl TryFrom<Value> for Reasons {
    type Error = &'static str;

    fn try_from(value: Value) -> Result<Self, Self::Error> {
        let parse = |text: &str| match parse_status(text.strip_prefix("status-").unwrap_or(text)) {
            Some(status) => Some(format!("status-{status}")),
            None => (text == NO_RESPONSE).then(|| text.to_owned()),
        };
        list_of(value, parse).map(Self).ok_or("expected a reason such as \"status-503\" or \"no-response\"")
    }
}

/// A time with its unit, in whole milliseconds.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(try_from = "Value")]
pub(super) struct Period(pub Duration);

impl TryFrom<Value> for Period {
    type Error = String;

    fn try_from(value: Value) -> Result<Self, Self::Error> {
        const EXPECTED: &str = "expected a time in quotes with ms, s, m, h or d, such as \"10s\" or \"3d\"";
        match parse_duration(value.as_str().ok_or(EXPECTED)?) {
            Ok(period) if period.subsec_nanos() % 1_000_000 == 0 => Ok(Self(period)),
            Ok(_) => Err(format!("{EXPECTED}: {}", QuantityError::TooPrecise)),
            Err(cause) => Err(format!("{EXPECTED}: {cause}")),
        }
    }
}
