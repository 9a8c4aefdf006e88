//! Tests required limits directly, because a search samples only some packets, and each limit on its own.
//!
//! A steady stream sends the required number of packets in the required time, and goes on for at least as long again.
//! Each packet is replayed as late as the requirements allow.

use super::experiment::{Experiment, PlannedReplay, Traffic};
use super::lab::{Hit, Lab, Results};
use super::ladder::WEEK_US;
use super::observations::Observations;
use super::search::MAX_LINKS;
use super::{DEFAULT_BUDGET, Limit, Survey};
use crate::words::{count, counted, time};

/// More packets than this are sent only if the search has sent them too.
const MAX_PACKETS: u64 = 1_000_000;

/// A test ends once it has taken this many times the expected work, because the program is never idle.
const WORK_MARGIN: u64 = 10;

/// The least that a program must remember.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequiredMemory {
    TimeUs(u64),
    Packets(u64),
}

impl RequiredMemory {
    pub(super) const fn time_us(self) -> Option<u64> {
        if let Self::TimeUs(us) = self { Some(us) } else { None }
    }

    pub(super) const fn packets(self) -> Option<u64> {
        if let Self::Packets(packets) = self { Some(packets) } else { None }
    }
}

/// The result of a direct test.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct DirectTest {
    pub verdict: DirectVerdict,
    /// What was seen, as a clause.
    pub description: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DirectVerdict {
    /// Every replay at the edge was refused.
    Held,
    /// Replays displace newer entries, so it held only in a test that counts them as newer packets.
    HeldWithReplays,
    /// A replay was accepted, or the test did not finish.
    Missed,
}

/// The point at which packets are replayed. A value that is not required is 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
struct Edge {
    age_us: u64,
    packets: u64,
}

impl Edge {
    fn with(self, required: RequiredMemory) -> Self {
        match required {
            RequiredMemory::TimeUs(age_us) => Self { age_us, ..self },
            RequiredMemory::Packets(packets) => Self { packets, ..self },
        }
    }
}

impl Survey {
    /// Whether the search leaves it possible that the requirement is met. Only the search tries wrong clocks and silent
    /// senders, so it must have seen a required time.
    fn may_meet(&self, required: RequiredMemory) -> bool {
        match required {
            RequiredMemory::TimeUs(age_us) => Some(age_us) <= self.time.refused,
            RequiredMemory::Packets(packets) => {
                let limit = self.fewest_packets();
                limit.refused.is_some_and(|refused| packets <= refused.max(MAX_PACKETS))
                    && [&self.packets, &self.senders]
                        .iter()
                        .all(|limit| limit.accepted.is_none_or(|accepted| packets < accepted))
            }
        }
    }

    /// The direct test of a requirement. `None` if the search has already shown that it is not met.
    pub fn direct_test(&self, required: RequiredMemory) -> Option<&DirectTest> {
        self.direct_tests.iter().find(|(tested, _)| *tested == required).map(|(_, test)| test)
    }
}

