//! Shows calls and replies as one line of words, for the timeline and the diagram.
//!
//! The protocols of Redis, PostgreSQL and HTTP are recognised by their framing, and anything else is shown as its
//! printable bytes. Credentials are hidden. No verdict depends on the result.

use crate::boot::credentials::{HIDDEN, without_secrets};
use crate::boot::event::printable;
use crate::command::ExternalProgram;
use groundhog_core::secrets::masked;

pub(super) fn describe_call(server_index: usize, bytes: &[u8]) -> String {
    describe(server_index, if is_mysql_login(bytes) { HIDDEN } else { bytes }, postgres_call)
}

pub(super) fn describe_reply(server_index: usize, bytes: &[u8]) -> String {
    describe(server_index, bytes, postgres_reply)
}

/// The commands of a pipeline, or the statements of a query, in full.
pub(super) fn commands(bytes: &[u8]) -> Vec<String> {
    let words = redis_words(bytes).or_else(|| postgres_words(bytes, postgres_call)).unwrap_or_default();
    String::from_utf8_lossy(&without_secrets(&words)).split("; ").map(str::to_owned).collect()
}

/// The whole text of a call, unless its protocol is known to have no SQL.
pub(super) fn possible_sql(bytes: &[u8]) -> Option<String> {
    if is_login(bytes) || redis_words(bytes).is_some() || http_words(bytes).is_some() {
        return None;
    }
    let words = postgres_words(bytes, postgres_call);
    let shown = without_secrets(words.as_deref().unwrap_or(bytes));
    Some(String::from_utf8_lossy(&masked(&shown)).into_owned())
}

/// Whether a call only sets up its connection.
pub(super) fn is_login(bytes: &[u8]) -> bool {
    const REDIS_COMMANDS: [&str; 4] = ["AUTH", "HELLO", "CLIENT", "SELECT"];
    match bytes {
        // PostgreSQL's startup message of version 3, its request for encryption, and a password.
        [0, 0, _, _, 0, 3, ..] | [0, 0, 0, 8, 4, 210, _, _] | [b'p', 0, 0, ..] => true,
        [b'*', ..] => commands(bytes).iter().all(|command| {
            let name = command.split(' ').next().unwrap_or_default();
            REDIS_COMMANDS.iter().any(|known| name.eq_ignore_ascii_case(known))
        }),
        _ => is_mysql_login(bytes),
    }
}

/// Returns the text of a PostgreSQL message with this tag and body, if it is worth showing.
type PostgresText = fn(u8, &[u8]) -> Option<Vec<u8>>;

fn describe(server_index: usize, bytes: &[u8], postgres_text: PostgresText) -> String {
    let words =
        redis_words(bytes).or_else(|| postgres_words(bytes, postgres_text)).or_else(|| http_words(bytes));
    let text = printable(&without_secrets(words.as_deref().unwrap_or(bytes)));
    match ExternalProgram::server_name(server_index) {
        Some(name) => format!("{name}: {text}"),
        None => text,
    }
}

/// A MySQL packet begins with its length and a sequence number, which is 0 for a command.
fn is_mysql_login(bytes: &[u8]) -> bool {
    const CHANGE_USER: u8 = 0x11;
    let [low, middle, high, sequence, payload @ ..] = bytes else { return false };
    let is_packet = u32::from_le_bytes([*low, *middle, *high, 0]) as usize == payload.len();
    is_packet && (*sequence > 0 || payload.first() == Some(&CHANGE_USER))
}

/// The first line of an HTTP message, and the body of a request. Any header, or the body of a response, may hold a key.
fn http_words(bytes: &[u8]) -> Option<Vec<u8>> {
    let find = |part: &[u8]| bytes.windows(part.len()).position(|window| window == part);
    let first_line = &bytes[..find(b"\r\n")?];
    if first_line.starts_with(b"HTTP/1.") {
        return Some(first_line.to_vec());
    }
    let is_http = first_line.split(|byte| *byte == b' ').any(|word| word.starts_with(b"HTTP/1."));
    is_http.then(|| [first_line, &bytes[find(b"\r\n\r\n").unwrap_or(bytes.len())..]].concat())
}

