//! The guard's invariants, covering its decisions, sequence numbers and waiting times. Those in this file read
//! observed events and the disk, never the engine's reports.

#[cfg(test)]
mod mechanism_tests;
mod model;
mod reference;
mod shared_book;
mod standing;
#[cfg(test)]
mod tests;

use crate::accounts::account;
use crate::invariants::RecordImage;
use crate::ledger::mask::{EventMask, event_kinds};
use crate::program::prelude::*;
use crate::protections::guard::tampering::Tampering;
use crate::protections::guard::{Config, Observed, inherited};
use groundhog_engine::bugs::Bugs;
use groundhog_engine::guard::record::{OWN_KEY, Row, SEMANTICS, decode, decode_own, peer_key};
use groundhog_engine::guard::regime::Regime;
use groundhog_engine::host::observe::RecordName;
use groundhog_engine::store::name::record_name;
use groundhog_engine::units::WallMs;
use model::{Book, Decision, Since};
use reference::Verdicts;
use rustc_hash::{FxHashMap, FxHashSet};
use shared_book::SharedBook;
use standing::Standings;
use std::sync::LazyLock;

/// The injected bugs that the world can show, each with the invariant that it breaks.
pub(super) const BUGS: &[(Bug, &str)] = &[
    (Bug::RestartGap, TrueRefusal::ID),
    (Bug::AcceptedFromBuffer, DurableFirst::ID),
    (Bug::FailedWriteAccepted, DurableFirst::ID),
    (Bug::FailedWriteRemembered, TrueRefusal::ID),
    (Bug::LocalFaultScored, BlamesNobody::ID),
    (Bug::CounterInMemory, NewNumbers::ID),
    (Bug::FirstSequenceZero, TrueRefusal::ID),
    (Bug::IssuedFromBuffer, DurableFirst::ID),
    (Bug::WallClockBarrier, TrueRefusal::ID),
    (Bug::OneSidedHorizon, ActedOnce::ID),
    (Bug::DamagedForEver, WaitEnds::ID),
    (Bug::UncertainReplayScored, BlamesNobody::ID),
    (Bug::KeyedBySpelling, ActedOnce::ID),
    (Bug::OwnNameAdmitted, ActedOnce::ID),
    (Bug::StaleScored, BlamesNobody::ID),
    (Bug::FloorNotRaised, ActedOnce::ID),
    (Bug::FilterNeverRotates, TrueRefusal::ID),
    (Bug::OneFlushAtATime, TrueRefusal::ID),
    (Bug::EarlierNumberTrusted, TrueRefusal::ID),
    (Bug::WaitEndsAtRestart, ActedOnce::ID),
    (Bug::OldCounterJudgesNew, TrueRefusal::ID),
    (Bug::ForgetsUnprovenPeer, ActedOnce::ID),
    (Bug::ProvenByTime, WaitEnds::ID),
];

/// The worst to break first.
pub(super) fn all() -> Vec<Box<dyn Invariant>> {
    let book = SharedBook::default();
    vec![
        judged(ActedOnce(book.clone())),
        judged(TrueRefusal(book.clone())),
        judged(NewNumbers::default()),
        judged(DurableFirst::default()),
        judged(BlamesNobody::default()),
        judged(WaitEnds { book, ..WaitEnds::default() }),
        judged(Explained::default()),
        judged(Verdicts::default()),
        judged(Standings::default()),
    ]
}

/// What the rules tolerate.
pub(super) const DEVIATIONS: &[Deviation] = &[
    Deviation {
        id: "acted-again-after-rollback",
        means: "The disk lost flushed data or was rolled back, so a fresh message was accepted again.",
        invariants: &[ActedOnce::ID],
    },
    Deviation {
        id: "acted-again-after-clock-step",
        means: "A wall clock stepped back or froze, so a message was still fresh after the guard had removed its sender, and was accepted again.",
        invariants: &[ActedOnce::ID],
    },
    Deviation {
        id: "number-used-again",
        means: "The disk lost flushed data or was rolled back, so a node reused sequences and its new messages were refused as replays.",
        invariants: &[NewNumbers::ID, TrueRefusal::ID],
    },
    Deviation {
        id: "counted-from-one-again",
        means: "A legacy node restarted its counter at 1, or has just upgraded, so its new messages were refused as replays.",
        invariants: &[TrueRefusal::ID],
    },
    Deviation {
        id: "refused-late-after-restart",
        means: "A message was overtaken in flight and its receiver restarted before it arrived, so it is indistinguishable from a replay.",
        invariants: &[TrueRefusal::ID],
    },
    Deviation {
        id: "taken-for-copy",
        means: "A message was overtaken in flight, and the filter of accepted sequences gave a false positive or no longer covered it.",
        invariants: &[TrueRefusal::ID],
    },
];

