//! A node's wall clock and monotonic clock, as functions of true simulated time.
//!
//! A [`Clock`] stores its state as of its last change, and extrapolates from there. The monotonic clock
//! starts when the machine boots and never goes back. [`Clock::monotonic_reaches`] converts one of its
//! readings back to true time, to schedule a timer. A process crash keeps both clocks.
//!
//! The machine boots at the start and after a power failure, which can make the wall clock wrong in two ways.
//! The node's `ClockPlan` can add an error each time, which is corrected after a fixed delay (`BootError`).
//! The fault `BehindAtBoot` models a restored snapshot, and sets the clock back only the next time.
//!
//! Quiescence never steps the wall clock back. A clock that is behind steps forward to true time, and one
//! that is ahead runs at half speed until true time catches up.
//!
//! All arithmetic is in integers. The *unit* is a millionth of a nanosecond, in which a drift in parts per
//! million is exact.

#[cfg(test)]
mod tests;
mod tolerance;

pub use tolerance::spread;

use crate::plan::{ClockFault, ClockPlan, Death};
pub use crate::units::EPOCH_MS;
pub(crate) use crate::units::MAX_DRIFT_PPM;
use crate::units::{FaultId, SimTime};
use groundhog_engine::units::{MonotonicNs, WallMs};
use smallvec::SmallVec;

/// The maximum clock error and the longest sleep: 100 years of 365.25 days.
pub(crate) const CENTURY_MS: u64 = 3_155_760_000_000;

/// The drift of a wall clock that is ahead at quiescence, until true time catches up: half speed.
pub(crate) const SLEW_PPM: i64 = -500_000;

/// Clocks count in millionths of a nanosecond, so a drift of 1 ppm adds one unit per true nanosecond.
const UNITS_PER_NS: i128 = 1_000_000;
const UNITS_PER_MS: i128 = 1_000_000 * UNITS_PER_NS;
const CENTURY_UNITS: i128 = CENTURY_MS as i128 * UNITS_PER_MS;
const CENTURY_NS: u64 = CENTURY_MS * 1_000_000;

/// The consequences of a clock change that the caller, the world, must handle.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[must_use]
pub struct ClockChange {
    /// The wall clock's old and new readings, if it stepped.
    pub set: Option<(WallMs, WallMs)>,
    /// Whether wake-up times must be recomputed with [`Clock::monotonic_reaches`].
    pub monotonic_changed: bool,
    /// When to call [`Clock::correct`].
    pub correct_at: Option<SimTime>,
}

#[derive(Clone, Copy, Debug)]
struct ActiveFault {
    id: FaultId,
    fault: ClockFault,
    /// For [`ClockFault::BehindAtBoot`]: whether a boot has applied it.
    applied: bool,
}

/// A wall clock error that a boot introduced and that has not been corrected yet.
#[derive(Clone, Copy, Debug)]
struct BootError {
    by_units: i128,
    correct_at: SimTime,
}

/// The clocks of one node.
#[derive(Clone, Debug, Default)]
pub struct Clock {
    plan: ClockPlan,
    /// The true time at which `error` and `monotonic` were last updated.
    anchor: SimTime,
    /// Wall clock minus true time, in units, ignoring any freeze.
    error: i128,
    /// The monotonic clock, in units since the machine booted.
    monotonic: i128,
    /// The reading of a frozen wall clock, in units since the Unix epoch.
    frozen: Option<i128>,
    boot_error: Option<BootError>,
    faults: SmallVec<ActiveFault, 2>,
    quiesced: bool,
}

impl Clock {
    /// Creates the clocks of a machine that has not booted yet, at true time zero.
    pub fn new(plan: ClockPlan) -> Self {
        Self { plan, error: clamp_to_century(i128::from(plan.offset_ms) * UNITS_PER_MS), ..Self::default() }
    }

    /// Reads the wall clock, which never shows a time before 1970.
    pub fn wall_now(&self, now: SimTime) -> WallMs {
        let ms = self.wall_units(now).max(0) / UNITS_PER_MS;
        WallMs(u64::try_from(ms).expect("a wall clock is at most two centuries wrong"))
    }

    /// Reads the monotonic clock.
    pub fn monotonic_now(&self, now: SimTime) -> MonotonicNs {
        MonotonicNs(u64::try_from(self.monotonic_units(now) / UNITS_PER_NS).unwrap_or(u64::MAX))
    }

    /// Whether the machine is paused: its tasks do not run.
    pub fn is_paused(&self) -> bool {
        self.has_fault(|fault| matches!(fault, ClockFault::Pause))
    }