/// Flattens values in the Redis protocol, RESP. A semicolon separates pipelined commands or replies.
fn redis_words(mut bytes: &[u8]) -> Option<Vec<u8>> {
    let mut words = Vec::new();
    // The number of elements that the current command or reply still lacks.
    let mut missing: usize = 0;
    while let Some((&kind, rest)) = bytes.split_first() {
        let (line, rest) = rest.split_at(rest.windows(2).position(|pair| pair == b"\r\n")?);
        bytes = &rest[2..];
        if !words.is_empty() {
            words.extend_from_slice(if missing == 0 { b"; " } else { b" " });
        }
        missing = missing.saturating_sub(1);
        let length = || str::from_utf8(line).ok()?.parse::<usize>().ok();
        match (kind, line) {
            (b'$' | b'*', b"-1") | (b'_', b"") => words.extend(b"(nil)"),
            (b'*' | b'~' | b'%', b"0") => words.extend(b"(empty)"),
            (b'*' | b'~' | b'>', _) => missing = missing.saturating_add(length()?),
            (b'%', _) => missing = missing.saturating_add(length()?.saturating_mul(2)),
            (b'$' | b'=', _) => {
                // The rest of a large value comes in a later call.
                let (value, rest) = bytes.split_at(length()?.min(bytes.len()));
                words.extend(if value.is_empty() { b"\"\"" } else { value });
                bytes = rest.get(2..).unwrap_or_default();
            }
            (b'+' | b'-' | b':' | b',' | b'#' | b'(', _) => words.extend(line),
            _ => return None,
        }
    }
    Some(words)
}

/// Joins the texts of PostgreSQL messages. Each has a tag, a length that includes itself, and a body.
fn postgres_words(mut bytes: &[u8], text_of: PostgresText) -> Option<Vec<u8>> {
    let mut texts = Vec::new();
    while let Some((&tag, rest)) = bytes.split_first() {
        let (length, rest) = rest.split_first_chunk()?;
        let (body, rest) = rest.split_at_checked(u32::from_be_bytes(*length).checked_sub(4)? as usize)?;
        texts.extend(text_of(tag, body));
        bytes = rest;
    }
    (!texts.is_empty()).then(|| texts.join(&b' '))
}

fn postgres_call(tag: u8, body: &[u8]) -> Option<Vec<u8>> {
    let mut strings = body.splitn(3, |byte| *byte == 0);
    match tag {
        // Query, and Parse with the name of the statement first.
        b'Q' => Some(strings.next()?.to_vec()),
        b'P' => Some(strings.nth(1)?.to_vec()),
        // A password, or a proof of one.
        b'p' => Some(HIDDEN.to_vec()),
        // Bind has two names, the formats of the parameters, and their values.
        b'B' => {
            let (format_count, rest) = strings.nth(2)?.split_first_chunk()?;
            postgres_values(rest.get(2 * usize::from(u16::from_be_bytes(*format_count))..)?)
        }
        _ => None,
    }
}

fn postgres_reply(tag: u8, body: &[u8]) -> Option<Vec<u8>> {
    let mut strings = body.split(|byte| *byte == 0);
    match tag {
        // CommandComplete, DataRow, and ErrorResponse, whose field `M` is the message.
        b'C' => Some(strings.next()?.to_vec()),
        b'D' => postgres_values(body),
        // Authentication, which may hold a salt or a signature.
        b'R' => Some(HIDDEN.to_vec()),
        b'E' => Some([b"ERROR: ", strings.find_map(|field| field.strip_prefix(b"M"))?].concat()),
        _ => None,
    }
}

