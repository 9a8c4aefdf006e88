//! Renders a sequence diagram as an HTML table with a row for each step. Each row draws its own slice of the
//! lifelines in SVG, so the diagram stays aligned when text wraps.
//!
//! Expanding and filtering need no script: style rules select rows by the state of the form controls. The
//! filter option for the node or message with index 3 has the class `n3` or `m3`, and so does every row that
//! it keeps.
//!
//! A step's `Place` is where it is drawn: `At` one node, `Between` two as an arrow, or `Across` all columns.
//! `Broken` is a violated invariant. A `Fold` is a run of consecutive events that are hidden by default.

use crate::sequence_diagram::{Mark, Place, Step};
use crate::timeline::{Entry, Fold, Part, Timeline};
use groundhog_sim::units::{NodeId, SimTime};
use maud::{Markup, html};
use std::collections::BTreeSet;

/// How far below the top of its row a step is drawn, in pixels.
const STEP_Y: &str = "13";

/// The number of nodes, and of messages, that a filter offers.
const MAX_CHOICES: usize = 32;

/// The style rules that hide each row that lacks the class of a selected filter option.
pub(super) fn filter_rules() -> String {
    let rule = |class: String| format!(".timeline:has(option.{class}:checked) tr.event:not(.{class})");
    let rules: Vec<String> =
        (0..MAX_CHOICES).flat_map(|index| [format!("n{index}"), format!("m{index}")]).map(rule).collect();
    format!("{}{{display:none!important}}", rules.join(","))
}

/// The diagram with its filters.
pub(super) fn timeline(timeline: &Timeline) -> Markup {
    let table = Table::new(timeline);
    let columns = &timeline.diagram.nodes;
    // Each shown row receives the time of the shown row before it, so that a repeated time can be dimmed.
    let mut previous_time = None;
    html! {
        div.timeline {
            div.filters {
                label { "Node " select name="node" {
                    option { "all" }
                    @for (index, node) in table.node_choices.iter().enumerate() {
                        option.chosen.(format!("n{index}")) { (node_name(*node)) }
                    }
                } }
                @if !table.message_choices.is_empty() {
                    label { "Message " select name="message" {
                        option { "all" }
                        @for (index, message) in table.message_choices.iter().enumerate() {
                            option.chosen.(format!("m{index}")) { (message) }
                        }
                    } }
                }
                @if entries(timeline).any(|entry| entry.is_detail) {
                    label { input.everything type="checkbox"; " Show internal steps and hidden events" }
                }
            }
            table.story style=(format!("--nodes:{}", columns.len())) {
                thead { tr {
                    th { "time" }
                    th.lives { div { @for node in columns { span { (node_name(*node)) } } } }
                    th { "event" }
                } }
                @for part in &timeline.parts {
                    @match part {
                        Part::Shown(entry) => tbody { (table.row(entry, previous_time.replace(entry.step.at))) },
                        Part::Hidden(fold) => (table.fold(fold)),
                    }
                }
            }
        }
        @if !timeline.diagram.notes.is_empty() { p.note { (timeline.diagram.notes) } }
    }
}

/// All events of the timeline, both shown and hidden.
fn entries(timeline: &Timeline) -> impl Iterator<Item = &Entry> {
    timeline.parts.iter().flat_map(|part| match part {
        Part::Shown(entry) => std::slice::from_ref(entry),
        Part::Hidden(fold) => &fold.entries,
    })
}

fn nodes_in_step(step: &Step) -> Vec<NodeId> {
    match step.place {
        Place::At(node, _) => vec![node],
        Place::Between(from, to) => vec![from, to],
        Place::Across | Place::Broken(_) => Vec::new(),
    }
}

/// The columns of a diagram and the choices of its filters.
struct Table<'t> {
    columns: &'t [NodeId],
    node_choices: Vec<NodeId>,
    message_choices: &'t [String],
}

impl<'t> Table<'t> {
    fn new(timeline: &'t Timeline) -> Self {
        let columns = &timeline.diagram.nodes;
        let involved: BTreeSet<NodeId> =
            entries(timeline).flat_map(|entry| nodes_in_step(&entry.step)).collect();
        let without_column = involved.into_iter().filter(|node| !columns.contains(node));
        let node_choices = columns.iter().copied().chain(without_column).take(MAX_CHOICES).collect();
        let message_choices = &timeline.messages[..timeline.messages.len().min(MAX_CHOICES)];
        Self { columns, node_choices, message_choices }
    }

    /// Renders consecutive hidden events as a summary row, with a checkbox that expands them if they were
    /// kept.
    fn fold(&self, fold: &Fold) -> Markup {
        html! {
            @if fold.events > 0 || !fold.entries.is_empty() {
                tbody.fold {
                    @if fold.events > 0 {
                        tr.gap { td colspan="3" {
                            @if fold.entries.is_empty() { "\u{2026} " (fold.summary()) }
                            @else { label { input type="checkbox"; " " (fold.summary()) } }
                        } }
                    }
                    @for entry in &fold.entries { (self.row(entry, None)) }
                }
            }
        }
    }

