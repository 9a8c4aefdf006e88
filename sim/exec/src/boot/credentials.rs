//! Keeps credentials out of the text that reports quote.
//!
//! Groundhog knows few protocols, so it hides everything after a word with which some protocol introduces a secret.

pub const HIDDEN: &[u8] = b"(hidden)";

/// These come from Redis, HTTP, SQL, MongoDB, NATS and SASL.
const INTRODUCERS: [&str; 17] = [
    "auth",
    "auth2",
    "masterauth",
    "requirepass",
    "setuser",
    "authorization",
    "proxy-authorization",
    "client_secret",
    "api_key",
    "password",
    "identified",
    "saslstart",
    "saslcontinue",
    "pass",
    "auth_token",
    "plain",
    "amqplain",
];

/// The length of the part of `bytes` that may be shown, if a secret may follow it.
fn shown_length(bytes: &[u8]) -> Option<usize> {
    let is_separator = |byte: &u8| !byte.is_ascii_graphic() || b"\"'`,{}=&?".contains(byte);
    let mut start = 0;
    for word in bytes.split(is_separator) {
        let bare = word.strip_prefix(b"--").or(word.strip_suffix(b":")).unwrap_or(word);
        if INTRODUCERS.iter().any(|introducer| bare.eq_ignore_ascii_case(introducer.as_bytes())) {
            return Some(start + word.len());
        }
        // A URL may have a password before its host.
        if let Some(scheme_length) = word.windows(3).position(|window| window == b"://")
            && word.contains(&b'@')
        {
            return Some(start + scheme_length);
        }
        start += word.len() + 1;
    }
    None
}

pub fn without_secrets(bytes: &[u8]) -> Vec<u8> {
    match shown_length(bytes) {
        Some(length) => [&bytes[..length], b" ", HIDDEN].concat(),
        None => bytes.to_vec(),
    }
}