/// Shows a counted list of values as a tuple, unless it is empty. A binary value is shown in hexadecimal.
fn postgres_values(bytes: &[u8]) -> Option<Vec<u8>> {
    let (count, mut bytes) = bytes.split_first_chunk()?;
    let mut values = Vec::new();
    for _ in 0..u16::from_be_bytes(*count) {
        let (length, rest) = bytes.split_first_chunk()?;
        let length = usize::try_from(i32::from_be_bytes(*length)).ok();
        let (value, rest) = rest.split_at_checked(length.unwrap_or(0))?;
        values.push(match str::from_utf8(value) {
            _ if length.is_none() => "NULL".to_owned(),
            Ok(text) if !text.contains('\0') => text.to_owned(),
            _ => const_hex::encode_prefixed(value),
        });
        bytes = rest;
    }
    (!values.is_empty()).then(|| format!("({})", values.join(", ")).into_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn redis_is_shown_as_words() {
        let pipeline = b"*3\r\n$3\r\nSET\r\n$3\r\n1-7\r\n$0\r\n\r\n*1\r\n$4\r\nEXEC\r\n";
        assert_eq!(describe_call(0, pipeline), "SET 1-7 \"\"; EXEC");
        assert_eq!(describe_call(0, b"*2\r\n$3\r\nSET\r\n$900\r\nabc"), "SET abc");
        assert_eq!(
            describe_reply(0, b"+OK\r\n$-1\r\n*2\r\n:1\r\n_\r\n-ERR no\r\n"),
            "OK; (nil); 1 (nil); ERR no"
        );
    }

    #[test]
    fn postgres_is_shown_as_statements_values_and_results() {
        let framed = |messages: &[&[u8]]| -> Vec<u8> {
            let frame =
                |bytes: &&[u8]| [&bytes[..1], &(bytes.len() as u32 + 3).to_be_bytes(), &bytes[1..]].concat();
            messages.iter().flat_map(frame).collect()
        };
        let bind = b"B\0s\0\0\x01\0\0\0\x02\0\0\0\x031-7\xff\xff\xff\xff\0\0";
        assert_eq!(describe_call(0, &framed(&[b"Ps\0SELECT $1\0\0\0", bind, b"S"])), "SELECT $1 (1-7, NULL)");
        assert_eq!(describe_call(0, &framed(&[b"QCOMMIT\0"])), "COMMIT");
        let row = b"D\0\x01\0\0\0\x02\0\x07";
        assert_eq!(describe_reply(0, &framed(&[row, b"CSELECT 1\0", b"ZI"])), "(0x0007) SELECT 1");
        assert_eq!(describe_reply(0, &framed(&[b"ESERROR\0Mduplicate key\0\0"])), "ERROR: duplicate key");
    }

    #[test]
    fn credentials_are_hidden() {
        for (call, shown) in [
            (&b"*2\r\n$4\r\nauth\r\n$6\r\nsecret\r\n"[..], "auth (hidden)"),
            (b"HELLO 3 AUTH user secret\r\n", "HELLO 3 AUTH (hidden)"),
            (b"p\0\0\0\x0bsecret\0", "(hidden)"),
            (b"\x06\0\0\x01secret", "(hidden)"),
            (b"POST /pay HTTP/1.1\r\nX-Key: secret\r\n\r\n{}", "POST /pay HTTP/1.1 {}"),
            (b"HTTP/1.1 200 OK\r\n\r\nsecret", "HTTP/1.1 200 OK"),
            (b"Authorization: Bearer secret\r\n", "Authorization: (hidden)"),
            (br#"CONNECT {"user":"a","pass":"secret"}"#, r#"CONNECT {"user":"a","pass (hidden)"#),
            (b"SET url redis://:secret@host\r\n", "SET url redis (hidden)"),
            (b"GET auth:1-7\r\n", "GET auth:1-7"),
        ] {
            assert_eq!(describe_call(0, call), shown);
        }
    }

    #[test]
    fn logins_are_recognised() {
        for call in [&b"\0\0\0\x10\0\x03\0\0user\0a\0\0"[..], b"p\0\0\0\x06a\0", b"*1\r\n$5\r\nhello\r\n"] {
            assert!(is_login(call), "{call:?}");
        }
        assert!(!is_login(b"Q\0\0\0\x0dSELECT 1\0") && !is_login(b"*1\r\n$4\r\nEXEC\r\n"));
    }

    #[test]
    fn other_bytes_are_shown_if_they_are_printable() {
        assert_eq!(describe_call(0, b"SET 1-7 1 NX\r\n"), "SET 1-7 1 NX");
        assert_eq!(describe_reply(0, b"$x\r\nQ\0\0\0\0"), "$x Q");
    }
}
