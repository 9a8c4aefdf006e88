//! Copies a node's disk at a given time of a run, without changing any event.

use super::World;
use super::disk::Disk;
use crate::units::{NodeId, SimTime};
use groundhog_engine::host::disk::DiskPath;

/// A node's disk at one time.
#[derive(Debug)]
#[non_exhaustive]
pub struct DiskCopy {
    /// The disk.
    pub disk: Disk,
    /// The directory of the protection's store.
    pub store_root: DiskPath,
    /// If the run ended before the requested time, when it did. The copy is then of that moment.
    pub ended_at: Option<SimTime>,
}

pub(super) struct DiskCopier {
    node: NodeId,
    before: SimTime,
    copy: Option<Disk>,
    ended_at: Option<SimTime>,
}

impl World {
    pub(crate) fn request_disk_copy(&mut self, node: NodeId, before: SimTime) {
        self.disk_copier = Some(Box::new(DiskCopier { node, before, copy: None, ended_at: None }));
    }

    /// Call this when time has advanced, and nothing has happened at the new time yet.
    #[inline]
    pub(super) fn copy_disk_if_due(&mut self) {
        if let Some(copier) = &mut self.disk_copier
            && self.timeline.now() >= copier.before
        {
            copier.copy.get_or_insert_with(|| self.disks[copier.node.index()].clone());
        }
    }

    /// Copies the disk now, if the run has not reached the requested time.
    pub(super) fn copy_disk_at_end(&mut self) {
        if let Some(copier) = self.disk_copier.as_mut().filter(|copier| copier.copy.is_none()) {
            copier.copy = Some(self.disks[copier.node.index()].clone());
            copier.ended_at = Some(self.timeline.now());
        }
    }

    pub(crate) fn take_disk_copy(&mut self) -> Option<DiskCopy> {
        self.copy_disk_at_end();
        let DiskCopier { copy, ended_at, .. } = *self.disk_copier.take()?;
        Some(DiskCopy { disk: copy?, store_root: self.store_root.clone(), ended_at })
    }
}
