//! One boot of a node: turns the simulator's work into requests, and the program's answers into decisions.

use super::directory::Operation;
use super::event::{ProgramEvent, Step};
use super::mirror::{self, Mirror};
use super::protocol::{Answer, Header, NUMBER_LIMIT, Numbered, Opened, Request, VERSION, Verdict};
use super::sessions::{self, Session};
use super::settings::Config;
use crate::program::{Message, Packet, Peer, Work};
use crate::units::Life;
use crate::world::disk::Disk;
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::process::ExitStatus;
use std::sync::{Arc, Mutex, PoisonError};

/// Why a boot ended without a simulated crash.
enum Stop {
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

struct Boot {
    peer: Peer,
    mirror: Mirror,
    is_ready: bool,
}

pub async fn run(peer: Peer) {
    let mut boot = Boot { mirror: Mirror::new(peer.host().clone()), peer, is_ready: false };
    let Err(stop) = boot.serve().await;
    match stop {
        Stop::Aborted(cause) => boot.abort(cause),
        Stop::Exited(status) if !boot.is_ready && boot.peer.life() == Life(0) => {
            boot.abort(format!("the program exited before its first answer ({status})"));
        }
        Stop::Exited(status) => {
            boot.report(Step::Exited {
                status,
                was_ready: boot.is_ready,
                stderr: boot.session(Session::stderr),
            });
            boot.peer.gives_up("exited");
        }
        Stop::NotReady => boot.peer.gives_up("not-ready"),
    }
}

impl Boot {
    async fn serve(&mut self) -> Result<Infallible, Stop> {
        let opened = self.open().await?;
        if !opened.ready {
            return Err(Stop::NotReady);
        }
        self.is_ready = true;
        self.peer.ready();
        loop {
            match self.peer.next().await {
                Work::Send(message) => self.send(&message, opened.sends).await?,
                Work::Packet(packet) => self.receive(packet).await?,
            }
        }
    }

    async fn open(&mut self) -> Result<Opened, Stop> {
        let contents = Arc::new(self.peer.inspect_disk(mirror::contents));
        self.report(Step::Started(Arc::clone(&contents)));
        for loss in self.peer.inspect_disk(|disk| self.session(|session| mirror::new_losses(disk, session))) {
            self.report(Step::Lost(loss));
        }
        self.session(|session| session.start(&contents))
            .map_err(|error| format!("cannot start the program: {error}"))?;
        let request = Request::Open {
            protocol: VERSION,
            node: self.peer.id().0,
            boot: self.peer.life().0,
            at_ms: self.now_ms(),
            seed: self.peer.random(0) % NUMBER_LIMIT,
            parameter: self.peer.config::<Config>().parameter,
        };
        self.ask(&request).await
    }

    async fn send(&mut self, message: &Message, is_numbered_by_program: bool) -> Result<(), Stop> {
        let stamp_ms = self.now_ms();
        let from = self.peer.id().0;
        let to = message.to.0;
        let (number, id) = if is_numbered_by_program {
            let number = self.ask::<Numbered>(&Request::Send { at_ms: stamp_ms, to }).await?.number.0;
            self.report(Step::Numbered { to: message.to, number });
            // The program may have a counter for each receiver.
            (number, format!("{from}-{to}-{number}"))
        } else {
            self.session(|session| session.last_number += 1);
            let number = self.session(|session| session.last_number);
            (number, format!("{from}-{number}"))
        };
        let header = Header { from, to, number, id, stamp_ms, token: message.challenge() };
        let mut bytes = serde_json::to_vec(&header).expect("a header consists of numbers and strings");
        // The size is fixed, so that random numbers do not change the timing.
        const HEADER_BYTES: usize = 192;
        bytes.resize(HEADER_BYTES + message.bytes as usize, b' ');
        self.peer.send(message, bytes.into());
        Ok(())
    }

    async fn receive(&mut self, packet: Packet) -> Result<(), Stop> {
        let header = serde_json::from_slice(&packet.bytes).expect("the network does not corrupt packets");
        match self.ask(&Request::Packet { at_ms: self.now_ms(), header: &header }).await? {
            Verdict::Accept => self.peer.act(packet),
            Verdict::Refuse { reason } => self.peer.refuse(packet, reason.map_or("unspecified", intern)),
            Verdict::Challenge { token } => self.peer.challenge(packet, token.0),
        }
        Ok(())
    }

    /// Returns the program's answer once the simulated disk has completed the operations that preceded it.
    async fn ask<A: Answer>(&mut self, request: &Request<'_>) -> Result<A, Stop> {
        let response = self.session(|session| session.ask(request))?;
        for operation in &response.operations {
            self.report(Step::File(operation.clone()));
            self.mirror
                .apply(operation)
                .await
                .map_err(|error| format!("the simulated disk rejected `{operation}`: {error}"))?;
            if let Operation::Write { path, is_mapped: true, .. } = operation {
                self.session(|session| session.mapped_files.insert(path.clone()));
            }
        }
        let line = response.answer.map_err(Stop::Exited)?;
        let operations = self.peer.inspect_disk(Disk::operations);
        self.session(|session| session.answered_operations = operations);
        Ok(A::parse(&line)?)
    }

    fn now_ms(&self) -> u64 {
        self.peer.host().wall_now().0
    }

    fn session<T>(&self, action: impl FnOnce(&mut Session) -> T) -> T {
        sessions::with(self.peer.id(), action)
    }

    fn report(&self, step: Step) {
        self.peer.see(&ProgramEvent { node: self.peer.id(), life: self.peer.life(), step });
    }

    fn abort(&self, cause: String) {
        let cause = self.session(|session| session.explain(cause));
        self.peer.0.shared().with(|world| world.abort(cause));
    }
}

/// Events and metrics need static names, so each distinct reason is leaked once.
fn intern(reason: String) -> &'static str {
    static REASONS: Mutex<BTreeSet<&'static str>> = Mutex::new(BTreeSet::new());
    let mut reasons = REASONS.lock().unwrap_or_else(PoisonError::into_inner);
    let reason = reasons.get(reason.as_str()).copied().unwrap_or_else(|| reason.leak());
    reasons.insert(reason);
    reason
}
