//! Gives each message a single name in events and violations.
//!
//! The workload, the engine and the checkers may each have their own name for a message. The run declares these as
//! aliases. An alias that refers to several messages is not replaced.

use super::listing::abbreviated;
use crate::format::first_of;
use groundhog_sim::ledger::alias::AliasKind;
use groundhog_sim::ledger::event::Event;
use groundhog_sim::ledger::observer::Line;
use groundhog_sim::outcome::Violation;
use groundhog_sim::units::{ActionId, MessageId, NodeId};
use std::collections::{BTreeMap, BTreeSet};

const MESSAGE: &str = "message";

/// The number of messages that a note names for one id.
const MAX_SHARING: usize = 3;

/// The names of the messages of one run.
#[derive(Clone, Debug, Default)]
pub struct MessageNames {
    /// The last message of each action.
    last: BTreeMap<ActionId, MessageId>,
    preferred: BTreeMap<MessageId, String>,
    /// The messages that have each preferred name. A sender that reuses a sequence number gives several the same.
    holders: BTreeMap<String, BTreeSet<MessageId>>,
    /// The other aliases of each node.
    local: BTreeMap<NodeId, BTreeMap<String, (AliasKind, BTreeSet<MessageId>)>>,
}

/// A text in which each alias is replaced by its message's canonical name.
pub(super) struct Renamed {
    pub text: String,
    /// The messages that it names.
    pub messages: BTreeSet<MessageId>,
}

impl MessageNames {
    /// Reads the next line of a run with logs.
    pub fn take(&mut self, line: &Line<'_>) {
        if let Event::Intended { message, .. } = *line.event {
            self.last.insert(message.action, message);
        }
        let Some(alias) = line.alias() else { return };
        let name = alias.name.clone();
        if alias.kind == AliasKind::Preferred {
            self.preferred.insert(alias.message, name.clone());
            self.holders.entry(name).or_default().insert(alias.message);
        } else {
            let aliases = self.local.entry(alias.node).or_default();
            aliases.entry(name).or_insert((alias.kind, BTreeSet::new())).1.insert(alias.message);
        }
    }

    /// The description of an event, with messages renamed and digests shortened.
    pub fn description(&self, line: &Line<'_>) -> String {
        self.rename(line.node, line.description()).text
    }

    /// A violation with messages renamed and digests shortened.
    pub fn violation(&self, violation: &Violation) -> Violation {
        Violation { saw: self.sentence(violation.node, &violation.saw), ..violation.clone() }
    }

    /// A sentence about `node`, with messages renamed and digests shortened.
    pub fn sentence(&self, node: Option<NodeId>, text: &str) -> String {
        self.rename(node, text).text
    }

    /// `n0->n1/control#4`, or `message 2#0`.
    pub(super) fn name(&self, message: MessageId) -> String {
        self.unique_name(message).map_or_else(|| format!("{MESSAGE} {message}"), str::to_owned)
    }

    pub(super) fn last_of(&self, action: ActionId) -> Option<MessageId> {
        self.last.get(&action).copied()
    }

    /// A sentence for each wire id that satisfies `is_visible` and refers to several messages at one node.
    pub(super) fn shared_ids(&self, is_visible: impl Fn(NodeId, &str) -> bool) -> Vec<String> {
        let mut sentences = Vec::new();
        for (node, aliases) in &self.local {
            for (alias, (_, messages)) in aliases {
                if messages.len() > 1 && is_visible(*node, alias) {
                    let names: Vec<String> = messages.iter().map(|message| self.name(*message)).collect();
                    sentences.push(format!(
                        "At n{}, {alias} stands for {}.",
                        node.0,
                        first_of(&names, MAX_SHARING)
                    ));
                }
            }
        }
        sentences
    }

    pub(super) fn unique_name(&self, message: MessageId) -> Option<&str> {
        let name = self.preferred.get(&message)?;
        (self.holders[name].len() == 1).then_some(name)
    }

    pub(super) fn rename(&self, node: Option<NodeId>, text: &str) -> Renamed {
        let mut words: Vec<String> = Vec::new();
        let mut messages = BTreeSet::new();
        let mut named = BTreeSet::new();
        for word in text.split(' ') {
            let core = word.trim_start_matches('(').trim_end_matches([',', ':', ';', '.', ')']);
            let mut remark = String::new();
            let mut message = message_id(core).filter(|id| self.last_of(id.action) >= Some(*id));
            if let Some(holders) = self.holders.get(core) {
                messages.extend(holders);
                named.insert(core);
            } else if let Some((kind, holders)) = node.and_then(|node| self.local.get(&node)?.get(core)) {
                messages.extend(holders);
                message = holders.first().copied().filter(|_| holders.len() == 1);
                if let AliasKind::Sequence(sequence) = kind {
                    remark = format!(" (sequence {sequence})");
                }
            }
            let Some(message) = message else {
                words.push(word.to_owned());
                continue;
            };
            messages.insert(message);
            let follows_noun = words.last().is_some_and(|last| last.trim_start_matches('(') == MESSAGE);
            let name = match self.unique_name(message) {
                // The text gave both names, and one is enough.
                Some(name) if follows_noun && named.contains(name) => {
                    words.pop();
                    continue;
                }
                Some(name) => name.to_owned(),
                None if follows_noun => message.to_string(),
                None => self.name(message),
            };
            words.push(word.replacen(core, &(name + &remark), 1));
        }
        Renamed { text: abbreviated(&words.join(" ")), messages }
    }
}

/// The message that [`MessageId`] displays as `word`.
fn message_id(word: &str) -> Option<MessageId> {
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

    fn names() -> MessageNames {
        let last = (0..6).map(|action| (ActionId(action), message(action))).collect();
        let mut names = MessageNames { last, ..MessageNames::default() };
        for (action, name) in [(0, "n0->n1/control#0"), (1, "n0->n1/e2e#7"), (2, "n0->n1/e2e#7")] {
            names.preferred.insert(message(action), name.to_owned());
            names.holders.entry(name.to_owned()).or_default().insert(message(action));
        }
        let aliases = [
            ("3fa9c012", (AliasKind::WireId, [message(3)].into())),
            ("00000000", (AliasKind::WireId, [message(3), message(4)].into())),
            ("n0#23", (AliasKind::Sequence(23), [message(5)].into())),
        ];
        names.local.insert(NODE, aliases.map(|(name, alias)| (name.to_owned(), alias)).into());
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
            (NODE, "signs n0->n1/e2e#7 (message 2#0)"),
            (NODE, "message 00000000 is a copy"),
            (NODE, "ticket 77#1"),
            (NodeId(0), "3fa9c012 until second 9"),
        ] {
            assert_eq!(names().sentence(Some(node), text), text);
        }
    }
}
