//! The invariants about the effects of an HTTP service. They judge what its senders and the counts of its
//! effects have found.

use crate::external::node::http::Counted;
use crate::program::ActedOnce;
use crate::program::prelude::*;
use crate::program::service_events::{Fact, Finding};
use crate::words::{counted, time};
use std::any::Any;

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
        let Some(&Counted { messages, beyond_horizon, .. }) = value.downcast_ref() else { return };
        for index in 0..messages {
            found.checked_if(index >= beyond_horizon);
        }
    }
}

pub struct NotLost;

impl Judge for NotLost {
    const ID: &'static str = "exec/not-lost";
    const STATES: &'static str = "A message that an HTTP service has acknowledged has an effect within \
        server.recovery_ms of the last fault.";

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        if let Some(Finding { message, node, fact: Fact::Lost { status, waited_ms } }) = event.seen() {
            let waited = time(waited_ms * 1_000);
            report(
                found,
                node,
                message,
                format!("was acknowledged with {status}, and had no effect {waited} later"),
            );
        }
    }

    fn observation(&mut self, _: NodeId, value: &dyn Any, found: &mut Found<'_>) {
        if let Some(&Counted { promised, .. }) = value.downcast_ref() {
            (0..promised).for_each(|_| found.checked());
        }
    }
}

pub struct Acknowledged;

impl Judge for Acknowledged {
    const ID: &'static str = "exec/acknowledged";
    const STATES: &'static str = "An HTTP service acknowledges each message that its sender retries, within \
        server.recovery_ms of the last fault.";

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let Some(Finding { message, node, fact }) = event.seen() else { return };
        let Fact::NeverAcknowledged { attempts, status, limit_ms } = fact else { return };
        found.checked();
        let problem = format!(
            "still got {status} after {} and {} without faults; if that is by design, raise server.recovery_ms",
            counted(attempts.into(), "attempt"),
            time(limit_ms * 1_000)
        );
        report(found, node, message, problem);
    }

    fn observation(&mut self, _: NodeId, value: &dyn Any, found: &mut Found<'_>) {
        if let Some(&Counted { acknowledged, .. }) = value.downcast_ref() {
            (0..acknowledged).for_each(|_| found.checked());
        }
    }
}

fn report(found: &mut Found<'_>, node: NodeId, message: MessageId, problem: String) {
    found.violation(node, format!("message {} {problem}", found.name(message)));
    found.explain(ViolationSubject::message(node, message));
}
