//! Changes of single files as an operator makes them. Each is durable at once. Errors are ignored, because the file
//! may not exist.

use super::Disk;
use bytes::Bytes;
use groundhog_engine::host::disk::{DiskAnswer, DiskPath, DiskRequest};

impl Disk {
    pub fn remove_durably(&mut self, path: &DiskPath) {
        _ = self.apply(&DiskRequest::Remove { path: path.clone() }, None);
        self.flush_parent(path);
    }

    pub fn write_durably(&mut self, path: &DiskPath, bytes: Bytes) {
        let created = self.apply(&DiskRequest::Create { path: path.clone() }, None);
        let Ok(DiskAnswer::File(file)) = created else { return };
        _ = self.apply(&DiskRequest::Write { file, offset: 0, bytes }, None);
        _ = self.apply(&DiskRequest::Flush { file }, None);
        self.close(file);
        self.flush_parent(path);
    }

    /// Shortens a file to `max_bytes`, and by at least one byte. Does nothing if it is missing or empty.
    pub fn truncate_durably(&mut self, path: &DiskPath, max_bytes: usize) {
        if let Some(content) = self.visible(path)
            && !content.is_empty()
        {
            let length = max_bytes.min(content.len() - 1);
            self.write_durably(path, content.slice(..length));
        }
    }

    fn flush_parent(&mut self, file: &DiskPath) {
        let path = file.parent().expect("a file is in a directory");
        _ = self.apply(&DiskRequest::FlushDirectory { path }, None);
    }
}
