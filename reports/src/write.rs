//! Writes the files of an output folder: the HTML report, its charts, latency histograms and the
//! machine-readable results.

use crate::compare::{Comparison, Side};
use crate::curves::Sizing;
use crate::failure::Exit;
use crate::folder::{CHECKPOINTS, PLAN, ReportError, SUMMARY, write_files};
use crate::format::hex;
use crate::histograms::histograms;
use crate::history::{KnownPeriod, NightlyRun};
use crate::junit::junit;
use crate::messages::messages_csv;
use crate::page::{
    Attachment, comparison_page, curves_page, history_page, report_page, search_page, table_page,
};
use crate::plot::Charts;
use crate::report::Report;
use crate::sizing::{SearchReport, TableReport};
use crate::summary::summary;
use std::path::{Path, PathBuf};

const HTML_REPORT: &str = "report.html";

/// Writes `report.html`, `summary.json`, `junit.xml` and related files, and returns the path of the first.
///
/// Set `is_interim` for an interim report, which omits chart and histogram files.
///
/// # Errors
/// If a file cannot be written. No file is left half-written.
pub fn write(folder: &Path, report: &Report<'_>, is_interim: bool) -> Result<PathBuf, ReportError> {
    // A long run writes an interim report every second, and can have hundreds of histograms.
    let histograms = if is_interim { Vec::new() } else { histograms(report) };
    if !histograms.is_empty() {
        write_files(&folder.join("histograms"), &histograms)?;
    }
    let mut attachments = machine_readable_files(report);
    if let Some((log, _)) = report.messages {
        let description = "what became of each message, and why";
        attachments.push(Attachment { name: "messages.csv", description, content: messages_csv(log) });
    }
    let mut charts = Charts::default();
    // Rendering the HTML also adds each of its charts to `charts`.
    let page = report_page(report, &attachments, &mut charts);
    let mut files = vec![(HTML_REPORT.to_owned(), page)];
    if !is_interim {
        write_charts(folder, &charts)?;
    }
    files.extend(attachments.into_iter().map(|file| (file.name.to_owned(), file.content)));
    write_files(folder, &files)?;
    Ok(folder.join(HTML_REPORT))
}

/// The files that accompany the HTML report, each with the description that the report gives for it.
fn machine_readable_files(report: &Report<'_>) -> Vec<Attachment> {
    let plan = report.run.map(|(plan, _)| plan.to_json());
    let to_hex_lines =
        |checkpoints: &[[u8; 8]]| checkpoints.iter().map(|digest| hex(digest) + "\n").collect();
    let checkpoints = report.run.map(|(_, outcome)| to_hex_lines(&outcome.checkpoints));
    let checkpoints_note =
        "a digest every 1,024 events, which groundhog compare uses to find where two runs diverge";
    // The first three files have content only in the report of a single run.
    let candidates = [
        (PLAN, "all actions and faults of this run; the input of groundhog replay", plan),
        (CHECKPOINTS, checkpoints_note, checkpoints),
        ("trace.json", "all events of the run; open it at ui.perfetto.dev", report.trace.map(str::to_owned)),
        (SUMMARY, "all results and metrics as JSON", Some(summary(report))),
        ("junit.xml", "the verdicts as JUnit XML, for CI", Some(junit(report))),
    ];
    let mut attachments = Vec::new();
    for (name, description, content) in candidates {
        if let Some(content) = content {
            attachments.push(Attachment { name, description, content });
        }
    }
    attachments
}

impl SearchReport {
    /// Writes `report.html` and `charts/*.svg`, and returns the path of the former.
    ///
    /// # Errors
    /// [`ReportError`] if a file cannot be written.
    pub fn write(&self, folder: &Path) -> Result<PathBuf, ReportError> {
        write_page(folder, HTML_REPORT, |charts| search_page(self, charts))
    }
}

impl TableReport {
    /// Writes `report.html` with its charts, and returns its path.
    pub fn write(&self, folder: &Path) -> Result<PathBuf, ReportError> {
        write_page(folder, HTML_REPORT, |charts| table_page(self, charts))
    }
}

/// Writes the curves as `report.html`, with its chart, and returns its path.
/// `repeat` is the command line that repeats the experiment.
///
/// # Errors
/// [`ReportError`] if a file cannot be written.
pub fn write_sizing(folder: &Path, sizing: &Sizing<'_>, repeat: &str) -> Result<PathBuf, ReportError> {
    write_page(folder, HTML_REPORT, |charts| curves_page(sizing, repeat, charts))
}

/// Writes the history as `nightly.html`, with its charts and known failures, and returns its path.
///
/// # Errors
/// [`ReportError`] if a file cannot be written.
pub fn write_nights(
    folder: &Path,
    nights: &[NightlyRun],
    known: &[KnownPeriod<'_>],
) -> Result<PathBuf, ReportError> {
    write_page(folder, "nightly.html", |charts| history_page(nights, known, charts))
}

/// Writes a comparison as `report.html`, with its charts, and returns its path. `sides` has both sides of each of
/// its scenarios.
///
/// # Errors
/// [`ReportError`] if a file cannot be written.
pub fn write_comparison(
    folder: &Path,
    comparison: &Comparison<'_>,
    sides: &[[Side<'_>; 2]],
    exit: Exit,
) -> Result<PathBuf, ReportError> {
    write_page(folder, HTML_REPORT, |charts| comparison_page(comparison, sides, exit, charts))
}

/// Writes the HTML that `render` returns, and the charts that it adds. Returns the path of the HTML file.
fn write_page(
    folder: &Path,
    name: &str,
    render: impl FnOnce(&mut Charts) -> String,
) -> Result<PathBuf, ReportError> {
    let mut charts = Charts::default();
    let page = render(&mut charts);
    write_charts(folder, &charts)?;
    write_files(folder, &[(name.to_owned(), page)])?;
    Ok(folder.join(name))
}

fn write_charts(folder: &Path, charts: &Charts) -> Result<(), ReportError> {
    if !charts.files.is_empty() {
        write_files(&folder.join("charts"), &charts.files)?;
    }
    Ok(())
}
