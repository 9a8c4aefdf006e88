//! Adapts a plan to an HTTP service whose effects are counted.

use crate::command::ExternalProgram;
use crate::command::request_file::{Acted, RequestFile};
use crate::command::settings::{has_server, is_traced, sample};
use crate::gate::faults::GateFault;
use crate::node::http::file_with_effects;
use crate::work::WorkFault;
use groundhog_core::plan::keys::CRASHES;
use groundhog_core::plan::keys::program::{GUARANTEE, SERVER};
use groundhog_core::plan::{Draft, Draw, Entry, FaultKind};
use groundhog_core::program::Act;
use groundhog_core::program::attacks::forgeries::SignatureDefect;
use groundhog_core::program::plan_fields::PlanFields;

/// One in this many seeds watches a worker for all of `server.redelivery_ms`, which costs a turn for many of its polls.
const LONG_WATCH_SEEDS: u64 = 4;
const FIRST_LONG_WATCH_SEED: u64 = 1;

/// Every seed that is a multiple of this has late retries. The others save the turns of the long wait.
const LATE_RETRY_SEEDS: u64 = 4;

/// Successive faults strike one of this many first steps of a job. A job makes from one call to dozens, and is most
/// easily lost at the first, which takes it from its queue. A single commit makes up to ten file operations.
const CALLS_AHEAD: &[u64] = &[1, 4, 32, 1, 8, 16];
const FILE_OPERATIONS_AHEAD: &[u64] = &[16, 8, 32];

/// A late retry comes before the end of a horizon by the horizon divided by this, which leaves time to repeat it.
const LATE_RETRY_MARGIN_DIVISOR: u64 = 32;

/// The limit on that margin, because an id that is forgotten within it goes unnoticed.
const MAX_LATE_RETRY_MARGIN_US: u64 = 600_000_000;

/// Whether the request file has statuses that acknowledge an event.
pub fn is_acknowledged() -> bool {
    ExternalProgram::http().is_some_and(|file| file.acknowledged.is_some())
}

/// Call this before anything lengthens the period without faults.
pub fn record_time_limits(draft: &mut Draft) {
    if file_with_effects().is_none() {
        return draft
            .report_unused(&[SERVER.redelivery_ms.path], "pass --http with acted.command or acted.log");
    }
    let settle_ms = (draft.end_us - draft.chaos_us) / 1_000;
    let recovery_ms = sample(draft, &SERVER.recovery_ms);
    let may_be_late = !draft.scenario.draws.contains_key(SERVER.recovery_ms.path);
    let overtime_ms = sample(draft, &SERVER.redelivery_ms);
    let watches_briefly = draft.seed % LONG_WATCH_SEEDS != FIRST_LONG_WATCH_SEED;
    draft.own.change(|fields: &mut PlanFields| {
        fields.sends_wait = true;
        fields.overtime_ms = overtime_ms;
        fields.watches_briefly = watches_briefly;
        fields.may_be_late = may_be_late;
        fields.settle_ms = settle_ms;
        fields.recovery_ms = recovery_ms;
    });
}

/// A replay can repair a loss, and effects are first counted after the faults. If losses are judged, every
/// second seed therefore has no replay before then.
pub fn keep_losses_visible(draft: &mut Draft) {
    if !is_acknowledged() || !draft.seed.is_multiple_of(2) {
        return;
    }
    let faults_end_us = draft.chaos_us;
    draft.actions.retain(|action| {
        let is_replay = matches!(action.act.read(), Ok(Act::Replay(_)))
            || matches!(
                action.act.read(),
                Ok(Act::Redirect { .. } | Act::ReplayAccepted(_) | Act::Alter { .. })
            );
        !is_replay || action.at_us >= faults_end_us
    });
    // Without a crash, the key would be reported as unused.
    if draft.faults.iter().any(|fault| matches!(fault.kind, FaultKind::Crash { .. })) {
        draft.scenario.draws.insert(CRASHES.recent_replays.path, Draw::Fixed(0));
    }
}

