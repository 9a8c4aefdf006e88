//! Checks `recovery/delivers`: once all faults have ended (*quiescence*), each sender gets a new message
//! through to each of its receivers.
//!
//! The checker tracks the [`Fate`] of every message that the workload requests after quiescence. At the end
//! of the run, each pair of sender and receiver is one case. It passes if any of its messages was delivered,
//! and is skipped if all of them are excused or a lasting effect of a fault explains the last failure.

use super::forgery_log::{FORGERY_HINT, ForgeryLog};
use super::server_requests::ServerRequests;
use crate::invariants::{EffectCause, FileId, LoadedRecord, RecordImage, View};
use crate::ledger::loss::LossCause;
use crate::program::event::RETRY_REQUESTED;
use crate::program::peer::NUMBERS_USED_UP;
use crate::program::prelude::*;
use crate::recovery::{self, Recovery};
use crate::sorted::SortedMap;
use crate::words::counted;
use crate::world::network::REPLAYED;
use groundhog_engine::host::observe::RecordName;
use groundhog_engine::store::name::record_name;
use std::any::Any;

/// The refusal reason of a message that its sender [withholds](Peer::withhold).
pub const WITHHELD: &str = "withheld";

/// A node may notice a past fault only when it next uses its disk, so this many restarts still belong to its
/// recovery.
const TOLERATED_RESTARTS: u32 = 1;

/// A write that failed just before the faults ended can fail this many batches: its own, and the one waiting
/// behind it.
const FAILING_BATCHES: u64 = 2;

/// A clock that is ahead runs at half speed after the faults end, so it needs twice its error to become
/// correct.
const CLOCK_CORRECTION_FACTOR: u64 = 2;

/// What happened to a message. If its copies fared differently, the variant that is declared last counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fate {
    Unresolved,
    Lost {
        cause: &'static str,
    },
    Refused {
        reason: &'static str,
    },
    /// It was lost or refused for a reason that is unrelated to recovery.
    Excused,
    Delivered,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Route {
    from: NodeId,
    to: NodeId,
}

impl Route {
    const fn ends(self) -> [NodeId; 2] {
        [self.from, self.to]
    }
}

/// A message that was sent after the faults ended.
struct NewMessage {
    route: Route,
    sent_at: SimTime,
    fate: Fate,
}

/// New traffic is delivered once all faults have ended.
pub(in crate::program) struct Delivers {
    expected_refusals: &'static [&'static str],
    /// The stored record without which a sender withholds its messages, if the program has one.
    lease: Option<RecordName>,
    /// The time of quiescence, and each node's readiness and restarts since then.
    recovery: Recovery,
    /// For this long after quiescence, a message may still fail because of an earlier disk error.
    settling_ns: u64,
    messages: SortedMap<MessageId, NewMessage>,
    forgeries: ForgeryLog,
    /// Excuses the refusals of replicas whose calls to a shared server met a fault.
    server_requests: ServerRequests,
}

impl Delivers {
    pub fn new(expected_refusals: &'static [&'static str], lease_key: Option<&str>) -> Self {
        Self {
            expected_refusals,
            lease: lease_key.map(record_name),
            recovery: Recovery::default(),
            settling_ns: 0,
            messages: SortedMap::new(),
            forgeries: ForgeryLog::default(),
            server_requests: ServerRequests::default(),
        }
    }

    /// Whether the node is ready, or has restarted too often to be still recovering.
    fn should_have_recovered(&self, node: NodeId) -> bool {
        let node = self.recovery.node(node);
        node.ready_since.is_some() || node.restarts > TOLERATED_RESTARTS
    }

    /// The fate of a message that `node` refused for this reason.
    fn fate_of_refusal(&self, node: NodeId, reason: &'static str, found: &Found<'_>) -> Fate {
        let is_expected = self.expected_refusals.contains(&reason) || found.is_expected(node, reason);
        if is_expected { Fate::Excused } else { Fate::Refused { reason } }
    }

    /// The message whose fate this event decides, and that fate.
    fn fate_decided_by(&self, event: &Event<'_>, found: &Found<'_>) -> Option<(MessageId, Fate)> {
        if let Event::NotSent { message, cause, .. }
        | Event::FrameLost { message: Some(message), cause, .. } = *event
        {
            let fate = match cause {
                LossCause::LINK_LOSS | LossCause::LANE_FULL | NUMBERS_USED_UP => Fate::Excused,
                // The sender withheld the message.
                LossCause::REFUSED => {
                    self.fate_of_refusal(self.messages.get(&message)?.route.from, WITHHELD, found)
                }
                _ => Fate::Lost { cause: cause.id() },
            };
            return Some((message, fate));
        }
        match event.seen::<NodeEvent>()? {
            NodeEvent::Acted { message, .. } => Some((message, Fate::Delivered)),
            // Refusing an attacker's replay is correct, and does not decide the fate of the original.
            NodeEvent::Refused { copy: REPLAYED, .. }
            | NodeEvent::Blamed { .. }
            | NodeEvent::Noted { .. } => None,
            NodeEvent::Refused { message, node, .. } if self.server_requests.excuses(node, message) => {
                Some((message, Fate::Excused))
            }
            NodeEvent::Refused { message, node, in_order: true, why, .. } => {
                Some((message, self.fate_of_refusal(node, why, found)))
            }
            // The packet is a duplicate, or a later packet overtook it. A program may refuse either, so the
            // message is excused. However, an earlier refusal of the original in order still counts.
            NodeEvent::Refused { message, .. } => match self.messages.get(&message)?.fate {
                Fate::Refused { .. } => None,
                _ => Some((message, Fate::Excused)),
            },
        }
    }
}

