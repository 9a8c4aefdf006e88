//! Generates test sequences: systematic ones first, then random ones from fixed seeds.
//!
//! A systematic sequence comes from a [`Pattern`], which fills a window or log and then replays it. Sequences
//! are written in *positions*: sequence numbers that keep growing where the number on the wire wraps around.
//! A *jump* is the distance from the highest position so far to a higher one, and a *word* is 64 bits of a
//! filter's bitmap.
//!
//! A [`Promise`] states what the filter under test guarantees. Its memory is either a sliding *window* of
//! numbers or a *log* of a fixed number of items, and its valid numbers are `first..=last`. If it has
//! *epochs*, the numbering restarts in each one. `restart_keeps` is set if the filter survives restarts.

use crate::item::hash64;
use crate::promise::{Lifetime, Memory, Promise};
use crate::run::Step;
use crate::Item;
use std::collections::BTreeMap;

/// Larger logs are not filled, to keep the check fast.
pub(crate) const MAX_FILLED: u64 = 4_096;
/// How far below the window items are offered: slightly more than one bitmap word.
const BELOW_WINDOW: u64 = 66;
/// The most jumps that a sequence may take to reach its starting position.
const MAX_LEAD_IN_JUMPS: u64 = 64;
/// A longer range of numbers is sampled.
const MAX_SCANNED: u64 = 400;
/// The largest window in which every position is offered.
pub(crate) const MAX_SCANNED_WINDOW: u64 = MAX_SCANNED - BELOW_WINDOW - 1;
const RANDOM_SEQUENCES: u64 = 400;
const RANDOM_STEPS: u64 = 120;
/// The most senders that take part in one random sequence.
const MAX_INTERLEAVED_SENDERS: u32 = 3;
const WORD_BITS: u64 = 64;

/// All sequences for this promise.
pub(crate) fn sequences(promise: &Promise) -> impl Iterator<Item = Vec<Step>> + '_ {
    let patterns = match promise.memory {
        Memory::Window(size) => window_patterns(promise, size),
        Memory::Capacity(capacity, _) => log_patterns(promise, capacity),
    };
    let systematic = patterns.into_iter().map(move |pattern| pattern.steps(promise));
    let only_sender = 0;
    let single_sender = (0..RANDOM_SEQUENCES).map(move |seed| random_sequence(promise, seed, only_sender));
    let interleavings = if promise.senders > 1 { RANDOM_SEQUENCES / 2 } else { 0 };
    let several_senders = (0..interleavings).map(move |seed| interleaved(promise, seed));
    systematic
        .chain(single_sender)
        .chain(future_replays(promise))
        .chain([every_sender(promise)])
        .chain(several_senders)
}

/// Replays a future-dated item around the end of its lifetime, with and without a restart.
fn future_replays(promise: &Promise) -> Vec<Vec<Step>> {
    let Lifetime { ms: lifetime_ms, unit_ms } = match promise.lifetime {
        Some(lifetime) if promise.future_ms > 0 => lifetime,
        _ => return Vec::new(),
    };
    let mut sequences = Vec::new();
    // `unit_ms` is the resolution of the filter's clock, so these values are at or next to each limit.
    for skew_ms in [unit_ms, promise.future_ms - unit_ms, promise.future_ms] {
        for age_ms in [lifetime_ms - unit_ms, lifetime_ms + unit_ms] {
            let mut builder = SequenceBuilder::new(promise);
            builder.skew_ms = skew_ms;
            builder.offer_all(&[promise.first]);
            builder.now_ms += skew_ms + age_ms;
            // Some filters expire entries only when they insert another.
            builder.offer_all(&[promise.first + 1, promise.first]);
            sequences.push(builder.steps.clone());
            if promise.restart_keeps.is_some() {
                // The same again, with a restart right after the first item.
                builder.steps.insert(1, Step::Restart);
                sequences.push(builder.steps);
            }
        }
    }
    sequences
}

