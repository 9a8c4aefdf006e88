//! The result of shrinking: its summary, its explanation and its files.

use super::folder_of;
use crate::process::print::text;
use crate::runner::explanation::{Explanation, TEXT_COLUMNS, describe_violation};
use crate::runner::external_shrinking::Reproduction;
use crate::runner::simulate::RunSettings;
use groundhog_core::explore::shrink::{Shrunk, Size};
use groundhog_core::words::counted;
use groundhog_reports::ReportError;
use groundhog_reports::folder::atomic_write::write_files;
use groundhog_reports::timeline::picture;
use std::path::Path;
use std::time::Duration;

#[derive(Clone, Debug)]
pub struct ShrunkPlan {
    pub shrunk: Shrunk,
    /// The seed of the original plan.
    pub(super) seed: u64,
    /// The real time that shrinking took.
    pub elapsed: Duration,
    /// An internal error in a candidate run. It does not end the search.
    pub(super) defect: Option<String>,
    /// How often the plan fails. Present only for an external program.
    pub(super) reproduction: Option<Reproduction>,
}

/// Describes a shrunk plan's size, such as `1 action, 2 faults, 2 nodes (from 214 actions)`.
pub fn describe_sizes(original: Size, shrunk: Size) -> String {
    let parts = [(shrunk.actions, "action"), (shrunk.faults, "fault"), (shrunk.nodes, "node")];
    let final_size = parts.map(|(number, noun)| counted(number as u64, noun)).join(", ");
    let original_size = format!(" (from {})", counted(original.actions as u64, "action"));
    if original.actions == shrunk.actions { final_size } else { final_size + &original_size }
}

impl ShrunkPlan {
    /// A one-line summary of the size and the time taken.
    pub fn summary(&self) -> String {
        let stopped = if self.shrunk.one_minimal { "" } else { ", stopped early" };
        let sizes = describe_sizes(self.shrunk.from, self.shrunk.to);
        // A plan that always fails identically needs no note on how often it fails.
        let inexact = self.reproduction.as_ref().filter(|reproduction| !reproduction.is_exact());
        let reproduction = inexact.map(|reproduction| format!("; {reproduction}"));
        format!(
            "{sizes}, shrunk in {:.1} s{stopped}{}",
            self.elapsed.as_secs_f64(),
            reproduction.unwrap_or_default()
        )
    }

    /// Whether the shrunk plan passed in all the runs that measured how often it fails. This can happen only
    /// with an external program that is not deterministic.
    pub fn never_reproduces(&self) -> bool {
        self.reproduction
            .as_ref()
            .is_some_and(|reproduction| !reproduction.is_exact() && reproduction.failures == 0)
    }

    /// Explains the violation, by running the plan again unless it is of an external program.
    pub fn explain(&self) -> Option<Explanation> {
        let Shrunk { plan, violation, .. } = &self.shrunk;
        match &self.reproduction {
            Some(reproduction) => reproduction.explanation.clone(),
            None => Explanation::best_effort(plan, violation.invariant, &RunSettings::default()),
        }
    }

    /// The text file next to the plan: the violation, the plan in words, the cause and the diagram.
    fn description(&self, explanation: Option<&Explanation>) -> String {
        let Shrunk { plan, violation, .. } = &self.shrunk;
        let bugs = match &plan.bugs[..] {
            [] => String::new(),
            bugs => format!(", injected bug {}", bugs.join(", ")),
        };
        let violation_text = match explanation {
            Some(explanation) => explanation.description.clone(),
            None => describe_violation(violation),
        };
        let plan_text = indented(&explanation.map_or_else(|| plan.sentences(), plan_and_settings));
        let cause_text = match explanation {
            Some(explanation) => cause_and_diagram(explanation),
            None => "Another run of this plan did not show the violation.\n".to_owned(),
        };
        let violation_text = text::wrapped(&violation_text, TEXT_COLUMNS, 2);
        format!(
            "{}\n  {violation_text}\n\nShrunk from {} seed {}{bugs}:\n\n{plan_text}\n{cause_text}",
            violation.invariant, plan.scenario, self.seed
        )
    }

    /// Writes the plan and its `.txt` description.
    pub fn write(&self, file: &Path, explanation: Option<&Explanation>) -> Result<(), ReportError> {
        if let Some(why) = &self.defect {
            text::err(format_args!(
                "note: the simulator failed on a shrink candidate, please report it: {why}\n"
            ));
        }
        let name = file.file_stem().unwrap_or_default().to_string_lossy();
        let files = [
            (format!("{name}.json"), self.shrunk.plan.to_json()),
            (format!("{name}.txt"), self.description(explanation)),
        ];
        write_files(folder_of(file), &files).map(drop)
    }
}

/// The sentences that describe the plan, followed by its changed settings if it has any.
fn plan_and_settings(explanation: &Explanation) -> Vec<String> {
    let mut sentences = explanation.plan.clone();
    if !explanation.settings.is_empty() {
        sentences.push(format!("settings: {}", explanation.settings.join(", ")));
    }
    sentences
}

fn cause_and_diagram(explanation: &Explanation) -> String {
    let diagram = picture(explanation.timeline.story(), TEXT_COLUMNS);
    format!("Cause:\n\n{}\n{diagram}", indented(&explanation.cause))
}

/// Wraps and indents each sentence, starting it on a new line.
fn indented(sentences: &[String]) -> String {
    sentences.iter().map(|sentence| format!("  {}\n", text::wrapped(sentence, TEXT_COLUMNS, 4))).collect()
}
