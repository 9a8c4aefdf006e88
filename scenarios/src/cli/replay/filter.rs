//! Filters events by node, stream and time.
//!
//! A stream includes the boots, crashes and faults of its endpoints. A fault matches every node it affects, and a lost
//! frame matches both ends.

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
    pub fn take(&mut self, line: &Line<'_>) {
        self.subjects.extend(line.subjects.iter().map(|subject| (*subject, line.lane(subject))));
        self.lanes = line.lanes;
    }

    /// The streams that match a pattern.
    fn of(&self, streams: &StreamPattern) -> impl Iterator<Item = Subject> {
        self.subjects
            .iter()
            .filter(|(subject, lane)| streams.matches(subject, lane))
            .map(|(subject, _)| *subject)
    }
}

/// The name of a stream, such as `n3->n1/control`.
pub fn name(of: &Subject, lane: &str) -> String {
    format!("n{}->n{}/{lane}", of.origin.0, of.destination.0)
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
    around_us: Option<RangeInclusive<u64>>,
    /// The endpoints of the matching streams.
    ends: BTreeSet<NodeId>,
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
        if let Some(unknown) = streams.iter().find(|pattern| traffic.of(pattern).next().is_none()) {
            let known: Vec<String> = traffic.subjects.iter().map(|(of, lane)| name(of, lane)).collect();
            let has = if known.is_empty() { "none".to_owned() } else { first_of(&known, MAX_LISTED) };
            let (what, classes) = ("the plan has no such stream", traffic.lanes.join(", "));
            return Err(format!("--stream {unknown}: {what}; it has {has}; the classes are {classes}").into());
        }
        let subjects: BTreeSet<Subject> = streams.iter().flat_map(|pattern| traffic.of(pattern)).collect();
        let ends = subjects.iter().flat_map(|stream| [stream.origin, stream.destination]).collect();
        let faults = plan.faults.iter().map(|fault| (fault.id, fault.kind.nodes())).collect();
        let around_us = around.map(|us| us.saturating_sub(*within)..=us.saturating_add(*within));
        Ok(Self { nodes, streams, subjects, around_us, ends, faults })
    }

    /// The nodes that may have a column in the diagram. Empty if any node may.
    pub fn columns(&self) -> &BTreeSet<NodeId> {
        if self.nodes.is_empty() { &self.ends } else { &self.nodes }
    }

    /// Whether the filter passes every event.
    pub fn passes_all(&self) -> bool {
        self.nodes.is_empty() && self.streams.is_empty() && self.around_us.is_none()
    }

    /// Describes the filter, such as ` at n1 of n3/control`.
    pub fn words(&self) -> String {
        let nodes: Vec<String> = self.nodes.iter().map(|node| format!("n{}", node.0)).collect();
        let streams: Vec<String> = self.streams.iter().map(ToString::to_string).collect();
        let words = [(" at ", nodes), (" of ", streams)].into_iter().filter(|(_, names)| !names.is_empty());
        words.map(|(word, names)| format!("{word}{}", names.join(" and "))).collect()
    }

    /// Whether `at` is within the time window, if there is one.
    pub fn is_near(&self, at: SimTime) -> bool {
        self.around_us.as_ref().is_none_or(|around| around.contains(&at.as_us()))
    }

    /// Whether to show an event. Violations ignore the node and stream filters.
    pub fn wants(&self, line: &Line<'_>) -> bool {
        let is_at = self.nodes.is_empty() || self.at(line, &self.nodes);
        self.is_near(line.at)
            && (!line.broken.is_empty() || is_at && (self.streams.is_empty() || self.of_streams(line)))
    }

    fn at(&self, line: &Line<'_>, nodes: &BTreeSet<NodeId>) -> bool {
        let touches = |of: &Subject| nodes.contains(&of.origin) || nodes.contains(&of.destination);
        match (line.event, line.node) {
            (Event::FaultBegan { fault } | Event::FaultEnded { fault }, _) => {
                self.faults.get(fault).is_some_and(|touched| touched.iter().any(|node| nodes.contains(node)))
            }
            (_, Some(node)) => nodes.contains(&node),
            (_, None) => line.subjects.iter().any(touches),
        }
    }

    fn of_streams(&self, line: &Line<'_>) -> bool {
        match line.event {
            _ if !line.subjects.is_empty() => {
                line.subjects.iter().any(|subject| self.subjects.contains(subject))
            }
            Event::Engine { .. } | Event::Commit { .. } | Event::DiskAnswered { .. } => false,
            _ => self.at(line, &self.ends),
        }
    }
}