impl Lab<'_> {
    /// Tests each requirement together with the highest one of the other kind.
    pub(crate) fn test_directly(&mut self, requirements: &[RequiredMemory]) {
        let mut requirements = requirements.to_vec();
        requirements.retain(|required| self.survey.may_meet(*required));
        let mut highest = Edge::default();
        for required in &requirements {
            let Edge { age_us, packets } = highest.with(*required);
            highest = Edge { age_us: age_us.max(highest.age_us), packets: packets.max(highest.packets) };
        }
        let shortest_interval_us = self.bench.interval_us;
        let mut tested: Vec<(Edge, DirectTest)> = Vec::new();
        for required in requirements {
            let edge = highest.with(required);
            let earlier = tested.iter().find(|(other, _)| *other == edge).map(|(_, test)| test.clone());
            let test = earlier.unwrap_or_else(|| self.test_edge(edge, shortest_interval_us));
            tested.push((edge, test.clone()));
            self.survey.direct_tests.push((required, test));
        }
    }

    fn test_edge(&mut self, edge: Edge, shortest_interval_us: u64) -> DirectTest {
        // As in the search, a replay arrives just before the age. It is sent in the middle of its tick.
        let age_us = edge.age_us.saturating_sub(2 * shortest_interval_us);
        let test_after = |lab: &mut Self, packets: u64, counts_replays| {
            lab.bench.interval_us = (2 * age_us / (2 * packets + 1)).max(shortest_interval_us);
            // At the edge, a replay may be refused only for its timestamp.
            let fresh_packets = lab.fresh_ticks(0).saturating_sub(1);
            if fresh_packets < packets {
                let test = lab.replay_each(fresh_packets, packets, counts_replays)?;
                if test.verdict == DirectVerdict::Missed {
                    return Some(test);
                }
            }
            lab.replay_each(packets, packets, counts_replays)
        };
        test_after(self, edge.packets, false)
            .or_else(|| test_after(self, edge.packets / 2, true))
            .expect("a test that counts replays always has a verdict")
    }

    /// Replays each packet of a stream after `distance` newer ones, for at least `least_replays` packets. Returns `None`
    /// if one was accepted only because of the other replays, unless it `counts_replays` as newer packets.
    fn replay_each(&mut self, distance: u64, least_replays: u64, counts_replays: bool) -> Option<DirectTest> {
        let work_per_replay = self.work_per_packet + 1;
        let affordable = (self.survey.budget / work_per_replay).min(WEEK_US / self.bench.interval_us);
        let replays = affordable.max(least_replays + 1).min(MAX_LINKS);
        let mut experiment = Experiment::new(Traffic::Burst);
        for original in 0..replays {
            experiment.add(PlannedReplay { rung: distance, original, at: original + distance });
        }
        let budget =
            DEFAULT_BUDGET + 2 * self.survey.budget + WORK_MARGIN * experiment.burst * work_per_replay;
        let mut seen = Observations::of(&self.bench, &experiment, budget, self.stop);
        let Results { refused, hit } = Results::of(&experiment, &seen);
        let age =
            time((distance * self.bench.interval_us + self.bench.interval_us / 2).next_multiple_of(1_000));
        let edge = format!("after {} and {age}", counted(distance, "newer packet"));
        let missed = |description| Some(DirectTest { verdict: DirectVerdict::Missed, description });
        if let Some(hit) = hit {
            if !counts_replays && self.needs_other_replays(&hit, budget) {
                return None;
            }
            if self.survey.required.accepted.is_none() {
                let mut limit = Limit::default();
                self.record(&hit, &mut limit);
                self.survey.required = limit;
            }
            return missed(format!(
                "it accepted a replay of packet {} {edge}",
                count(hit.replay.original + 1)
            ));
        }
        if let Some(error) = seen.error.take() {
            return missed(format!("it could not be run, because {error}"));
        }
        let sent = seen.originals().len() as u64;
        if refused.is_empty() || sent < experiment.burst.min(distance + least_replays + 1) {
            return missed(format!(
                "too few replays were answered {edge}; raise --survey-budget or --watchdog"
            ));
        }
        let verdict = if counts_replays { DirectVerdict::HeldWithReplays } else { DirectVerdict::Held };
        let replays = counted(refused.len() as u64, "replay");
        let others = if counts_replays { ", with as many replays in between" } else { "" };
        Some(DirectTest { verdict, description: format!("it refused {replays}, each {edge}{others}") })
    }

    /// Whether the replay is refused without those that came after its original. A cache may renew what it refuses.
    fn needs_other_replays(&self, hit: &Hit, budget: u64) -> bool {
        let mut alone = hit.experiment.leading_to(hit.replay);
        alone.add(hit.replay);
        if alone.replays.len() == hit.experiment.replays.len() {
            return false;
        }
        let Results { refused, .. } =
            Results::of(&alone, &Observations::of(&self.bench, &alone, budget, self.stop));
        refused.last().is_some_and(|replay| replay.original == hit.replay.original)
    }
}
