//! Presents all limits on the terminal, and as JSON, CSV and HTML.

use super::alternatives::Alternative;
use super::excerpt::Excerpt;
use super::row::{self, Row};
use super::study::{SUBJECT, Study};
use super::{headline, page};
use crate::process::invocation::current_command_line;
use crate::process::print::text;
use crate::requirements::metrics::Metrics;
use crate::requirements::requirement::can_bind;
use crate::results::exit::with_verdict;
use crate::sizing::assumptions;
use crate::sizing::experiment::assignment;
use crate::sizing::limit::{HEADROOM_PERCENT, PEERS, find, sender_table};
use crate::sizing::output::{LABEL_WIDTH, Presentation};
use crate::sizing::runs::run_command;
use groundhog_core::metrics::capacity::UTILISATION;
use groundhog_core::words::{count, counted};
use groundhog_reports::csv::csv;
use groundhog_reports::folder::atomic_write::write_files;
use groundhog_reports::sizing::TableReport;
use groundhog_reports::text::labelled;
use groundhog_reports::text::table::table;
use groundhog_reports::{Exit, Failure, ReportError};
use groundhog_sim::protection::Limit;
use serde::Serialize;
use serde_json::{Value, json};
use std::path::Path;

const WARNING: &str = "warning";

const GUARD_MEMORY: &str = " That is the worst case, in which each peer has sent thousands of messages. A peer with few \
    takes a small part of it.";

/// The fields are those of docs/summary.schema.json.
#[derive(Default, Serialize)]
pub struct Report {
    question: String,
    answer: String,
    headroom_percent: u64,
    limits: Vec<Row>,
    /// `None` after a failure.
    settings: Option<Vec<String>>,
    alternatives: Vec<Alternative>,
    #[serde(flatten)]
    service: headline::Service,
    memory_bytes: Option<u64>,
    disk_busy_percent: Option<u64>,
    cpu_busy_percent: Option<u64>,
    assumes: Option<String>,
    confirmed: Option<String>,
    excerpt: Option<Excerpt>,
    /// The command that confirms the advice from an excerpt.
    whole_log: Option<String>,
    notes: Vec<String>,
    warnings: Vec<String>,
    repeat: String,
    #[serde(skip)]
    headroom: Option<String>,
    #[serde(skip)]
    memory_remark: &'static str,
    /// Whether the terminal shows the limits that need no change.
    #[serde(skip)]
    is_verbose: bool,
    /// The notes without those on such limits.
    #[serde(skip)]
    brief_notes: Vec<String>,
    /// The parts of the HTML report that the terminal lacks.
    #[serde(skip)]
    page: TableReport,
    #[serde(skip)]
    failures: Vec<Failure>,
}

