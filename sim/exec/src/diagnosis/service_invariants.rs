//! The invariants about the effects of an HTTP service. They report the verdicts that its messages have got.

use crate::boot::event::{ProgramEvent, Step};
use crate::command::ExternalProgram;
use crate::command::request_file::{NO_RESPONSE, RequestFile};
use crate::node::http::judge::{MATCHED, NOT_LOST, UNMATCHED};
use crate::node::http::{Counted, Matched, TIMED_OUT};
use crate::node::replies::{ExchangeEnd, MAX_LAST_REPLIES, RetriesEnded};
use groundhog_core::figures::Span;
use groundhog_core::outcome::Violation;
use groundhog_core::program::plan_fields::PlanFields;
use groundhog_core::program::prelude::*;
use groundhog_core::program::service_events::{Fact, Finding, Response};
use groundhog_core::program::{Accepted, ActedOnce};
use groundhog_core::sorted::SharedSort;
use groundhog_core::words::{counted, round_time, time};
use std::any::Any;
use std::time::Duration;

/// `plan` with no more overtime for its effects than the `observed` violation needs. Waiting is slow, but a plan
/// without it may take a late effect for a lost one.
pub fn with_short_wait(mut plan: Plan, observed: &Violation) -> Plan {
    let is_missing_effect = [NotLost::ID, Accepted::ID].contains(&observed.invariant);
    let needed_ms = if is_missing_effect { 0 } else { observed.at.as_us() / 1_000 };
    plan.own.change(|fields: &mut PlanFields| fields.overtime_ms = fields.overtime_ms.min(needed_ms));
    plan
}

/// Replaces [`ActedOnce`] if a command lists the effects, because it does not show when they were committed.
pub struct CommittedOnce;

impl Judge for CommittedOnce {
    const ID: &'static str = ActedOnce::ID;
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = ActedOnce::STATES;

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        if let Some(Finding { message, node, fact: Fact::Repeated(count) }) = event.seen() {
            report(found, node, message, format!("has {count} committed effects"));
        }
    }

    fn observation(&mut self, _: NodeId, value: &dyn Any, found: &mut Found<'_>) {
        let Some(&Counted { messages, may_repeat, .. }) = value.downcast_ref() else { return };
        for index in 0..messages {
            found.checked_if(index >= may_repeat);
        }
    }
}

pub struct NotLost;

impl Judge for NotLost {
    const ID: &'static str = NOT_LOST;
    const STATES: &'static str = "Every message that an HTTP service has acknowledged has an effect. After \
        the acknowledgement and the last fault, Groundhog waits for server.recovery_ms plus server.redelivery_ms before \
        it reports the effect as lost.";

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        if let Some(Finding { message, node, fact: Fact::Lost { status, waited_ms } }) = event.seen() {
            let waited = time(waited_ms / 1_000 * 1_000_000);
            report(
                found,
                node,
                message,
                format!("was acknowledged with {status}, and had no effect {waited} later"),
            );
        } else if let Some((_, Step::Unmatched(_))) = ProgramEvent::node_and_step(event) {
            found.reached(UNMATCHED);
        }
    }

    fn observation(&mut self, _: NodeId, value: &dyn Any, found: &mut Found<'_>) {
        if let Some(&Counted { promised, .. }) = value.downcast_ref() {
            (0..promised).for_each(|_| found.checked());
        } else if value.is::<Matched>() {
            found.reached(MATCHED);
        }
    }
}

#[derive(Default)]
pub struct InTime {
    /// The waits for the effects that were allowed to be late.
    late: Vec<Span>,
}

impl Judge for InTime {
    const ID: &'static str = "exec/in-time";
    const STATES: &'static str = "If server.recovery_ms is set, a message that an HTTP service has \
        acknowledged has its effect within that time. The time counts from the acknowledgement or the last \
        fault, whichever is later.";

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let Some(Finding { message, node, fact }) = event.seen() else { return };
        let Fact::Late { status, promised_at, waited_ms, is_allowed } = fact else { return };
        if is_allowed {
            let label = format!("message {} took effect after server.recovery_ms", found.name(message));
            self.late.push(Span {
                label,
                from: promised_at,
                until: promised_at.plus_ns(waited_ms * 1_000_000),
            });
        } else {
            let problem = format!(
                "was acknowledged with {status}, and took effect late, up to {} later; if that is by design, raise \
                 server.recovery_ms",
                time(waited_ms.div_ceil(1_000) * 1_000_000)
            );
            report(found, node, message, problem);
        }
    }

    fn figures(&mut self) -> Vec<(&'static str, Figure)> {
        if self.late.is_empty() {
            return Vec::new();
        }
        self.late.order_by_key(|span| span.from);
        let spans = Shape::Spans(std::mem::take(&mut self.late));
        vec![("late-effects", Figure::new("Late effects", "messages", spans))]
    }
}

