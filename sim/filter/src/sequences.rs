//! Generates test sequences: systematic ones first, then random ones from fixed seeds.

use crate::item::mixed;
use crate::promise::{Lifetime, Memory, Promise};
use crate::run::Step;
use crate::Item;
use std::collections::BTreeMap;

/// Larger logs are not filled, to keep the check fast.
pub(crate) const MAX_FILLED: u64 = 4_096;
/// How far below the window items are offered: slightly more than one bitmap word.
const BELOW_WINDOW: u64 = 66;
/// The most jumps that a sequence may take to reach its starting position.
const MAX_LEADING: u64 = 64;
/// A longer range of numbers is sampled.
const MAX_SCANNED: u64 = 400;
/// The largest window in which every position is offered.
pub(crate) const MAX_SCANNED_WINDOW: u64 = MAX_SCANNED - BELOW_WINDOW - 1;
const RANDOM_SEQUENCES: u64 = 400;
const RANDOM_STEPS: u64 = 120;

/// All sequences for this promise.
pub(crate) fn sequences(promise: &Promise) -> impl Iterator<Item = Vec<Step>> + '_ {
    let fixed = match promise.memory {
        Memory::Window(n) => window_patterns(promise, n),
        Memory::Capacity(n, _) => log_patterns(promise, n),
    };
    let fixed = fixed.into_iter().map(move |pattern| pattern.steps(promise));
    let single = (0..RANDOM_SEQUENCES).map(move |seed| random(promise, seed, 0));
    let interleavings = if promise.senders > 1 { RANDOM_SEQUENCES / 2 } else { 0 };
    let several = (0..interleavings).map(move |seed| interleaved(promise, seed));
    fixed.chain(single).chain(future_replays(promise)).chain([every_sender(promise)]).chain(several)
}

/// Replays a future-dated item around the end of its lifetime, with and without a restart.
fn future_replays(promise: &Promise) -> Vec<Vec<Step>> {
    let Lifetime { ms, unit_ms } = match promise.lifetime {
        Some(lifetime) if promise.future_ms > 0 => lifetime,
        _ => return Vec::new(),
    };
    let mut sequences = Vec::new();
    for skew_ms in [unit_ms, promise.future_ms - unit_ms, promise.future_ms] {
        for age_ms in [ms - unit_ms, ms + unit_ms] {
            let mut steps = SequenceBuilder::new(promise);
            steps.skew_ms = skew_ms;
            steps.offer_all(&[promise.first]);
            steps.now_ms += skew_ms + age_ms;
            // Some filters expire entries only when they insert another.
            steps.offer_all(&[promise.first + 1, promise.first]);
            sequences.push(steps.done.clone());
            if promise.restart_keeps.is_some() {
                steps.done.insert(1, Step::Restart);
                sequences.push(steps.done);
            }
        }
    }
    sequences
}

/// One item from every sender, then a replay of each. This detects a sender table that evicts or confuses entries.
fn every_sender(promise: &Promise) -> Vec<Step> {
    let round = (0..promise.senders).map(|sender| Step::Offer(sender, promise.item(promise.first)));
    round.clone().chain(round).collect()
}

/// Merges the random sequences of up to three senders in order of time, breaking ties at random.
fn interleaved(promise: &Promise, seed: u64) -> Vec<Step> {
    let first_sender = (mixed(seed) % u64::from(promise.senders)) as u32;
    let mut merged = Vec::new();
    for offset in 0..promise.senders.min(3) {
        let seed = RANDOM_SEQUENCES + 3 * seed + u64::from(offset);
        let mut now_ms = 0;
        let mut rank = 0;
        for step in random(promise, seed, (first_sender + offset) % promise.senders) {
            if let Step::Offer(_, item) = step {
                now_ms = item.now_ms;
            }
            rank += 1 + mixed(mixed(seed) ^ rank) % 8;
            merged.push(((now_ms, rank), step));
        }
    }
    merged.sort_by_key(|(order, _)| *order);
    merged.into_iter().map(|(_, step)| step).collect()
}