impl Report {
    pub fn new(study: Study<'_>, growth: Option<(String, Vec<Failure>)>, is_verbose: bool) -> Self {
        let mut report = Self {
            question: study.name.to_owned(),
            answer: "The peaks could not be measured.".to_owned(),
            headroom_percent: HEADROOM_PERCENT,
            repeat: current_command_line(),
            memory_remark: find(&study.limits, PEERS).map_or("", |_| GUARD_MEMORY),
            is_verbose,
            ..Self::default()
        };
        if let Some(measured) = &study.measured {
            report.limits = row::all(&study.limits);
            report.answer =
                headline::describe_limits(&report.limits, &study.scenario, study.excerpt.is_some());
            if let Some(runs) = &study.at_recommended {
                let describe =
                    if study.excerpt.is_some() { headline::service_of_excerpt } else { headline::service };
                let (service, text) = describe(study.at_present.as_ref(), runs);
                report.service = service;
                report.answer += &text;
                if sender_table(&study.limits).is_none_or(|table| table.missing_key.is_none()) {
                    report.memory_bytes =
                        Some(runs.metrics.footprint.memory_bytes).filter(|bytes| *bytes > 0);
                }
                // The means of an excerpt include the time of the messages that it leaves out.
                if study.excerpt.is_none() {
                    [report.disk_busy_percent, report.cpu_busy_percent, _] =
                        UTILISATION.map(|gauge| runs.metrics.peak(gauge));
                }
            }
            if let Some(Failure { what, saw, .. }) = study.failures.first() {
                let cause = if what == SUBJECT { format!(": {saw}") } else { String::new() };
                report.answer = format!("The recommended values are not confirmed{cause}. {}", report.answer);
            } else {
                report.settings = Some(study.changes().iter().map(assignment).collect());
                if study.excerpt.is_some() {
                    let command = run_command(study.name, &study.changes(), " --require undelivered==0");
                    report.whole_log = Some(command);
                }
            }
            report.answer += &crate::input::traffic_log::doubts(&study.scenario);
            report.page =
                page::new(&report.limits, &study.limits, measured, &study.scenario, study.excerpt.is_some());
            report.headroom = Some(study.describe_headroom());
            report.assumes = assumptions::describe(&measured.scenario, &measured.metrics);
            report.confirmed = study.describe_confirmation();
            let unknown = describe_unknown_gauges(&study.scenario.protection.all_limits(), &measured.metrics);
            let is_brief =
                |key: &str| report.limits.iter().any(|row| row.key == key && row.needs_attention());
            report.brief_notes = [study.notes(is_brief), unknown.clone()].concat();
            report.notes = [study.notes(|_| true), unknown].concat();
            report.warnings = study.warnings();
        }
        let doubts = if study.failures.is_empty() { study.doubts() } else { Vec::new() };
        let mut failures = study.failures;
        if let Some((sentence, of_search)) = growth {
            report.answer += &format!(" {sentence}");
            failures.extend(of_search);
        }
        failures.extend(doubts.into_iter().map(|doubt| Failure::new(Exit::Incomplete, SUBJECT, doubt)));
        Self { failures, alternatives: study.alternatives, excerpt: study.excerpt, ..report }
    }

    /// The labels and texts below the table.
    fn details(&self, is_verbose: bool) -> Vec<(&'static str, String)> {
        let memory = self.memory_bytes.map(|bytes| {
            format!("The tables take at most {} bytes at their peak.{}", count(bytes), self.memory_remark)
        });
        let busy = self.disk_busy_percent.zip(self.cpu_busy_percent);
        let busy =
            busy.map(|(disk, cpu)| format!("On average, the disk is {disk}% busy and the processor {cpu}%."));
        let optional = [
            ("memory", memory),
            ("utilisation", busy),
            ("headroom", if is_verbose { self.headroom.clone() } else { None }),
            ("simulated", self.excerpt.as_ref().map(Excerpt::describe)),
            ("assumes", self.assumes.clone()),
            ("confirmed", self.confirmed.clone()),
        ];
        let mut details =
            Vec::from_iter(optional.into_iter().filter_map(|(label, text)| Some((label, text?))));
        let notes = if is_verbose { &self.notes } else { &self.brief_notes };
        details.extend(notes.iter().map(|note| ("note", note.clone())));
        details.extend(self.warnings.iter().map(|warning| (WARNING, warning.clone())));
        details.extend(self.alternatives.iter().map(|alternative| ("trade", alternative.trade.clone())));
        details
    }

    /// The labels and texts that can be pasted, and so are never wrapped.
    fn commands(&self) -> Vec<(&'static str, String)> {
        let options = |settings: &[String]| match settings {
            [] => "Keep the present values.".to_owned(),
            _ => format!("--set {}", settings.join(" --set ")),
        };
        let mut commands =
            Vec::from_iter(self.settings.iter().map(|settings| ("settings", options(settings))));
        commands.extend(self.alternatives.iter().map(|other| ("alternative", options(&other.settings))));
        commands.extend(self.whole_log.clone().map(|command| ("whole log", command)));
        commands.push(("repeat", self.repeat.clone()));
        commands
    }

    fn labelled_details(&self, is_verbose: bool, commands: &[(&str, String)]) -> String {
        let paragraph = |(label, text): (&str, String)| labelled(label, &text, LABEL_WIDTH, text::width());
        String::from_iter(self.details(is_verbose).into_iter().map(paragraph)) + &unwrapped(commands)
    }

