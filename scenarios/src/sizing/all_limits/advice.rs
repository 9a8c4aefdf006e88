//! Turns the peaks into recommended values that are consistent with each other, and never below the present ones.

use crate::sizing::experiment::{keyword_value, max_value};
use crate::sizing::limit::{
    BACKLOG, DEFERRED, DISK, DORMANT_PEERS, FLOOR, INBOX_SHARE, INTRODUCTION_BURST, PEER_AGE, PEERS, POOL,
    SELF_SHARE, SLOTS, STORE_BUDGET, STREAMS, SizedLimit, find, find_mut, rounded_up,
};
use groundhog_core::world::disk::file_space_bytes;
use groundhog_sim::plan::Scenario;

/// The budget for the two tables of streams, for each stream of their capacity, as in production.
const BUDGET_PER_STREAM_BYTES: u64 = 2 * 1_280;

/// Upper bounds on the length of a record file.
const STREAM_RECORD_BYTES: u64 = 2_048;
const PEER_RECORD_BYTES: u64 = 256;

/// The most that a record takes in the note of its store.
const NOTE_BYTES: u64 = 128;

/// The two files of a compaction take this much for each peer, unless their spare room is larger.
const JOURNAL_BYTES_PER_PEER: u64 = 1_280;

/// An upper bound on the blocks for a lease, a marker, the copy of a record and rounding.
const OTHER_BLOCKS: u64 = 8;

/// Selects the present or the recommended value of a limit.
type Column = fn(&SizedLimit) -> Option<u64>;

const PRESENT: Column = |limit| limit.present;
pub const RECOMMENDED: Column = |limit| limit.recommended;

pub fn recommend(limits: &mut [SizedLimit], scenario: &Scenario) {
    for limit in limits.iter_mut() {
        let is_sized = limit.missing_key.is_none() && !limit.is_lower_bound();
        let needed = if is_sized { limit.needed().min(limit.highest) } else { 0 };
        limit.recommended = limit.present.map(|present| present.max(needed));
    }
    outlast_fresh_messages(limits);
    fit_shares(limits);
    make_room(limits, scenario);
    size_backlog(limits);
}

/// Raises the table, the store and the disk until they hold the recommended floors and shares.
pub fn make_room(limits: &mut [SizedLimit], scenario: &Scenario) {
    hold_shares(limits);
    make_disk_space(limits, scenario);
}

/// Simulated receipts leave at once, but a whole burst can wait for real ones. Deferred messages count too.
fn size_backlog(limits: &mut [SizedLimit]) -> Option<()> {
    let at_once = find(limits, INTRODUCTION_BURST)?.recommended? + find(limits, DEFERRED)?.recommended?;
    let backlog = find_mut(limits, BACKLOG)?;
    backlog.recommended = Some(backlog.needed().max(at_once));
    Some(())
}

/// A guard must remember a peer for longer than its messages stay fresh.
pub fn outlast_fresh_messages(limits: &mut [SizedLimit]) -> Option<()> {
    let fresh_ms =
        find(limits, "guard.max_age_ms")?.recommended? + find(limits, "guard.max_skew_ms")?.recommended?;
    let peer_age = find_mut(limits, PEER_AGE)?;
    if fresh_ms >= peer_age.present? {
        peer_age.measured = fresh_ms;
        peer_age.recommended = Some(peer_age.needed().min(peer_age.highest));
    }
    Some(())
}

/// The streams that the floors, the pool and the two other shares admit together.
pub fn sum_of_shares(limits: &[SizedLimit]) -> Option<u64> {
    let value = |path| find(limits, path)?.recommended;
    Some(value(SLOTS)? * value(FLOOR)? + value(POOL)? + own_shares(limits)?)
}

pub fn own_shares(limits: &[SizedLimit]) -> Option<u64> {
    Some(find(limits, INBOX_SHARE)?.recommended? + find(limits, SELF_SHARE)?.recommended?)
}

