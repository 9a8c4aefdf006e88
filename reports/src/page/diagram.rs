//! Renders a sequence diagram as an HTML table. Each row draws its own slice, so the diagram stays aligned when text
//! wraps.
//!
//! Expanding and filtering need no script: style rules select rows by the state of the form controls.

use crate::sequence_diagram::{Mark, Place, Step};
use crate::timeline::{Entry, Fold, Part, Timeline};
use groundhog_sim::units::{NodeId, SimTime};
use maud::{Markup, html};
use std::collections::BTreeSet;

/// How far below the top of its row a step is drawn.
const MIDDLE: &str = "13";

/// The number of nodes, and of messages, that a filter offers.
const MAX_CHOICES: usize = 32;

/// The style rules of the filters.
pub(super) fn filter_rules() -> String {
    let rule = |class: String| format!(".timeline:has(option.{class}:checked) tr.event:not(.{class})");
    let rules: Vec<String> =
        (0..MAX_CHOICES).flat_map(|index| [format!("n{index}"), format!("m{index}")]).map(rule).collect();
    format!("{}{{display:none!important}}", rules.join(","))
}

/// The diagram with its filters.
pub(super) fn timeline(timeline: &Timeline) -> Markup {
    let table = Table::new(timeline);
    let columns = &timeline.story.nodes;
    let mut time = None;
    html! {
        div.timeline {
            div.filters {
                label { "Node " select name="node" {
                    option { "all" }
                    @for (index, node) in table.nodes.iter().enumerate() { option.chosen.(format!("n{index}")) { (name(*node)) } }
                } }
                @if !table.messages.is_empty() {
                    label { "Message " select name="message" {
                        option { "all" }
                        @for (index, name) in table.messages.iter().enumerate() { option.chosen.(format!("m{index}")) { (name) } }
                    } }
                }
                @if entries(timeline).any(|entry| entry.is_detail) {
                    label { input.everything type="checkbox"; " Show internal steps and hidden events" }
                }
            }
            table.story style=(format!("--nodes:{}", columns.len())) {
                thead { tr { th { "time" } th.lives { div { @for node in columns { span { (name(*node)) } } } } th { "event" } } }
                @for part in &timeline.parts {
                    @match part {
                        Part::Shown(entry) => tbody { (table.row(entry, time.replace(entry.step.at))) },
                        Part::Hidden(fold) => (table.fold(fold)),
                    }
                }
            }
        }
        @if !timeline.story.notes.is_empty() { p.note { (timeline.story.notes) } }
    }
}

fn entries(timeline: &Timeline) -> impl Iterator<Item = &Entry> {
    timeline.parts.iter().flat_map(|part| match part {
        Part::Shown(entry) => std::slice::from_ref(entry),
        Part::Hidden(fold) => &fold.entries,
    })
}

fn nodes_of(step: &Step) -> Vec<NodeId> {
    match step.place {
        Place::At(node, _) => vec![node],
        Place::Between(from, to) => vec![from, to],
        Place::Across | Place::Broken(_) => Vec::new(),
    }
}

/// The columns of a diagram and the choices of its filters.
struct Table<'t> {
    columns: &'t [NodeId],
    nodes: Vec<NodeId>,
    messages: &'t [String],
}

impl<'t> Table<'t> {
    fn new(timeline: &'t Timeline) -> Self {
        let columns = &timeline.story.nodes;
        let all: BTreeSet<NodeId> = entries(timeline).flat_map(|entry| nodes_of(&entry.step)).collect();
        let others = all.into_iter().filter(|node| !columns.contains(node));
        let nodes = columns.iter().copied().chain(others).take(MAX_CHOICES).collect();
        Self { columns, nodes, messages: &timeline.messages[..timeline.messages.len().min(MAX_CHOICES)] }
    }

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

    /// `previous` is the time of the row above, if that is visible by default.
    fn row(&self, entry: &Entry, previous: Option<SimTime>) -> Markup {
        let step = &entry.step;
        html! {
            tr class=(self.classes(entry).join(" ")) {
                td { span.same[previous == Some(step.at)] { (step.at) } }
                td.lives { (lifelines(step, self.columns)) }
                td { (words(step)) }
            }
        }
    }

