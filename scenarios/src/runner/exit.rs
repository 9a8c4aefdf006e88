//! How a command ends: what kept it from passing, last on the screen, files that could not be written, and requests to end.

use crate::runner::campaign::monitor::watched;
use crate::runner::campaign::signals;
use crate::support::Result;
use crate::support::invocation::{given, this_call};
use crate::support::print::text;
use groundhog_reports::{Exit, FORMAT, Failure, RunFolder, block, counted, exit};
use serde_json::{Value, json};
use std::fmt::Display;
use std::path::Path;
use std::time::Duration;

/// Files named one by one at most that could not be written.
const MOST: usize = 3;

/// Prints the block that every failing path ends with, where a machine reads the output on the standard error. Returns how
/// the command ends because of it.
pub fn print_failures(failures: &[Failure], json: bool) -> Exit {
    let block = block(failures, text::width(), text::colour());
    // Where the output is lost the block is all the more wanted.
    if json || text::is_lost() {
        text::err(block);
    } else if !block.is_empty() {
        text::out(&format!("\n{block}"));
    }
    exit(failures)
}

/// Adds the fields that every summary has to the object `body`.
pub fn with_verdict(kind: &str, mut body: Value, failures: &[Failure]) -> Value {
    body["format"] = json!(FORMAT);
    body["kind"] = json!(kind);
    body["groundhog"] = json!(env!("CARGO_PKG_VERSION"));
    body["failures"] = json!(failures);
    body["verdict"] = json!(exit(failures));
    body["exit_code"] = json!(exit(failures).code());
    body
}

/// Prints what was asked for, where nothing can have failed.
pub fn answered(answer: &str) -> Result<Exit> {
    text::out(answer);
    Ok(Exit::Passed)
}

/// That somebody ended the command.
pub fn interrupted(saw: impl Into<String>) -> Failure {
    Failure::new(Exit::Incomplete, "interrupted", saw).repeat(this_call())
}

/// Does `work` that has nothing to tell before it is done, and ends the process at once when it is asked to end meanwhile;
/// `repeat` is the command that does the same again.
///
/// # Errors
/// When the system gives no thread or no signal handler.
pub fn at_once<T>(repeat: &str, work: impl FnOnce() -> T) -> Result<T> {
    signals::listen()?;
    let give_up = || {
        // Whoever writes meanwhile writes nothing after the block.
        std::mem::forget(std::io::stdout().lock());
        print_failures(&[interrupted("before completion").repeat(repeat)], !given(&["json"]).is_empty())
    };
    Ok(watched(Duration::ZERO, signals::is_interrupted, &give_up, work))
}

/// Whether what lies in `folder` would be moved when the folder `out` is taken.
pub fn is_within(folder: &Path, out: &Path) -> bool {
    let whole = |path: &Path| std::fs::canonicalize(path).ok();
    whole(folder).zip(whole(out)).is_some_and(|(folder, out)| folder.starts_with(out))
}

/// Takes a folder for what this command writes: what an earlier one left there is moved apart, but for `kept`.
///
/// # Errors
/// When it cannot be written.
pub fn taken(folder: &Path, kept: Option<&str>) -> Result<RunFolder> {
    RunFolder::begin(folder, &now(), kept).map_err(|error| format!("--out: {error}").into())
}

/// The time as a name for a folder.
pub fn now() -> String {
    jiff::Timestamp::now().strftime("%Y-%m-%dT%H-%M-%SZ").to_string()
}

/// What was asked for and could not be written, and why. A full disk takes away files, never a verdict: only a command that
/// holds ends as one whose files are wrong.
#[derive(Debug, Default)]
pub struct Unwritten(Vec<String>);

impl Unwritten {
    /// What a write gave, if it went well.
    pub fn take<T>(&mut self, written: Result<T, impl Display>) -> Option<T> {
        written.map_err(|error| self.0.push(error.to_string())).ok()
    }

    /// Says on the standard error what is missing, and puts it among `failures` where there is none.
    pub fn tell(&self, failures: &mut Vec<Failure>) {
        for why in self.0.iter().take(MOST) {
            text::err(format_args!("error: not written: {why}\n"));
        }
        if self.0.len() > MOST {
            text::err(format_args!("error: and {} more reports were not written\n", self.0.len() - MOST));
        }
        self.amend(failures);
    }

    /// Adds a failure for the missing files if the command would otherwise pass.
    pub fn amend(&self, failures: &mut Vec<Failure>) {
        if failures.is_empty() && !self.0.is_empty() {
            let files = format!("{} could not be written", counted(self.0.len() as u64, "report"));
            failures.push(Failure::new(Exit::Wrong, "files", files));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_verdict_outweighs_what_was_not_written_and_nothing_else_does() {
        let (mut unwritten, mut none) = (Unwritten::default(), Vec::new());
        unwritten.tell(&mut none);
        assert_eq!(exit(&none), Exit::Passed);
        assert_eq!(unwritten.take(Err::<(), _>("no space")), None);
        unwritten.tell(&mut none);
        assert_eq!(exit(&none), Exit::Wrong);
        for found in [Exit::Broken, Exit::Incomplete, Exit::Uncovered] {
            let mut failures = vec![Failure::new(found, "it", "broke")];
            unwritten.tell(&mut failures);
            assert_eq!(exit(&failures), found);
        }
    }
}