    /// The confirmed changes, each with the field that sets it in the engine.
    fn changes_table(&self) -> String {
        let changed = self.limits.iter().filter(|row| row.recommended != row.present);
        let cells = |row: &Row| {
            let value = row.recommended.map(count).unwrap_or_default();
            vec![row.key.to_owned(), value, row.field.unwrap_or("-").to_owned()]
        };
        let rows = Vec::from_iter(changed.map(cells));
        if rows.is_empty() {
            String::new()
        } else {
            table(&["set", "to", "engine"], &rows, text::width()) + "\n"
        }
    }

    fn limits_table(&self) -> String {
        let shown = self.limits.iter().filter(|row| self.is_verbose || row.needs_attention());
        let mut rows = Vec::from_iter(shown.map(Row::cells));
        // One table of that width would wrap its keys.
        let fields = Vec::from_iter(rows.iter_mut().map(|cells| vec![cells[0].clone(), cells.remove(5)]));
        let [headings @ .., field_heading] = row::HEADINGS;
        let mut out = if rows.is_empty() { String::new() } else { table(&headings, &rows, text::width()) };
        if rows.len() < self.limits.len() {
            let hidden = counted((self.limits.len() - rows.len()) as u64, "limit");
            out += &format!("  -v adds {hidden} that can stay the same.\n");
        } else if self.is_verbose && !rows.is_empty() {
            out += &format!("\n{}", table(&[headings[0], field_heading], &fields, text::width()));
        }
        if out.is_empty() { out } else { out + "\n" }
    }
}

impl Presentation for Report {
    fn failures(&mut self) -> &mut Vec<Failure> {
        &mut self.failures
    }

    fn details_text(&self) -> String {
        self.labelled_details(/* is_verbose */ true, &self.commands())
    }

    fn terminal_text(&self) -> String {
        let mut out = text::wrapped(&self.answer, text::width(), 0) + "\n\n";
        let mut commands = self.commands();
        if self.settings.is_some() {
            let settings = commands.remove(0);
            out += &format!("{}{}\n", self.changes_table(), unwrapped(&[settings]));
        }
        out + &self.limits_table() + &self.labelled_details(self.is_verbose, &commands)
    }

    fn csv(&self) -> String {
        csv(&row::CSV_HEADINGS, self.limits.iter().map(Row::csv_cells))
    }

    fn to_json(&self) -> Value {
        with_verdict("size-limits", json!(self), &self.failures)
    }

    fn write(&self, folder: &Path) -> Result<(), ReportError> {
        let summary = text::as_json(&self.to_json());
        write_files(folder, &[("summary.json".to_owned(), summary), ("limits.csv".to_owned(), self.csv())])?;
        let mut page = self.page.clone();
        page.title = format!("Limits of {}", self.question);
        page.answer.clone_from(&self.answer);
        let describe =
            |failure: &Failure| (failure.exit.verdict(), format!("{}: {}", failure.what, failure.saw));
        (page.warnings, page.details) =
            self.details(/* is_verbose */ true).into_iter().partition(|(label, _)| *label == WARNING);
        page.warnings.extend(self.failures.iter().map(describe));
        page.commands = self.commands();
        page.write(folder).map(drop)
    }
}

fn unwrapped(commands: &[(&str, String)]) -> String {
    commands.iter().map(|(label, text)| format!("{:LABEL_WIDTH$}{text}\n", format!("  {label}"))).collect()
}

/// The gauges that belong to no declared limit.
fn describe_unknown_gauges(limits: &[Limit], metrics: &Metrics) -> Vec<String> {
    let is_known = |gauge: &str| {
        // A name with a dot is a cell of a table, not a limit.
        let mut declared = limits.iter().flat_map(|limit| &limit.facts.gauges);
        gauge.contains('.') || declared.any(|declared| declared.id() == gauge)
    };
    let mut notes = Vec::new();
    for (gauge, used) in metrics.gauges() {
        if used.most > 0 && can_bind(gauge, &[]) && !is_known(gauge) {
            let [peak, limit] = [used.most, used.limit].map(count);
            notes.push(format!("{gauge} reached {peak} of {limit}; size its key with --vary."));
        }
    }
    notes
}
