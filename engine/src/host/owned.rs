//! A handle that closes itself, so that a cancelled future leaves no file open and no directory locked.

use super::Host;
use super::disk::{DiskError, DiskPath, FileHandle};
use bytes::Bytes;
use std::sync::atomic::{AtomicBool, Ordering};

#[derive(Debug)]
pub(crate) struct OwnedHandle {
    host: Host,
    pub(crate) handle: FileHandle,
    /// A machine may reuse the number of a closed handle, so it is closed only once.
    is_closed: AtomicBool,
}

impl OwnedHandle {
    pub(crate) fn close(&self) {
        if !self.is_closed.swap(true, Ordering::SeqCst) {
            self.host.close(self.handle);
        }
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.is_closed.load(Ordering::SeqCst)
    }
}

impl Drop for OwnedHandle {
    fn drop(&mut self) {
        self.close();
    }
}

impl Host {
    pub(crate) fn own(&self, handle: FileHandle) -> OwnedHandle {
        OwnedHandle { host: self.clone(), handle, is_closed: AtomicBool::new(false) }
    }

    pub(crate) async fn read_file(&self, path: &DiskPath) -> Result<Bytes, DiskError> {
        let file = self.own(self.open(path).await?);
        self.read(file.handle).await
    }
}
