//! Yields the lines or rows of a log in order, and lets the caller look ahead to decide what they are.

use super::lines::{Line, Lines};
use super::table::{Quote, Table};
use std::collections::VecDeque;
use std::io::Read;

/// Why a log cannot be read any further.
#[derive(Clone)]
pub struct ReadError {
    pub line: usize,
    pub cause: String,
}

impl From<ReadError> for String {
    fn from(ReadError { line, cause }: ReadError) -> Self {
        format!("line {line}: {cause}")
    }
}

pub struct Reader<'a> {
    pub lines: Lines<'a>,
    /// Ends with an error if the log does, so that the lines before it are still yielded.
    ahead: VecDeque<Result<Line, ReadError>>,
}

impl<'a> Reader<'a> {
    pub fn new(input: &'a mut dyn Read) -> Self {
        Self { lines: Lines::new(input), ahead: VecDeque::new() }
    }

    pub fn next(&mut self) -> Result<Option<Line>, ReadError> {
        self.ahead.pop_front().or_else(|| self.read()).transpose()
    }

    /// The lines that [`Self::next`] will return. Each is read only when the iterator reaches it.
    pub fn upcoming(&mut self) -> impl Iterator<Item = Line> {
        (0..).map_while(|index| {
            if index == self.ahead.len() {
                let line = self.read()?;
                self.ahead.push_back(line);
            }
            self.ahead[index].clone().ok()
        })
    }

    /// Fails if [`Self::upcoming`] has ended at an error.
    pub fn check_upcoming(&self) -> Result<(), ReadError> {
        self.ahead.back().cloned().transpose().map(drop)
    }

    /// Discards lines that [`Self::upcoming`] has returned.
    pub fn skip(&mut self, lines: usize) {
        self.ahead.drain(..lines);
    }

    /// Applies [`Table::complete`] to the line that was returned last.
    pub fn complete_row(
        &mut self,
        row: &mut Line,
        table: &Table,
        is_row: impl Fn(&[String]) -> bool,
    ) -> Quote {
        let quote = table.complete(row, self.upcoming(), is_row);
        if let Quote::Spans(lines) = quote {
            self.skip(lines);
        }
        quote
    }

    /// Whether [`Self::next`] may have to wait for the writer of a pipe.
    pub fn may_block(&self) -> bool {
        self.ahead.is_empty() && self.lines.may_block()
    }

    fn read(&mut self) -> Option<Result<Line, ReadError>> {
        self.lines.read().map_err(|cause| ReadError { line: self.lines.number, cause }).transpose()
    }
}
