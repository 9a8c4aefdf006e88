//! Checks `guard/commit-cost`: a guard shares its commits between messages and makes no needless flush.
//!
//! A message may wait for a processor before it is judged, but not for the disk. Each batch earns its node an
//! allowance of flushes when its write begins, and each flush uses up one.

use super::{coverage, journal_layout};
use crate::guard::Config;
use crate::guard::calls::Call;
use groundhog_core::invariants::InvariantKind;
use groundhog_core::plan::DiskOperation;
use groundhog_core::program::prelude::*;
use groundhog_engine::guard::events::GuardEvent;
use groundhog_engine::host::disk::DiskErrorKind;
use groundhog_engine::host::observe::commit::CommitEvent;

/// The operations that a node's batches allow and that it has not made yet.
#[derive(Default)]
struct Allowance {
    files: u64,
    directories: u64,
    /// Only the writes to a journal are limited.
    writes: u64,
    /// A lower bound on the blank blocks of a journal after the current batch. `None` if the batch may compact.
    blank_blocks: Option<u64>,
    /// Whether a batch has failed since the journal was last compacted.
    must_compact: bool,
    /// Whether a compaction has created a file, and has not tried to rename or remove it yet.
    has_temporary: bool,
    /// Whether a full disk has left the writes of the open to the next durable batch.
    is_open_unfinished: bool,
    /// The files that the current batch of a journal may create after its first.
    further_files: u64,
    /// Whether the current batch has found the disk full.
    has_lacked_space: bool,
    /// Whether the latest file did not fit and had extra room, so that the batch must try a smaller one.
    must_try_smaller: bool,
    /// Whether the latest file did not fit, and no directory flush has tried to free its space yet.
    must_free_space: bool,
    /// The number of files that the current batch writes.
    batch_files: u64,
    /// An upper bound on the files that failed batches have left.
    leftovers: u64,
}

impl Allowance {
    /// Allows a compaction to free a file that did not fit, and to try smaller ones.
    fn allow_for_full_disk(&mut self) {
        // The second precedes the shortening of the old file.
        self.directories = 2;
        self.must_free_space = self.has_temporary;
        if !std::mem::replace(&mut self.has_lacked_space, true) {
            self.further_files += SMALLER_JOURNALS;
        }
    }

    /// Renews the allowance for a file that follows another in the same batch of a journal.
    const fn start_file(&mut self) {
        if (self.writes == 0 || self.has_lacked_space) && self.further_files > 0 {
            self.further_files -= 1;
            self.writes = 1;
            self.files = 1;
            self.blank_blocks = None;
        }
    }

    /// What the batch that has just failed should have done first.
    fn take_omission(&mut self) -> Option<&'static str> {
        if std::mem::take(&mut self.must_try_smaller) {
            Some("failed a batch for lack of space, without trying a journal with the least room")
        } else if std::mem::take(&mut self.has_temporary) {
            Some("kept the file of a failed compaction")
        } else if std::mem::take(&mut self.must_free_space) {
            Some("did not flush the directory after it had removed a file that did not fit")
        } else {
            None
        }
    }
}

/// A journal that did not fit may be followed by one with the least room, two without room, and the former again.
/// Its room, of at most 4 GiB, is then quartered until it fits.
const SMALLER_JOURNALS: u64 = 4 + 11;

/// Shortening a journal writes it twice and truncates it, and flushes each of these.
const STEPS_OF_SHORTENING: u64 = 3;

/// With more files of failed batches than this, a batch first flushes their removal.
const MAX_LEFTOVERS: u64 = 64;

/// The length of a block of a journal, and the fewest blocks of a frame.
const BLOCK_BYTES: u64 = 512;
const MIN_FRAME_BLOCKS: u64 = 2;

/// Checks the delay before each verdict and the number of flushes per batch. Which records a batch writes is
/// checked by `guard/verdict`: one for each lease and each advanced peer, and none for a late message.
#[derive(Default)]
pub(super) struct CommitCost {
    config: Config,
    /// The allowance of each incarnation that has become ready.
    allowances: SortedMap<(NodeId, Life), Allowance>,
    /// The incarnations that found their disk full before they were ready.
    full_at_open: SortedSet<(NodeId, Life)>,
}

impl CommitCost {
    /// The fewest blank blocks that a compaction leaves.
    fn spare_blocks(&self) -> u64 {
        u64::from(self.config.limits.journal_spare_bytes) / BLOCK_BYTES
    }