    /// Violations pass every filter. Crashes, boots and faults pass the message filter.
    fn classes(&self, entry: &Entry) -> Vec<String> {
        if matches!(entry.step.place, Place::Broken(_)) {
            return vec!["breach".to_owned()];
        }
        let mut classes = vec!["event".to_owned()];
        if entry.is_detail {
            classes.push("detail".to_owned());
        }
        let nodes = nodes_of(&entry.step);
        let nodes = (0..self.nodes.len()).filter(|index| nodes.contains(&self.nodes[*index]));
        classes.extend(nodes.map(|index| format!("n{index}")));
        let is_landmark = matches!(entry.step.place, Place::At(_, Mark::Death | Mark::Boot | Mark::Fault));
        let messages = (0..self.messages.len()).filter(|index| is_landmark || entry.messages.contains(index));
        classes.extend(messages.map(|index| format!("m{index}")));
        classes
    }
}

fn name(node: NodeId) -> String {
    format!("n{}", node.0)
}

fn words(step: &Step) -> Markup {
    let who = match step.place {
        Place::At(node, _) => name(node),
        Place::Between(from, to) => format!("{} \u{2192} {}", name(from), name(to)),
        Place::Across => String::new(),
        Place::Broken(invariant) => format!("{invariant}:"),
    };
    html! { b { (who) } " " (step.words) }
}

/// The lifelines of all nodes during one step, with the step's marker.
fn lifelines(step: &Step, nodes: &[NodeId]) -> Markup {
    let across = |place: usize| {
        let per_mille = (2 * place + 1) * 500 / nodes.len();
        format!("{}.{}%", per_mille / 10, per_mille % 10)
    };
    let column = |node: NodeId| nodes.iter().position(|other| *other == node);
    let lifeline = |node: &NodeId| match step.place {
        Place::At(at, Mark::Death) if at == *node => Some(("0", MIDDLE)),
        Place::At(at, Mark::Boot) if at == *node => Some((MIDDLE, "100%")),
        _ => (!step.down.contains(node)).then_some(("0", "100%")),
    };
    let arrow = |from: NodeId, to: NodeId| {
        let (tail, head) = (column(from), column(to));
        let points = if tail < head { "M0 0L-9-5V5z" } else { "M0 0L9-5V5z" };
        let [tail, head] = [tail, head].map(|place| place.map_or_else(|| "0".to_owned(), across));
        html! {
            line.arrow x1=(tail) x2=(head) y1=(MIDDLE) y2=(MIDDLE) {}
            (svg_path(&head, "arrow", points))
        }
    };
    html! {
        svg aria-hidden="true" {
            @for (place, (from, until)) in nodes.iter().enumerate().filter_map(|(place, node)| Some((place, lifeline(node)?))) {
                line x1=(across(place)) x2=(across(place)) y1=(from) y2=(until) {}
            }
            @match step.place {
                Place::At(node, mark) => { @if let Some(place) = column(node) { (marker(&across(place), mark)) } }
                Place::Between(from, to) => { @if column(from).or(column(to)).is_some() { (arrow(from, to)) } }
                Place::Across => line.across x1="0" x2="100%" y1=(MIDDLE) y2=(MIDDLE) {},
                Place::Broken(_) => line.broken x1="0" x2="100%" y1=(MIDDLE) y2=(MIDDLE) {},
            }
        }
    }
}

fn marker(across: &str, mark: Mark) -> Markup {
    match mark {
        Mark::Plain => svg_path(across, "plain", "M-3 0a3 3 0 1 0 6 0a3 3 0 1 0-6 0"),
        Mark::Death => svg_path(across, "death", "M-6-6L6 6M6-6L-6 6"),
        Mark::Boot => svg_path(across, "boot", "M-5 0a5 5 0 1 0 10 0a5 5 0 1 0-10 0"),
        Mark::Fault => svg_path(across, "struck", "M0-7L7 0L0 7L-7 0z"),
        Mark::Wrong => svg_path(across, "wrong", "M0-7L7 6H-7z"),
    }
}

/// Draws an SVG path at a horizontal position in the row.
fn svg_path(across: &str, class: &str, shape: &str) -> Markup {
    html! { svg.(class) x=(across) y=(MIDDLE) { path d=(shape) {} } }
}
