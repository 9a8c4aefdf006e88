//! Shows the faults of a run: as shaded bands behind other charts, and as a row of bars for each kind.
//!
//! The horizontal coordinate is simulated time in nanoseconds.

use super::theme::{FAULT, LABEL, RECOVERY};
use super::{Axis, Band, Plot, to_f64};
use crate::effects::{Effect, label};
use crate::format::counted;
use crate::overview::capitalised;
use crate::sections::describe_span;
use groundhog_core::figures::Span;
use groundhog_core::outcome::Outcome;

/// The legend names the shaded kinds of fault if there are at most this many.
const MAX_NAMED_KINDS: usize = 2;

/// Faults of one kind share a flag if they begin within one part in this many of the time axis.
const EPISODE_DIVISOR: u64 = 8;
const MAX_FLAGS: usize = 8;

const RECOVERY_BAR_OPACITY: f64 = 0.45;

/// The maximum number of faults in a tooltip.
const MAX_FAULTS_PER_TOOLTIP: usize = 5;

/// The height of a row in the chart of faults, in pixels.
const ROW_HEIGHT: u32 = 36;

/// The top and bottom of a bar, as fractions of its row. The row's caption is above it.
const BAR_TOP: f64 = 0.62;
const BAR_BOTTOM: f64 = 0.92;

/// The opacity of the bars of a kind that cost no message.
const HARMLESS_OPACITY: f64 = 0.55;

/// A band gets darker with each active fault, up to `MAX_SHADED_FAULTS`.
const BASE_OPACITY: f64 = 0.12;
const OPACITY_PER_FAULT: f64 = 0.06;
const MAX_SHADED_FAULTS: usize = 5;

/// A kind of fault is shaded if it is in effect for less than one part in this many of the time axis. Shading a
/// longer one would hide the others.
const SHORT_DIVISOR: u64 = 2;

/// The time axis is divided into this many columns. No band or bar is narrower than a column, which also
/// bounds their number.
const COLUMNS: u64 = 400;

/// The time of the last start or end of a fault. The end of the run does not count as the end of a fault.
pub(super) fn last_change_ns(outcome: &Outcome) -> u64 {
    let spans = outcome.periods.faults.values().flatten();
    let changes = spans.map(|span| if span.until < outcome.covered { span.until } else { span.from });
    changes.max().map_or(0, |time| time.0)
}

/// The faults and attacks that struck in a run.
pub(super) struct Faults<'a> {
    /// The id of each kind, and its periods in order of their start.
    kinds: Vec<(&'static str, &'a [Span])>,
    /// Likewise, the times from the end of each fault until its recovery.
    recoveries: Vec<(&'static str, &'a [Span])>,
    /// The duration of one of the [`COLUMNS`].
    column_ns: u64,
    /// The end of the time axis.
    until_ns: u64,
    end_of_run_ns: u64,
}

impl<'a> Faults<'a> {
    pub fn new(outcome: &'a Outcome, until_ns: u64) -> Self {
        let visible = |spans: &'a [Span]| &spans[..spans.partition_point(|span| span.from.0 <= until_ns)];
        let periods = &outcome.periods;
        Self {
            kinds: periods.faults.iter().map(|(kind, spans)| (*kind, visible(spans))).collect(),
            recoveries: periods.recoveries.iter().map(|(kind, spans)| (*kind, visible(spans))).collect(),
            column_ns: until_ns.div_ceil(COLUMNS).max(1),
            until_ns,
            end_of_run_ns: outcome.covered.0,
        }
    }

    /// Adds background bands for the faults, and for the recoveries from them.
    pub fn shade(&self, plot: &mut Plot) {
        let faults = self.fault_bands(&plot.y_axis);
        let y_range = (plot.y_axis.from, plot.y_axis.until);
        // Overlapping shades would hide the data, so only the kind with the longest recovery that the chart shows whole
        // gets one.
        let longest = self.recoveries.iter().max_by_key(|(_, spans)| {
            spans.iter().filter(|span| span.until.0 <= self.until_ns).map(Span::length_ns).max()
        });
        if let Some((kind, spans)) = longest
            && spans.iter().any(|span| span.until.0 <= self.until_ns)
        {
            let name = format!("recovery from {}", label(kind));
            let shade = |band| Band { name: name.clone(), opacity: BASE_OPACITY, y_range, ..band };
            let bands = self.recovery_bands(kind, 0).into_iter().map(shade);
            plot.bands.extend(bands.flat_map(|band| self.parts_between(&faults, &band)));
        }
        plot.bands.extend(faults);
    }

