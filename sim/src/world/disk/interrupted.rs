//! Operations that a crash interrupts.
//!
//! Linux copies a write into the page cache one page at a time, so an interrupted write leaves a prefix that ends at a page
//! boundary of the file. In a plan without that rule, any subset of a write's sectors takes effect, or any prefix of an append.
//! Other operations are atomic.

use super::{Choice, Choose, Disk, Request, SECTOR_BYTES};
use groundhog_engine::host::disk::DiskRequest;

const SECTOR: u64 = SECTOR_BYTES as u64;
const PAGE: u64 = 4_096;

impl Disk {
    /// Applies the parts of an interrupted operation that `choose` selects.
    pub fn apply_partly(&mut self, request: &DiskRequest, choose: Choose<'_>) {
        self.interrupt(&Request::Basic(request.clone()), choose);
    }

    /// The choices that [`Disk::apply_partly`] would ask for, in order. Empty if the operation changes nothing.
    pub fn partly_choices(&self, request: &DiskRequest) -> Vec<Choice> {
        self.interruption_choices(&Request::Basic(request.clone()))
    }

    pub(crate) fn interrupt(&mut self, request: &Request, choose: Choose<'_>) {
        let choices = self.interruption_choices(request);
        let Some((file, bytes)) = request.payload() else {
            if choices.into_iter().any(choose) {
                let _ = self.execute(request, None);
            } else {
                self.operation += 1;
            }
            return;
        };
        self.operation += 1;
        let Ok(inode) = self.writable(file) else { return };
        if self.page_prefixes {
            let offset = offset_of(request).unwrap_or(self.content(inode).visible.len() as u64);
            let pages = choices.into_iter().take_while(|choice| choose(*choice)).count() as u64;
            let length = (pages * PAGE).saturating_sub(offset % PAGE).min(bytes.len() as u64);
            let _ = self.write_inode(inode, offset, &bytes.slice(..length as usize), None);
            return;
        }
        let Some(offset) = offset_of(request) else {
            let sectors = choices.into_iter().take_while(|choice| choose(*choice)).count();
            let prefix = bytes.slice(..bytes.len().min(sectors * SECTOR_BYTES));
            let _ = self.write_inode(inode, self.content(inode).visible.len() as u64, &prefix, None);
            return;
        };
        let mut rest = bytes.clone();
        let mut at = offset;
        for choice in choices {
            let part = rest.split_to(rest.len().min((SECTOR - at % SECTOR) as usize));
            if choose(choice) {
                let _ = self.write_inode(inode, at, &part, None);
            }
            at = at.saturating_add(part.len() as u64);
        }
    }

    pub(crate) fn interruption_choices(&self, request: &Request) -> Vec<Choice> {
        let operation = self.operation + 1;
        let Some((file, bytes)) = request.payload() else {
            return if request.changes_the_disk() { vec![Choice::Effect { operation }] } else { Vec::new() };
        };
        let Ok(inode) = self.writable(file) else { return Vec::new() };
        let inode = self.inodes[inode].number;
        // The choices of an append must not depend on other appends in flight, so they assume an offset. By pages, it is
        // the one that spans the most.
        let (unit, append_offset) = if self.page_prefixes { (PAGE, PAGE - 1) } else { (SECTOR, 0) };
        let offset = offset_of(request).unwrap_or(append_offset);
        let end = offset.saturating_add(bytes.len() as u64);
        let units = if bytes.is_empty() { 0..0 } else { offset / unit..end.div_ceil(unit) };
        units
            .map(|index| Choice::Sector {
                inode,
                operation,
                sector: u32::try_from(index * (unit / SECTOR)).unwrap_or(u32::MAX),
            })
            .collect()
    }
}

const fn offset_of(request: &Request) -> Option<u64> {
    match request {
        Request::Basic(DiskRequest::Write { offset, .. }) => Some(*offset),
        _ => None,
    }
}
