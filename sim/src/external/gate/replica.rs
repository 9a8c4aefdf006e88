//! A replica's side of the gate. While the replica waits for the server or for a timer, the rest of the simulation runs.

use super::socket::Socket;
use super::{Call, ConnectionId, ToReplica, ToServer, mailbox, with_peer};
use crate::external::boot::{Boot, Stop};
use crate::external::clock::Steps;
use crate::external::event::{Step, printable};
use crate::external::port::{self, Port};
use crate::external::process::{NO_ANSWER_ADVICE, Process, Progress};
use crate::external::protocol::{Request, extra_output};
use crate::program::plan_fields::PlanFields;
use crate::program::tried::TopicReport;
use crate::program::{Peer, ServerAccess, Work};
use crate::units::{Life, MessageId};
use futures_util::future::{Either, select};
use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::net::TcpListener;
use std::pin::pin;
use std::time::Duration;

/// A replica that has been blocked for this long may be reading a broken connection on which it has made no call.
const BLOCKED_BEFORE_RESET: Duration = Duration::from_millis(100);

/// How much faster than real time a replica's sleep passes. Its other threads may be waiting in real time.
const SLEEP_SPEED_UP: u32 = 50;

/// The range of the interval at which a first boot checks whether the server has started.
const FIRST_POLL: Duration = Duration::from_micros(1);
const LONGEST_POLL: Duration = Duration::from_secs(1);

/// A connection that the replica has made to the gate.
struct Client {
    socket: Socket,
    is_broken: bool,
    /// The latest call of the current request, until a reply arrives.
    unanswered: Option<String>,
}

pub struct Replica {
    peer: Peer,
    port: Port,
    /// `None` during an outage, so that the kernel refuses connections.
    listener: Option<TcpListener>,
    clients: BTreeMap<ConnectionId, Client>,
    message: Option<MessageId>,
}

impl Replica {
    /// Only a first boot waits for the server, as a deployment would.
    pub async fn new(peer: Peer, port: Port) -> Self {
        let mut interval = FIRST_POLL;
        while peer.life() == Life(0) && !with_peer(&peer, |gate| gate.is_server_ready) {
            peer.host().sleep(interval).await;
            interval = LONGEST_POLL.min(interval * 2);
        }
        Self { peer, port, listener: None, clients: BTreeMap::new(), message: None }
    }

    /// Opens or closes `{port}`. Call this before the program runs.
    pub fn update_listener(&mut self) -> Result<(), String> {
        let is_reachable = with_peer(&self.peer, |gate| gate.is_reachable(self.peer.id()));
        match self.listener.take() {
            None if is_reachable => self.listener = Some(self.port.listen().map_err(gate_error)?),
            Some(listener) if !is_reachable => port::stop_listening(listener),
            unchanged => self.listener = unchanged,
        }
        Ok(())
    }

    pub const fn port(&self) -> u16 {
        self.port.number
    }

    /// Waits for the node's next work. Replies to calls that outlasted their request are delivered meanwhile.
    pub async fn next_work(&mut self, boot: &mut Boot) -> Result<Work, Stop> {
        loop {
            let peer = self.peer.clone();
            let delivery = match select(pin!(receive(&peer)), pin!(peer.next())).await {
                Either::Left((delivery, _)) => delivery,
                Either::Right((work, _)) => return Ok(work),
            };
            boot.process(|process| {
                process.restart_timeout();
                Ok(())
            })?;
            self.prepare_turn(boot)?;
            self.deliver(boot, delivery);
            match self.take_turn(boot).await? {
                Progress::Answered(line) => return Err(extra_output(&line).into()),
                Progress::Exited(status) => return Err(Stop::Exited(status)),
                Progress::TimedOut => {
                    return Err("the program stays busy after its answer".to_owned().into());
                }
                Progress::Asleep => {}
            }
        }
    }

    /// Returns the answer to a request. `message` is that of a genuine packet or of its copy.
    pub async fn ask(
        &mut self,
        boot: &mut Boot,
        request: &Request<'_>,
        message: Option<MessageId>,
    ) -> Result<Vec<u8>, Stop> {
        let is_boot = matches!(request, Request::Open { .. });
        let is_instant =
            is_boot && self.peer.0.shared().with(|world| PlanFields::of(&world.plan).instant_boots);
        self.set_request(message, is_instant);
        self.peer.observe(&ServerAccess::Began(message));
        self.prepare_turn(boot)?;
        boot.process(|process| process.send(request))?;
        let mut blocked = Steps::default();
        loop {
            match self.take_turn(boot).await? {
                Progress::Answered(line) => {
                    self.set_request(None, false);
                    return Ok(line);
                }
                Progress::Exited(status) => return Err(Stop::Exited(status)),
                Progress::TimedOut => return Err(self.no_answer(boot, request)?.into()),
                Progress::Asleep => self.wait(boot, &mut blocked).await?,
            }
        }
    }

    fn set_request(&mut self, message: Option<MessageId>, is_instant: bool) {
        self.message = message;
        self.clients.values_mut().for_each(|client| client.unanswered = None);
        with_peer(&self.peer, |gate| {
            let line = gate.line(self.peer.id());
            line.message = message;
            line.is_instant = is_instant;
        });
    }

    fn unanswered_call(&self) -> Option<&String> {
        self.clients.values().find_map(|client| client.unanswered.as_ref())
    }

    fn no_answer(&self, boot: &Boot, request: &Request<'_>) -> Result<String, String> {
        let timeout = boot.process(|process| Ok(process.no_answer(request)))?;
        Ok(match self.unanswered_call() {
            Some(call) => format!("{timeout}, because the server never replied to its call `{call}`"),
            None => format!("{timeout}; {NO_ANSWER_ADVICE}"),
        })
    }

