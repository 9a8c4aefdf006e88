//! Kills the programs under test and removes their files and shared memory if this process ends without doing
//! so, for example by SIGKILL or SIGQUIT.
//!
//! The watchdog is a small shell script in a child process. Groundhog keeps it informed through a pipe, and
//! the script cleans up when that pipe closes.

use super::process_tree::{LIMIT_NAME, Mark, ProcessTree};
use super::shared_memory::SharedObject;
use groundhog_core::sorted::SortedSet;
use std::io::{self, Write};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};

/// Each line of input replaces the lists of process groups, marks, files and System V objects. The input ends
/// when this process does. The search for marked processes is repeated until it finds no new one.
///
/// Removing the temporary directory, `$2`, fails if a dying program still writes to it, or has left a
/// directory that is not writable.
const SCRIPT: &str = r#"
while IFS=: read -r first second third fourth; do groups=$first marks=$second files=$third objects=$fourth; done
[ -z "$groups" ] || kill -s KILL -- $groups
while [ -n "$marks" ]; do
  found=$(grep -lsE "^$1 +($marks) " /proc/[0-9]*/limits | cut -d / -f 3)
  [ "$found" = "$killed" ] && break
  kill -s KILL $found
  killed=$found
done
[ -z "$files" ] || rm -rf -- $files
[ -z "$objects" ] || ipcrm $objects
rm -rf -- "$2" || { sleep 1; find "$2" -type d -exec chmod u+rwx {} \; ; rm -rf -- "$2"; }
"#;

pub struct Watchdog {
    shell: Child,
}

impl Watchdog {
    /// `root` is the absolute path of the temporary directory, which the watchdog removes when it ends.
    pub fn start(root: &Path) -> io::Result<Self> {
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", SCRIPT, "groundhog-watchdog", LIMIT_NAME]).arg(root).env_clear().current_dir("/");
        shell.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        // In its own group, it survives a signal that a terminal or a CI runner sends to ours.
        shell.process_group(0).spawn().map(|shell| Self { shell })
    }

    /// Replaces the lists of what the watchdog kills and removes. `next_mark` covers a process that is
    /// just being started.
    pub fn set_cleanup_lists(
        &mut self,
        trees: &[ProcessTree],
        next_mark: Option<Mark>,
        shared: &SortedSet<SharedObject>,
    ) {
        // `kill` takes a negative id to mean a process group.
        let groups: Vec<String> =
            trees.iter().map(|tree| format!("-{}", tree.group.as_raw_nonzero())).collect();
        let marks = trees.iter().map(|tree| tree.mark).chain(next_mark);
        let marks: Vec<String> = marks.map(|mark| mark.0.to_string()).collect();
        let mut files = Vec::new();
        let mut objects = Vec::new();
        for object in shared {
            match object {
                SharedObject::File(path) => files.push(path.as_str()),
                SharedObject::SystemV(argument) => objects.push(argument.as_str()),
            }
        }
        let line =
            format!("{}:{}:{}:{}\n", groups.join(" "), marks.join("|"), files.join(" "), objects.join(" "));
        if let Some(input) = &mut self.shell.stdin {
            // If somebody has killed the watchdog, an orderly shutdown still ends the programs.
            let _ = input.write_all(line.as_bytes());
        }
    }
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        // This is an orderly shutdown, so the programs and their shared memory are gone.
        self.set_cleanup_lists(&[], None, &SortedSet::new());
        // `wait` closes the input first, which ends the script.
        let _ = self.shell.wait();
    }
}
