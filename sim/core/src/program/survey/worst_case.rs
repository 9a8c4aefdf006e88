//! Finds the packet that a program forgets soonest.
//!
//! A program may drop many ids at once, so the first ids of a process are often the ones that it keeps longest. Three
//! steps lead from any accepted replay to the worst case:
//!
//! 1. Find the newest packet that had been forgotten by then.
//! 2. Find the lowest rung at which the replay of that packet is accepted.
//! 3. *Patrol*: go on sending, and keep replaying packets at the rung below. If one is accepted, start again.

use super::Limit;
use super::experiment::{Experiment, PlannedReplay, Traffic};
use super::lab::{Hit, Lab, Results};
use super::ladder::{self, WEEK_US};
use crate::program::attacks::guarantee::round_durations_us;
use crate::sorted::SortedSet;

/// Each round lowers the limit. Only random eviction needs more than two or three.
const MAX_ROUNDS: usize = 12;

/// The shorter links of a chain, in thousandths of the longer ones. The golden ratio keeps a chain out of step with any
/// period of the program.
const SHORT_LINK_PER_MILLE: u64 = 618;

/// The replays between a packet and its own count as newer packets, unless they are fewer than those divided by this.
const NEGLIGIBLE_DIVISOR: u64 = 50;

/// What a search may send without making the program forget for another reason.
#[derive(Clone, Copy)]
pub(super) struct Room {
    /// A patrol sends originals at least up to this tick, if it has enough links.
    pub last_tick: u64,
    /// The most replays of a patrol. Each is a link in a chain.
    pub links: u64,
    /// The most replays whose original has been sent and not replayed yet.
    pub overlap: u64,
    /// Whether a patrol that ends early may add replays at round uptimes.
    pub has_round_uptimes: bool,
    /// A later replay is refused for its timestamp, which shows nothing.
    pub fresh_ticks: u64,
}

pub(super) struct WorstCase<'a, 'b> {
    pub lab: &'a mut Lab<'b>,
    pub room: Room,
    /// An experiment without replays, which has the traffic and the clock of a patrol.
    pub empty: Experiment,
}

impl WorstCase<'_, '_> {
    /// Lowers the limit that the first packets of a process have shown, with `hit` if a replay was accepted.
    pub fn find(&mut self, mut limit: Limit, mut hit: Option<Hit>) -> Limit {
        let first_refused = limit.refused;
        if hit.is_none()
            && let Some(rung) = first_refused
        {
            (hit, limit.searched) = self.patrol(self.empty.clone(), 0, self.ticks(rung));
        }
        limit.intact_until = hit.as_ref().map_or(0, |hit| hit.intact_until);
        for round in 0..MAX_ROUNDS {
            let Some(found) = hit.take() else { break };
            let mut newest = self.newest_forgotten(found.clone());
            // The replays of the first experiment can make a small cache look smaller. Those of a patrol cannot.
            if round > 0 && newest.replay.rung > found.replay.rung {
                newest = found;
            }
            let worst = self.earliest_replay(newest, limit.refused.take());
            self.lab.record(&worst, &mut limit);
            limit.searched = worst.replay.at;
            let Some(rung) = self.rungs_below(worst.replay.rung).pop() else { break };
            hit = self.confirm(&worst, rung, &mut limit);
        }
        if let Some(unexamined) = hit {
            self.lab.record(&unexamined, &mut limit);
        }
        limit.is_lower_later = limit.accepted.is_some() && limit.accepted <= first_refused;
        limit
    }

    fn counts_packets(&self) -> bool {
        self.empty.traffic.counts_packets()
    }

    /// The ticks from an original to its replay at this rung.
    fn ticks(&self, rung: u64) -> u64 {
        if self.counts_packets() { rung } else { self.lab.bench.ticks_within(rung) }
    }

    /// The lowest rung that covers this many ticks.
    fn rung(&self, ticks: u64) -> u64 {
        if self.counts_packets() {
            return ticks;
        }
        let rungs = self.rungs_below(WEEK_US);
        rungs.into_iter().find(|rung| self.ticks(*rung) >= ticks).unwrap_or(WEEK_US)
    }

    fn rungs_below(&self, limit: u64) -> Vec<u64> {
        let (mut rungs, least) = if self.counts_packets() {
            (ladder::distances(limit), 0)
        } else {
            (ladder::ages_us(), self.lab.bench.least_age_us(0))
        };
        rungs.retain(|rung| (least..limit).contains(rung));
        rungs
    }

    /// Replays packets at the moment of `hit`, from the newest to the oldest. In that order, a refusal cannot push an
    /// untried entry out of a cache.
    fn newest_forgotten(&mut self, hit: Hit) -> Hit {
        let mut base = hit.experiment.leading_to(hit.replay);
        // New packets replace the replays that were left out, in case those helped to evict the entry.
        let left_out = (hit.experiment.replays.len() - base.replays.len() - 1) as u64;
        let at = hit.replay.at + if base.traffic == Traffic::Burst { left_out } else { 0 };
        base.add_traffic(at);
        let tries = if self.counts_packets() { self.room.overlap.max(at / 8) } else { self.room.overlap };
        let mut newest = hit;
        let mut remembered = at + 1;
        while tries > 0 && newest.replay.original + 1 < remembered {
            let oldest = newest.replay.original;
            let step = (remembered - oldest).div_ceil(tries + 1);
            let originals: Vec<u64> = (oldest..remembered).step_by(step as usize).collect();
            let mut experiment = base.clone();
            // A cache may rotate only when a packet arrives.
            experiment.add_original(remembered.min(at));
            for (delay, &original) in (0..).zip(originals.iter().rev()) {
                experiment.add_original(original);
                experiment.replays.push(PlannedReplay { rung: 0, original, at: at + delay });
            }
            let Some(mut found) = self.lab.run(&experiment).hit else { break };
            let PlannedReplay { original, at: replayed_at, .. } = found.replay;
            found.replay.rung = if self.counts_packets() {
                // Some caches also record a refused packet.
                let replays = replayed_at - at;
                at - original + if replays > (at - original) / NEGLIGIBLE_DIVISOR { replays } else { 0 }
            } else {
                self.rung(replayed_at - original).min(newest.replay.rung)
            };
            remembered = remembered.min(original + step);
            newest = Hit { intact_until: newest.intact_until, ..found };
        }
        newest
    }

