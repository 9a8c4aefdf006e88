//! The steps that all boots of a real process share: starting it, reporting that it is ready, and handling
//! its exit.
//!
//! [`node`](crate::node) uses a [`Boot`] for a program that answers requests, and
//! [`gate::server`](crate::gate::server) uses one for the shared server. A simulated crash drops
//! the `Boot`, so the process itself is kept in the node's [`Session`].

mod census;
pub(super) mod credentials;
pub(super) mod event;
pub(super) mod mirror;
pub(super) mod sessions;

use crate::command::settings::Config;
use crate::command::{ExternalProgram, Role};
use crate::preload::clock::ClockReading;
use crate::process::Process;
use crate::process::stderr::{join_abort_reason, mentions_certificate};
use crate::system::port::Ports;
use event::{Excuse, ProgramEvent, Step};
use groundhog_core::program::Peer;
use groundhog_core::program::plan_fields::PlanFields;
use groundhog_core::program::tested_topics::TopicReport;
use groundhog_core::units::Life;
use groundhog_core::untested::Topic;
use mirror::Mirror;
use sessions::Session;
pub use sessions::with_world;
use std::process::ExitStatus;
use std::time::Duration;

/// `Peer::random` returns one fixed number for each boot and `purpose`. This purpose selects the number that
/// seeds the boot's process.
pub const SEED_PURPOSE: u64 = 0;

/// Why a boot ended without a simulated crash.
pub enum Stop {
    Exited(ExitStatus),
    /// One of several servers has exited: its index and its status.
    ServerExited(usize, ExitStatus),
    /// The program answered `open` with `"ready":false`.
    NotReady,
    /// The run cannot continue, for this reason.
    Aborted(String),
}

impl From<String> for Stop {
    fn from(cause: String) -> Self {
        Self::Aborted(cause)
    }
}

/// One boot of one node.
pub struct Boot {
    pub peer: Peer,
    /// Applies the file operations of the process to the simulated disk.
    pub mirror: Mirror,
    pub config: Config,
    role: Role,
    coarse_timers_from_us: Option<u64>,
    pub is_ready: bool,
    /// Whether this boot follows a crash, or the gate has refused or broken one of its connections. Either
    /// can explain why the process exits before it is ready.
    pub has_met_fault: bool,
    pub excuse: Option<Excuse>,
}

impl Boot {
    pub fn new(peer: Peer, role: Role) -> Self {
        let follows_crash = peer.life() > Life(0);
        Self {
            mirror: Mirror::new(peer.clone()),
            config: peer.config(),
            coarse_timers_from_us: with_world(&peer, |world| {
                PlanFields::of(&world.plan).coarse_timers_from_us
            }),
            has_met_fault: follows_crash,
            peer,
            role,
            is_ready: false,
            excuse: None,
        }
    }

    /// Starts the process on the node's disk.
    pub fn start(&self, ports: Ports) -> Result<(), String> {
        let program = ExternalProgram::installed().ok_or("no command was given")?;
        // The files of `--image` are put on the disk at the first boot only.
        if let Some(image) = program.image(self.role) {
            let was_copied = self.with_session(|session| std::mem::replace(&mut session.has_image, true));
            if !was_copied {
                with_world(&self.peer, |world| image.copy_to(world.disk_mut(self.peer.id())));
            }
        }
        let contents = self.mirror.start();
        let now = self.now();
        let random_seed = self.peer.random(SEED_PURPOSE);
        let started = self
            .with_session(|session| session.start(program, self.role, ports, now, random_seed, &contents));
        started.map_err(|error| format!("cannot start the program: {error}"))
    }

    /// Reports that the node can take work. If the process does not use the simulated clocks, also reports
    /// that, for the `not tested` line of the summary.
    pub fn become_ready(&mut self) -> Result<(), String> {
        self.is_ready = true;
        self.with_session(|session| session.exit_log = None);
        self.with_process(Process::finish_starting)?;
        if ExternalProgram::installed().is_some_and(|program| !program.has_simulated_clock()) {
            self.peer.observe(&TopicReport::Unavailable(Topic::RealClock));
            self.peer.observe(&TopicReport::Unavailable(Topic::DiskErrors));
        } else if self.with_process(|process| process.ignores_clock())? {
            self.peer.observe(&TopicReport::Unavailable(Topic::IgnoredClock));
            self.peer.observe(&TopicReport::Unavailable(Topic::DiskErrors));
            self.with_session(|session| session.process.iter_mut().for_each(Process::skip_sleep_checks));
        }
        self.peer.ready();
        Ok(())
    }

    /// Reports if a service that is ready and asleep has lost a process, or has replaced it.
    pub fn check_processes(&self) {
        if let Some(step) = self.with_session(|session| session.census.take(session.process.as_mut()?)) {
            self.report(step);
        }
    }