    /// If `operation` is limited, deducts it from the node's allowance.
    fn check_operation(&mut self, node: NodeId, life: Life, operation: DiskOperation, found: &mut Found<'_>) {
        let spare_blocks = self.spare_blocks();
        let Some(allowance) = self.allowances.get_mut(&(node, life)) else { return };
        let has_journal = self.config.has_journal(node, life);
        let (remaining, excess_text) = match operation {
            // A compaction ends with a rename, and only that needs a flush of the directory.
            DiskOperation::Rename if has_journal => {
                allowance.directories = 1;
                allowance.must_compact = false;
                allowance.has_temporary = false;
                let spare_blocks = if allowance.has_lacked_space { 0 } else { spare_blocks };
                if allowance.blank_blocks.replace(spare_blocks).is_some() {
                    report(node, "compacted a journal that had room", found);
                }
                return;
            }
            DiskOperation::Remove if has_journal => {
                allowance.has_temporary = false;
                return;
            }
            DiskOperation::Read if has_journal && allowance.has_lacked_space => {
                allowance.writes = STEPS_OF_SHORTENING;
                allowance.files = STEPS_OF_SHORTENING;
                return;
            }
            // A compaction may write its file in parts.
            DiskOperation::Write if has_journal && allowance.has_temporary => {
                allowance.writes = 0;
                return;
            }
            DiskOperation::Write if has_journal => {
                (&mut allowance.writes, "wrote its journal more than once per batch")
            }
            DiskOperation::Flush if has_journal => {
                (&mut allowance.files, "flushed its journal more than once per batch")
            }
            DiskOperation::FlushDirectory if has_journal => {
                allowance.must_free_space = false;
                (&mut allowance.directories, "flushed a directory without having compacted its journal")
            }
            // What it takes to free space and to finish an open depends on the store, not on the batch.
            DiskOperation::Flush | DiskOperation::FlushDirectory
                if allowance.has_lacked_space || allowance.is_open_unfinished =>
            {
                return found.skipped();
            }
            DiskOperation::Flush => {
                (&mut allowance.files, "flushed more files than its batches have records")
            }
            DiskOperation::FlushDirectory => {
                (&mut allowance.directories, "flushed a directory more than once per batch")
            }
            _ => return,
        };
        found.checked();
        if *remaining == 0 {
            report(node, excess_text, found);
        }
        *remaining = remaining.saturating_sub(1);
    }

    /// Checks that processor time and pauses explain how long the message that was just judged has waited.
    fn check_verdict_delay(&self, node: NodeId, found: &mut Found<'_>) {
        let Some(call) = Call::current(found.view, node) else { return };
        // With serial flushes, messages are meant to wait for each other.
        if !found.checked_if(self.config.limits.serial_flush == 0) {
            return;
        }
        let held_ns = found.at.0.saturating_sub(call.processed_at.0);
        if held_ns > 0 && held_ns > found.view.clock_span(node, call.processed_at, found.at).paused_ns {
            let did = format!(
                "held {call} for {} after its processors had finished with it, instead of adding it to a batch",
                SimTime(held_ns)
            );
            found.violation_about(ViolationSubject::new(node, format!("the guard of {node}")), did);
        }
    }

    /// Follows a compaction whose file has not fitted on the disk.
    fn on_full_disk(&mut self, node: NodeId, life: Life, found: &mut Found<'_>) {
        let Some(allowance) = self.allowances.get_mut(&(node, life)).filter(|it| it.has_temporary) else {
            return;
        };
        allowance.allow_for_full_disk();
        let spare_bytes = self.config.limits.journal_spare_bytes;
        let file = found.view.visible_new_journal(node);
        allowance.must_try_smaller =
            file.is_some_and(|file| journal_layout::has_extra_room(&file, spare_bytes));
        if allowance.must_try_smaller {
            found.reached(coverage::NO_SPACE_FOR_EXTRA_ROOM);
        }
    }
}

fn report(node: NodeId, mistake: &str, found: &mut Found<'_>) {
    found.violation_about(ViolationSubject::new(node, format!("the store of {node}")), mistake.to_owned());
}

impl Judge for CommitCost {
    const ID: &'static str = "guard/commit-cost";
    const EVENT_KINDS: EventMask = event_kinds![Ready, Commit, DiskAnswered, Engine];
    const READS_OBSERVATIONS: bool = false;
    const STATES: &'static str = "A message is judged as soon as its signature is verified, so concurrent messages share a \
        batch. A batch flushes each of its records once and the directory once, or twice if failed batches have left more than \
        64 files. With a journal, it takes one write and one flush. A compaction may take more writes, and flushes the directory \
        too. A batch compacts after a failed one, and otherwise only for lack of room. A failed compaction removes its file. If the \
        disk was full, it also flushes the directory, and then tries smaller files, and may shorten the old one. A running guard \
        makes no other flush, except of the directory after a disk error, to free space on a full disk, to finish an open that \
        lacked space, and for a watermark that is not durable yet.";
    const ABOUT: About = About { id: Self::ID, kind: InvariantKind::Mechanism, states: Self::STATES };
    const COUNTS_CASES: bool = true;

