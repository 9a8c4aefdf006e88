//! `groundhog bench admissions --kill`: repeatedly kills and restarts a worker on one real store.
//!
//! The parent reads every complete line of a worker, and waits for it to exit before starting the next.

mod checker;
pub mod worker;

use super::Arguments;
use crate::runner::campaign::monitor::Monitor;
use crate::runner::scratch_directory::described;
use crate::support::Result;
use crate::support::print::progress::Progress;
use crate::support::print::text;
use checker::{KillChecker, Line};
use groundhog_engine::bugs::Bug;
use groundhog_engine::streams::SEQUENCE_LEASE;
use groundhog_reports::{Failure, count, labelled};
use groundhog_sim::random::{Purpose, RandomSource};
use groundhog_sim::streams::invariants::at_most_once::AtMostOnce;
use groundhog_sim::streams::invariants::one_digest::OneDigest;
use serde_json::json;
use std::io::{BufRead, BufReader, BufWriter, Error, Write};
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;
use tempfile::TempDir;

/// A worker is killed after up to `LINES_MAX` lines plus `DELAY_MAX_MS`. One in `KILL_AT_START_ONE_IN` is
/// killed while opening
/// its store.
const LINES_MAX: u64 = 400;
const DELAY_MAX_MS: u64 = 50;
const KILL_AT_START_ONE_IN: u64 = 5;

/// The number of recent transactions that are resubmitted to each worker. Their admissions are the most at
/// risk.
const RESUBMITTED: usize = 200;

/// New transactions per stream in the last incarnation, which is not killed.
const NEW_AT_THE_END: u64 = 4;

const SIGKILL: i32 = 9;

const NOT_COVERED: &str = "power loss: SIGKILL leaves the page cache intact, so a missing fsync goes undetected. \
         `groundhog run crash-mid-batch` simulates power loss";

pub fn main(arguments: &Arguments, directory: &TempDir, monitor: &Monitor) -> Result<Vec<Failure>> {
    let progress = Progress::new(Some(arguments.rounds.into()), "kills");
    let draws = RandomSource::new(arguments.seed);
    let mut checker = KillChecker::default();
    let mut in_a_batch = Vec::new();
    for round in 1..=u64::from(arguments.rounds) {
        let draw = |which, most| draws.draw(Purpose::Generate, [round, which]).between(0, most);
        let lines = if draw(2, KILL_AT_START_ONE_IN - 1) == 0 { 0 } else { draw(0, LINES_MAX) };
        let kill = (lines, Duration::from_millis(draw(1, DELAY_MAX_MS)));
        run_worker(&mut checker, directory.path(), &arguments.bug, Some(kill))?;
        in_a_batch.push(checker.is_writing);
        if monitor.is_stopped() {
            return Ok(checker.failures());
        }
        progress.step(|| 0);
    }
    drop(progress);
    let resubmitted = checker.exposed.len();
    run_worker(&mut checker, directory.path(), &arguments.bug, None)?;
    if arguments.json {
        text::json(&json!({
            "does_not_show": NOT_COVERED,
            "directory": described(directory),
            "seed": arguments.seed,
            "bugs": arguments.bug.iter().map(|bug| bug.id()).collect::<Vec<_>>(),
            "rounds": in_a_batch.iter().map(|is_writing| json!({ "in_a_batch": is_writing })).collect::<Vec<_>>(),
            "sequences_signed": checker.exposed.len(),
            "most_skipped_by_a_kill": checker.most_skipped,
            "admitted": checker.admitted,
            "admitted_after_a_kill": checker.admitted_later,
            "handed_in_at_the_end": resubmitted,
            "replays_refused": checker.refused,
            "admitted_twice": checker.times(AtMostOnce::ID),
            "signed_twice": checker.times(OneDigest::ID),
        }));
    } else {
        print_summary(directory, &checker, &in_a_batch, resubmitted);
    }
    Ok(checker.failures())
}

/// Runs one incarnation. `kill` is a number of lines to read and a further delay.
fn run_worker(
    checker: &mut KillChecker,
    base: &Path,
    bugs: &[Bug],
    kill: Option<(u64, Duration)>,
) -> Result<()> {
    checker.start_incarnation();
    let all = checker.exposed.len();
    let (new, resubmitted) =
        if kill.is_some() { (u64::MAX, RESUBMITTED.min(all)) } else { (NEW_AT_THE_END, all) };
    let mut command = Command::new(crate::runner::campaign::executable::path()?);
    command.args([
        "bench-worker",
        "--life",
        &checker.incarnation.to_string(),
        "--new",
        &new.to_string(),
        "--dir",
    ]);
    command.arg(base).args(bugs.iter().flat_map(|bug| ["--bug", bug.id()]));
    // Keep Ctrl-C from the child. It exits when the parent closes its pipe.
    let mut worker = command.process_group(0).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
    let mut input = BufWriter::new(worker.stdin.take().expect("its input is piped"));
    for exposed in &checker.exposed[all - resubmitted..] {
        serde_json::to_writer(&mut input, &exposed.payload)?;
        input.write_all(b"\n")?;
    }
    drop(input);
    let mut lines = BufReader::new(worker.stdout.take().expect("its output is piped")).lines();
    for read in 0.. {
        if let Some((_, later)) = kill.filter(|(lines, _)| *lines == read) {
            std::thread::sleep(later);
            worker.kill()?;
        }
        // The worker never acted on a truncated line.
        let line = lines.next().transpose()?.and_then(|line| serde_json::from_str::<Line>(&line).ok());
        let Some(line) = line else { break };
        checker.line(line);
    }
    let status = worker.wait()?;
    let exited_as_expected = status.signal() == kill.map(|_| SIGKILL) && status.success() == kill.is_none();
    let other =
        || Error::other(format!("the worker exited unexpectedly in boot {} ({status})", checker.incarnation));
    if exited_as_expected { Ok(()) } else { Err(other().into()) }
}

fn print_summary(directory: &TempDir, checker: &KillChecker, in_a_batch: &[bool], resubmitted: usize) {
    let never = |invariant| match checker.times(invariant) {
        0 => "never".to_owned(),
        times => format!("{times} times"),
    };
    let refused = checker.refused.iter().map(|(reason, times)| format!("{} {reason}", count(*times)));
    let writing = in_a_batch.iter().filter(|is_writing| **is_writing).count();
    let (signed, resubmitted) = (count(checker.exposed.len() as u64), count(resubmitted as u64));
    let skipped = format!("at most {} of a stream's sequences skipped by a kill", checker.most_skipped);
    let (admitted, later) = (count(checker.admitted), count(checker.admitted_later));
    let facts = [
        ("directory", described(directory)),
        ("kills", format!("{}, {writing} of them in the middle of a batch", in_a_batch.len())),
        ("signed", format!("{signed} transactions; {skipped}, {SEQUENCE_LEASE} allowed")),
        ("admitted", format!("{admitted} on first submission, {later} on resubmission after a kill")),
        ("at the end", format!("all {resubmitted} transactions resubmitted")),
        ("replays refused", refused.collect::<Vec<_>>().join(", ")),
        ("admitted twice", never(AtMostOnce::ID)),
        ("signed twice", never(OneDigest::ID)),
        ("does not show", NOT_COVERED.to_owned()),
    ];
    let facts = facts.map(|(label, words)| labelled(label, &words, 18, text::width())).concat();
    let what = "Repeated SIGKILL and restart with one store on this machine's disk";
    text::out(&format!("{what}\n\n{facts}"));
}
