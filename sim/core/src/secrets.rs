//! Hides known secrets in the output and the file names of a real process, and keeps that output apart from text that goes into files.

use crate::sorted::SortedSet;
use std::sync::{PoisonError, RwLock};

/// A shorter secret is hidden only as a whole word, because it may be a part of any other.
pub const MIN_UNIQUE_BYTES: usize = 8;

/// Encloses output within an error. No path or argument can contain it.
const QUOTATION_MARK: char = '\0';

static SECRETS: RwLock<SortedSet<String>> = RwLock::new(SortedSet::new());

/// Adds secrets of the external program.
pub fn hide_in_output(secrets: &[String]) {
    // Output is quoted line by line.
    let lines =
        secrets.iter().flat_map(|secret| secret.lines()).map(str::trim).filter(|line| !line.is_empty());
    SECRETS.write().unwrap_or_else(PoisonError::into_inner).extend(lines.flat_map(spellings));
}

/// A secret as it is, and as programs usually escape it: in JSON, in a string or bytes literal, and in a URL.
fn spellings(secret: &str) -> [String; 6] {
    let escaped = secret.replace('\\', r"\\");
    let json = escaped.replace('"', r#"\""#);
    let to_ascii = |unit: u16| match u8::try_from(unit) {
        Ok(byte) if byte.is_ascii() => char::from(byte).to_string(),
        _ => format!(r"\u{unit:04x}"),
    };
    let for_url = |byte: u8| {
        let is_plain = byte.is_ascii_alphanumeric() || b"-._~".contains(&byte);
        if is_plain { char::from(byte).to_string() } else { format!("%{byte:02X}") }
    };
    let bytes = secret.as_bytes().escape_ascii().to_string().replace(r#"\""#, "\"").replace(r"\'", "'");
    let ascii_json = json.encode_utf16().map(to_ascii).collect();
    [secret.to_owned(), escaped, json, ascii_json, bytes, secret.bytes().map(for_url).collect()]
}

/// Replaces each secret. Call it before the output is escaped or shortened.
pub fn masked(output: &[u8]) -> Vec<u8> {
    let secrets = SECRETS.read().unwrap_or_else(PoisonError::into_inner);
    let mut can_begin = [false; 1 << u8::BITS];
    secrets.iter().for_each(|secret| can_begin[usize::from(secret.as_bytes()[0])] = true);
    let is_word = |byte: Option<&u8>| byte.is_some_and(u8::is_ascii_alphanumeric);
    let mut shown = Vec::new();
    let mut rest = output;
    while let Some(byte) = rest.first() {
        let lengths = secrets.iter().filter(|secret| rest.starts_with(secret.as_bytes())).map(String::len);
        let is_secret = |length: &usize| {
            *length >= MIN_UNIQUE_BYTES || !(is_word(shown.last()) || is_word(rest.get(*length)))
        };
        let length = if can_begin[usize::from(*byte)] { lengths.filter(is_secret).max() } else { None };
        match length {
            Some(_) => shown.extend(b"(hidden)"),
            None => shown.push(*byte),
        }
        rest = &rest[length.unwrap_or(1)..];
    }
    shown
}

/// Like [`masked`], for text.
pub fn masked_text(text: &str) -> String {
    String::from_utf8_lossy(&masked(text.as_bytes())).into_owned()
}

/// Marks output that an error quotes. Append it to the words that it belongs to.
pub fn quotation(output: &str) -> String {
    format!("{QUOTATION_MARK}{}{QUOTATION_MARK}", output.replace(QUOTATION_MARK, r"\x00"))
}

/// An error without its [`quotation`]s, and those.
pub fn split_quotations(error: &str) -> (String, Vec<&str>) {
    let pieces = error.split(QUOTATION_MARK);
    (pieces.clone().step_by(2).collect(), pieces.skip(1).step_by(2).collect())
}
