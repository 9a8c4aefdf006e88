//! How loggers, databases and spreadsheets write null, booleans, verdicts, numbers and times as text.

use super::keywords;
use jiff::Timestamp;
use jiff::fmt::strtime::BrokenDownTime;
use std::borrow::Cow;

const NULLS: [&str; 13] =
    ["null", "(null)", "<null>", "nil", "<nil>", "none", "undefined", "\\N", "NA", "N/A", "#N/A", "NaN", "-"];

/// Words for a message that was acted on. `ack` is absent because a node may acknowledge a duplicate too.
const ACCEPTED: [&str; 12] = [
    "accept",
    "accepted",
    "admit",
    "admitted",
    "allow",
    "allowed",
    "ok",
    "okay",
    "pass",
    "passed",
    "success",
    "succeeded",
];

/// Words for a message that was not acted on. `error` is absent because a handler may fail after it has acted.
const REJECTED: [&str; 17] = [
    "reject",
    "rejected",
    "refuse",
    "refused",
    "deny",
    "denied",
    "block",
    "blocked",
    "drop",
    "dropped",
    "discard",
    "discarded",
    "decline",
    "declined",
    "fail",
    "failed",
    "failure",
];

/// Characters between groups of three digits.
const GROUP_SEPARATORS: [char; 6] = [',', '.', ' ', '\u{a0}', '\u{202f}', '\''];

/// Spreadsheets, `%g` and `%e` round a number to at most this many digits when they write it with an exponent.
const DISPLAYED_DIGITS: usize = 7;

/// A spreadsheet stores no more digits than this.
const STORED_DIGITS: usize = 15;

/// Dates and times before their offset. `01/02/2026` is absent because it is ambiguous.
const TIME_FORMATS: [&str; 7] = [
    "%Y-%m-%d %H:%M:%S%.f",
    "%Y-%m-%dT%H:%M:%S%.f",
    "%Y/%m/%d %H:%M:%S%.f",
    "%d/%b/%Y:%H:%M:%S%.f",
    "%d %b %Y %H:%M:%S%.f",
    "%a, %d %b %Y %H:%M:%S%.f",
    "%a %b %d %Y %H:%M:%S%.f",
];

/// The number of words in the longest time, with its offset.
const MAX_TIME_WORDS: usize = 6;

pub fn is_null(word: &str) -> bool {
    NULLS.iter().any(|null| word.eq_ignore_ascii_case(null))
}

pub fn boolean(word: &str) -> Option<bool> {
    match word.trim().to_ascii_lowercase().as_str() {
        "true" | "t" | "yes" | "y" | "on" | "1" | "1.0" => Some(true),
        "false" | "f" | "no" | "n" | "off" | "0" | "0.0" => Some(false),
        _ => None,
    }
}

/// Whether `word` means that a message was accepted, if it is a common word for either outcome.
pub fn outcome(word: &str) -> Option<bool> {
    if keywords::find(word, &ACCEPTED).is_some() {
        return Some(true);
    }
    keywords::find(word, &REJECTED).map(|_| false)
}

pub fn is_digits(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Removes the separators between groups of digits, and replaces a decimal comma by a point. Other text is
/// unchanged, including the ambiguous `1,000`.
pub fn plain_number(text: &str) -> Cow<'_, str> {
    if is_digits(text) {
        return text.into();
    }
    for separator in GROUP_SEPARATORS {
        let decimal_mark = if separator == ',' { '.' } else { ',' };
        let (whole, fraction) = text.split_once(decimal_mark).unwrap_or((text, ""));
        let Some((first, rest)) = whole.split_once(separator) else { continue };
        let is_grouped = (1..=3).contains(&first.len())
            && is_digits(first)
            && rest.split(separator).all(|group| group.len() == 3 && is_digits(group));
        if !is_grouped {
            continue;
        }
        let may_be_decimal_mark = matches!(separator, ',' | '.') && rest.len() == 3 && fraction.is_empty();
        if may_be_decimal_mark {
            return text.into();
        }
        return format!("{}.{fraction}", whole.replace(separator, "")).into();
    }
    match text.split_once(',') {
        Some((whole, fraction)) if is_digits(whole) && is_digits(fraction) => {
            format!("{whole}.{fraction}").into()
        }
        _ => text.into(),
    }
}

/// Whether `text` is a number of at least `min_digits` digits that a spreadsheet has rounded, such as
/// `1.76727E+12`. People write `1e12` without a sign, and programs that keep every digit write more of them.
pub fn has_lost_digits(text: &str, min_digits: usize) -> bool {
    let Some((mantissa, exponent)) = text.trim().split_once('+') else { return false };
    let Some(mantissa) = mantissa.strip_suffix(['E', 'e']) else { return false };
    let Ok(exponent) = exponent.parse::<u16>() else { return false };
    let (whole, fraction) = mantissa.split_once(['.', ',']).unwrap_or((mantissa, ""));
    if whole.len() != 1 || !is_digits(whole) || !is_digits(fraction) {
        return false;
    }
    let written = 1 + fraction.len();
    let needed = 1 + usize::from(exponent);
    let limit = if needed > STORED_DIGITS { STORED_DIGITS } else { DISPLAYED_DIGITS };
    // Only a format with a fixed number of digits writes a trailing zero.
    let is_cut = fraction.ends_with('0') && written < needed;
    needed >= min_digits && (written <= limit || is_cut)
}

/// Parses a date and time with a numeric offset, `Z`, `UTC` or `GMT`. Text after that, such as the name of
/// the zone, is ignored.
pub fn time(text: &str) -> Option<Timestamp> {
    let text = text.trim();
    if let Ok(time) = text.parse() {
        return Some(time);
    }
    let starts_with_digit = text.starts_with(|c: char| c.is_ascii_digit());
    // The first comma is then a decimal comma, and does not follow a weekday.
    let text = if starts_with_digit { text.replacen(',', ".", 1) } else { text.to_owned() };
    TIME_FORMATS.iter().find_map(|format| {
        let (parts, length) = BrokenDownTime::parse_prefix(format, &text).ok()?;
        let zone = text.get(length..)?.split_whitespace().next()?;
        let offset = match zone.strip_prefix("UTC").or_else(|| zone.strip_prefix("GMT")) {
            Some("") => "Z",
            Some(offset) => offset,
            None => zone,
        };
        if !offset.starts_with(['+', '-', 'Z']) {
            return None;
        }
        format!("{}{offset}", parts.to_datetime().ok()?).parse().ok()
    })
}

/// The first [`time`] among the words of `text`.
pub fn first_time(text: &str) -> Option<Timestamp> {
    let words = text.split([' ', '\t', '[', ']', '|', '=', '"']).map(|word| word.trim_end_matches(':'));
    let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
    (0..words.len()).find_map(|start| {
        let last_end = words.len().min(start + MAX_TIME_WORDS);
        (start + 1..=last_end).find_map(|end| time(&words[start..end].join(" ")))
    })
}