/// A floor protects against a flood only if the table has room for all shares at once, and the store for the
/// table. So a share is raised only into the room that the largest table has left.
fn fit_shares(limits: &mut [SizedLimit]) -> Option<()> {
    let largest_table = find(limits, STREAMS)?.highest;
    // A sufficient floor leaves the pool unused. The slots come last, because they only ever lack headroom.
    let shares = [INBOX_SHARE, SELF_SHARE, FLOOR, POOL, SLOTS];
    let mut wanted_values = Vec::new();
    for path in shares {
        let share = find_mut(limits, path)?;
        wanted_values.push(share.recommended?);
        share.recommended = share.present;
    }
    for (path, wanted) in shares.into_iter().zip(wanted_values) {
        let room = largest_table.saturating_sub(sum_of_shares(limits)?);
        let streams_per_unit = match path {
            SLOTS => find(limits, FLOOR)?.recommended?,
            FLOOR => find(limits, SLOTS)?.recommended?,
            _ => 1,
        };
        let share = find_mut(limits, path)?;
        let present = share.present?;
        let most = present + room / streams_per_unit.max(1);
        // A raise that still falls short would only use up the room.
        if share.peak() <= most || (present..=most).contains(&share.measured) {
            share.recommended = Some(wanted.min(most));
        }
    }
    Some(())
}

fn hold_shares(limits: &mut [SizedLimit]) -> Option<()> {
    let sum = sum_of_shares(limits)?;
    let table = find_mut(limits, STREAMS)?;
    let capacity = table.recommended?.max(sum.min(table.highest));
    table.recommended = Some(capacity);
    if table.is_raised() {
        let budget = find_mut(limits, STORE_BUDGET)?;
        budget.recommended = budget.recommended.max(Some(capacity * BUDGET_PER_STREAM_BYTES));
    }
    Some(())
}

/// A disk that has room for full tables at the present limits gets room for them at the recommended ones.
fn make_disk_space(limits: &mut [SizedLimit], scenario: &Scenario) -> Option<()> {
    let before = fillable_bytes(limits, PRESENT, scenario)?;
    let after = fillable_bytes(limits, RECOMMENDED, scenario)?;
    let disk = find_mut(limits, DISK)?;
    let needed = if disk.missing_key.is_none() { disk.needed() } else { 0 };
    let enough = rounded_up(after, 2).max(needed).min(disk.highest);
    if disk.present.is_none_or(|present| (before..after).contains(&present)) {
        disk.recommended = Some(enough);
    }
    Some(())
}

/// Whether the recommended store and disk have room for full tables, whatever the messages are.
pub fn holds_full_tables(limits: &[SizedLimit], scenario: &Scenario) -> bool {
    let value = |path| find(limits, path)?.recommended;
    let budget_bytes = value(STREAMS).map(|streams| streams * BUDGET_PER_STREAM_BYTES);
    value(STORE_BUDGET) >= budget_bytes && value(DISK) >= fillable_bytes(limits, RECOMMENDED, scenario)
}

/// The disk space that a store takes once its tables are full. `None` if that is not known for the protection.
pub fn fillable_bytes(limits: &[SizedLimit], column: Column, scenario: &Scenario) -> Option<u64> {
    let value = |path| column(find(limits, path)?);
    let block_bytes = max_value(scenario, "machines.block_bytes").unsigned_abs().max(1);
    let other_bytes = OTHER_BLOCKS * file_space_bytes(STREAM_RECORD_BYTES, block_bytes);
    let marker_bytes = file_space_bytes(0, block_bytes);
    let in_files = |records: u64, bytes: u64| {
        records * (file_space_bytes(bytes, block_bytes) + marker_bytes + NOTE_BYTES)
    };
    if let Some(streams) = value(STREAMS) {
        return Some(in_files(2 * streams, STREAM_RECORD_BYTES) + other_bytes);
    }
    let peers = value(PEERS)? + value(DORMANT_PEERS)?;
    let spare_bytes = max_value(scenario, "guard.journal_spare_bytes").unsigned_abs();
    let in_journal = (2 * spare_bytes + peers * PEER_RECORD_BYTES).max(peers * JOURNAL_BYTES_PER_PEER);
    let store = keyword_value(scenario, "guard.store")?;
    // An import has both stores at once.
    let files_bytes = if store == "journal" { 0 } else { in_files(peers, PEER_RECORD_BYTES) };
    let journal_bytes = if store == "files" { 0 } else { in_journal };
    Some(files_bytes + journal_bytes + other_bytes)
}