    /// The visible parts of `band` that none of `faults` covers. Two shades in one place would look like one.
    fn parts_between(&self, faults: &[Band], band: &Band) -> Vec<Band> {
        let (from, until) = band.x_range;
        let starts = [from].into_iter().chain(faults.iter().map(|fault| fault.x_range.1.max(from)));
        let ends = faults.iter().map(|fault| fault.x_range.0.min(until)).chain([until]);
        let gaps = starts.zip(ends).filter(|(start, end)| end - start >= to_f64(self.column_ns));
        gaps.map(|x_range| Band { x_range, ..band.clone() }).collect()
    }

    /// Names each fault above the moment at which it begins, if there are few enough to tell apart.
    pub fn name(&self, plot: &mut Plot) {
        let mut flags = Vec::new();
        for (kind, spans) in &self.kinds {
            let episodes = merge_into_bars(spans, self.until_ns / EPISODE_DIVISOR);
            flags.extend(episodes.iter().map(|episode| (episode.first.from.0, *kind)));
        }
        if flags.len() <= MAX_FLAGS {
            flags.sort_unstable();
            plot.flags = flags.into_iter().map(|(at_ns, kind)| (to_f64(at_ns), label(kind))).collect();
        }
    }

    /// The bars in `row` for the recoveries from one kind that are long enough to see.
    fn recovery_bands(&self, kind: &str, row: u64) -> Vec<Band> {
        let Some((_, spans)) = self.recoveries.iter().find(|(other, _)| *other == kind) else {
            return Vec::new();
        };
        let mut bars = merge_into_bars(spans, 0);
        bars.retain(|bar| bar.until_ns - bar.first.from.0 >= self.column_ns);
        let band = |bar: &Bar<'_>| Band {
            name: "recovery".to_owned(),
            colour: RECOVERY,
            opacity: RECOVERY_BAR_OPACITY,
            // Probes can follow a recovery far beyond the time axis.
            x_range: (to_f64(bar.first.from.0), to_f64(bar.until_ns.min(self.until_ns))),
            ..bar.band_in_row(row, /* has_cost */ true)
        };
        bars.iter().map(band).collect()
    }

    /// Bands that darken with the number of active faults, in order of time.
    fn fault_bands(&self, y_axis: &Axis) -> Vec<Band> {
        let column_of = |ns: u64| (ns.min(self.until_ns) / self.column_ns) as usize;
        let is_short = |spans: &[Span]| {
            let bars = merge_into_bars(spans, self.column_ns);
            let covered_ns: u64 =
                bars.iter().map(|bar| bar.until_ns.min(self.until_ns) - bar.first.from.0).sum();
            covered_ns < self.until_ns / SHORT_DIVISOR
        };
        // A fault that never ends is not short, however little of it the chart shows.
        let is_shaded = |span: &&Span| span.length_ns() > 0 && span.until.0 < self.end_of_run_ns;
        let shaded_kinds = self
            .kinds
            .iter()
            .filter(|(_, spans)| is_short(spans) && spans.iter().any(|span| is_shaded(&span)));
        let names = Vec::from_iter(shaded_kinds.clone().map(|(kind, _)| label(kind)));
        let legend = if names.len() <= MAX_NAMED_KINDS { names.join(" or ") } else { "faults".to_owned() };
        let spans = Vec::from_iter(shaded_kinds.flat_map(|(_, spans)| *spans).filter(is_shaded));
        // For each column, the indexes of the spans that are active in it.
        let mut active_by_column: Vec<Vec<usize>> = vec![Vec::new(); column_of(self.until_ns) + 1];
        for (index, span) in spans.iter().enumerate() {
            for active in &mut active_by_column[column_of(span.from.0)..=column_of(span.until.0)] {
                active.push(index);
            }
        }
        // Adjacent columns with the same active faults form one band.
        let x_of = |column: u64| to_f64(column) * to_f64(self.column_ns);
        let mut start_column = 0;
        let mut bands = Vec::new();
        for columns in active_by_column.chunk_by(|left, right| left == right) {
            let end_column = start_column + columns.len() as u64;
            let active = &columns[0];
            if !active.is_empty() {
                let shaded_faults = active.len().min(MAX_SHADED_FAULTS);
                bands.push(Band {
                    name: legend.clone(),
                    tooltip: tooltip(active.iter().map(|index| spans[*index])),
                    colour: FAULT,
                    opacity: BASE_OPACITY + OPACITY_PER_FAULT * to_f64(shaded_faults as u64),
                    x_range: (x_of(start_column), x_of(end_column)),
                    y_range: (y_axis.from, y_axis.until),
                });
            }
            start_column = end_column;
        }
        bands
    }

    /// A timeline with a row for each kind that struck, whose caption says what it cost. Returns `None` if none
    /// did.
    ///
    /// `empty_chart` creates a chart with the given vertical axis.
    pub fn chart(&self, effects: &[Effect<'_>], empty_chart: impl FnOnce(Axis) -> Plot) -> Option<Plot> {
        let spans_of =
            |effect: &Effect<'_>| Some(self.kinds.iter().find(|(kind, _)| *kind == effect.kind)?.1);
        let rows = Vec::from_iter(effects.iter().filter_map(|effect| Some((effect, spans_of(effect)?))));
        if rows.is_empty() {
            return None;
        }
        let mut plot = empty_chart(Axis::rows(rows.len()));
        plot.height = ROW_HEIGHT * rows.len() as u32;
        for ((effect, spans), row) in rows.into_iter().zip(0..) {
            plot.row_captions.push(format!("{}: {}", capitalised(&label(effect.kind)), effect.caption()));
            plot.bands.extend(self.recovery_bands(effect.kind, row));
            let bars = merge_into_bars(spans, self.column_ns);
            plot.bands.extend(bars.iter().map(|bar| bar.band_in_row(row, !effect.seems_harmless())));
        }
        Some(plot)
    }
}

