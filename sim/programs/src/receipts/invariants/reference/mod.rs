//! Checks `receipts/matches-model` with a reference model of the rules in `docs/receipts.md`.
//!
//! This file keeps one [`DeviceModel`] for each engine, and passes it the calls between that engine and its
//! device. A call that differs from the model's prediction is a violation. The model uses the node's
//! monotonic clock, so its deadlines also hold during drifts and pauses.

mod admission;
mod answering;
mod device;
mod handling;
mod sending;
#[cfg(test)]
mod tests;

use crate::receipts::Config;
use crate::receipts::calls::{FailureCounts, Instance, ObservedCall};
use crate::receipts::edge_calls::CheckedCase;
use device::DeviceModel;
use groundhog_core::program::prelude::*;
use std::any::Any;
use std::sync::Arc;
use std::time::Duration;

// The ids of the coverage points. The parent module describes them.
pub const MALFORMED_DROPPED: &str = "receipts/malformed-dropped";
pub const UNBOUND_DROPPED: &str = "receipts/unbound-dropped";
pub const RATE_LIMITED: &str = "receipts/rate-limited";
pub const STRAY_RECEIPT: &str = "receipts/stray-receipt";
pub const SEEN_EVICTED: &str = "receipts/seen-evicted";
pub const SEND_REPEATED: &str = "receipts/send-repeated";
pub const SEND_TIMED_OUT: &str = "receipts/send-timed-out";
pub const SEND_CANCELLED: &str = "receipts/send-cancelled";
pub const WRITE_FAILED: &str = "receipts/write-failed";
pub const HANDLERS_BUSY: &str = "receipts/handlers-busy";
pub const DEFERRAL_REFUSED: &str = "receipts/deferral-refused";
pub const DEFERRAL_EXPIRED: &str = "receipts/deferral-expired";
pub const INTRODUCTION_FAILED: &str = "receipts/introduction-failed";
pub const AUDIT_FAILED: &str = "receipts/audit-failed";

/// The attempt number that asks for no receipt.
const NO_RECEIPT: u32 = 0;

/// How late a timer may fire. A clock that runs fast advances by more than 1 ns in some simulated
/// nanoseconds, so it may never show the exact deadline.
const TIMER_SLACK: Duration = Duration::from_micros(1);

/// `Ok` with the coverage point that a call reached, if any, or `Err` with how the call differs from the
/// model.
type CheckResult = Result<Option<&'static str>, String>;

/// Runs a [`DeviceModel`] beside each engine. A crash discards the node's models.
#[derive(Default)]
pub struct MatchesModel {
    devices: SortedMap<(NodeId, Instance), (Arc<Config>, DeviceModel)>,
}

impl Judge for MatchesModel {
    const ID: &'static str = "receipts/matches-model";
    const EVENT_KINDS: EventMask = event_kinds![Died];
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "Every verdict, written frame, handler call, deadline and failure counter matches a \
         reference model. No limit is exceeded or enforced early.";

    fn event(&mut self, event: &Event<'_>, _: &mut Found<'_>) {
        if let Event::Died { node, .. } = event {
            self.devices.retain(|(owner, _), _| owner != node);
        }
    }

    fn observation(&mut self, node: NodeId, value: &dyn Any, found: &mut Found<'_>) {
        // These cases state their own expected result.
        if let Some(CheckedCase { case, actual, expected }) = value.downcast_ref() {
            found.checked();
            if actual != expected {
                let difference = format!("classified {case} as {actual}; the model expects {expected}");
                found.violation_about(subject(node, Instance::Extra(0)), difference);
            }
        }
        let Some(&ObservedCall { instance, ref config, ref call }) = value.downcast_ref() else { return };
        let new_model = || (Arc::clone(config), DeviceModel::new(config, node));
        let (_, model) = self.devices.entry((node, instance)).or_insert_with(new_model);
        // After its first difference from the engine, a model's state is unreliable.
        if !found.checked_if(!model.has_diverged) {
            return;
        }
        match model.check(config, call, monotonic_time(node, found)) {
            Ok(Some(point)) => found.reached(point),
            Ok(None) => {}
            Err(difference) => {
                model.has_diverged = true;
                found.violation_about(subject(node, instance), difference);
            }
        }
    }

    fn end(&mut self, found: &mut Found<'_>) {
        for (&(node, instance), (config, model)) in &self.devices {
            let counters = match instance {
                Instance::Workload => published_counters(node, found),
                // An extra engine's counters are compared at each `Call::CountersRead` instead. Passing the
                // model's own counters makes `check_progress` look only for overdue work.
                Instance::Extra(_) => Some(model.expected_counters),
            };
            if let Some(counters) = counters
                && found.checked_if(!model.has_diverged)
                && let Err(difference) = model.check_progress(config, counters, monotonic_time(node, found))
            {
                found.violation_about(subject(node, instance), difference);
            }
        }
    }
}

/// The counters of a node's workload engine, or `None` if the node is not running.
fn published_counters(node: NodeId, found: &Found<'_>) -> Option<FailureCounts> {
    let state = found.view.published_state(node)?;
    let counters = state.downcast::<FailureCounts>().ok()?;
    Some(*counters)
}

/// The node's monotonic clock now, or the simulated time if that is not available.
fn monotonic_time(node: NodeId, found: &Found<'_>) -> Duration {
    Duration::from_nanos(found.view.monotonic_clock(node, found.at).map_or(found.at.0, |now| now.0))
}

fn subject(node: NodeId, instance: Instance) -> ViolationSubject {
    let which = if instance == Instance::Workload { "" } else { "extra " };
    ViolationSubject::new(node, format!("the {which}receipts of {node}"))
}

/// Describes how early or late `now` is, or returns `None` if it is from `earliest` to `latest`.
fn timing_error(now: Duration, earliest: Duration, latest: Duration) -> Option<String> {
    if now < earliest {
        Some(format!("{:?} early", earliest - now))
    } else if now > latest + TIMER_SLACK {
        Some(format!("{:?} late", now - latest))
    } else {
        None
    }
}
