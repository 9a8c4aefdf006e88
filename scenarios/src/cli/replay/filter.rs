//! Selects the events that `replay` shows, by node, stream and time.
//!
//! A stream is the traffic of one class (or *lane*) from one node to another, and is identified by a
//! [`Subject`]. Each event arrives as a [`Line`], which lists the streams that it concerns and the violations
//! that it caused.
//!
//! A stream filter includes the boots, crashes and faults of the stream's endpoints. A fault matches every
//! node that it affects, and a lost frame matches both ends.

use super::Arguments;
use crate::support::Result;
use crate::support::print::text::first_of;
use groundhog_sim::ledger::event::Event;
use groundhog_sim::ledger::observer::{Line, Subject};
use groundhog_sim::plan::Plan;
use groundhog_sim::units::{FaultId, NodeId, SimTime};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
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
        // `around` is the centre of the time window, and `within` is its extent to each side.
        let Arguments { node, stream, around, within, .. } = arguments;
        let nodes = node.iter().map(|node| plan_node(plan, *node)).collect::<Result<_>>()?;
        let streams: Vec<StreamPattern> =
            stream.iter().map(|pattern| pattern.expanded(traffic.lanes)).collect();
        if let Some(unknown) = streams.iter().find(|pattern| traffic.matching(pattern).next().is_none()) {
            let names: Vec<String> =
                traffic.subjects.iter().map(|(stream, lane)| stream_name(stream, lane)).collect();
            let existing = if names.is_empty() { "none".to_owned() } else { first_of(&names, MAX_LISTED) };
            let classes = traffic.lanes.join(", ");
            let problem = "the plan has no such stream";
            return Err(format!(
                "--stream {unknown}: {problem}; it has {existing}; the classes are {classes}"
            )
            .into());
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

/// A pattern that matches streams by any of origin, destination and class. A class is a lane of the plan's
/// protection.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StreamPattern {
    origin: Option<NodeId>,
    destination: Option<NodeId>,
    class: Option<String>,
}

impl StreamPattern {
    /// Whether a stream matches the pattern.
    fn matches(&self, stream: &Subject, lane: &str) -> bool {
        self.origin.is_none_or(|origin| stream.origin == origin)
            && self.destination.is_none_or(|destination| stream.destination == destination)
            && self.class.as_ref().is_none_or(|class| class == lane)
    }

    /// Expands an unambiguous class prefix.
    fn expanded(&self, lanes: &[&str]) -> Self {
        let expand = |prefix: &String| {
            let mut candidates = lanes.iter().filter(|lane| lane.starts_with(prefix.as_str()));
            match (candidates.next(), candidates.next()) {
                (Some(lane), None) => (*lane).to_owned(),
                _ => prefix.clone(),
            }
        };
        Self { class: self.class.as_ref().map(expand), ..self.clone() }
    }
}

impl fmt::Display for StreamPattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let endpoint = |node: Option<NodeId>| node.map_or("*".to_owned(), |node| format!("n{}", node.0));
        f.write_str(&endpoint(self.origin))?;
        if self.destination.is_some() || self.class.is_none() {
            write!(f, "->{}", endpoint(self.destination))?;
        }
        self.class.as_ref().map_or(Ok(()), |class| write!(f, "/{class}"))
    }
}

