//! Operations that a crash interrupts.
//!
//! Any subset of a write's sectors takes effect, or any prefix of an append. Other operations are atomic.

use super::{Choice, Choose, Disk, Request, SECTOR_BYTES};
use groundhog_engine::host::disk::DiskRequest;

const SECTOR: u64 = SECTOR_BYTES as u64;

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
        let Some(offset) = offset_of(request) else {
            let sectors = choices.into_iter().take_while(|choice| choose(*choice)).count();
            let prefix = bytes.slice(..bytes.len().min(sectors * SECTOR_BYTES));
            let _ = self.write_inode(inode, self.content(inode).now.len() as u64, &prefix, None);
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
        // An append counts from its own start, so that its choices do not depend on other appends in flight.
        let offset = offset_of(request).unwrap_or(0);
        let end = offset.saturating_add(bytes.len() as u64);
        let sectors = if bytes.is_empty() { 0..0 } else { offset / SECTOR..end.div_ceil(SECTOR) };
        sectors
            .map(|sector| Choice::Sector {
                inode,
                operation,
                sector: u32::try_from(sector).unwrap_or(u32::MAX),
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
