//! Checks `registry/limit`: a registry never holds more ids than its limit, and never evicts a valid one.
//!
//! Clients have no separate shares, so one can fill a registry and exclude the others. If a registry was ever
//! full, a table in the report therefore compares its busiest client with the rest.

use super::history::{Decision, SharedHistory};
use groundhog_core::accounts::SigningAccount;
use groundhog_core::ledger::paged_map::PagedMap;
use groundhog_core::program::prelude::*;
use groundhog_core::words::counted;

/// For each message, whether it was handled (`true`) or only refused as `full` (`false`).
type Outcomes = PagedMap<MessageId, bool>;

/// Numbers of messages.
#[derive(Default)]
struct Totals {
    handled: u64,
    only_refused: u64,
}

#[derive(Debug, Default)]
pub(super) struct Limit {
    history: SharedHistory,
    /// The configured limit, which labels the row of the report.
    limit: u64,
    /// By server, and then by author, which is the client that created the message.
    outcomes: SortedMap<NodeId, SortedMap<SigningAccount, Outcomes>>,
    was_ever_full: bool,
}

impl Limit {
    pub fn new(history: SharedHistory) -> Self {
        Self { history, ..Self::default() }
    }

    fn record_outcome(&mut self, decision: &Decision) {
        let is_handled = decision.refusal.is_none();
        self.limit = decision.entry_limit as u64;
        if is_handled || decision.refusal == Some("full") {
            let of_author =
                self.outcomes.entry(decision.node).or_default().entry(decision.author).or_default();
            // A message counts as handled if any of its attempts was.
            *of_author.get_or_default(decision.message) |= is_handled;
            self.was_ever_full |= !is_handled;
        }
    }

    /// Counts the handled and refused messages of each server's busiest author, and then those of all other
    /// authors.
    fn row(&self) -> Vec<Cell> {
        let mut of_busiest = Totals::default();
        let mut of_others = Totals::default();
        for authors in self.outcomes.values() {
            let busiest = authors.iter().max_by_key(|(_, messages)| messages.len()).map(|(author, _)| author);
            for (author, messages) in authors {
                let handled = messages.values().filter(|is_handled| **is_handled).count();
                let totals = if Some(author) == busiest { &mut of_busiest } else { &mut of_others };
                totals.handled += handled as u64;
                totals.only_refused += (messages.len() - handled) as u64;
            }
        }
        let row = [of_busiest.handled, of_busiest.only_refused, of_others.handled, of_others.only_refused];
        row.map(Cell::Count).to_vec()
    }
}

impl Judge for Limit {
    const ID: &'static str = "registry/limit";
    const EVENT_KINDS: EventMask = event_kinds![Seen];
    const READS_OBSERVATIONS: bool = false;
    const COUNTS_CASES: bool = true;
    const STATES: &'static str =
        "A registry never exceeds its limit, and never evicts a valid id to make room.";

    fn begin(&mut self, plan: &Plan) {
        self.history.begin(plan);
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let Some(decision) = self.history.event(event, found) else { return };
        self.record_outcome(&decision);
        if decision.refusal.is_none() {
            found.checked();
        }
        let Decision { node, message, other_held_ids, entry_limit, .. } = decision;
        // If the other ids already fill the registry, it can handle this message only by exceeding its limit
        // or by evicting one of them.
        if decision.refusal.is_none() && other_held_ids >= entry_limit {
            let other_ids = counted(other_held_ids as u64, "other id");
            let description =
                format!("handled message {message} with {other_ids} reserved; its limit is {entry_limit}");
            found.violation_about(ViolationSubject::message(node, message), description);
        }
    }

    fn figures(&mut self) -> Vec<(&'static str, Figure)> {
        const COLUMNS: &[&str] =
            &["busiest: handled", "busiest: refused", "others: handled", "others: refused"];
        let mut figures = Vec::new();
        if self.was_ever_full {
            let rows = [(self.limit, self.row())].into();
            let note = "Messages of each server's busiest client, and of all others. A refused message found the registry full at \
                        every attempt. Clients have no separate shares, so one can exclude all others.";
            let figure =
                Figure::new("Full registries", "limit of ids", Shape::Table { columns: COLUMNS, rows });
            figures.push(("full-registries", Figure { note, ..figure }));
        }
        figures
    }
}
