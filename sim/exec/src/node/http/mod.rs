//! Tests an HTTP service as it is: each packet becomes one request on a connection of its own.
//!
//! A [`RequestFile`] describes the request, and whether the status of the response, a line of the service's
//! output or a command shows that it has acted. The run records a [`history`] for each message, and the [`judge`]
//! turns that into its result.

pub(super) mod counts;
pub(super) mod deliveries;
pub(super) mod history;
pub(crate) mod jobs;
pub(crate) mod judge;
mod listing;
mod matching;
pub(crate) mod provider;
mod response;
mod run;

pub(crate) use counts::Counted;
pub(crate) use run::{Matched, end_run, file_with_effects, handle_timer, record_crash, unfinished_work};

use crate::command::request_file::{Acted, NO_RESPONSE, RequestFile};
use crate::files::trace::Batch;
use crate::process::OutputLine;
use crate::protocol::{Header, Opened};
use crate::system::port::Port;
use crate::system::socket;
use crate::system::socket::Socket;
use deliveries::{Deliveries, Named};
use groundhog_core::program::Packet;
use groundhog_core::sorted::{SharedSort, SortedMap};
use response::ResponseReader;
use std::collections::VecDeque;
use std::net::TcpStream;
use std::ops::Range;

/// Takes the place of a status if the sender has stopped waiting.
pub(crate) const TIMED_OUT: &str = "timeout";

const SUCCESSES: Range<u16> = 200..300;
const REDIRECTS: Range<u16> = 300..400;

/// What a service has done in a turn.
pub(crate) enum ServiceOutput {
    /// It has reported an act on the message of this packet.
    Logged(Packet),
    Responded {
        request: u64,
        response: Response,
    },
}

pub(crate) struct Response {
    /// A refusal reason, such as `status-200`.
    pub status: String,
    /// The start of the body.
    pub body: String,
    /// Whether the request file takes the status for an acknowledgement, or for an act.
    pub is_success: bool,
    pub is_2xx: bool,
}

/// A request that awaits its response.
struct Exchange {
    socket: Socket,
    /// The port by which the service's trace identifies the connection.
    port: u16,
    response: ResponseReader,
}

/// Groundhog's side of one boot of a service.
pub(crate) struct Service {
    file: &'static RequestFile,
    port: Port,
    exchanges: SortedMap<u64, Exchange>,
    /// The requests that wait for room in the service's queue of connections, oldest first.
    unconnected: VecDeque<(u64, String)>,
}

impl Service {
    pub fn new(file: &'static RequestFile) -> Result<Self, String> {
        Ok(Self { file, port: Port::reserve()?, exchanges: SortedMap::new(), unconnected: VecDeque::new() })
    }

    /// The value of `{listen}`.
    pub const fn port(&self) -> u16 {
        self.port.number
    }

    pub fn accepts_connections(&self) -> bool {
        socket::connect(self.port()).is_ok_and(|stream| stream.map(Socket::new).is_some())
    }

    pub fn declarations(&self) -> Opened {
        let expected_refusals = Some(self.file.expected_refusals());
        let authenticates = self.file.is_signed();
        Opened { ready: true, concurrent: true, authenticates, expected_refusals, ..Opened::default() }
    }

    /// The text of the request for a packet.
    pub fn request_for(&self, header: &Header) -> String {
        self.file.render(header, self.port())
    }

    pub fn send(&mut self, number: u64, text: &str) -> Result<(), String> {
        self.unconnected.push_back((number, text.to_owned()));
        self.connect_waiting().map(drop)
    }

    /// Sends the requests for which the service has room. Returns whether there were any.
    pub fn connect_waiting(&mut self) -> Result<bool, String> {
        let open = |stream: TcpStream| {
            Ok(Exchange {
                port: stream.local_addr()?.port(),
                socket: Socket::new(stream)?,
                response: ResponseReader::new(),
            })
        };
        let mut has_sent = false;
        while let Some((number, text)) = self.unconnected.front() {
            let connected = socket::connect(self.port()).and_then(|stream| stream.map(open).transpose());
            let refused =
                |error| format!("the service no longer accepts connections on 127.0.0.1:{{listen}}: {error}");
            let Some(mut exchange) = connected.map_err(refused)? else { break };
            exchange.socket.send(text.as_bytes(), false);
            self.exchanges.insert(*number, exchange);
            self.unconnected.pop_front();
            has_sent = true;
        }
        Ok(has_sent)
    }

    /// Closes the connection of a request.
    pub fn close(&mut self, number: u64) {
        self.exchanges.remove(&number);
        self.unconnected.retain(|(other, _)| *other != number);
    }

    /// The outputs of a turn in order, each with the number of file operations in `batch` that preceded it.
    pub fn collect_outputs(
        &mut self,
        lines: &[OutputLine],
        batch: &Batch,
        deliveries: &mut Deliveries,
    ) -> Result<Vec<(usize, ServiceOutput)>, String> {
        let mut outputs = Vec::new();
        if let Acted::Log(pattern) = &self.file.acted {
            for line in lines {
                let text = String::from_utf8_lossy(&line.bytes);
                for packet in pattern.ids_in(&text).filter_map(|name| packet_named(deliveries, name)) {
                    outputs.push((line.position, ServiceOutput::Logged(packet)));
                }
            }
        }
        let mut finished = Vec::new();
        for (&request, exchange) in self.exchanges.iter_mut() {
            exchange.socket.flush();
            let Some(received) = exchange.socket.receive() else { continue };
            let Some(response) = exchange.response.feed(&received.bytes, received.is_last)? else { continue };
            let is_success = response.status.is_some_and(|status| is_success(self.file, status));
            let is_2xx = response.status.is_some_and(|status| SUCCESSES.contains(&status));
            let status = response.status.map_or(NO_RESPONSE.to_owned(), |status| format!("status-{status}"));
            // A response that promises nothing takes effect last, so that it follows the lines of its turn.
            let is_promise =
                is_success && (self.file.acknowledged.is_some() || !matches!(self.file.acted, Acted::Log(_)));
            let sent_at = if is_promise { batch.reply_positions.get(&exchange.port) } else { None };
            let position = sent_at.copied().unwrap_or(batch.operations.len());
            let response = Response { status, body: response.summary, is_success, is_2xx };
            outputs.push((position, ServiceOutput::Responded { request, response }));
            finished.push(request);
        }
        self.exchanges.retain(|request, _| !finished.contains(request));
        outputs.order_by_key(|(position, _)| *position);
        Ok(outputs)
    }
}

/// A copy of the packet that has this name in the log.
fn packet_named(deliveries: &mut Deliveries, name: &str) -> Option<Packet> {
    match *deliveries.names.get(name)? {
        Named::Genuine(message) => Some(deliveries.of(message).packet.frameless_copy()),
        Named::Forged(index) => Some(deliveries.forgeries[index].packet.extra_copy()),
    }
}

fn is_success(file: &RequestFile, status: u16) -> bool {
    match (&file.acted, &file.acknowledged) {
        (Acted::Status(statuses), _) | (_, Some(statuses)) => statuses.contains(&status),
        // A login link or a form answers with a redirect.
        _ if REDIRECTS.contains(&status) => !file.expected_refusals().contains(&format!("status-{status}")),
        _ => SUCCESSES.contains(&status),
    }
}
