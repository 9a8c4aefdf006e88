//! Finds the messages to an HTTP service that a call or a reply names.
//!
//! This reads all of its bytes, because the text that reports show is cut short and has no headers.

use super::{ConnectionId, sql, wording};
use crate::boot::event::{Chunk, printable};
use crate::command::ExternalProgram;
use crate::command::request_file::Acted;
use crate::command::request_file::placeholders::{UUID_LENGTH, is_in_word};
use groundhog_core::sorted::{SharedSort, SortedMap, SortedSet};
use groundhog_core::units::MessageId;
use std::ops::RangeInclusive;

/// Shorter words of a command are options and numbers.
const MIN_WORD_LENGTH: usize = 4;

/// The number of hexadecimal digits in a random id. The hash of a Redis script is longer.
const RANDOM_ID_DIGITS: RangeInclusive<usize> = 24..=32;
const MAX_RANDOM_IDS: usize = 16;

/// The words, in lower case, that name each message.
#[derive(Default)]
pub(super) struct Names(pub SortedMap<String, MessageId>);

impl Names {
    pub fn chunk(&self, connection: ConnectionId, number: u64, bytes: &[u8], text: String) -> Chunk {
        let mut chunk = Chunk { connection: connection.number, number, text, ..Chunk::default() };
        let Some(file) = ExternalProgram::http() else { return chunk };
        let content = String::from_utf8_lossy(bytes).to_lowercase();
        chunk.messages = self.messages_in(&content);
        if !chunk.messages.is_empty() {
            chunk.commands = self.later_commands(bytes);
        }
        chunk.is_login = chunk.messages.is_empty() && wording::is_login(bytes);
        let names_message = |word: &str| self.are_in(word.as_bytes());
        chunk.statement = wording::possible_sql(bytes).and_then(|text| sql::shortened(&text, &names_message));
        let words = content.split(|character| !is_in_word(character));
        chunk.random_ids =
            words.filter(|word| is_random_id(word)).take(MAX_RANDOM_IDS).map(str::to_owned).collect();
        if let Acted::Command(command) = &file.acted {
            let mut arguments = command[1..].iter().flat_map(|argument| long_words(argument));
            chunk.names_effects = arguments
                .any(|argument| long_words(&content).any(|word| word.eq_ignore_ascii_case(argument)));
        }
        chunk
    }

    pub fn are_in(&self, bytes: &[u8]) -> bool {
        !self.messages_in(&String::from_utf8_lossy(bytes).to_lowercase()).is_empty()
    }

    /// For each message that the first command of a pipeline does not name, the first one that does.
    fn later_commands(&self, bytes: &[u8]) -> Vec<(MessageId, String)> {
        let mut seen = SortedSet::new();
        let mut commands = Vec::new();
        for (index, command) in wording::commands(bytes).iter().enumerate() {
            for message in self.messages_in(&command.to_lowercase()) {
                if seen.insert(message) && index > 0 {
                    commands.push((message, printable(command.as_bytes())));
                }
            }
        }
        commands
    }

    fn messages_in(&self, content: &str) -> Vec<MessageId> {
        let words = content.split(|character| !is_in_word(character));
        let mut messages: Vec<MessageId> = words.filter_map(|word| self.named_by(word)).collect();
        messages.order();
        messages.dedup();
        messages
    }

    /// A service may add a prefix or a suffix to a name, as in `seen-1-7`.
    fn named_by(&self, word: &str) -> Option<MessageId> {
        let id = word.trim_matches(|character: char| !character.is_ascii_digit());
        let last_uuid = word.get(word.len().saturating_sub(UUID_LENGTH)..);
        let names = [Some(word), Some(id), word.get(..UUID_LENGTH), last_uuid];
        names.into_iter().find_map(|name| self.0.get(name?).copied())
    }
}

fn is_random_id(word: &str) -> bool {
    let mut digits = word.bytes().filter(|byte| *byte != b'-');
    RANDOM_ID_DIGITS.contains(&digits.clone().count()) && digits.all(|byte| byte.is_ascii_hexdigit())
}

fn long_words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|character: char| !character.is_alphabetic()).filter(|word| word.len() >= MIN_WORD_LENGTH)
}

#[cfg(test)]
mod tests {
    use super::*;
    use groundhog_core::units::ActionId;

    #[test]
    fn a_message_is_found_behind_other_commands_of_a_pipeline() {
        let message = MessageId { action: ActionId(0), ordinal: 0 };
        let names = Names([("1-4".to_owned(), message)].into_iter().collect());
        let get = |key: &str| format!("*2\r\n$3\r\nGET\r\n${}\r\n{key}\r\n", key.len());
        let pipeline = get(&"other".repeat(40)) + &get("1-4");
        assert_eq!(names.later_commands(pipeline.as_bytes()), [(message, "GET 1-4".to_owned())]);
        assert_eq!(names.later_commands(get("1-4").repeat(2).as_bytes()), []);
    }

    #[test]
    fn an_id_or_a_uuid_is_found_with_a_prefix_but_not_inside_another() {
        let message = MessageId { action: ActionId(0), ordinal: 0 };
        let uuid = "0a1b2c3d-1111-4222-8333-444455556666";
        let names = Names(["1-4", uuid].map(|name| (name.to_owned(), message)).into_iter().collect());
        for content in ["get lock:1-4", "get seen-1-4", "ev1-4", &format!("set key-{uuid} 1")] {
            assert_eq!(names.messages_in(content), [message], "{content}");
        }
        for content in ["get 1-42", "get 11-4", "job 0a1b2c3d-9af1-4e2b-8333-444455556666"] {
            assert_eq!(names.messages_in(content), [], "{content}");
        }
    }
}
