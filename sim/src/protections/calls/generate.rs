//! Generates the settings, calls and faults of each node.
//!
//! Every argument is sampled anew for each call, on a logarithmic scale that reaches beyond the node's limits, or
//! around one of them. Each node has its own probability for each argument. Otherwise nearly every message would have
//! some flaw, and none would get far into the engine.

use super::call::{Call, MAX_SETTING_FACTOR, Unit, Verb};
use super::{guard, streams};
use crate::plan::{Action, ClockFault, Death, Dice, DiskFault, DiskOperation, Draft, Entry, FaultKind, When};
use crate::units::{ActionId, NodeId};
use std::collections::BTreeMap;

const MAX_STEPS: u64 = 60;
const LATEST_STEP_US: u64 = 80 * 86_400_000_000;

/// A node gets this many units of work, times a power of two whose probability is its reciprocal. Each size of run thus
/// gets the same share of the time. A unit is a frame, or [`BYTES_PER_WORK`] of data.
const BASE_WORK: u64 = 256;
const MAX_WORK_DOUBLINGS: u32 = 8;
const BYTES_PER_WORK: u64 = 16_384;

pub fn add_calls_and_faults(draft: &mut Draft) {
    draft.chaos_us = 0;
    for node in 0..draft.scenario.nodes as u16 {
        let mut dice = draft.dice("calls", node.into());
        let work_left = BASE_WORK << dice.bits().trailing_zeros().min(MAX_WORK_DOUBLINGS);
        Generator { dice, work_left, rates: BTreeMap::new(), limits: Vec::new(), received: Vec::new() }
            .add_steps(draft, NodeId(node));
    }
    draft.end_us = draft.chaos_us;
}

struct Generator {
    dice: Dice,
    work_left: u64,
    /// The probability of each unusual choice, in thousandths.
    rates: BTreeMap<&'static str, u64>,
    /// The node's settings and constant limits.
    limits: Vec<(Unit, u64)>,
    /// The work of each `Receive`, and the sequence after its last.
    received: Vec<(u64, u64)>,
}

impl Generator {
    fn add_steps(&mut self, draft: &mut Draft, node: NodeId) {
        let action = |at_us, call| Action { id: ActionId(0), at_us, node, act: Entry::of(&call) };
        draft.actions.push(action(0, self.open()));
        let mut now_us = 0;
        for _ in 0..self.dice.between(MAX_STEPS / 10, MAX_STEPS) {
            let pause_us = 1 + self.logarithmic(20_000) + 1_000 * self.unusual("pause", Unit::Ms);
            now_us = LATEST_STEP_US.min(now_us + pause_us);
            let mut until_us = None;
            if let Some(fault) = self.fault(node) {
                if matches!(fault, FaultKind::Disk { .. }) {
                    until_us = Some(now_us + 1_000 * (1 + self.amount(Unit::Ms)));
                }
                draft.fault(When::Time { us: now_us }, until_us, fault);
            } else if let Some(call) = self.call() {
                draft.actions.push(action(now_us, call));
            }
            draft.chaos_us = draft.chaos_us.max(until_us.unwrap_or(now_us) + 1);
        }
    }

    fn sometimes(&mut self, choice: &'static str) -> bool {
        let rates = [(0, 4), (60, 3), (250, 2), (600, 1)];
        let rate = *self.rates.entry(choice).or_insert_with(|| self.dice.weighted(&rates));
        self.dice.per_mille(rate)
    }

    fn unusual(&mut self, choice: &'static str, unit: Unit) -> u64 {
        if self.sometimes(choice) { self.amount(unit).max(1) } else { 0 }
    }

    /// A number up to `max`, of which each length in bits is equally likely.
    fn logarithmic(&mut self, max: u64) -> u64 {
        let bound = 1 << self.dice.between(0, (u64::BITS - max.leading_zeros()).into());
        self.dice.between(bound / 2, max.min(bound - 1))
    }

    fn amount(&mut self, unit: Unit) -> u64 {
        let limits = Vec::from_iter(self.limits.iter().filter(|limit| limit.0 == unit).map(|limit| limit.1));
        let amount = match (self.dice.pick(&limits), self.dice.below(4)) {
            (Some(&limit), 0) => limit - self.logarithmic(limit),
            (Some(&limit), 1) => limit + self.logarithmic(limit),
            _ => self.logarithmic(limits.iter().max().map_or(unit.max(), |largest| 2 * largest)),
        };
        amount.min(unit.max())
    }

