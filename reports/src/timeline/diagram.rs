//! Selects the nodes and events of a sequence diagram. Omitted events are counted.

use super::caption::Describer;
use super::layout;
use super::rows::{self, Row, Rows};
use crate::format::{count, first_of};
use crate::story::{Mark, Place, Story};
use crate::text::wrapped;
use groundhog_sim::ledger::observer::Line;
use groundhog_sim::outcome::{Outcome, Violation};
use groundhog_sim::plan::Plan;
use groundhog_sim::units::NodeId;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// The height of a diagram, excluding notes.
const MOST_LINES: usize = 52;

/// Plans with more actions and faults are not listed.
const MOST_PLANNED: usize = 12;

const MOST_NAMED: usize = 8;

/// The end of a timeline.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Until {
    /// The first violation.
    #[default]
    Broken,
    /// The first violation of this invariant.
    Invariant(String),
    /// The end of the run.
    End,
}

impl Until {
    /// Whether the timeline ends at this violation.
    pub fn is(&self, violation: &Violation) -> bool {
        match self {
            Self::Broken => true,
            Self::Invariant(invariant) => violation.invariant == invariant,
            Self::End => false,
        }
    }
}

/// Builds a sequence diagram from the events of a run.
#[derive(Default)]
pub struct Diagram {
    planned: Vec<String>,
    rows: Rows,
    until: Until,
    /// Nodes that were asked for: no other has a column.
    wanted: BTreeSet<NodeId>,
    /// The nodes involved in the violation, most relevant first.
    concerned: Vec<NodeId>,
    taken: u64,
    over: bool,
    seen: Vec<Violation>,
    /// Other invariants that were violated earlier.
    others: BTreeSet<&'static str>,
}

impl Diagram {
    /// Creates an empty diagram. If `wanted` is not empty, only those nodes get columns.
    pub fn new(plan: &Plan, until: Until, wanted: BTreeSet<NodeId>, describer: Option<Describer>) -> Self {
        let is_short = plan.actions.len() + plan.faults.len() <= MOST_PLANNED;
        let planned = if is_short { plan.sentences() } else { Vec::new() };
        Self { planned, rows: Rows::new(plan, describer), until, wanted, ..Self::default() }
    }

    /// Adds the next event. If it is not `shown`, it only updates the state that later rows need.
    pub fn take(&mut self, line: &Line<'_>, shown: bool) {
        if self.over {
            return;
        }
        self.taken += 1;
        self.rows.take(line, shown);
        for violation in line.broken.iter().filter(|_| shown) {
            self.broken(violation);
            if self.over || self.until == Until::End {
                let ends = line.subjects.iter().flat_map(|stream| [stream.origin, stream.destination]);
                self.concerned.extend(ends);
            }
        }
    }

    /// A picture is about one invariant, unless it is of a whole run.
    fn broken(&mut self, violation: &Violation) {
        let turns = self.until.is(violation) && !self.over;
        if turns || self.until == Until::End {
            self.concerned.extend(violation.node);
            self.rows.broken(violation);
        } else {
            self.others.insert(violation.invariant);
        }
        self.over |= turns;
        self.seen.push(violation.clone());
    }

    /// Selects the steps that fit one screen of `width` columns.
    pub fn story(mut self, outcome: &Outcome, width: usize) -> Story {
        // End-of-run checks have no event.
        for violation in &outcome.violations {
            if !self.over && !self.seen.contains(violation) {
                self.broken(violation);
            }
        }
        let (nodes, others) = self.nodes(layout::most_columns(width));
        let chosen = self.chosen(&nodes, width);
        let (steps, passed) = rows::steps(&self.rows.all, |row| chosen[row]);
        let broken = Vec::from_iter(self.others).join(", ");
        let others: Vec<String> = others.iter().map(|node| format!("n{}", node.0)).collect();
        let after = outcome.events.saturating_sub(self.taken);
        let notes = [
            (!broken.is_empty()).then(|| format!("Also violated by then: {broken}.")),
            (!others.is_empty()).then(|| format!("Nodes not shown: {}.", first_of(&others, MOST_NAMED))),
            (after > 0).then(|| format!("Events after this point: {}.", count(after))),
        ];
        let notes = notes.into_iter().flatten().collect::<Vec<_>>().join(" ");
        Story { planned: self.planned, nodes, steps, passed, notes }
    }

    /// The nodes with columns, and the others that take part: first those that the invariant is about, then those at which most
    /// happens.
    fn nodes(&self, most: usize) -> (Vec<NodeId>, Vec<NodeId>) {
        let asked = self.wanted.iter().chain(&self.concerned);
        let mut parts: BTreeMap<NodeId, u64> = asked.map(|node| (*node, 0)).collect();
        for row in self.rows.all.iter().filter(|row| row.shown) {
            row.nodes().into_iter().for_each(|node| *parts.entry(node).or_default() += row.events);
        }
        let rank = |node: NodeId| {
            let place = self.concerned.iter().position(|concerned| *concerned == node);
            (!self.wanted.contains(&node), place.unwrap_or(usize::MAX))
        };
        let mut nodes: Vec<NodeId> = parts.keys().copied().collect();
        nodes.sort_by_key(|node| (rank(*node), Reverse(parts[node]), *node));
        let most = if self.wanted.is_empty() { most } else { most.min(self.wanted.len()) };
        let others = nodes.split_off(nodes.len().min(most));
        nodes.sort_unstable();
        (nodes, others)
    }

    /// Selects rows by importance, then by closeness to the violation. [`Until::End`] has no height limit.
    fn chosen(&self, nodes: &[NodeId], width: usize) -> Vec<bool> {
        let has_column = |row: &Row| row.nodes().last().is_none_or(|node| nodes.contains(node));
        let rank = |row: &Row| match row.place {
            Place::Broken(_) => 0,
            Place::At(node, mark) if mark != Mark::Plain && self.concerned.contains(&node) => 1,
            _ => 2,
        };
        let rows = self.rows.all.iter().enumerate().filter(|(_, row)| row.shown && has_column(row));
        let mut ranked: Vec<_> = rows.map(|(place, row)| (rank(row), Reverse(place))).collect();
        ranked.sort_unstable();
        let mut chosen = vec![false; self.rows.all.len()];
        let mut room = if self.until == Until::End { usize::MAX } else { MOST_LINES };
        for (rank, Reverse(place)) in ranked {
            let lines = layout::lines_of(&self.rows.all[place], nodes, width);
            if rank > 0 && lines > room {
                break;
            }
            room = room.saturating_sub(lines);
            chosen[place] = true;
        }
        chosen
    }
}

/// Renders a diagram with its legend in `width` columns.
pub fn picture(story: &Story, width: usize) -> String {
    let legend = "X crash, o boot, * fault, ! error, !!! violated invariant, --> delivery";
    let notes = [&story.notes, legend].map(|note| wrapped(note, width, 0));
    let notes = notes.iter().filter(|note| !note.is_empty()).map(|note| format!("\n{note}\n"));
    layout::text(story, width) + &notes.collect::<String>()
}
