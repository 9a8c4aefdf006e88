//! A write costs memory in proportion to its own size. This is its own binary because it measures the whole process.

use groundhog_engine::host::disk::{DiskAnswer, DiskPath, DiskRequest};
use groundhog_sim::plan::DiskProfile;
use groundhog_sim::world::disk::{Disk, DiskConfig};

#[path = "all/support/resident.rs"]
mod resident;

const FILE_KIB: u64 = 16 << 10;

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
fn small_writes_do_not_copy_a_large_file() {
    let config = DiskConfig {
        profile: DiskProfile::Strict,
        capacity_bytes: None,
        directories: Vec::new(),
        tag: |_| None,
    };
    let mut disk = Disk::new(config);
    let mut apply = |request| disk.apply(&request, None).unwrap();
    let DiskAnswer::File(file) = apply(DiskRequest::Create { path: DiskPath::new("db") }) else {
        panic!("expected a handle")
    };
    apply(DiskRequest::Write { file, offset: 0, bytes: vec![1; FILE_KIB as usize * 1_024].into() });
    // The first partial write separates the page cache from the medium, once.
    for limit_kib in [FILE_KIB + 4_096, 4_096] {
        apply(DiskRequest::Flush { file });
        let before = resident::resident_kib();
        for page in 0..50 {
            apply(DiskRequest::Write { file, offset: page * 65_536, bytes: vec![2; 4_096].into() });
        }
        let growth = resident::resident_kib().saturating_sub(before);
        println!("50 writes of 4 KiB took {growth} KiB");
        assert!(growth < limit_kib);
    }
}