/// Four phases of positions to offer, and an event that follows the phase at index `after`.
struct Pattern {
    phases: [Vec<u64>; 4],
    interlude: Interlude,
    after: usize,
}

/// The event that a pattern adds to its phases.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Interlude {
    Nothing,
    Restart,
    /// Each item is preceded by two forgeries, one far ahead and one with the same number.
    Forged,
    /// Repeats all phases in the next epoch, then the last phase in both epochs.
    Epoch,
    /// Time passes after each phase.
    Wait(u64),
}

/// The events that this promise covers.
fn interludes(promise: &Promise) -> Vec<Interlude> {
    let mut all = vec![Interlude::Nothing];
    if promise.restart_keeps.is_some() {
        all.push(Interlude::Restart);
    }
    if promise.forged {
        all.push(Interlude::Forged);
    }
    if promise.epochs {
        all.push(Interlude::Epoch);
    }
    if let Some(Lifetime { ms, unit_ms }) = promise.lifetime {
        let part = |parts: u64| ms / parts / unit_ms * unit_ms;
        // With waits of just over a third, a log stays full for two phases and has room in the last.
        let waits = [unit_ms, part(3) + unit_ms, part(2), ms - unit_ms, ms, ms + unit_ms];
        all.extend(waits.map(Interlude::Wait));
    }
    all
}

impl Pattern {
    fn steps(&self, promise: &Promise) -> Vec<Step> {
        let mut steps = SequenceBuilder::new(promise);
        steps.forges = self.interlude == Interlude::Forged;
        for (phase, positions) in self.phases.iter().enumerate() {
            steps.offer_all(positions);
            match self.interlude {
                Interlude::Restart if phase == self.after => steps.done.push(Step::Restart),
                Interlude::Wait(ms) => steps.now_ms += ms,
                _ => {}
            }
        }
        if self.interlude == Interlude::Epoch {
            steps.epoch = 1;
            self.phases.iter().for_each(|positions| steps.offer_all(positions));
            for epoch in [0, 1] {
                steps.epoch = epoch;
                steps.offer_all(&self.phases[3]);
            }
        }
        steps.done
    }
}

/// Word and window boundaries, and their neighbours.
fn edges(n: u64) -> Vec<u64> {
    let of_words = [1, 8, 16, 32, 64, 128, 256, 1 << 16, 1 << 32];
    // Many windows are a power of two in size but promise slightly less.
    let rounded = n.checked_next_power_of_two().unwrap_or(n);
    let of_window = [n, rounded, n.saturating_add(64), n.saturating_mul(2)];
    let edges = of_words.into_iter().chain(of_window);
    let mut edges: Vec<u64> = edges.flat_map(|edge| [edge - 1, edge, edge.saturating_add(1)]).collect();
    edges.sort_unstable();
    edges.dedup();
    edges.retain(|edge| *edge > 0);
    edges
}

/// Fills a window with one, all or alternate items, jumps, and then scans it in both directions.
fn window_patterns(promise: &Promise, n: u64) -> Vec<Pattern> {
    let mut patterns = Vec::new();
    for interlude in interludes(promise) {
        for (filled, every) in [(1, 1), (n, 1), (n, 2)] {
            for jump in edges(n).into_iter().filter(|jump| *jump <= promise.longest_jump()) {
                for start in starts(promise, jump.saturating_add(filled), jump, interlude) {
                    let mut opening = lead_in(promise, start);
                    let highest = start.saturating_add(filled - 1);
                    opening.extend(scan_positions(highest, start).into_iter().step_by(every));
                    let top = highest.saturating_add(jump);
                    let upwards = scan_positions(top, top.saturating_sub(n.saturating_add(BELOW_WINDOW)));
                    let downwards: Vec<u64> = upwards.iter().rev().copied().collect();
                    let orders = [[&downwards, &upwards], [&upwards, &downwards]];
                    let orders = if start == promise.first { &orders[..] } else { &orders[..1] };
                    for (after, [one, other]) in orders.iter().enumerate() {
                        let phases = [opening.clone(), vec![top], one.to_vec(), other.to_vec()];
                        patterns.push(Pattern { phases, interlude, after });
                    }
                }
            }
        }
    }
    patterns
}

