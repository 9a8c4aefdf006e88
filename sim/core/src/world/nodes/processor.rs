//! Models a node's processor cores and the cost of work on them.
//!
//! Work starts on the first core to become free, never before it is submitted, and each core does one thing
//! at a time. It takes its cost multiplied by the slowdowns that were active at submission. At quiescence,
//! the remaining work returns to normal speed.

use crate::plan::Costs;
use crate::units::{FaultId, SimTime};
use crate::world::completions::SlotKey;
use groundhog_engine::host::Work;
use smallvec::SmallVec;
use std::ops::Range;

/// The cost of some work in nanoseconds on one core. The costs of hashed bytes and of coded (encoded or
/// decoded) bytes are each rounded up.
pub(crate) fn cost_ns(work: &Work, costs: &Costs) -> u64 {
    let per_kib_cost_ns = |bytes: u32, kib_ns: u64| (u128::from(bytes) * u128::from(kib_ns)).div_ceil(1_024);
    let ns = u128::from(work.signatures) * u128::from(costs.signature_ns)
        + u128::from(work.verifications) * u128::from(costs.verification_ns)
        + per_kib_cost_ns(work.hashed_bytes, costs.hash_kib_ns)
        + per_kib_cost_ns(work.coded_bytes, costs.code_kib_ns);
    u64::try_from(ns).unwrap_or(u64::MAX)
}

/// The cores of one node.
#[derive(Clone, Debug)]
pub struct Processor {
    busy_until: SmallVec<SimTime, 8>,
    slowdowns: SmallVec<Slowdown, 1>,
    /// Work that was submitted during a slowdown or queued behind such work, in submission order.
    slowed_work: Vec<SlowedWork>,
}

/// The core that some work runs on, and when it ends. The default has always ended.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::world) struct PlacedWork {
    pub core: usize,
    pub ends_at: SimTime,
}

/// Work that may finish earlier once the slowdowns end.
#[derive(Clone, Copy, Debug)]
struct SlowedWork {
    /// The timer that fires when the work is done.
    timer: SlotKey,
    core: usize,
    /// Its duration at normal speed.
    cost_ns: u64,
    starts_at: SimTime,
    ends_at: SimTime,
}

/// An active fault that makes work take `factor` times as long.
#[derive(Clone, Copy, Debug)]
struct Slowdown {
    fault: FaultId,
    factor: u32,
}

impl SlowedWork {
    /// The remaining time at normal speed, rounded up.
    fn remaining_ns(&self, now: SimTime) -> u64 {
        // All of it remains if it has not started. The same is assumed if it has no duration, as when both
        // times have saturated.
        if self.starts_at >= now || self.ends_at <= self.starts_at {
            return self.cost_ns;
        }
        // Scale the cost by the fraction of the slowed duration that is left.
        let slowed_left_ns = u128::from(self.ends_at.0 - now.0);
        let slowed_total_ns = u128::from(self.ends_at.0 - self.starts_at.0);
        let remaining_ns = (u128::from(self.cost_ns) * slowed_left_ns).div_ceil(slowed_total_ns);
        u64::try_from(remaining_ns).expect("no more than its cost")
    }
}

impl Processor {
    /// Creates a processor with idle cores.
    ///
    /// # Panics
    /// If `cores` is 0.
    pub fn new(cores: u8) -> Self {
        assert!(cores > 0, "a node has at least one core");
        let busy_until = std::iter::repeat_n(SimTime(0), usize::from(cores)).collect();
        Self { busy_until, slowdowns: SmallVec::new(), slowed_work: Vec::new() }
    }

    /// Queues work on the first core to become free, preferring the lowest index, and returns its completion
    /// time.
    #[cfg(test)]
    pub fn occupy(&mut self, timer: SlotKey, now: SimTime, cost_ns: u64) -> SimTime {
        self.occupy_after(PlacedWork::default(), timer, now, cost_ns).ends_at
    }

    /// Like [`Self::occupy`], but if `previous` has not ended, queues the work behind it on its core.
    pub(in crate::world) fn occupy_after(
        &mut self,
        previous: PlacedWork,
        timer: SlotKey,
        now: SimTime,
        cost_ns: u64,
    ) -> PlacedWork {
        let factor = self.slowdown_factor();
        let core = if previous.ends_at > now {
            previous.core
        } else {
            let cores = 0..self.busy_until.len();
            cores.min_by_key(|core| self.busy_until[*core]).expect("a node has at least one core")
        };
        let starts_at = self.busy_until[core].max(now);
        let ends_at = starts_at.plus_ns(cost_ns.saturating_mul(factor));
        self.busy_until[core] = ends_at;
        // At quiescence, `heal_all` reschedules slowed work and any work that may be queued behind it.
        if factor > 1 || !self.slowed_work.is_empty() {
            self.slowed_work.retain(|work| work.ends_at > now);
            self.slowed_work.push(SlowedWork { timer, core, cost_ns, starts_at, ends_at });
        }
        PlacedWork { core, ends_at }
    }

