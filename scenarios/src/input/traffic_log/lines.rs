//! Reads a traffic log line by line, because the text of a day's requests may not fit into memory.

use groundhog_sim::internal::plan::traffic::MAX_MESSAGES;
use groundhog_sim::internal::words::count;
use std::collections::VecDeque;
use std::io::{BufRead, Read};

/// The most text that is held at once, in MiB.
const MAX_MIB: u64 = 512;

/// A line that is not blank.
pub struct Line {
    pub number: usize,
    pub text: String,
}

pub struct Lines<R> {
    input: R,
    ending: u8,
    last_number: usize,
    ahead: VecDeque<Line>,
}

impl<R: BufRead> Lines<R> {
    pub const fn new(input: R, ending: u8) -> Self {
        Self { input, ending, last_number: 0, ahead: VecDeque::new() }
    }

    pub fn next(&mut self) -> Result<Option<Line>, String> {
        match self.ahead.pop_front() {
            Some(line) => Ok(Some(line)),
            None => self.read(),
        }
    }

    /// The next `wanted` lines, or as many as are left.
    pub fn peek(&mut self, wanted: usize) -> Result<&[Line], String> {
        let mut bytes = 0;
        while self.ahead.len() < wanted
            && bytes >> 20 < MAX_MIB
            && let Some(line) = self.read()?
        {
            bytes += line.text.len() as u64;
            self.ahead.push_back(line);
        }
        let ahead = self.ahead.make_contiguous();
        Ok(&ahead[..wanted.min(ahead.len())])
    }

    fn read(&mut self) -> Result<Option<Line>, String> {
        loop {
            let number = self.last_number + 1;
            let bytes = read_until(&mut self.input, self.ending)
                .map_err(|cause| format!("line {number}: {cause}"))?;
            if bytes.is_empty() {
                return Ok(None);
            }
            if number as u64 > MAX_MESSAGES {
                return Err(format!(
                    "a log may have {} lines; use only its busiest part",
                    count(MAX_MESSAGES)
                ));
            }
            self.last_number = number;
            let text = String::from_utf8_lossy(&bytes);
            // Concatenated and rotated files can have these at the start of any line.
            let text = text.trim_matches(['\n', '\r', '\0', '\u{feff}']);
            if !text.trim().is_empty() {
                return Ok(Some(Line { number, text: without_colours(text) }));
            }
        }
    }
}

/// Removes the escape sequences that a logger writes for a terminal.
fn without_colours(text: &str) -> String {
    if !text.contains('\x1b') {
        return text.to_owned();
    }
    let mut parts = text.split("\x1b[");
    let first = parts.next().unwrap_or_default();
    let is_parameter = |next: char| next.is_ascii_digit() || next == ';';
    let others = parts.map(|part| part.trim_start_matches(is_parameter).strip_prefix('m').unwrap_or(part));
    String::from_iter([first].into_iter().chain(others))
}

/// Reads a text that cannot be split into lines.
pub fn read_all(input: impl Read) -> Result<String, String> {
    let mut bytes = Vec::new();
    input.take(MAX_MIB << 20).read_to_end(&mut bytes).map_err(|error| error.to_string())?;
    check_length(&bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

fn read_until(input: impl BufRead, ending: u8) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::new();
    input.take(MAX_MIB << 20).read_until(ending, &mut bytes).map_err(|error| error.to_string())?;
    check_length(&bytes)?;
    Ok(bytes)
}

fn check_length(bytes: &[u8]) -> Result<(), String> {
    if bytes.len() as u64 == MAX_MIB << 20 {
        return Err(format!("it exceeds the limit of {MAX_MIB} MiB; write each row on a line of its own"));
    }
    Ok(())
}
