//! Keeps the beginning and the end of a program's standard error. Stack traces put their cause at either end.

use crate::system::file_name::{escape, is_unprintable};
use crate::system::pipe::Lines;
use groundhog_core::run::OUTPUT_SEPARATOR;
use groundhog_core::secrets::{masked, split_quotations};
use std::collections::VecDeque;

const FIRST_LINES: usize = 8;
const LAST_LINES: usize = 12;
const MAX_LINE_BYTES: usize = 1_000;

/// A line is cut only after its secrets are hidden, so more of it is kept until then.
const MAX_UNFINISHED_BYTES: usize = 16 * MAX_LINE_BYTES;

/// Makes output printable as one line.
pub fn printable(bytes: &[u8]) -> String {
    escape(bytes, |character| character != '\t' && is_unprintable(character))
}

/// The first and the last lines so far. Blank lines are dropped, and long ones are cut.
#[derive(Clone, Default)]
pub struct StderrExcerpt {
    first: Vec<String>,
    /// The number of lines between `first` and `last`.
    omitted: u64,
    last: VecDeque<String>,
    /// The start of the line that has not ended yet.
    unfinished: Vec<u8>,
}

impl StderrExcerpt {
    /// Consumes everything in `input`, which buffers the bytes that were read from the program's pipe.
    pub fn take_from(&mut self, input: &mut Lines) {
        for part in input.pending().split_inclusive(|byte| *byte == b'\n') {
            let room = MAX_UNFINISHED_BYTES - self.unfinished.len();
            self.unfinished.extend(part.iter().take(room));
            if part.ends_with(b"\n") {
                self.end_line();
            }
        }
        // Discard the bytes that were just read.
        input.keep_last(0);
    }

    fn end_line(&mut self) {
        let bytes = masked(&std::mem::take(&mut self.unfinished));
        let line = match bytes.trim_ascii_end() {
            [] => return,
            long if long.len() > MAX_LINE_BYTES => printable(&long[..MAX_LINE_BYTES]) + " [...]",
            whole => printable(whole),
        };
        if self.first.len() < FIRST_LINES {
            return self.first.push(line);
        }
        self.last.push_back(line);
        if self.last.len() > LAST_LINES {
            self.last.pop_front();
            self.omitted += 1;
        }
    }

    /// The excerpt, including an unfinished line and a marker for omitted lines.
    pub fn lines(&self) -> Vec<String> {
        let mut excerpt = self.clone();
        excerpt.end_line();
        let mut lines = excerpt.first;
        if excerpt.omitted > 0 {
            lines.push(format!("[... {} more]", excerpt.omitted));
        }
        lines.extend(excerpt.last);
        lines
    }
}

pub fn mentions_certificate(stderr: &[String]) -> bool {
    stderr.iter().any(|line| line.to_lowercase().contains("certificate"))
}

/// Joins the cause of an aborted run and the program's standard error, because a run's error is a single
/// string. What the cause quotes of the program's answers becomes further lines of output.
pub fn join_abort_reason(cause: &str, stderr: &[String]) -> String {
    let (cause, quotations) = split_quotations(cause);
    let shown = |text: &str| printable(&masked(text.as_bytes()));
    let answers = quotations.into_iter().map(|text| format!("[answer: {}]", shown(text)));
    stderr
        .iter()
        .cloned()
        .chain(answers)
        .fold(shown(&cause), |reason, line| reason + OUTPUT_SEPARATOR + &line)
}

/// Splits the reason for which a run was aborted into its cause and the lines of the program's standard
/// error.
pub fn split_abort_reason(reason: &str) -> (&str, Vec<&str>) {
    let mut parts = reason.split(OUTPUT_SEPARATOR);
    (parts.next().unwrap_or_default(), parts.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The excerpt of `text` if it arrives in pieces of `chunk_bytes`.
    fn excerpt(text: &str, chunk_bytes: usize) -> Vec<String> {
        let mut excerpt = StderrExcerpt::default();
        let mut input = Lines::default();
        for chunk in text.as_bytes().chunks(chunk_bytes) {
            input.extend(chunk);
            excerpt.take_from(&mut input);
        }
        excerpt.lines()
    }

    #[test]
    fn both_ends_are_kept_as_whole_lines_however_they_arrive() {
        let text: String = (0..100).map(|number| format!("  at é {number}\r\n\n")).collect();
        for chunk_bytes in [1, 7, 4_096] {
            let lines = excerpt(&(text.clone() + "no newline"), chunk_bytes);
            // Of the 101 lines that are not blank, the first 8 and the last 12 are kept, and 81 are omitted.
            assert_eq!(lines[..2], ["  at é 0", "  at é 1"]);
            assert_eq!(lines[7..10], ["  at é 7", "[... 81 more]", "  at é 89"]);
            assert_eq!(lines[19..], ["  at é 99", "no newline"]);
        }
    }

    #[test]
    fn long_lines_are_cut_and_no_text_can_start_another_line() {
        let lines = excerpt(&format!("{}\n\x1b[2J\rx\n", "a".repeat(5_000)), 300);
        assert_eq!(lines, ["a".repeat(1_000) + " [...]", r"\x1b[2J\x0dx".to_owned()]);
        // A cause that contains the separator is escaped, so it cannot pose as a line of stderr.
        let reason = join_abort_reason("a\nstderr: b", &lines[1..]);
        assert_eq!(split_abort_reason(&reason), (r"a\x0astderr: b", vec![r"\x1b[2J\x0dx"]));
    }
}