    /// When the first core becomes free.
    pub(in crate::world) fn free_at(&self) -> SimTime {
        *self.busy_until.iter().min().expect("a node has at least one core")
    }

    /// When the last core becomes free.
    pub(in crate::world) fn idle_at(&self) -> SimTime {
        *self.busy_until.iter().max().expect("a node has at least one core")
    }

    /// Queues work that nothing waits for on the first core to become free, and returns when it runs.
    pub(in crate::world) fn occupy_unawaited(&mut self, now: SimTime, cost_ns: u64) -> Range<SimTime> {
        let busy_until = self.busy_until.iter_mut().min().expect("a node has at least one core");
        let starts_at = now.max(*busy_until);
        *busy_until = starts_at.plus_ns(cost_ns);
        starts_at..*busy_until
    }

    /// Discards all work after a crash. Slowdowns remain active.
    pub fn restart(&mut self) {
        self.busy_until.fill(SimTime(0));
        self.slowed_work.clear();
    }

    /// Makes new work take `factor` times as long. Simultaneous slowdowns multiply.
    pub(crate) fn begin_slow(&mut self, id: FaultId, factor: u32) {
        self.slowdowns.push(Slowdown { fault: id, factor: factor.max(1) });
    }

    /// Ends a slowdown, if it is active. Work that was already submitted keeps its completion time.
    pub(crate) fn end_slow(&mut self, id: FaultId) {
        self.slowdowns.retain(|slowdown| slowdown.fault != id);
    }

    /// Ends all slowdowns at quiescence, including for running and queued work. Returns the new completion
    /// time and the timer of all work that now finishes sooner.
    pub(crate) fn heal_all(&mut self, now: SimTime) -> Vec<(SimTime, SlotKey)> {
        self.slowdowns.clear();
        // When each core finishes the work that has been rescheduled so far, if it has any.
        let mut free_at: SmallVec<Option<SimTime>, 8> =
            std::iter::repeat_n(None, self.busy_until.len()).collect();
        let mut earlier_completions = Vec::new();
        for work in std::mem::take(&mut self.slowed_work).into_iter().filter(|work| work.ends_at > now) {
            // The first slowed work on a core may be queued behind work that was never slowed.
            let starts_at = free_at[work.core].unwrap_or_else(|| work.starts_at.max(now));
            let ends_at = starts_at.plus_ns(work.remaining_ns(now));
            free_at[work.core] = Some(ends_at);
            if ends_at < work.ends_at {
                earlier_completions.push((ends_at, work.timer));
            }
        }
        for (busy_until, free_at) in self.busy_until.iter_mut().zip(free_at) {
            *busy_until = free_at.unwrap_or(*busy_until);
        }
        earlier_completions
    }

    /// The fault that most slows down work that starts now.
    pub(in crate::world) fn slowed_by(&self) -> Option<FaultId> {
        let worst = self.slowdowns.iter().max_by_key(|slowdown| slowdown.factor)?;
        (worst.factor > 1).then_some(worst.fault)
    }

