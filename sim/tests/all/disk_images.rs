//! Tests the limit on crash images at its default size.
//!
//! This is an integration test because it needs the optimised library.

use groundhog_core::world::disk::{Disk, DiskConfig};
use groundhog_engine::host::disk::{DiskPath, DiskRequest};
use groundhog_sim::plan::DiskProfile;

const MAX_IMAGES: usize = 65_536;

#[test]
#[ignore = "exhaustive: enumerates 65,536 images; a unit test covers a small limit"]
fn exhaustive_enumeration_stops_at_the_bound_and_reports_it() {
    let directories = vec![DiskPath::new("d")];
    let mut disk = Disk::new(DiskConfig {
        profile: DiskProfile::Strict,
        capacity_bytes: None,
        directories,
        tag: |_| None,
    });
    // Each of 30 unflushed creations can survive or not, which gives 2^30 images.
    for name in 0..30 {
        let path = DiskPath::new(&format!("d/{name}"));
        disk.apply(&DiskRequest::Create { path }, None).expect("the file is created");
    }
    // `images` requires that no file is open.
    disk.process_crash();
    // The predicate marks no file as one that is deleted unread, so every file distinguishes images.
    let result = disk.images(&|_| false, MAX_IMAGES);
    assert!(!result.complete && result.images.len() <= MAX_IMAGES);
}
