//! Keeps the latest decoded journal of a node, because invariants ask for its records one at a time.

use crate::ledger::effects::JournalImage;
use bytes::Bytes;
use std::cell::RefCell;
use std::sync::Arc;

#[derive(Debug, Default)]
pub(in crate::world) struct JournalCache(RefCell<Option<(Bytes, Arc<JournalImage>)>>);

impl JournalCache {
    pub fn decode(&self, file: Bytes) -> Arc<JournalImage> {
        let image = match self.0.take() {
            // Comparing the addresses first saves reading a file whose buffer is shared.
            Some((cached, image)) if std::ptr::eq(&*cached, &*file) || cached == file => image,
            _ => Arc::new(JournalImage::decode(&file)),
        };
        self.0.replace(Some((file, Arc::clone(&image))));
        image
    }
}