    /// The product of the factors of all active slowdowns.
    pub(in crate::world) fn slowdown_factor(&self) -> u64 {
        self.slowdowns.iter().map(|slowdown| u64::from(slowdown.factor)).fold(1, u64::saturating_mul)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::completions::Slots;

    const COSTS: Costs = Costs {
        signature_ns: 20_000,
        verification_ns: 50_000,
        hash_kib_ns: 1_000,
        code_kib_ns: 500,
        handler_ns: 5_000,
    };

    /// Submits work at `now` and returns when it completes.
    fn completion_time(processor: &mut Processor, now: SimTime, cost_ns: u64) -> SimTime {
        processor.occupy(SlotKey::default(), now, cost_ns)
    }

    #[test]
    fn costs_add_up_and_round_up() {
        // Each row is some work and its cost in nanoseconds. The second costs
        // 20,000 + 2 * 50,000 + 1,000 + 2 * 500. Hashing costs just under 1 ns per byte, which is rounded up.
        let table = [
            (Work::default(), 0),
            (Work { signatures: 1, verifications: 2, hashed_bytes: 1_024, coded_bytes: 2_048 }, 122_000),
            (Work { hashed_bytes: 1, ..Work::default() }, 1),
            (Work { hashed_bytes: 1_025, ..Work::default() }, 1_001),
        ];
        for (work, ns) in table {
            assert_eq!(cost_ns(&work, &COSTS), ns);
        }
        let highest_costs = Costs { signature_ns: u64::MAX, ..COSTS };
        assert_eq!(cost_ns(&Work { signatures: 2, ..Work::default() }, &highest_costs), u64::MAX);
    }

    #[test]
    fn work_waits_for_the_core_that_is_free_first() {
        let mut processor = Processor::new(2);
        let verification_ns = cost_ns(&Work { verifications: 1, ..Work::default() }, &COSTS);
        let now = SimTime(1_000);
        // A verification takes 50,000 ns. The third job queues behind the second, and the fourth finds idle
        // cores.
        assert_eq!(completion_time(&mut processor, now, 2 * verification_ns), SimTime(101_000));
        assert_eq!(completion_time(&mut processor, now, verification_ns), SimTime(51_000));
        assert_eq!(completion_time(&mut processor, now, verification_ns), SimTime(101_000));
        assert_eq!(completion_time(&mut processor, SimTime(500_000), verification_ns), SimTime(550_000));
    }

    #[test]
    fn the_work_of_one_task_is_serial_although_a_core_is_idle() {
        let mut processor = Processor::new(2);
        let timer = SlotKey::default();
        let first = processor.occupy_after(PlacedWork::default(), timer, SimTime(0), 100);
        assert_eq!(processor.occupy_after(first, timer, SimTime(10), 100).ends_at, SimTime(200));
        assert_eq!(completion_time(&mut processor, SimTime(10), 100), SimTime(110));
    }

    #[test]
    fn slow_processors_take_longer_until_the_fault_ends() {
        let mut processor = Processor::new(1);
        // Each job costs 1,000 ns. The combined factor is 4, then 8, then 2, and finally 1.
        processor.begin_slow(FaultId(1), 4);
        assert_eq!(completion_time(&mut processor, SimTime(0), 1_000), SimTime(4_000));
        processor.begin_slow(FaultId(2), 2);
        assert_eq!(completion_time(&mut processor, SimTime(4_000), 1_000), SimTime(12_000));
        processor.end_slow(FaultId(1));
        assert_eq!(completion_time(&mut processor, SimTime(12_000), 1_000), SimTime(14_000));
        // Ending a fault again has no effect. Quiescence ends fault 2, and finds no work left to speed up.
        processor.end_slow(FaultId(1));
        assert_eq!(processor.heal_all(SimTime(14_000)), []);
        assert_eq!(completion_time(&mut processor, SimTime(14_000), 1_000), SimTime(15_000));
    }

    #[test]
    fn quiescence_restores_normal_speed_and_keeps_the_order() {
        let mut processor = Processor::new(1);
        assert_eq!(completion_time(&mut processor, SimTime(0), 100), SimTime(100));
        // Two jobs are slowed 1,000 times, and end at 100,100 and 150,100. A job at normal speed queues
        // behind them.
        processor.begin_slow(FaultId(1), 1_000);
        // Three distinct timer keys, one for each job.
        let mut timers = Slots::<(), ()>::default();
        let timers = [(); 3].map(|()| timers.open(()));
        processor.occupy(timers[0], SimTime(0), 100);
        processor.occupy(timers[1], SimTime(0), 50);
        processor.end_slow(FaultId(1));
        assert_eq!(processor.occupy(timers[2], SimTime(0), 10), SimTime(150_110));
        // At quiescence the first job is half done, so the three jobs need 50, 50 and 10 ns more.
        let earlier_completions = processor.heal_all(SimTime(50_100));
        let times = [50_150, 50_200, 50_210].map(SimTime);
        assert_eq!(earlier_completions, times.into_iter().zip(timers).collect::<Vec<_>>());
        assert_eq!(completion_time(&mut processor, SimTime(50_100), 5), SimTime(50_215));
        assert_eq!(processor.heal_all(SimTime(50_100)), []);
    }

    #[test]
    fn extremely_slow_work_finishes_soon_after_quiescence() {
        let mut processor = Processor::new(2);
        processor.begin_slow(FaultId(1), u32::MAX);
        processor.begin_slow(FaultId(2), u32::MAX);
        processor.begin_slow(FaultId(3), u32::MAX);
        for _ in 0..10 {
            assert_eq!(completion_time(&mut processor, SimTime(7), 1_000), SimTime(u64::MAX));
        }
        let earlier_completions = processor.heal_all(SimTime(1_000));
        assert_eq!(earlier_completions.len(), 10);
        assert!(
            earlier_completions.iter().all(|(ends_at, _)| *ends_at <= SimTime(1_000 + 10 * 1_000)),
            "{earlier_completions:?}"
        );
    }

    #[test]
    fn a_restart_frees_the_cores_but_keeps_the_slowdown() {
        let mut processor = Processor::new(1);
        processor.begin_slow(FaultId(1), 3);
        completion_time(&mut processor, SimTime(0), 1_000_000);
        processor.restart();
        // The new job starts at once, and takes three times its cost.
        assert_eq!(completion_time(&mut processor, SimTime(10), 100), SimTime(310));
    }
}