    /// Waits until the program has a reason to run again: a delivery, or the passing of time if nothing is in flight.
    async fn wait(&mut self, boot: &mut Boot, blocked: &mut Steps) -> Result<(), String> {
        let mut polls = Steps::default();
        while with_peer(&self.peer, |gate| gate.has_traffic(self.peer.id())) {
            if let Some(delivery) = receive_within(&self.peer, polls.take()).await {
                self.prepare_turn(boot)?;
                self.deliver(boot, delivery);
                return Ok(());
            }
        }
        let step = blocked.take();
        let waits_for_server = self.unanswered_call().is_some();
        boot.process(|process| {
            let is_sleeping = !waits_for_server && blocked.total < process.timeout && process.has_sleeper();
            process.pause(if is_sleeping { step / SLEEP_SPEED_UP } else { step });
            Ok(())
        })?;
        if waits_for_server {
            with_peer(&self.peer, |gate| gate.calls.post(gate.now, ToServer::Tick));
        }
        let delivery = receive_within(&self.peer, step).await;
        self.prepare_turn(boot)?;
        match delivery {
            Some(delivery) => self.deliver(boot, delivery),
            None if blocked.total >= BLOCKED_BEFORE_RESET
                && self.clients.values().any(|client| client.is_broken) =>
            {
                self.clients.retain(|_, client| !client.is_broken);
                self.meet_fault(boot, Step::Disconnected);
            }
            None => boot.process(|process| {
                process.interrupt_event_loops();
                Ok(())
            })?,
        }
        Ok(())
    }

    fn prepare_turn(&mut self, boot: &Boot) -> Result<(), String> {
        self.update_listener()?;
        self.clients.values_mut().for_each(|client| client.socket.flush());
        let now = boot.now();
        boot.process(|process| process.set_clock(now))
    }

    fn deliver(&mut self, boot: &mut Boot, delivery: ToReplica) {
        match delivery {
            ToReplica::Reply { connection, bytes, is_last } => {
                let Some(client) = self.clients.get_mut(&connection) else { return };
                if !bytes.is_empty() {
                    let from = with_peer(&self.peer, |gate| gate.server);
                    boot.report(Step::Replied { from, text: printable(&bytes) });
                }
                client.unanswered = None;
                client.socket.send(&bytes, is_last);
            }
            ToReplica::Broken(connection) => {
                let Some(client) = self.clients.get_mut(&connection) else { return };
                client.is_broken = true;
                if client.unanswered.is_some() {
                    self.clients.remove(&connection);
                    self.meet_fault(boot, Step::Disconnected);
                }
            }
        }
    }

    /// Lets the program run until it is blocked on something other than a broken connection, and forwards its calls.
    async fn take_turn(&mut self, boot: &mut Boot) -> Result<Progress, String> {
        loop {
            let turn = boot.process(Process::take_turn)?;
            boot.mirror.apply(&turn.batch, matches!(turn.end, Progress::Answered(_))).await?;
            if boot.process(|process| Ok(process.take_connection_attempts()))? > 0 && self.listener.is_none()
            {
                self.meet_fault(boot, Step::ConnectionRefused);
            }
            self.accept_connections().map_err(gate_error)?;
            let has_reset = self.forward_calls();
            if has_reset {
                self.meet_fault(boot, Step::Disconnected);
            }
            if !has_reset || !matches!(turn.end, Progress::Asleep) {
                return Ok(turn.end);
            }
        }
    }

    fn accept_connections(&mut self) -> io::Result<()> {
        let Some(listener) = &self.listener else { return Ok(()) };
        loop {
            let stream = match listener.accept() {
                Ok((stream, _)) => stream,
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(()),
                Err(error) => return Err(error),
            };
            let replica = self.peer.id();
            let connection = with_peer(&self.peer, |gate| {
                let connection = gate.open(replica);
                if !gate.is_reachable(replica) {
                    // The outage began while the disk was busy with this turn.
                    gate.break_connections(|other| other == connection);
                }
                // Some servers speak first.
                gate.call(Call { connection, bytes: Vec::new(), is_last: false, message: None });
                connection
            });
            self.clients.insert(
                connection,
                Client { socket: Socket::new(stream)?, is_broken: false, unanswered: None },
            );
        }
    }

    /// Returns whether a call was made on a broken connection, which is now closed.
    fn forward_calls(&mut self) -> bool {
        let mut has_reset = false;
        self.clients.retain(|&connection, client| {
            if let Some((bytes, is_last)) = client.socket.receive() {
                if client.is_broken {
                    has_reset |= !bytes.is_empty();
                    return false;
                }
                if !bytes.is_empty() {
                    client.unanswered = Some(printable(&bytes));
                }
                with_peer(&self.peer, |gate| {
                    gate.call(Call { connection, bytes, is_last, message: self.message })
                });
            }
            !client.socket.is_finished()
        });
        has_reset
    }

    fn meet_fault(&self, boot: &mut Boot, step: Step) {
        boot.has_met_fault = true;
        boot.report(step);
        self.peer.observe(&ServerAccess::MetFault);
        if self.message.is_some() {
            self.peer.observe(&TopicReport::ServerUnavailable);
        }
    }
}

async fn receive(peer: &Peer) -> ToReplica {
    let replica = peer.id();
    mailbox::receive(peer, |gate| &mut gate.line(replica).replies).await
}

async fn receive_within(peer: &Peer, limit: Duration) -> Option<ToReplica> {
    match select(pin!(receive(peer)), pin!(peer.host().sleep(limit))).await {
        Either::Left((delivery, _)) => Some(delivery),
        Either::Right(_) => None,
    }
}

fn gate_error(error: io::Error) -> String {
    format!("the gate cannot accept the program's connections: {error}")
}
