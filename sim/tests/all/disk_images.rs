//! The bound on crash images at full size. This is an integration test because it needs the optimised library.

use groundhog_engine::host::disk::{DiskPath, DiskRequest};
use groundhog_sim::plan::DiskProfile;
use groundhog_sim::world::disk::{Disk, DiskConfig};

#[test]
fn enumeration_stops_at_the_bound_and_reports_it() {
    let directories = vec![DiskPath::new("d")];
    let mut disk = Disk::new(DiskConfig {
        profile: DiskProfile::Strict,
        capacity_bytes: None,
        directories,
        tag: |_| None,
    });
    for name in 0..30 {
        let path = DiskPath::new(&format!("d/{name}"));
        disk.apply(&DiskRequest::Create { path }, None).expect("the file is created");
    }
    disk.process_crash();
    let images = disk.images(&|_| false, 65_536);
    assert!(!images.complete && images.images.len() <= 65_536);
}
