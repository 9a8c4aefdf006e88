//! Reads a plan from a file. Format 1 keeps its invariant in a side file: `NAME.toml` for a regression case, and
//! the first line of `NAME.txt` for a minimal case.

use crate::error::error_with_path;
use crate::input::arguments::parse_invariant;
use groundhog_reports::input::{FileKind, locate, read_text, without_gz};
use groundhog_sim::plan::{Plan, Regression};
use serde::Deserialize;
use std::path::Path;

/// The format number as it is written in a plan's JSON.
#[derive(Deserialize)]
struct PlanHeader {
    format: u32,
}

/// The content of a regression case's `NAME.toml`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct CorpusSideFile {
    format: u32,
    /// The id of the invariant.
    law: String,
    /// The date on which the case was added.
    kept: String,
    reason: String,
}

/// Parses `text`, the plan stored at `path`. If it has format 1, also reads its side file.
pub fn parse_plan(path: &Path, text: &str) -> Result<Plan, String> {
    let mut plan = Plan::from_json(text).map_err(|error| format!("{}: {error}", path.display()))?;
    let is_format_1 = serde_json::from_str(text).is_ok_and(|header: PlanHeader| header.format == 1);
    if !is_format_1 {
        return Ok(plan);
    }
    // The plan and its side files may each be compressed with gzip.
    let sibling = |extension| locate(&without_gz(path).with_extension(extension));
    if let Ok(description) = FileKind::Report.read_text(&sibling("txt")) {
        let first_line = description.lines().next().unwrap_or_default();
        plan.shows = plan.shows.or_else(|| parse_invariant(first_line).ok());
    }
    let side_file = sibling("toml");
    if side_file.exists() {
        let text = read_text(&side_file).map_err(error_with_path(&side_file))?;
        apply_corpus_side_file(&text, &mut plan)
            .map_err(|error| format!("{}: {error}", side_file.display()))?;
    }
    Ok(plan)
}

/// Copies the invariant, date and reason from the text of a regression case's side file into `plan`.
fn apply_corpus_side_file(side_file: &str, plan: &mut Plan) -> Result<(), Box<dyn std::error::Error>> {
    // `NAME.toml` may instead be the scenario that the plan was generated from, which is ignored. Only a
    // scenario has the key `nodes`.
    if side_file.parse::<toml::Table>()?.contains_key("nodes") {
        return Ok(());
    }
    let CorpusSideFile { format, law, kept, reason } = toml::from_str(side_file)?;
    if format != 1 {
        return Err(format!("expected format 1, found {format}").into());
    }
    plan.shows = Some(parse_invariant(&law)?);
    plan.regression = Some(Regression { added: kept, reason });
    Ok(())
}
