//! Operations that a crash interrupts.
//!
//! Linux copies a write into the page cache one page at a time, so an interrupted write leaves a prefix that
//! ends at a page boundary of the file. Older plans lack that crash rule (`page_prefixes`). In them, any
//! subset of a write's sectors takes effect, or any prefix of an append. Other operations are atomic.
//!
//! Each page, sector or atomic operation is one [`Choice`], which the caller decides. Errors are ignored,
//! because the crashed process never sees the result.

use super::{Choice, Choose, Disk, InodeId, OpFault, Request, SECTOR_BYTES};
use bytes::Bytes;
use groundhog_engine::host::disk::DiskRequest;

/// The sector size in bytes, with the type of a file offset.
const SECTOR: u64 = SECTOR_BYTES as u64;
/// The page size in bytes.
const PAGE: u64 = 4_096;

const NO_FAULT: Option<&OpFault> = None;

impl Disk {
    /// Applies the parts of an interrupted operation that `choose` selects.
    #[cfg(test)]
    pub(crate) fn apply_partly(&mut self, request: &DiskRequest, choose: Choose<'_>) {
        self.interrupt(&Request::Basic(request.clone()), choose);
    }

    /// Like [`Disk::apply_partly`], for any kind of request. Each choice contains its operation's number.
    /// The operation therefore uses up a number even if it has no effect, so that the next one has different
    /// choices.
    pub(crate) fn interrupt(&mut self, request: &Request, choose: Choose<'_>) {
        let choices = self.interruption_choices(request);
        let Some((file, bytes)) = request.payload() else {
            return self.interrupt_atomic(request, choices, choose);
        };
        self.latest_operation += 1;
        let Ok(inode) = self.writable_inode(file) else { return };
        let explicit_offset = write_offset(request);
        let offset = explicit_offset.unwrap_or(self.content(inode).visible.len() as u64);
        if !self.legacy.torn_pages {
            // The write may start within its first page.
            let page_count = count_leading_chosen(choices, choose);
            let prefix_length = (page_count * PAGE).saturating_sub(offset % PAGE);
            self.write_prefix(inode, offset, bytes, prefix_length);
        } else if explicit_offset.is_some() {
            self.write_chosen_sectors(inode, offset, bytes, choices, choose);
        } else {
            let sector_count = count_leading_chosen(choices, choose);
            self.write_prefix(inode, offset, bytes, sector_count * SECTOR);
        }
    }

    /// Interrupts an operation that writes no data. It has at most one choice: whether it takes effect.
    fn interrupt_atomic(&mut self, request: &Request, choices: Vec<Choice>, choose: Choose<'_>) {
        let takes_effect = choices.into_iter().any(choose);
        if takes_effect {
            // `execute` advances `latest_operation` itself.
            let _ = self.execute(request, NO_FAULT);
        } else {
            self.latest_operation += 1;
        }
    }

    /// Writes at most the first `max_length` of `bytes`.
    fn write_prefix(&mut self, inode: InodeId, offset: u64, bytes: &Bytes, max_length: u64) {
        let length = max_length.min(bytes.len() as u64) as usize;
        let _ = self.write_inode(inode, offset, &bytes.slice(..length), NO_FAULT);
    }

    /// Writes the sectors that `choose` selects. `choices` has one choice for each sector of the write.
    fn write_chosen_sectors(
        &mut self,
        inode: InodeId,
        mut offset: u64,
        bytes: &Bytes,
        choices: Vec<Choice>,
        choose: Choose<'_>,
    ) {
        let mut remaining = bytes.clone();
        for choice in choices {
            let bytes_to_sector_end = (SECTOR - offset % SECTOR) as usize;
            let chunk = remaining.split_to(remaining.len().min(bytes_to_sector_end));
            if choose(choice) {
                let _ = self.write_inode(inode, offset, &chunk, NO_FAULT);
            }
            offset = offset.saturating_add(chunk.len() as u64);
        }
    }

    /// The choices that a crash makes if it interrupts `request`.
    pub(crate) fn interruption_choices(&self, request: &Request) -> Vec<Choice> {
        let operation = self.latest_operation + 1;
        let Some((file, bytes)) = request.payload() else {
            return if request.changes_the_disk() { vec![Choice::Effect { operation }] } else { Vec::new() };
        };
        let Ok(inode) = self.writable_inode(file) else { return Vec::new() };
        let inode_number = self.inodes[inode].number;
        let unit_bytes = if self.legacy.torn_pages { SECTOR } else { PAGE };
        // The real offset of an append depends on which other appends in flight take effect. Its choices must
        // not, so they assume a fixed offset. With pages, that is the one at which it spans the most pages.
        let assumed_append_offset = if self.legacy.torn_pages { 0 } else { PAGE - 1 };
        let offset = write_offset(request).unwrap_or(assumed_append_offset);
        let end = offset.saturating_add(bytes.len() as u64);
        let units = if bytes.is_empty() { 0..0 } else { offset / unit_bytes..end.div_ceil(unit_bytes) };
        // A page is identified by its first sector.
        let sectors_per_unit = unit_bytes / SECTOR;
        units
            .map(|index| Choice::Sector {
                inode: inode_number,
                operation,
                sector: u32::try_from(index * sectors_per_unit).unwrap_or(u32::MAX),
            })
            .collect()
    }
}

/// The number of choices that `choose` accepts before it first refuses one.
fn count_leading_chosen(choices: Vec<Choice>, choose: Choose<'_>) -> u64 {
    choices.into_iter().take_while(|choice| choose(*choice)).count() as u64
}

/// The explicit offset of a write. `None` for an append or any other request.
const fn write_offset(request: &Request) -> Option<u64> {
    match request {
        Request::Basic(DiskRequest::Write { offset, .. }) => Some(*offset),
        _ => None,
    }
}
