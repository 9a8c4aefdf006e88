//! Reads users' logs for `judge` and `traffic.log`.
//!
//! A [`reader`] yields the lines of a log, the objects of its JSON, or the rows of its [`table`]. It does not know
//! what they mean, so each command decides which line is a header and which fields it needs.

pub mod keywords;
pub mod lines;
pub mod logfmt;
pub mod mapping;
pub mod reader;
pub mod record;
pub mod spellings;
pub mod table;

/// Text from a log, shortened and on one line.
pub fn quoted(text: &str) -> String {
    format!("`{:.80}`", text.escape_debug().to_string())
}

/// The position of `part`, which is a slice of `text`.
pub fn offset_in(text: &str, part: &str) -> usize {
    part.as_ptr().addr() - text.as_ptr().addr()
}