    /// Renders one step. `previous_time` is the time of the row above, if that is visible by default. A
    /// repeated time is dimmed.
    fn row(&self, entry: &Entry, previous_time: Option<SimTime>) -> Markup {
        let step = &entry.step;
        html! {
            tr class=(self.classes(entry).join(" ")) {
                td { span.same[previous_time == Some(step.at)] { (step.at) } }
                td.lives { (lifelines(step, self.columns)) }
                td { (description_cell(step)) }
            }
        }
    }

    /// The CSS classes of a row, which decide the filters that it passes. Violations pass every filter.
    /// Crashes, boots and faults pass the message filter.
    fn classes(&self, entry: &Entry) -> Vec<String> {
        if matches!(entry.step.place, Place::Broken(_)) {
            return vec!["breach".to_owned()];
        }
        let mut classes = vec!["event".to_owned()];
        if entry.is_detail {
            classes.push("detail".to_owned());
        }
        let nodes = nodes_in_step(&entry.step);
        for (index, node) in self.node_choices.iter().enumerate() {
            if nodes.contains(node) {
                classes.push(format!("n{index}"));
            }
        }
        let concerns_all_messages =
            matches!(entry.step.place, Place::At(_, Mark::Death | Mark::Boot | Mark::Fault));
        for index in 0..self.message_choices.len() {
            if concerns_all_messages || entry.messages.contains(&index) {
                classes.push(format!("m{index}"));
            }
        }
        classes
    }
}

fn node_name(node: NodeId) -> String {
    format!("n{}", node.0)
}

fn description_cell(step: &Step) -> Markup {
    let subject = match step.place {
        Place::At(node, _) => node_name(node),
        Place::Between(from, to) => format!("{} \u{2192} {}", node_name(from), node_name(to)),
        Place::Across => String::new(),
        Place::Broken(invariant) => format!("{invariant}:"),
    };
    html! { b { (subject) } " " (step.words) }
}

/// The lifelines of all nodes during one step, with the step's marker or arrow.
fn lifelines(step: &Step, columns: &[NodeId]) -> Markup {
    const POINTS_RIGHT: &str = "M0 0L-9-5V5z";
    const POINTS_LEFT: &str = "M0 0L9-5V5z";
    // The centre of a column, as a percentage of the row's width.
    let x_of = |column: usize| {
        let per_mille = (1_000 * column + 500) / columns.len();
        format!("{}.{}%", per_mille / 10, per_mille % 10)
    };
    let column_of = |node: NodeId| columns.iter().position(|other| *other == node);
    // An end of an arrow whose node has no column is drawn at the left edge. `None` accordingly compares as
    // less than any column.
    let arrow = |from: NodeId, to: NodeId| {
        let arrowhead = if column_of(from) < column_of(to) { POINTS_RIGHT } else { POINTS_LEFT };
        let [tail_x, head_x] = [from, to].map(|node| column_of(node).map_or_else(|| "0".to_owned(), x_of));
        html! {
            line.arrow x1=(tail_x) x2=(head_x) y1=(STEP_Y) y2=(STEP_Y) {}
            (svg_path(&head_x, "arrow", arrowhead))
        }
    };
    html! {
        svg aria-hidden="true" {
            @for (column, node) in columns.iter().enumerate() {
                @if let Some((top, bottom)) = lifeline_extent(step, *node) {
                    line x1=(x_of(column)) x2=(x_of(column)) y1=(top) y2=(bottom) {}
                }
            }
            @match step.place {
                Place::At(node, mark) => {
                    @if let Some(column) = column_of(node) { (marker(&x_of(column), mark)) }
                }
                Place::Between(from, to) => {
                    @if column_of(from).is_some() || column_of(to).is_some() { (arrow(from, to)) }
                }
                Place::Across => line.across x1="0" x2="100%" y1=(STEP_Y) y2=(STEP_Y) {},
                Place::Broken(_) => line.broken x1="0" x2="100%" y1=(STEP_Y) y2=(STEP_Y) {},
            }
        }
    }
}

/// The top and bottom of a node's lifeline within a row. It ends at a crash and starts again at the next
/// boot.
fn lifeline_extent(step: &Step, node: NodeId) -> Option<(&'static str, &'static str)> {
    match step.place {
        Place::At(crashed, Mark::Death) if crashed == node => Some(("0", STEP_Y)),
        Place::At(booted, Mark::Boot) if booted == node => Some((STEP_Y, "100%")),
        _ if step.down.contains(&node) => None,
        _ => Some(("0", "100%")),
    }
}

/// Draws a dot for an ordinary event, a cross for a crash, a ring for a boot, a diamond for a fault or a
/// triangle for an error.
fn marker(x: &str, mark: Mark) -> Markup {
    match mark {
        Mark::Plain => svg_path(x, "plain", "M-3 0a3 3 0 1 0 6 0a3 3 0 1 0-6 0"),
        Mark::Death => svg_path(x, "death", "M-6-6L6 6M6-6L-6 6"),
        Mark::Boot => svg_path(x, "boot", "M-5 0a5 5 0 1 0 10 0a5 5 0 1 0-10 0"),
        Mark::Fault => svg_path(x, "struck", "M0-7L7 0L0 7L-7 0z"),
        Mark::Wrong => svg_path(x, "wrong", "M0-7L7 6H-7z"),
    }
}

/// Draws an SVG path at a horizontal position in the row.
fn svg_path(x: &str, class: &str, shape: &str) -> Markup {
    html! { svg.(class) x=(x) y=(STEP_Y) { path d=(shape) {} } }
}
