//! The registry's invariants, covering its decisions, size and liveness, and metrics on rejected ids. Only
//! the reference model reads the engine's reports.

mod model;
mod reference;
#[cfg(test)]
mod tests;

use crate::program::prelude::*;
use crate::protections::registry::{Config, Observed};
use crate::words::counted;
use model::{Decision, SharedHistory, State};
use reference::MatchesModel;

/// The injected bugs, each with the invariant that detects it.
pub(super) const BUGS: &[(Bug, &str)] = &[
    (Bug::NoRegistry, HandledOnce::ID),
    (Bug::RegistryPerConnection, HandledOnce::ID),
    (Bug::NotAtomic, HandledOnce::ID),
    (Bug::ReservedAfterHandler, HandledOnce::ID),
    (Bug::ForgottenAtExpiry, HandledOnce::ID),
    (Bug::ForgottenWithinTheSecond, HandledOnce::ID),
    (Bug::NeverMakesRoom, TrueRefusal::ID),
    (Bug::FullBeforeDuplicate, TrueRefusal::ID),
    (Bug::EvictsOldest, Limit::ID),
    (Bug::ReservedBeforeAuthentication, TrueRefusal::ID),
    (Bug::ZeroIsUnlimited, Limit::ID),
    (Bug::NegativeIsUsual, Limit::ID),
    (Bug::CertificateBeforeDuplicate, TrueRefusal::ID),
    (Bug::LifetimeUnchecked, Valid::ID),
    (Bug::LateEndFreesNewer, HandledOnce::ID),
    (Bug::PanicKeepsId, TrueRefusal::ID),
    (Bug::CertificateWithoutReservation, TrueRefusal::ID),
    (Bug::LifetimeCheckedOnce, Valid::ID),
];

/// The registry's invariants, most severe first.
pub(super) fn all() -> Vec<Box<dyn Invariant>> {
    let history = SharedHistory::default();
    vec![
        judged(HandledOnce(history.clone())),
        judged(Valid(history.clone())),
        judged(TrueRefusal(history.clone())),
        judged(Limit { history, ..Limit::default() }),
        judged(OneAnswer::default()),
        judged(MatchesModel::default()),
        judged(Explained::default()),
    ]
}

/// The coverage points.
pub(super) const COVERAGE: &[Point] = &[
    Point {
        id: "registry/copy-while-handled",
        says: "A duplicate was refused while the handler of the original was running.",
        scenarios: &["same-id-everywhere"],
        per_thousand_seeds: 500,
    },
    Point {
        id: "registry/copy-in-last-second",
        says: "A duplicate was refused in the last second of its validity.",
        scenarios: &["expiry-second"],
        per_thousand_seeds: 500,
    },
    Point {
        id: "registry/room-again",
        says: "A message was handled after a full registry had refused it.",
        scenarios: &["registry-full"],
        per_thousand_seeds: 500,
    },
    Point {
        id: reference::DEFAULT_FULL,
        says: "A message was refused because a registry of the default size was full.",
        scenarios: &["registry-edges"],
        per_thousand_seeds: 500,
    },
    model_point(reference::EXPIRED_ON_ARRIVAL, "An expired message was refused without authentication."),
    model_point(reference::EXPIRED_IN_AUTHENTICATION, "A message expired while it was being authenticated."),
    model_point(reference::TOO_FAR_AHEAD, "A message was refused because it expires too far in the future."),
    model_point(reference::FORGERY_REFUSED, "A forged message was refused."),
    model_point(
        reference::CERTIFICATE_SUPERSEDED,
        "A message was refused because its author had used a newer certificate.",
    ),
    model_point(reference::HANDLER_OUTLIVED_ID, "An id expired while its handler was running."),
    model_point(reference::HANDLER_CANCELLED, "A submission was cancelled while its handler was running."),
];

const fn model_point(id: &'static str, says: &'static str) -> Point {
    Point { id, says, scenarios: &["registry-limits"], per_thousand_seeds: 100 }
}

/// Counts the coverage point that a decision reaches, if any.
fn count_coverage(decision: &Decision, found: &mut Found<'_>) {
    let is_running = decision.before.is_some_and(|before| before.state == State::Running);
    let index = match decision.refused {
        Some("already-received") if is_running => 0,
        Some("already-received") if decision.now_s == decision.expires_at_s => 1,
        None if decision.found_full => 2,
        _ => return,
    };
    found.reached(COVERAGE[index].id);
}

/// The tolerated deviations.
pub(super) const DEVIATIONS: &[Deviation] = &[
    Deviation {
        id: "handled-again-after-restart",
        means: "A restart empties the registry, so a duplicate of a message that is still valid is handled again.",
        invariants: &[HandledOnce::ID],
    },
    Deviation {
        id: "handled-again-after-clock-step",
        means: "A clock that ran ahead and was set back made the registry forget a message that is valid again.",
        invariants: &[HandledOnce::ID],
    },
    Deviation {
        id: "handled-again-after-rejection",
        means: "The registry releases the ids of rejected messages, so a rejected one reaches the handler again when it is sent again.",
        invariants: &[HandledOnce::ID],
    },
];

