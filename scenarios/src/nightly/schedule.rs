//! Shares the workers' time by measured cost. It reads no clock, and knows no scenario.
//!
//! Each *account* stands for a scenario or for the random settings. The next run is that of the account which will then
//! have had the least time for its weight.

use std::time::Duration;

/// A scenario gets at most this fraction of the time of all workers, while others can use the rest.
const LARGEST_SHARE_DIVISOR: u32 = 10;

/// All scenarios together get this many times as much as the random settings.
const SCENARIOS_PER_RANDOM: u64 = 4;

#[derive(Clone, Default)]
pub struct TimeShare {
    pub weight: u64,
    /// The finished runs, and their time.
    pub runs: u64,
    pub spent: Duration,
    /// The expected time of a run, until one has finished.
    pub estimate: Option<Duration>,
    pub running: u32,
    pub is_closed: bool,
}

impl TimeShare {
    fn expected_time(&self) -> Option<Duration> {
        if self.runs > 0 { Some(self.spent.div_f64(self.runs as f64)) } else { self.estimate }
    }
}

pub struct Schedule {
    /// The scenarios, followed by the random settings.
    pub accounts: Vec<TimeShare>,
    largest_share: Duration,
}

impl Schedule {
    /// `worker_time` is the time of all workers in the whole nightly run.
    pub fn new(mut scenarios: Vec<TimeShare>, worker_time: Duration) -> Self {
        let weight = scenarios.iter().map(|account| account.weight).fold(0, u64::saturating_add);
        scenarios.push(TimeShare { weight: weight / SCENARIOS_PER_RANDOM, ..TimeShare::default() });
        Self { accounts: scenarios, largest_share: worker_time / LARGEST_SHARE_DIVISOR }
    }

    pub const fn random_settings(&self) -> usize {
        self.accounts.len() - 1
    }

    /// The index of the account whose run should start now, or `None` if no run could finish.
    pub fn next(&self, time_left: Duration) -> Option<usize> {
        let rank = |index: usize| {
            let account = &self.accounts[index];
            let expected = account.expected_time();
            if account.is_closed || expected.is_some_and(|expected| expected > time_left) {
                return None;
            }
            // Runs of unknown length could otherwise occupy all workers.
            let unknown_runs = if expected.is_none() { account.running } else { 0 };
            let total = account.spent + expected.unwrap_or_default() * (account.running + 1);
            let time_per_weight = total.as_nanos() / u128::from(account.weight.max(1));
            Some((unknown_runs, total, time_per_weight, index))
        };
        let random = self.random_settings();
        let scenarios = (0..random).filter_map(rank);
        let scenario = scenarios.min_by_key(|(unknown_runs, total, time_per_weight, _)| {
            (*unknown_runs, *total > self.largest_share, *time_per_weight)
        });
        let candidates = scenario.into_iter().chain(rank(random));
        let best =
            candidates.min_by_key(|(unknown_runs, _, time_per_weight, _)| (*unknown_runs, *time_per_weight));
        best.map(|(.., index)| index)
    }

    pub fn start(&mut self, index: usize) {
        self.accounts[index].running += 1;
    }

    pub fn finish(&mut self, index: usize, time: Duration) {
        let account = &mut self.accounts[index];
        account.running -= 1;
        account.runs += 1;
        account.spent += time;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cmp::Reverse;
    use std::collections::BinaryHeap;

    const NIGHT: Duration = Duration::from_mins(20);

    /// Plays a night on a simulated clock, and returns each account's percentage of the workers' time. A scenario is a
    /// weight and the mean seconds of a run. Runs that the end of the night stops count as idle time.
    fn percentages(workers: u32, scenarios: &[(u64, u64)]) -> Vec<u128> {
        let accounts =
            scenarios.iter().map(|(weight, _)| TimeShare { weight: *weight, ..TimeShare::default() });
        let mut schedule = Schedule::new(accounts.collect(), NIGHT * workers);
        let mut running = BinaryHeap::new();
        let mut now = Duration::ZERO;
        for turn in 0.. {
            while running.len() < workers as usize
                && let Some(index) = schedule.next(NIGHT - now)
            {
                schedule.start(index);
                let mean = Duration::from_secs(scenarios.get(index).map_or(1, |(_, seconds)| *seconds));
                let time = mean * (1 + turn % 3) / 2;
                running.push(Reverse((now + time, index, time)));
            }
            let Some(Reverse((end, index, time))) = running.pop().filter(|Reverse((end, ..))| *end <= NIGHT)
            else {
                break;
            };
            schedule.finish(index, time);
            now = end;
        }
        let percentage =
            |account: &TimeShare| (100 * account.spent.as_millis()).div_ceil((NIGHT * workers).as_millis());
        schedule.accounts.iter().map(percentage).collect()
    }

    #[test]
    fn many_workers_finish_runs_until_the_end_and_no_scenario_gets_more_than_a_tenth() {
        let mut scenarios = vec![(1_000, 1), (250, 400), (250, 60)];
        scenarios.extend([(250, 2); 9]);
        let mut shares = percentages(32, &scenarios);
        // Each share is rounded up.
        assert!(shares.iter().sum::<u128>() >= 90 + shares.len() as u128, "{shares:?}");
        assert!(shares.pop().is_some_and(|random| (20..=25).contains(&random)), "{shares:?}");
        assert!(shares.iter().all(|share| (5..=11).contains(share)), "{shares:?}");
    }

    #[test]
    fn few_scenarios_share_the_time_by_weight_whatever_their_runs_cost() {
        assert!(percentages(2, &[(1_000, 1), (1_000, 50)])[..2].iter().all(|share| *share >= 35));
        let weighted = percentages(2, &[(1_000, 1), (250, 1)]);
        assert!(weighted[0] > 3 * weighted[1], "{weighted:?}");
    }
}
