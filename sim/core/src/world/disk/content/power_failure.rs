//! Computes what a power failure leaves of one file.
//!
//! A real power failure and the enumeration of its possible results both use `after_power_failure`, so they
//! cannot disagree.

use super::FileContent;
use crate::world::disk::change::{ContentChange, Part};
use crate::world::disk::choice::{Choice, Choose, PowerLossReport};
use crate::world::disk::stored_file::StoredFile;

/// The maximum number of pending sizes and sectors that [`FileContent::for_each_crash_image`] combines
/// exhaustively. Each one doubles the number of images.
const ENUMERATED_CHOICES_MAX: usize = 10;

impl FileContent {
    /// The file's medium after a power failure in which `choose` decides each pending size and sector.
    ///
    /// On the `ordered` profile, a rename of this file over another survives only together with the writes
    /// before it. `forced_up_to` is the operation number of such a surviving rename, or `NO_FORCED_WRITES`.
    /// Changes up to that operation always survive, unless their flush failed.
    pub fn after_power_failure(
        &self,
        forced_up_to: u64,
        choose: Choose<'_>,
        report: &mut PowerLossReport,
    ) -> StoredFile {
        let is_forced_by_rename =
            |change: &ContentChange| !change.flush_failed && change.operation <= forced_up_to;
        let mut survives = |change: &ContentChange, part: Part| {
            is_forced_by_rename(change) || choose(part.choice(self.inode_number, change.operation))
        };
        // On the `ordered` profile, data is written before the size, so everything up to the last surviving
        // size is intact.
        let size_survives = |change: &ContentChange| {
            !change.flush_failed && change.size_part().is_some_and(|size| survives(change, size))
        };
        let last_surviving_resize =
            if self.orders_data() { self.changes.iter().rposition(size_survives) } else { None };
        let mut stored = self.durable.clone();
        // If the plan sets `garbage_appends`, a lost append leaves random bytes in the blocks that it newly
        // allocated. After a lost truncation the file still has its old blocks, so those are not new.
        // `intact_bytes` is the length of that old content, which garbage must not overwrite.
        let mut intact_bytes = 0;
        for (index, change) in self.changes.iter().enumerate() {
            let is_forced_by_size =
                !change.flush_failed && last_surviving_resize.is_some_and(|last| index <= last);
            for part in &change.parts {
                if is_forced_by_size || survives(change, *part) {
                    report.kept += 1;
                    change.write_part(*part, &mut stored);
                } else {
                    report.lost += 1;
                    match (*part, self.garbage) {
                        (Part::Truncate(_), _) => intact_bytes = self.durable.size,
                        (Part::Sector(sector), Some(garbage)) => {
                            change.write_garbage(sector, intact_bytes, garbage, &mut stored)
                        }
                        _ => {}
                    }
                }
            }
        }
        stored
    }

    /// Replaces the file with the result of a power failure. Afterwards the page cache (`visible`) equals the
    /// medium, and no change or rename is pending.
    pub fn reset_to(&mut self, stored: StoredFile) {
        self.visible = stored.content();
        self.durable =
            StoredFile { blocks: self.visible.clone(), size: stored.size, bad_sectors: stored.bad_sectors };
        self.refresh_durable_record();
        self.changes = Vec::new();
        self.replacing_renames = Vec::new();
        self.may_diverge = false;
    }

    /// Appends each choice that a power failure now would make about this file. An interrupted write can
    /// extend the file once per sector, but those sizes belong to one operation and so are a single choice.
    pub fn append_choices(&self, choices: &mut Vec<Choice>) {
        let mut last_size = None;
        for change in &self.changes {
            for part in &change.parts {
                let choice = part.choice(self.inode_number, change.operation);
                if matches!(part, Part::Sector(_)) {
                    choices.push(choice);
                } else if last_size != Some(choice) {
                    last_size = Some(choice);
                    choices.push(choice);
                }
            }
        }
    }

    /// Calls `visit` with every state that a power failure now could leave, possibly with repeats, and
    /// returns whether the enumeration was complete.
    ///
    /// With more than [`ENUMERATED_CHOICES_MAX`] choices, it yields only the state after each whole change
    /// and omits the torn ones.
    pub fn for_each_crash_image(&self, forced_up_to: u64, visit: &mut dyn FnMut(&StoredFile)) -> bool {
        let mut choices = Vec::new();
        self.append_choices(&mut choices);
        let mut visit_outcome = |choose: Choose<'_>| {
            visit(&self.after_power_failure(forced_up_to, choose, &mut PowerLossReport::default()))
        };
        if choices.len() > ENUMERATED_CHOICES_MAX {
            // First nothing survives, then each longer prefix of the changes.
            visit_outcome(&mut |_| false);
            for change in &self.changes {
                visit_outcome(&mut |choice| operation_of(choice) <= change.operation);
            }
            return false;
        }
        // Bit `i` of the mask specifies whether `choices[i]` survives.
        for mask in 0_u32..1 << choices.len() {
            visit_outcome(&mut |choice| {
                let index = choices.iter().position(|other| *other == choice);
                let index = index.expect("only pending choices are decided");
                (mask >> index) & 1 == 1
            });
        }
        true
    }
}

/// The operation that made a pending size or sector.
fn operation_of(choice: Choice) -> u64 {
    match choice {
        Choice::Size { operation, .. } | Choice::Sector { operation, .. } => operation,
        Choice::Name { .. } | Choice::Effect { .. } => {
            unreachable!("a file has only size and sector choices")
        }
    }
}