    /// The first true time from `now` on at which the monotonic clock reads at least `at`, capped at the
    /// next full century. Returns `None` while the machine is paused. The result is valid until a
    /// [`ClockChange`] reports `monotonic_changed`.
    pub fn monotonic_reaches(&self, now: SimTime, at: MonotonicNs) -> Option<SimTime> {
        let rate = self.monotonic_rate();
        if rate == 0 {
            return None;
        }
        // Count from the anchor, where `self.monotonic` was read.
        let missing_units = (i128::from(at.0) * UNITS_PER_NS - self.monotonic).max(0);
        // Round up, so that the clock has reached the reading by then.
        let missing_ns = (missing_units + rate - 1) / rate;
        let true_ns = i128::from(self.anchor.0) + missing_ns;
        let next_century_ns = (now.0 / CENTURY_NS + 1).saturating_mul(CENTURY_NS);
        let reached = u64::try_from(true_ns).unwrap_or(u64::MAX).min(next_century_ns);
        Some(SimTime(reached).max(now))
    }

    /// Starts the clocks for a boot of the node. `previous_crash` is `None` for the first boot.
    ///
    /// A process crash keeps both clocks. Otherwise the machine boots: its monotonic clock restarts at zero
    /// and its wall clock may be wrong.
    pub fn boot(&mut self, now: SimTime, previous_crash: Option<Death>) -> ClockChange {
        if previous_crash == Some(Death::Process) {
            return ClockChange::default();
        }
        let change = self.apply_change(now, |clock| {
            clock.monotonic = 0;
            // Undo an uncorrected error of the previous boot, so that errors do not add up.
            if let Some(boot_error) = clock.boot_error.take() {
                clock.step_wall_clock(-boot_error.by_units);
            }
            if clock.quiesced {
                return;
            }
            clock.apply_behind_at_boot_faults();
            clock.apply_planned_boot_error(now);
        });
        ClockChange { correct_at: self.boot_error.map(|boot_error| boot_error.correct_at), ..change }
    }

    /// Corrects the error that the boot introduced, if the correction is due.
    pub fn correct(&mut self, now: SimTime) -> ClockChange {
        self.apply_change(now, |clock| {
            if let Some(boot_error) = clock.boot_error.take_if(|boot_error| boot_error.correct_at <= now) {
                clock.step_wall_clock(-boot_error.by_units);
            }
        })
    }

    /// Starts a fault.
    ///
    /// # Panics
    /// If called after quiescence.
    pub(crate) fn begin_fault(&mut self, now: SimTime, id: FaultId, fault: ClockFault) -> ClockChange {
        assert!(!self.quiesced, "no fault follows quiescence");
        self.apply_change(now, |clock| {
            if let ClockFault::Step { by_ms } = fault {
                // A step is over at once, so it does not become an active fault.
                return clock.step_wall_clock(i128::from(by_ms) * UNITS_PER_MS);
            }
            if fault == ClockFault::Freeze && clock.frozen.is_none() {
                clock.frozen = Some(clock.wall_units(now));
            }
            clock.faults.push(ActiveFault { id, fault, applied: false });
        })
    }

    /// Ends a fault, if it is active. A clock that was frozen or set back at boot steps to the time that it
    /// would show without the fault.
    pub(crate) fn end_fault(&mut self, now: SimTime, id: FaultId) -> ClockChange {
        self.apply_change(now, |clock| {
            let Some(index) = clock.faults.iter().position(|active| active.id == id) else { return };
            let ended = clock.faults.remove(index);
            if let ClockFault::BehindAtBoot { by_ms } = ended.fault
                && ended.applied
            {
                clock.step_wall_clock(i128::from(by_ms) * UNITS_PER_MS);
            }
            if !clock.has_fault(|fault| matches!(fault, ClockFault::Freeze)) {
                clock.frozen = None;
            }
        })
    }

    /// Ends all faults and brings the wall clock to true time without stepping it back. From now on, the
    /// plan's drift affects only the monotonic clock.
    pub fn quiesce(&mut self, now: SimTime) -> ClockChange {
        let before = self.wall_now(now);
        let change = self.apply_change(now, |clock| {
            clock.faults.clear();
            clock.frozen = None;
            clock.boot_error = None;
            // A clock that is behind steps forward now. One that is ahead keeps its error, which
            // `unfrozen_error_units` then reduces over time.
            clock.error = clock.error.max(0);
            clock.quiesced = true;
        });
        assert!(self.wall_now(now) >= before, "quiescing never steps a clock back");
        change
    }

    /// The active faults that a boot has applied, each with the milliseconds by which it set the clock back.
    pub(in crate::world) fn behind_since_boot(&self) -> impl Iterator<Item = (FaultId, u64)> {
        self.faults.iter().filter_map(|active| match active.fault {
            ClockFault::BehindAtBoot { by_ms } if active.applied => Some((active.id, by_ms)),
            _ => None,
        })
    }

