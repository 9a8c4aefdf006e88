//! One boot of a node: turns the simulator's work into requests, and the program's answers into decisions.

use super::ExternalProgram;
use super::boot::{Boot, Stop};
use super::command::{CommandLine, Role};
use super::event::Step;
use super::gate::replica::Replica;
use super::port::Port;
use super::process::{NO_ANSWER_ADVICE, Progress, Turn};
use super::protocol::{Answer, Decision, NUMBER_LIMIT, Numbered, Opened, Request, VERSION, Verdict};
use super::settings::{Config, is_traced};
use super::wire::{self, Wire};
use crate::program::peer::NUMBERS_USED_UP;
use crate::program::tried::TopicReport;
use crate::program::{Abilities, Message, Packet, Peer, Work};
use crate::tested::Topic;
use crate::units::MessageId;
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

const NEED_TRACING: [Topic; 5] =
    [Topic::Durability, Topic::StrictDisk, Topic::Sweep, Topic::Corruption, Topic::Backups];

struct Program {
    boot: Boot,
    peer: Peer,
    config: Config,
    /// Its side of the gate, if the run has a server.
    replica: Option<Replica>,
}

pub async fn run(peer: Peer, has_server: bool) {
    let boot = Boot::new(peer.clone(), Role::Program);
    let mut program = Program { boot, config: peer.config(), peer, replica: None };
    let Err(stop) = program.serve(has_server).await;
    program.boot.end(stop);
}

impl Program {
    async fn serve(&mut self, has_server: bool) -> Result<Infallible, Stop> {
        let _own_port = self.start(has_server).await?;
        let opened = self.open().await?;
        if !opened.ready {
            return Err(Stop::NotReady);
        }
        self.declare(&opened);
        self.boot.become_ready()?;
        loop {
            let work = match &mut self.replica {
                Some(replica) => replica.next_work(&mut self.boot).await?,
                None => self.peer.next().await,
            };
            match work {
                Work::Send(message) => self.send(message, &opened).await?,
                Work::Packet(packet) => self.receive(packet, &opened).await?,
            }
        }
    }

    /// Starts the process. `{port}` leads to the gate, or else is a port for the program's own use, which is returned.
    async fn start(&mut self, has_server: bool) -> Result<Option<Port>, String> {
        let command_line =
            ExternalProgram::installed().and_then(|program| program.command_line(Role::Program).ok());
        let port = command_line.is_some_and(CommandLine::has_port).then(Port::reserve).transpose();
        match port.map_err(|error| format!("cannot reserve a port: {error}"))? {
            Some(port) if has_server => {
                let replica = self.replica.insert(Replica::new(self.peer.clone(), port).await);
                replica.update_listener()?;
                self.boot.start(Some(replica.port())).map(|()| None)
            }
            port => self.boot.start(port.as_ref().map(|port| port.number)).map(|()| port),
        }
    }

    async fn open(&mut self) -> Result<Opened, Stop> {
        let request = Request::Open {
            protocol: VERSION,
            node: self.peer.id().0,
            boot: self.peer.life().0,
            at_ms: self.now_ms(),
            seed: self.peer.random(0) % NUMBER_LIMIT,
            parameter: self.config.parameter,
        };
        self.ask(&request, None).await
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
            opened.retries.then(|| self.boot.session(|session| session.numbering.stable_id(message.id)));
        let number = if opened.sends {
            self.ask_for_number(&message, stable_id, opened).await?
        } else {
            self.boot.session(|session| session.numbering.next(message.skip_to(), opened.max_number()))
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
        let Numbered::Number(number) = self.ask(&request, None).await? else { return Ok(None) };
        if number > opened.max_number() {
            let cause =
                format!("the program gave a packet the number {number}, which exceeds its number_bits");
            return Err(Stop::Aborted(cause));
        }
        // A retry may reuse a number of its own message.
        let is_reused =
            opened.retries && !self.boot.session(|session| session.numbering.record(message.id, number));
        if !is_reused {
            self.boot.report(Step::Numbered { to: message.to, number });
        }
        Ok(Some(number))
    }

    async fn receive(&mut self, packet: Packet, opened: &Opened) -> Result<(), Stop> {
        let header = Wire::decode(&packet.bytes).header(opened);
        let request = Request::Packet { at_ms: self.now_ms(), header: &header };
        self.spend_cpu_time().await;
        let message = (header.authentic != Some(false)).then(|| packet.id());
        let Decision { verdict, reply } = self.ask(&request, message).await?;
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
    /// `message` is that of the packet to decide, unless it is forged.
    async fn ask<A: Answer>(&mut self, request: &Request<'_>, message: Option<MessageId>) -> Result<A, Stop> {
        let line = match &mut self.replica {
            Some(replica) => replica.ask(&mut self.boot, request, message).await?,
            None => self.ask_alone(request).await?,
        };
        Ok(A::parse(&line)?)
    }

    /// Without a server, nothing else happens in the simulation until the real process has answered.
    async fn ask_alone(&mut self, request: &Request<'_>) -> Result<Vec<u8>, Stop> {
        let now = self.boot.now();
        let (batch, answer) = self.boot.process(|process| {
            process.set_clock(now)?;
            process.send(request)?;
            let Turn { batch, end } = process.wait_for_answer()?;
            match end {
                Progress::Answered(line) => Ok((batch, Ok(line))),
                Progress::Exited(status) => Ok((batch, Err(Stop::Exited(status)))),
                Progress::Asleep | Progress::TimedOut => {
                    Err(format!("{}; {NO_ANSWER_ADVICE}", process.no_answer(request)))
                }
            }
        })?;
        self.boot.mirror.apply(&batch, answer.is_ok()).await?;
        answer
    }

    fn now_ms(&self) -> u64 {
        self.peer.host().wall_now().0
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
