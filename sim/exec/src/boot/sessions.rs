//! The state that outlasts the boots of each node that runs an external program.

use super::census::Census;
use crate::command::{ExternalProgram, Role};
use crate::files::directory::Directory;
use crate::files::losses::{Loss, LossTracker};
use crate::preload::clock::ClockReading;
use crate::process::Process;
use crate::process::launch;
use crate::process::launch::Launch;
use crate::process::stderr::join_abort_reason;
use crate::protocol::numbering::Numbering;
use crate::system::port::Ports;
use crate::system::workspace::NodeDirectory;
use groundhog_core::program::Peer;
use groundhog_core::units::NodeId;
use groundhog_core::world::World;
use groundhog_core::world::run_state::Part;
use std::io;
use std::path::PathBuf;

/// One node's real process and directory, and its bookkeeping, for the length of a run.
#[derive(Default)]
pub struct Session {
    /// `None` while the node is down.
    pub process: Option<Process>,
    /// The ports of its latest boot. At the server's node, they reach the servers without the gate.
    pub ports: Ports,
    /// The node's real directory. It is the same at every boot, in case the program stores absolute paths.
    home: Option<NodeDirectory>,
    /// Whether the initial files of `--image` have been put on its disk, which happens at the first boot
    /// only.
    pub has_image: bool,
    /// The numbers of the packets that it has sent.
    pub numbering: Numbering,
    /// What is needed to describe the writes that its crashes lose.
    pub losses: LossTracker,
    pub(super) unsaved_change: Option<Loss>,
    /// Its standard error when it last exited, unless it has become ready since.
    pub(super) exit_log: Option<Vec<String>>,
    pub(super) census: Census,
    /// The first call that confinement has refused in a boot that has ended.
    refusal: Option<String>,
}

pub fn of(world: &World, node: NodeId) -> Part<Session> {
    Part::of_node(world, node)
}

/// Calls `action` with the simulated world that the node belongs to. `action` must not call back into the
/// node.
pub fn with_world<T>(peer: &Peer, action: impl FnOnce(&mut World) -> T) -> T {
    peer.node.shared().with(action)
}

impl Session {
    /// Starts the process on the files in `contents`.
    pub fn start(
        &mut self,
        program: &ExternalProgram,
        role: Role,
        ports: Ports,
        now: ClockReading,
        random_seed: u64,
        contents: &Directory,
    ) -> io::Result<()> {
        let home = match self.home.take() {
            Some(home) => home,
            None => NodeDirectory::new()?,
        };
        self.ports = ports;
        let launch =
            Launch { program, role, home: self.home.insert(home), ports: &self.ports, now, random_seed };
        self.process = Some(Process::start(&launch, contents)?);
        Ok(())
    }

    /// `None` before the first boot.
    pub fn working_directory(&self) -> Option<PathBuf> {
        Some(self.home.as_ref()?.join(launch::DISK))
    }

    /// The lines of the process's standard error. Empty while the node is down.
    pub fn stderr(&mut self) -> Vec<String> {
        self.process.as_mut().map(Process::stderr).unwrap_or_default()
    }

    /// Describes the first call that confinement has refused without ending the run.
    pub fn refusal(&self) -> Option<String> {
        self.refusal.clone().or_else(|| self.process.as_ref()?.refusal())
    }

    /// Appends any refused call and standard error to the reason for aborting a run.
    pub fn append_stderr(&mut self, mut cause: String) -> String {
        if let Some(refusal) = self.refusal() {
            cause = format!("{refusal}. After that, {cause}");
        }
        join_abort_reason(&cause, &self.stderr())
    }

    /// Checks that no change to the directory went unobserved, and kills the process.
    pub fn stop(&mut self) -> Result<(), String> {
        self.unsaved_change = self.process.as_ref().and_then(Process::unsaved_change);
        let verified =
            self.process.as_mut().map_or(Ok(()), Process::verify).map_err(|cause| self.append_stderr(cause));
        self.refusal = self.refusal();
        self.process = None;
        self.census.is_short = false;
        verified
    }
}
