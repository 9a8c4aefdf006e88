//! The content of a sequence diagram, shared by the terminal and the HTML report.
//!
//! Each node has a column with a vertical lifeline, and time runs downwards, one [`Step`] per row.

use groundhog_core::units::{NodeId, SimTime};
use std::collections::BTreeSet;

/// A marker on a node's lifeline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mark {
    /// An ordinary event.
    Plain,
    /// A crash.
    Death,
    /// A boot.
    Boot,
    /// An injected fault.
    Fault,
    /// An error.
    Wrong,
}

/// The position of a step in the diagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    /// In a node's column.
    At(NodeId, Mark),
    /// An arrow from one column to another.
    Between(NodeId, NodeId),
    /// Over all columns.
    Across,
    /// An invariant was violated.
    Broken(&'static str),
}

/// One event, or several similar ones.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// The time of the first event.
    pub at: SimTime,
    /// Where the step is drawn.
    pub place: Place,
    /// The description of the event.
    pub words: String,
    /// The nodes that are down just before this step.
    pub down: BTreeSet<NodeId>,
    /// The number of omitted events before this step.
    pub passed: u64,
}

/// A sequence diagram.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SequenceDiagram {
    /// A description of each action and fault. Empty for long plans.
    pub planned: Vec<String>,
    /// The nodes that have a column, from left to right.
    pub nodes: Vec<NodeId>,
    /// The steps in chronological order.
    pub steps: Vec<Step>,
    /// The number of omitted events after the last step.
    pub passed: u64,
    /// Notes on other violations and omissions.
    pub notes: String,
}
