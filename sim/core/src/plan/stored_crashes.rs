//! The JSON of a plan's crashes. The field `groundhog_crashes` lists the triggers of all faults, and turns on each
//! rule that a release has added. A plan that lacks a rule therefore runs as it did before that rule existed.

use super::crash_model::{CrashModel, LegacyRules, Point, Trigger};
use super::{Plan, exact_seeds, is_default};
use crate::sorted::SortedMap;
use crate::units::FaultId;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

#[derive(Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct StoredCrashes {
    sector_versions: bool,
    page_prefixes: bool,
    fsync_needs_change: bool,
    waits_for_restart: bool,
    recent_replays: u32,
    journal_fence: bool,
    #[serde(skip_serializing_if = "is_default")]
    store_note: bool,
    #[serde(skip_serializing_if = "is_default")]
    creation_marker: bool,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    triggers: Vec<StoredTrigger>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct StoredTrigger {
    fault: FaultId,
    on: Point,
    count: u32,
    #[serde(default, skip_serializing_if = "is_default")]
    after: Option<FaultId>,
    #[serde(default, skip_serializing_if = "is_default")]
    group: Option<u32>,
}

impl From<StoredCrashes> for CrashModel {
    fn from(stored: StoredCrashes) -> Self {
        let legacy = LegacyRules {
            independent_writes: !stored.sector_versions,
            torn_pages: !stored.page_prefixes,
            every_fsync_commits: !stored.fsync_needs_change,
            drops_crash_while_down: !stored.waits_for_restart,
            unfenced_journal: !stored.journal_fence,
            unsimulated_note: !stored.store_note,
            recreated_directory: !stored.creation_marker,
        };
        let read =
            |StoredTrigger { fault, on, count, after, group }| (fault, Trigger { on, count, after, group });
        let stray_triggers = stored.triggers.into_iter().map(read).collect();
        Self { recent_replays: stored.recent_replays, legacy, stray_triggers }
    }
}

impl From<CrashModel> for StoredCrashes {
    fn from(CrashModel { recent_replays, legacy, stray_triggers }: CrashModel) -> Self {
        let write =
            |(fault, Trigger { on, count, after, group })| StoredTrigger { fault, on, count, after, group };
        Self {
            sector_versions: !legacy.independent_writes,
            page_prefixes: !legacy.torn_pages,
            fsync_needs_change: !legacy.every_fsync_commits,
            waits_for_restart: !legacy.drops_crash_while_down,
            recent_replays,
            journal_fence: !legacy.unfenced_journal,
            store_note: !legacy.unsimulated_note,
            creation_marker: !legacy.recreated_directory,
            triggers: stray_triggers.into_iter().map(write).collect(),
        }
    }
}

impl CrashModel {
    /// The rules of a plan without `groundhog_crashes`.
    pub fn oldest() -> Self {
        StoredCrashes::default().into()
    }

    pub(super) fn is_oldest(&self) -> bool {
        *self == Self::oldest()
    }
}

impl Serialize for Plan {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if self.faults.iter().all(|fault| fault.trigger.is_none()) {
            return Self::serialize(self, serializer);
        }
        let mut stored = self.clone();
        stored.crashes.stray_triggers = self.all_triggers().collect();
        Self::serialize(&stored, serializer)
    }
}

impl<'de> Deserialize<'de> for Plan {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut plan = Self::deserialize(deserializer)?;
        plan.own.change(exact_seeds::remove);
        let waiting = plan.faults.iter_mut().filter(|fault| fault.can_have_trigger());
        let mut free = SortedMap::from_iter(waiting.map(|fault| (fault.id, &mut fault.trigger)));
        plan.crashes.stray_triggers.retain(|(fault, trigger)| {
            let Some(field) = free.remove(fault) else { return true };
            *field = Some(*trigger);
            false
        });
        Ok(plan)
    }
}
