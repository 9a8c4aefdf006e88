//! Shows the faults of a run: behind other charts, and in a chart of their own.

use super::theme::FAULT;
use super::{Axis, Band, FaultLabel, Plot, to_f64};
use crate::format::counted;
use crate::sections::span_words;
use groundhog_sim::outcome::{FaultSpan, Outcome};
use groundhog_sim::plan::Plan;
use std::collections::BTreeMap;

const LEGEND: &str = "active faults (darker: more at once)";

/// The maximum number of faults in a tooltip.
const MAX_NAMED: usize = 5;

const ROW_HEIGHT: u32 = 34;

/// With more rows than this, the faults of one kind share a row.
const MAX_ROWS: usize = 12;

/// The narrowest band or bar is the chart's width divided by this. It also bounds their number.
const COLUMNS: u64 = 400;

/// The faults that took effect, in order of their start.
pub(super) struct Faults<'a> {
    spans: Vec<&'a FaultSpan>,
    labels: Vec<FaultLabel>,
    column_ns: u64,
    until_ns: u64,
}

impl<'a> Faults<'a> {
    pub fn new(plan: &Plan, outcome: &'a Outcome, until_ns: u64) -> Self {
        let kinds: BTreeMap<_, _> = plan.faults.iter().map(|fault| (fault.id, &fault.kind)).collect();
        let mut spans: Vec<_> = outcome.fault_spans.iter().filter(|span| span.from.0 <= until_ns).collect();
        spans.sort_by_key(|span| span.from);
        let label = |span: &&FaultSpan| FaultLabel {
            at: to_f64(span.from.0),
            kind: span.kind.replace('-', " "),
            nodes: kinds.get(&span.fault).map(|kind| kind.nodes()).unwrap_or_default(),
        };
        let labels = spans.iter().map(label).collect();
        Self { spans, labels, column_ns: until_ns.div_ceil(COLUMNS).max(1), until_ns }
    }

    /// Adds labelled background bands that darken with the number of active faults.
    pub fn shade(&self, plot: &mut Plot) {
        let column = |ns: u64| (ns.min(self.until_ns) / self.column_ns) as usize;
        let mut columns = vec![Vec::new(); column(u64::MAX) + 1];
        for (index, span) in self.spans.iter().enumerate() {
            columns[column(span.from.0)..=column(span.until.0)]
                .iter_mut()
                .for_each(|active| active.push(index));
        }
        let mut from = 0;
        for alike in columns.chunk_by(|one, next| one == next) {
            let until = from + alike.len() as u64;
            let active = &alike[0];
            if !active.is_empty() {
                plot.bands.push(Band {
                    name: LEGEND.to_owned(),
                    tooltip: self.tooltip(active),
                    colour: FAULT,
                    opacity: 0.16 + 0.08 * to_f64(active.len().min(5) as u64),
                    x_range: (to_f64(from) * to_f64(self.column_ns), to_f64(until) * to_f64(self.column_ns)),
                    y_range: (plot.y.from, plot.y.until),
                });
            }
            from = until;
        }
        plot.fault_labels.clone_from(&self.labels);
    }

    fn tooltip(&self, active: &[usize]) -> String {
        let mut lines: Vec<_> =
            active.iter().take(MAX_NAMED).map(|index| span_words(self.spans[*index])).collect();
        if active.len() > lines.len() {
            lines.push(format!("and {} more", active.len() - lines.len()));
        }
        lines.join("\n")
    }

    /// A timeline with a row for each kind of fault and, if there is room, each target. `None` without faults.
    pub fn chart(&self, empty_chart: impl FnOnce(Axis) -> Plot) -> Option<Plot> {
        if self.spans.is_empty() {
            return None;
        }
        let mut rows = self.rows(FaultLabel::text);
        let is_crowded = rows.len() > MAX_ROWS;
        if is_crowded {
            rows = self.rows(|label| label.kind.clone());
        }
        let mut plot = empty_chart(Axis::rows(rows.len()));
        plot.height = ROW_HEIGHT * rows.len() as u32;
        if is_crowded {
            plot.fault_labels.clone_from(&self.labels);
        }
        for ((caption, spans), row) in rows.into_iter().zip(0..) {
            plot.row_captions.push(caption);
            for bar in bars(&spans, self.column_ns) {
                let mut tooltip = span_words(bar.first);
                if bar.others > 0 {
                    tooltip += &format!(", and {}", counted(bar.others, "other fault"));
                }
                let x_range = (to_f64(bar.first.from.0), to_f64(bar.until_ns));
                let y_range = (to_f64(row) + 0.92, to_f64(row) + 0.68);
                plot.bands.push(Band {
                    name: String::new(),
                    tooltip,
                    colour: FAULT,
                    opacity: 1.0,
                    x_range,
                    y_range,
                });
            }
        }
        Some(plot)
    }

    fn rows(&self, caption: impl Fn(&FaultLabel) -> String) -> BTreeMap<String, Vec<&'a FaultSpan>> {
        let mut rows: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (span, label) in self.spans.iter().zip(&self.labels) {
            rows.entry(caption(label)).or_default().push(*span);
        }
        rows
    }
}

/// A fault, or several that are too close to distinguish.
struct Bar<'a> {
    first: &'a FaultSpan,
    until_ns: u64,
    others: u64,
}

/// Widens spans to `min_ns` and merges those that then overlap.
fn bars<'a>(spans: &[&'a FaultSpan], min_ns: u64) -> Vec<Bar<'a>> {
    let mut bars: Vec<Bar<'_>> = Vec::new();
    for span in spans {
        let until_ns = span.until.0.max(span.from.0.saturating_add(min_ns));
        match bars.last_mut().filter(|last| span.from.0 <= last.until_ns) {
            Some(last) => {
                last.until_ns = last.until_ns.max(until_ns);
                last.others += 1;
            }
            None => bars.push(Bar { first: span, until_ns, others: 0 }),
        }
    }
    bars
}
