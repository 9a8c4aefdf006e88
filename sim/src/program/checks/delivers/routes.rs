//! Judges each route for `recovery/delivers` at the end of a run.
//!
//! Only the messages that were sent after quiescence count. A route passes if any of them was delivered. It
//! is skipped if all are excused. Otherwise the last message without an excuse decides: the route is skipped
//! if a lasting effect of a fault explains it, and violates the invariant if not.

use super::{Delivers, Fate, NewMessage, Route, WITHHELD};
use crate::invariants::{EffectCause, FileId, LoadedRecord, RecordImage, View};
use crate::program::Found;
use crate::program::checks::forgery_log::FORGERY_HINT;
use crate::recovery;
use crate::units::{Life, NodeId, SimTime};
use crate::words::counted;

/// A clock that is ahead runs at half speed after the faults end, so it needs twice its error to become
/// correct.
const CLOCK_CORRECTION_FACTOR: u64 = 2;

impl Delivers {
    /// Judges the messages of one route as one case.
    pub(super) fn check_route(&self, messages: &[&NewMessage], quiesced_at: SimTime, found: &mut Found<'_>) {
        if messages.iter().any(|message| message.fate == Fate::Delivered) {
            return found.checked();
        }
        let unexcused = messages.iter().filter(|message| message.fate != Fate::Excused);
        let Some(last) = unexcused.max_by_key(|message| message.sent_at) else { return found.skipped() };
        if self.is_explained_by_fault(last, quiesced_at, found) {
            return found.skipped();
        }
        found.checked();
        self.report_undelivered(last, messages.len(), found);
    }

    /// Whether a lasting effect of a fault explains why this message was not delivered.
    pub(super) fn is_explained_by_fault(
        &self,
        message: &NewMessage,
        quiesced_at: SimTime,
        found: &Found<'_>,
    ) -> bool {
        let view = found.view;
        let Route { from, to } = message.route;
        // A node that is still not ready is left to `recovery/ready`, so that it is not reported twice.
        let are_ready = [from, to].iter().all(|node| self.recovery.node(*node).ready_since.is_some());
        let is_skewed =
            matches!(message.fate, Fate::Refused { .. }) && message.may_be_skewed(view, quiesced_at);
        // Only the sender's state can make it withhold a message.
        let suspects: &[NodeId] = if message.is_withheld() { &[from] } else { &[from, to] };
        let is_damaged = match self.lease {
            // Only damage to the declared lease excuses withholding. A lease that a second read would load is
            // no excuse, because the program could have retried.
            Some(name) if message.is_withheld() => {
                let lease = view.loaded_record(from, name);
                lease.is_bad() && !lease.damage.is_empty() && !is_readable_again(view, from, &lease)
            }
            // Otherwise the failure may depend on any file, so any corruption that a suspect read excuses it.
            _ => suspects.iter().any(|node| recovery::has_read_corruption(view, *node)),
        };
        let is_disk_full = suspects.iter().any(|node| self.is_full_of_live_records(*node, message, found));
        !are_ready || is_damaged || is_disk_full || is_skewed
    }

    fn is_full_of_live_records(&self, node: NodeId, message: &NewMessage, found: &Found<'_>) -> bool {
        let at = message.sent_at;
        self.recovery.node(node).has_lacked_space(at)
            && self.limited_plan.as_ref().is_none_or(|plan| {
                self.recovery.is_full_of_live_records(plan, found.view, node, at, found.at)
            })
    }

    /// Reports a route that delivered none of its `sent_count` messages. `last` is the latest that has no
    /// excuse.
    fn report_undelivered(&self, last: &NewMessage, sent_count: usize, found: &mut Found<'_>) {
        let Route { from, to } = last.route;
        let is_withheld = last.is_withheld();
        let refuser = if is_withheld { from } else { to };
        let cause = match last.fate {
            Fate::Lost { cause } => format!("lost ({cause})"),
            Fate::Refused { reason } if self.recovery.node(refuser).has_lacked_space(last.sent_at) => {
                format!("refused as {reason} by {refuser}: {}", recovery::KEEPS_EXPIRED)
            }
            Fate::Refused { reason } if !is_withheld && self.forgeries.has_reached(to) => {
                format!("refused as {reason}; {FORGERY_HINT}")
            }
            Fate::Refused { reason } if let Some(hint) = found.lost_writes_hint() => {
                format!("refused as {reason}; {hint}")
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
        let subject = recovery::stored_state_subject(found.view, refuser);
        found.explain(if is_withheld { subject } else { self.forgeries.add_as_causes(subject) });
    }
}

impl NewMessage {
    fn is_withheld(&self) -> bool {
        self.fate == Fate::Refused { reason: WITHHELD }
    }

    /// Whether a clock fault may still have affected this message. That is so if the sender's or the
    /// receiver's clock was once ahead, and too little time has passed since quiescence to correct it. A
    /// clock that is behind is corrected at once.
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
