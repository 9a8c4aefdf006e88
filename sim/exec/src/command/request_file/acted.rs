//! The key `acted`: what shows that the service has acted.

use super::fields::Statuses;
use super::placeholders::{ID, UUID, UUID_LENGTH, is_in_word, uuid_for};
use crate::protocol::Header;
use serde::Deserialize;

#[derive(Clone, Debug, Deserialize)]
#[serde(try_from = "ActedFields")]
pub(crate) enum Acted {
    Status(Vec<u16>),
    Log(LogPattern),
    /// The words of a command that lists what the service has committed. There is at least one.
    Command(Vec<String>),
}

#[derive(Deserialize)]
#[serde(
    deny_unknown_fields,
    expecting = "{ status = [200] }, { log = \"charged {id}\" } or { command = \"...\" }"
)]
struct ActedFields {
    status: Option<Statuses>,
    log: Option<String>,
    command: Option<String>,
}

impl TryFrom<ActedFields> for Acted {
    type Error = &'static str;

    fn try_from(fields: ActedFields) -> Result<Self, Self::Error> {
        match (fields.status, fields.log, fields.command) {
            (Some(statuses), None, None) => Ok(Self::Status(statuses.0)),
            (None, Some(text), None) => LogPattern::new(&text).map(Self::Log),
            (None, None, Some(command)) => match shlex::split(&command) {
                Some(words) if words.is_empty() => Err("`command` is empty"),
                Some(words) => Ok(Self::Command(words)),
                None => Err("`command` has an unclosed quote or ends with a backslash"),
            },
            _ => Err("expected exactly one of `status`, `log` and `command`"),
        }
    }
}

/// The text around the id or the UUID in a line that reports an act.
#[derive(Clone, Debug)]
pub(crate) struct LogPattern {
    before: String,
    has_uuid: bool,
    after: String,
}

impl LogPattern {
    fn new(text: &str) -> Result<Self, &'static str> {
        let has_one_id = text.matches(ID).chain(text.matches(UUID)).count() == 1;
        match text.split_once(ID).or(text.split_once(UUID)) {
            Some((before, after)) if has_one_id && !text.contains('\n') => {
                Ok(Self { before: before.to_owned(), has_uuid: text.contains(UUID), after: after.to_owned() })
            }
            _ => Err("`log` must be one line that contains either {id} or {uuid}, once"),
        }
    }

    /// The text that a line must contain as it is written.
    pub(super) fn literal_parts(&self) -> [&str; 2] {
        [&self.before, &self.after]
    }

    /// The id by which a line refers to this packet.
    pub fn id_of(&self, packet: &Header) -> String {
        if self.has_uuid { uuid_for(&packet.id) } else { packet.id.clone() }
    }

    /// The ids that `line` has in this pattern. An id is whole, so `1-2` is not found in `1-23`.
    pub fn ids_in<'a>(&'a self, line: &'a str) -> impl Iterator<Item = &'a str> {
        line.match_indices(&self.before).filter_map(move |(index, before)| {
            let rest = &line[index + before.len()..];
            let length = if self.has_uuid { UUID_LENGTH } else { leading_id_length(rest)? };
            let (id, after) = rest.split_at_checked(length)?;
            let starts_whole = !self.before.is_empty() || !line[..index].ends_with(is_in_word);
            let ends_whole = !self.after.is_empty() || !after.starts_with(is_in_word);
            (starts_whole && ends_whole && after.starts_with(&self.after)).then_some(id)
        })
    }
}

/// The length of the `{id}` at the start of `text`, if there is one.
fn leading_id_length(text: &str) -> Option<usize> {
    let count_digits = |text: &str| text.bytes().take_while(u8::is_ascii_digit).count();
    let from_digits = count_digits(text);
    let number_digits = count_digits(text[from_digits..].strip_prefix('-')?);
    (from_digits > 0 && number_digits > 0).then_some(from_digits + 1 + number_digits)
}
