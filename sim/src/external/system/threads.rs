//! Finds out from `/proc` whether all threads of a program are blocked, so that it does nothing more until it
//! gets input.

use crate::sorted::SortedSet;
use std::fs::{self, File};
use std::io::Read;
use std::path::PathBuf;

pub fn proc_path(thread: u32, name: &str) -> PathBuf {
    format!("/proc/{thread}/{name}").into()
}

/// The fields of a thread's `status` file that matter here.
#[derive(Debug, Default, PartialEq, Eq)]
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
        let bytes = fs::read(proc_path(thread, "status")).ok()?;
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
    /// The processes that were alive when all threads were last found blocked.
    pub sleeping_processes: SortedSet<u32>,
}

impl Threads {
    pub const fn new(leader: u32, is_traced: bool) -> Self {
        Self { leader, is_traced, known: SortedSet::new(), sleeping_processes: SortedSet::new() }
    }

    /// Adds threads that appeared in the trace.
    pub fn extend(&mut self, threads: Vec<u32>) {
        self.known.extend(threads);
    }

    /// Whether there was an instant during this call at which every thread was blocked. One scan could miss a
    /// thread that wakes another and then blocks, so two must agree. If a thread ran between them, its count
    /// of context switches differs.
    pub fn are_asleep(&mut self) -> bool {
        let Some(first_scan) = self.scan() else { return false };
        // The first status is that of the leader, which may be strace. Without tracing, the leader is the
        // program itself, and is listed again among the threads.
        let are_asleep = first_scan.len() > 1
            && first_scan.iter().all(|(thread, _)| !is_runnable(*thread))
            && self.scan().is_some_and(|second_scan| second_scan == first_scan);
        if are_asleep {
            self.sleeping_processes = first_scan[1..].iter().map(|(_, status)| status.process).collect();
        }
        are_asleep
    }

    /// The status of the leader and of each thread, or `None` if one of them can run.
    fn scan(&mut self) -> Option<Vec<(u32, Status)>> {
        let leader = Status::read(self.leader)?;
        if leader.state != Status::SLEEPING {
            return None;
        }
        let mut statuses = vec![(self.leader, leader)];
        for thread in self.thread_ids() {
            match Status::read(thread) {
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
