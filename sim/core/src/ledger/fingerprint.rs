//! The fingerprint of a run: SHA-256 over its events and their times.
//!
//! At regular intervals, the first 8 bytes of the hash so far are kept as a checkpoint. Each checkpoint
//! covers all earlier events, so the first one that differs between two runs locates their divergence.

use super::event::Event;
use crate::units::SimTime;
use sha2::{Digest, Sha256};

/// The number of events between two checkpoints.
pub const CHECKPOINT_EVENTS: u64 = 1_024;
/// The number of encoded bytes to buffer before hashing.
const BUFFER_BYTES: usize = 4_096;

/// The fingerprint of the events so far.
#[derive(Clone, Debug, Default)]
pub struct Fingerprint {
    hash: Sha256,
    /// Encoded events that are not hashed yet.
    buffer: Vec<u8>,
    /// Where the last event's encoding begins in the buffer.
    last_event_offset: usize,
    events: u64,
    checkpoints: Vec<[u8; 8]>,
}

impl Fingerprint {
    /// Adds an event to the hash.
    #[inline]
    pub fn record(&mut self, at: SimTime, event: &Event<'_>) {
        // Hashing empties the buffer. It comes first, so that `last_encoded` can still return this event.
        if self.buffer.len() >= BUFFER_BYTES {
            self.hash_buffer();
        }
        if self.events.is_multiple_of(CHECKPOINT_EVENTS) && self.events > 0 {
            self.add_checkpoint();
        }
        self.last_event_offset = self.buffer.len();
        event.encode(at, &mut self.buffer);
        self.events += 1;
    }

    /// Counts an event without hashing it, for a run that does not compute its fingerprint.
    pub fn skip(&mut self) {
        self.events += 1;
    }

    /// The encoding of the last event; empty before the first.
    pub(crate) fn last_encoded(&self) -> &[u8] {
        &self.buffer[self.last_event_offset..]
    }

    /// The number of events so far.
    pub const fn events(&self) -> u64 {
        self.events
    }

    /// The fingerprint and all checkpoints; the last one covers every event.
    #[must_use]
    pub fn finish(mut self) -> ([u8; 32], Vec<[u8; 8]>) {
        if self.events > 0 {
            self.add_checkpoint();
        }
        (self.hash.finalize().into(), self.checkpoints)
    }

    fn hash_buffer(&mut self) {
        self.hash.update(&self.buffer);
        self.buffer.clear();
        self.last_event_offset = 0;
    }

    fn add_checkpoint(&mut self) {
        self.hash_buffer();
        let digest = self.hash.clone().finalize();
        self.checkpoints.push(*digest.first_chunk().expect("a digest has 32 bytes"));
    }
}
