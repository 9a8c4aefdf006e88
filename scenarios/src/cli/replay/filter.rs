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

/// Streams of a plan that an error names, at most.
const MOST_NAMED: usize = 8;

/// The streams that occur in a run.
#[derive(Default)]
pub struct Traffic {
    /// Each with its lane's name.
    subjects: BTreeMap<Subject, &'static str>,
    /// What the protection calls its lanes.
    lanes: &'static [&'static str],
}

impl Traffic {
    /// Takes the next event.
    pub fn take(&mut self, line: &Line<'_>) {
        self.subjects.extend(line.subjects.iter().map(|subject| (*subject, line.lane(subject))));
        self.lanes = line.lanes;
    }

    /// All of it that some streams hold.
    fn of(&self, streams: &Streams) -> impl Iterator<Item = Subject> {
        self.subjects
            .iter()
            .filter(|(subject, lane)| streams.hold(subject, lane))
            .map(|(subject, _)| *subject)
    }
}

/// How a stream is written: `n3->n1/control`.
pub fn name(of: &Subject, lane: &str) -> String {
    format!("n{}->n{}/{lane}", of.origin.0, of.destination.0)
}

pub struct Filter {
    /// The nodes that were asked for.
    nodes: BTreeSet<NodeId>,
    /// The streams that were asked for, spelled in full.
    pub streams: Vec<Streams>,
    /// The traffic that is wanted.
    subjects: BTreeSet<Subject>,
    /// A stretch of simulated time, in microseconds.
    around_us: Option<RangeInclusive<u64>>,
    /// The ends of every stream that is wanted.
    ends: BTreeSet<NodeId>,
    faults: BTreeMap<FaultId, Vec<NodeId>>,
}

impl Filter {
    /// Of the events of a plan, whose streams are found in its `traffic`.
    ///
    /// # Errors
    /// When the plan has no such node or stream.
    pub fn new(plan: &Plan, arguments: &Arguments, traffic: &Traffic) -> Result<Self> {
        let Arguments { node, stream, around, within, .. } = arguments;
        let nodes = node.iter().map(|node| plan_node(plan, *node)).collect::<Result<_>>()?;
        let streams: Vec<Streams> = stream.iter().map(|some| some.spelled(traffic.lanes)).collect();
        if let Some(strange) = streams.iter().find(|some| traffic.of(some).next().is_none()) {
            let known: Vec<String> = traffic.subjects.iter().map(|(of, lane)| name(of, lane)).collect();
            let has = if known.is_empty() { "none".to_owned() } else { first_of(&known, MOST_NAMED) };
            let (what, classes) = ("the plan has no such stream", traffic.lanes.join(", "));
            return Err(format!("--stream {strange}: {what}; it has {has}; the classes are {classes}").into());
        }
        let subjects: BTreeSet<Subject> = streams.iter().flat_map(|some| traffic.of(some)).collect();
        let ends = subjects.iter().flat_map(|stream| [stream.origin, stream.destination]).collect();
        let faults = plan.faults.iter().map(|fault| (fault.id, fault.kind.nodes())).collect();
        let around_us = around.map(|us| us.saturating_sub(*within)..=us.saturating_add(*within));
        Ok(Self { nodes, streams, subjects, around_us, ends, faults })
    }

    /// The nodes that may have columns; none if all may.
    pub fn columns(&self) -> &BTreeSet<NodeId> {
        if self.nodes.is_empty() { &self.ends } else { &self.nodes }
    }

    /// Whether every event is wanted.
    pub fn is_open(&self) -> bool {
        self.nodes.is_empty() && self.streams.is_empty() && self.around_us.is_none()
    }

    /// What is asked for, in words: `at n1, of n3/control`.
    pub fn words(&self) -> String {
        let nodes: Vec<String> = self.nodes.iter().map(|node| format!("n{}", node.0)).collect();
        let streams: Vec<String> = self.streams.iter().map(ToString::to_string).collect();
        let words = [(" at ", nodes), (" of ", streams)].into_iter().filter(|(_, names)| !names.is_empty());
        words.map(|(word, names)| format!("{word}{}", names.join(" and "))).collect()
    }

    /// Whether a time is wanted.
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
            _ if !line.subjects.is_empty() => line.subjects.iter().any(|some| self.subjects.contains(some)),
            Event::Engine { .. } | Event::Commit { .. } | Event::DiskAnswered { .. } => false,
            _ => self.at(line, &self.ends),
        }
    }
}

/// A node of the plan, by its number.
pub fn plan_node(plan: &Plan, node: u16) -> Result<NodeId> {
    let count = plan.nodes.len();
    let strange = || format!("--node {node}: the plan has nodes 0 to {}", count - 1).into();
    (usize::from(node) < count).then_some(NodeId(node)).ok_or_else(strange)
}

/// Some streams: by origin, by destination, by class, or by several of these. A class is a lane of the plan's protection.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Streams {
    origin: Option<NodeId>,
    destination: Option<NodeId>,
    class: Option<String>,
}

impl Streams {
    /// Whether a stream is one of them.
    fn hold(&self, stream: &Subject, lane: &str) -> bool {
        self.origin.is_none_or(|origin| stream.origin == origin)
            && self.destination.is_none_or(|destination| stream.destination == destination)
            && self.class.as_ref().is_none_or(|class| class == lane)
    }

    /// Expands an unambiguous class prefix.
    fn spelled(&self, lanes: &[&str]) -> Self {
        let full = |word: &String| {
            let mut named = lanes.iter().filter(|lane| lane.starts_with(&**word));
            let only = named.next().filter(|_| named.next().is_none());
            only.map_or_else(|| word.clone(), |lane| (*lane).to_owned())
        };
        Self { class: self.class.as_ref().map(full), ..self.clone() }
    }
}

impl fmt::Display for Streams {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let end = |end: Option<NodeId>| end.map_or("*".to_owned(), |node| format!("n{}", node.0));
        f.write_str(&end(self.origin))?;
        if self.destination.is_some() || self.class.is_none() {
            write!(f, "->{}", end(self.destination))?;
        }
        self.class.as_ref().map_or(Ok(()), |class| write!(f, "/{class}"))
    }
}

/// Reads `ORIGIN/CLASS`, `ORIGIN->DESTINATION/CLASS` or a part of it. An end is `3`, `n3` or `node 3`; a class is its name
/// or the beginning of it. A sequence behind it, as invariants write, names the same stream.
pub fn streams(text: &str) -> Result<Streams, String> {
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
    let streams = Streams { origin: end(origin)?, destination: end(destination)?, class };
    if streams == Streams::default() { Err(expected()) } else { Ok(streams) }
}

/// A node as `3`, `n3`, `node3` or `node 3`.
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
    fn a_stream_is_read_however_it_is_written() {
        let text = |text: &str| streams(text).map(|streams| streams.spelled(&LANES).to_string());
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
    fn a_beginning_that_several_classes_have_names_none_of_them() {
        let lanes = ["mailbox", "mail", "news"];
        for (written, read) in
            [("/mai", "*/mai"), ("/mail", "*/mail"), ("/mailb", "*/mailbox"), ("/n", "*/news")]
        {
            assert_eq!(streams(written).expect(written).spelled(&lanes).to_string(), read);
        }
    }

    #[test]
    fn some_streams_hold_those_that_agree_in_all_that_they_say() {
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
            let some = streams(written).expect(written).spelled(&LANES);
            assert_eq!(some.hold(&stream, "e2e"), holds, "{written}");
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
