//! Draws the groups of a network from top to bottom, and the links between them, each with its load.
//!
//! A line joins neighbouring groups directly. Any other kind of link leaves its upper group on the right.

use crate::format::{counted, percentage};
use crate::overview::per_second;
use groundhog_core::metrics::Readings;
use groundhog_core::outcome::measurements::{GroupUse, LinkUse, PER_MILLE};
use maud::{Html, html};

const BOX_WIDTH: usize = 400;
const LINE_HEIGHT: usize = 20;
const MIN_LINES: usize = 3;
const GAP: usize = 48;
const PADDING: usize = 12;

/// The distance between two lines that pass a box on its right, and the room for their labels.
const TRACK_WIDTH: usize = 10;
const LABEL_WIDTH: usize = 360;

const BAR_WIDTH: usize = 110;

/// From this share on, messages begin to queue.
const BUSY_SHARE: u64 = 800;

/// One kind of link, by the positions of its groups.
struct Edge {
    upper: usize,
    lower: usize,
    used: LinkUse,
}

impl Edge {
    const fn is_direct(&self) -> bool {
        self.lower == self.upper + 1
    }

    fn label(&self, measured: &Readings<'_>) -> String {
        let LinkUse { links, frames, busiest } = self.used;
        // The links of a ring come and go.
        let links = (links > 0).then(|| counted(links, "link"));
        let busiest = busiest.map(|share| format!("busiest {}", percentage(share, PER_MILLE)));
        let frames = Some(format!("frames {}", rate(measured, frames)));
        Vec::from_iter([links, frames, busiest].into_iter().flatten()).join(", ")
    }

    fn is_busy(&self) -> bool {
        self.used.busiest >= Some(BUSY_SHARE)
    }
}

/// The rate of something that was counted in the measured time.
fn rate(measured: &Readings<'_>, times: u64) -> String {
    let window_us = measured.throughput.map_or(0, |throughput| throughput.window_us);
    per_second(times as f64 * 1e6 / window_us.max(1) as f64)
}

pub(super) fn drawing(measured: &Readings<'_>) -> Html {
    let groups = measured.network.in_order();
    let position = |name: &str| groups.iter().position(|(group, _)| *group == name);
    let edges = measured.network.links.iter().filter_map(|([one, other], used)| {
        let [one, other] = [position(one)?, position(other)?];
        Some(Edge { upper: one.min(other), lower: one.max(other), used: *used })
    });
    let (direct, around): (Vec<Edge>, Vec<Edge>) = edges.partition(Edge::is_direct);
    // The last line of a box is for the links that end there.
    let leaving = |group: usize| around.iter().filter(|edge| edge.upper == group).count();
    let lines = (0..groups.len()).map(|group| leaving(group) + 1).fold(MIN_LINES, usize::max);
    let height = lines * LINE_HEIGHT + PADDING;
    let top = |group: usize| group * (height + GAP);
    let labels_x = BOX_WIDTH + (around.len() + 1) * TRACK_WIDTH + PADDING;
    let width = if around.is_empty() { BOX_WIDTH + PADDING } else { labels_x + LABEL_WIDTH };
    html! {
        svg.network role="img" aria-label="The groups and their links" style=(format!("max-width:{width}px"))
            viewBox=(format!("-1 -1 {width} {}", top(groups.len()) - GAP + 2)) {
            @for edge in &direct {
                @let y = top(edge.lower) - GAP;
                path.busy[edge.is_busy()] d=(format!("M{} {y}v{GAP}", 2 * PADDING)) {}
                text x=(3 * PADDING) y=(y + GAP / 2) { (edge.label(measured)) }
            }
            @for (track, edge) in around.iter().enumerate() {
                @let line = around[..track].iter().filter(|earlier| earlier.upper == edge.upper).count();
                @let y = top(edge.upper) + PADDING + line * LINE_HEIGHT;
                @let x = BOX_WIDTH + (track + 2) * TRACK_WIDTH;
                @let end_y = top(edge.lower) + height - PADDING;
                path.busy[edge.is_busy()] d=(format!("M{BOX_WIDTH} {y}H{x}V{end_y}H{BOX_WIDTH}")) {}
                text x=(labels_x) y=(y) { "to " (groups[edge.lower].0) ": " (edge.label(measured)) }
            }
            @for (index, (name, group)) in groups.iter().enumerate() {
                g transform=(format!("translate(0 {})", top(index))) { (group_box(name, group, height, measured)) }
            }
        }
    }
}

fn group_box(name: &str, group: &GroupUse, height: usize, measured: &Readings<'_>) -> Html {
    let line_y = |line: usize| (PADDING + LINE_HEIGHT) / 2 + line * LINE_HEIGHT;
    let shares = [("CPU", Some(group.processor)), ("disk", Some(group.disk)), ("link", group.link)];
    let bar_x = BOX_WIDTH - BAR_WIDTH - 6 * PADDING;
    html! {
        rect.group width=(BOX_WIDTH) height=(height) rx="6" {}
        text.name x=(PADDING) y=(line_y(0)) { (name) }
        text x=(PADDING) y=(line_y(1)) { (counted(group.nodes, "node")) }
        text x=(PADDING) y=(line_y(2)) { "received " (rate(measured, group.received)) }
        @for (line, (resource, share)) in shares.into_iter().enumerate() {
            @if let Some(share) = share {
                @let y = line_y(line);
                text x=(bar_x - PADDING / 2) y=(y) text-anchor="end" { (resource) }
                rect.track x=(bar_x) y=(y - 4) width=(BAR_WIDTH) height="8" {}
                rect.used.busy[share >= BUSY_SHARE] x=(bar_x) y=(y - 4) height="8"
                    width=(share * BAR_WIDTH as u64 / PER_MILLE) {}
                text x=(BOX_WIDTH - PADDING) y=(y) text-anchor="end" { (percentage(share, PER_MILLE)) }
            }
        }
    }
}
