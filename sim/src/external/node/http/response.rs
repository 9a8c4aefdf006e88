//! Reads the response of a service.

use crate::external::boot::event::printable;
use httparse::Status;

const MAX_HEADERS: usize = 256;

/// Statuses whose responses never have a body.
const WITHOUT_BODY: [u16; 2] = [204, 304];

const LAST_CHUNK: &[u8] = b"0\r\n\r\n";

#[derive(Debug, PartialEq)]
pub struct Response {
    /// `None` if the service closed the connection without sending anything.
    pub status: Option<u16>,
    /// The start of the body.
    pub summary: String,
}

impl Response {
    /// Returns `None` if more must arrive. `is_closed` means that nothing more will.
    pub fn parse(bytes: &[u8], is_closed: bool) -> Result<Option<Self>, String> {
        if bytes.is_empty() {
            return Ok(is_closed.then(|| Self { status: None, summary: String::new() }));
        }
        let garbage = |problem: &dyn std::fmt::Display| {
            format!("the service's answer is not HTTP/1 ({problem}): `{}`", printable(bytes))
        };
        let mut headers = [httparse::EMPTY_HEADER; MAX_HEADERS];
        let mut head = httparse::Response::new(&mut headers);
        let body = match head.parse(bytes).map_err(|error| garbage(&error))? {
            Status::Complete(length) => &bytes[length..],
            Status::Partial if is_closed => return Err(garbage(&"it ends inside its headers")),
            Status::Partial => return Ok(None),
        };
        let status = head.code.unwrap_or_default();
        let is_interim = status < 200;
        if is_interim {
            return Self::parse(body, is_closed);
        }
        let header = |name: &str| {
            let header = head.headers.iter().find(|header| header.name.eq_ignore_ascii_case(name))?;
            str::from_utf8(header.value).ok()
        };
        let length = header("content-length").and_then(|length| length.trim().parse::<usize>().ok());
        let is_complete = is_closed
            || WITHOUT_BODY.contains(&status)
            || length.is_some_and(|length| body.len() >= length)
            || (header("transfer-encoding").is_some() && body.ends_with(LAST_CHUNK));
        Ok(is_complete.then(|| Self { status: Some(status), summary: printable(body) }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn status(text: &str, is_closed: bool) -> Option<u16> {
        Response::parse(text.as_bytes(), is_closed).unwrap()?.status
    }

    #[test]
    fn a_response_counts_once_its_body_is_complete() {
        for (head, body) in
            [("Content-Length: 2", "ok"), ("Transfer-Encoding: chunked", "2\r\nok\r\n0\r\n\r\n")]
        {
            let text = format!("HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 201 Created\r\n{head}\r\n\r\n{body}");
            assert_eq!(status(&text, false), Some(201));
            assert!((0..text.len()).all(|length| status(&text[..length], false).is_none()), "{text}");
        }
        assert_eq!(status("HTTP/1.0 200 OK\r\n\r\nok", false), None);
        assert_eq!(status("HTTP/1.0 200 OK\r\n\r\nok", true), Some(200));
    }

    #[test]
    fn other_protocols_and_cut_headers_are_errors() {
        assert!(Response::parse(b"+PONG\r\n", false).unwrap_err().contains("`+PONG`"));
        assert!(Response::parse(b"HTTP/1.1 200 OK\r\n", true).is_err());
    }
}
