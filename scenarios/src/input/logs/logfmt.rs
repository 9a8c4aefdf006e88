//! Parses the fields of a logfmt line, such as `at_ms=1000 do=restart`.

use super::offset_in;
use super::record::Record;
use logfmt_zerocopy::Logfmt;

const UNCLOSED_QUOTE: &str = "a quoted value has no end";

/// Returns the fields that have a value, and an error if quotes make them unreliable. The error matters only
/// if the line turns out to be a record. `is_field` returns whether the caller reads a name.
pub fn parse(text: &str, is_field: impl Fn(&str) -> bool) -> (Record, Option<String>) {
    let text = after_spans(text);
    let separator = list_separator(text);
    let mut record = Record::default();
    let mut error = None;
    let mut rest = text;
    for (name, value) in text.logfmt() {
        let start = offset_in(text, value);
        rest = &text[start + value.len()..];
        if is_quoted(text, value) {
            // The quote that seems to close this value opens the next one.
            if value.ends_with('=') && rest[1..].starts_with(char::is_alphanumeric) {
                error = Some(UNCLOSED_QUOTE.to_owned());
            }
            if !value.is_empty() {
                record.pairs.push((name.to_owned(), unescape(value).into()));
            }
            continue;
        }
        let value = separator.and_then(|separator| value.strip_suffix(separator)).unwrap_or(value);
        // Single quotes are ordinary characters in logfmt, so `name='two words'` ends at the space.
        if value.starts_with('\'') && !value.ends_with('\'') && is_field(name) {
            let name = name.escape_debug();
            error = Some(format!("the value of `{name}` is in single quotes; use double quotes"));
        }
        if !value.is_empty() {
            record.push_text(name, value);
        }
    }
    // The parser drops an unfinished field silently.
    if rest.contains("=\"") {
        error = Some(UNCLOSED_QUOTE.to_owned());
    }
    (record, error)
}

fn is_quoted(text: &str, value: &str) -> bool {
    text[..offset_in(text, value)].ends_with('"')
}

/// The punctuation that follows every field but the last, as in `at_ms=1000, do=restart`.
fn list_separator(text: &str) -> Option<char> {
    [',', ';'].into_iter().filter(|separator| text.contains(*separator)).find(|&separator| {
        let is_followed = |value: &str| {
            let after = &text[offset_in(text, value) + value.len()..];
            if is_quoted(text, value) {
                after[1..].starts_with(separator)
            } else {
                value.ends_with(separator)
            }
        };
        let values: Vec<&str> = text.logfmt().map(|(_, value)| value).collect();
        values.len() > 1 && values[..values.len() - 1].iter().all(|value| is_followed(value))
    })
}

/// Resolves the escapes of JSON, which quoted values use. A value with an invalid escape is left as it is.
fn unescape(value: &str) -> String {
    serde_json::from_str(&format!("\"{value}\"")).unwrap_or_else(|_| value.to_owned())
}

/// Skips the spans that `tracing` writes before an event, as in `INFO outer{id=3}:inner{n=1}: do=restart`.
/// Their fields describe the context, not the record.
pub fn after_spans(mut text: &str) -> &str {
    // The first field belongs to a span if the word before its `=` has a brace. That span ends at `}:`.
    while let Some((before, _)) = text.split_once('=')
        && before.rsplit(' ').next().is_some_and(|word| word.contains('{'))
        && let Some((_, rest)) = text.split_once("}:")
    {
        text = rest;
    }
    text
}
