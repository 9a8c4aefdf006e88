//! `size` without `--vary`: sizes every limit of a scenario at once.
//!
//! [`study`] measures the peak of each [`limit`] in runs that lift them all, and [`rise`] continues the peaks that a
//! log cuts off. [`advice`] derives the recommended values, which other seeds confirm. [`report`] presents the result.

mod advice;
mod headline;
mod limit;
mod page;
mod refill;
mod remarks;
mod report;
mod rise;
mod row;
mod study;
mod ungauged;
mod variant;

use super::Arguments;
use super::runs::{Runner, stopped_failure};
use crate::runner::campaign::monitor::Monitor;
use crate::runner::exit::{WriteErrors, claim_folder, print_failures};
use crate::support::Result;
use crate::support::print::text;
use crate::support::scenario_file::question::Question;
use groundhog_reports::Exit;
use report::Report;
use study::Study;

pub fn main(name: &str, arguments: &Arguments, question: &Question) -> Result<Exit> {
    let mut study = Study::new(name, arguments, question)?;
    if !question.by.is_empty() || !question.show.is_empty() || question.precision.is_some() {
        return Err("--by, --show and --precision apply to a search: add --vary KEY=LO..HI".into());
    }
    let folder =
        arguments.out.as_ref().map(|folder| claim_folder(folder, /* kept file */ None)).transpose()?;
    let is_machine_readable = arguments.json || arguments.csv;
    let monitor = Monitor::listen(arguments.limits)?;
    let on_forced_exit = || print_failures(&[stopped_failure(&monitor, name)], is_machine_readable);
    monitor.enforce_limits(&on_forced_exit, || study.run(&Runner::new(arguments, &monitor)))?;

    let mut report = Report::new(study);
    let mut write_errors = WriteErrors::default();
    if let Some(folder) = &folder {
        write_errors.record(report.write(folder.path()));
    }
    write_errors.append_to(&mut report.failures);
    if arguments.json {
        text::json(&report.to_json());
    } else if arguments.csv {
        text::out(&report.csv());
        text::err(report.details_text());
    } else {
        text::out(&report.terminal_text());
    }
    Ok(print_failures(&report.failures, is_machine_readable))
}