impl NewMessage {
    fn is_withheld(&self) -> bool {
        self.fate == Fate::Refused { reason: WITHHELD }
    }

    /// Whether a clock fault may still have affected this message. That is so if the sender's or the
    /// receiver's clock was once ahead, and too little time has passed since quiescence to correct it.
    fn may_be_skewed(&self, view: &dyn View, quiesced_at: SimTime) -> bool {
        let elapsed_ms = (self.sent_at.0 - quiesced_at.0) / 1_000_000;
        let ahead_ms = |node| view.clock_span(node, SimTime(0), self.sent_at).ahead_ms;
        self.route.ends().into_iter().any(|node| elapsed_ms < ahead_ms(node) * CLOCK_CORRECTION_FACTOR)
    }
}

/// Whether the record is intact, and only a transient read error kept this boot from loading it.
fn is_readable_again(view: &dyn View, node: NodeId, record: &LoadedRecord) -> bool {
    let since_first_boot = Life(0);
    let effects = view.effects_on(node, FileId::Record(record.name), since_first_boot);
    // A read error leaves the file unchanged. A power failure or a failed write is harmless too, because a
    // correct program avoids losing data to it.
    let is_harmless = |cause: EffectCause| cause == EffectCause::ReadError || !cause.is_unavoidable();
    record.damage.iter().chain(&effects).all(|effect| is_harmless(effect.cause))
        && matches!(view.visible_image(node, record.name), RecordImage::Whole { .. })
}

impl Judge for Delivers {
    const ID: &'static str = "recovery/delivers";
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "Once all faults have ended, each sender gets new messages through to each of its \
         receivers, unless the link loses them or the program refuses them for a reason that it declares.";

    fn begin(&mut self, plan: &Plan) {
        self.recovery = Recovery::new(plan);
        self.settling_ns = plan.record_commit_ns().saturating_mul(FAILING_BATCHES);
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        self.recovery.event(found.at, event);
        self.forgeries.track(found.at, event);
        // The fate depends on the server request that this event ends, so it is computed first.
        let decided_fate =
            if self.recovery.quiesced_at.is_some() { self.fate_decided_by(event, found) } else { None };
        self.server_requests.end_request(event);
        let Some(quiesced_at) = self.recovery.quiesced_at else { return };
        // A *challenge* refuses a packet and asks its sender to retry. The retry decides the message's fate,
        // so that refusal is forgotten.
        if let Some(NodeEvent::Noted { message, what: RETRY_REQUESTED, .. }) = event.seen::<NodeEvent>()
            && let Some(challenged) = self.messages.get_mut(&message)
            && matches!(challenged.fate, Fate::Refused { .. })
        {
            challenged.fate = Fate::Unresolved;
        }
        match *event {
            // The workload requests a message.
            Event::Intended { message, node, to, .. } => {
                let must_be_delivered = found.at >= quiesced_at.plus_ns(self.settling_ns)
                    && self.should_have_recovered(node)
                    && self.should_have_recovered(to);
                let fate = if must_be_delivered { Fate::Unresolved } else { Fate::Excused };
                self.messages
                    .insert(message, NewMessage { route: Route { from: node, to }, sent_at: found.at, fate });
            }
            // A restart that still belongs to the recovery excuses the node's messages so far.
            Event::Died { node, .. } if self.recovery.node(node).restarts <= TOLERATED_RESTARTS => {
                for message in
                    self.messages.values_mut().filter(|message| message.route.ends().contains(&node))
                {
                    message.fate = message.fate.max(Fate::Excused);
                }
            }
            _ => {
                if let Some((id, fate)) = decided_fate
                    && let Some(message) = self.messages.get_mut(&id)
                {
                    message.fate = message.fate.max(fate);
                }
            }
        }
    }