/// One item from every sender, then a replay of each. This detects a sender table that evicts or confuses
/// entries.
fn every_sender(promise: &Promise) -> Vec<Step> {
    let round = (0..promise.senders).map(|sender| Step::Offer { sender, item: promise.item(promise.first) });
    round.clone().chain(round).collect()
}

/// Merges the random sequences of up to three senders in order of time, breaking ties at random.
fn interleaved(promise: &Promise, seed: u64) -> Vec<Step> {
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

/// The outline of a systematic sequence.
struct Pattern {
    /// The positions to offer in each phase. For a window, the phases fill it, jump, and scan it twice. For a
    /// log, they offer a batch, replay it, offer a second batch, and replay both.
    phases: [Vec<u64>; 4],
    variation: Variation,
    /// The index of the phase that the restart follows, if the variation is a restart.
    restart_after_phase: usize,
}

/// What a pattern adds to its phases.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Variation {
    Plain,
    /// The filter restarts between two phases.
    Restart,
    /// Each item is preceded by two forgeries, one far ahead and one with the same number.
    Forged,
    /// Repeats all phases in the next epoch, then the last phase in both epochs.
    Epoch,
    /// This many milliseconds pass after each phase.
    Wait(u64),
}

/// The variations that this promise covers.
fn variations(promise: &Promise) -> Vec<Variation> {
    let mut all = vec![Variation::Plain];
    if promise.restart_keeps.is_some() {
        all.push(Variation::Restart);
    }
    if promise.forged {
        all.push(Variation::Forged);
    }
    if promise.epochs {
        all.push(Variation::Epoch);
    }
    if let Some(Lifetime { ms: lifetime_ms, unit_ms }) = promise.lifetime {
        let third_ms = round_down(lifetime_ms / 3, unit_ms);
        let half_ms = round_down(lifetime_ms / 2, unit_ms);
        // A pattern waits three times between its four phases. If each wait is just over a third of the
        // lifetime, the items of the first phase are still valid in the next two, and have expired in the
        // last. A log that they fill therefore has room again only in the last phase.
        let waits_ms =
            [unit_ms, third_ms + unit_ms, half_ms, lifetime_ms - unit_ms, lifetime_ms, lifetime_ms + unit_ms];
        all.extend(waits_ms.map(Variation::Wait));
    }
    all
}

/// Rounds `value` down to a multiple of `unit`.
const fn round_down(value: u64, unit: u64) -> u64 {
    value / unit * unit
}

impl Pattern {
    fn steps(&self, promise: &Promise) -> Vec<Step> {
        let mut builder = SequenceBuilder::new(promise);
        builder.adds_forgeries = self.variation == Variation::Forged;
        for (phase, positions) in self.phases.iter().enumerate() {
            builder.offer_all(positions);
            match self.variation {
                Variation::Restart if phase == self.restart_after_phase => builder.steps.push(Step::Restart),
                Variation::Wait(ms) => builder.now_ms += ms,
                _ => {}
            }
        }
        if self.variation == Variation::Epoch {
            builder.epoch = 1;
            self.phases.iter().for_each(|positions| builder.offer_all(positions));
            for epoch in [0, 1] {
                builder.epoch = epoch;
                builder.offer_all(&self.phases[3]);
            }
        }
        builder.steps
    }
}

