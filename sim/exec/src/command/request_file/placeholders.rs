//! The placeholders of the request file, and their values.

use crate::protocol::{Header, HttpFields};
use crate::system::port;
use sha2::{Digest, Sha256};
use std::collections::BTreeSet;

pub(super) const ID: &str = "{id}";
pub(super) const UUID: &str = "{uuid}";
pub(super) const NUMBER: &str = "{number}";
pub(super) const FROM: &str = "{from}";
const STAMP_MS: &str = "{stamp_ms}";
const STAMP_S: &str = "{stamp_s}";
const CREATED_MS: &str = "{created_ms}";
const CREATED_S: &str = "{created_s}";
const ATTEMPT: &str = "{attempt}";
pub(super) const UNSIGNED: &str = "{unsigned}";
pub(super) const SIGNATURE: &str = "{signature}";
pub(super) const BODY: &str = "{body}";

pub(super) const STAMPS: [&str; 4] = [STAMP_MS, STAMP_S, CREATED_MS, CREATED_S];

pub(crate) const UUID_LENGTH: usize = 36;

/// The placeholders that [`fill`] replaces.
pub(super) const OF_PACKET: [&str; 10] =
    [ID, UUID, NUMBER, FROM, STAMP_MS, STAMP_S, CREATED_MS, CREATED_S, ATTEMPT, UNSIGNED];

/// The placeholders of commands.
pub(super) const PORTS: [&str; 3] = ["{port}", "{port2}", port::LISTEN_PLACEHOLDER];

/// The known placeholders that `text` contains.
pub(super) fn found_in(text: &str) -> impl Iterator<Item = &'static str> {
    let known = OF_PACKET.into_iter().chain([SIGNATURE, BODY]).chain(PORTS);
    known.filter(|placeholder| text.contains(placeholder))
}

/// Replaces the placeholders for a packet's fields. Their values consist of hexadecimal digits and hyphens,
/// so they need no escaping anywhere. All other text, including braces, stays as it is written.
pub(super) fn fill(template: &str, packet: &Header) -> String {
    template
        .replace(ID, &packet.id)
        .replace(UUID, &uuid_for(&packet.id))
        .replace(NUMBER, &packet.number.to_string())
        .replace(FROM, &packet.from.to_string())
        .replace(STAMP_MS, &packet.stamp_ms.to_string())
        .replace(STAMP_S, &(packet.stamp_ms / 1000).to_string())
        .replace(CREATED_MS, &packet.http.created_ms.to_string())
        .replace(CREATED_S, &(packet.http.created_ms / 1000).to_string())
        .replace(ATTEMPT, &packet.http.attempt.to_string())
        .replace(UNSIGNED, &packet.unsigned.to_string())
}

/// A packet with typical values.
pub(super) fn sample_packet() -> Header {
    let id = "1-17".to_owned();
    Header {
        from: 1,
        to: 2,
        number: 17,
        id,
        stamp_ms: 5999,
        token: None,
        unsigned: 0,
        authentic: None,
        message: None,
        http: HttpFields { created_ms: 5999, ..HttpFields::default() },
    }
}

/// A UUID that depends only on `id`. It has the form of version 4, which some services insist on.
pub(super) fn uuid_for(id: &str) -> String {
    let hex = const_hex::encode(Sha256::digest(id));
    format!("{}-{}-4{}-8{}-{}", &hex[..8], &hex[8..12], &hex[12..15], &hex[15..18], &hex[18..30])
}

/// Whether a character continues a word, so that an id next to it is not whole.
pub(crate) fn is_in_word(character: char) -> bool {
    character.is_alphanumeric() || character == '-'
}

/// The whole words that `template` forms around the packet's id and UUID.
pub(super) fn words_around_ids(template: &str, packet: &Header) -> impl Iterator<Item = String> {
    template.match_indices(ID).chain(template.match_indices(UUID)).map(|(index, _)| {
        let before = fill(&template[..index], packet);
        let rest = fill(&template[index..], packet);
        let start = before.trim_end_matches(is_in_word).len();
        let end = rest.len() - rest.trim_start_matches(is_in_word).len();
        format!("{}{}", &before[start..], &rest[..end])
    })
}

/// The whole words of `templates` for the event with this sender and number.
pub(super) fn words_for<'t>(
    templates: impl Iterator<Item = &'t str>,
    from: u16,
    number: u64,
) -> BTreeSet<String> {
    let packet = Header { from, number, id: format!("{from}-{number}"), ..sample_packet() };
    let text = templates.map(|template| fill(template, &packet)).collect::<Vec<_>>().join(" ");
    text.split(|character| !is_in_word(character) && character != '_').map(str::to_owned).collect()
}
