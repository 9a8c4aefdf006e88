//! A write costs memory in proportion to its own size. This is its own binary because it measures the whole
//! process.

use groundhog_core::world::disk::{Disk, DiskConfig};
use groundhog_engine::host::disk::{DiskAnswer, DiskPath, DiskRequest};
use groundhog_sim::plan::DiskProfile;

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
    // The page cache and the medium share the file's bytes until the first partial write copies them. So the
    // first round may grow by one copy of the file, and the second may not.
    for limit_kib in [FILE_KIB + 4_096, 4_096] {
        apply(DiskRequest::Flush { file });
        let before_kib = resident::resident_kib();
        for index in 0..50 {
            apply(DiskRequest::Write { file, offset: index * 65_536, bytes: vec![2; 4_096].into() });
        }
        let growth_kib = resident::resident_kib().saturating_sub(before_kib);
        println!("50 writes of 4 KiB took {growth_kib} KiB");
        assert!(growth_kib < limit_kib);
    }
}
