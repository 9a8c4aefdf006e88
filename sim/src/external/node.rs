//! One boot of a node: turns the simulator's work into requests, and the program's answers into decisions.

use super::event::{ProgramEvent, Step};
use super::mirror::Mirror;
use super::protocol::{Answer, Decision, NUMBER_LIMIT, Numbered, Opened, Request, VERSION, Verdict};
use super::sessions::{self, Session};
use super::settings::{Config, is_traced};
use super::wire::{self, Wire};
use crate::program::peer::NUMBERS_USED_UP;
use crate::program::tried::TopicReport;
use crate::program::{Abilities, Message, Packet, Peer, Work};
use crate::tested::Topic;
use crate::units::Life;
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::process::ExitStatus;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

const NEED_TRACING: [Topic; 5] =
    [Topic::Durability, Topic::StrictDisk, Topic::Sweep, Topic::Corruption, Topic::Backups];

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
    config: Config,
}

pub async fn run(peer: Peer) {
    let mut boot = Boot { mirror: Mirror::new(peer.clone()), config: peer.config(), peer, is_ready: false };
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
        self.declare(&opened);
        self.peer.ready();
        loop {
            match self.peer.next().await {
                Work::Send(message) => self.send(message, &opened).await?,
                Work::Packet(packet) => self.receive(packet, &opened).await?,
            }
        }
    }

    async fn open(&mut self) -> Result<Opened, Stop> {
        let contents = self.mirror.start();
        self.session(|session| session.start(&contents))
            .map_err(|error| format!("cannot start the program: {error}"))?;
        let request = Request::Open {
            protocol: VERSION,
            node: self.peer.id().0,
            boot: self.peer.life().0,
            at_ms: self.now_ms(),
            seed: self.peer.random(0) % NUMBER_LIMIT,
            parameter: self.config.parameter,
        };
        self.ask(&request).await
    }

    /// Enables the attacks that the program has declared, and reports which ones cannot be tried.
    fn declare(&self, opened: &Opened) {
        let reasons: Vec<_> = opened.expected_refusals.iter().flatten().cloned().map(intern).collect();
        let mut abilities = Abilities::new().expected_refusals(&reasons);
        if opened.authenticates {
            abilities = abilities.authenticates(wire::forged);
        }
        if opened.retries {
            abilities = abilities.retries();
        }
        if let Some(bits) = opened.number_bits {
            abilities = abilities.number_bits(bits.0);
        }
        self.peer.declare(abilities);
        if opened.sends && opened.number_bits.is_some() {
            self.peer.observe(&TopicReport::Unavailable(Topic::CrashAfterSkip));
        }
        if !is_traced() {
            for topic in NEED_TRACING {
                self.peer.observe(&TopicReport::Unavailable(topic));
            }
        }
    }

    async fn send(&mut self, mut message: Message, opened: &Opened) -> Result<(), Stop> {
        let stamp_ms = self.now_ms();
        let from = self.peer.id().0;
        let stable_id =
            opened.retries.then(|| self.session(|session| session.numbering.stable_id(message.id)));
        let number = if opened.sends {
            self.ask_for_number(&message, stable_id, opened).await?
        } else {
            self.session(|session| session.numbering.next(message.skip_to(), opened.max_number()))
        };
        let Some(number) = number else {
            if opened.sends {
                self.peer.withhold(&message);
            } else {
                self.peer.discard(&message, NUMBERS_USED_UP);
            }
            return Ok(());
        };
        if message.skip_to().is_some_and(|skip_to| number < skip_to) {
            message = message.without_skip();
        }
        let wire = Wire {
            from,
            to: message.to.0,
            number,
            sends: opened.sends,
            stamp_ms,
            token: message.challenge(),
            message: stable_id,
            unsigned: 0,
            forged: false,
        };
        if message.copy == 0 {
            self.peer.name_message(message.id, &wire.message_name());
        }
        self.peer.send(&message, wire.encode(message.bytes));
        Ok(())
    }

    /// Returns `None` if the program withholds the packet.
    async fn ask_for_number(
        &mut self,
        message: &Message,
        stable_id: Option<u64>,
        opened: &Opened,
    ) -> Result<Option<u64>, Stop> {
        let reply = self.peer.take_reply(message);
        let request = Request::Send {
            at_ms: self.now_ms(),
            to: message.to.0,
            message: stable_id.map(|id| wire::message_field(self.peer.id().0, id)),
            reply: reply.map(|reply| serde_json::from_slice(&reply).expect("a reply is stored as JSON")),
            skip_to: message.skip_to(),
        };
        self.spend_cpu_time().await;
        let Numbered::Number(number) = self.ask(&request).await? else { return Ok(None) };
        if number > opened.max_number() {
            let cause =
                format!("the program gave a packet the number {number}, which exceeds its number_bits");
            return Err(Stop::Aborted(cause));
        }
        // A retry may reuse a number of its own message.
        let is_reused =
            opened.retries && !self.session(|session| session.numbering.record(message.id, number));
        if !is_reused {
            self.report(Step::Numbered { to: message.to, number });
        }
        Ok(Some(number))
    }

    async fn receive(&mut self, packet: Packet, opened: &Opened) -> Result<(), Stop> {
        let header = Wire::decode(&packet.bytes).header(opened);
        let request = Request::Packet { at_ms: self.now_ms(), header: &header };
        self.spend_cpu_time().await;
        let Decision { verdict, reply } = self.ask(&request).await?;
        if let Some(reply) = reply {
            self.peer.reply(&packet, reply.to_string().into());
        }
        match verdict {
            Verdict::Accept => self.peer.act(packet),
            Verdict::Refuse { reason } => self.peer.refuse(packet, reason.map_or("unspecified", intern)),
            Verdict::Challenge { token } => self.peer.challenge(packet, token.0),
        }
        Ok(())
    }

    async fn spend_cpu_time(&self) {
        if self.config.cpu_us > 0 {
            self.peer.host().sleep(Duration::from_micros(self.config.cpu_us)).await;
            self.peer.observe(&TopicReport::Tried(Topic::CpuTime));
        }
    }

    /// Returns the program's answer once the simulated disk has completed the operations that preceded it.
    async fn ask<A: Answer>(&mut self, request: &Request<'_>) -> Result<A, Stop> {
        let response = self.session(|session| session.ask(request))?;
        self.mirror.apply(&response.batch, response.answer.is_ok()).await?;
        let line = response.answer.map_err(Stop::Exited)?;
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
