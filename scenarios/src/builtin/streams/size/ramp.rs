//! The options, runs and output that `size slot-floor` and `size custody` share.

use crate::runner::exit::{WriteErrors, claim_folder, exit_on_interrupt, print_failures, with_verdict};
use crate::support::Result;
use crate::support::invocation::this_call;
use crate::support::print::progress::Progress;
use crate::support::print::text;
use clap::Args;
use groundhog_reports::{Exit, Failure, RunFolder, Sizing, table, write_files, write_sizing};
use groundhog_sim::outcome::Outcome;
use std::collections::BTreeSet;
use std::path::PathBuf;

/// The maximum number of curves in a chart.
const MAX_CURVES: usize = 4;

/// Options common to both commands.
#[derive(Args)]
pub struct Output {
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

/// The most severe failure at one load. A run that violated an invariant or was stopped is not compared with the formula.
/// `differs` describes a mismatch with the formula.
pub fn load_failure(
    outcome: &Outcome,
    question: &str,
    load: &str,
    differs: Option<String>,
) -> Option<Failure> {
    let (exit, what, saw) = match (outcome.violations.first(), &outcome.cut, differs) {
        (Some(broken), ..) => (Exit::Broken, broken.invariant, broken.saw.clone()),
        (None, Some(cut), _) => (Exit::Incomplete, question, format!("the run was stopped early: {cut:?}")),
        (None, None, differs) => (Exit::Slow, question, differs?),
    };
    Some(Failure::new(exit, what, format!("{load}: {saw}")).repeat(this_call()))
}

impl Output {
    /// Claims the output folder, then runs each distinct load of each curve in ascending order. `option` is the flag that
    /// selects the curves.
    pub fn ramp<L: Ord + Copy, P>(
        &self,
        option: &str,
        curves: &[u64],
        loads: &[L],
        run: impl Fn(u64, L) -> Result<P>,
    ) -> Result<(Option<RunFolder>, Vec<P>)> {
        let (curves, loads) = (BTreeSet::from_iter(curves), BTreeSet::from_iter(loads));
        if curves.len() > MAX_CURVES {
            let limit = format!("the chart supports at most {MAX_CURVES}");
            return Err(format!("{option}: got {} different values, but {limit}", curves.len()).into());
        }
        let folder = self.out.as_ref().map(|folder| claim_folder(folder, None)).transpose()?;
        let progress = Progress::new(Some((curves.len() * loads.len()) as u64), "runs");
        let all = curves.iter().flat_map(|curve| loads.iter().map(|load| (**curve, **load)));
        let point = |(curve, load)| run(curve, load).inspect(|_| progress.step(|| 0));
        let points = exit_on_interrupt(&this_call(), || all.map(point).collect::<Result<_>>())??;
        Ok((folder, points))
    }

    /// Prints an answer, and writes it if `--out` is given. `note` explains the columns.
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
            write_errors.record(write_sizing(folder, sizing, &this_call()));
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
            let [answer, note] = [sizing.answer, note].map(|words| text::wrapped(words, width, 0));
            text::out(&format!("{answer}\n\n{}\n{note}\n", table(&sizing.head, &sizing.rows, width)));
        }
        Ok(print_failures(&failures, self.json))
    }
}