/// What many seeds must reach.
pub(super) const COVERAGE: &[Point] = &[
    Point {
        id: "guard/copy-after-restart",
        says: "A replay of a message accepted before a restart was refused by the floor.",
        scenarios: &["restart-rejoin"],
        per_thousand_seeds: 500,
    },
    Point {
        id: "guard/accepted-after-failure",
        says: "A message was accepted on retry after a write failure at its receiver.",
        scenarios: &["lossy-flush"],
        per_thousand_seeds: 500,
    },
    Point {
        id: "guard/made-to-wait",
        says: "A peer was quarantined because its record was damaged.",
        scenarios: &["corrupt-row"],
        per_thousand_seeds: 300,
    },
    Point {
        id: "guard/served-after-change",
        says: "An upgraded node was accepted after its quarantine.",
        scenarios: &["upgrade-order"],
        per_thousand_seeds: 300,
    },
];

/// Tells the coverage point that a decision reaches.
fn reach(decision: &Decision, found: &mut Found<'_>) {
    let place = match decision.refused {
        Some("floor") if decision.before.is_some() => 0,
        None if !decision.is_first && decision.before.is_none() && decision.disk_failed => 1,
        Some("quarantined") => 2,
        None if decision.may_wait && decision.signed.counter_of.is_none() => 3,
        _ => return,
    };
    found.reached(COVERAGE[place].id);
}

/// Nothing is acted on twice. It tells, too, which coverage points are reached.
#[derive(Debug, Default)]
pub struct ActedOnce(SharedBook);

impl ActedOnce {
    /// Whether the guard was entitled to forget a message that is fresh only because its wall clock has lost time.
    fn is_fresh_again(&self, decision: &Decision, found: &Found<'_>) -> bool {
        let Some(first_came_at) = decision.accepted_copy_came_at else { return false };
        let config = self.0.config;
        let elapsed_ns = found.at.0 - first_came_at.0;
        // The guard measures its waits on the monotonic clock, which runs at most half again as fast as true time.
        let monotonic_ns =
            if self.0.is_untimed { elapsed_ns + elapsed_ns / 2 } else { with_drift(elapsed_ns) };
        let forgets_after_wait = decision.is_damaged
            || config.earlier_lives > 0
            || config.inherits(decision.node, decision.signed.by);
        let remembered_ns = if forgets_after_wait {
            config.limits.quarantine_ns()
        } else {
            config.limits.max_peer_age_ms * 1_000_000
        };
        let is_fresh = decision.came_ms <= decision.signed.stamped_ms + config.limits.max_age_ms
            || decision.was_clock_set;
        self.0.may_lose_time.holds(decision.node, found.at) && monotonic_ns >= remembered_ns && is_fresh
    }
}

impl Judge for ActedOnce {
    const ID: &'static str = "guard/acted-once";
    const EVENT_KINDS: EventMask = Book::EVENT_KINDS;
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "A node acts on each message from another node at most once, across crashes and restarts, and never on its own messages.";

    fn begin(&mut self, plan: &Plan) {
        self.0.begin(plan);
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let Some(decision) = self.0.event(found.at, event) else { return };
        reach(&decision, found);
        found.checked();
        let Decision { node, message, signed, before, is_rolled_back, .. } = decision;
        match before {
            _ if decision.refused.is_some() => {}
            _ if signed.by == node => {
                found.did_wrong(node, format!("acted on message {message}, which is its own"));
            }
            None => {}
            Some(_) if is_rolled_back => found.tolerated("acted-again-after-rollback"),
            Some(_) if self.is_fresh_again(&decision, found) => {
                found.tolerated("acted-again-after-clock-step")
            }
            Some(first) => {
                found.did_wrong(node, format!("acted on message {message} again (first t={first})"));
            }
        }
    }
}

/// A filter of accepted numbers is replaced after this many insertions.
const FILTER_CAPACITY: usize = 8_000;

/// How long a guard may hold a message before it judges its age, beyond the delays that the plan explains.
const SLACK_MS: u64 = 1_000;

/// No refusal is for a reason that is not there.
#[derive(Debug, Default)]
pub struct TrueRefusal(SharedBook);