    /// Ends the boot.
    pub fn end(&self, stop: Stop) {
        match stop {
            Stop::Aborted(cause) if self.role == Role::Server => {
                self.abort(format!("in the server, {cause}"))
            }
            Stop::Aborted(cause) => self.abort(cause),
            Stop::Exited(status) => self.handle_exit(status, None),
            Stop::ServerExited(index, status) => {
                self.handle_exit(status, ExternalProgram::server_name(index))
            }
            Stop::NotReady => self.peer.exit_and_restart("not-ready"),
        }
    }

    fn handle_exit(&self, status: ExitStatus, server_name: Option<String>) {
        // If a process fails to start and no fault explains that, the command itself is probably wrong.
        if !self.is_ready && !self.has_met_fault {
            let advice = ExternalProgram::image_advice(self.role);
            return self.abort(match self.role {
                Role::Program if ExternalProgram::http().is_some() => {
                    format!("the service exited before it listened on {{listen}} ({status}){advice}")
                }
                Role::Program => format!("the program exited before its first answer ({status}){advice}"),
                Role::Server => match server_name {
                    Some(name) if status.success() => {
                        format!("{name} exited; each of several servers must stay in the foreground")
                    }
                    Some(name) => format!("{name} exited while the servers were starting ({status}){advice}"),
                    None => format!("the server exited before it listened on {{port}} ({status}){advice}"),
                },
            });
        }
        let mut stderr = self.with_session(Session::stderr);
        // The servers share their standard error, so it does not show which one has exited.
        stderr.extend(server_name.map(|name| format!("[{name} exited]")));
        self.with_session(|session| session.exit_log = Some(stderr.clone()));
        self.report(Step::Exited { status, was_ready: self.is_ready, excuse: self.excuse, stderr });
        self.peer.exit_and_restart("exited");
    }

    pub fn now(&self) -> ClockReading {
        ClockReading::from_host(self.peer.host(), self.config.clock_shift_ms())
    }

    /// The node's monotonic clock.
    pub fn elapsed(&self) -> Duration {
        Duration::from_nanos(self.peer.host().monotonic_now().0)
    }

    /// The shortest jump of an idle process in the plan of a survey, and zero in any other. It does not start again
    /// with each request, so a week of polling takes a few hundred turns.
    pub fn shortest_coarse_jump(&self) -> Duration {
        const WAITING_DIVISOR: u64 = 2;
        const ELAPSED_DIVISOR: u64 = 16;
        let Some(from_us) = self.coarse_timers_from_us else { return Duration::ZERO };
        with_world(&self.peer, |world| {
            let now_us = world.now().as_us();
            if now_us < from_us {
                return Duration::from_micros((from_us - now_us).min(now_us / WAITING_DIVISOR));
            }
            let remaining_us = world.plan.quiesce_us.saturating_sub(now_us);
            Duration::from_micros(remaining_us.min((now_us - from_us) / ELAPSED_DIVISOR))
        })
    }

    /// Updates the clocks of the process. Returns the time until its next deadline.
    pub fn update_clock(&self) -> Result<Option<Duration>, String> {
        let now = self.now();
        self.with_process(|process| {
            process.set_clock(now)?;
            process.time_until_timer()
        })
    }

    pub fn with_session<T>(&self, action: impl FnOnce(&mut Session) -> T) -> T {
        self.mirror.session.with(action)
    }

    pub fn with_process<T>(
        &self,
        action: impl FnOnce(&mut Process) -> Result<T, String>,
    ) -> Result<T, String> {
        self.with_session(|session| action(session.process.as_mut().ok_or("the program is not running")?))
    }

    pub fn report(&self, step: Step) {
        self.peer.record_event(&ProgramEvent { node: self.peer.id(), life: self.peer.life(), step });
    }

    /// Ends the run as INCOMPLETE, with the program's standard error appended to the cause. If its server is
    /// down, the server's log says more.
    fn abort(&self, mut cause: String) {
        if mentions_certificate(&self.with_session(Session::stderr)) {
            cause = format!("{cause}; {}", self.config.certificate_advice());
        }
        let server_log = with_world(&self.peer, |world| {
            let server =
                world.plan.protection.server(&world.plan).filter(|server| *server != self.peer.id())?;
            sessions::of(world, server).with(|session| session.exit_log.clone())
        });
        let cause = match server_log {
            Some(log) => join_abort_reason(
                &format!("the server has exited with the log below, and then {cause}"),
                &log,
            ),
            None => self.with_session(|session| session.append_stderr(cause)),
        };
        with_world(&self.peer, |world| world.abort(cause));
    }
}
