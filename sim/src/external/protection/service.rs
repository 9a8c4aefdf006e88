//! Adapts a plan to an HTTP service whose effects are counted.

use crate::external::command::ExternalProgram;
use crate::external::command::settings::sample;
use crate::external::node::http::file_with_effects;
use crate::plan::keys::CRASHES;
use crate::plan::keys::program::SERVER;
use crate::plan::{Draft, Draw, FaultKind};
use crate::program::Act;
use crate::program::attacks::Attack;
use crate::program::plan_fields::PlanFields;

/// Queues redeliver a job after minutes, and some after an hour.
const OVERTIME_MS: u64 = 2 * 3_600_000;

/// Whether senders retry until they get an acknowledgement.
pub fn is_retried() -> bool {
    ExternalProgram::http().is_some_and(|file| file.acknowledged.is_some())
}

/// Call this before anything lengthens the period without faults.
pub fn record_time_limits(draft: &mut Draft) {
    if file_with_effects().is_none() {
        return;
    }
    let settle_ms = (draft.end_us - draft.chaos_us) / 1_000;
    let recovery_ms = sample(draft, &SERVER.recovery_ms);
    let may_be_late = !draft.scenario.draws.contains_key(SERVER.recovery_ms.path);
    draft.own.change(|fields: &mut PlanFields| {
        fields.overtime_ms = OVERTIME_MS;
        fields.may_be_late = may_be_late;
        fields.settle_ms = settle_ms;
        fields.recovery_ms = recovery_ms;
    });
}

/// A replay can repair a loss, and effects are first counted after the faults. If losses are judged, every
/// second seed therefore has no replay before then.
pub fn keep_losses_visible(draft: &mut Draft) {
    if !is_retried() || !draft.seed.is_multiple_of(2) {
        return;
    }
    let faults_end_us = draft.chaos_us;
    draft.actions.retain(|action| {
        let is_replay = matches!(action.act.read(), Ok(Act::Replay(_)))
            || matches!(action.act.read(), Ok(Attack::Redirect { .. } | Attack::ReplayAccepted(_)));
        !is_replay || action.at_us >= faults_end_us
    });
    // Without a crash, the key would be reported as unused.
    if draft.faults.iter().any(|fault| matches!(fault.kind, FaultKind::Crash { .. })) {
        draft.scenario.draws.insert(CRASHES.recent_replays.path, Draw::Fixed(0));
    }
}