impl TrueRefusal {
    /// Whether records from before the run could justify a refusal. `guard/verdict` reads those and checks it.
    fn may_be_inherited(&self, decision: &Decision) -> bool {
        let config = &self.0.config;
        let inherits = config.inherits(decision.node, decision.signed.by);
        match decision.refused {
            Some("full") => config.inherited_peers > 0,
            Some("floor") => inherits && decision.signed.sequence <= inherited::MAX_SEQUENCE,
            Some("quarantined" | "unsupported" | "unproven") => inherits,
            _ => false,
        }
    }
}

impl Judge for TrueRefusal {
    const ID: &'static str = "guard/true-refusal";
    const EVENT_KINDS: EventMask = Book::EVENT_KINDS;
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "Every refusal is justified: a replay was accepted before, a stale message is too old, and the floor after a restart does not exceed the highest sequence received.";

    fn begin(&mut self, plan: &Plan) {
        self.0.begin(plan);
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let Some(decision) = self.0.event(found.at, event) else { return };
        let Some(why) = decision.refused else { return };
        if !found.checked_if(!self.may_be_inherited(&decision)) {
            return;
        }
        let Decision { node, message, signed, came_ms, before, highest_before, .. } = decision;
        let now_ms = found.view.wall_clock(node, found.at).map_or(came_ms, |wall| wall.0);
        let is_late = decision.is_overtaken;
        let limits = self.0.config.limits;
        // With serial flushes, a message is judged only when its turn comes.
        let queued_ms = if limits.serial_flush == 1 {
            with_drift(found.at.0 - decision.came_at.0) / 1_000_000
        } else {
            decision.busy_ns / 1_000_000
        };
        // A message that only became stale because the guard itself held it back is refused wrongly.
        let is_age_explained = came_ms + queued_ms + SLACK_MS > signed.stamped_ms + limits.max_age_ms
            || decision.was_clock_set
            || self.0.is_untimed;
        let is_true = match why {
            "full" => decision.other_senders >= limits.max_peers,
            "own" => signed.by == node,
            "stale" => now_ms > signed.stamped_ms + limits.max_age_ms && is_age_explained,
            "future" => signed.stamped_ms > now_ms + limits.max_skew_ms,
            "replay" | "floor" if before.is_some() => true,
            "replay" | "floor" if decision.sender_rolled_back => return found.tolerated("number-used-again"),
            "replay" | "floor" if decision.begins_anew => return found.tolerated("counted-from-one-again"),
            "replay"
                if !decision.is_known && is_late && (decision.is_first || decision.was_taken_for_copy) =>
            {
                return found.tolerated("taken-for-copy");
            }
            "replay" => decision.is_known,
            "floor" if highest_before >= Some(signed.sequence) => {
                return found.tolerated("refused-late-after-restart");
            }
            "floor" if decision.newer >= FILTER_CAPACITY && decision.is_known => true,
            "floor" if decision.newer >= FILTER_CAPACITY => return found.tolerated("taken-for-copy"),
            "not-durable" => decision.disk_failed,
            "quarantined" => decision.is_damaged || decision.may_wait,
            // An attacker's connection does not show what its sender's counter is.
            "unproven" => decision.is_replayed,
            _ => false,
        };
        if is_true {
            return;
        }
        let known = match (decision.is_known, before) {
            (true, _) => "this incarnation had accepted it",
            (false, Some(_)) => "an earlier incarnation had accepted it",
            (false, None) => "it had never accepted it",
        };
        let highest = highest_before.map_or_else(
            || "no message had arrived before it started".to_owned(),
            |highest| format!("#{highest} was the highest sequence received before it started"),
        );
        let (by, sequence) = (signed.by, signed.sequence);
        let did = format!("refused message {message}, #{sequence} of {by}, as {why}: {known}, and {highest}");
        found.did_wrong(node, did);
    }
}

/// Only a forged envelope is penalised.
#[derive(Debug, Default)]
pub struct BlamesNobody(Config);

impl Judge for BlamesNobody {
    const ID: &'static str = "guard/blames-nobody";
    const EVENT_KINDS: EventMask = event_kinds![Seen];
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "A peer is never penalised for a third party's replay, a slow network, or the receiver's own disk or clock.";

