//! Random sequences from fixed seeds, for one sender or for several.

use super::builder::{SequenceBuilder, Signature, round_down};
use super::pattern::Variation;
use super::positions::{BELOW_WINDOW, WORD_BITS, boundary_distances, lead_in, start_positions};
use crate::item::hash64;
use crate::promise::{Lifetime, Memory, Promise};
use crate::run::Step;

pub(super) const RANDOM_SEQUENCES: u64 = 400;
const RANDOM_STEPS: u64 = 120;
/// The most senders that take part in one random sequence.
const MAX_INTERLEAVED_SENDERS: u32 = 3;

/// A random mix of new items, duplicates and items near boundaries.
pub(super) fn random_sequence(promise: &Promise, seed: u64, sender: u32) -> Vec<Step> {
    let mut rng = Rng { seed, counter: 0 };
    let (Memory::Window(size) | Memory::Capacity(size, _)) = promise.memory;
    let boundaries = boundary_distances(size);
    // Reuse the starting positions of the systematic patterns. Each is at the first number, or at most 64
    // numbers below a boundary such as the last number, so that the random steps can reach that boundary.
    let start = rng.pick(&start_positions(promise, WORD_BITS, 0, Variation::Plain));
    let mut builder = SequenceBuilder::new(promise);
    builder.sender = sender;
    // If a sender may not begin at `start`, approach it in the longest jumps that the promise allows.
    builder.offer_all(&lead_in(promise, start));
    let mut newest_epoch = 0;
    let mut highest = start;
    // The epoch and position of each item that can be replayed.
    let mut offered = vec![(newest_epoch, start)];
    for _ in 0..RANDOM_STEPS {
        randomize_times(promise, &mut builder, &mut rng);
        let distance = random_distance(&mut rng, &boundaries, size);
        // 40% of items are ahead of the highest, 30% are replays, and 30% are late.
        let (epoch, position) = match rng.below(10) {
            0..=3 => (newest_epoch, highest.saturating_add(distance.min(promise.longest_jump()))),
            4..=6 => rng.pick(&offered),
            _ => (newest_epoch, highest.saturating_sub(distance)),
        };
        builder.epoch = epoch;
        // If the promise covers them, a few steps are restarts, new epochs or forgeries instead.
        match rng.below(40) {
            0 if promise.restart_keeps.is_some() => builder.steps.push(Step::Restart),
            1 if promise.epochs => {
                newest_epoch += 1;
                highest = promise.first;
            }
            2..=9 if promise.forged => builder.offer(position, Signature::Forged),
            _ => {
                builder.offer(position, Signature::Authentic);
                offered.push((epoch, position));
                if epoch == newest_epoch {
                    highest = highest.max(position);
                }
            }
        }
    }
    builder.steps
}

/// A distance from the highest position: one of `boundaries`, anywhere within the filter's `size` or just
/// beyond it, or, half of the time, a small one.
fn random_distance(rng: &mut Rng, boundaries: &[u64], size: u64) -> u64 {
    match rng.below(4) {
        0 => rng.pick(boundaries),
        1 => rng.below(size.saturating_add(BELOW_WINDOW)),
        _ => rng.below(4),
    }
}

/// Samples the delay and clock skew of the next item, and sometimes advances the clock. Does nothing if items
/// have no lifetime.
fn randomize_times(promise: &Promise, builder: &mut SequenceBuilder<'_>, rng: &mut Rng) {
    let Lifetime { ms: lifetime_ms, unit_ms } = match promise.lifetime {
        Some(lifetime) => lifetime,
        None => return,
    };
    builder.delay_ms =
        rng.pick(&[0, 0, 0, unit_ms, lifetime_ms - unit_ms, lifetime_ms, lifetime_ms + unit_ms]);
    let future_ms = promise.future_ms;
    if future_ms > 0 {
        builder.skew_ms = rng.pick(&[0, unit_ms, future_ms - unit_ms, future_ms]);
    }
    if rng.below(4) == 0 {
        let half_ms = round_down(lifetime_ms / 2, unit_ms);
        builder.now_ms += rng.pick(&[unit_ms, half_ms, lifetime_ms - unit_ms, lifetime_ms]);
    }
}

/// Merges the random sequences of up to three senders in order of time, breaking ties at random.
pub(super) fn interleaved(promise: &Promise, seed: u64) -> Vec<Step> {
    let first_sender = (hash64(seed) % u64::from(promise.senders)) as u32;
    let mut merged = Vec::new();
    for offset in 0..promise.senders.min(MAX_INTERLEAVED_SENDERS) {
        // Seeds below `RANDOM_SEQUENCES` are taken by the sequences of a single sender.
        let sender_seed = RANDOM_SEQUENCES + u64::from(MAX_INTERLEAVED_SENDERS) * seed + u64::from(offset);
        let sender = (first_sender + offset) % promise.senders;
        let mut now_ms = 0;
        // Grows by a random 1 to 8 per step, which mixes the senders but keeps the order of each.
        let mut tie_breaker = 0;
        for step in random_sequence(promise, sender_seed, sender) {
            if let Step::Offer { item, .. } = step {
                now_ms = item.now_ms;
            }
            tie_breaker += 1 + hash64(hash64(sender_seed) ^ tie_breaker) % 8;
            let order = (now_ms, tie_breaker);
            merged.push((order, step));
        }
    }
    merged.sort_by_key(|(order, _)| *order);
    merged.into_iter().map(|(_, step)| step).collect()
}

/// A pseudorandom generator that hashes its seed with a counter.
struct Rng {
    seed: u64,
    counter: u64,
}

impl Rng {
    /// A number in `0..end`.
    fn below(&mut self, end: u64) -> u64 {
        self.counter += 1;
        hash64(hash64(self.seed) ^ self.counter) % end
    }

    fn pick<T: Copy>(&mut self, values: &[T]) -> T {
        values[usize::try_from(self.below(values.len() as u64)).expect("an index fits in usize")]
    }
}
