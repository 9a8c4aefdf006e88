//! The text that accompanies a sequence diagram: the plan in words, and notes that explain the names in the
//! diagram and what it leaves out.

use super::Diagram;
use crate::format::{count, first_of};
use crate::sequence_diagram::{Place, SequenceDiagram};
use groundhog_core::outcome::Outcome;
use groundhog_core::plan::Action;
use groundhog_core::units::{MessageId, NodeId};

/// The maximum number of entries in the legend, and of nodes that a note names.
const MAX_NOTE_ITEMS: usize = 8;

impl Diagram {
    /// All notes of `diagram` as one paragraph. `hidden_disks` are the nodes whose disk operations it omits.
    pub(super) fn notes(
        &self,
        diagram: &SequenceDiagram,
        hidden_disks: &[NodeId],
        nodes_without_column: &[NodeId],
        outcome: &Outcome,
    ) -> String {
        let mut notes = self.legend(diagram);
        if let Some(server) = self.rows.server {
            notes.push(format!("n{} is the server node.", server.0));
        }
        notes.extend(node_list_note("Disk operations not shown", hidden_disks));
        notes.extend(node_list_note("Nodes not shown", nodes_without_column));
        let later_events = outcome.events.saturating_sub(self.events_added);
        if later_events > 0 {
            notes.push(format!("Events after this point: {}.", count(later_events)));
        }
        notes.join(" ")
    }

    /// The plan in words, with the names of the messages that each action sends. Empty if the plan is too
    /// long to list.
    pub(super) fn plan_sentences(&self) -> Vec<String> {
        let Some(plan) = &*self.plan else { return Vec::new() };
        plan.sentences_with(|action: &Action| self.message_names_suffix(action))
    }

    /// Names, in parentheses, the messages that an action sent or replayed. Empty if there are none.
    fn message_names_suffix(&self, action: &Action) -> String {
        let names = &self.rows.names;
        // The message that this action replayed, if any. Replays are looked up by their time and node.
        let replayed = self.rows.replays.get(&(action.at_us, action.node)).copied();
        let last_sent = names.last_sent_by(action.id);
        match (last_sent, replayed) {
            // An action numbers its messages from 0, so this one sent several.
            (Some(last), _) if last.ordinal > 0 => {
                let first = MessageId { ordinal: 0, ..last };
                // A message without a unique name, such as one that was never signed, is named by its id. A
                // range needs the same kind of name at both ends, so if the kinds differ, only the unique
                // name is given.
                match (names.unique_name(first), names.unique_name(last)) {
                    (Some(name), None) | (None, Some(name)) => format!(" (including {name})"),
                    _ => format!(" ({} to {})", names.name(first), names.name(last)),
                }
            }
            (Some(message), _) | (None, Some(message)) => format!(" ({})", names.name(message)),
            (None, None) => String::new(),
        }
    }

    /// Explains the short names of records in the text of the diagram's steps. A node can also use one id of
    /// its own for several messages, so this lists the messages behind each such id.
    fn legend(&self, diagram: &SequenceDiagram) -> Vec<String> {
        let mut names_by_content: Vec<(&str, Vec<String>)> = Vec::new();
        for (record, content) in &self.rows.records {
            let name = record.short();
            if content.is_empty() || !diagram.steps.iter().any(|step| step.words.contains(&name)) {
                continue;
            }
            match names_by_content.iter_mut().find(|(known, _)| known == content) {
                Some((_, names)) => names.push(name),
                None => names_by_content.push((content, vec![name])),
            }
        }
        let describe = |(content, names): (&str, Vec<String>)| match &names[..] {
            [name] => format!("{name} is the {content}."),
            _ => format!("Each of {} is a {content}.", first_of(&names, MAX_NOTE_ITEMS)),
        };
        let mut sentences: Vec<String> = names_by_content.into_iter().map(describe).collect();
        let is_mentioned_at = |node: NodeId, id: &str| {
            diagram.steps.iter().any(|step| {
                let is_at_node = matches!(step.place, Place::At(step_node, _) if step_node == node);
                is_at_node && step.words.split([' ', ',', ':']).any(|word| word == id)
            })
        };
        sentences.extend(self.rows.names.explain_shared_ids(is_mentioned_at));
        sentences.truncate(MAX_NOTE_ITEMS);
        sentences
    }
}

/// A note that lists nodes after `heading`, or `None` if there are no nodes.
fn node_list_note(heading: &str, nodes: &[NodeId]) -> Option<String> {
    if nodes.is_empty() {
        return None;
    }
    let names: Vec<String> = nodes.iter().map(|node| format!("n{}", node.0)).collect();
    Some(format!("{heading}: {}.", first_of(&names, MAX_NOTE_ITEMS)))
}
