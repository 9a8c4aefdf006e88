//! Finds out from `/proc` whether all threads of a program are blocked, so that it does nothing more until it
//! gets input.

use groundhog_core::sorted::{SortedMap, SortedSet};
use std::fs::{self, File};
use std::io::Read;
use std::path::PathBuf;

/// With more threads than this, most are idle, as in a service whose handlers hang.
const MANY_THREADS: usize = 64;

/// Enough for the `status` file of a thread on most machines.
const STATUS_BYTES: usize = 4_096;

pub fn proc_path(thread: u32, name: &str) -> PathBuf {
    format!("/proc/{thread}/{name}").into()
}

/// The fields of a thread's `status` file that matter here.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Status {
    /// The id of the process that the thread belongs to.
    process: u32,
    state: char,
    /// It grows whenever the thread has run.
    context_switches: u64,
}

impl Status {
    const SLEEPING: char = 'S';
    const ZOMBIE: char = 'Z';

    /// `None` if the thread is gone.
    fn read(thread: u32) -> Option<Self> {
        // Every turn reads this file several times. It reports no size, so `fs::read` would take many small reads.
        let mut file = File::open(proc_path(thread, "status")).ok()?;
        let mut bytes = vec![0; STATUS_BYTES];
        let length = file.read(&mut bytes).ok()?;
        bytes.truncate(length);
        if length == STATUS_BYTES {
            file.read_to_end(&mut bytes).ok()?;
        }
        Self::parse(&String::from_utf8_lossy(&bytes))
    }

    fn parse(text: &str) -> Option<Self> {
        let field = |name: &str| text.split_once(name)?.1.split_whitespace().next();
        // The counts of context switches are near the end, so search for them backwards.
        let switches = |name: &str| text.rsplit_once(name)?.1.split_whitespace().next()?.parse::<u64>().ok();
        Some(Self {
            process: field("\nTgid:")?.parse().ok()?,
            state: field("\nState:")?.chars().next()?,
            context_switches: switches("\nvoluntary_ctxt_switches:")?
                + switches("\nnonvoluntary_ctxt_switches:")?,
        })
    }
}

/// The threads of one boot.
pub struct Threads {
    /// The process that Groundhog started: strace, or the program if tracing is off.
    leader: u32,
    /// Whether the program runs under strace, whose output reveals its threads.
    is_traced: bool,
    /// The threads of the program and of its descendants.
    known: SortedSet<u32>,
    /// If there are many threads, the status of each in the latest complete scan, and whether the scan before had
    /// found the same. Such a status can stand in for a first scan, because it only has to be the earlier one.
    latest: SortedMap<u32, (Status, bool)>,
    /// The processes that were alive when all threads were last found blocked.
    pub sleeping_processes: SortedSet<u32>,
}

impl Threads {
    pub const fn new(leader: u32, is_traced: bool) -> Self {
        Self {
            leader,
            is_traced,
            known: SortedSet::new(),
            latest: SortedMap::new(),
            sleeping_processes: SortedSet::new(),
        }
    }

    /// Adds threads that appeared in the trace.
    pub fn extend(&mut self, threads: Vec<u32>) {
        self.known.extend(threads);
    }

    /// Whether there was an instant during this call at which every thread was blocked. One scan could miss a
    /// thread that wakes another and then blocks, so two must agree. If a thread ran between them, its count
    /// of context switches differs.
    pub fn are_asleep(&mut self) -> bool {
        let Some(first_scan) = self.scan(Self::status_unless_idle) else { return false };
        // The first status is that of the leader, which may be strace. Without tracing, the leader is the
        // program itself, and is listed again among the threads.
        if first_scan.len() <= 1 || first_scan.iter().rev().any(|(thread, _)| is_runnable(*thread)) {
            return false;
        }
        let Some(second_scan) = self.scan(|_, thread| Status::read(thread)) else { return false };
        self.remember(&second_scan);
        let are_asleep = second_scan == first_scan;
        if are_asleep {
            self.sleeping_processes = first_scan[1..].iter().map(|(_, status)| status.process).collect();
        }
        are_asleep
    }

    fn status_unless_idle(&self, thread: u32) -> Option<Status> {
        match self.latest.get(&thread) {
            Some(&(status, true)) => Some(status),
            _ => Status::read(thread),
        }
    }

    fn remember(&mut self, scan: &[(u32, Status)]) {
        let earlier = std::mem::take(&mut self.latest);
        if scan.len() > MANY_THREADS {
            for &(thread, status) in scan {
                let is_idle = earlier.get(&thread).is_some_and(|(previous, _)| *previous == status);
                self.latest.insert(thread, (status, is_idle));
            }
        }
    }

    /// The status of the leader and of each thread, or `None` if one of them can run.
    fn scan(&mut self, status_of: fn(&Self, u32) -> Option<Status>) -> Option<Vec<(u32, Status)>> {
        let leader = Status::read(self.leader)?;
        if leader.state != Status::SLEEPING {
            return None;
        }
        let mut statuses = vec![(self.leader, leader)];
        for thread in self.thread_ids() {
            match status_of(self, thread) {
                None => _ = self.known.remove(&thread),
                Some(Status { state: Status::ZOMBIE, .. }) => {}
                Some(status @ Status { state: Status::SLEEPING, .. }) => statuses.push((thread, status)),
                Some(_) => return None,
            }
        }
        Some(statuses)
    }

    /// The threads of the program, from the trace or else from `/proc`. Some may have ended.
    fn thread_ids(&self) -> Vec<u32> {
        if self.is_traced { self.known.iter().copied().collect() } else { threads_below(self.leader) }
    }

    /// The processes of the program that are alive.
    pub fn processes(&self) -> SortedSet<u32> {
        self.thread_ids().into_iter().filter_map(Status::read).map(|status| status.process).collect()
    }

    pub fn contains(&self, thread: u32) -> bool {
        self.thread_ids().contains(&thread)
    }
}

/// A thread's status shows it as sleeping from the moment it prepares to block, as every `wait4` does. On a
/// busy machine it can be preempted there, and later continue without blocking. A read of its `syscall` file
/// waits until it has really blocked or runs again.
fn is_runnable(thread: u32) -> bool {
    const RUNNING: &[u8; 7] = b"running";
    let mut start = [0; RUNNING.len()];
    // Without the permission to read it, the status has to do.
    let read = File::open(proc_path(thread, "syscall")).and_then(|mut file| file.read_exact(&mut start));
    read.is_ok() && start == *RUNNING
}

/// The threads of a process and of its descendants.
fn threads_below(process: u32) -> Vec<u32> {
    let mut threads = Vec::new();
    // Errors are ignored, because a process can end at any time.
    for task in fs::read_dir(proc_path(process, "task")).into_iter().flatten().flatten() {
        threads.extend(task.file_name().to_string_lossy().parse::<u32>());
        let children = fs::read_to_string(task.path().join("children")).unwrap_or_default();
        let child_processes = children.split_whitespace().flat_map(str::parse::<u32>);
        threads.extend(child_processes.flat_map(threads_below));
    }
    threads
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_thread_name_that_looks_like_a_field_is_ignored() {
        // The thread is called "State: R", which must not be taken for its state.
        let text = "Name:\tState: R\nState:\tS (sleeping)\nTgid:\t41\nPid:\t42\nvoluntary_ctxt_switches:\t7\n\
            nonvoluntary_ctxt_switches:\t2\n";
        // The context switches are the sum of both kinds, 7 + 2.
        assert_eq!(Status::parse(text), Some(Status { process: 41, state: 'S', context_switches: 9 }));
        assert_eq!(Status::parse("Name:\tx\n"), None);
    }
}
