//! Applies random writes, resizes and flushes to one file, and checks after each that a power failure would
//! preserve every byte that was made durable.

use super::{Database, OLD};
use crate::plan::disk_model::{DiskModel, Eviction};
use crate::plan::{Dice, DiskFault};
use crate::world::disk::tests::{NO_FAULT, PROFILES, keep_all, lose_all};

/// What the test knows about the part of the file that it updates.
struct Tracked {
    /// The offset in the file at which that part starts.
    base: usize,
    /// For each byte of the part, the value that any power failure must preserve, or `None` if the value is
    /// uncertain.
    durable: Vec<Option<u8>>,
    /// Whether a flush has failed. That leaves pages which later flushes do not write, so from then on the
    /// test marks no more bytes as durable.
    has_failed: bool,
}

/// Applies one random operation to the tracked part of the file.
fn random_update(db: &mut Database, tracked: &mut Tracked, dice: &mut Dice) {
    let base = tracked.base;
    let Tracked { durable, has_failed, .. } = tracked;
    let start = dice.below(2_000) as usize;
    let end = start + 1 + dice.below(900) as usize;
    // Of 16 operations, 8 are writes, 3 resizes, 2 write-backs, 1 a failed flush and 2 flushes.
    match dice.below(16) {
        0..=7 => {
            let dsync = !*has_failed && dice.per_mille(300);
            let byte = dice.below(256) as u8;
            let handle = if dsync { db.dsync_file } else { db.file };
            db.fill(handle, base + start..base + end, byte);
            durable.resize(durable.len().max(end), None);
            durable[start..end].fill(dsync.then_some(byte));
        }
        8..=10 => {
            db.set_len(base + start);
            durable.truncate(start);
        }
        11 | 12 => db.disk.write_back(&mut |_| dice.per_mille(500)),
        13 => *has_failed = db.flush_data(Some(DiskFault::FailedFlush.into())).is_err(),
        _ => {
            db.flush_data(NO_FAULT).unwrap();
            if !*has_failed {
                assert!(db.after_power_failure(lose_all) == db.visible());
                *durable = db.visible()[base..].iter().copied().map(Some).collect();
            }
        }
    }
}

#[test]
fn random_updates_never_lose_durable_bytes() {
    assert_durable_bytes_survive(200);
}

#[test]
#[ignore = "exhaustive: tries 1,000 seeds"]
fn exhaustive_many_random_updates_never_lose_durable_bytes() {
    assert_durable_bytes_survive(1_000);
}

fn assert_durable_bytes_survive(seeds: u64) {
    const TRACKED_LEN: usize = 700;
    for seed in 0..seeds {
        let mut dice = Dice::new(seed, "updates", 0);
        // Large files take other code paths, so one seed in ten puts an untouched prefix before the updates.
        let base = if seed % 10 == 0 { 300_000 } else { 0 };
        let evict_failed_pages = *dice.pick(&Eviction::ALL).unwrap();
        let model =
            DiskModel { garbage_appends: dice.per_mille(500), evict_failed_pages, ..DiskModel::default() };
        let mut db = Database::with_model(*dice.pick(&PROFILES).unwrap(), base + TRACKED_LEN, &model);
        let mut tracked = Tracked { base, durable: vec![Some(OLD); TRACKED_LEN], has_failed: false };
        for _ in 0..20 {
            random_update(&mut db, &mut tracked, &mut dice);
            assert!(db.after_power_failure(keep_all) == db.visible(), "seed {seed}");
            let survived = db.after_power_failure(|_| dice.per_mille(500));
            for (offset, byte) in tracked.durable.iter().enumerate().filter(|(_, byte)| byte.is_some()) {
                assert_eq!(survived.get(base + offset), byte.as_ref(), "seed {seed}, offset {offset}");
            }
        }
    }
}
