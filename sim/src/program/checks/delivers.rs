//! Checks `recovery/delivers`.

use super::forged::{FORGERY_HINT, ForgeryLog};
use super::server_requests::ServerRequests;
use crate::invariants::{EffectCause, FileId, LoadedRecord, RecordImage, View};
use crate::ledger::loss::LossCause;
use crate::program::event::RETRY_REQUESTED;
use crate::program::peer::NUMBERS_USED_UP;
use crate::program::prelude::*;
use crate::recovery::{self, Recovery};
use crate::words::counted;
use crate::world::network::REPLAYED;
use groundhog_engine::host::observe::RecordName;
use groundhog_engine::store::name::record_name;
use std::any::Any;

/// The refusal reason of a message that its sender [withholds](Peer::withhold).
pub const WITHHELD: &str = "withheld";

/// A node may notice a past fault only when it next uses its disk, so this many restarts still belong to its recovery.
const TOLERATED_RESTARTS: u32 = 1;

/// A write that failed just before the faults ended can fail this many batches: its own, and the one waiting behind it.
const FAILING_BATCHES: u64 = 2;

/// A clock that is ahead runs at half speed after the faults end, so it needs twice its error to become correct.
const CLOCK_CORRECTION_FACTOR: u64 = 2;

/// What happened to a message. If its copies fared differently, the variant that is declared last counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Delivery {
    Unresolved,
    Lost(&'static str),
    Refused(&'static str),
    /// It was lost or refused for a reason that says nothing about recovery.
    Excused,
    Delivered,
}

/// A message that was sent after the faults ended.
struct NewMessage {
    ends: [NodeId; 2],
    sent_at: SimTime,
    fate: Delivery,
}

/// New traffic is delivered once all faults have ended.
pub(in crate::program) struct Delivers {
    expected_refusals: &'static [&'static str],
    lease: Option<RecordName>,
    recovery: Recovery,
    settling_ns: u64,
    messages: BTreeMap<MessageId, NewMessage>,
    forgeries: ForgeryLog,
    server_requests: ServerRequests,
}

impl Delivers {
    pub fn new(expected_refusals: &'static [&'static str], lease_key: Option<&str>) -> Self {
        Self {
            expected_refusals,
            lease: lease_key.map(record_name),
            recovery: Recovery::default(),
            settling_ns: 0,
            messages: BTreeMap::new(),
            forgeries: ForgeryLog::default(),
            server_requests: ServerRequests::default(),
        }
    }

    fn should_have_recovered(&self, node: NodeId) -> bool {
        let node = self.recovery.of(node);
        node.ready_since.is_some() || node.restarts > TOLERATED_RESTARTS
    }

    fn refusal(&self, node: NodeId, reason: &'static str, found: &Found<'_>) -> Delivery {
        let is_expected = self.expected_refusals.contains(&reason) || found.is_expected(node, reason);
        if is_expected { Delivery::Excused } else { Delivery::Refused(reason) }
    }

    fn fate_in(&self, event: &Event<'_>, found: &Found<'_>) -> Option<(MessageId, Delivery)> {
        if let Event::NotSent { message, cause, .. }
        | Event::FrameLost { message: Some(message), cause, .. } = *event
        {
            let fate = match cause {
                LossCause::LINK_LOSS | LossCause::LANE_FULL | NUMBERS_USED_UP => Delivery::Excused,
                LossCause::REFUSED => self.refusal(self.messages.get(&message)?.ends[0], WITHHELD, found),
                _ => Delivery::Lost(cause.id()),
            };
            return Some((message, fate));
        }
        match event.seen::<NodeEvent>()? {
            NodeEvent::Acted { message, .. } => Some((message, Delivery::Delivered)),
            NodeEvent::Refused { copy: REPLAYED, .. }
            | NodeEvent::Blamed { .. }
            | NodeEvent::Noted { .. } => None,
            NodeEvent::Refused { message, node, .. } if self.server_requests.excuses(node, message) => {
                Some((message, Delivery::Excused))
            }
            NodeEvent::Refused { message, node, in_order: true, why, .. } => {
                Some((message, self.refusal(node, why, found)))
            }
            // An overtaken message may be refused, but refusing a duplicate does not excuse refusing the original.
            NodeEvent::Refused { message, .. } => match self.messages.get(&message)?.fate {
                Delivery::Refused(_) => None,
                _ => Some((message, Delivery::Excused)),
            },
        }
    }
}

