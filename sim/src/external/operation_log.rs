//! Compares the file operations of two runs of one plan.

use super::event::{ProgramEvent, Step};
use super::operation::Operation;
use crate::ledger::observer::Line;
use crate::units::NodeId;
use std::mem::Discriminant;

/// The part of an operation that affects a run. Names and contents may be random.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Shape {
    node: NodeId,
    /// `None` for an answer.
    kind: Option<Discriminant<Operation>>,
    bytes: usize,
}

/// The file operations and answers of one run of an external program.
#[derive(Clone, Debug, Default)]
pub struct OperationLog(Vec<(Shape, Option<String>)>);

impl OperationLog {
    /// Takes the run's next line.
    pub fn follow(&mut self, line: &Line<'_>) {
        match ProgramEvent::of(line.event) {
            Some((node, Step::File(operation))) => {
                let bytes = if let Operation::Write { bytes, .. } = &operation { bytes.len() } else { 0 };
                let shape = Shape { node, kind: Some(std::mem::discriminant(&operation)), bytes };
                let path = if operation.path().is_empty() { "." } else { operation.path() };
                self.0.push((shape, Some(path.to_owned())));
            }
            Some((node, Step::Answered(_))) => self.0.push((Shape { node, kind: None, bytes: 0 }, None)),
            _ => {}
        }
    }

    /// The file of the first operation that differs. If the two runs name different files there, both are returned.
    pub fn first_differing_files(&self, other: &Self) -> Vec<String> {
        let common = self.0.iter().zip(&other.0).take_while(|(one, other)| one.0 == other.0).count();
        let mut files: Vec<String> =
            [self, other].iter().filter_map(|log| log.0.get(common)?.1.clone()).collect();
        files.dedup();
        files
    }
}
