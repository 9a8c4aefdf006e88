//! Records whether `acted` has named any message in a run, with a sample that helps to correct it if not.

use groundhog_core::sorted::SortedMap;

/// A report quotes only the last lines of the output.
const MAX_OUTPUT_LINES: usize = 5;

#[derive(Default)]
pub struct Matching {
    pub has_matched: bool,
    /// Whether a response has claimed success, so that there should be an effect.
    pub has_success: bool,
    /// The first body for each status.
    answers: SortedMap<&'static str, String>,
    output: Vec<String>,
}

impl Matching {
    pub fn record_answer(&mut self, status: &'static str, body: &str) {
        self.answers.entry(status).or_insert_with(|| body.to_owned());
    }

    pub fn record_output(&mut self, lines: impl FnOnce() -> Vec<String>) {
        if !self.has_matched {
            self.output = lines();
        }
    }

    pub fn sample(&self) -> Vec<String> {
        let answers = self.answers.iter().map(|(status, body)| format!("answer: {status} {body}"));
        let last_lines = &self.output[self.output.len().saturating_sub(MAX_OUTPUT_LINES)..];
        answers.chain(last_lines.iter().map(|line| format!("output: {line}"))).collect()
    }
}
