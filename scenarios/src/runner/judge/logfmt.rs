//! Parses the fields of a logfmt line, such as `at_ms=1000 do=restart`.

use super::mapping::Pairs;
use logfmt_zerocopy::Logfmt;

/// Returns the fields that have a value. Fails on quotes that the logfmt parser would misread.
pub fn parse(text: &str) -> Result<Pairs<'static>, String> {
    // The parser would drop the unfinished field silently.
    if has_unclosed_quote(text) {
        return Err("a quoted value has no end".to_owned());
    }
    if let Some(name) = field_cut_at_single_quote(text) {
        return Err(format!("the value of `{}` is in single quotes; use double quotes", name.escape_debug()));
    }
    let mut pairs = Pairs::new();
    for (name, value) in text.logfmt().filter(|(_, value)| !value.is_empty()) {
        pairs.push((name.to_owned().into(), unescape(value).into()));
    }
    Ok(pairs)
}

/// Resolves the escapes of JSON, which quoted values use. A value with an invalid escape is left as it is.
fn unescape(value: &str) -> String {
    serde_json::from_str(&format!("\"{value}\"")).unwrap_or_else(|_| value.to_owned())
}

/// Finds a field like `name='two words'`. Single quotes are ordinary characters in logfmt, so its value would
/// end at the first space.
fn field_cut_at_single_quote(text: &str) -> Option<&str> {
    let (name, _) = text.logfmt().find(|(_, value)| value.starts_with('\'') && !value.ends_with('\''))?;
    let is_in_double_quotes = text.contains(&format!("{name}=\""));
    if is_in_double_quotes { None } else { Some(name) }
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

/// Whether the number of double quotes is odd, not counting escaped ones.
fn has_unclosed_quote(text: &str) -> bool {
    let without_escapes = text.replace("\\\\", "").replace("\\\"", "");
    without_escapes.matches('"').count() % 2 == 1
}
