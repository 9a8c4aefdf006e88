//! Renders a sequence diagram as an HTML table. Each row draws its own slice, so the diagram stays aligned when text
//! wraps.

use crate::story::{Mark, Place, Step, Story};
use groundhog_sim::units::NodeId;
use maud::{Markup, html};

/// How far below the top of its row a step is drawn.
const MIDDLE: &str = "13";

/// The picture, with what was planned above it.
pub(super) fn story(story: &Story) -> Markup {
    let nodes = &story.nodes;
    let is_new = |place: usize| {
        let step = &story.steps[place];
        place == 0 || step.passed > 0 || story.steps[place - 1].at != step.at
    };
    html! {
        @if !story.planned.is_empty() {
            p { "The complete plan:" }
            ul { @for sentence in &story.planned { li { (sentence) } } }
        }
        table.story style=(format!("--nodes:{}", nodes.len())) {
            thead { tr { th { "time" } th.lives { div { @for node in nodes { span { (name(*node)) } } } } th { "event" } } }
            tbody {
                @for (place, step) in story.steps.iter().enumerate() {
                    (gap(step.passed))
                    tr.breach[matches!(step.place, Place::Broken(_))] {
                        td { @if is_new(place) { (step.at) } }
                        td.lives { (lives(step, nodes)) }
                        td { (words(step)) }
                    }
                }
                (gap(story.passed))
            }
        }
        @if !story.notes.is_empty() { p.note { (story.notes) } }
    }
}

fn name(node: NodeId) -> String {
    format!("n{}", node.0)
}

fn gap(events: u64) -> Markup {
    html! { @if events > 0 { tr { td colspan="3" { "\u{2026} " (crate::counted(events, "event")) " not shown" } } } }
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
fn lives(step: &Step, nodes: &[NodeId]) -> Markup {
    let across = |place: usize| {
        let per_mille = (2 * place + 1) * 500 / nodes.len();
        format!("{}.{}%", per_mille / 10, per_mille % 10)
    };
    let column = |node: NodeId| nodes.iter().position(|other| *other == node);
    let life = |node: &NodeId| match step.place {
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
            (drawn(&head, "arrow", points))
        }
    };
    html! {
        svg aria-hidden="true" {
            @for (place, (from, until)) in nodes.iter().enumerate().filter_map(|(place, node)| Some((place, life(node)?))) {
                line x1=(across(place)) x2=(across(place)) y1=(from) y2=(until) {}
            }
            @match step.place {
                Place::At(node, mark) => { @if let Some(place) = column(node) { (marked(&across(place), mark)) } }
                Place::Between(from, to) => (arrow(from, to)),
                Place::Across => line.across x1="0" x2="100%" y1=(MIDDLE) y2=(MIDDLE) {},
                Place::Broken(_) => line.broken x1="0" x2="100%" y1=(MIDDLE) y2=(MIDDLE) {},
            }
        }
    }
}

fn marked(across: &str, mark: Mark) -> Markup {
    match mark {
        Mark::Plain => drawn(across, "plain", "M-3 0a3 3 0 1 0 6 0a3 3 0 1 0-6 0"),
        Mark::Death => drawn(across, "death", "M-6-6L6 6M6-6L-6 6"),
        Mark::Boot => drawn(across, "boot", "M-5 0a5 5 0 1 0 10 0a5 5 0 1 0-10 0"),
        Mark::Fault => drawn(across, "struck", "M0-7L7 0L0 7L-7 0z"),
        Mark::Wrong => drawn(across, "wrong", "M0-7L7 6H-7z"),
    }
}

/// A shape around a point of the row.
fn drawn(across: &str, class: &str, shape: &str) -> Markup {
    html! { svg.(class) x=(across) y=(MIDDLE) { path d=(shape) {} } }
}
