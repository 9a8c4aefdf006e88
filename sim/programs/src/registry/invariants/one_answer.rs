//! Checks `registry/one-answer`. If a server runs both policies for rejected ids, it also reports how they
//! compare on the same messages.
//!
//! The server decides at once whether to handle or refuse a submission, and answers later.

use crate::registry::{Config, Observed};
use groundhog_core::ledger::paged_map::PagedMap;
use groundhog_core::program::prelude::*;

#[derive(Debug, Default)]
pub(super) struct OneAnswer {
    /// By server and message, the decision time of each submission that has no answer yet. No list is empty.
    unanswered: SortedMap<(NodeId, MessageId), Vec<SimTime>>,
    /// The longest time that a handler sleeps.
    handler_ns: u64,
    /// The handler results, by server and message.
    results: PagedMap<(NodeId, MessageId), ResultsByPolicy>,
}

/// The results for one message in the registry that keeps rejected ids, and in the one that releases them.
#[derive(Debug, Default)]
struct ResultsByPolicy {
    keeping: HandlerResults,
    releasing: HandlerResults,
}

impl ResultsByPolicy {
    /// Counts the result of a handler. `releases` selects the registry.
    fn count(&mut self, releases: bool, answer: &str) {
        let results = if releases { &mut self.releasing } else { &mut self.keeping };
        results.accepted += u32::from(answer == "accept");
        results.rejected += u32::from(answer == "rejected");
    }
}

#[derive(Clone, Copy, Debug, Default)]
struct HandlerResults {
    accepted: u32,
    rejected: u32,
}

/// How much longer a handler may take than it sleeps.
const SLACK_NS: u64 = 2_000_000_000;

impl OneAnswer {
    /// Checks that an answer belongs to a submission that has none yet. Submissions of one message to one
    /// server are not told apart, so the answer is assigned to the latest.
    fn check_answer(&mut self, node: NodeId, message: MessageId, answer: &str, found: &mut Found<'_>) {
        found.checked();
        let Some(submissions) = self.unanswered.get_mut(&(node, message)) else {
            let description = format!("gave an extra answer, {answer}, to message {message}");
            return found.violation_about(ViolationSubject::message(node, message), description);
        };
        submissions.pop();
        if submissions.is_empty() {
            self.unanswered.remove(&(node, message));
        }
    }
}

impl Judge for OneAnswer {
    const ID: &'static str = "registry/one-answer";
    const EVENT_KINDS: EventMask = event_kinds![Died, Seen];
    const READS_OBSERVATIONS: bool = false;
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "Each submission gets exactly one answer, unless its server crashes first.";

    fn begin(&mut self, plan: &Plan) {
        let Config { handler_ms, .. } = plan.config.read_validated();
        self.handler_ns = handler_ms * 1_000_000;
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        if let Event::Died { node, .. } = event {
            self.unanswered.retain(|(owner, _), _| owner != node);
        }
        if let Some(NodeEvent::Acted { message, node, .. } | NodeEvent::Refused { message, node, .. }) =
            event.seen::<NodeEvent>()
        {
            self.unanswered.entry((node, message)).or_default().push(found.at);
        }
        if let Some(Observed::Answered { message, node, releases, answer, .. }) = event.seen::<Observed>() {
            self.check_answer(node, message, answer, found);
            if matches!(answer, "accept" | "rejected") {
                self.results.get_or_default((node, message)).count(releases, answer);
            }
        }
    }

    /// Reports the first submission that has no answer although its handler must have ended.
    fn end(&mut self, found: &mut Found<'_>) {
        let mut first_overdue = None;
        for (&(node, message), submissions) in &self.unanswered {
            for &decided_at in submissions {
                // The longest that the handler's sleep can take, given the node's clock drift and pauses.
                let longest_ns =
                    found.view.clock_span(node, decided_at, found.at).longest_ns(self.handler_ns);
                // A more recent submission may still be in its handler, so it counts as skipped.
                let is_overdue = decided_at.plus_ns(longest_ns + SLACK_NS) < found.at;
                if found.checked_if(is_overdue) {
                    first_overdue.get_or_insert((node, message, decided_at));
                }
            }
        }
        if let Some((node, message, decided_at)) = first_overdue {
            let description = format!("never answered message {message}, received at t={decided_at}");
            found.violation_about(
                ViolationSubject::message(node, message).with_clocks(decided_at),
                description,
            );
        }
    }

    fn figures(&mut self) -> Vec<(&'static str, Figure)> {
        const COLUMNS: &[&str] = &[
            "messages",
            "accepted if kept",
            "accepted if released",
            "handled if kept",
            "handled if released",
        ];
        let mut rows = BTreeMap::new();
        for ResultsByPolicy { keeping, releasing } in self.results.values() {
            let runs_if_kept = keeping.accepted + keeping.rejected;
            let runs_if_released = releasing.accepted + releasing.rejected;
            // Compare only messages that both registries have handled.
            if runs_if_kept > 0 && runs_if_released > 0 {
                let row = [1, keeping.accepted, releasing.accepted, runs_if_kept, runs_if_released];
                // Rows with the same number of rejections are added up.
                add_row(
                    &mut rows,
                    releasing.rejected.into(),
                    row.map(|count| Cell::Count(count.into())).to_vec(),
                );
            }
        }
        if rows.is_empty() {
            return Vec::new();
        }
        let note = "Both policies get the same messages. If ids are kept, a message that was rejected once is never accepted. \
                    If they are released, its handler runs again.";
        let figure = Figure::new(
            "Cost of keeping or releasing rejected ids",
            "times rejected",
            Shape::Table { columns: COLUMNS, rows },
        );
        vec![("rejections", Figure { note, ..figure })]
    }
}
