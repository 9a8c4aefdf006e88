//! Finds and kills all processes of one boot, including those in other process groups and sessions.
//!
//! A daemon leaves its group, loses its parent, closes its descriptors and may clear its environment. It
//! still inherits its resource limits, which anybody can read in `/proc`. Each boot therefore gets a unique
//! [`Mark`] as its limit on file locks, which Linux does not enforce.

use super::threads::proc_path;
use rustix::io::Errno;
use rustix::process::{
    Pid, Signal, WaitOptions, getpid, kill_process, kill_process_group, waitpgid, waitpid,
};
use std::fs;
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::process::Child;

/// The start of the line in `/proc/PID/limits` that shows the mark.
pub const LIMIT_NAME: &str = "Max file locks";

#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Mark(pub u64);

impl Mark {
    /// The first of a series that no other Groundhog process uses. It is far below "unlimited".
    pub fn random() -> Self {
        Self(RandomState::new().hash_one(std::process::id()) >> 2)
    }

    pub const fn next(self) -> Self {
        Self(self.0 + 1)
    }

    fn is_on(self, process: Pid) -> bool {
        let limits = fs::read_to_string(proc_path(number(process), "limits")).unwrap_or_default();
        let soft_limit = limits.split_once(LIMIT_NAME).and_then(|(_, rest)| rest.split_whitespace().next());
        soft_limit.is_some_and(|limit| limit.parse() == Ok(self.0))
    }

    /// Gives this mark to the process that `spawn` starts. The process inherits the limit from this one, so only
    /// one thread may call this at a time.
    #[cfg(target_os = "linux")]
    pub fn apply_to(self, spawn: impl FnOnce() -> io::Result<Child>) -> io::Result<Child> {
        use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
        let original = getrlimit(Resource::Locks);
        // If a hard limit forbids the mark, processes are found only by their group and their parents.
        let _ = setrlimit(Resource::Locks, Rlimit { current: Some(self.0), ..original });
        let child = spawn();
        let _ = setrlimit(Resource::Locks, original);
        child
    }

    #[cfg(not(target_os = "linux"))]
    pub fn apply_to(self, spawn: impl FnOnce() -> io::Result<Child>) -> io::Result<Child> {
        spawn()
    }
}

/// A process that Groundhog has started, and its descendants.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct ProcessTree {
    /// The group of the first process.
    pub group: Pid,
    pub mark: Mark,
}

impl ProcessTree {
    /// Kills the processes and waits until they are gone.
    pub fn kill(self) {
        // A process can start another while it is being stopped, which the next round finds.
        while self.kill_round() {}
        // Without `/proc`, only the group can be found. This fails if it has already ended.
        let _ = kill_process_group(self.group, Signal::KILL);
        while matches!(waitpgid(self.group, WaitOptions::empty()), Ok(_) | Err(Errno::INTR)) {}
    }

    /// Returns whether it has ended any process.
    fn kill_round(self) -> bool {
        // Groundhog adopts orphans, so the roots are all among its children.
        let mut members = children(getpid());
        members.retain(|child| self.contains(*child));
        // A crash ends all processes at once. They are stopped first, so that none reacts to another's end.
        let mut stopped_count = 0;
        while let Some(&process) = members.get(stopped_count) {
            let _ = kill_process(process, Signal::STOP);
            members.extend(children(process));
            stopped_count += 1;
        }
        // Children go first, because the kernel resumes a stopped group when it loses its parent.
        members.reverse();
        members.retain(|process| kill_process(*process, Signal::KILL).is_ok());
        // Each process is adopted when its parent ends, and can be reaped then.
        let mut has_reaped = false;
        for process in members.into_iter().rev() {
            has_reaped |= rustix::io::retry_on_intr(|| waitpid(Some(process), WaitOptions::empty())).is_ok();
        }
        has_reaped
    }

    fn contains(self, process: Pid) -> bool {
        // A helper that another thread starts during `Mark::apply_to` inherits the mark, but stays in our group.
        let group = group_of(process);
        group == Some(number(self.group)) || (self.mark.is_on(process) && group != group_of(getpid()))
    }
}

/// The id of the process's group. Unlike a [`Pid`], it can be 0, if the group began outside a container.
fn group_of(process: Pid) -> Option<u32> {
    let stat = fs::read(proc_path(number(process), "stat")).ok()?;
    // The name in parentheses is followed by the state, the parent and the group.
    String::from_utf8_lossy(&stat).rsplit_once(')')?.1.split_whitespace().nth(2)?.parse().ok()
}

const fn number(process: Pid) -> u32 {
    process.as_raw_nonzero().get().cast_unsigned()
}

/// The children of all threads of a process. Errors are ignored, because a process can end at any time.
fn children(process: Pid) -> Vec<Pid> {
    let mut children = Vec::new();
    for task in fs::read_dir(proc_path(number(process), "task")).into_iter().flatten().flatten() {
        let listed = fs::read_to_string(task.path().join("children")).unwrap_or_default();
        children.extend(listed.split_whitespace().flat_map(str::parse).filter_map(Pid::from_raw));
    }
    children
}
