//! Checks `guard/journal`: a journal holds what a plain map of the acknowledged changes holds, and is the only
//! store of its directory.
//!
//! `guard/verdict` checks the values that a batch writes, and that a guard restores what its journal holds.
//! This checks that nothing else changes, through any commit, compaction or crash.

use super::journal_layout;
use crate::guard::Config;
use crate::guard::opening::{RollbackRefused, RolledBackBesideJournal};
use groundhog_core::invariants::{EffectCause, FileId, InvariantKind, RecordImage, View};
use groundhog_core::ledger::effects::JournalFile;
use groundhog_core::ledger::effects::journal_reader::JournalReader;
use groundhog_core::plan::DiskOperation;
use groundhog_core::program::prelude::*;
use groundhog_core::world::DATA_DIRECTORY;
use groundhog_core::world::liveness::stored_state_subject;
use groundhog_engine::RecordName;
use groundhog_engine::host::disk::{DiskErrorKind, DiskPath};
use groundhog_engine::host::observe::commit::CommitEvent;
use groundhog_engine::store::name::{JOURNAL, JOURNAL_FENCE, JOURNAL_MARKER, record_name};
use std::any::Any;

const MARKER_KEY: &str = "groundhog:journal";
const FENCE_KEY: &str = "groundhog:journal-import";

/// What is wrong, as a phrase that follows the node's name.
type Mistake = String;

/// `Absent` stands for an acknowledged value that could not be read from the journal yet.
type Records = SortedMap<RecordName, RecordImage>;

/// What a node's journal must hold.
#[derive(Default)]
struct Acknowledged {
    records: Records,
    /// The records of batches that are in flight or have failed. A crash can leave either version.
    in_doubt: SortedSet<RecordName>,
    /// The latest batch: each record with the length of its value, or `None` if it is removed.
    batch: Vec<(RecordName, Option<u32>)>,
    /// If the open found damage, when its quarantine ends on the node's monotonic clock.
    quarantine_end_ns: Option<u64>,
    /// Whether the latest batch began after that time.
    has_served_quarantine: bool,
    epoch: Option<u64>,
    /// The boot that has last written the journal.
    life: Option<Life>,
    /// Has read the journal at its latest check, if that passed.
    reader: JournalReader,
    /// The latest boot that has found the disk full.
    lacked_space_in: Option<Life>,
    /// Whether a full disk has left the writes of the open to the first batch.
    is_open_unfinished: bool,
}

/// How a record differs from its expected version, if it does.
fn difference(
    name: RecordName,
    actual: Option<&RecordImage>,
    expected: Option<&RecordImage>,
) -> Option<Mistake> {
    let change = match (actual, expected) {
        _ if actual == expected => return None,
        (Some(RecordImage::Whole { .. }), Some(RecordImage::Absent)) => return None,
        (None, _) => "lost the acknowledged",
        (_, None) => "kept the removed",
        _ => "has the wrong version of",
    };
    Some(format!("{change} record {}", name.short()))
}

/// Whether the marker or fence with this storage key survives any crash, and keeps earlier releases out.
fn is_durable(view: &dyn View, node: NodeId, storage_key: &str) -> bool {
    let mut generations = Vec::new();
    view.surviving_generations(node, record_name(storage_key), &mut generations);
    generations == [Some(u64::MAX)]
}

/// The causes of the unavoidable effects on these files of the store and on its directory.
fn damage(view: &dyn View, node: NodeId, names: &[&str], since: Life) -> Vec<EffectCause> {
    let mut effects = view.effects_on(node, FileId::Store, since);
    for name in names {
        effects.extend(view.effects_on(node, FileId::Path(&DiskPath::new(DATA_DIRECTORY).join(name)), since));
    }
    effects.iter().map(|effect| effect.cause).filter(|cause| cause.is_unavoidable()).collect()
}

impl Acknowledged {
    /// Compares what an open has read with the map, and then continues from what it has read.
    fn recover(&mut self, view: &dyn View, node: NodeId, quarantine_end_ns: u64) -> Result<(), Mistake> {
        let loaded = view.loaded_records(node).into_iter().map(|record| match record.image {
            RecordImage::Whole { value, .. } if !record.is_misfiled => {
                (record.name, RecordImage::Whole { generation: 0, value })
            }
            _ => (record.name, RecordImage::Torn),
        });
        let expected = std::mem::replace(&mut self.records, loaded.collect());
        let in_doubt = &self.in_doubt;
        let is_incomplete = view.has_loaded_incomplete_journal(node);
        let was_incomplete = self.quarantine_end_ns.is_some();
        self.quarantine_end_ns = is_incomplete.then_some(quarantine_end_ns);
        self.has_served_quarantine = false;
        self.batch.clear();
        self.reader = JournalReader::default();
        let mut names = self.records.keys().chain(expected.keys()).filter(|name| !in_doubt.contains(*name));
        match names.find_map(|name| difference(*name, self.records.get(name), expected.get(name))) {
            // The first journal takes its records from the files.
            _ if self.life.is_none() => Ok(()),
            Some(mistake) => Err(format!("{mistake} after a restart")),
            None if is_incomplete && !was_incomplete => Err("left a journal that looks damaged".to_owned()),
            None => Ok(()),
        }
    }

