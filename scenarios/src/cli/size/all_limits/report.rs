//! Presents all limits on the terminal, and as JSON, CSV and HTML.

use super::limit::{HEADROOM_PERCENT, IDS, Limit, PEERS, STREAMS};
use super::row::{self, Row};
use super::study::Study;
use super::{headline, page};
use crate::cli::size::assumptions;
use crate::cli::size::experiment::assignment;
use crate::cli::size::output::LABEL_WIDTH;
use crate::runner::exit::with_verdict;
use crate::support::invocation::current_command_line;
use crate::support::print::text;
use crate::support::sizing::metrics::{Metric, Metrics};
use crate::support::sizing::requirement::can_bind;
use groundhog_reports::sizing::TableReport;
use groundhog_reports::{Failure, ReportError, count, csv, labelled, table, write_files};
use groundhog_sim::metrics::UTILISATION;
use serde::Serialize;
use serde_json::{Value, json};
use std::path::Path;

const WARNING: &str = "warning";

/// Other limits bound these gauges, or they refuse nothing when they are full.
const IMPLIED_GAUGES: [&str; 6] =
    ["busiest-lane", "fullest-store", "sender-table", "references-sent", "references-received", "tombstones"];

/// The fields are those of docs/summary.schema.json.
#[derive(Default, Serialize)]
pub struct Report {
    question: String,
    answer: String,
    headroom_percent: u64,
    limits: Vec<Row>,
    /// `None` after a failure.
    settings: Option<Vec<String>>,
    #[serde(flatten)]
    service: headline::Service,
    memory_bytes: Option<u64>,
    disk_busy_percent: Option<u64>,
    cpu_busy_percent: Option<u64>,
    assumes: Option<String>,
    confirmed: Option<String>,
    notes: Vec<String>,
    warnings: Vec<String>,
    repeat: String,
    #[serde(skip)]
    headroom: Option<String>,
    /// The parts of the HTML report that the terminal lacks.
    #[serde(skip)]
    page: TableReport,
    #[serde(skip)]
    pub failures: Vec<Failure>,
}

impl Report {
    pub fn new(study: Study<'_>) -> Self {
        let mut report = Self {
            question: study.name.to_owned(),
            answer: "The peaks could not be measured.".to_owned(),
            headroom_percent: HEADROOM_PERCENT,
            repeat: current_command_line(),
            ..Self::default()
        };
        if let Some(measured) = &study.measured {
            let metrics = &measured.metrics;
            report.limits = row::all(&study.limits);
            report.answer = headline::describe_limits(&report.limits, &study.scenario);
            if let Some(runs) = study.runs_at_recommended() {
                report.service = headline::Service::of(&runs.metrics);
                report.answer += &report.service.describe();
            }
            if study.failures.is_empty() {
                report.settings = Some(study.changes().iter().map(assignment).collect());
            } else {
                report.answer = format!("These values are not confirmed. {}", report.answer);
            }
            report.answer += &crate::support::traffic_log::doubts(&measured.scenario);
            report.page = page::new(&report.limits, &study.limits, measured);
            report.memory_bytes = memory_bytes(&study.limits, metrics);
            [report.disk_busy_percent, report.cpu_busy_percent, _] =
                UTILISATION.map(|gauge| peak(metrics, gauge));
            report.headroom = Some(study.describe_headroom());
            report.assumes = assumptions::describe(&measured.scenario, metrics);
            report.confirmed = study.describe_confirmation();
            report.notes = study.notes();
            report.notes.extend(describe_unknown_gauges(&study.limits, metrics));
            report.warnings = study.warnings();
        }
        Self { failures: study.failures, ..report }
    }

    /// The labels and texts below the table.
    fn details(&self) -> Vec<(&'static str, String)> {
        let memory = self
            .memory_bytes
            .map(|bytes| format!("The tables take at most {} bytes at their peak.", count(bytes)));
        let busy = self.disk_busy_percent.zip(self.cpu_busy_percent);
        let busy =
            busy.map(|(disk, cpu)| format!("On average, the disk is {disk}% busy and the processor {cpu}%."));
        let optional = [
            ("memory", memory),
            ("utilisation", busy),
            ("headroom", self.headroom.clone()),
            ("assumes", self.assumes.clone()),
            ("confirmed", self.confirmed.clone()),
        ];
        let mut details =
            Vec::from_iter(optional.into_iter().filter_map(|(label, text)| Some((label, text?))));
        details.extend(self.notes.iter().map(|note| ("note", note.clone())));
        details.extend(self.warnings.iter().map(|warning| (WARNING, warning.clone())));
        details
    }

