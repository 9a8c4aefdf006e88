//! The options, runs and output that `size slot-floor` and `size custody` share.
//!
//! The series of loads is repeated for each value of a second parameter, which gives one curve of the chart.

use crate::error::Result;
use crate::process::invocation::current_command_line;
use crate::process::print::progress::Progress;
use crate::process::print::text;
use crate::results::exit::{WriteErrors, claim_folder, exit_on_interrupt, print_failures, with_verdict};
use clap::Args;
use groundhog_reports::curves::Sizing;
use groundhog_reports::folder::atomic_write::write_files;
use groundhog_reports::text::table::table;
use groundhog_reports::write::write_sizing;
use groundhog_reports::{Exit, Failure, RunFolder};
use groundhog_sim::outcome::Outcome;
use std::collections::BTreeSet;
use std::path::PathBuf;

/// The maximum number of curves in a chart.
const MAX_CURVES: usize = 4;

/// Options common to both commands.
#[derive(Args)]
pub struct RampOptions {
    /// The seed of every run.
    #[arg(long, value_name = "N", default_value_t = 0)]
    pub seed: u64,
    /// Write an HTML report and a JSON summary to this folder.
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

/// The most severe failure of the run at one `load`: a violation, an early stop, or a `mismatch` with the
/// formula. `command` is the subject of the last two.
pub fn load_failure(
    outcome: &Outcome,
    command: &str,
    load: &str,
    mismatch: Option<String>,
) -> Option<Failure> {
    let (exit, subject, message) = if let Some(violation) = outcome.violations.first() {
        (Exit::Broken, violation.invariant, violation.saw.clone())
    } else if let Some(cut) = &outcome.cut {
        (Exit::Incomplete, command, format!("the run was stopped early: {cut}"))
    } else {
        (Exit::Slow, command, mismatch?)
    };
    Some(Failure::new(exit, subject, format!("{load}: {message}")).repeat(current_command_line()))
}

impl RampOptions {
    /// Locks the output folder, then calls `run(curve, load)` for each distinct pair in ascending order.
    /// Returns the folder's lock, if there is a folder, and the results. `option` is the flag that selects
    /// the curves, for error messages.
    pub fn run_all<Load: Ord + Copy, Point>(
        &self,
        option: &str,
        curves: &[u64],
        loads: &[Load],
        run: impl Fn(u64, Load) -> Result<Point>,
    ) -> Result<(Option<RunFolder>, Vec<Point>)> {
        let curves = BTreeSet::from_iter(curves);
        let loads = BTreeSet::from_iter(loads);
        if curves.len() > MAX_CURVES {
            let limit = format!("the chart supports at most {MAX_CURVES}");
            return Err(format!("{option}: got {} different values, but {limit}", curves.len()).into());
        }
        // A ramp cannot be resumed, so the folder's earlier contents are always archived.
        let folder = self.out.as_ref().map(|folder| claim_folder(folder, None)).transpose()?;
        let progress = Progress::new(Some((curves.len() * loads.len()) as u64), "runs");
        let run_series = || -> Result<Vec<Point>> {
            let mut points = Vec::new();
            for &curve in &curves {
                for &load in &loads {
                    points.push(run(*curve, *load)?);
                    progress.step(|| 0);
                }
            }
            Ok(points)
        };
        let points = exit_on_interrupt(&current_command_line(), run_series)??;
        Ok((folder, points))
    }

    /// Prints an answer, and writes it if `--out` is given. `sizing` holds the answer, its table and its
    /// chart, `note` explains the columns, and `data` is the body of the JSON summary.
    pub fn print_and_write(
        &self,
        sizing: &Sizing<'_>,
        note: &str,
        data: &serde_json::Value,
        mut failures: Vec<Failure>,
    ) -> Result<Exit> {
        let summary = |failures: &[Failure]| with_verdict("size-ramp", data.clone(), failures);
        let mut write_errors = WriteErrors::default();
        if let Some(folder) = &self.out {
            write_errors.record(write_sizing(folder, sizing, &current_command_line()));
            write_errors.record(write_files(
                folder,
                &[("summary.json".to_owned(), text::as_json(&summary(&failures)))],
            ));
        }
        write_errors.append_to(&mut failures);
        if self.json {
            text::json(&summary(&failures));
        } else {
            let width = text::width();
            let [answer, note] = [sizing.answer, note].map(|paragraph| text::wrapped(paragraph, width, 0));
            text::out(&format!("{answer}\n\n{}\n{note}\n", table(&sizing.head, &sizing.rows, width)));
        }
        Ok(print_failures(&failures, self.json))
    }
}