    /// Adds the latest batch to the map, and compares the journal on the disk with the result.
    fn check_disk(&mut self, view: &dyn View, node: NodeId, spare_bytes: u32) -> Result<(), Mistake> {
        let file = view.visible_journal(node).unwrap_or_default();
        let mut reader = std::mem::take(&mut self.reader);
        let (image, appended) = reader.read(&file);
        let batch = std::mem::take(&mut self.batch);
        for &(name, length) in &batch {
            match (length, image.entry(name)) {
                (None, _) => self.records.remove(&name),
                (Some(_), value @ RecordImage::Whole { .. }) => self.records.insert(name, value),
                (Some(_), _) => self.records.insert(name, RecordImage::Absent),
            };
        }
        self.in_doubt.clear();
        if self.has_served_quarantine {
            self.quarantine_end_ns = None;
        }
        let describe = |defect| format!("wrote a journal {defect}");
        let mut names = Vec::from_iter(batch.iter().map(|(name, _)| *name));
        if let Some(appended) = appended {
            journal_layout::check_appended(&file, appended.first_block).map_err(describe)?;
            names.extend(appended.names);
        } else {
            let has_lacked_space = self.lacked_space_in == self.life;
            self.epoch = Some(
                journal_layout::check(&file, spare_bytes, self.epoch.take(), has_lacked_space)
                    .map_err(describe)?,
            );
            names.extend(image.names().chain(self.records.keys().copied()));
        }
        for name in names {
            let stored = Some(image.entry(name)).filter(|entry| *entry != RecordImage::Absent);
            if let Some(mistake) = difference(name, stored.as_ref(), self.records.get(&name)) {
                return Err(format!("{mistake} in its journal"));
            }
            if let Some(stored) = stored {
                self.records.insert(name, stored);
            }
        }
        if image.is_incomplete() != self.quarantine_end_ns.is_some() {
            return Err("stored the wrong state of the quarantine in its journal".to_owned());
        }
        if view.may_change_journal(node) {
            return Err(
                "relied on its journal before both the file and its directory were flushed".to_owned()
            );
        }
        self.reader = reader;
        Ok(())
    }
}

/// Keeps the map of each node.
#[derive(Default)]
pub(super) struct Journals {
    config: Config,
    /// False for a plan that keeps the open of 0.1.4.
    has_fence: bool,
    nodes: SortedMap<NodeId, Acknowledged>,
}

impl Journals {
    /// Counts a case. A mistake is excused if an unavoidable fault has changed one of the `files` since the
    /// boot `since`. A failed read changes nothing.
    fn judge(node: NodeId, result: Result<(), Mistake>, files: &[&str], since: Life, found: &mut Found<'_>) {
        let Err(mistake) = result else { return found.checked() };
        let is_excused =
            damage(found.view, node, files, since).iter().any(|cause| *cause != EffectCause::ReadError);
        if found.checked_if(!is_excused) {
            found.violation_about(stored_state_subject(found.view, node), mistake);
        }
    }

    fn check_directory(&self, view: &dyn View, node: NodeId) -> Result<(), Mistake> {
        if self.has_fence && !is_durable(view, node, MARKER_KEY) {
            return Err("opened its journal although a power failure could lose the marker".to_owned());
        }
        let has_leftovers = view.visible_records(node) != [(record_name(MARKER_KEY), false)]
            || !view.visible_orphan_markers(node).is_empty()
            || !view.visible_temporaries(node).is_empty();
        if has_leftovers { Err("kept obsolete files beside its journal".to_owned()) } else { Ok(()) }
    }

