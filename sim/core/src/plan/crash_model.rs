//! What a crash leaves on disk, what is replayed afterwards, and the triggers that delay a crash until its node
//! reaches some point.

use super::check::{ensure, ensure_in_range};
use super::stored_crashes::StoredCrashes;
use super::{Fault, FaultKind, Phase, Plan, PlanError, Table, When};
use crate::sorted::{SortedMap, SortedSet};
use crate::units::FaultId;
use groundhog_engine::host::observe::Step;
use serde::{Deserialize, Serialize};

pub(crate) const MAX_RECENT_REPLAYS: u32 = 1_000;

/// The rules for the crashes of a plan.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "StoredCrashes", into = "StoredCrashes")]
pub struct CrashModel {
    /// How many of the packets that a node accepted last are replayed to it when it restarts from a crash.
    pub recent_replays: u32,
    pub legacy: LegacyRules,
    /// The triggers of an edited file that name no crash which can wait.
    pub(super) stray_triggers: Vec<(FaultId, Trigger)>,
}

/// The rules of earlier releases, at whose disk operations the faults of an old plan were aimed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LegacyRules {
    /// A power failure decides each write independently, instead of picking one version of each sector and length.
    pub independent_writes: bool,
    /// An interrupted write leaves any subset of its sectors, instead of a prefix of whole pages.
    pub torn_pages: bool,
    /// On the `ordered` profile, an fsync commits name changes even if its file has not changed.
    pub every_fsync_commits: bool,
    /// A timed crash that finds its node down is dropped, instead of striking when the node is next ready.
    pub drops_crash_while_down: bool,
    /// A guard opens its journal without a fence and a new marker, as 0.1.4 does.
    pub unfenced_journal: bool,
    /// The operations on a store's note take no time and meet no fault.
    pub unsimulated_note: bool,
    /// A store recreates its empty directory, as 0.1.13 does.
    pub recreated_directory: bool,
}

/// Makes a timed crash wait, from its time until its `until_us`, for its node to reach a point.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Trigger {
    /// The point that it waits for.
    pub on: Point,
    /// The occurrence of that point at which the crash strikes, counted from 1.
    pub(crate) count: u32,
    /// An earlier crash. If set, this crash waits only while the node recovers from that one, and strikes at
    /// the end of the recovery at the latest.
    pub after: Option<FaultId>,
    /// Waiting crashes with the same number strike as soon as one of them does.
    pub(crate) group: Option<u32>,
}

/// What a [`Trigger`] counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum Point {
    /// Operations that change or flush the disk. The crash strikes before, during or after the operation, as
    /// the phase specifies.
    Operation(Phase),
    /// The same, but consecutive operations of one kind count once, so that many writes do not hide one
    /// rename.
    OperationKind(Phase),
    /// Steps of a commit or an open that the engine reports. If `table` is set, only the steps on records of
    /// that table count.
    Step { step: Step, table: Option<Table> },
    /// Polls of the node's tasks while it is ready.
    Poll,
}

impl Fault {
    const fn is_crash(&self) -> bool {
        matches!(self.kind, FaultKind::Crash { .. })
    }

    /// Whether this is a crash with a start time and a deadline.
    pub(crate) const fn can_have_trigger(&self) -> bool {
        self.is_crash() && matches!(self.at, When::Time { .. }) && self.until_us.is_some()
    }
}

impl Plan {
    pub(super) fn check_crashes(&self) -> Result<(), PlanError> {
        let location = format_args!("groundhog_crashes, recent_replays");
        ensure_in_range(location, self.crashes.recent_replays.into(), 0, MAX_RECENT_REPLAYS.into())?;
        let mut triggered_faults = SortedSet::new();
        for (fault, trigger) in self.all_triggers() {
            let location = format_args!("the trigger of fault {}", fault.0);
            ensure(trigger.count > 0, location, "`count` must be at least 1")?;
            ensure(trigger.after != Some(fault), location, "`after` must name another fault")?;
            ensure(triggered_faults.insert(fault), location, "a fault can have only one trigger")?;
        }
        Ok(())
    }