#[derive(Default)]
pub struct Acknowledged {
    /// See [`Counted::unacknowledged`].
    unacknowledged: Option<BTreeMap<&'static str, u64>>,
    timeouts: u64,
}

impl Judge for Acknowledged {
    const ID: &'static str = "exec/acknowledged";
    const STATES: &'static str = "An HTTP service acknowledges each message before its sender gives up. \
        After the last fault, a sender retries for the request file's `retries_for`, or for \
        server.recovery_ms if the file has none. If you set both, the shorter applies. \
        If the sender of a program retries until it gets a reply, and that reply was lost, it stops once the faults \
        have ended: one of every three retries gets a reply, and it needs at most eight replies.";

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        if let Some(Response { status: TIMED_OUT, .. }) = event.seen() {
            self.timeouts += 1;
        }
        let Some(Finding { message, node, fact }) = event.seen() else { return };
        let Fact::NeverAcknowledged { attempts, status, limit_ms, has_effect } = fact else { return };
        found.checked();
        let file = ExternalProgram::http();
        let attempts = counted(attempts.into(), "attempt");
        let problem = if status == TIMED_OUT {
            let timeout = file.and_then(RequestFile::timeout).unwrap_or_default();
            format!("got no answer within the timeout of {} ({attempts})", time(timeout.as_micros() as u64))
        } else {
            let retries_for = file.and_then(RequestFile::retries_for);
            let is_silent_duplicate = has_effect && status == NO_RESPONSE;
            let advice = if is_silent_duplicate || retries_for == Some(Duration::from_millis(limit_ms)) {
                ", so its sender gave up"
            } else {
                "; if that is by design, raise server.recovery_ms"
            };
            format!(
                "still got {status} after {attempts} and {} without faults{advice}",
                round_time(limit_ms * 1_000)
            )
        };
        report(found, node, message, problem);
    }

    fn observation(&mut self, node: NodeId, value: &dyn Any, found: &mut Found<'_>) {
        if let Some(&RetriesEnded { message, end }) = value.downcast_ref() {
            found.checked();
            let problem = match end {
                ExchangeEnd::SenderStopped => return,
                ExchangeEnd::NoReply => {
                    "no retry gets a reply, so its sender would resend it for ever; reply to a duplicate too"
                        .to_owned()
                }
                ExchangeEnd::IgnoredReplies => format!(
                    "its sender still resends it after {MAX_LAST_REPLIES} more replies without faults; the reply to a \
                     duplicate must be one that the sender waits for"
                ),
            };
            report(found, node, message, format!("was accepted and its reply was lost, but {problem}"));
        } else if let Some(Counted { acknowledged, unacknowledged, .. }) = value.downcast_ref() {
            (0..*acknowledged).for_each(|_| found.checked());
            self.unacknowledged.clone_from(unacknowledged);
        }
    }

    fn figures(&mut self) -> Vec<(&'static str, Figure)> {
        let mut figures = Vec::new();
        if let Some(counts) = self.unacknowledged.take() {
            let title = "Events that need a manual redelivery";
            figures.push(("redeliveries", Figure::new(title, "events", Shape::Counts(counts))));
        }
        if self.timeouts > 0 {
            let counts = Shape::Counts([("requests", self.timeouts)].into());
            figures.push(("timeouts", Figure::new("Requests that timed out", "requests", counts)));
        }
        figures
    }
}

fn report(found: &mut Found<'_>, node: NodeId, message: MessageId, problem: String) {
    found.violation(node, format!("message {} {problem}", found.name(message)));
    found.explain(ViolationSubject::message(node, message));
}
