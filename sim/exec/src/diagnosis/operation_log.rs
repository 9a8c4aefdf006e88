//! Compares the file operations of two runs of one plan, so that a report can name the file at which a
//! nondeterministic program first behaved differently.
//!
//! The log also holds the program's answers, so that it shows if an operation moves to another request.

use crate::boot::event::{ProgramEvent, Step};
use crate::files::operation::Operation;
use groundhog_core::ledger::observer::Line;
use groundhog_core::units::NodeId;
use std::mem::Discriminant;

/// The part of an operation that affects a run. Names and contents may be random.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Shape {
    node: NodeId,
    /// `None` for an answer.
    kind: Option<Discriminant<Operation>>,
    /// The length of a write, and otherwise 0.
    bytes: usize,
}

#[derive(Clone, Debug)]
struct LogEntry {
    shape: Shape,
    /// `None` for an answer.
    path: Option<String>,
}

/// The file operations and answers of one run of an external program.
#[derive(Clone, Debug, Default)]
pub struct OperationLog {
    entries: Vec<LogEntry>,
}

impl OperationLog {
    /// Processes the next line of the run's timeline.
    pub fn follow(&mut self, line: &Line<'_>) {
        match ProgramEvent::node_and_step(line.event) {
            Some((node, Step::File(operation))) => {
                let bytes = if let Operation::Write { bytes, .. } = &operation { bytes.len() } else { 0 };
                let shape = Shape { node, kind: Some(std::mem::discriminant(&operation)), bytes };
                // An empty path is the program's directory itself.
                let path = if operation.path().is_empty() { "." } else { operation.path() };
                self.entries.push(LogEntry { shape, path: Some(path.to_owned()) });
            }
            Some((node, Step::Answered(_))) => {
                let shape = Shape { node, kind: None, bytes: 0 };
                self.entries.push(LogEntry { shape, path: None });
            }
            _ => {}
        }
    }

    /// The file of the first operation that differs. If the two runs name different files there, both are
    /// returned.
    pub fn first_differing_files(&self, other: &Self) -> Vec<String> {
        let pairs = self.entries.iter().zip(&other.entries);
        let first_difference = pairs.take_while(|(left, right)| left.shape == right.shape).count();
        let differing_path = |log: &Self| log.entries.get(first_difference)?.path.clone();
        let mut files: Vec<String> = [self, other].into_iter().filter_map(differing_path).collect();
        files.dedup();
        files
    }
}