/// Checks that the plan has a node with this number.
pub fn plan_node(plan: &Plan, node: u16) -> Result<NodeId> {
    let count = plan.nodes.len();
    let unknown = || format!("--node {node}: the plan has nodes 0 to {}", count - 1).into();
    (usize::from(node) < count).then_some(NodeId(node)).ok_or_else(unknown)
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
        let full = |word: &String| {
            let mut named = lanes.iter().filter(|lane| lane.starts_with(&**word));
            let only = named.next().filter(|_| named.next().is_none());
            only.map_or_else(|| word.clone(), |lane| (*lane).to_owned())
        };
        Self { class: self.class.as_ref().map(full), ..self.clone() }
    }
}

impl fmt::Display for StreamPattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let end = |end: Option<NodeId>| end.map_or("*".to_owned(), |node| format!("n{}", node.0));
        f.write_str(&end(self.origin))?;
        if self.destination.is_some() || self.class.is_none() {
            write!(f, "->{}", end(self.destination))?;
        }
        self.class.as_ref().map_or(Ok(()), |class| write!(f, "/{class}"))
    }
}

/// Parses `ORIGIN/CLASS`, `ORIGIN->DESTINATION/CLASS` or a part of either. An endpoint is `3`, `n3` or `node
/// 3`, and a class is a name or a prefix of one. A trailing `#SEQUENCE`, as in violation messages, is
/// ignored.
pub fn streams(text: &str) -> Result<StreamPattern, String> {
    let expected = || {
        let form = "expected ORIGIN/CLASS or ORIGIN->DESTINATION/CLASS, such as n3->n1/control";
        format!("{form}; ORIGIN and DESTINATION are nodes")
    };
    let text = text.trim().to_ascii_lowercase();
    let text = text.split('#').next().unwrap_or_default();
    let (ends, class) = text.split_once('/').unwrap_or((text, ""));
    let class = Some(class.trim().to_owned()).filter(|class| !class.is_empty());
    let (origin, destination) = ends.split_once('>').unwrap_or((ends, ""));
    let origin = origin.trim_end_matches(['-', '=']);
    let end = |word: &str| match word.trim() {
        "" | "*" => Ok(None),
        word => node(word).map(|node| Some(NodeId(node))).map_err(|_| expected()),
    };
    let streams = StreamPattern { origin: end(origin)?, destination: end(destination)?, class };
    if streams == StreamPattern::default() { Err(expected()) } else { Ok(streams) }
}

/// Parses a node: `3`, `n3`, `node3` or `node 3`.
pub fn node(text: &str) -> Result<u16, String> {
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
        let text = |text: &str| streams(text).map(|streams| streams.expanded(&LANES).to_string());
        for (written, read) in [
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
            assert_eq!(text(written).as_deref(), Ok(read), "{written}");
        }
        for wrong in ["", "/", "->", "alice/control", "70000/e2e", "n/e2e", "3->1->2"] {
            let error = text(wrong).expect_err(wrong);
            assert!(error.contains("such as n3->n1/control"), "{wrong}: {error}");
        }
    }

    #[test]
    fn an_ambiguous_class_prefix_is_not_expanded() {
        let lanes = ["mailbox", "mail", "news"];
        for (written, read) in
            [("/mai", "*/mai"), ("/mail", "*/mail"), ("/mailb", "*/mailbox"), ("/n", "*/news")]
        {
            assert_eq!(streams(written).expect(written).expanded(&lanes).to_string(), read);
        }
    }

    #[test]
    fn a_pattern_matches_only_if_all_its_parts_do() {
        let stream = Subject { origin: NodeId(3), destination: NodeId(1), lane: Lane(2) };
        for (written, holds) in [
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
            let pattern = streams(written).expect(written).expanded(&LANES);
            assert_eq!(pattern.matches(&stream, "e2e"), holds, "{written}");
        }
    }

    #[test]
    fn fuzz_stream_filters() {
        crate::support::fuzz::check_text(&["n3->n1/control", "node 3 => */app#41"], |text| {
            let Ok(parsed) = streams(text) else { return false };
            assert!(streams(&parsed.to_string()) == Ok(parsed));
            true
        });
    }
}
