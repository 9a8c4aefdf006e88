//! The reasons for which a node may stay out of service. Each must be true when the node fails.
//!
//! A built-in protection looks up the facts of its own tables in its `excuse.rs`. For any other, these reasons are
//! only likely, and an [experiment](super::experiment) tests them.

use super::has_hidden_state;
use crate::invariants::{EffectCause, View};
use crate::ledger::loss::LossCause;
use crate::plan::Plan;
use crate::units::{Life, MessageId, NodeId, SimTime};
use crate::world::World;

/// A clock that is ahead runs at half speed after the faults, so it needs twice its error to become correct.
const CLOCK_CORRECTION_FACTOR: u64 = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Reason {
    /// The plan has stopped a node of the route.
    Stopped,
    /// The disk has refused a write for lack of space. `recovery/space` checks that a built-in store needed it.
    NoSpace,
    /// The node has loaded damaged data that the route depends on.
    Damaged,
    /// A table or a budget has no room, because of records that are stored or other routes that were served.
    Full,
    /// The scenario's settings cannot deliver this message, such as one that expires in transit.
    Settings,
    /// The program has declared this refusal as expected.
    Declared = 6,
    /// True time has not reached a timestamp that a clock has made.
    Clock,
    /// A disk call of an external program has failed since its last start.
    DiskError,
    /// The refusal ends when something expires. This reason lapses once every lifetime has passed.
    Temporary,
}

impl Reason {
    /// By the number of each variant. They are also the columns of stored results, which can have `lossy-link`.
    pub(super) const IDS: &[&str] = &[
        "stopped",
        "no-space",
        "damaged-data",
        "full-table",
        "impossible-settings",
        "lossy-link",
        "declared-refusal",
        "clock-ahead",
        "awaits-restart",
        "temporary",
    ];

    pub(crate) const fn id(self) -> &'static str {
        Self::IDS[self as usize]
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Symptom {
    Refused(&'static str),
    Lost(LossCause),
}

/// A retry that fails now.
#[derive(Clone, Copy, Debug)]
pub struct FailedRetry {
    pub message: MessageId,
    pub from: NodeId,
    pub to: NodeId,
    pub sent_at: SimTime,
    /// The node that has refused it. For a loss, the receiver.
    pub node: NodeId,
    pub symptom: Symptom,
}

impl FailedRetry {
    pub fn age_ms(&self, world: &World) -> u64 {
        (world.now().0 - self.sent_at.0).div_ceil(1_000_000)
    }

    /// Whether the node's disk has run out of space since the retry was sent.
    pub fn has_lacked_space(&self, world: &World) -> bool {
        world.liveness.recovery.node(self.node).lacked_space_at >= Some(self.sent_at)
    }

    /// Whether the node has served another route since the latest wait for lifetimes, which can have filled a table.
    pub fn has_rival(&self, world: &World) -> bool {
        world.liveness.retries.as_ref().is_some_and(|retries| retries.serving.contains(&self.node))
    }

    /// Whether the node has refused another sender for this reason since that wait.
    pub fn has_refused_rival(&self, world: &World, refusal: &str) -> bool {
        let mut refusals = world.liveness.retries.iter().flat_map(|retries| retries.refusals.iter());
        refusals.any(|&(node, reason, from)| node == self.node && reason == refusal && from != self.from)
    }
}

/// Whether the node has read data that the disk silently corrupted or lost. Earlier boots count, because the
/// program may have copied the damage to other files.
pub fn has_read_corruption(view: &dyn View, node: NodeId) -> bool {
    use EffectCause::{FlippedBit, LyingFlush, MisdirectedWrite};
    let damage = view.damage_read(node, Life(0));
    damage.iter().any(|effect| matches!(effect.cause, FlippedBit | LyingFlush | MisdirectedWrite))
}

fn has_timestamps_ahead(view: &dyn View, node: NodeId, plan: &Plan, now: SimTime) -> bool {
    let ahead_ns = |since| view.clock_span(node, since, now).ahead_ms.saturating_mul(1_000_000);
    let worst_ns = ahead_ns(SimTime(0));
    let correction_ns = worst_ns.saturating_mul(CLOCK_CORRECTION_FACTOR);
    now < SimTime::from_us(plan.quiesce_us).plus_ns(correction_ns)
        && ahead_ns(SimTime(now.0.saturating_sub(worst_ns))) > 0
}

impl World {
    /// Why a node that is not ready may stay so.
    pub(super) fn reason_to_be_unready(&self, node: NodeId) -> Option<Reason> {
        let recovery = self.liveness.recovery.node(node);
        // A panic has the same effect, but another invariant reports that.
        let was_stopped = !self.is_up(node) && recovery.open_failure.is_none();
        if was_stopped || !self.protection().boots(self, node) {
            Some(Reason::Stopped)
        } else if recovery.lacks_space_to_start() {
            Some(Reason::NoSpace)
        } else if has_hidden_state(&self.plan) {
            has_read_corruption(&self.view(), node).then_some(Reason::Damaged)
        } else {
            // A built-in store opens whatever its damage. Only a boot counter, which is outside it, must be intact.
            let damage = self.view().damage_read(node, recovery.failed_boot?);
            let is_outside =
                damage.iter().any(|effect| effect.path.parent().as_ref() != Some(self.storage.store_root()));
            is_outside.then_some(Reason::Damaged)
        }
    }

    /// Why this retry may fail, and the node that has the reason.
    pub(super) fn reason_to_fail(&self, retry: &FailedRetry) -> Option<(NodeId, Reason)> {
        let lacks_space = |node: &NodeId| self.liveness.recovery.node(*node).lacks_space_to_start();
        if let Some(node) = [retry.from, retry.to].into_iter().find(lacks_space) {
            return Some((node, Reason::NoSpace));
        }
        let mut reason = self.protection().excuse(self, retry);
        if has_hidden_state(&self.plan) && reason != Some(Reason::Declared) {
            let has_lacked_space = retry.has_lacked_space(self);
            reason = if has_lacked_space {
                Some(Reason::NoSpace)
            } else {
                self.likely_reason(retry.from, retry.node).or(reason)
            };
        }
        // The longest waits end before a clock that is a century ahead is correct.
        if reason.is_none_or(|reason| reason == Reason::Temporary)
            && [retry.from, retry.node]
                .into_iter()
                .any(|node| has_timestamps_ahead(&self.view(), node, &self.plan, self.now()))
        {
            reason = Some(Reason::Clock);
        }
        Some((retry.node, reason?))
    }

    /// What may keep `node` from serving `sender`, if its state is hidden.
    pub(crate) fn likely_reason(&self, sender: NodeId, node: NodeId) -> Option<Reason> {
        let mut suspects = [node, sender].into_iter().chain(self.protection().server(&self.plan));
        suspects.find_map(|suspect| {
            let recovery = self.liveness.recovery.node(suspect);
            if recovery.is_stalled_for_space() {
                Some(Reason::NoSpace)
            } else if has_read_corruption(&self.view(), suspect) {
                Some(Reason::Damaged)
            } else if suspect == node && recovery.failed_call_in == Some(self.life(node)) {
                Some(Reason::DiskError)
            } else {
                has_timestamps_ahead(&self.view(), suspect, &self.plan, self.now()).then_some(Reason::Clock)
            }
        })
    }
}
