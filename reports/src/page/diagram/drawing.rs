//! Draws the SVG in one row of a sequence diagram: a slice of each node's lifeline, and the step's marker or
//! arrow.

use crate::sequence_diagram::{Mark, Place, Step};
use groundhog_core::units::NodeId;
use maud::{Html, html};

/// How far below the top of its row a step is drawn, in pixels.
const STEP_Y: &str = "13";

/// The lifelines of all nodes during one step, with the step's marker or arrow.
pub(super) fn lifelines(step: &Step, columns: &[NodeId]) -> Html {
    const POINTS_RIGHT: &str = "M0 0L-9-5V5z";
    const POINTS_LEFT: &str = "M0 0L9-5V5z";
    // The centre of a column, as a percentage of the row's width.
    let x_of = |column: usize| {
        let per_mille = (1_000 * column + 500) / columns.len();
        format!("{}.{}%", per_mille / 10, per_mille % 10)
    };
    let column_of = |node: NodeId| columns.iter().position(|other| *other == node);
    // `columns` may omit some nodes. An end of an arrow at such a node is drawn at the left edge. The
    // comparison below agrees with that, because `None` is less than any column.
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
fn marker(x: &str, mark: Mark) -> Html {
    match mark {
        Mark::Plain => svg_path(x, "plain", "M-3 0a3 3 0 1 0 6 0a3 3 0 1 0-6 0"),
        Mark::Death => svg_path(x, "death", "M-6-6L6 6M6-6L-6 6"),
        Mark::Boot => svg_path(x, "boot", "M-5 0a5 5 0 1 0 10 0a5 5 0 1 0-10 0"),
        Mark::Fault => svg_path(x, "struck", "M0-7L7 0L0 7L-7 0z"),
        Mark::Wrong => svg_path(x, "wrong", "M0-7L7 6H-7z"),
    }
}

/// Draws an SVG path at a horizontal position in the row.
fn svg_path(x: &str, class: &str, shape: &str) -> Html {
    html! { svg.(class) x=(x) y=(STEP_Y) { path d=(shape) {} } }
}
