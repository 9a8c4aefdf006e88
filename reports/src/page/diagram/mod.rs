//! Renders a sequence diagram as an HTML table with a row for each step. Each row draws its own slice of the
//! lifelines in SVG, so the diagram stays aligned when text wraps.
//!
//! Expanding and filtering need no script: style rules select rows by the state of the form controls. The
//! filter option for the node or message with index 3 has the class `n3` or `m3`, and so does every row that
//! it keeps. Among the other classes, `story` is the table, `lives` its column of lifelines, and `breach` the
//! row of a violation.
//!
//! An `Entry` is one event, with its step. A *detail* is an internal step, which is shown only on request and
//! is not counted as an event. A `Fold` is a run of consecutive entries that are hidden by default.

mod drawing;

use crate::sequence_diagram::{Mark, Place, Step};
use crate::timeline::{Entry, Fold, Part, Timeline};
use groundhog_core::units::{NodeId, SimTime};
use maud::{Html, html};
use std::collections::BTreeSet;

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
pub(super) fn timeline(timeline: &Timeline) -> Html {
    let table = Table::new(timeline);
    let columns = &timeline.diagram.nodes;
    let has_details = entries(timeline).any(|entry| entry.is_detail);
    // The time of the last shown row, so that a repeated time can be dimmed.
    let mut previous_time = None;
    html! {
        div.timeline {
            (table.filters(has_details))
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

    /// The form controls above the diagram: the two filters, and a checkbox if there are details to reveal.
    fn filters(&self, has_details: bool) -> Html {
        html! {
            div.filters {
                label { "Node " select name="node" {
                    option { "all" }
                    @for (index, node) in self.node_choices.iter().enumerate() {
                        option.chosen.(format!("n{index}")) { (node_name(*node)) }
                    }
                } }
                @if !self.message_choices.is_empty() {
                    label { "Message " select name="message" {
                        option { "all" }
                        @for (index, message) in self.message_choices.iter().enumerate() {
                            option.chosen.(format!("m{index}")) { (message) }
                        }
                    } }
                }
                @if has_details {
                    label { input.everything type="checkbox"; " Show internal steps and hidden events" }
                }
            }
        }
    }

    /// Renders a fold as a summary row, with a checkbox that expands its entries.
    ///
    /// A long run keeps only the most recent hidden entries, so a fold may count `events` but have no
    /// `entries` to expand. A fold of details alone has entries but counts no events, so it gets no summary
    /// row.
    fn fold(&self, fold: &Fold) -> Html {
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
    /// repeated time is dimmed, except in a highlighted row.
    fn row(&self, entry: &Entry, previous_time: Option<SimTime>) -> Html {
        let step = &entry.step;
        html! {
            tr class=(self.classes(entry).join(" ")) {
                td { span.same[previous_time == Some(step.at) && entry.acceptance.is_none()] { (step.at) } }
                td.lives { (drawing::lifelines(step, self.columns)) }
                td {
                    (description_cell(step))
                    @if let Some(number) = entry.acceptance { " " mark { "acceptance " (number) } }
                }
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

fn description_cell(step: &Step) -> Html {
    let subject = match step.place {
        Place::At(node, _) => node_name(node),
        Place::Between(from, to) => format!("{} \u{2192} {}", node_name(from), node_name(to)),
        Place::Across => String::new(),
        Place::Broken(invariant) => format!("{invariant}:"),
    };
    html! { b { (subject) } " " (step.words) }
}