    fn begin(&mut self, plan: &Plan) {
        self.config = plan.config.read_validated();
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        if let Event::DiskAnswered { node, life, error: Some(DiskErrorKind::NoSpace), .. } = *event {
            match self.allowances.get_mut(&(node, life)) {
                None => _ = self.full_at_open.insert((node, life)),
                Some(allowance) => allowance.has_lacked_space |= !self.config.has_journal(node, life),
            }
        }
        match *event {
            Event::DiskAnswered { node, life, error, .. }
                if found.view.watermarks(node).is_some_and(|watermarks| watermarks.is_latest_call) =>
            {
                found.checked();
                if error == Some(DiskErrorKind::NoSpace)
                    && self.config.has_journal(node, life)
                    && let Some(allowance) = self.allowances.get_mut(&(node, life))
                {
                    allowance.allow_for_full_disk();
                }
            }
            Event::Ready { node, life } => {
                let is_open_unfinished = self.full_at_open.remove(&(node, life));
                let blank_blocks = (!is_open_unfinished).then(|| self.spare_blocks());
                let allowance = Allowance { blank_blocks, is_open_unfinished, ..Allowance::default() };
                self.allowances.insert((node, life), allowance);
            }
            Event::Commit { node, life, event: CommitEvent::BatchFailed { .. } } => {
                if let Some(allowance) = self.allowances.get_mut(&(node, life)) {
                    allowance.blank_blocks = None;
                    allowance.leftovers += allowance.batch_files;
                    allowance.must_compact = self.config.has_journal(node, life);
                    if let Some(omission) = allowance.take_omission() {
                        report(node, omission, found);
                    }
                }
            }
            Event::Commit { node, life, event: CommitEvent::BatchDurable { .. } } => {
                let Some(allowance) = self.allowances.get_mut(&(node, life)) else { return };
                allowance.is_open_unfinished = false;
                if allowance.must_compact {
                    report(node, "appended to a journal in which a batch had failed", found);
                }
            }
            Event::Commit { node, life, event: CommitEvent::BatchClosed { records, .. } } => {
                let Some(allowance) = self.allowances.get_mut(&(node, life)) else { return };
                allowance.has_lacked_space = false;
                if self.config.has_journal(node, life) {
                    // A block holds at least one record.
                    let frame_blocks = MIN_FRAME_BLOCKS.max(records.len() as u64);
                    let blank_blocks =
                        allowance.blank_blocks.and_then(|blank| blank.checked_sub(frame_blocks));
                    *allowance = Allowance {
                        files: 1,
                        directories: 0,
                        writes: 1,
                        blank_blocks,
                        // The marker follows the first journal.
                        further_files: allowance.is_open_unfinished.into(),
                        ..*allowance
                    };
                } else {
                    // A record without a length is removed, which needs no flush of a file.
                    let written = records.iter().filter(|(_, length)| length.is_some());
                    allowance.batch_files = written.count() as u64;
                    allowance.files += allowance.batch_files;
                    allowance.directories += if allowance.leftovers > MAX_LEFTOVERS { 2 } else { 1 };
                }
            }
            Event::DiskAnswered { node, life, operation: DiskOperation::Create, error, .. } => {
                if let Some(allowance) = self.allowances.get_mut(&(node, life)) {
                    allowance.has_temporary = error.is_none() && self.config.has_journal(node, life);
                    allowance.must_try_smaller = false;
                    allowance.start_file();
                    if error == Some(DiskErrorKind::NoSpace) && self.config.has_journal(node, life) {
                        allowance.allow_for_full_disk();
                    }
                }
            }
            Event::DiskAnswered { node, life, operation, error, .. } => {
                self.check_operation(node, life, operation, found);
                let is_of_file = matches!(operation, DiskOperation::Write | DiskOperation::Flush);
                if is_of_file && error == Some(DiskErrorKind::NoSpace) {
                    self.on_full_disk(node, life, found);
                }
                // A batch that fails may flush the directory when it cleans up.
                if error.is_some_and(|kind| kind != DiskErrorKind::NotFound)
                    && let Some(allowance) = self.allowances.get_mut(&(node, life))
                {
                    allowance.directories = allowance.directories.max(1);
                }
            }
            _ => {
                if let Some((node, GuardEvent::Judged { .. })) = event.reported() {
                    self.check_verdict_delay(node, found);
                }
            }
        }
    }
}
