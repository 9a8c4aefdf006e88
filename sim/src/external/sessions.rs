//! The state of each node that outlasts its boots. Every run has its own thread, so the state is thread-local.

use super::ExternalProgram;
use super::clock::Reading;
use super::command::Role;
use super::directory::Directory;
use super::launch::Launch;
use super::losses::LossTracker;
use super::numbering::Numbering;
use super::process::Process;
use super::stderr::join_abort_reason;
use super::workspace::NodeDirectory;
use crate::units::NodeId;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;

thread_local! {
    static SESSIONS: RefCell<BTreeMap<NodeId, Session>> = const { RefCell::new(BTreeMap::new()) };
}

#[derive(Default)]
pub struct Session {
    pub process: Option<Process>,
    /// The same at every boot, in case the program stores absolute paths.
    home: Option<NodeDirectory>,
    /// Whether the initial files have been put on its disk.
    pub has_image: bool,
    pub numbering: Numbering,
    pub losses: LossTracker,
}

pub fn with<T>(node: NodeId, action: impl FnOnce(&mut Session) -> T) -> T {
    SESSIONS.with_borrow_mut(|sessions| action(sessions.entry(node).or_default()))
}

/// Removes the sessions of this run. Dropping them kills their processes and removes their directories.
pub fn take_all() -> impl Iterator<Item = Session> {
    SESSIONS.take().into_values()
}

impl Session {
    pub fn start(
        &mut self,
        program: &ExternalProgram,
        role: Role,
        port: Option<u16>,
        now: Reading,
        random_seed: Option<u64>,
        contents: &Directory,
    ) -> io::Result<()> {
        let home = self.home.take().map_or_else(NodeDirectory::new, Ok)?;
        let launch = Launch { program, role, home: self.home.insert(home), port, now, random_seed };
        self.process = Some(Process::start(&launch, contents)?);
        Ok(())
    }

    pub fn stderr(&mut self) -> Vec<String> {
        self.process.as_mut().map(Process::stderr).unwrap_or_default()
    }

    /// Appends standard error to the reason for aborting a run.
    pub fn explain(&mut self, cause: String) -> String {
        join_abort_reason(&cause, &self.stderr())
    }

    /// Checks that no change to the directory went unobserved, and kills the process.
    pub fn stop(&mut self) -> Result<(), String> {
        let verified =
            self.process.as_mut().map_or(Ok(()), Process::verify).map_err(|cause| self.explain(cause));
        self.process = None;
        verified
    }
}
