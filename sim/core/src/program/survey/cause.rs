//! Tests whether expiry or eviction explains why a program has accepted a message twice.

use super::DEFAULT_BUDGET;
use super::bench::{Bench, SHORTEST_INTERVAL_US};
use super::experiment::{Experiment, Traffic};
use super::ladder::SECOND_US;
use super::observations::{Observations, ReplayResult};
use crate::plan::Plan;
use crate::program::Act;
use crate::words::{counted, round_time};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

/// Shorter bursts are in every plan, so they are no sign of eviction.
const LONG_BURST_MESSAGES: u64 = 8;

/// The work that one packet may take here. The failing run has already afforded as many packets.
const WORK_PER_PACKET: u64 = 100;

/// The sentence for the cause, if the program refuses a prompt replay, but accepts one at the age of `age_us`, or
/// after as many packets as `plan` has. `request_us` is its usual time for a packet.
pub fn describe_forgetting(
    plan: &Plan,
    age_us: u64,
    request_us: u64,
    stop: &Arc<AtomicBool>,
) -> Option<String> {
    let mut bench = Bench::new(plan)?;
    bench.interval_us = (4 * request_us).max(SHORTEST_INTERVAL_US);
    let burst_sizes = plan.actions.iter().filter_map(|action| match action.act.read() {
        Ok(Act::Send(burst)) => Some(u64::from(burst.count)),
        _ => None,
    });
    let packets: u64 = burst_sizes.clone().sum();
    let forgets = |experiment: &Experiment| {
        let seen = Observations::of(&bench, experiment, DEFAULT_BUDGET + packets * WORK_PER_PACKET, stop);
        seen.replay_of(0) == ReplayResult::Refused && seen.replay_of(1) == ReplayResult::Accepted
    };
    let prompt_us = bench.least_age_us(2);
    let offsets_ms = plan.nodes.iter().map(|node| node.clock.offset_ms);
    let lead_ms = offsets_ms.clone().max()? - offsets_ms.min()?;
    let expires_by =
        |age_us: u64, traffic| forgets(&bench.at_ages(&[prompt_us, prompt_us + age_us], lead_ms, traffic));
    if age_us >= SECOND_US && (expires_by(age_us, Traffic::Silent) || expires_by(age_us, Traffic::Busy)) {
        let age = round_time(age_us);
        return Some(format!(
            "the id expired: the program refuses a prompt replay, and accepts one after {age}"
        ));
    }
    // The burst also takes time, and its packets may only trigger a purge of expired ids.
    let is_evicted = burst_sizes.max()? >= LONG_BURST_MESSAGES
        && forgets(&Experiment::at_distances(&[0, packets]))
        && !expires_by(packets * bench.interval_us, Traffic::Busy);
    is_evicted.then(|| {
        format!(
            "the id was evicted: the program accepts a replay after {}, and refuses one of the same age without them",
            counted(packets, "newer packet")
        )
    })
}
