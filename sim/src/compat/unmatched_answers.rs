//! The process-wide sample of 0.1.4. No verdict depends on it.

use std::sync::{Mutex, PoisonError};

struct Sample {
    has_matched: bool,
    lines: Option<Vec<String>>,
}

static SAMPLE: Mutex<Sample> = Mutex::new(Sample { has_matched: false, lines: None });

/// Records the end of a run. It has no `lines` if `acted` has matched.
pub(crate) fn record_run(lines: Option<&[String]>) {
    let mut sample = SAMPLE.lock().unwrap_or_else(PoisonError::into_inner);
    sample.has_matched |= lines.is_none();
    sample.lines = if sample.has_matched { None } else { lines.map(<[String]>::to_vec) };
}

/// If an HTTP service has acknowledged messages but `acted` has matched in no run of this process: lines with a
/// sample of its answers and its output.
pub fn unmatched_answers() -> Option<Vec<String>> {
    SAMPLE.lock().unwrap_or_else(PoisonError::into_inner).lines.clone()
}