    /// The triggers of the crashes that can wait, and the stray ones.
    pub(super) fn all_triggers(&self) -> impl Iterator<Item = (FaultId, Trigger)> {
        let waiting = self.faults.iter().filter(|fault| fault.can_have_trigger());
        let triggers = waiting.filter_map(|fault| Some((fault.id, fault.trigger?)));
        triggers.chain(self.crashes.stray_triggers.iter().copied())
    }

    /// The plan as 0.1.13 can read it, if that differs.
    pub fn without_creation_marker(&self) -> Option<Self> {
        let mut plan = self.clone();
        plan.crashes.legacy.recreated_directory = true;
        (plan.crashes != self.crashes).then_some(plan)
    }

    /// The trigger for which a crash waits. Its `after` is cleared if the earlier crash that it names is no longer
    /// in the plan.
    #[doc(hidden)]
    pub fn trigger(&self, fault: &Fault) -> Option<Trigger> {
        let trigger = fault.trigger.filter(|_| fault.can_have_trigger())?;
        let is_crash = |id: &FaultId| self.faults.iter().any(|other| other.id == *id && other.is_crash());
        Some(Trigger { after: trigger.after.filter(is_crash), ..trigger })
    }

    /// Describes each trigger, or part of one, that a run ignores.
    pub fn ignored_triggers(&self) -> Vec<String> {
        let faults: SortedMap<FaultId, &Fault> = self.faults.iter().map(|fault| (fault.id, fault)).collect();
        let is_crash = |id| faults.get(&id).is_some_and(|fault| fault.is_crash());
        let describe = |(id, trigger): (FaultId, Trigger)| {
            let problem = match faults.get(&id) {
                None => "is ignored, because there is no such fault",
                Some(fault) if !fault.is_crash() => "is ignored, because the fault is not a crash",
                Some(crash) if crash.at.life().is_some() => {
                    "is ignored, because the crash's `at` is not a time"
                }
                Some(crash) if crash.until_us.is_none() => {
                    "is ignored, and the crash strikes at its `time_us`; give the crash an `until_us`, up to which it waits"
                }
                Some(_) if !trigger.after.is_none_or(is_crash) => "ignores its `after`, which names no crash",
                Some(_) => return None,
            };
            Some(format!("the trigger of fault {} {problem}", id.0))
        };
        self.all_triggers().filter_map(describe).collect()
    }

    /// Drops the triggers, and the parts of them, that a run ignores.
    #[doc(hidden)]
    pub fn drop_unused_triggers(&mut self) {
        self.crashes.stray_triggers.clear();
        let crashes =
            SortedSet::from_iter(self.faults.iter().filter(|fault| fault.is_crash()).map(|fault| fault.id));
        for fault in &mut self.faults {
            if !fault.can_have_trigger() {
                fault.trigger = None;
            }
            if let Some(trigger) = &mut fault.trigger {
                trigger.after = trigger.after.filter(|id| crashes.contains(id));
            }
        }
    }

    /// Numbers the faults from 0 in their current order.
    pub(crate) fn renumber_faults(&mut self) {
        self.drop_unused_triggers();
        let new_ids: SortedMap<FaultId, FaultId> =
            self.faults.iter().zip(0..).map(|(fault, index)| (fault.id, FaultId(index))).collect();
        for trace in &mut self.script {
            trace.faults = trace.faults.iter().filter_map(|old_id| new_ids.get(old_id).copied()).collect();
        }
        for (fault, index) in self.faults.iter_mut().zip(0..) {
            fault.id = FaultId(index);
            if let Some(trigger) = &mut fault.trigger {
                trigger.after = trigger.after.map(|old_id| new_ids[&old_id]);
            }
        }
    }
}
