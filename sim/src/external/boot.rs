//! What every boot of a real process has, whether it answers requests or is a server.

use super::ExternalProgram;
use super::clock::Reading;
use super::command::Role;
use super::event::{ProgramEvent, Step};
use super::mirror::Mirror;
use super::process::Process;
use super::sessions::{self, Session};
use crate::program::Peer;
use crate::program::tried::TopicReport;
use crate::tested::Topic;
use crate::units::Life;
use std::process::ExitStatus;

/// Why a boot ended without a simulated crash.
pub enum Stop {
    Exited(ExitStatus),
    NotReady,
    /// The run cannot continue, for this reason.
    Aborted(String),
}

impl From<String> for Stop {
    fn from(cause: String) -> Self {
        Self::Aborted(cause)
    }
}

pub struct Boot {
    pub peer: Peer,
    pub mirror: Mirror,
    role: Role,
    is_ready: bool,
    /// Whether a fault may be the reason why the process exits before it is ready.
    pub has_met_fault: bool,
}

impl Boot {
    pub fn new(peer: Peer, role: Role) -> Self {
        Self {
            mirror: Mirror::new(peer.clone()),
            has_met_fault: peer.life() > Life(0),
            peer,
            role,
            is_ready: false,
        }
    }

    /// Starts the process on the node's disk. `port` is the value of `{port}`.
    pub fn start(&self, port: Option<u16>) -> Result<(), String> {
        let program = ExternalProgram::installed().ok_or("no command was given")?;
        if let Some(image) = program.image(self.role)
            && !self.session(|session| std::mem::replace(&mut session.has_image, true))
        {
            self.peer.0.shared().with(|world| image.copy_to(world.disk_mut(self.peer.id())));
        }
        let contents = self.mirror.start();
        let now = self.now();
        let random_seed = (self.role == Role::Server).then(|| self.peer.random(0));
        let started =
            self.session(|session| session.start(program, self.role, port, now, random_seed, &contents));
        started.map_err(|error| format!("cannot start the program: {error}"))
    }

    /// Reports that the node can take work, and whether it follows the simulated clocks.
    pub fn become_ready(&mut self) -> Result<(), String> {
        self.is_ready = true;
        if ExternalProgram::installed().is_some_and(|program| !program.has_simulated_clock()) {
            self.peer.observe(&TopicReport::Unavailable(Topic::RealClock));
        } else if self.process(|process| Ok(process.ignores_clock()))? {
            self.peer.observe(&TopicReport::Unavailable(Topic::IgnoredClock));
        }
        self.peer.ready();
        Ok(())
    }

    pub fn end(&self, stop: Stop) {
        match stop {
            Stop::Aborted(cause) if self.role == Role::Server => {
                self.abort(format!("in the server, {cause}"))
            }
            Stop::Aborted(cause) => self.abort(cause),
            Stop::Exited(status) if !self.is_ready && !self.has_met_fault => self.abort(match self.role {
                Role::Program => format!("the program exited before its first answer ({status})"),
                Role::Server => format!("the server exited before it listened on {{port}} ({status})"),
            }),
            Stop::Exited(status) => {
                self.report(Step::Exited {
                    status,
                    was_ready: self.is_ready,
                    stderr: self.session(Session::stderr),
                });
                self.peer.gives_up("exited");
            }
            Stop::NotReady => self.peer.gives_up("not-ready"),
        }
    }

    pub fn now(&self) -> Reading {
        Reading::of(self.peer.host())
    }

    pub fn session<T>(&self, action: impl FnOnce(&mut Session) -> T) -> T {
        sessions::with(self.peer.id(), action)
    }

    pub fn process<T>(&self, action: impl FnOnce(&mut Process) -> Result<T, String>) -> Result<T, String> {
        self.session(|session| action(session.process.as_mut().ok_or("the program is not running")?))
    }

    pub fn report(&self, step: Step) {
        self.peer.see(&ProgramEvent { node: self.peer.id(), life: self.peer.life(), step });
    }

    fn abort(&self, cause: String) {
        let cause = self.session(|session| session.explain(cause));
        self.peer.0.shared().with(|world| world.abort(cause));
    }
}