/// Checks that no message is handled twice, and counts the coverage points.
#[derive(Debug, Default)]
pub struct HandledOnce(SharedHistory);

impl Judge for HandledOnce {
    const ID: &'static str = "registry/handled-once";
    const COUNTS_CASES: bool = true;
    const STATES: &'static str =
        "At most one delivery of a valid message reaches the handler, across all connections.";

    fn begin(&mut self, plan: &Plan) {
        self.0.begin(plan);
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let Some(decision) = self.0.event(found.at, event) else { return };
        count_coverage(&decision, found);
        found.checked();
        let (Some(before), None) = (decision.before, decision.refused) else { return };
        let was_forgotten = decision.was_forgotten() && decision.now_s <= decision.expires_at_s;
        match before.state {
            _ if before.life != decision.life => found.tolerated("handled-again-after-restart"),
            State::Free => found.tolerated("handled-again-after-rejection"),
            State::Reserved if was_forgotten => found.tolerated("handled-again-after-clock-step"),
            State::Running | State::Reserved => {
                let (node, message, at) = (decision.node, decision.message, before.at);
                let meanwhile =
                    if before.state == State::Running { ", whose handler was still running" } else { "" };
                let did = format!("handled message {message} again (first t={at}){meanwhile}");
                found.violated(ViolationSubject::message(node, message).with_clocks(at), did);
            }
        }
    }
}

/// Checks that only authentic messages with a valid lifetime are handled.
#[derive(Debug, Default)]
pub struct Valid(SharedHistory);

impl Judge for Valid {
    const ID: &'static str = "registry/valid";
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "A message reaches the handler only if it is authentic, has not expired, and does not expire too far in the future.";

    fn begin(&mut self, plan: &Plan) {
        self.0.begin(plan);
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let Some(decision) = self.0.event(found.at, event) else { return };
        let Decision { node, message, expires_at_s, now_s, lifetime_s, .. } = decision;
        let None = decision.refused else { return };
        found.checked();
        let wrong = if !decision.authentic {
            "which its author did not sign".to_owned()
        } else if now_s > expires_at_s {
            format!("which expired {} s before", now_s - expires_at_s)
        } else if expires_at_s > now_s + lifetime_s {
            format!("which is valid for {} s, {lifetime_s} s is allowed", expires_at_s - now_s)
        } else {
            return;
        };
        found.violated(
            ViolationSubject::message(node, message),
            format!("handled message {message}, {wrong}"),
        );
    }
}

/// Checks that the reason for each refusal is true.
#[derive(Debug, Default)]
pub struct TrueRefusal(SharedHistory);

impl Judge for TrueRefusal {
    const ID: &'static str = "registry/true-refusal";
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "Every refusal is justified: a duplicate was handled before, and a full registry is at its limit. Forged and refused messages never cause the refusal of another.";

    fn begin(&mut self, plan: &Plan) {
        self.0.begin(plan);
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let Some(decision) = self.0.event(found.at, event) else { return };
        let Some(why) = decision.refused else { return };
        let Decision { node, message, expires_at_s, now_s, held, entries, .. } = decision;
        // An id that the registry forgot before its clock went back counts as new.
        let is_known = decision.is_known() && !decision.was_forgotten();
        if why == "full" && !is_known && held < entries && decision.clock_went_back() {
            // The registry may still hold ids that had expired before the clock went back.
            return found.skipped();
        }
        found.checked();
        let is_true = match why {
            "expired" => now_s > expires_at_s,
            "too-far" => expires_at_s > now_s + decision.lifetime_s,
            "invalid" => !decision.authentic,
            "already-received" => decision.is_known(),
            "full" => !is_known && held >= entries,
            "old-certificate" => !is_known && decision.newest > Some(decision.certificate),
            _ => false,
        };
        if !is_true {
            let known = if is_known { "it has handled it before" } else { "it has never handled it" };
            let did = format!(
                "refused message {message} as {why}: {known}, and holds {held} of {entries} other ids"
            );
            found.violated(ViolationSubject::message(node, message), did);
        }
    }
}

/// Checks that a registry never exceeds its limit.
#[derive(Debug, Default)]
pub struct Limit {
    history: SharedHistory,
    limit: u64,
    /// By server and author, the messages that were handled (`true`) or only refused as `full` (`false`).
    outcomes: BTreeMap<NodeId, BTreeMap<NodeId, BTreeMap<MessageId, bool>>>,
    is_full: bool,
}

impl Limit {
    fn count(&mut self, decision: &Decision) {
        let is_handled = decision.refused.is_none();
        self.limit = decision.entries as u64;
        if is_handled || decision.refused == Some("full") {
            let of_author =
                self.outcomes.entry(decision.node).or_default().entry(decision.author).or_default();
            *of_author.entry(decision.message).or_default() |= is_handled;
            self.is_full |= !is_handled;
        }
    }

