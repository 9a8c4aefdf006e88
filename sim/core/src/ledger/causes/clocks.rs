//! Records what each fault adds to the error of a wall clock, to find the one that made a timestamp fail.

use super::{Causes, Trail};
use crate::ledger::spans::{Lifetime, Period, PeriodId, Site};
use crate::plan::NodePlan;
use crate::units::{NodeId, SimTime};
use std::ops::Range;

const NS_PER_MS: i128 = 1_000_000;
const MILLION: i128 = 1_000_000;

/// How a fault changes a wall clock while it lasts.
#[derive(Clone, Copy)]
pub enum ClockError {
    Offset {
        ms: i64,
    },
    /// What the clock has gained remains afterwards.
    Drift {
        ppm: i32,
    },
    Freeze,
}

pub(super) struct ErrorShare {
    error: ClockError,
    during: Range<SimTime>,
    by: PeriodId,
}

impl ErrorShare {
    fn ahead_ns(&self, at: SimTime) -> i128 {
        let elapsed_ns = i128::from(at.min(self.during.end).0.saturating_sub(self.during.start.0));
        match self.error {
            ClockError::Drift { ppm } => elapsed_ns * i128::from(ppm) / MILLION,
            _ if !self.during.contains(&at) => 0,
            ClockError::Offset { ms } => i128::from(ms) * NS_PER_MS,
            ClockError::Freeze => -elapsed_ns,
        }
    }
}

/// A node's reading of its wall clock, at a true time.
#[derive(Clone, Copy)]
pub struct Stamp {
    pub node: NodeId,
    pub at: SimTime,
}

impl Trail {
    /// The timestamp that the sender has put on the message.
    pub fn stamp(&self, causes: &Causes) -> Stamp {
        Stamp { node: self.sender, at: self.handed_over_at(causes) }
    }
}

impl Causes {
    /// The end of an error that no fault's end undoes.
    pub const FOREVER: SimTime = SimTime(u64::MAX);

    pub(super) fn add_initial_clock_errors(&mut self, node: &NodePlan) {
        let site = Site::Node(node.id);
        for description in node.clock_faults() {
            self.spans.begin(Period::new(description.kind, Lifetime::Timed, site, self.now));
        }
        if let Some(by) = self.spans.latest(site, "clock-offset") {
            self.add_clock_error(node.id, ClockError::Offset { ms: node.clock.offset_ms }, Self::FOREVER, by);
        }
        if let Some(by) = self.spans.latest(site, "clock-rate") {
            let until = SimTime::from_us(self.plan.quiesce_us);
            self.add_clock_error(node.id, ClockError::Drift { ppm: node.clock.drift_ppm }, until, by);
        }
    }

    pub fn add_clock_error(&mut self, node: NodeId, error: ClockError, until: SimTime, by: PeriodId) {
        self.nodes[node.index()].clock_errors.push(ErrorShare { error, during: self.now..until, by });
    }

    /// The fault that has done most to put one reading ahead of the other.
    fn skew(&self, ahead: Stamp, behind: Stamp) -> Option<PeriodId> {
        let shares = |stamp: Stamp, sign: i128| {
            let errors = self.nodes[stamp.node.index()].clock_errors.iter();
            errors.map(move |share| (sign * share.ahead_ns(stamp.at), share.by))
        };
        let (ns, by) = shares(ahead, 1).chain(shares(behind, -1)).max()?;
        (ns > 0).then_some(by)
    }

    /// Why `judge` has forgotten messages that its clock takes for valid, which a true clock never does.
    pub fn forgot_early(&self, judge: NodeId) -> Option<PeriodId> {
        self.nodes[judge.index()].clock_errors.last().map(|share| share.by)
    }

    /// Why `judge` takes a timestamp to be in the future, which it never is by true clocks.
    pub fn too_new(&self, stamp: Stamp, judge: NodeId) -> Option<PeriodId> {
        self.skew(stamp, Stamp { node: judge, at: self.now })
    }

    /// Why `judge` takes a timestamp on a message to have expired. By true clocks, it does so at `expiry`.
    pub fn too_old(&self, trail: &Trail, stamp: Stamp, expiry: SimTime, judge: NodeId) -> Option<PeriodId> {
        if self.now < expiry {
            self.skew(Stamp { node: judge, at: self.now }, stamp)
        } else if trail.handed_over_at(self) < expiry {
            self.delay(trail)
        } else {
            None
        }
    }
}