    fn open(&mut self) -> Call {
        let verb = self.dice.weighted(&[(Verb::OpenStreams, 2), (Verb::OpenGuard, 1)]);
        let mut with = BTreeMap::new();
        verb.declare(&mut |name, unit, default| {
            let value = self.unusual("setting", Unit::UpTo(default * MAX_SETTING_FACTOR));
            with.insert(name.to_owned(), value);
            self.limits.push((unit, if value == 0 { default } else { value }));
            default
        });
        self.limits.extend(if verb == Verb::OpenGuard { guard::CONSTANTS } else { streams::CONSTANTS });
        with.retain(|_, value| *value > 0);
        Call { verb, name: String::new(), with }
    }

    fn fault(&mut self, node: NodeId) -> Option<FaultKind> {
        match self.dice.below(3) {
            0 if self.sometimes("crash") => {
                let death = *self.dice.pick(&[Death::Process, Death::Power])?;
                Some(FaultKind::Crash { node, death, down_us: self.logarithmic(1_000_000), survivors: None })
            }
            1 if self.sometimes("clock step") => {
                let by_ms = self.amount(Unit::Ms).max(1).cast_signed() * self.dice.pick(&[-1, 1])?;
                Some(FaultKind::Clock { node, fault: ClockFault::Step { by_ms } })
            }
            2 if self.sometimes("disk fault") => {
                use DiskFault::*;
                let faults = [Error, Error, NoSpace, FailedFlush, FailedDirectoryFlush { read_only: false }];
                let fault = *self.dice.pick(&faults)?;
                let only_reads = fault == Error && self.dice.per_mille(500);
                let operations = if only_reads { vec![DiskOperation::Read] } else { Vec::new() };
                let skip = self.logarithmic(7) as u32;
                Some(FaultKind::Disk {
                    node,
                    fault,
                    operations,
                    skip,
                    count: 1 + self.logarithmic(15) as u32,
                })
            }
            _ => None,
        }
    }

    /// `None` if the sampled call has nothing to repeat, or needs too much of the remaining work.
    fn call(&mut self) -> Option<Call> {
        let verb =
            self.dice.weighted(&[(Verb::Receive, 4), (Verb::Repeat, 3), (Verb::Tend, 2), (Verb::Send, 1)]);
        let mut with = BTreeMap::from_iter(
            verb.arguments().into_iter().map(|(name, unit)| (name, self.unusual(name, unit))),
        );
        let mut name = String::new();
        if verb == Verb::Repeat {
            let latest = self.received.len().checked_sub(1)?;
            let index = latest - self.logarithmic(latest as u64) as usize;
            self.work_left = self.work_left.checked_sub(self.received[index].0)?;
            name = format!("m{index}");
        } else if verb != Verb::Tend {
            let work = self.fit(&mut with);
            self.work_left = self.work_left.checked_sub(work)?;
            // Sequences follow those of the previous call, unless they skip some or are late.
            let next = self.received.last().map_or(1, |(_, next)| *next) + self.unusual("gap", Unit::Count);
            with.insert("sequence", next.saturating_sub(self.unusual("late", Unit::Count)));
            if verb == Verb::Receive {
                name = format!("m{}", self.received.len());
                self.received.push((work, next + with["more"] + 1));
            }
        }
        let given = with.into_iter().filter(|(_, value)| *value > 0);
        Some(Call { verb, name, with: given.map(|(name, value)| (name.to_owned(), value)).collect() })
    }

    /// Samples sizes again that would leave too little work for other calls. Returns the work of the messages.
    fn fit(&mut self, with: &mut BTreeMap<&'static str, u64>) -> u64 {
        let max_work = self.work_left / 3;
        if with["bytes"] > max_work * BYTES_PER_WORK {
            with.insert("bytes", self.logarithmic(max_work * BYTES_PER_WORK));
        }
        let chunks = with["bytes"].checked_div(with["chunk_kib"] * 1_024).unwrap_or(0);
        let work_of_one = 1 + with["bytes"] / BYTES_PER_WORK + chunks;
        if with["more"] > max_work / work_of_one {
            with.insert("more", self.logarithmic(max_work / work_of_one));
        }
        (with["more"] + 1) * work_of_one
    }
}
