//! `groundhog bench admissions --kill`: checks that killing a real process never makes the engine admit a
//! transaction twice or sign a sequence twice.
//!
//! Each round starts a worker process on the same store and kills it. A worker is both the sender and the
//! receiver. It is first given earlier transactions again, as replays, and then signs and admits new ones. It
//! prints a line for each such action, which the [`KillChecker`] checks. After the rounds, a last worker gets
//! all transactions again and is not killed.
//!
//! Each worker is one incarnation of the node, and `--life` gives it its number. The parent reads every
//! complete line of a worker, and waits for it to exit before starting the next.

mod checker;
pub mod worker;

use super::Arguments;
use crate::calibration::scratch_directory::describe_location;
use crate::error::Result;
use crate::process::print::progress::Progress;
use crate::process::print::text;
use crate::runner::campaign::monitor::Monitor;
use checker::{ExposedTransaction, KillChecker, Line};
use groundhog_core::random::{Purpose, RandomSource};
use groundhog_core::words::count;
use groundhog_engine::bugs::Bug;
use groundhog_engine::streams::SEQUENCE_LEASE;
use groundhog_reports::Failure;
use groundhog_reports::text::labelled;
use groundhog_streams::invariants::at_most_once::AtMostOnce;
use groundhog_streams::invariants::one_digest::OneDigest;
use serde_json::json;
use std::io::{BufRead, BufReader, BufWriter, Error, Write};
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::Duration;
use tempfile::TempDir;

/// The largest `after_lines` and `delay` of a [`KillPoint`].
const LINES_MAX: u64 = 400;
const DELAY_MAX_MS: u64 = 50;

/// One worker in this many is killed without waiting for any line, to hit it while it opens its store.
const KILL_AT_START_ONE_IN: u64 = 5;

/// The number of recent transactions that are resubmitted to each worker. Their admissions are the most at
/// risk.
const RESUBMITTED: usize = 200;

/// New transactions per stream in the last incarnation, which is not killed.
const NEW_AT_THE_END: u64 = 4;

const LABEL_WIDTH: usize = 18;

const SIGKILL: i32 = 9;

const NOT_COVERED: &str = "power loss: SIGKILL leaves the page cache intact, so a missing fsync goes undetected. \
         `groundhog run crash-mid-batch` simulates power loss";

/// When to kill a worker: after reading `after_lines` lines from it, and then waiting for `delay`.
#[derive(Clone, Copy)]
struct KillPoint {
    after_lines: u64,
    delay: Duration,
}

impl KillPoint {
    fn generate(random: &RandomSource, round: u64) -> Self {
        // Each choice in a round has its own key.
        const LINES: u64 = 0;
        const DELAY: u64 = 1;
        const AT_START: u64 = 2;
        let up_to = |choice, max| random.draw(Purpose::Generate, [round, choice]).between(0, max);
        let is_at_start = up_to(AT_START, KILL_AT_START_ONE_IN - 1) == 0;
        let after_lines = if is_at_start { 0 } else { up_to(LINES, LINES_MAX) };
        Self { after_lines, delay: Duration::from_millis(up_to(DELAY, DELAY_MAX_MS)) }
    }
}

/// Runs all rounds on a store in `directory`, prints a summary, and returns the violated invariants.
pub fn main(arguments: &Arguments, directory: &TempDir, monitor: &Monitor) -> Result<Vec<Failure>> {
    let progress = Progress::new(Some(arguments.rounds.into()), "kills");
    let random = RandomSource::new(arguments.seed);
    let mut checker = KillChecker::default();
    // For each round, whether the kill interrupted the write of a batch.
    let mut killed_mid_batch = Vec::new();
    for round in 1..=u64::from(arguments.rounds) {
        let kill = KillPoint::generate(&random, round);
        run_worker(&mut checker, directory.path(), &arguments.bug, Some(kill))?;
        killed_mid_batch.push(checker.is_writing);
        if monitor.is_stopped() {
            return Ok(checker.failures());
        }
        // Violations are reported only at the end.
        progress.step(|| 0);
    }
    drop(progress);
    // The last worker is given every transaction so far.
    let resubmitted = checker.exposed.len();
    run_worker(&mut checker, directory.path(), &arguments.bug, None)?;
    if arguments.json {
        text::json(&json!({
            "does_not_show": NOT_COVERED,
            "directory": describe_location(directory),
            "seed": arguments.seed,
            "bugs": arguments.bug.iter().map(|bug| bug.id()).collect::<Vec<_>>(),
            "rounds": killed_mid_batch.iter().map(|is_writing| json!({ "in_a_batch": is_writing })).collect::<Vec<_>>(),
            "sequences_signed": checker.exposed.len(),
            "most_skipped_by_a_kill": checker.most_skipped,
            "admitted": checker.admitted,
            "admitted_after_a_kill": checker.admitted_later,
            "handed_in_at_the_end": resubmitted,
            "replays_refused": checker.refused,
            "admitted_twice": checker.violation_count(AtMostOnce::ID),
            "signed_twice": checker.violation_count(OneDigest::ID),
        }));
    } else {
        print_summary(directory, &checker, &killed_mid_batch, resubmitted);
    }
    Ok(checker.failures())
}

