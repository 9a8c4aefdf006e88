//! The phase of a nightly run that looks for leaks and scans in the production code of each protection.
//!
//! Each measurement is a child process, because this one has too much free memory for a leak to show.

use super::named_checks::{Checked, NamedPhase, Stopped};
use super::phases::Worker;
use crate::error::Result;
use crate::process::invocation::command;
use crate::runner::campaign::executable;
use groundhog_reports::{Exit, Failure};
use serde::Deserialize;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

#[cfg(feature = "builtin")]
pub use crate::builtin::real_cost::PROTECTIONS;
#[cfg(not(feature = "builtin"))]
pub const PROTECTIONS: [&str; 0] = [];

/// The name of the phase in the report, in failures and in the backlog.
pub const REAL_COSTS: &str = "real costs";

pub const PHASE: NamedPhase = NamedPhase { name: REAL_COSTS, plural_noun: "protections", check };

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The part of the child's JSON that the verdict needs.
#[derive(Deserialize)]
struct Measurement {
    failures: Vec<ExceededLimit>,
}

#[derive(Deserialize)]
struct ExceededLimit {
    what: String,
    saw: String,
}

fn check(protection: &str, _: &Worker<'_>, stop: &Arc<AtomicBool>) -> Result<Checked, Stopped> {
    let arguments = ["bench", "retained", "--protection", protection];
    let failures = match exceeded_twice(|| measure(&arguments, stop)) {
        Ok(limits) => {
            limits.into_iter().map(|limit| Failure::new(Exit::Slow, limit.what, limit.saw)).collect()
        }
        Err(_) if stop.load(Ordering::Relaxed) => return Err(Stopped),
        Err(error) => {
            vec![Failure::new(Exit::Incomplete, format!("real cost of {protection}"), error.to_string())]
        }
    };
    Ok(Vec::from_iter(failures.into_iter().map(|failure| failure.repeat(command(arguments)))).into())
}

/// The limits that a second measurement exceeds too. Other work on the machine can disturb a single one.
fn exceeded_twice(mut measure: impl FnMut() -> Result<Vec<ExceededLimit>>) -> Result<Vec<ExceededLimit>> {
    let mut exceeded = measure()?;
    if !exceeded.is_empty() {
        let again = measure()?;
        exceeded.retain(|limit| again.iter().any(|other| other.what == limit.what));
    }
    Ok(exceeded)
}

fn measure(arguments: &[&str], stop: &AtomicBool) -> Result<Vec<ExceededLimit>> {
    let mut command = Command::new(executable::path()?);
    command.args(arguments).arg("--json");
    // The output is far smaller than a pipe, so it can be read at the end.
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    // Keep Ctrl-C from the child, whose end would look like a failure.
    let mut child = groundhog_exec::spawn_in_own_group(&mut command)?;
    while child.try_wait()?.is_none() {
        if stop.load(Ordering::Relaxed) {
            child.kill()?;
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    let output = child.wait_with_output()?;
    let Ok(Measurement { failures }) = serde_json::from_slice(&output.stdout) else {
        let message = String::from_utf8_lossy(&output.stderr);
        return Err(format!("the measurement ended with {}: {}", output.status, message.trim()).into());
    };
    Ok(failures)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each measurement exceeds the limits that its letters name. A further one would panic.
    fn verdict(measurements: &[&str]) -> String {
        let mut measurements = measurements.iter();
        let limit = |letter: char| ExceededLimit { what: letter.into(), saw: String::new() };
        let measure = || Ok(measurements.next().unwrap().chars().map(limit).collect());
        exceeded_twice(measure).unwrap().into_iter().map(|limit| limit.what).collect()
    }

    #[test]
    fn a_limit_fails_only_if_two_measurements_exceed_it() {
        assert_eq!(verdict(&[""]), "");
        assert_eq!(verdict(&["a", ""]), "");
        assert_eq!(verdict(&["a", "b"]), "");
        assert_eq!(verdict(&["ab", "b"]), "b");
    }
}
