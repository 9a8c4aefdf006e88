//! Tables of results for both the terminal and the HTML report.
//!
//! A [`Section`] is one table. It holds formatted cells and no layout. The child modules build the sections,
//! except for the table of spans of simulated time, which both metrics and faults use.

pub mod adjusted;
pub(crate) mod cases;
mod coverage;
mod metrics;
pub(crate) mod network;
pub(crate) mod style;

pub(crate) use coverage::{run_coverage_table, scenario_coverage_table, swarm_table};
pub(crate) use metrics::{counts_with_shares, latency_table, sections};

use crate::format::duration;
use groundhog_core::figures::Span;
use groundhog_core::units::SimTime;
use style::StyledCell;

/// A table of results. The first column holds names, and the others hold numbers.
#[derive(Clone, Debug, Default)]
pub(crate) struct Section {
    /// Usually the id of the metric. The terminal uses it as a label.
    pub id: &'static str,
    pub title: &'static str,
    /// An explanation of the table. It may be empty.
    pub note: String,
    pub headings: Vec<&'static str>,
    pub rows: Vec<Vec<StyledCell>>,
    /// Whether each row is just a name and its count, perhaps with its share.
    is_tally: bool,
    /// Whether the terminal shows it without `--verbose`.
    pub is_shown_by_default: bool,
}

impl Section {
    /// A table whose cells have no colour or bar.
    pub(crate) fn plain(headings: Vec<&'static str>, rows: Vec<Vec<String>>) -> Self {
        let unstyled = |row: Vec<String>| row.into_iter().map(StyledCell::from).collect();
        Self::styled(headings, rows.into_iter().map(unstyled).collect())
    }

    pub(crate) fn styled(headings: Vec<&'static str>, rows: Vec<Vec<StyledCell>>) -> Self {
        Self { headings, rows, ..Self::default() }
    }

    pub(crate) fn text_rows(&self) -> Vec<Vec<String>> {
        self.rows.iter().map(|row| row.iter().map(|cell| cell.text.clone()).collect()).collect()
    }

    pub(crate) fn with_id_and_title(self, id: &'static str, title: &'static str) -> Self {
        Self { id, title, ..self }
    }

    pub(crate) fn with_note(self, note: impl Into<String>) -> Self {
        Self { note: note.into(), ..self }
    }

    /// Whether it is empty or only a list of counts. The terminal shows such a section on one line.
    pub(crate) fn is_inline(&self) -> bool {
        self.rows.is_empty() || self.is_tally
    }
}

fn span_length(from: SimTime, until: SimTime) -> String {
    if from == until { "instantaneous".to_owned() } else { duration(until.0 - from.0) }
}

/// Describes a fault in one line, with its duration and start.
pub(crate) fn describe_span(span: &Span) -> String {
    format!("{}, {} from {}", span.label, span_length(span.from, span.until), span.from)
}

/// A row for each span.
pub(crate) fn span_table<'s>(
    label_heading: &'static str,
    spans: impl IntoIterator<Item = &'s Span>,
) -> Section {
    let row =
        |span: &Span| vec![span.label.clone(), span_length(span.from, span.until), span.from.to_string()];
    Section::plain(vec![label_heading, "for", "from"], spans.into_iter().map(row).collect())
}