    fn begin(&mut self, plan: &Plan) {
        self.0 = plan.config.said();
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        if let Some(Seen::Refused { .. }) = event.seen::<Seen>() {
            found.checked();
        }
        if let Some(Seen::Blamed { message, node, copy, what, .. }) = event.seen::<Seen>()
            && matches!(self.0.tampering(message, copy), None | Some(Tampering::Loopback))
        {
            found.did_wrong(node, format!("blamed an honest peer for {what}, because of message {message}"));
        }
    }
}

/// No number is used twice.
#[derive(Debug, Default)]
pub struct NewNumbers {
    config: Config,
    used: FxHashSet<(NodeId, u64)>,
    rolled_back: Since,
}

impl Judge for NewNumbers {
    const ID: &'static str = "guard/new-numbers";
    const EVENT_KINDS: EventMask = event_kinds![Seen];
    const COUNTS_CASES: bool = true;
    const STATES: &'static str =
        "A node with a durable counter never reuses a sequence number, even after a crash.";

    fn begin(&mut self, plan: &Plan) {
        (self.config, self.rolled_back) = (plan.config.said(), Since::rolled_back(plan));
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        if let Some(Observed::Signed { message, node, life, sequence, .. }) = event.seen::<Observed>()
            && found.checked_if(!self.config.is_earlier(node, life))
            && !self.used.insert((node, sequence.0))
        {
            if self.rolled_back.holds(node, found.at) {
                return found.tolerated("number-used-again");
            }
            let did = format!("signed message {message} as #{sequence}, which it had used before");
            found.did_wrong(node, did);
        }
    }
}

static OWN_RECORD: LazyLock<RecordName> = LazyLock::new(|| record_name(OWN_KEY));

/// What a node acts on and what it sends is covered by its records, whatever a power failure takes.
#[derive(Debug, Default)]
pub struct DurableFirst {
    /// What each node is filed under at the others.
    records: Vec<RecordName>,
    config: Config,
    signed: FxHashMap<MessageId, (NodeId, u64, WallMs)>,
    rolled_back: Since,
}

impl DurableFirst {
    /// Whether each record that a power failure could leave covers the number. A damaged one makes its peer wait, and forbids
    /// its node to send.
    fn covers(
        &self,
        found: &mut Found<'_>,
        node: NodeId,
        record: RecordName,
        covered: impl Fn(&[u8]) -> bool,
    ) -> bool {
        let covers = |image: &RecordImage| match image {
            RecordImage::Absent => false,
            RecordImage::Torn => true,
            RecordImage::Whole { value, .. } => covered(value),
        };
        let is_rolled_back = self.rolled_back.holds(node, found.at);
        !found.checked_if(!is_rolled_back) || found.view.surviving_images(node, record).iter().all(covers)
    }
}

impl Judge for DurableFirst {
    const ID: &'static str = "guard/durable-first";
    const EVENT_KINDS: EventMask = event_kinds![Seen];
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "A sequence is sent or accepted only after a durable record covers it.";

    fn begin(&mut self, plan: &Plan) {
        let record = |node| record_name(&peer_key(&account(plan.seed, NodeId(node as u16))));
        self.records = (0..plan.nodes.len()).map(record).collect();
        (self.config, self.rolled_back) = (plan.config.said(), Since::rolled_back(plan));
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        if let Some(Observed::Signed { message, node, life, sequence, stamped }) = event.seen::<Observed>() {
            let is_in_memory = self.config.is_earlier(node, life);
            self.signed.insert(message, (node, sequence.0, stamped));
            let covered = |value: &[u8]| decode_own(value, SEMANTICS) >= Some(sequence.0);
            if !is_in_memory && !self.covers(found, node, *OWN_RECORD, covered) {
                let did = format!("signed #{sequence}, which it could use again after a power failure");
                found.did_wrong(node, did);
            }
        }
        let Some(Seen::Acted { message, node, life, .. }) = event.seen::<Seen>() else { return };
        let (by, sequence, stamped) = self.signed[&message];
        // The commit took so long that the same batch may have dropped the number, which is stale now.
        let stale_after = WallMs(stamped.0 + self.config.limits.max_age_ms);
        if found.view.wall_clock(node, found.at).is_some_and(|now| now > stale_after) {
            return found.skipped();
        }
        let semantics = self.config.record_version(node, life);
        let covered = |value: &[u8]| {
            let row = decode(value, semantics, Bugs::NONE);
            let Some(Row::Current { highest, regime, .. }) = row else { return false };
            // A migration in the same batch drops the number, but makes the peer wait until the message is stale.
            highest.0 >= sequence || regime == Regime::Migrates
        };
        if !self.covers(found, node, self.records[by.index()], covered) {
            let did = format!("acted on #{sequence} of {by} before its record was durable");
            found.did_wrong(node, did);
        }
    }
}

