//! Gives each message one name in events and violations, so that a reader can follow it through a report.
//!
//! The workload identifies a message by its *id*: `2#0` is the first message of action 2. The engine and the
//! checkers may use other names, which the run declares as *aliases*. A *preferred name*, such as
//! `n0->n1/control#4`, is an alias that holds at every node. A *local alias*, such as an id on the wire,
//! holds at one node.
//!
//! A message's *canonical name* is its preferred name if no other message has the same one, and otherwise its
//! id, as in `message 2#0`. An alias that refers to several messages is not replaced.

use super::listing::shorten_digests;
use crate::format::first_of;
use groundhog_core::ledger::alias::AliasKind;
use groundhog_core::ledger::event::Event;
use groundhog_core::ledger::observer::Line;
use groundhog_core::outcome::Violation;
use groundhog_core::units::{ActionId, MessageId, NodeId};
use std::collections::{BTreeMap, BTreeSet};

const MESSAGE_NOUN: &str = "message";

/// The maximum number of messages that `explain_shared_ids` lists for one alias.
const MAX_MESSAGES_PER_NOTE: usize = 3;

/// The names of the messages of one run.
#[derive(Clone, Debug, Default)]
pub struct MessageNames {
    /// The last message of each action.
    last_by_action: BTreeMap<ActionId, MessageId>,
    retries: BTreeSet<MessageId>,
    preferred_names: BTreeMap<MessageId, String>,
    /// The messages that have each preferred name. A sender that reuses a sequence number gives several the
    /// same.
    messages_by_preferred_name: BTreeMap<String, BTreeSet<MessageId>>,
    /// The aliases that only one node uses, by node and name.
    local_aliases: BTreeMap<NodeId, BTreeMap<String, LocalAlias>>,
}

/// A name that one node uses, such as an id on the wire.
#[derive(Clone, Debug)]
struct LocalAlias {
    kind: AliasKind,
    /// The messages that have this name. It is ambiguous if there are several.
    messages: BTreeSet<MessageId>,
}

impl LocalAlias {
    /// The message with this name, or `None` if the name is ambiguous.
    fn only_message(&self) -> Option<MessageId> {
        if self.messages.len() == 1 { self.messages.first().copied() } else { None }
    }

    /// If the alias is a sequence number, the text that keeps the number visible after the canonical name.
    fn sequence_suffix(&self) -> String {
        match self.kind {
            AliasKind::Sequence(sequence) => format!(" (sequence {sequence})"),
            _ => String::new(),
        }
    }
}

/// A text in which each alias is replaced by its message's canonical name.
pub(super) struct Renamed {
    pub text: String,
    /// The messages that it names.
    pub messages: BTreeSet<MessageId>,
}

impl MessageNames {
    /// Records the message or alias that the next event declares. The run must have logs enabled, because
    /// they carry the aliases.
    pub fn take(&mut self, line: &Line<'_>) {
        if let Event::Intended { message, .. } = *line.event {
            if message.is_retry() {
                self.retries.insert(message);
            } else {
                self.last_by_action.insert(message.action, message);
            }
        }
        let Some(alias) = line.alias() else { return };
        let name = alias.name.clone();
        if alias.kind == AliasKind::Preferred {
            self.preferred_names.insert(alias.message, name.clone());
            self.messages_by_preferred_name.entry(name).or_default().insert(alias.message);
        } else {
            let aliases = self.local_aliases.entry(alias.node).or_default();
            let local =
                aliases.entry(name).or_insert(LocalAlias { kind: alias.kind, messages: BTreeSet::new() });
            local.messages.insert(alias.message);
        }
    }

    /// The description of an event, with messages renamed and digests shortened.
    pub fn description(&self, line: &Line<'_>) -> String {
        self.rename(line.node, line.description()).text
    }

    /// A violation whose description (`saw`) has its messages renamed and its digests shortened.
    pub fn violation(&self, violation: &Violation) -> Violation {
        Violation { saw: self.sentence(violation.node, &violation.saw), ..violation.clone() }
    }