/// Runs one worker process (an incarnation) and checks its lines. Without `kill`, it runs to its end.
fn run_worker(
    checker: &mut KillChecker,
    directory: &Path,
    bugs: &[Bug],
    kill: Option<KillPoint>,
) -> Result<()> {
    checker.start_incarnation();
    let signed = checker.exposed.len();
    // A worker that will be killed signs new transactions without end.
    let new_per_stream = if kill.is_some() { u64::MAX } else { NEW_AT_THE_END };
    let resubmitted = if kill.is_some() { RESUBMITTED.min(signed) } else { signed };
    let mut worker = spawn_worker(directory, bugs, checker.incarnation, new_per_stream)?;
    resubmit(&mut worker, &checker.exposed[signed - resubmitted..])?;
    // The pipe stays open until the worker has exited, because a worker exits by itself if it cannot write.
    let mut output = worker.stdout.take().expect("its output is piped");
    check_output(checker, &mut worker, &mut output, kill)?;
    let status = worker.wait()?;
    let exited_as_expected = if kill.is_some() { status.signal() == Some(SIGKILL) } else { status.success() };
    if !exited_as_expected {
        let message = format!("the worker exited unexpectedly in boot {} ({status})", checker.incarnation);
        return Err(Error::other(message).into());
    }
    Ok(())
}

fn spawn_worker(directory: &Path, bugs: &[Bug], incarnation: u32, new_per_stream: u64) -> Result<Child> {
    let mut command = Command::new(crate::runner::campaign::executable::path()?);
    command.args([
        "bench-worker",
        "--life",
        &incarnation.to_string(),
        "--new",
        &new_per_stream.to_string(),
        "--dir",
    ]);
    command.arg(directory).args(bugs.iter().flat_map(|bug| ["--bug", bug.id()]));
    // Keep Ctrl-C from the child. It exits when the parent closes its pipe.
    Ok(command.process_group(0).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?)
}

/// Writes the transactions to the worker's standard input, and closes it.
fn resubmit(worker: &mut Child, transactions: &[ExposedTransaction]) -> Result<()> {
    let mut input = BufWriter::new(worker.stdin.take().expect("its input is piped"));
    for exposed in transactions {
        serde_json::to_writer(&mut input, &exposed.payload)?;
        input.write_all(b"\n")?;
    }
    Ok(())
}

/// Checks every line of the worker's `output`, and kills the worker at the kill point. Reading continues
/// after the kill, because the pipe may still hold lines.
fn check_output(
    checker: &mut KillChecker,
    worker: &mut Child,
    output: &mut ChildStdout,
    kill: Option<KillPoint>,
) -> Result<()> {
    let mut lines = BufReader::new(output).lines();
    for lines_read in 0.. {
        if let Some(KillPoint { after_lines, delay }) = kill
            && after_lines == lines_read
        {
            std::thread::sleep(delay);
            worker.kill()?;
        }
        // A truncated last line is ignored. The worker reports an action before it performs it, so that
        // action has not happened.
        let line = lines.next().transpose()?.and_then(|line| serde_json::from_str::<Line>(&line).ok());
        let Some(line) = line else { break };
        checker.check_line(line);
    }
    Ok(())
}

fn print_summary(directory: &TempDir, checker: &KillChecker, killed_mid_batch: &[bool], resubmitted: usize) {
    let how_often = |invariant| match checker.violation_count(invariant) {
        0 => "never".to_owned(),
        times => format!("{times} times"),
    };
    let refused = checker.refused.iter().map(|(reason, times)| format!("{} {reason}", count(*times)));
    let writing = killed_mid_batch.iter().filter(|is_writing| **is_writing).count();
    let signed = count(checker.exposed.len() as u64);
    let resubmitted = count(resubmitted as u64);
    let skipped = format!("at most {} of a stream's sequences skipped by a kill", checker.most_skipped);
    let admitted = count(checker.admitted);
    let on_retry = count(checker.admitted_later);
    let facts = [
        ("directory", describe_location(directory)),
        ("kills", format!("{}, {writing} of them in the middle of a batch", killed_mid_batch.len())),
        ("signed", format!("{signed} transactions; {skipped}, {SEQUENCE_LEASE} allowed")),
        ("admitted", format!("{admitted} on first submission, {on_retry} on resubmission after a kill")),
        ("at the end", format!("all {resubmitted} transactions resubmitted")),
        ("replays refused", refused.collect::<Vec<_>>().join(", ")),
        ("admitted twice", how_often(AtMostOnce::ID)),
        ("signed twice", how_often(OneDigest::ID)),
        ("does not show", NOT_COVERED.to_owned()),
    ];
    let facts = facts.map(|(label, value)| labelled(label, &value, LABEL_WIDTH, text::width())).concat();
    let title = "Repeated SIGKILL and restart with one store on this machine's disk";
    text::out(&format!("{title}\n\n{facts}"));
}
