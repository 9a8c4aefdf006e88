//! `size` without `--vary`: sizes every limit of a scenario at once.
//!
//! [`study`] measures the [`peaks`] of the limits in runs that lift them all. [`advice`] derives the recommended values, and
//! the [ending](super::ending) judges them, the present ones and any [`alternatives`]. [`report`] presents the result.
//! Of a large log, the runs play only an [`excerpt`]. [`doubt`] decides whether short runs suffice. For flows, [`plan`]
//! adds the saturation.

mod advice;
mod alternatives;
mod doubt;
mod excerpt;
mod headline;
mod judgement;
mod page;
mod peaks;
mod plan;
pub(super) mod refill;
mod remarks;
mod report;
mod row;
mod study;
mod ungauged;
mod unsized_limits;
mod variant;

use super::{Arguments, run_and_present};
use crate::error::Result;
use crate::input::scenario_file::question::Question;
use groundhog_reports::Exit;
use report::Report;
use study::Study;

pub fn main(name: &str, arguments: &Arguments, question: &Question) -> Result<Exit> {
    let study = Study::new(name, arguments, question)?;
    if !question.by.is_empty() || !question.show.is_empty() || question.precision.is_some() {
        return Err("--by, --show and --precision apply to a search: add --vary KEY=LO..HI".into());
    }
    run_and_present(name, arguments, |runner| {
        let study = study.run(runner)?;
        let growth = plan::growth(&study, arguments, runner)?;
        Ok(Report::new(study, growth, arguments.verbose))
    })
}