    /// A sentence about `node`, with messages renamed and digests shortened.
    pub fn sentence(&self, node: Option<NodeId>, text: &str) -> String {
        self.rename(node, text).text
    }

    /// The canonical name: `n0->n1/control#4`, or `message 2#0`.
    pub(super) fn name(&self, message: MessageId) -> String {
        self.unique_name(message).map_or_else(|| format!("{MESSAGE_NOUN} {message}"), str::to_owned)
    }

    /// The messages that have this id or alias.
    pub fn find(&self, name: &str) -> BTreeSet<MessageId> {
        let nodes = self.local_aliases.keys().copied().map(Some).chain([None]);
        nodes.flat_map(|node| self.rename(node, name).messages).collect()
    }

    /// The messages that the first of the least ambiguous names in a line can stand for.
    pub(super) fn most_specific(&self, line: &Line<'_>) -> BTreeSet<MessageId> {
        let by_word = line.description().split(' ').map(|word| self.rename(line.node, word).messages);
        by_word.filter(|messages| !messages.is_empty()).min_by_key(BTreeSet::len).unwrap_or_default()
    }

    /// All aliases of a message.
    pub(super) fn aliases(&self, message: MessageId) -> BTreeSet<&str> {
        let local =
            self.local_aliases.values().flatten().filter(|(_, alias)| alias.messages.contains(&message));
        local.map(|(name, _)| name).chain(self.preferred_names.get(&message)).map(String::as_str).collect()
    }

    /// The last message that `action` has sent so far.
    pub(super) fn last_sent_by(&self, action: ActionId) -> Option<MessageId> {
        self.last_by_action.get(&action).copied()
    }

    /// A sentence for each local alias that satisfies `is_visible` and refers to several messages.
    pub(super) fn explain_shared_ids(&self, is_visible: impl Fn(NodeId, &str) -> bool) -> Vec<String> {
        let mut sentences = Vec::new();
        for (node, aliases) in &self.local_aliases {
            for (alias, LocalAlias { messages, .. }) in aliases {
                if messages.len() > 1 && is_visible(*node, alias) {
                    let names: Vec<String> = messages.iter().map(|message| self.name(*message)).collect();
                    sentences.push(format!(
                        "At n{}, {alias} stands for {}.",
                        node.0,
                        first_of(&names, MAX_MESSAGES_PER_NOTE)
                    ));
                }
            }
        }
        sentences
    }

    /// The preferred name of `message`, unless it has none or shares it with another message.
    pub(super) fn unique_name(&self, message: MessageId) -> Option<&str> {
        let name = self.preferred_names.get(&message)?;
        (self.messages_by_preferred_name[name].len() == 1).then_some(name)
    }

    /// Parses `word` as the id of a message. Other things have ids of the same form, so the id counts only if
    /// the workload has sent that message.
    fn sent_message_with_id(&self, word: &str) -> Option<MessageId> {
        let message = parse_message_id(word)?;
        // An action sends its messages in the order of their ids.
        (Some(message) <= self.last_sent_by(message.action) || self.retries.contains(&message))
            .then_some(message)
    }

    fn local_alias(&self, node: Option<NodeId>, name: &str) -> Option<&LocalAlias> {
        self.local_aliases.get(&node?)?.get(name)
    }