    /// Counts the handled and refused messages of each server's busiest author, and then those of all other
    /// authors.
    fn row(&self) -> Vec<Cell> {
        let mut row = [0; 4];
        for authors in self.outcomes.values() {
            let busiest = authors.iter().max_by_key(|(_, messages)| messages.len()).map(|(author, _)| author);
            for (author, messages) in authors {
                let handled = messages.values().filter(|is_handled| **is_handled).count();
                let index = if Some(author) == busiest { 0 } else { 2 };
                row[index] += handled as u64;
                row[index + 1] += (messages.len() - handled) as u64;
            }
        }
        row.map(Cell::Count).to_vec()
    }
}

impl Judge for Limit {
    const ID: &'static str = "registry/limit";
    const COUNTS_CASES: bool = true;
    const STATES: &'static str =
        "A registry never exceeds its limit, and never evicts a valid id to make room.";

    fn begin(&mut self, plan: &Plan) {
        self.history.begin(plan);
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let Some(decision) = self.history.event(found.at, event) else { return };
        self.count(&decision);
        if decision.refused.is_none() {
            found.checked();
        }
        let Decision { node, message, held, entries, .. } = decision;
        if decision.refused.is_none() && held >= entries {
            let held = counted(held as u64, "other id");
            let did = format!("handled message {message} with {held} reserved; its limit is {entries}");
            found.violated(ViolationSubject::message(node, message), did);
        }
    }

    fn figures(&mut self) -> Vec<(&'static str, Figure)> {
        const COLUMNS: &[&str] =
            &["busiest: handled", "busiest: refused", "others: handled", "others: refused"];
        let mut figures = Vec::new();
        if self.is_full {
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

/// Checks that each submission gets exactly one answer.
#[derive(Debug, Default)]
pub struct OneAnswer {
    /// The decision time of each submission that has no answer yet.
    due: BTreeMap<(NodeId, MessageId), Vec<SimTime>>,
    /// The longest time that a handler sleeps.
    handler_ns: u64,
    /// The handler results for each message, in the registry that keeps rejected ids and in the one that
    /// releases them.
    handled: BTreeMap<(NodeId, MessageId), [HandlerResults; 2]>,
}

#[derive(Clone, Copy, Debug, Default)]
struct HandlerResults {
    accepted: u64,
    rejected: u64,
}

/// How much longer a handler may take than it sleeps.
const SLACK_NS: u64 = 2_000_000_000;

impl Judge for OneAnswer {
    const ID: &'static str = "registry/one-answer";
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "Each submission gets exactly one answer, unless its server crashes first.";

    fn begin(&mut self, plan: &Plan) {
        let Config { handler_ms, .. } = plan.config.read_validated();
        self.handler_ns = handler_ms * 1_000_000;
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        if let Event::Died { node, .. } = event {
            self.due.retain(|(owner, _), _| owner != node);
        }
        if let Some(NodeEvent::Acted { message, node, .. } | NodeEvent::Refused { message, node, .. }) =
            event.seen::<NodeEvent>()
        {
            self.due.entry((node, message)).or_default().push(found.at);
        }
        let Some(Observed::Answered { message, node, releases, answer, .. }) = event.seen::<Observed>()
        else {
            return;
        };
        found.checked();
        if self.due.get_mut(&(node, message)).and_then(Vec::pop).is_none() {
            let did = format!("gave an extra answer, {answer}, to message {message}");
            found.violated(ViolationSubject::message(node, message), did);
        }
        let handled = &mut self.handled.entry((node, message)).or_default()[usize::from(releases)];
        handled.accepted += u64::from(answer == "accept");
        handled.rejected += u64::from(answer == "rejected");
    }

    fn end(&mut self, found: &mut Found<'_>) {
        let mut first_late = None;
        for (&(node, message), submissions) in &self.due {
            for &since in submissions {
                let longest_ns = found.view.clock_span(node, since, found.at).longest_ns(self.handler_ns);
                if found.checked_if(since.plus_ns(longest_ns + SLACK_NS) < found.at) {
                    first_late.get_or_insert((node, message, since));
                }
            }
        }
        if let Some((node, message, since)) = first_late {
            let did = format!("never answered message {message}, received at t={since}");
            found.violated(ViolationSubject::message(node, message).with_clocks(since), did);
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
        for [keeps, releases] in self.handled.values() {
            // Compare only messages that both registries have handled.
            let runs = [keeps, releases].map(|handled| handled.accepted + handled.rejected);
            if runs.iter().all(|runs| *runs > 0) {
                let numbers = [1, keeps.accepted, releases.accepted, runs[0], runs[1]];
                add_row(&mut rows, releases.rejected, numbers.map(Cell::Count).to_vec());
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
