//! A survey reports the shortest memory of a cache, whichever ways of forgetting it combines.

use groundhog_core::plan::dice::Dice;
use groundhog_core::program::survey::Survey;
use groundhog_sim::plan::{Scenario, generate};
use groundhog_sim::program::prelude::*;
use groundhog_sim::program::protected;
use std::sync::Arc;

const BUDGET: u64 = 1_000;
const WEEK_MS: u64 = 7 * 24 * 3_600_000;

/// At each multiple of `period`, drops the ids that are at least `kept` old. Both count milliseconds or packets.
///
/// A period of 1 makes a TTL or a cap, a period of `kept` makes two generations, and keeping 0 makes a wipe.
#[derive(Clone, Copy, Debug)]
struct Purge {
    kept: u64,
    period: u64,
}

impl Purge {
    fn sample(kept: u64, dice: &mut Dice) -> Self {
        let periods = [1, kept, dice.between(1, kept)];
        Self { kept, period: *dice.pick(&periods).unwrap() }
    }

    const fn spares(self, added: u64, now: u64) -> bool {
        added + self.kept > now - now % self.period
    }
}

#[derive(Clone, Debug, Default)]
struct Design {
    by_time: Vec<Purge>,
    by_count: Vec<Purge>,
    records_at_most: Option<u64>,
    fresh_ms: Option<u64>,
    /// Whether a duplicate is recorded again.
    renews: bool,
}

impl Design {
    /// Its limits are within the range that the budget allows a survey to search.
    fn sample(dice: &mut Dice) -> Self {
        let mut design = Self { renews: dice.per_mille(300), ..Self::default() };
        if dice.per_mille(600) {
            design.by_count.push(Purge::sample(dice.between(20, 300), dice));
        }
        match dice.below(12) {
            0 => design.records_at_most = Some(dice.between(100, 800)),
            1 | 2 => design.by_count.push(Purge { kept: dice.below(2), period: dice.between(100, 800) }),
            _ => {}
        }
        if dice.per_mille(400) {
            design.fresh_ms = dice.pick(&[30_000, 300_000, 3_600_000]).copied();
        }
        for _ in 0..dice.below(3) {
            let kept = match design.fresh_ms {
                // The survey stays two seconds within each end of the window.
                Some(fresh_ms) => dice.between(fresh_ms / 5, 2 * fresh_ms - 5_000),
                None => dice.between(30, 300) * 10_u64.pow(dice.between(2, 5) as u32),
            };
            design.by_time.push(Purge::sample(kept, dice));
        }
        if dice.per_mille(200) {
            // Each replay covers as much uptime as a packet is remembered. A wipe by count allows only a few.
            let covered_ms = design.time_ms().min(design.fresh_ms.unwrap_or(WEEK_MS)).min(WEEK_MS / 50);
            let replays = if design.packets() == 0 { 5 } else { 50 };
            design.by_time.push(Purge { kept: 0, period: dice.between(covered_ms, replays * covered_ms) });
        }
        design
    }

    fn forgets_at_once(&self) -> bool {
        self.records_at_most.is_some() || self.by_count.iter().any(|purge| purge.kept == 0)
    }

    fn time_ms(&self) -> u64 {
        let shortest = self.by_time.iter().map(|purge| purge.kept).min();
        shortest.unwrap_or(WEEK_MS)
    }

    fn packets(&self) -> u64 {
        let fewest = self.by_count.iter().map(|purge| purge.kept.saturating_sub(1)).min();
        if self.forgets_at_once() { 0 } else { fewest.unwrap_or(BUDGET) }
    }
}

impl Program for Design {
    const ID: &'static str = "design";

    fn live(&self, peer: Peer) -> BoxFuture<'static, ()> {
        let Self { by_time, by_count, records_at_most, fresh_ms, renews } = self.clone();
        Box::pin(async move {
            let started_ms = peer.host().wall_now().0;
            let mut added = BTreeMap::new();
            let mut count = 0;
            peer.ready();
            loop {
                let work = peer.next().await;
                let wall_ms = peer.host().wall_now().0;
                let packet = match work {
                    Work::Packet(packet) => packet,
                    Work::Send(message) => {
                        peer.send(&message, wall_ms.to_le_bytes().to_vec().into());
                        continue;
                    }
                };
                let stamp_ms = u64::from_le_bytes(packet.bytes[..].try_into().unwrap());
                if fresh_ms.is_some_and(|fresh_ms| wall_ms.abs_diff(stamp_ms) > fresh_ms) {
                    peer.refuse(packet, "stale");
                    continue;
                }
                let uptime_ms = wall_ms - started_ms;
                let is_known = added.get(&packet.id()).is_some_and(|&(added_ms, number)| {
                    by_time.iter().all(|purge| purge.spares(added_ms, uptime_ms))
                        && by_count.iter().all(|purge| purge.spares(number, count))
                });
                if (renews || !is_known) && records_at_most.is_none_or(|most| count < most) {
                    count += 1;
                    added.insert(packet.id(), (uptime_ms, count));
                }
                if is_known { peer.refuse(packet, "replay") } else { peer.act(packet) }
            }
        })
    }
}

#[test]
#[ignore = "slow"]
fn a_survey_is_never_above_the_true_limits_and_at_most_15_percent_below() {
    let is_close = |reported: u64, truth: u64| reported <= truth && reported * 100 >= truth * 85;
    let mut wrong = Vec::new();
    // These seeds include the rare caches in which a duplicate alone pushes out an id.
    for seed in 320..520 {
        let design = Design::sample(&mut Dice::new(seed, "design", 0));
        let base = generate(&Scenario::new("design", protected(design.clone()), 2), 0);
        let survey = Survey::run(&base, BUDGET, &Arc::default());
        let time_ms = if design.forgets_at_once() { 0 } else { design.time_ms() };
        if !is_close(survey.time().as_millis() as u64, time_ms)
            || !is_close(survey.packets(), design.packets())
        {
            wrong.push(format!("{seed}: {design:?}\n{survey}"));
        }
    }
    assert!(wrong.is_empty(), "{} are wrong:\n{}", wrong.len(), wrong.join("\n\n"));
}