    fn observation(&mut self, node: NodeId, value: &dyn Any, _: &mut Found<'_>) {
        self.server_requests.observe(node, value);
    }

    fn end(&mut self, found: &mut Found<'_>) {
        let Some(quiesced_at) = self.recovery.quiesced_at else { return };
        let mut by_route: SortedMap<Route, Vec<&NewMessage>> = SortedMap::new();
        for message in self.messages.values() {
            by_route.entry(message.route).or_default().push(message);
        }
        for messages in by_route.into_values() {
            if messages.iter().any(|message| message.fate == Fate::Delivered) {
                found.checked();
                continue;
            }
            let failed = messages.iter().filter(|message| message.fate != Fate::Excused);
            let Some(last) = failed.max_by_key(|message| message.sent_at) else {
                found.skipped();
                continue;
            };
            if self.is_explained_by_fault(last, quiesced_at, found.view) {
                found.skipped();
            } else {
                found.checked();
                self.report_undelivered(last, messages.len(), found);
            }
        }
    }
}

impl Delivers {
    /// Whether a lasting effect of a fault explains why this message was not delivered.
    fn is_explained_by_fault(&self, message: &NewMessage, quiesced_at: SimTime, view: &dyn View) -> bool {
        let Route { from, to } = message.route;
        // `recovery/ready` reports a node that is still not running.
        let are_ready = [from, to].iter().all(|node| self.recovery.node(*node).ready_since.is_some());
        let is_skewed =
            matches!(message.fate, Fate::Refused { .. }) && message.may_be_skewed(view, quiesced_at);
        // Only the sender's state can make it withhold a message.
        let suspects: &[NodeId] = if message.is_withheld() { &[from] } else { &[from, to] };
        let is_damaged = match self.lease {
            // The program has declared which record it needs in order to send, so only damage to that lease
            // excuses withholding. A fault must have caused the damage, and a second read must not help.
            Some(name) if message.is_withheld() => {
                let lease = view.loaded_record(from, name);
                lease.is_bad() && !lease.damage.is_empty() && !is_readable_again(view, from, &lease)
            }
            // Otherwise the failure may depend on any file, so any corruption that a suspect read excuses it.
            _ => suspects.iter().any(|node| recovery::has_read_corruption(view, *node)),
        };
        let is_disk_full = suspects.iter().any(|node| self.recovery.node(*node).is_disk_full);
        !are_ready || is_damaged || is_disk_full || is_skewed
    }

    /// Reports a route that delivered none of its `sent_count` messages. `last` is the latest that has no
    /// excuse.
    fn report_undelivered(&self, last: &NewMessage, sent_count: usize, found: &mut Found<'_>) {
        let Route { from, to } = last.route;
        let is_withheld = last.is_withheld();
        let cause = match last.fate {
            Fate::Lost { cause } => format!("lost ({cause})"),
            Fate::Refused { reason } if !is_withheld && self.forgeries.has_reached(to) => {
                format!("refused as {reason}; {FORGERY_HINT}")
            }
            Fate::Refused { reason } => {
                let hint = found.external_refusal_hint(reason);
                let hint = hint.as_deref().unwrap_or("list it in Program::EXPECTED_REFUSALS");
                format!("refused as {reason}; if that is by design, {hint}")
            }
            _ => "never decided".to_owned(),
        };
        let sent = counted(sent_count as u64, "message");
        let text =
            format!("acted on none of {sent} from {from} after all faults had ended: the last was {cause}");
        found.did_wrong(to, text);
        // Select what the report shows as causes: the faults on the node's files, its latest crash, and any
        // forgeries that were sent to a receiver.
        let subject = recovery::stored_state_subject(found.view, if is_withheld { from } else { to });
        found.explain(if is_withheld { subject } else { self.forgeries.add_as_causes(subject) });
    }
}
