//! Systematic sequences for a sliding window.
//!
//! Each is a `Pattern` of four phases: fill the window, jump to a higher position, and *scan* the new window
//! once in each direction. A scan offers the positions in the window and just below it, so the second scan
//! replays the first.

use super::builder::round_down;
use super::pattern::{Pattern, variations};
use super::positions::{BELOW_WINDOW, WORD_BITS, boundary_distances, lead_in, reversed, start_positions};
use crate::promise::Promise;

/// The most consecutive positions that are all offered. A longer range is sampled to keep sequences short.
const MAX_SCANNED: u64 = 400;
/// The largest window in which every position is offered. A scan also covers `BELOW_WINDOW + 1` positions
/// below the window.
pub(crate) const MAX_SCANNED_WINDOW: u64 = MAX_SCANNED - BELOW_WINDOW - 1;

/// How a window is filled before the jump: every `stride`th of `span` consecutive positions is offered.
#[derive(Clone, Copy)]
struct Fill {
    span: u64,
    stride: usize,
}

/// Patterns for a window of `size` positions. They fill it with one, all or alternate items, and jump by
/// distances at which filters tend to fail.
pub(super) fn window_patterns(promise: &Promise, size: u64) -> Vec<Pattern> {
    let fills = [Fill { span: 1, stride: 1 }, Fill { span: size, stride: 1 }, Fill { span: size, stride: 2 }];
    let mut patterns = Vec::new();
    for variation in variations(promise) {
        for fill in fills {
            for jump in boundary_distances(size).into_iter().filter(|jump| *jump <= promise.longest_jump()) {
                let pattern_length = jump.saturating_add(fill.span);
                for start in start_positions(promise, pattern_length, jump, variation) {
                    let Phases { filling, jump_target, upwards, downwards } =
                        phases_from(promise, size, start, fill, jump);
                    // Scan downwards first. If the variation is a restart, it comes before the jump.
                    let phases = [filling.clone(), vec![jump_target], downwards.clone(), upwards.clone()];
                    patterns.push(Pattern { phases, variation, restart_after_phase: 0 });
                    // From one of the starts, also scan upwards first, with any restart after the jump.
                    if start == promise.first {
                        let phases = [filling, vec![jump_target], upwards, downwards];
                        patterns.push(Pattern { phases, variation, restart_after_phase: 1 });
                    }
                }
            }
        }
    }
    patterns
}

/// The positions that the phases of a pattern offer.
struct Phases {
    /// Takes the sender to its starting position, and fills the window from there.
    filling: Vec<u64>,
    jump_target: u64,
    /// The scan of the window that ends at `jump_target`, in each direction.
    upwards: Vec<u64>,
    downwards: Vec<u64>,
}

fn phases_from(promise: &Promise, window_size: u64, start: u64, fill: Fill, jump: u64) -> Phases {
    let mut filling = lead_in(promise, start);
    let last_filled = start.saturating_add(fill.span - 1);
    filling.extend(scan_positions(start, last_filled).into_iter().step_by(fill.stride));

    let jump_target = last_filled.saturating_add(jump);
    let lowest_scanned = jump_target.saturating_sub(window_size.saturating_add(BELOW_WINDOW));
    let upwards = scan_positions(lowest_scanned, jump_target);
    let downwards = reversed(&upwards);
    Phases { filling, jump_target, upwards, downwards }
}

/// All positions from `lowest` to `highest`. A long range is reduced to its ends and some word boundaries,
/// where filters tend to fail.
fn scan_positions(lowest: u64, highest: u64) -> Vec<u64> {
    let length = highest - lowest;
    if length < MAX_SCANNED {
        return (lowest..=highest).collect();
    }
    const SAMPLED_WORDS: u64 = 32;
    let spacing = length / SAMPLED_WORDS;
    let word_starts = (0..SAMPLED_WORDS).map(|index| round_down(lowest + spacing * index, WORD_BITS));
    let mut positions: Vec<u64> =
        word_starts.flat_map(|start| [start.saturating_sub(1), start, start + 1]).collect();
    positions.extend((lowest..lowest + 2 * BELOW_WINDOW).chain(highest - 2 * BELOW_WINDOW..=highest));
    positions.sort_unstable();
    positions.dedup();
    positions.retain(|position| *position >= lowest);
    positions
}
