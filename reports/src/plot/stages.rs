//! Stacked bars of the stages of latency.

use super::theme::{Colour, RECOVERY, SERIES};
use super::{Axis, Band, Plot, Tick, to_f64};
use crate::overview::format_period;
use crate::stages::describe_shares;
use groundhog_core::outcome::measurements::{Stage, StageTimes};

const ROW_HEIGHT: u32 = 44;

/// The bottom and top of a bar, as fractions of its row.
const BAR: (f64, f64) = (0.92, 0.52);

/// For each [`Stage`]. The grey one is for the rest.
const COLOURS: [Colour; Stage::COUNT] =
    [SERIES[7], SERIES[6], SERIES[5], SERIES[0], SERIES[1], SERIES[2], SERIES[3], RECOVERY, SERIES[4]];

/// A bar for each labelled group of messages. It shows shares, because the slowest can take a thousand times as long.
pub(crate) fn stage_bars(title: &str, groups: &[(String, StageTimes)]) -> Plot {
    let tick = |percent: u64| Tick { coordinate: to_f64(percent), label: format!("{percent}%") };
    let x_axis = move |_| Axis { from: 0.0, until: 100.0, ticks: [0, 25, 50, 75, 100].map(tick).into() };
    let mut plot = Plot::new(title, "share of the latency", x_axis, Axis::rows(groups.len()));
    plot.height = ROW_HEIGHT * groups.len() as u32;
    for ((label, times), row) in groups.iter().zip(0..) {
        let total_ns = times.total_ns();
        plot.row_captions.push(format!("{label}: {} ({})", format_period(total_ns), describe_shares(*times)));
        let mut left = 0.0;
        for ((stage, ns), colour) in times.iter().zip(COLOURS).filter(|((_, ns), _)| *ns > 0) {
            let right = left + 100.0 * to_f64(ns) / to_f64(total_ns);
            plot.bands.push(Band {
                name: stage.to_owned(),
                tooltip: format!("{stage}: {}", format_period(ns)),
                colour,
                opacity: 1.0,
                x_range: (left, right),
                y_range: (to_f64(row) + BAR.0, to_f64(row) + BAR.1),
            });
            left = right;
        }
    }
    // The legend lists the stages in the order of their bands.
    plot.bands.sort_by_key(|band| COLOURS.iter().position(|colour| *colour == band.colour));
    plot
}