/// Distances at which filters tend to fail: word and window boundaries, and their neighbours.
fn boundary_distances(size: u64) -> Vec<u64> {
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

/// How a window is filled before the jump: every `stride`th of `span` consecutive positions is offered.
#[derive(Clone, Copy)]
struct Fill {
    span: u64,
    stride: usize,
}

/// Patterns that fill a window with one, all or alternate items, jump, and then scan it in both directions.
fn window_patterns(promise: &Promise, size: u64) -> Vec<Pattern> {
    let fills = [Fill { span: 1, stride: 1 }, Fill { span: size, stride: 1 }, Fill { span: size, stride: 2 }];
    let mut patterns = Vec::new();
    for variation in variations(promise) {
        for fill in fills {
            for jump in boundary_distances(size).into_iter().filter(|jump| *jump <= promise.longest_jump()) {
                for start in start_positions(promise, jump.saturating_add(fill.span), jump, variation) {
                    let mut filling = lead_in(promise, start);
                    let last_filled = start.saturating_add(fill.span - 1);
                    filling.extend(scan_positions(start, last_filled).into_iter().step_by(fill.stride));

                    let jump_target = last_filled.saturating_add(jump);
                    let lowest_scanned = jump_target.saturating_sub(size.saturating_add(BELOW_WINDOW));
                    let upwards = scan_positions(lowest_scanned, jump_target);
                    let downwards = reversed(&upwards);

                    // A restart comes before the jump here, and after it in the second pattern.
                    let phases = [filling.clone(), vec![jump_target], downwards.clone(), upwards.clone()];
                    patterns.push(Pattern { phases, variation, restart_after_phase: 0 });
                    // The second pattern scans upwards first, and starts only at the first number.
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

fn reversed(positions: &[u64]) -> Vec<u64> {
    positions.iter().rev().copied().collect()
}

/// Starting positions for a pattern that spans `length` numbers and ends with a jump: the first number and
/// the end of the first word. A plain pattern also starts where its jump reaches the last number, wraps, or
/// crosses 2^32.
fn start_positions(promise: &Promise, length: u64, jump: u64, variation: Variation) -> Vec<u64> {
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
fn lead_in(promise: &Promise, start: u64) -> Vec<u64> {
    let jump = promise.longest_jump();
    if promise.may_start_at(start) {
        return Vec::new();
    }
    (0..=(start - promise.first) / jump).map(|index| promise.first + index * jump).collect()
}

/// All positions from `lowest` to `highest`. A long range is reduced to its ends and some word boundaries.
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

/// Fills a log and replays it, oldest or newest first. A full log then receives a second batch and a replay
/// of both.
fn log_patterns(promise: &Promise, capacity: u64) -> Vec<Pattern> {
    let mut patterns = Vec::new();
    let mut add_both_orders = |first_count: u64, second_count: u64, variation: Variation| {
        let second_start = promise.first + first_count;
        let end = second_start + second_count;
        let first_batch = Vec::from_iter(promise.first..second_start);
        let second_batch = Vec::from_iter(second_start..end);
        let final_replay = if second_count > 0 { Vec::from_iter(promise.first..end) } else { Vec::new() };
        let newest_first =
            [first_batch.clone(), reversed(&first_batch), second_batch.clone(), reversed(&final_replay)];
        let oldest_first = [first_batch.clone(), first_batch, second_batch, final_replay];
        // The two orders also cover two restart points: after the first batch, and after the second.
        patterns.push(Pattern { phases: oldest_first, variation, restart_after_phase: 0 });
        patterns.push(Pattern { phases: newest_first, variation, restart_after_phase: 2 });
    };
    let single_batch_counts = if capacity > MAX_FILLED {
        vec![1, MAX_FILLED]
    } else {
        vec![1, capacity - 1, capacity, capacity + 1, 2 * capacity]
    };
    for count in single_batch_counts {
        add_both_orders(count, 0, Variation::Plain);
    }
    let full_count = capacity.min(MAX_FILLED);
    for variation in variations(promise) {
        add_both_orders(full_count, full_count, variation);
    }
    patterns
}

/// A random mix of new items, duplicates and items near boundaries.
fn random_sequence(promise: &Promise, seed: u64, sender: u32) -> Vec<Step> {
    let mut rng = Rng { seed, counter: 0 };
    let (Memory::Window(size) | Memory::Capacity(size, _)) = promise.memory;
    let boundaries = boundary_distances(size);
    // Reuse the starting positions of the systematic patterns. Each is at the first number, or at most one
    // word below a boundary such as the last number, so that the random steps can reach that boundary.
    let no_jump = 0;
    let start = rng.pick(&start_positions(promise, WORD_BITS, no_jump, Variation::Plain));
    let mut builder = SequenceBuilder::new(promise);
    builder.sender = sender;
    builder.offer_all(&lead_in(promise, start));
    let mut newest_epoch = 0;
    let mut highest = start;
    // The epoch and position of each item that can be replayed.
    let mut offered = vec![(newest_epoch, start)];
    for _ in 0..RANDOM_STEPS {
        builder.randomize_times(&mut rng);
        // The distance from the highest position: at a boundary, anywhere in or just beyond the window, or,
        // in half of the steps, small.
        let distance = match rng.below(4) {
            0 => rng.pick(&boundaries),
            1 => rng.below(size.saturating_add(BELOW_WINDOW)),
            _ => rng.below(4),
        };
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

#[derive(Clone, Copy, PartialEq, Eq)]
enum Signature {
    Authentic,
    Forged,
}

/// Builds a sequence in which duplicates keep their timestamps and time never goes backwards.
struct SequenceBuilder<'a> {
    promise: &'a Promise,
    steps: Vec<Step>,
    sender: u32,
    epoch: u32,
    /// Whether each item is preceded by forgeries.
    adds_forgeries: bool,
    /// The time that a new item spends in flight.
    delay_ms: u64,
    /// How far the sender's clock is ahead.
    skew_ms: u64,
    now_ms: u64,
    /// The timestamp of each item so far, by epoch and position.
    issued_ms: BTreeMap<(u32, u64), u64>,
}

impl<'a> SequenceBuilder<'a> {
    fn new(promise: &'a Promise) -> Self {
        let now_ms = promise.start_ms();
        let issued_ms = BTreeMap::new();
        Self {
            promise,
            steps: Vec::new(),
            sender: 0,
            epoch: 0,
            adds_forgeries: false,
            delay_ms: 0,
            skew_ms: 0,
            now_ms,
            issued_ms,
        }
    }

    /// Samples the delay and clock skew of the next item, and sometimes advances the clock. Does nothing if
    /// items have no lifetime.
    fn randomize_times(&mut self, rng: &mut Rng) {
        if let Some(Lifetime { ms: lifetime_ms, unit_ms }) = self.promise.lifetime {
            self.delay_ms =
                rng.pick(&[0, 0, 0, unit_ms, lifetime_ms - unit_ms, lifetime_ms, lifetime_ms + unit_ms]);
            let future_ms = self.promise.future_ms;
            if future_ms > 0 {
                self.skew_ms = rng.pick(&[0, unit_ms, future_ms - unit_ms, future_ms]);
            }
            if rng.below(4) == 0 {
                let half_ms = round_down(lifetime_ms / 2, unit_ms);
                self.now_ms += rng.pick(&[unit_ms, half_ms, lifetime_ms - unit_ms, lifetime_ms]);
            }
        }
    }

    /// Offers the items at these positions.
    fn offer_all(&mut self, positions: &[u64]) {
        let (Memory::Window(size) | Memory::Capacity(size, _)) = self.promise.memory;
        for position in positions {
            if self.adds_forgeries {
                self.offer(position.saturating_add(size), Signature::Forged);
                self.offer(*position, Signature::Forged);
            }
            self.offer(*position, Signature::Authentic);
        }
    }

    /// Offers the item at this position if the position is valid.
    fn offer(&mut self, position: u64, signature: Signature) {
        if !self.promise.is_valid_position(position) {
            return;
        }
        let authentic = signature == Signature::Authentic;
        let mut item = Item { epoch: self.epoch, authentic, ..self.promise.item(position) };
        if self.promise.lifetime.is_some() {
            item.now_ms = self.now_ms;
            let issued_ms = self.issued_ms.entry((self.epoch, position));
            item.issued_ms = *issued_ms.or_insert(self.now_ms + self.skew_ms - self.delay_ms);
        }
        self.steps.push(Step::Offer { sender: self.sender, item });
    }
}