/// Starting positions for a pattern that spans `length` numbers and ends with a jump: the first number, 63 above it,
/// and positions from which the jump reaches the last number, wraps, or crosses 2^32.
fn starts(promise: &Promise, length: u64, jump: u64, interlude: Interlude) -> Vec<u64> {
    let mut starts = vec![promise.first, promise.first.saturating_add(63)];
    if interlude == Interlude::Nothing {
        let ending_at = |top: u64| top.checked_sub(length - 1);
        let beyond = |end: u64| ending_at(end + 1 + jump / 2);
        starts.extend(if promise.wraps { beyond(promise.last) } else { ending_at(promise.last) });
        if !promise.wraps {
            starts.extend(beyond(u32::MAX.into()));
        }
    }
    starts.retain(|start| {
        promise.uses(*start) && (start - promise.first) / promise.longest_jump() < MAX_LEADING
    });
    starts
}

/// The jumps that take a sender to a position at which it cannot start.
fn lead_in(promise: &Promise, start: u64) -> Vec<u64> {
    let jump = promise.longest_jump();
    if promise.may_begin(start) {
        return Vec::new();
    }
    (0..=(start - promise.first) / jump).map(|index| promise.first + index * jump).collect()
}

/// All positions from `lowest` to `highest`. A long range is reduced to its ends and some word boundaries.
fn scan_positions(highest: u64, lowest: u64) -> Vec<u64> {
    let length = highest - lowest;
    if length < MAX_SCANNED {
        return (lowest..=highest).collect();
    }
    let words = (0..32).map(|part| (lowest + length / 32 * part) / 64 * 64);
    let mut positions: Vec<u64> = words.flat_map(|word| [word.saturating_sub(1), word, word + 1]).collect();
    positions.extend((lowest..lowest + 2 * BELOW_WINDOW).chain(highest - 2 * BELOW_WINDOW..=highest));
    positions.sort_unstable();
    positions.dedup();
    positions.retain(|position| *position >= lowest);
    positions
}

/// Fills a log and replays it, oldest or newest first. A full log then receives a second batch and a replay of both.
fn log_patterns(promise: &Promise, n: u64) -> Vec<Pattern> {
    let counts = if n > MAX_FILLED { vec![1, MAX_FILLED] } else { vec![1, n - 1, n, n + 1, 2 * n] };
    let full = n.min(MAX_FILLED);
    let mut patterns = Vec::new();
    let mut add = |count: u64, more: u64, interlude: Interlude| {
        let (first, second) = (promise.first, promise.first + count);
        let [old, new, all] =
            [first..second, second..second + more, first..second + more].map(Vec::from_iter);
        let all = if more > 0 { all } else { Vec::new() };
        let newest_first = |positions: &[u64]| positions.iter().rev().copied().collect();
        let phases = [old.clone(), newest_first(&old), new.clone(), newest_first(&all)];
        patterns.push(Pattern { phases: [old.clone(), old, new, all], interlude, after: 0 });
        patterns.push(Pattern { phases, interlude, after: 2 });
    };
    counts.into_iter().for_each(|count| add(count, 0, Interlude::Nothing));
    interludes(promise).into_iter().for_each(|interlude| add(full, full, interlude));
    patterns
}

