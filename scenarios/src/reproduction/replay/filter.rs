//! Selects the events that `replay` shows, by node, stream and time.
//!
//! A stream filter includes the boots, crashes and faults of the stream's endpoints. A fault matches every
//! node that it affects, and a lost frame matches both ends.

use super::Arguments;
use super::pattern::StreamPattern;
use crate::error::Result;
use crate::process::print::text::first_of;
use groundhog_core::ledger::observer::{Line, Subject};
use groundhog_sim::ledger::event::Event;
use groundhog_sim::plan::Plan;
use groundhog_sim::units::{FaultId, NodeId, SimTime};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

/// The maximum number of streams that an error lists.
const MAX_LISTED: usize = 8;

/// The streams that occur in a run.
#[derive(Default)]
pub struct Traffic {
    /// Each stream with the name of its lane.
    subjects: BTreeMap<Subject, &'static str>,
    /// The names of the protection's lanes.
    lanes: &'static [&'static str],
}

impl Traffic {
    /// Records the streams of the next event.
    pub fn record(&mut self, line: &Line<'_>) {
        self.subjects.extend(line.subjects.iter().map(|subject| (*subject, line.lane(subject))));
        self.lanes = line.lanes;
    }

    /// The error message for a pattern that matches no stream.
    fn no_such_stream(&self, pattern: &StreamPattern) -> String {
        let names: Vec<String> =
            self.subjects.iter().map(|(stream, lane)| stream_name(stream, lane)).collect();
        let existing = if names.is_empty() { "none".to_owned() } else { first_of(&names, MAX_LISTED) };
        let classes = self.lanes.join(", ");
        let problem = "the plan has no such stream";
        format!("--stream {pattern}: {problem}; it has {existing}; the classes are {classes}")
    }

    /// The streams that match a pattern.
    fn matching(&self, pattern: &StreamPattern) -> impl Iterator<Item = Subject> {
        self.subjects
            .iter()
            .filter(|(subject, lane)| pattern.matches(subject, lane))
            .map(|(subject, _)| *subject)
    }
}

/// The name of a stream, such as `n3->n1/control`.
pub fn stream_name(stream: &Subject, lane: &str) -> String {
    format!("n{}->n{}/{lane}", stream.origin.0, stream.destination.0)
}

/// Selects the events that `replay` shows.
pub struct Filter {
    /// The nodes given with `--node`.
    nodes: BTreeSet<NodeId>,
    /// The patterns given with `--stream`, with class prefixes expanded.
    pub streams: Vec<StreamPattern>,
    /// The streams that match those patterns.
    subjects: BTreeSet<Subject>,
    /// The window of simulated time, in microseconds.
    window_us: Option<RangeInclusive<u64>>,
    /// The endpoints of the matching streams.
    endpoints: BTreeSet<NodeId>,
    /// The nodes that each fault affects.
    faults: BTreeMap<FaultId, Vec<NodeId>>,
}

impl Filter {
    /// Creates a filter for `plan`, matching stream patterns against its `traffic`.
    ///
    /// # Errors
    /// If the plan has no such node or stream.
    pub fn new(plan: &Plan, arguments: &Arguments, traffic: &Traffic) -> Result<Self> {
        let Arguments { node, stream, around, within, .. } = arguments;
        let nodes = node.iter().map(|node| plan_node(plan, *node)).collect::<Result<_>>()?;
        let streams: Vec<StreamPattern> =
            stream.iter().map(|pattern| pattern.expanded(traffic.lanes)).collect();
        if let Some(unknown) = streams.iter().find(|pattern| traffic.matching(pattern).next().is_none()) {
            return Err(traffic.no_such_stream(unknown).into());
        }
        let subjects: BTreeSet<Subject> =
            streams.iter().flat_map(|pattern| traffic.matching(pattern)).collect();
        let endpoints = subjects.iter().flat_map(|stream| [stream.origin, stream.destination]).collect();
        let faults = plan.faults.iter().map(|fault| (fault.id, fault.kind.nodes())).collect();
        let window_us = around.map(|us| us.saturating_sub(*within)..=us.saturating_add(*within));
        Ok(Self { nodes, streams, subjects, window_us, endpoints, faults })
    }

    /// The nodes that may have a column in the diagram. Empty if any node may.
    pub fn columns(&self) -> &BTreeSet<NodeId> {
        if self.nodes.is_empty() { &self.endpoints } else { &self.nodes }
    }

    /// Whether the filter passes every event.
    pub fn passes_all(&self) -> bool {
        self.nodes.is_empty() && self.streams.is_empty() && self.window_us.is_none()
    }

    /// Describes the filter, such as ` at n1 of n3/control`.
    pub fn description(&self) -> String {
        let nodes: Vec<String> = self.nodes.iter().map(|node| format!("n{}", node.0)).collect();
        let streams: Vec<String> = self.streams.iter().map(ToString::to_string).collect();
        let mut description = String::new();
        for (preposition, names) in [(" at ", nodes), (" of ", streams)] {
            if !names.is_empty() {
                description += preposition;
                description += &names.join(" and ");
            }
        }
        description
    }

    /// Whether `time` is within the time window, if there is one.
    pub fn is_in_window(&self, time: SimTime) -> bool {
        self.window_us.as_ref().is_none_or(|window| window.contains(&time.as_us()))
    }

    /// Whether to show an event. Violations ignore the node and stream filters.
    pub fn passes(&self, line: &Line<'_>) -> bool {
        if !self.is_in_window(line.at) {
            return false;
        }
        let caused_violation = !line.broken.is_empty();
        if caused_violation {
            return true;
        }
        let passes_node_filter = self.nodes.is_empty() || self.concerns_nodes(line, &self.nodes);
        passes_node_filter && (self.streams.is_empty() || self.concerns_streams(line))
    }

    /// Whether an event happens at one of `nodes`, or is a fault or a frame that involves one.
    fn concerns_nodes(&self, line: &Line<'_>, nodes: &BTreeSet<NodeId>) -> bool {
        let has_endpoint =
            |stream: &Subject| nodes.contains(&stream.origin) || nodes.contains(&stream.destination);
        match (line.event, line.node) {
            (Event::FaultBegan { fault } | Event::FaultEnded { fault }, _) => self
                .faults
                .get(fault)
                .is_some_and(|affected| affected.iter().any(|node| nodes.contains(node))),
            (_, Some(node)) => nodes.contains(&node),
            // An event without a node, such as a lost frame, concerns both ends of its streams.
            (_, None) => line.subjects.iter().any(has_endpoint),
        }
    }

    /// Whether an event belongs to a selected stream, or affects one of its endpoints as a whole.
    fn concerns_streams(&self, line: &Line<'_>) -> bool {
        if !line.subjects.is_empty() {
            return line.subjects.iter().any(|subject| self.subjects.contains(subject));
        }
        match line.event {
            // Internal work of a node is shown only if it names a selected stream.
            Event::Engine { .. } | Event::Commit { .. } | Event::DiskAnswered { .. } => false,
            _ => self.concerns_nodes(line, &self.endpoints),
        }
    }
}

/// Checks that the plan has a node with this number.
pub fn plan_node(plan: &Plan, node: u16) -> Result<NodeId> {
    let count = plan.nodes.len();
    if usize::from(node) >= count {
        return Err(format!("--node {node}: the plan has nodes 0 to {}", count - 1).into());
    }
    Ok(NodeId(node))
}