/// A peer whose record cannot be believed waits, and not for ever.
#[derive(Debug, Default)]
pub struct WaitEnds {
    book: SharedBook,
    /// Which life each node is in.
    lives: BTreeMap<NodeId, u64>,
    /// Whom each node has not accepted anything from since it started, though new messages came: how many, and since when.
    refused: BTreeMap<(NodeId, NodeId), (u64, SimTime)>,
    served: BTreeMap<(NodeId, NodeId), u64>,
    rows: BTreeMap<u64, Vec<Cell>>,
}

/// Extends a duration by the error of a clock that drifts by up to one percent.
const fn with_drift(ns: u64) -> u64 {
    ns + ns / 100
}

impl WaitEnds {
    fn count(&mut self, at: SimTime, decision: &Decision) {
        let Decision { node, signed, refused, is_first, ready, .. } = *decision;
        let (life, pair) = (self.lives.get(&node).copied().unwrap_or_default(), (node, signed.by));
        if !is_first || node == signed.by || self.served.get(&pair) == Some(&(life + 1)) {
            return;
        }
        if refused.is_none() {
            self.served.insert(pair, life + 1);
            self.tell(pair, at, true);
        } else if !decision.is_replayed {
            self.refused.entry(pair).or_insert((0, ready)).0 += 1;
        }
    }

    /// A node accepts a peer's message, or its life ends before it does.
    fn tell(&mut self, pair: (NodeId, NodeId), at: SimTime, is_served: bool) {
        let (refused, since) = self.refused.remove(&pair).unwrap_or((0, at));
        let life = self.lives.get(&pair.0).copied().unwrap_or_default();
        let took_ns = if is_served { at.0 - since.0 } else { 0 };
        let row = [Cell::Count(is_served.into()), Cell::Count(refused), Cell::Longest { ns: took_ns }];
        add_row(&mut self.rows, life, row.to_vec());
    }

    fn end_waits(&mut self, at: SimTime, of: impl Fn(NodeId) -> bool) {
        let waiting: Vec<_> = self.refused.keys().copied().filter(|(node, _)| of(*node)).collect();
        waiting.into_iter().for_each(|pair| self.tell(pair, at, false));
    }
}

impl Judge for WaitEnds {
    const ID: &'static str = "guard/wait-ends";
    const EVENT_KINDS: EventMask = Book::EVENT_KINDS;
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "A peer whose record is damaged is quarantined until all its earlier messages are stale, and is then accepted again.";

    fn begin(&mut self, plan: &Plan) {
        self.book.begin(plan);
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let at = found.at;
        if let Event::Died { node, .. } = *event {
            self.end_waits(at, |of| of == node);
            *self.lives.entry(node).or_default() += 1;
        }
        let Some(decision) = self.book.event(at, event) else { return };
        self.count(at, &decision);
        let Decision { node, signed, refused, is_replayed, waits_since, .. } = decision;
        let waits = matches!(refused, Some("quarantined" | "unsupported")) && !is_replayed;
        // A slow disk can delay the refusal, so the arrival counts.
        let waited_ns = decision.came_at.0.saturating_sub(waits_since.0);
        let may_be_permanent = refused == Some("unsupported") && self.book.config.inherits(node, signed.by);
        if waits
            && found.checked_if(!self.book.is_untimed && !may_be_permanent)
            && waited_ns > with_drift(self.book.config.limits.quarantine_ns())
        {
            let (by, seconds) = (signed.by, waited_ns / 1_000_000_000);
            found.did_wrong(node, format!("still quarantines {by} after {seconds} s"));
        }
    }

    fn end(&mut self, found: &mut Found<'_>) {
        self.end_waits(found.at, |_| true);
    }

    fn figures(&mut self) -> Vec<(&'static str, Figure)> {
        const COLUMNS: &[&str] = &["senders served", "messages refused before", "longest until served"];
        let rows = std::mem::take(&mut self.rows);
        let note = "For each incarnation (life) of a receiver: the senders that it accepted, the new messages that it refused \
                    first, and the longest such outage.";
        let figure = Figure::new("After a start", "life", Shape::Table { columns: COLUMNS, rows });
        vec![("starts", Figure { note, ..figure })]
    }
}