/// Parses `ORIGIN/CLASS`, `ORIGIN->DESTINATION/CLASS` or a part of either. An endpoint is `3`, `n3` or `node
/// 3`, and a class is a name or a prefix of one. A trailing `#SEQUENCE`, as in violation messages, is
/// ignored.
pub fn parse_stream_pattern(text: &str) -> Result<StreamPattern, String> {
    let syntax_error = || {
        let form = "expected ORIGIN/CLASS or ORIGIN->DESTINATION/CLASS, such as n3->n1/control";
        format!("{form}; ORIGIN and DESTINATION are nodes")
    };
    let text = text.trim().to_ascii_lowercase();
    let text = text.split('#').next().unwrap_or_default();
    let (endpoints, class) = text.split_once('/').unwrap_or((text, ""));
    let class = Some(class.trim().to_owned()).filter(|class| !class.is_empty());
    // The arrow may be `->`, `=>` or `>`.
    let (origin, destination) = endpoints.split_once('>').unwrap_or((endpoints, ""));
    let origin = origin.trim_end_matches(['-', '=']);
    let parse_endpoint = |word: &str| match word.trim() {
        "" | "*" => Ok(None),
        word => parse_node(word).map(|node| Some(NodeId(node))).map_err(|_| syntax_error()),
    };
    let pattern =
        StreamPattern { origin: parse_endpoint(origin)?, destination: parse_endpoint(destination)?, class };
    let matches_everything = pattern == StreamPattern::default();
    if matches_everything { Err(syntax_error()) } else { Ok(pattern) }
}

/// Parses a node: `3`, `n3`, `node3` or `node 3`.
pub fn parse_node(text: &str) -> Result<u16, String> {
    let text = text.trim().to_ascii_lowercase();
    let digits = text.trim_start_matches("node").trim_start_matches('n').trim_start_matches(['-', ' ']);
    digits.parse().map_err(|_| "expected a node's number, such as 3".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use groundhog_sim::units::Lane;

    const LANES: [&str; 4] = ["control", "storage", "e2e", "application"];

    #[test]
    fn all_spellings_of_a_stream_are_parsed() {
        let normalise =
            |text: &str| parse_stream_pattern(text).map(|pattern| pattern.expanded(&LANES).to_string());
        for (input, expected) in [
            ("n3->n1/control", "n3->n1/control"),
            ("3->1/control", "n3->n1/control"),
            ("node 3->node 1/control#41", "n3->n1/control"),
            (" N3 => N1 / C ", "n3->n1/control"),
            ("3>1/app", "n3->n1/application"),
            ("3->1/e", "n3->n1/e2e"),
            ("3/storage", "n3/storage"),
            ("3", "n3->*"),
            ("->1", "*->n1"),
            ("/s", "*/storage"),
            ("*->node-7/e2e", "*->n7/e2e"),
        ] {
            assert_eq!(normalise(input).as_deref(), Ok(expected), "{input}");
        }
        for wrong in ["", "/", "->", "alice/control", "70000/e2e", "n/e2e", "3->1->2"] {
            let error = normalise(wrong).expect_err(wrong);
            assert!(error.contains("such as n3->n1/control"), "{wrong}: {error}");
        }
    }

    #[test]
    fn an_ambiguous_class_prefix_is_not_expanded() {
        let lanes = ["mailbox", "mail", "news"];
        for (input, expected) in
            [("/mai", "*/mai"), ("/mail", "*/mail"), ("/mailb", "*/mailbox"), ("/n", "*/news")]
        {
            assert_eq!(parse_stream_pattern(input).expect(input).expanded(&lanes).to_string(), expected);
        }
    }

    #[test]
    fn a_pattern_matches_only_if_all_its_parts_do() {
        let stream = Subject { origin: NodeId(3), destination: NodeId(1), lane: Lane(2) };
        for (input, is_match) in [
            ("3/e2e", true),
            ("3->1", true),
            ("->1", true),
            ("/e2e", true),
            ("1->3/e2e", false),
            ("3/control", false),
            ("3->2/e2e", false),
            ("3/x", false),
            ("3->1/e2es", false),
        ] {
            let pattern = parse_stream_pattern(input).expect(input).expanded(&LANES);
            assert_eq!(pattern.matches(&stream, "e2e"), is_match, "{input}");
        }
    }

    #[test]
    fn fuzz_stream_filters() {
        // The fuzzer mutates these samples. The closure returns whether the parser accepted the text.
        crate::support::fuzz::check_text(&["n3->n1/control", "node 3 => */app#41"], |text| {
            let Ok(parsed) = parse_stream_pattern(text) else { return false };
            assert!(parse_stream_pattern(&parsed.to_string()) == Ok(parsed));
            true
        });
    }
}