    /// Replays the original of `hit` at lower rungs. `refused` is the rung that other packets have passed.
    fn earliest_replay(&mut self, mut hit: Hit, refused: Option<u64>) -> Hit {
        let mut untried = self.rungs_below(hit.replay.rung);
        // This packet is no worse than the others, which the patrol will confirm.
        if untried.last().copied() == refused {
            return hit;
        }
        // It has probably lasted as long as the older packets did.
        untried.retain(|rung| hit.replay.original + self.ticks(*rung) >= hit.intact_until);
        for attempt in 0.. {
            // A cache that drops all its ids fails at one of the two lowest rungs.
            let index = if attempt < 2 { 0 } else { untried.len() / 2 };
            let Some(&rung) = untried.get(index) else { break };
            let (experiment, _) = self.replay_again(&hit, rung);
            match self.lab.run(&experiment).hit {
                Some(earlier) => {
                    hit = earlier;
                    untried.truncate(index);
                }
                None => untried = untried.split_off(index + 1),
            }
        }
        hit
    }

    /// The experiment of `hit`, with its last replay moved to another rung.
    fn replay_again(&self, hit: &Hit, rung: u64) -> (Experiment, PlannedReplay) {
        let replay = PlannedReplay { rung, at: hit.replay.original + self.ticks(rung), ..hit.replay };
        let mut experiment = hit.experiment.leading_to(replay);
        experiment.add(replay);
        (experiment, replay)
    }

    /// Replays the original of `worst` at this lower rung, and patrols from there.
    fn confirm(&mut self, worst: &Hit, rung: u64, limit: &mut Limit) -> Option<Hit> {
        let (mut experiment, replay) = self.replay_again(worst, rung);
        experiment.traffic = self.empty.traffic;
        let mut length = self.ticks(rung);
        if self.counts_packets() {
            // Each replay of the patrol may renew an older entry, which then counts as a newer packet.
            let safe_length = worst.replay.rung.saturating_sub(2 * self.chains(length));
            length = length.min(safe_length.max(1));
        }
        // No other replay may precede this one.
        let (hit, searched) = self.patrol(experiment, replay.at + 1 - length, length);
        if hit.is_none() && searched >= replay.at {
            limit.searched = limit.searched.max(searched);
            limit.refused = Some(rung);
        }
        hit
    }

    /// How many chains of replays a patrol interleaves. More of them find a memory that is only a little shorter.
    fn chains(&self, length: u64) -> u64 {
        let affordable = if self.counts_packets() {
            length / 100
        } else {
            self.room.links.saturating_mul(length) / self.room.last_tick / 2
        };
        affordable.max(1).min(self.room.overlap)
    }

    /// Adds chains of replays, in which each replay follows the original of the next, so that no moment is left out.
    /// Also returns the tick up to which they were refused.
    fn patrol(&mut self, mut experiment: Experiment, start: u64, length: u64) -> (Option<Hit>, u64) {
        let length = length.min(self.room.fresh_ticks);
        let lengths = [length, (length * SHORT_LINK_PER_MILLE / 1_000).max(1)];
        let rungs = lengths.map(|length| self.rung(length));
        let chains = if length == 0 { 0 } else { self.chains(length) };
        let mut ends: Vec<u64> = (0..chains).map(|chain| start + chain * length / chains).collect();
        // A generation that is a little shorter than `length` ends only then.
        let last_tick = self.room.last_tick.max(length);
        let mut originals = SortedSet::new();
        for link in 0..self.room.links.checked_div(chains).unwrap_or(0) as usize {
            for end in ends.iter_mut().filter(|end| **end <= last_tick) {
                let replay =
                    PlannedReplay { rung: rungs[link % 2], original: *end, at: *end + lengths[link % 2] };
                if originals.insert(replay.original) {
                    experiment.add(replay);
                }
                *end = replay.at;
            }
        }
        let chains_end = experiment.end();
        if self.room.has_round_uptimes && chains > 0 {
            for uptime_us in round_durations_us(WEEK_US).chain([WEEK_US]) {
                let tick = uptime_us.saturating_sub(self.lab.bench.start_us) / self.lab.bench.interval_us;
                if tick > experiment.end() + length {
                    let original = tick - length / 2;
                    experiment.add(PlannedReplay { rung: rungs[0], original, at: original + length });
                }
            }
        }
        if experiment.replays.is_empty() {
            return (None, 0);
        }
        let Results { refused, hit } = self.lab.run(&experiment);
        let last = refused.iter().rfind(|replay| replay.at < chains_end);
        (hit, last.map_or(0, |replay| replay.at))
    }
}
