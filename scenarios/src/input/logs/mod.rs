//! The parsers of users' logs that `judge` and `traffic.log` share.

pub mod keywords;
pub mod logfmt;
pub mod mapping;
pub mod record;
pub mod spellings;
pub mod splitter;
