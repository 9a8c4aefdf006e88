//! Keeps a sample of a service's answers and output until `acted` first matches in any run.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

/// A report quotes only the last lines of the output.
const MAX_OUTPUT_LINES: usize = 5;

struct Sample {
    has_matched: bool,
    /// The first body for each refusal reason.
    answers: BTreeMap<String, String>,
    output: Vec<String>,
}

static SAMPLE: Mutex<Sample> =
    Mutex::new(Sample { has_matched: false, answers: BTreeMap::new(), output: Vec::new() });

fn while_unmatched<T>(action: impl FnOnce(&mut Sample) -> T) -> Option<T> {
    let mut sample = SAMPLE.lock().unwrap_or_else(PoisonError::into_inner);
    if sample.has_matched { None } else { Some(action(&mut sample)) }
}

pub fn record_match() {
    while_unmatched(|sample| sample.has_matched = true);
}

pub(super) fn record_answer(reason: &str, body: &str) {
    while_unmatched(|sample| _ = sample.answers.entry(reason.to_owned()).or_insert_with(|| body.to_owned()));
}

pub fn record_output(lines: impl FnOnce() -> Vec<String>) {
    while_unmatched(|sample| sample.output = lines());
}

/// If an HTTP service has answered but `acted` has never matched: lines with a sample of its answers and its
/// output.
pub fn unmatched_answers() -> Option<Vec<String>> {
    let lines = while_unmatched(|sample| {
        let answers = sample.answers.iter().map(|(reason, body)| format!("answer: {reason} {body}"));
        let last_lines = &sample.output[sample.output.len().saturating_sub(MAX_OUTPUT_LINES)..];
        answers.chain(last_lines.iter().map(|line| format!("output: {line}"))).collect::<Vec<_>>()
    })?;
    if lines.is_empty() { None } else { Some(lines) }
}