    /// Replaces each alias or id in `text` with the canonical name, and shortens digests. `node` is the node
    /// whose local aliases the text uses.
    pub(super) fn rename(&self, node: Option<NodeId>, text: &str) -> Renamed {
        let mut words: Vec<String> = Vec::new();
        let mut messages = BTreeSet::new();
        let mut preferred_names_in_text = BTreeSet::new();
        for word in text.split(' ') {
            // A name can be in parentheses or end a clause.
            let bare_word = word.trim_start_matches('(').trim_end_matches([',', ':', ';', '.', ')']);

            let mut message = self.sent_message_with_id(bare_word);
            let mut suffix = String::new();
            if let Some(named) = self.messages_by_preferred_name.get(bare_word) {
                // A preferred name is left as it is.
                messages.extend(named);
                preferred_names_in_text.insert(bare_word);
            } else if let Some(alias) = self.local_alias(node, bare_word) {
                messages.extend(&alias.messages);
                message = alias.only_message();
                suffix = alias.sequence_suffix();
            }
            let Some(message) = message else {
                words.push(word.to_owned());
                continue;
            };
            messages.insert(message);

            // Replace the word, without repeating a preceding "message".
            let follows_noun = words.last().is_some_and(|last| last.trim_start_matches('(') == MESSAGE_NOUN);
            let name = match self.unique_name(message) {
                // The text has both names, as in `NAME (message ID)`. Drop `(message` and this word.
                Some(name) if follows_noun && preferred_names_in_text.contains(name) => {
                    words.pop();
                    continue;
                }
                Some(name) => name.to_owned(),
                None if follows_noun => message.to_string(),
                None => self.name(message),
            };
            words.push(word.replacen(bare_word, &(name + &suffix), 1));
        }
        Renamed { text: shorten_digests(&words.join(" ")), messages }
    }
}

/// Parses `ACTION#ORDINAL`, the form in which a [`MessageId`] is displayed.
fn parse_message_id(word: &str) -> Option<MessageId> {
    let (action, ordinal) = word.split_once('#')?;
    Some(MessageId { action: ActionId(action.parse().ok()?), ordinal: ordinal.parse().ok()? })
}

#[cfg(test)]
mod tests {
    use super::*;

    const NODE: NodeId = NodeId(1);

    fn message(action: u32) -> MessageId {
        MessageId { action: ActionId(action), ordinal: 0 }
    }

    /// Six actions with one message each. Messages 0 to 2 have preferred names, of which 1 and 2 share one.
    /// Messages 3 to 5 have aliases at `NODE`, of which `00000000` is ambiguous.
    fn names() -> MessageNames {
        let last_by_action = (0..6).map(|action| (ActionId(action), message(action))).collect();
        let mut names = MessageNames { last_by_action, ..MessageNames::default() };
        for (action, name) in [(0, "n0->n1/control#0"), (1, "n0->n1/e2e#7"), (2, "n0->n1/e2e#7")] {
            names.preferred_names.insert(message(action), name.to_owned());
            names.messages_by_preferred_name.entry(name.to_owned()).or_default().insert(message(action));
        }
        let aliases = [
            ("3fa9c012", LocalAlias { kind: AliasKind::WireId, messages: [message(3)].into() }),
            ("00000000", LocalAlias { kind: AliasKind::WireId, messages: [message(3), message(4)].into() }),
            ("n0#23", LocalAlias { kind: AliasKind::Sequence(23), messages: [message(5)].into() }),
        ];
        names.local_aliases.insert(NODE, aliases.map(|(name, alias)| (name.to_owned(), alias)).into());
        names
    }

    #[test]
    fn every_alias_becomes_the_one_name_of_its_message() {
        for (text, renamed) in [
            ("message 0#0: link-loss", "message n0->n1/control#0: link-loss"),
            ("signs n0->n1/control#0 (message 0#0)", "signs n0->n1/control#0"),
            ("3fa9c012 until second 9", "message 3#0 until second 9"),
            ("answered message 3fa9c012, late", "answered message 3#0, late"),
            ("n0#23 accepted", "message 5#0 (sequence 23) accepted"),
        ] {
            assert_eq!(names().sentence(Some(NODE), text), renamed);
        }
    }

    #[test]
    fn a_name_that_is_ambiguous_or_belongs_to_another_node_is_not_replaced() {
        for (node, text) in [
            // In order: a preferred name that two messages share, an ambiguous alias, an id that no sent
            // message has, and an alias of another node.
            (NODE, "signs n0->n1/e2e#7 (message 2#0)"),
            (NODE, "message 00000000 is a copy"),
            (NODE, "ticket 77#1"),
            (NodeId(0), "3fa9c012 until second 9"),
        ] {
            assert_eq!(names().sentence(Some(node), text), text);
        }
    }
}
