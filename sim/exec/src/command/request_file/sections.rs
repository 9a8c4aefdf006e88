//! Finds a key of the file that was written below a `[section]` line. TOML makes it part of that section, so
//! it would be sent as a header or in the body.

use super::fields::Period;
use toml::de::{DeString, DeTable, DeValue};
use toml::{Spanned, Value};

const KEYS: [&str; 10] = [
    "request",
    "headers",
    "body",
    "signature",
    "acted",
    "acknowledged",
    "expected_refusals",
    "timeout",
    "retries_for",
    "repeated_headers",
];

/// The offset of the first such key in `text`, and its error. `file` is the parsed text.
pub(super) fn misplaced_key(text: &str, file: &DeTable<'_>) -> Option<(usize, String)> {
    file.iter().find_map(|(section, value)| {
        let section = section.get_ref();
        // A payload may have fields such as `request` of its own.
        let is_payload = |key: &str| section == "body" && file.contains_key(key);
        // Releases before these keys sent a header or a field named `timeout`, which is a common name.
        let is_sent = |key: &str| key == "timeout" && (section == "body" || section == "headers");
        let key = find_in(text, value, &|key| KEYS.contains(&key) && !is_payload(key) && !is_sent(key))?;
        let problem = format!(
            "`{}` is below [{section}], so TOML makes it part of `{section}`; move it above the first line in \
             square brackets",
            key.get_ref()
        );
        Some((key.span().start, problem))
    })
}

/// A warning if a `timeout` that is sent in the request was probably meant for the sender.
pub(super) fn sent_timeout(file: &DeTable<'_>) -> Option<String> {
    if !file.contains_key("acknowledged") || file.contains_key("timeout") {
        return None;
    }
    ["headers", "body"].into_iter().find_map(|section| {
        let value = file.get(section)?.get_ref().as_table()?.get("timeout")?.get_ref().as_str()?;
        Period::try_from(Value::from(value)).ok()?;
        Some(format!(
            "`timeout` is part of `{section}`, so it is sent in the request; to set the sender's timeout, add it \
             above the first line in square brackets"
        ))
    })
}

fn find_in<'a>(
    text: &str,
    section: &'a Spanned<DeValue<'a>>,
    is_key_of_file: &dyn Fn(&str) -> bool,
) -> Option<&'a Spanned<DeString<'a>>> {
    let is_inline = text[section.span().start..].starts_with('{');
    if is_inline {
        return None;
    }
    section.get_ref().as_table()?.iter().find_map(|(key, value)| {
        let starts_line = text[..key.span().start].trim_end_matches([' ', '\t']).ends_with('\n');
        // The file's own `signature` is a table.
        let is_sent_signature = key.get_ref() == "signature" && value.get_ref().is_str();
        if starts_line && is_key_of_file(key.get_ref()) && !is_sent_signature {
            Some(key)
        } else {
            find_in(text, value, is_key_of_file)
        }
    })
}