/// A random mix of new items, duplicates and items near boundaries.
fn random(promise: &Promise, seed: u64, sender: u32) -> Vec<Step> {
    let mut draws = 0;
    let mut random_below = move |end: u64| {
        draws += 1;
        mixed(mixed(seed) ^ draws) % end
    };
    let (Memory::Window(n) | Memory::Capacity(n, _)) = promise.memory;
    let edges = edges(n);
    let starts = starts(promise, 64, 0, Interlude::Nothing);
    let start = *one_of(&starts, &mut random_below);
    let mut steps = SequenceBuilder::new(promise);
    steps.sender = sender;
    steps.offer_all(&lead_in(promise, start));
    let mut newest_epoch = 0;
    let mut highest = start;
    let mut offered = vec![(0, start)];
    for _ in 0..RANDOM_STEPS {
        if let Some(Lifetime { ms, unit_ms }) = promise.lifetime {
            let half = ms / 2 / unit_ms * unit_ms;
            steps.delay_ms = *one_of(&[0, 0, 0, unit_ms, ms - unit_ms, ms, ms + unit_ms], &mut random_below);
            if promise.future_ms > 0 {
                steps.skew_ms =
                    *one_of(&[0, unit_ms, promise.future_ms - unit_ms, promise.future_ms], &mut random_below);
            }
            if random_below(4) == 0 {
                steps.now_ms += one_of(&[unit_ms, half, ms - unit_ms, ms], &mut random_below);
            }
        }
        let near = match random_below(4) {
            0 => *one_of(&edges, &mut random_below),
            1 => random_below(n.saturating_add(BELOW_WINDOW)),
            _ => random_below(4),
        };
        let (epoch, position) = match random_below(10) {
            0..=3 => (newest_epoch, highest.saturating_add(near.min(promise.longest_jump()))),
            4..=6 => *one_of(&offered, &mut random_below),
            _ => (newest_epoch, highest.saturating_sub(near)),
        };
        steps.epoch = epoch;
        match random_below(40) {
            0 if promise.restart_keeps.is_some() => steps.done.push(Step::Restart),
            1 if promise.epochs => (newest_epoch, highest) = (newest_epoch + 1, promise.first),
            2..=9 if promise.forged => steps.push(position, false),
            _ => {
                steps.push(position, true);
                offered.push((epoch, position));
                if epoch == newest_epoch {
                    highest = highest.max(position);
                }
            }
        }
    }
    steps.done
}

fn one_of<'v, V>(values: &'v [V], random_below: &mut impl FnMut(u64) -> u64) -> &'v V {
    &values[usize::try_from(random_below(values.len() as u64)).expect("an index fits in usize")]
}

/// Builds a sequence in which duplicates keep their timestamps and time never goes backwards.
struct SequenceBuilder<'a> {
    promise: &'a Promise,
    done: Vec<Step>,
    sender: u32,
    epoch: u32,
    /// Whether each item is preceded by forgeries.
    forges: bool,
    /// The time that a new item spends in flight.
    delay_ms: u64,
    /// How far the sender's clock is ahead.
    skew_ms: u64,
    now_ms: u64,
    issued_ms: BTreeMap<(u32, u64), u64>,
}

impl<'a> SequenceBuilder<'a> {
    fn new(promise: &'a Promise) -> Self {
        let now_ms = promise.start_ms();
        let issued_ms = BTreeMap::new();
        Self {
            promise,
            done: Vec::new(),
            sender: 0,
            epoch: 0,
            forges: false,
            delay_ms: 0,
            skew_ms: 0,
            now_ms,
            issued_ms,
        }
    }

    /// Offers the items at these positions.
    fn offer_all(&mut self, positions: &[u64]) {
        let (Memory::Window(n) | Memory::Capacity(n, _)) = self.promise.memory;
        for position in positions {
            if self.forges {
                self.push(position.saturating_add(n), false);
                self.push(*position, false);
            }
            self.push(*position, true);
        }
    }

    /// Offers the item at this position if the position is valid.
    fn push(&mut self, position: u64, authentic: bool) {
        if !self.promise.uses(position) {
            return;
        }
        let mut item = Item { epoch: self.epoch, authentic, ..self.promise.item(position) };
        if self.promise.lifetime.is_some() {
            item.now_ms = self.now_ms;
            let issued_ms = self.issued_ms.entry((self.epoch, position));
            item.issued_ms = *issued_ms.or_insert(self.now_ms + self.skew_ms - self.delay_ms);
        }
        self.done.push(Step::Offer(self.sender, item));
    }
}