fn tooltip<'a>(spans: impl ExactSizeIterator<Item = &'a Span>) -> String {
    let omitted = spans.len().saturating_sub(MAX_FAULTS_PER_TOOLTIP);
    let mut lines: Vec<_> = spans.take(MAX_FAULTS_PER_TOOLTIP).map(describe_span).collect();
    if omitted > 0 {
        lines.push(format!("and {omitted} more"));
    }
    lines.join("\n")
}

/// A fault, or several that are too close to distinguish.
struct Bar<'a> {
    first: &'a Span,
    until_ns: u64,
    /// The number of faults after the first.
    merged_faults: u64,
}

impl Bar<'_> {
    fn band_in_row(&self, row: u64, has_cost: bool) -> Band {
        let mut tooltip = describe_span(self.first);
        if self.merged_faults > 0 {
            tooltip += &format!(", and {}", counted(self.merged_faults, "other fault"));
        }
        let x_range = (to_f64(self.first.from.0), to_f64(self.until_ns));
        // The vertical axis runs downwards, and row `n` covers `n..n + 1`.
        let y_range = (to_f64(row) + BAR_BOTTOM, to_f64(row) + BAR_TOP);
        let (colour, opacity) = if has_cost { (FAULT, 1.0) } else { (LABEL, HARMLESS_OPACITY) };
        Band { name: String::new(), tooltip, colour, opacity, x_range, y_range }
    }
}

/// Widens spans to `min_ns` and merges those that then overlap.
fn merge_into_bars(spans: &[Span], min_ns: u64) -> Vec<Bar<'_>> {
    let mut bars: Vec<Bar<'_>> = Vec::new();
    for span in spans {
        let until_ns = span.until.0.max(span.from.0.saturating_add(min_ns));
        match bars.last_mut().filter(|last| span.from.0 <= last.until_ns) {
            Some(last) => {
                last.until_ns = last.until_ns.max(until_ns);
                last.merged_faults += 1;
            }
            None => bars.push(Bar { first: span, until_ns, merged_faults: 0 }),
        }
    }
    bars
}
