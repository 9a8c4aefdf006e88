//! Reads the response of a service as it arrives, and keeps only the start of its body.

use crate::boot::credentials::without_secrets;
use crate::boot::event::printable;
use groundhog_core::secrets::quotation;
use std::fmt::Display;
use ureq_proto::BodyMode;
use ureq_proto::client::state::{RecvBody, RecvResponse};
use ureq_proto::client::{Call, RecvResponseResult, SendRequestResult};
use ureq_proto::http::Request;

/// The limit for the headers of one response, and for one line of a chunked body's framing.
const MAX_UNPARSED_BYTES: usize = 256 * 1024;

const KEPT_BODY_BYTES: usize = 1024;

#[derive(Debug, PartialEq)]
pub struct Response {
    /// `None` if the service closed the connection before it began a final response.
    pub status: Option<u16>,
    /// The start of the body.
    pub summary: String,
}

enum State {
    Head(Call<RecvResponse>),
    Body(Call<RecvBody>),
    Complete,
}

/// The response to one request, while it arrives.
pub struct ResponseReader {
    state: State,
    unparsed: Vec<u8>,
    status: Option<u16>,
    body_start: Vec<u8>,
}

impl ResponseReader {
    pub fn new() -> Self {
        let call = awaiting_response().expect("a plain GET request is valid");
        Self { state: State::Head(call), unparsed: Vec::new(), status: None, body_start: Vec::new() }
    }

    /// Returns `None` if more must arrive. `is_closed` means that nothing more will.
    pub fn feed(&mut self, bytes: &[u8], is_closed: bool) -> Result<Option<Response>, String> {
        let mut input = std::mem::take(&mut self.unparsed);
        input.extend_from_slice(bytes);
        let mut rest = &mut input[..];
        while let used @ 1.. = self.parse(rest).map_err(|error| not_http(error, rest))? {
            rest = &mut rest[used..];
        }
        let is_complete = matches!(self.state, State::Complete);
        if !is_complete && rest.len() > MAX_UNPARSED_BYTES {
            return Err(not_http("a header is too long", rest));
        }
        if is_closed && self.status.is_none() && !rest.is_empty() {
            return Err(not_http("it ends inside its headers", rest));
        }
        if !is_complete && !is_closed {
            self.unparsed = rest.to_vec();
            return Ok(None);
        }
        let summary = if self.body_start.is_empty() {
            String::new()
        } else {
            printable(&without_secrets(&self.body_start))
        };
        Ok(Some(Response { status: self.status, summary }))
    }

    /// Parses one head or one piece of the body, and returns its length.
    fn parse(&mut self, input: &mut [u8]) -> Result<usize, ureq_proto::Error> {
        match std::mem::replace(&mut self.state, State::Complete) {
            State::Head(mut call) => {
                unfold_headers(input);
                let (used, head) = call.try_response(input, false)?;
                self.status = head.map(|head| head.status().as_u16());
                if self.status.is_none() {
                    self.state = State::Head(call);
                } else if let Some(RecvResponseResult::RecvBody(call)) = call.proceed() {
                    self.state = State::Body(call);
                }
                Ok(used)
            }
            State::Body(mut call) => {
                let mut piece = [0; KEPT_BODY_BYTES];
                let (used, length) = call.read(input, &mut piece)?;
                let room = KEPT_BODY_BYTES - self.body_start.len();
                self.body_start.extend_from_slice(&piece[..length.min(room)]);
                if !call.can_proceed() || call.body_mode() == BodyMode::CloseDelimited {
                    self.state = State::Body(call);
                }
                Ok(used)
            }
            State::Complete => Ok(0),
        }
    }
}

/// The library reads a response only after it has written a request. This one is discarded: the request file
/// gives the real one, and its method is never HEAD, whose response is framed differently.
fn awaiting_response() -> Option<Call<RecvResponse>> {
    let mut call = Call::new(Request::get("http://service/").body(()).ok()?).ok()?.proceed();
    call.write(&mut [0; 256]).ok()?;
    let SendRequestResult::RecvResponse(call) = call.proceed().ok()?? else { return None };
    Some(call)
}

/// Replaces each line break within a header by spaces. RFC 9112, section 5.2, requires that of a client, but
/// the library rejects such headers.
fn unfold_headers(input: &mut [u8]) {
    for index in 0..input.len() {
        match &mut input[index..] {
            [b'\n', b'\n', ..] | [b'\n', b'\r', b'\n', ..] => return,
            fold @ [b'\r', b'\n', b' ' | b'\t', ..] => fold[..2].fill(b' '),
            [line_feed @ b'\n', b' ' | b'\t', ..] => *line_feed = b' ',
            _ => {}
        }
    }
}

fn not_http(problem: impl Display, bytes: &[u8]) -> String {
    format!("the service's answer is not HTTP/1{}", quotation(&format!("`{}` ({problem})", printable(bytes))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_response_counts_exactly_at_its_last_byte() {
        let interim = "HTTP/1.1 102 Processing\r\n\r\n".repeat(300);
        for rest in [
            "Content-Length: 7\r\nFolded: a\r\n b\r\n\r\nok\r\n 0\n",
            "Transfer-Encoding: chunked\r\n\r\n6\r\nok 0\r\n\r\n0\r\nTrailer: a\r\n\r\n",
        ] {
            let text = format!("{interim}HTTP/1.1 201 Created\r\n{rest}").into_bytes();
            let expected = Ok(Some(Response { status: Some(201), summary: "ok 0".to_owned() }));
            assert_eq!(ResponseReader::new().feed(&text, false), expected);
            let mut reader = ResponseReader::new();
            let (last, others) = text.split_last().unwrap();
            assert!(others.iter().all(|byte| reader.feed(&[*byte], false) == Ok(None)), "{rest}");
            assert_eq!(reader.feed(&[*last], false), expected);
        }
    }

    #[test]
    fn a_body_without_a_length_ends_with_the_connection_and_is_not_kept() {
        let mut reader = ResponseReader::new();
        assert_eq!(reader.feed(b"HTTP/1.0 200 OK\r\n\r\n", false), Ok(None));
        assert_eq!(reader.feed(&vec![b'a'; 2 * MAX_UNPARSED_BYTES], false), Ok(None));
        assert_eq!(reader.unparsed.len() + reader.body_start.len(), KEPT_BODY_BYTES);
        assert_eq!(reader.feed(b"", true).unwrap().unwrap().status, Some(200));
    }

    #[test]
    fn other_protocols_and_cut_or_endless_headers_are_errors() {
        let error =
            |text: &str, is_closed| ResponseReader::new().feed(text.as_bytes(), is_closed).unwrap_err();
        assert!(error("+PONG\r\n", false).contains("`+PONG`"));
        assert!(error("HTTP/1.1 200 OK\r\n", true).contains("ends inside"));
        let endless = format!("HTTP/1.1 200 OK\r\nA: {}", "a".repeat(MAX_UNPARSED_BYTES));
        assert!(error(&endless, false).contains("too long"));
    }
}
