//! Tests an HTTP service as it is: each packet becomes one request on a connection of its own.
//!
//! A [`RequestFile`] describes the request, and whether the status of the response or a line of the service's
//! output shows that it has acted.

mod response;
mod unmatched;

pub(in crate::external) use unmatched::record_output;
pub use unmatched::unmatched_answers;

use crate::external::command::request_file::{Acted, NO_RESPONSE, RequestFile};
use crate::external::files::trace::Batch;
use crate::external::process::OutputLine;
use crate::external::protocol::{Header, Opened, Verdict};
use crate::external::system::port::Port;
use crate::external::system::socket::Socket;
use crate::program::Packet;
use crate::sorted::SortedMap;
use response::{Response, ResponseReader};
use std::io;
use std::net::{Ipv4Addr, TcpStream};

/// What a service has done in a turn.
pub(in crate::external) enum ServiceOutput {
    /// It has reported an act on the message of this packet.
    Acted(Packet),
    Responded {
        request: u64,
        verdict: Verdict,
    },
}

/// A request that awaits its response.
struct Exchange {
    socket: Socket,
    /// The port by which the service's trace identifies the connection.
    port: u16,
    response: ResponseReader,
}

/// Groundhog's side of one boot of a service.
pub(in crate::external) struct Service {
    file: &'static RequestFile,
    port: Port,
    exchanges: SortedMap<u64, Exchange>,
    /// A copy of each packet that the service has got, by its id, if its output shows what it acts on.
    packets: SortedMap<String, Packet>,
}

impl Service {
    pub fn new(file: &'static RequestFile) -> Result<Self, String> {
        Ok(Self { file, port: Port::reserve()?, exchanges: SortedMap::new(), packets: SortedMap::new() })
    }

    /// The value of `{listen}`.
    pub const fn port(&self) -> u16 {
        self.port.number
    }

    fn connect(&self) -> io::Result<TcpStream> {
        TcpStream::connect((Ipv4Addr::LOCALHOST, self.port()))
    }

    pub fn accepts_connections(&self) -> bool {
        self.connect().and_then(Socket::new).is_ok()
    }

    pub fn declarations(&self) -> Opened {
        let expected_refusals = Some(self.file.expected_refusals());
        let authenticates = self.file.is_signed();
        Opened { ready: true, concurrent: true, authenticates, expected_refusals, ..Opened::default() }
    }

    /// The text of the request for a packet.
    pub fn request_for(&mut self, header: &Header, packet: &Packet) -> String {
        if let Acted::Log(pattern) = &self.file.acted {
            self.packets.insert(pattern.id_of(header), packet.extra_copy());
        }
        self.file.render(header, self.port())
    }

    pub fn send(&mut self, number: u64, text: &str) -> Result<(), String> {
        let open = |stream: TcpStream| {
            Ok(Exchange {
                port: stream.local_addr()?.port(),
                socket: Socket::new(stream)?,
                response: ResponseReader::new(),
            })
        };
        let mut exchange = self.connect().and_then(open).map_err(|error| {
            format!("the service no longer accepts connections on 127.0.0.1:{{listen}}: {error}")
        })?;
        exchange.socket.send(text.as_bytes(), false);
        self.exchanges.insert(number, exchange);
        Ok(())
    }

    /// The outputs of a turn in order, each with the number of file operations in `batch` that preceded it.
    pub fn collect_outputs(
        &mut self,
        lines: &[OutputLine],
        batch: &Batch,
    ) -> Result<Vec<(usize, ServiceOutput)>, String> {
        let mut outputs = Vec::new();
        if let Acted::Log(pattern) = &self.file.acted {
            for line in lines {
                let text = String::from_utf8_lossy(&line.bytes);
                for packet in pattern.ids_in(&text).filter_map(|id| self.packets.get(id)) {
                    unmatched::record_match();
                    outputs.push((line.position, ServiceOutput::Acted(packet.extra_copy())));
                }
            }
        }
        let mut finished = Vec::new();
        for (&request, exchange) in self.exchanges.iter_mut() {
            exchange.socket.flush();
            let Some(received) = exchange.socket.receive() else { continue };
            let Some(response) = exchange.response.feed(&received.bytes, received.is_last)? else { continue };
            let verdict = verdict_of(self.file, &response);
            // A refusal takes effect last, because a line later in the turn may still report an act.
            let response_position =
                batch.reply_positions.get(&exchange.port).filter(|_| verdict == Verdict::Accept);
            let position = response_position.copied().unwrap_or(batch.operations.len());
            outputs.push((position, ServiceOutput::Responded { request, verdict }));
            finished.push(request);
        }
        self.exchanges.retain(|request, _| !finished.contains(request));
        outputs.sort_by_key(|(position, _)| *position);
        Ok(outputs)
    }
}

fn verdict_of(file: &RequestFile, response: &Response) -> Verdict {
    if let (Acted::Status(statuses), Some(status)) = (&file.acted, response.status)
        && statuses.contains(&status)
    {
        unmatched::record_match();
        return Verdict::Accept;
    }
    let reason = response.status.map_or_else(|| NO_RESPONSE.to_owned(), |status| format!("status-{status}"));
    unmatched::record_answer(&reason, &response.summary);
    Verdict::Refuse { reason: Some(reason) }
}