    /// The labels and texts that can be pasted, and so are never wrapped.
    fn commands(&self) -> Vec<(&'static str, String)> {
        let settings = self.settings.as_ref().map(|settings| {
            if settings.is_empty() {
                "Keep the present values.".to_owned()
            } else {
                format!("--set {}", settings.join(" --set "))
            }
        });
        settings
            .map(|settings| ("settings", settings))
            .into_iter()
            .chain([("repeat", self.repeat.clone())])
            .collect()
    }

    pub fn details_text(&self) -> String {
        let mut out = String::new();
        for (label, text) in self.details() {
            out += &labelled(label, &text, LABEL_WIDTH, text::width());
        }
        for (label, text) in self.commands() {
            out += &format!("{:LABEL_WIDTH$}{text}\n", format!("  {label}"));
        }
        out
    }

    pub fn terminal_text(&self) -> String {
        let mut out = text::wrapped(&self.answer, text::width(), 0) + "\n\n";
        if !self.limits.is_empty() {
            out += &table(&row::HEADINGS, &Vec::from_iter(self.limits.iter().map(Row::cells)), text::width());
            out.push('\n');
        }
        out + &self.details_text()
    }

    pub fn csv(&self) -> String {
        csv(&row::CSV_HEADINGS, &Vec::from_iter(self.limits.iter().map(Row::csv_cells)))
    }

    pub fn to_json(&self) -> Value {
        with_verdict("size-limits", json!(self), &self.failures)
    }

    /// Writes every file of `--out`.
    pub fn write(&self, folder: &Path) -> Result<(), ReportError> {
        let summary = text::as_json(&self.to_json());
        write_files(folder, &[("summary.json".to_owned(), summary), ("limits.csv".to_owned(), self.csv())])?;
        let mut page = self.page.clone();
        page.title = format!("Limits of {}", self.question);
        page.answer.clone_from(&self.answer);
        let describe =
            |failure: &Failure| (failure.exit.verdict(), format!("{}: {}", failure.what, failure.saw));
        (page.warnings, page.details) = self.details().into_iter().partition(|(label, _)| *label == WARNING);
        page.warnings.extend(self.failures.iter().map(describe));
        page.commands = self.commands();
        page.write(folder).map(drop)
    }
}

/// The gauges of a third-party protection have no key that `size` knows.
fn describe_unknown_gauges(limits: &[Limit], metrics: &Metrics) -> Vec<String> {
    let is_known = |gauge: &str| {
        // A name with a dot is a cell of a table, not a limit.
        gauge.contains('.')
            || IMPLIED_GAUGES.contains(&gauge)
            || limits.iter().any(|limit| limit.gauge() == Some(gauge))
    };
    let unknown =
        metrics.gauges().filter(|(gauge, used)| used.most > 0 && can_bind(gauge, &[]) && !is_known(gauge));
    unknown
        .map(|(gauge, used)| {
            format!(
                "{gauge} reached {} of {}; size its key with --vary.",
                count(used.most),
                count(used.limit)
            )
        })
        .collect()
}

fn peak(metrics: &Metrics, name: &str) -> Option<u64> {
    match metrics.get(name)? {
        Metric::Gauge(used) => Some(used.most),
        Metric::Level(level) => Some(level as u64),
        _ => None,
    }
}

fn memory_bytes(limits: &[Limit], metrics: &Metrics) -> Option<u64> {
    let table = limits.iter().find(|limit| [PEERS, STREAMS, IDS].contains(&limit.path));
    if table.is_some_and(|table| table.missing_key.is_some()) {
        return None;
    }
    let entries = table.map_or(0, |table| table.peak().min(table.highest));
    // The footprint of a store is that at the end of a run, when senders may have been forgotten.
    let records = peak(metrics, "footprint.records")?;
    let most_records = records.max(entries).max(peak(metrics, "fullest-store").unwrap_or(0));
    (peak(metrics, "footprint.memory")? * most_records).checked_div(records)
}
