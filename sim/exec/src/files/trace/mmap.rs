//! The handlers of the [`Recorder`] for `mmap` and `mremap`.
//!
//! A mapping changes no file by itself. It is recorded in the address space of the calling thread, so that a
//! later msync can be traced back to a range of a file.

use super::Recorder;
use super::memory::{Region, pages};
use super::parse::Call;
use super::tasks::{Access, Task};
use groundhog_core::world::run_state::lock;

impl Recorder {
    /// Records `mmap(address, length, protection, flags, descriptor, offset)`, which returned `address`.
    pub(super) fn mmap(&mut self, task: &Task, call: &Call<'_>, address: u64) -> Result<(), String> {
        let mut memory = lock(&task.memory);
        let length = call.argument(1).number()?;
        let descriptor = call.argument(4);
        let addresses = pages(address, length);
        let Some(file) = self.opened_path(task, descriptor).and_then(|path| self.directory.id(&path)) else {
            // Only mappings of files on the node's disk are tracked, but any mapping replaces older ones.
            memory.replace(&addresses, None);
            return Ok(());
        };
        let is_shared = !call.has_flag("MAP_PRIVATE");
        let is_writable = task.file(descriptor.number()?).is_none_or(|opened| opened.access == Access::Write);
        let offset = call.argument(5).number()?;
        if is_shared && call.has_flag("PROT_WRITE") {
            // Writes through the mapping make no system call, so watch the file for changes.
            self.mappings.add(file);
        }
        let region =
            Region { addresses: addresses.clone(), file, offset, can_flush: is_shared && is_writable };
        memory.replace(&addresses, Some(region));
        Ok(())
    }

    /// Records `mremap(old_address, old_length, new_length, ...)`, which returned `new_address`.
    pub(super) fn mremap(task: &Task, call: &Call<'_>, new_address: u64) -> Result<(), String> {
        let mut memory = lock(&task.memory);
        let new_length = call.argument(2).number()?;
        let old_address = call.argument(0).number()?;
        let addresses = pages(new_address, new_length);
        // The new mapping has the file and the offset of the old one's first page.
        let old_first_page = memory.within(&pages(old_address, 1)).pop();
        let region = old_first_page.map(|old| Region { addresses: addresses.clone(), ..old });
        memory.replace(&addresses, region);
        Ok(())
    }
}
