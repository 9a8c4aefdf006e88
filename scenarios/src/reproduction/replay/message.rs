//! `replay --message`: shows one message from its offer to its outcome.

use crate::error::Result;
use crate::process::print::text::{self, first_of, wrapped};
use crate::reproduction::run::failures_of_run;
use crate::runner::simulate::{RunSettings, gather_from};
use crate::words::glossary::meaning_of_failure;
use groundhog_core::metrics::record::{MessageLog, MessageRecord};
use groundhog_reports::timeline::{MessageNames, MessageStory};
use groundhog_reports::{Exit, exit};
use groundhog_sim::plan::Plan;
use groundhog_sim::run::{run_recorded, run_with_logs};

/// The maximum number of ids or ranges that an error lists.
const MAX_LISTED: usize = 6;

/// Prints the story of the message with this name, and returns the verdict of the whole run.
pub fn follow(name: &str, plan: &Plan, run_settings: &RunSettings, shows_all: bool) -> Result<Exit> {
    let ((outcome, _, log), names) =
        gather_from(run_recorded, plan, run_settings, MessageNames::default(), MessageNames::take)?;
    let early_end = if outcome.cut.is_some() { ", and was stopped early" } else { "" };
    let record =
        find(name, &names, &log).map_err(|problem| format!("--message {name}: {problem}{early_end}"))?;
    let story = MessageStory::new(record, names, text::width());
    let (repeated, story) = gather_from(run_with_logs, plan, run_settings, story, MessageStory::take)?;
    text::out(&story.listing(&log, record, !shows_all));

    let failures = failures_of_run(plan, &outcome, "", |failure, _| failure);
    let mut paragraphs = Vec::new();
    if repeated.fingerprint != outcome.fingerprint {
        paragraphs
            .push("Two runs of the plan differed, so these events may not match the outcome.".to_owned());
    }
    if let Some(failure) = failures.first() {
        paragraphs.push(format!("The run did not pass ({}). Omit --message to see why.", failure.what));
    }
    if let Some(failure) = &record.failure
        && let Some(meaning) = meaning_of_failure(plan.protection.id(), failure)
    {
        paragraphs.push(format!("{}: {meaning}", failure.reason));
    }
    paragraphs.push(story.conclusion(&log, record));
    for paragraph in paragraphs {
        text::out(&format!("\n{}\n", wrapped(&paragraph, text::width(), 0)));
    }
    Ok(exit(&failures))
}

fn find<'l>(name: &str, names: &MessageNames, log: &'l MessageLog) -> Result<&'l MessageRecord, String> {
    let messages = names.find(name);
    if messages.len() > 1 {
        let ids = Vec::from_iter(messages.iter().map(ToString::to_string));
        return Err(format!("the run has several messages of that name: {}", first_of(&ids, MAX_LISTED)));
    }
    log.records().find(|record| messages.contains(&record.message)).ok_or_else(|| {
        let ids = Vec::from_iter(log.records().map(|record| record.message));
        let ranges =
            Vec::from_iter(ids.chunk_by(|one, next| one.action == next.action).map(|ids| match ids {
                [first, .., last] => format!("{first} to {last}"),
                _ => ids[0].to_string(),
            }));
        let existing = if ranges.is_empty() { "none".to_owned() } else { first_of(&ranges, MAX_LISTED) };
        format!("the run has no such message; it has {existing}")
    })
}
