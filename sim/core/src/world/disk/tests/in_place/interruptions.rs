//! What a crash leaves of a write or an append that is in flight.

use super::{Database, INITIAL_LEN, NAME, NEW, OLD, expand_runs};
use crate::plan::DiskProfile;
use crate::world::disk::tests::path;
use crate::world::disk::{Choice, Request, SECTOR_BYTES};
use bytes::Bytes;
use groundhog_engine::host::disk::{DiskPath, DiskRequest};

/// A limit on the number of enumerated images that no test reaches.
const ENOUGH_IMAGES: usize = 1_000;

/// Tells `crash_states` whether the next boot leaves a file unread. It reads them all, so a difference in any
/// file makes two images distinct.
fn nothing_unread(_: &DiskPath) -> bool {
    false
}

#[test]
fn an_interrupted_append_leaves_a_prefix() {
    // This disk has the crash rules of older plans, which cut an append after any 512 bytes of its data.
    // The next test covers the current rules, which cut it only at a page boundary.
    let mut db = Database::with_length(DiskProfile::Strict, INITIAL_LEN);
    db.disk.legacy.torn_pages = true;
    let append = Request::Basic(DiskRequest::Append { file: db.file, bytes: vec![NEW; 1_500].into() });
    let states = db.disk.crash_states(std::slice::from_ref(&append), &nothing_unread, ENOUGH_IMAGES);
    // The 1,500 bytes fill up to three sectors.
    assert_eq!(states.process.images.len(), 4, "zero to three sectors");
    // The second sector is lost, so the third cannot take effect either.
    db.disk.interrupt(&append, &mut |choice| !matches!(choice, Choice::Sector { sector: 1, .. }));
    assert_eq!(db.visible(), expand_runs(&[(OLD, INITIAL_LEN), (NEW, SECTOR_BYTES)]));
}

#[test]
fn an_interrupted_write_leaves_whole_pages_of_the_file_and_no_holes() {
    for is_append in [false, true] {
        let db = Database::with_length(DiskProfile::Ordered, INITIAL_LEN);
        let bytes: Bytes = vec![NEW; 9_000].into();
        let request = if is_append {
            Request::Basic(DiskRequest::Append { file: db.file, bytes })
        } else {
            Request::Basic(DiskRequest::Write { file: db.file, offset: INITIAL_LEN as u64, bytes })
        };
        // The write has so few outcomes that sampling finds them all.
        let choices = db.disk.interruption_choices(&request);
        let interrupted = std::slice::from_ref(&request);
        let all = db.disk.crash_states(interrupted, &nothing_unread, ENOUGH_IMAGES).process;
        let sampled = db.disk.sampled_crash_states(interrupted, &nothing_unread, 16).process;
        assert!(all.complete && all.images.keys().eq(sampled.images.keys()));

        // Reproduce each image: the file ends at its old length, at a page boundary, or at its new length.
        let mut lengths = Vec::new();
        for survivors in all.images.values() {
            let mut disk = db.disk.clone();
            let is_kept = |choice| survivors.kept.iter().any(|index| choices[*index as usize] == choice);
            disk.interrupt(&request, &mut { is_kept });
            let content = disk.visible(&path(NAME)).unwrap();
            assert!(content[INITIAL_LEN..].iter().all(|byte| *byte == NEW));
            lengths.push(content.len());
        }
        lengths.sort_unstable();
        assert_eq!(lengths, [INITIAL_LEN, 4_096, 2 * 4_096, INITIAL_LEN + 9_000]);
    }
}