    fn on_commit_event(&mut self, node: NodeId, life: Life, event: CommitEvent<'_>, found: &mut Found<'_>) {
        let view = found.view;
        let limits = self.config.limits;
        let now_ns = view.monotonic_clock(node, found.at).map_or(0, |now| now.0);
        let map = self.nodes.entry(node).or_default();
        let finishes_open = match event {
            CommitEvent::Opened { .. } => {
                map.is_open_unfinished = map.lacked_space_in == Some(life);
                !map.is_open_unfinished
            }
            CommitEvent::BatchDurable { .. } => std::mem::take(&mut map.is_open_unfinished),
            _ => false,
        };
        if finishes_open {
            let result = self.check_directory(view, node);
            // A file that a fault adds or restores during the open is not in its listing.
            let was_tampered_with =
                view.effects(node, life).iter().any(|it| it.cause == EffectCause::Operator);
            if !was_tampered_with {
                Self::judge(node, result, &[JOURNAL_MARKER], life, found);
            }
        }
        let map = self.nodes.entry(node).or_default();
        match event {
            CommitEvent::Opened { .. } => {
                let result = map.recover(view, node, now_ns + limits.quarantine_ns());
                let since = map.life.unwrap_or(life);
                // Without the marker, files count again.
                Self::judge(node, result, &[JOURNAL, JOURNAL_MARKER], since, found);
                if finishes_open {
                    map.life = Some(life);
                    let result = map.check_disk(view, node, limits.journal_spare_bytes);
                    Self::judge(node, result, &[JOURNAL], since, found);
                }
            }
            CommitEvent::BatchClosed { records, .. } => {
                map.batch = records.to_vec();
                map.in_doubt.extend(records.iter().map(|(name, _)| *name));
                map.has_served_quarantine = map.quarantine_end_ns.is_some_and(|end_ns| now_ns >= end_ns);
            }
            CommitEvent::BatchDurable { .. } => {
                let since = map.life.replace(life).unwrap_or(life);
                let earlier_epoch = map.epoch;
                let result = map.check_disk(view, node, limits.journal_spare_bytes);
                let has_most_room =
                    |file: JournalFile| journal_layout::has_most_room(&file, limits.journal_spare_bytes);
                if map.epoch != earlier_epoch && view.visible_journal(node).is_some_and(has_most_room) {
                    found.reached(super::coverage::ROOM_GROWTH);
                }
                Self::judge(node, result, &[JOURNAL], since, found);
            }
            _ => {}
        }
    }

    /// Checks that no crash can leave a journal in a directory that an earlier release opens.
    fn check_fence(node: NodeId, found: &mut Found<'_>) {
        let view = found.view;
        let is_closed = [MARKER_KEY, FENCE_KEY].iter().any(|key| is_durable(view, node, key));
        let result = if is_closed || view.visible_journal(node).is_none() {
            Ok(())
        } else {
            Err("has a journal in a directory that an earlier release could open as files".to_owned())
        };
        Self::judge(node, result, &[JOURNAL_MARKER, JOURNAL_FENCE], Life(0), found);
    }
}

impl Judge for Journals {
    const ID: &'static str = "guard/journal";
    const EVENT_KINDS: EventMask = event_kinds![Commit, DiskAnswered];
    const STATES: &'static str = "After each commit and each restart, a journal durably holds exactly the acknowledged records, in \
        the documented format. Its marker is durable once it is open, and no earlier release can open its directory as files. On \
        a full disk, the writes of an open may wait for the first commit.";
    const ABOUT: About = About { id: Self::ID, kind: InvariantKind::Mechanism, states: Self::STATES };
    const COUNTS_CASES: bool = true;

    fn begin(&mut self, plan: &Plan) {
        self.config = plan.config.read_validated();
        self.has_fence = !plan.crashes.legacy.unfenced_journal;
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        if let Event::DiskAnswered { node, life, error: Some(DiskErrorKind::NoSpace), .. } = *event {
            self.nodes.entry(node).or_default().lacked_space_in = Some(life);
        }
        match *event {
            Event::Commit { node, life, event } if self.config.has_journal(node, life) => {
                self.on_commit_event(node, life, event, found);
            }
            Event::DiskAnswered {
                node,
                life,
                operation: DiskOperation::Rename | DiskOperation::Remove,
                ..
            } if self.has_fence && self.config.has_journal(node, life) => {
                Self::check_fence(node, found);
            }
            _ => {}
        }
    }

    fn observation(&mut self, node: NodeId, value: &dyn Any, found: &mut Found<'_>) {
        if value.is::<RollbackRefused>() {
            found.checked();
            found.reached(super::coverage::ROLLBACK_REFUSED);
        }
        // An earlier release also ignores a marker that it cannot read.
        if value.is::<RolledBackBesideJournal>()
            && found
                .checked_if(damage(found.view, node, &[JOURNAL_MARKER, JOURNAL_FENCE], Life(0)).is_empty())
        {
            let mistake = "opened the files beside its journal after a rollback".to_owned();
            found.violation_about(stored_state_subject(found.view, node), mistake);
        }
    }
}