    /// Sets the wall clock back for each `BehindAtBoot` fault that no earlier boot has applied.
    fn apply_behind_at_boot_faults(&mut self) {
        let mut behind_units = 0;
        for active in self.faults.iter_mut().filter(|active| !active.applied) {
            if let ClockFault::BehindAtBoot { by_ms } = active.fault {
                active.applied = true;
                behind_units += i128::from(by_ms) * UNITS_PER_MS;
            }
        }
        self.step_wall_clock(-behind_units);
    }

    /// Adds the temporary error that the plan gives the wall clock at every boot of the machine, if any.
    fn apply_planned_boot_error(&mut self, now: SimTime) {
        let ClockPlan { corrected_after_us, wrong_at_boot_ms, .. } = self.plan;
        if corrected_after_us == 0 || wrong_at_boot_ms == 0 {
            return;
        }
        let by_units = clamp_to_century(i128::from(wrong_at_boot_ms) * UNITS_PER_MS);
        let correct_at = now.plus_ns(SimTime::from_us(corrected_after_us).0);
        self.step_wall_clock(by_units);
        self.boot_error = Some(BootError { by_units, correct_at });
    }

    fn has_fault(&self, predicate: impl Fn(&ClockFault) -> bool) -> bool {
        self.faults.iter().any(|active| predicate(&active.fault))
    }

    /// Advances the anchor to `now`, calls `apply`, and reports how the clocks changed.
    fn apply_change(&mut self, now: SimTime, apply: impl FnOnce(&mut Self)) -> ClockChange {
        let old_wall = self.wall_now(now);
        let old_rate = self.monotonic_rate();
        let old_monotonic = self.monotonic_now(now);
        let error = self.unfrozen_error_units(now);
        let monotonic_units = self.monotonic_units(now);
        assert!(now >= self.anchor, "true time never goes back");
        self.anchor = now;
        self.error = error;
        self.monotonic = monotonic_units;
        apply(self);
        let new_wall = self.wall_now(now);
        let wall_step = (old_wall != new_wall).then_some((old_wall, new_wall));
        let monotonic_changed = old_rate != self.monotonic_rate() || old_monotonic != self.monotonic_now(now);
        ClockChange { set: wall_step, monotonic_changed, correct_at: None }
    }

    /// Steps the wall clock, frozen or not.
    fn step_wall_clock(&mut self, by_units: i128) {
        self.error = clamp_to_century(self.error.saturating_add(by_units));
        self.frozen = self.frozen.map(|reading| reading.saturating_add(by_units));
    }

    /// The oscillator's drift: that of the plan plus that of all active faults.
    pub(in crate::world) fn drift_ppm(&self) -> i64 {
        let faults = self.faults.iter().map(|active| match active.fault {
            ClockFault::Drift { ppm } => i64::from(ppm),
            _ => 0,
        });
        (i64::from(self.plan.drift_ppm) + faults.sum::<i64>()).clamp(-MAX_DRIFT_PPM, MAX_DRIFT_PPM)
    }

    /// Units of monotonic time in a true nanosecond.
    fn monotonic_rate(&self) -> i128 {
        if self.is_paused() { 0 } else { UNITS_PER_NS + i128::from(self.drift_ppm()) }
    }

    fn elapsed_ns(&self, now: SimTime) -> i128 {
        i128::from(now.0.saturating_sub(self.anchor.0))
    }

    fn monotonic_units(&self, now: SimTime) -> i128 {
        self.monotonic + self.monotonic_rate() * self.elapsed_ns(now)
    }

    /// The error of the wall clock as it would be if it were not frozen.
    fn unfrozen_error_units(&self, now: SimTime) -> i128 {
        let elapsed_ns = self.elapsed_ns(now);
        if self.quiesced {
            (self.error + i128::from(SLEW_PPM) * elapsed_ns).max(0)
        } else {
            clamp_to_century(self.error + i128::from(self.drift_ppm()) * elapsed_ns)
        }
    }

    /// The wall clock's reading minus true time, including any freeze.
    pub(in crate::world::clock) fn error_units(&self, now: SimTime) -> i128 {
        self.wall_units(now) - true_units(now)
    }

    /// How far the wall clock is ahead of true time.
    pub(in crate::world) fn error_ns(&self, now: SimTime) -> i128 {
        self.error_units(now) / UNITS_PER_NS
    }

    /// What the wall clock shows, in units since the Unix epoch.
    fn wall_units(&self, now: SimTime) -> i128 {
        self.frozen.unwrap_or_else(|| true_units(now) + self.unfrozen_error_units(now))
    }
}

/// True time, in units since the Unix epoch.
const fn true_units(now: SimTime) -> i128 {
    EPOCH_MS as i128 * UNITS_PER_MS + now.0 as i128 * UNITS_PER_NS
}

fn clamp_to_century(units: i128) -> i128 {
    units.clamp(-CENTURY_UNITS, CENTURY_UNITS)
}
