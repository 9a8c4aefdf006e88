//! Kills the programs under test if this process ends without doing so, for example by SIGKILL or SIGQUIT.

use rustix::process::Pid;
use std::io::{self, Write};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};

/// Each line of input replaces the list of process groups. The input ends when this process does.
const SCRIPT: &str =
    r#"while read -r line; do groups=$line; done; [ -z "$groups" ] || kill -s KILL -- $groups"#;

pub struct Watchdog(Child);

impl Watchdog {
    pub fn start() -> io::Result<Self> {
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", SCRIPT, "groundhog-watchdog"]).env_clear().current_dir("/");
        shell.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        // In its own group, it survives a signal that a terminal or a CI runner sends to ours.
        shell.process_group(0).spawn().map(Self)
    }

    pub fn watch(&mut self, groups: &[Pid]) {
        let groups: Vec<String> = groups.iter().map(|group| format!("-{}", group.as_raw_nonzero())).collect();
        if let Some(input) = &mut self.0.stdin {
            // If somebody has killed the watchdog, an orderly shutdown still ends the programs.
            let _ = input.write_all((groups.join(" ") + "\n").as_bytes());
        }
    }
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        self.watch(&[]);
        // This closes its input first.
        let _ = self.0.wait();
    }
}