impl NewMessage {
    /// Whether the sender's or the receiver's clock was so far ahead that the clock, or a timestamp taken from it,
    /// may still have been in the future.
    fn may_be_skewed(&self, view: &dyn View, quiesced_at: SimTime) -> bool {
        let elapsed_ms = (self.sent_at.0 - quiesced_at.0) / 1_000_000;
        let ahead_ms = |node| view.clock_span(node, SimTime(0), self.sent_at).ahead_ms;
        self.ends.into_iter().any(|node| elapsed_ms < ahead_ms(node) * CLOCK_CORRECTION_FACTOR)
    }
}

/// Whether the record is intact, and only a transient read error kept this boot from loading it.
fn is_readable_again(view: &dyn View, node: NodeId, record: &LoadedRecord) -> bool {
    let effects = view.effects_on(node, FileId::Record(record.name), Life(0));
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
        self.settling_ns = plan.record_ns().saturating_mul(FAILING_BATCHES);
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        self.recovery.event(found.at, event);
        self.forgeries.follow(found.at, event);
        let fate = self.recovery.quiesced_at.and_then(|_| self.fate_in(event, found));
        self.server_requests.follow(event);
        let Some(quiesced_at) = self.recovery.quiesced_at else { return };
        // The retry decides the fate of a challenged message.
        if let Some(NodeEvent::Noted { message, what: RETRY_REQUESTED, .. }) = event.seen::<NodeEvent>()
            && let Some(NewMessage { fate: fate @ Delivery::Refused(_), .. }) =
                self.messages.get_mut(&message)
        {
            *fate = Delivery::Unresolved;
        }
        match *event {
            Event::Intended { message, node, to, .. } => {
                let is_due = found.at >= quiesced_at.plus_ns(self.settling_ns)
                    && self.should_have_recovered(node)
                    && self.should_have_recovered(to);
                let fate = if is_due { Delivery::Unresolved } else { Delivery::Excused };
                self.messages.insert(message, NewMessage { ends: [node, to], sent_at: found.at, fate });
            }
            Event::Died { node, .. } if self.recovery.of(node).restarts <= TOLERATED_RESTARTS => {
                for message in self.messages.values_mut().filter(|message| message.ends.contains(&node)) {
                    message.fate = message.fate.max(Delivery::Excused);
                }
            }
            _ => {
                if let Some((id, fate)) = fate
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
        let mut by_pair: BTreeMap<[NodeId; 2], Vec<&NewMessage>> = BTreeMap::new();
        for message in self.messages.values() {
            by_pair.entry(message.ends).or_default().push(message);
        }
        for ([from, to], messages) in by_pair {
            if messages.iter().any(|message| message.fate == Delivery::Delivered) {
                found.checked();
                continue;
            }
            let failed = messages.iter().filter(|message| message.fate != Delivery::Excused);
            let Some(last) = failed.max_by_key(|message| message.sent_at) else {
                found.skipped();
                continue;
            };
            // `recovery/ready` reports a node that is still not running.
            let are_ready = [from, to].iter().all(|node| self.recovery.of(*node).ready_since.is_some());
            let is_skewed =
                matches!(last.fate, Delivery::Refused(_)) && last.may_be_skewed(found.view, quiesced_at);
            // Only the sender's state can make it withhold a message.
            let is_withheld = last.fate == Delivery::Refused(WITHHELD);
            let suspects: &[NodeId] = if is_withheld { &[from] } else { &[from, to] };
            let lease = self.lease.filter(|_| is_withheld).map(|name| found.view.loaded_record(from, name));
            let is_damaged = match &lease {
                Some(lease) => {
                    lease.is_bad() && !lease.damage.is_empty() && !is_readable_again(found.view, from, lease)
                }
                None => suspects.iter().any(|node| recovery::has_read_corruption(found.view, *node)),
            };
            let is_full = suspects.iter().any(|node| self.recovery.of(*node).is_disk_full);
            if !found.checked_if(are_ready && !is_damaged && !is_full && !is_skewed) {
                continue;
            }
            let cause = match last.fate {
                Delivery::Lost(cause) => format!("lost ({cause})"),
                Delivery::Refused(reason) if !is_withheld && self.forgeries.has_reached(to) => {
                    format!("refused as {reason}; {FORGERY_HINT}")
                }
                Delivery::Refused(reason) => {
                    let hint = found.external_refusal_hint(reason);
                    let hint = hint.as_deref().unwrap_or("list it in Program::EXPECTED_REFUSALS");
                    format!("refused as {reason}; if that is by design, {hint}")
                }
                _ => "never decided".to_owned(),
            };
            let sent = counted(messages.len() as u64, "message");
            let did = format!(
                "acted on none of {sent} from {from} after all faults had ended: the last was {cause}"
            );
            found.did_wrong(to, did);
            let subject = recovery::stored_state(found.view, if is_withheld { from } else { to });
            found.explain(if is_withheld { subject } else { self.forgeries.add_to(subject) });
        }
    }
}
