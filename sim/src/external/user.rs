//! Runs a program as another user, for servers that refuse to run as root.

use super::file_name;
use std::fs;
use std::io;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};

/// A Unix user, with its numeric id and that of its primary group.
#[derive(Clone, Debug)]
pub struct User {
    pub name: String,
    id: u32,
    group: u32,
}

impl User {
    /// Looks up a user by name. Returns `None` if that user is already running Groundhog, so that no switch
    /// is needed.
    pub fn find(name: &str) -> Result<Option<Self>, String> {
        let look_up = |option: &str| {
            let output = Command::new("id").args([option, "--", name]).output();
            let output = output.map_err(|error| format!("cannot run `id`: {error}"))?;
            let number = String::from_utf8_lossy(&output.stdout).trim().parse::<u32>();
            number.map_err(|_| format!("there is no user called {name:?}"))
        };
        let user = Self { name: name.to_owned(), id: look_up("-u")?, group: look_up("-g")? };
        let current = rustix::process::geteuid();
        if current.as_raw() == user.id {
            return Ok(None);
        }
        if !current.is_root() {
            return Err(format!("only root can run a program as {name}"));
        }
        Ok(Some(user))
    }

    /// Makes `command` run as this user.
    pub fn apply_to<'c>(&self, command: &'c mut Command) -> &'c mut Command {
        command.uid(self.id).gid(self.group)
    }

    /// Fails if this user cannot enter `directory`.
    pub fn check_access(&self, directory: &Path) -> Result<(), String> {
        let mut probe = Command::new("/bin/sh");
        probe.args(["-c", r#"test -x "$0""#]).arg(directory).stdin(Stdio::null());
        if self.apply_to(&mut probe).status().is_ok_and(|status| status.success()) {
            return Ok(());
        }
        Err(format!(
            "{} cannot enter {}; set TMPDIR to a directory that it can",
            self.name,
            file_name::encode(directory)
        ))
    }

    /// Makes the user own a directory and everything in it. A directory changes owner after its contents, so
    /// that the user cannot modify it while it is being walked.
    pub fn chown_recursively(&self, path: &Path) -> io::Result<()> {
        if path.symlink_metadata()?.is_dir() {
            fs::read_dir(path)?.try_for_each(|entry| self.chown_recursively(&entry?.path()))?;
        }
        std::os::unix::fs::lchown(path, Some(self.id), Some(self.group))
    }
}