/// Repeats each crash and each lost reply that the plan has so far as a fault of background work.
///
/// A crash can separate a line of a log from its commit, so only a command can judge such work.
pub fn sample_work_faults(draft: &Draft) -> Vec<WorkFault> {
    let is_listed = file_with_effects().is_some_and(|file| matches!(file.acted, Acted::Command(_)));
    // Steady traffic measures the faults that were asked for, and no others.
    if !is_listed || !is_traced() || draft.steady.is_some() {
        return Vec::new();
    }
    let mut dice = draft.dice("work-faults", 0);
    let mut faults = Vec::new();
    for fault in &draft.faults {
        match fault.kind {
            FaultKind::Crash { death, down_us, .. } => {
                faults.push(WorkFault::Crash { skip: 0, death, down_us })
            }
            FaultKind::Own(ref entry) if matches!(entry.read(), Ok(GateFault::LostReply { .. })) => {
                faults.push(WorkFault::LostReply { skip: 0 });
            }
            _ => {}
        }
    }
    dice.shuffle(&mut faults);
    let limits = if has_server() { CALLS_AHEAD } else { FILE_OPERATIONS_AHEAD };
    // A scenario may have fewer faults than there are limits, so each seed starts at another.
    let first = draft.seed % limits.len() as u64;
    for (fault, limit) in faults.iter_mut().zip(limits.iter().cycle().skip(first as usize)) {
        *fault.skip_mut() = dice.below(*limit) as u32;
    }
    faults
}

/// Lets the forgeries of a signed request take turns with their defects, and drops the alterations of a request
/// that has nothing to alter.
pub fn adapt_tampering(draft: &mut Draft) {
    if ExternalProgram::http().is_some_and(|file| !file.has_unsigned()) {
        draft.actions.retain(|action| !matches!(action.act.read(), Ok(Act::Alter { .. })));
    }
    if !ExternalProgram::http().is_some_and(RequestFile::is_signed) {
        return;
    }
    let mut defects = SignatureDefect::ALL.into_iter().cycle();
    for action in &mut draft.actions {
        if let Ok(Act::Forge { to, ahead, order, .. }) = action.act.read() {
            action.act =
                Entry::of(&Act::Forge { to, ahead, order, signature: defects.next().unwrap_or_default() });
        }
    }
}

/// Whether the program is an HTTP service whose senders retry an event until it is acknowledged.
pub fn has_retrying_senders() -> bool {
    ExternalProgram::http().is_some_and(RequestFile::is_retried)
}

/// Delays the retries of lost acknowledgements until the sender stops, or the horizon is about to end.
/// All have the same delay, so they share one wait.
pub fn delay_retries(draft: &mut Draft) {
    let Some(file) = ExternalProgram::http().filter(|file| file.is_retried()) else { return };
    let horizon_ms: u64 = sample(draft, &GUARANTEE.horizon_ms);
    let horizon_us = (horizon_ms > 0).then_some(horizon_ms * 1_000);
    let retries_for_us = file.retries_for().map(|period| period.as_micros() as u64);
    let Some(period_us) = horizon_us.into_iter().chain(retries_for_us).min() else { return };
    // Steady traffic measures rates, which a long idle time would distort.
    if !draft.seed.is_multiple_of(LATE_RETRY_SEEDS) || draft.steady.is_some() {
        return;
    }
    if let Some(retries_for_us) = retries_for_us {
        let remedy = "in milliseconds; late retries end with the horizon, so raise guarantee.horizon_ms";
        draft.report_change("retries_for", retries_for_us / 1_000, period_us / 1_000, remedy);
    }
    let margin_us = |horizon_us: u64| (horizon_us / LATE_RETRY_MARGIN_DIVISOR).min(MAX_LATE_RETRY_MARGIN_US);
    let after_us =
        horizon_us.map_or(period_us, |horizon_us| period_us.min(horizon_us - margin_us(horizon_us)));
    for action in &mut draft.actions {
        if let Ok(Act::Retry { to, .. }) = action.act.read() {
            action.act = Entry::of(&Act::Retry { to, after_us });
        }
    }
}
