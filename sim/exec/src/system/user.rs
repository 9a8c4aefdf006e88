//! Runs a program as another user, for servers that refuse to run as root.

use super::file_name;
use std::ffi::OsString;
use std::fs;
use std::io;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// A Unix user, with its numeric id and that of its primary group.
#[derive(Clone, Debug)]
pub struct User {
    id: u32,
    group: u32,
    /// `None` for a number that the user database does not list, which is common in containers.
    pub account: Option<UserEntry>,
}

#[derive(Clone, Debug)]
pub struct UserEntry {
    pub name: String,
    home: PathBuf,
}

impl User {
    /// Looks up a name or a number in the user database.
    fn look_up(wanted: &str) -> Result<Option<Self>, String> {
        let (program, option) = if cfg!(target_os = "macos") { ("id", "-P") } else { ("getent", "passwd") };
        let output = Command::new(program).args([option, "--", wanted]).output();
        let output = output.map_err(|error| format!("cannot run `{program}`: {error}"))?;
        let user = Self::parse(String::from_utf8_lossy(&output.stdout).trim_end());
        // `getent` wraps a number that is out of range, and would then find another user.
        let is_number = wanted.trim().parse::<i128>().is_ok();
        Ok(user.filter(|user| !is_number || wanted.parse() == Ok(user.id)))
    }

    /// Parses a line in the format of `/etc/passwd`.
    fn parse(line: &str) -> Option<Self> {
        let fields: Vec<&str> = line.split(':').collect();
        let [name, _password, id, group, .., home, _shell] = fields[..] else { return None };
        let account = UserEntry { name: name.to_owned(), home: home.into() };
        Some(Self { id: id.parse().ok()?, group: group.parse().ok()?, account: Some(account) })
    }

    /// Finds a user by name or number. Returns `None` if that user is already running Groundhog, so that no
    /// switch is needed.
    pub fn find(name: &str) -> Result<Option<Self>, String> {
        // The kernel takes the highest id to mean "unchanged".
        let number = name.parse().ok().filter(|id| *id != u32::MAX);
        let unlisted = number.map(|id| Self { id, group: id, account: None });
        let user =
            Self::look_up(name)?.or(unlisted).ok_or_else(|| format!("there is no user called {name:?}"))?;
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

    /// The start of a command line that runs the rest as this user.
    pub fn setpriv_command(&self) -> [String; 5] {
        let user = format!("--reuid={}", self.id);
        let group = format!("--regid={}", self.group);
        ["setpriv".into(), user, group, "--clear-groups".into(), "--".into()]
    }

    fn name(&self) -> String {
        self.account.as_ref().map_or_else(|| self.id.to_string(), |account| account.name.clone())
    }

    /// The variables that a login would set. A user without an account gets `default_home`.
    pub fn environment(&self, default_home: &Path) -> [(&'static str, OsString); 3] {
        let home = self.account.as_ref().map_or(default_home, |account| &account.home);
        [("HOME", home.into()), ("USER", self.name().into()), ("LOGNAME", self.name().into())]
    }

    /// Fails if this user cannot enter `directory`.
    pub fn check_access(&self, directory: &Path) -> Result<(), String> {
        let mut access_test = Command::new("/bin/sh");
        access_test.args(["-c", r#"test -x "$0""#]).arg(directory).stdin(Stdio::null());
        if self.apply_to(&mut access_test).status().is_ok_and(|status| status.success()) {
            return Ok(());
        }
        Err(format!(
            "user {} cannot enter {}; set TMPDIR to a directory that it can",
            self.name(),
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
