//! Notices that a service has lost one of its processes, such as a worker.
//!
//! The processes are compared with those that the node had when it first became ready. That also finds a worker
//! that exits with status 0, that a signal kills, or that does not survive a later boot.

use super::credentials::without_secrets;
use super::event::{Step, printable};
use crate::process::Process;
use crate::system::threads::proc_path;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

#[derive(Default)]
pub struct Census {
    /// The command lines of the first boot.
    expected: Option<Vec<String>>,
    /// Whether the current boot lacks a process.
    pub is_short: bool,
}

impl Census {
    /// Call this while the service is ready and asleep. Returns what has changed.
    pub fn take(&mut self, service: &mut Process) -> Option<Step> {
        let processes = service.sleeping_processes();
        let command_lines = || -> Vec<String> {
            let read = |process: &u32| std::fs::read(proc_path(*process, "cmdline")).unwrap_or_default();
            processes.iter().map(|process| describe(&read(process))).collect()
        };
        let expected = self.expected.get_or_insert_with(command_lines);
        let is_short = processes.len() < expected.len();
        if std::mem::replace(&mut self.is_short, is_short) == is_short {
            return None;
        }
        if !is_short {
            return Some(Step::ProcessReplaced);
        }
        // Each boot has other ports.
        let without_digits = |line: &str| line.replace(|character: char| character.is_ascii_digit(), "");
        let mut missing = expected.clone();
        for line in command_lines() {
            if let Some(index) =
                missing.iter().position(|other| without_digits(other) == without_digits(&line))
            {
                missing.remove(index);
            }
        }
        Some(Step::ProcessGone { command: missing.pop()?, stderr: service.stderr() })
    }
}

/// A command line with only the arguments that name its code, because any other may be a secret.
fn describe(command_line: &[u8]) -> String {
    let words = Vec::from_iter(command_line.split(|byte| *byte == 0));
    let mut shown = words[0].to_vec();
    for pair in words.windows(2) {
        let is_code = pair[0] == b"-m" || pair[1] == b"-m" || Path::new(OsStr::from_bytes(pair[1])).is_file();
        if is_code {
            shown.extend([b" ", pair[1]].concat());
        }
    }
    printable(&without_secrets(&shown))
}
