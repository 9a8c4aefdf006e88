//! Chooses the starting points and distances at which filters tend to fail.
//!
//! A *jump* is the distance from the highest position so far to a higher one, and a *word* is 64 bits of a
//! filter's bitmap.

use super::pattern::Variation;
use crate::promise::Promise;

pub(super) const WORD_BITS: u64 = 64;
/// How far below the window items are offered: slightly more than one word.
pub(super) const BELOW_WINDOW: u64 = 66;
/// The most jumps that a sequence may take to reach its starting position.
const MAX_LEAD_IN_JUMPS: u64 = 64;

/// Distances at which filters tend to fail: word and window boundaries, and their neighbours.
pub(super) fn boundary_distances(size: u64) -> Vec<u64> {
    let word_boundaries = [1, 8, 16, 32, 64, 128, 256, 1 << 16, 1 << 32];
    // Many windows are a power of two in size but promise slightly less.
    let rounded_size = size.checked_next_power_of_two().unwrap_or(size);
    let window_boundaries = [size, rounded_size, size.saturating_add(WORD_BITS), size.saturating_mul(2)];
    let boundaries = word_boundaries.into_iter().chain(window_boundaries);
    let mut distances: Vec<u64> =
        boundaries.flat_map(|boundary| [boundary - 1, boundary, boundary.saturating_add(1)]).collect();
    distances.sort_unstable();
    distances.dedup();
    distances.retain(|distance| *distance > 0);
    distances
}

pub(super) fn reversed(positions: &[u64]) -> Vec<u64> {
    positions.iter().rev().copied().collect()
}

/// Starting positions for a pattern that spans `length` numbers and ends with a jump: the first number and
/// the end of the first word. A plain pattern also starts where its jump reaches the last number, wraps, or
/// crosses 2^32.
pub(super) fn start_positions(promise: &Promise, length: u64, jump: u64, variation: Variation) -> Vec<u64> {
    let mut starts = vec![promise.first, promise.first.saturating_add(WORD_BITS - 1)];
    if variation == Variation::Plain {
        // Both return `None` if the pattern would have to start below 0.
        let start_to_reach = |end: u64| end.checked_sub(length - 1);
        // The jump lands half of its length past `boundary`.
        let start_to_jump_across = |boundary: u64| start_to_reach(boundary + 1 + jump / 2);
        if promise.wraps {
            starts.extend(start_to_jump_across(promise.last));
        } else {
            starts.extend(start_to_reach(promise.last));
            starts.extend(start_to_jump_across(u32::MAX.into()));
        }
    }
    let jumps_to = |start: u64| (start - promise.first) / promise.longest_jump();
    starts.retain(|start| promise.is_valid_position(*start) && jumps_to(*start) < MAX_LEAD_IN_JUMPS);
    starts
}

/// The positions that take a sender towards `start` in the longest allowed jumps. Empty if the sender may
/// start there.
pub(super) fn lead_in(promise: &Promise, start: u64) -> Vec<u64> {
    let jump = promise.longest_jump();
    if promise.may_start_at(start) {
        return Vec::new();
    }
    (0..=(start - promise.first) / jump).map(|index| promise.first + index * jump).collect()
}
