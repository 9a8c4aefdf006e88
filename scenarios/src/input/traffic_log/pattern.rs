//! Reads the records that `traffic.pattern` finds. Its groups can match in different lines, which then form one record.

use crate::input::logs::lines::Line;
use regex_lite::Regex;

/// The slow query log of MySQL and MariaDB has the client and the time of each query on lines of their own.
const SLOW_QUERY: &str =
    r"^# User@Host: .* @ (?<sender>[^\[]*\[[^\]]*\])|^SET (?:\S*,)?timestamp=(?<time>[\d.]+);";

/// The pattern for the first lines of a log, if they are of a known format whose records have several lines.
pub fn of_known_format(sample: &[Line]) -> Option<&'static str> {
    let has_line = |start: &str| sample.iter().any(|line| line.text.starts_with(start));
    (has_line("# User@Host: ") && has_line("SET timestamp=")).then_some(SLOW_QUERY)
}

/// The number of a record's first line, and the text of each group.
pub type Record = (usize, Vec<String>);

pub struct Pattern {
    regex: Regex,
    pub groups: Vec<String>,
    /// The record that further lines may still add to.
    open: Option<(usize, Vec<Option<String>>)>,
}

impl Pattern {
    /// `pattern` must be valid.
    pub fn new(pattern: &str) -> Self {
        let regex = Regex::new(pattern).expect("it was checked");
        let groups = regex.capture_names().flatten().map(str::to_owned).collect();
        Self { regex, groups, open: None }
    }

    /// The text of each group in `line`, or `None` if it does not match.
    pub fn find(&self, line: &str) -> Option<Vec<Option<String>>> {
        let found = self.regex.captures(line)?;
        Some(self.groups.iter().map(|group| Some(found.name(group)?.as_str().trim().to_owned())).collect())
    }

    /// Adds what was found in a line. If that repeats a group, it starts a new record, and the last one is returned.
    pub fn add(&mut self, line: usize, found: Vec<Option<String>>) -> Option<Record> {
        let repeats = |values: &[Option<String>]| {
            values.iter().zip(&found).any(|(old, new)| old.is_some() && new.is_some())
        };
        if let Some((_, values)) = &mut self.open
            && !repeats(values)
        {
            for (value, new) in values.iter_mut().zip(found) {
                *value = value.take().or(new);
            }
            return None;
        }
        let last = self.finish();
        self.open = Some((line, found));
        last
    }

    /// Ends the open record.
    pub fn finish(&mut self) -> Option<Record> {
        let (line, values) = self.open.take()?;
        Some((line, values.into_iter().map(Option::unwrap_or_default).collect()))
    }
}
