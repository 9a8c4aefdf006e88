//! Generates the settings, calls and faults of one engine.
//!
//! A defect usually needs a few unusual things together, and nothing else in the way. So each node first samples
//!
//! - which arguments, verbs and faults it uses at all, and how often. Otherwise nearly every message would have some
//!   flaw, and none would get far into the engine;
//! - one order of magnitude each for counts, bytes and times. Its settings and most of its arguments are near that,
//!   because a limit matters only to arguments of its own size.
//!
//! Some nodes also have a [theme](super::themes). Every argument is then sampled anew for each call.

use super::arguments::{ARG, Argument};
use super::call::{Call, Verb};
use super::engine::{Engine, Unit};
use super::settings::Setting;
use super::themes::{self, ONLY_IN_THEMES, Theme};
use groundhog_core::plan::{ClockFault, Death, Dice, DiskFault, DiskOperation, FaultKind};
use groundhog_core::units::NodeId;
use std::collections::BTreeMap;

/// The options of honest traffic, which every node uses, and those that two nodes in three use. The others are rare.
const USUAL: [&str; 3] = [ARG.more.name, ARG.bytes.name, ARG.handler_ms.name];
const COMMON: [&str; 5] = ["pause", "gap", ARG.held_ahead_ms.name, ARG.flipped_bit.name, "rewind"];

/// The share of the nodes that have one setting at one of these values, if it allows that. The large ones would
/// change in a narrower integer.
const EXTREME_PER_MILLE: u64 = 150;
const EXTREMES: [i64; 8] =
    [i64::MIN, -1, 0, 1 << 16, (1 << 16) * 1_000 + 1, 1 << 32, (1 << 32) + 1, i64::MAX];

/// The share of the nodes with a theme, and of their calls that have each of its options.
const THEME_PER_MILLE: u64 = 500;
const THEME_RATE: u64 = 500;

const LATEST_STEP_US: u64 = 80 * 86_400_000_000;

/// The pauses before the last `Tend` calls, which deliver the mail that still waits. Each is twice the one before.
const FINAL_PASSES: u64 = 10;
const FIRST_FINAL_PAUSE_US: u64 = 4_000_000;

/// The work of a small node, and of one that reaches a large limit. A unit is a frame, or [`BYTES_PER_WORK`] of data.
const SMALL_WORK: u64 = 512;
const LARGE_WORK: u64 = 12_288;
const BYTES_PER_WORK: u64 = 4_096;

/// The largest magnitudes that a small and a large node can afford. Small settings stand in for larger limits.
const MAGNITUDES: [(Unit, u64, u64); 3] =
    [(Unit::Count, 64, 10_000), (Unit::Bytes, 16_384, 4 << 20), (Unit::Ms, u64::MAX, u64::MAX)];

/// Calls and faults, each after its time in microseconds. A fault may have an end too.
#[derive(Default)]
pub struct Timeline {
    pub calls: Vec<(u64, Call)>,
    pub faults: Vec<(u64, Option<u64>, FaultKind)>,
}

impl Timeline {
    /// The first call opens the engine. Without a `faulty_node`, there are no faults and more flawed messages.
    pub fn generate(engine: &'static Engine, mut dice: Dice, faulty_node: Option<NodeId>) -> Self {
        // Large nodes take about half of the time.
        let large_unit = dice.weighted(&[(None, 92), (Some(Unit::Bytes), 6), (Some(Unit::Count), 2)]);
        let has_theme = faulty_node.is_some() && large_unit.is_none() && dice.per_mille(THEME_PER_MILLE);
        let theme = has_theme.then(|| dice.weighted(themes::of(engine.opening)));
        let mut generator = Generator {
            engine,
            theme,
            work_left: if large_unit.is_some() { LARGE_WORK } else { SMALL_WORK },
            density: dice.between(50, if faulty_node.is_some() { 250 } else { 750 }),
            dice,
            rates: theme.iter().flat_map(|theme| theme.options).map(|option| (*option, THEME_RATE)).collect(),
            weights: BTreeMap::new(),
            magnitudes: BTreeMap::new(),
            clock_offset_ms: 0,
            received: Vec::new(),
            timeline: Self::default(),
        };
        let settings = generator.settings(large_unit);
        generator.timeline.calls.push((0, Call::new(engine.opening, String::new(), settings)));
        generator.add_steps(faulty_node);
        generator.timeline
    }
}

struct Generator {
    dice: Dice,
    engine: &'static Engine,
    theme: Option<&'static Theme>,
    work_left: u64,
    /// The share of the rare options that the node uses at all, and the probability of each option, in thousandths.
    density: u64,
    rates: BTreeMap<&'static str, u64>,
    /// The weight of each [`Unit::Choice`], and that of choosing none.
    weights: BTreeMap<Option<&'static str>, u32>,
    magnitudes: BTreeMap<Unit, u64>,
    clock_offset_ms: i64,
    received: Vec<Receive>,
    timeline: Timeline,
}

#[derive(Clone, Copy)]
struct Receive {
    work: u64,
    next_sequence: u64,
    /// The node's wall clock at that call, relative to the start of the run.
    wall_ms: i64,
}

impl Generator {
    fn add_steps(&mut self, faulty_node: Option<NodeId>) {
        let mut verbs = vec![(Verb::Receive, 6)];
        for verb in self.engine.other_calls.iter().map(|(verb, _)| *verb).chain([Verb::Repeat]) {
            verbs.push((verb, self.one_of(if self.theme.is_some() { &[1, 3] } else { &[0, 1, 3] })));
        }
        let mut now_us = 0;
        for _ in 0..self.dice.between(20, 150) {
            let pause_us = 2 + self.logarithmic(20_000) + 1_000 * self.unusual("pause", Unit::Ms);
            now_us += pause_us;
            if now_us > LATEST_STEP_US || self.work_left < SMALL_WORK / 16 {
                now_us -= pause_us;
                break;
            }
            let verb = self.dice.weighted(&verbs);
            let wall_ms = (now_us / 1_000).cast_signed() + self.clock_offset_ms;
            if let Some(fault) = faulty_node.and_then(|node| self.fault(node)) {
                self.add_fault(now_us, fault);
            } else if let Some((call, original)) = self.call(verb, wall_ms) {
                // A protection that forgets by time is weakest if a replay meets the clock of its original.
                let by_ms = original.map_or(0, |original| original.wall_ms - wall_ms);
                if let Some(node) = faulty_node
                    && by_ms < 0
                    && self.sometimes("rewind")
                {
                    let fault = FaultKind::Clock { node, fault: ClockFault::Step { by_ms } };
                    self.add_fault(now_us - 1, fault);
                }
                self.timeline.calls.push((now_us, call));
            }
        }
        if verbs.iter().any(|(verb, _)| *verb == Verb::Tend) {
            for pass in 0..FINAL_PASSES {
                now_us += FIRST_FINAL_PAUSE_US << pass;
                self.timeline.calls.push((now_us, Call::new(Verb::Tend, String::new(), BTreeMap::new())));
            }
        }
    }

    fn add_fault(&mut self, at_us: u64, fault: FaultKind) {
        let mut until_us = None;
        match fault {
            FaultKind::Disk { .. } => until_us = Some(at_us + 1_000 * self.amount(Unit::Ms)),
            FaultKind::Clock { fault: ClockFault::Step { by_ms }, .. } => self.clock_offset_ms += by_ms,
            _ => {}
        }
        self.timeline.faults.push((at_us, until_us, fault));
    }

    fn one_of<T: Copy>(&mut self, items: &[T]) -> T {
        *self.dice.pick(items).expect("there are items")
    }

    fn is_in_theme(&self, option: &str) -> bool {
        self.theme.is_some_and(|theme| theme.options.contains(&option))
    }

    fn sometimes(&mut self, option: &'static str) -> bool {
        if !self.rates.contains_key(option) {
            let rate = if USUAL.contains(&option) {
                self.one_of(&[300, 600, 1_000])
            } else if COMMON.contains(&option) {
                self.one_of(&[0, 250, 600])
            } else if self.dice.per_mille(self.density) {
                self.one_of(&[100, 300, 600])
            } else {
                0
            };
            self.rates.insert(option, rate);
        }
        self.dice.per_mille(self.rates[option])
    }

    fn unusual(&mut self, option: &'static str, unit: Unit) -> u64 {
        if self.sometimes(option) { self.amount(unit) } else { 0 }
    }

    fn choice(&mut self) -> Option<&'static str> {
        if self.weights.is_empty() {
            let arguments = Verb::Receive.arguments(self.engine).into_iter().flatten();
            let choices =
                arguments.filter(|argument| argument.unit == Unit::Choice).map(|choice| Some(choice.name));
            for choice in choices.chain([None]) {
                let weight = match self.theme {
                    None => self.one_of(&[0, 1, 4]),
                    Some(_) if choice.is_some_and(|name| self.is_in_theme(name)) => 4,
                    Some(_) => u32::from(choice.is_none()),
                };
                self.weights.insert(choice, weight);
            }
        }
        let weights = Vec::from_iter(self.weights.clone().into_iter().filter(|(_, weight)| *weight > 0));
        if weights.is_empty() { None } else { self.dice.weighted(&weights) }
    }

    /// A number up to `max`, of which each length in bits is equally likely.
    fn logarithmic(&mut self, max: u64) -> u64 {
        let bound = 1 << self.dice.between(0, (u64::BITS - max.leading_zeros()).into());
        self.dice.between(bound / 2, max.min(bound - 1))
    }

    /// At least 1, and usually from half of the unit's magnitude to a few times that.
    fn amount(&mut self, unit: Unit) -> u64 {
        if let Unit::Bit(bits) = unit {
            return self.dice.between(1, bits);
        }
        let amount = match (self.magnitudes.get(&unit).copied(), self.dice.below(16)) {
            (None, _) => self.logarithmic(unit.largest()),
            // Only a time costs nothing if it is huge.
            (_, 0) if unit == Unit::Ms => self.logarithmic(unit.largest()),
            (Some(magnitude), 0..4) => self.logarithmic(magnitude),
            (Some(magnitude), 4) => magnitude + self.dice.below(3) - 1,
            (Some(magnitude), _) => {
                let low = (magnitude << self.dice.below(if unit == Unit::Bytes { 2 } else { 3 })) / 2;
                self.dice.between(low, 2 * low)
            }
        };
        amount.clamp(1, unit.largest())
    }

    /// Each magnitude is that of a default limit, or a random one to which settings are then changed.
    fn settings(&mut self, large_unit: Option<Unit>) -> BTreeMap<&'static str, i64> {
        let mut settings = self.engine.settings();
        settings.retain(|setting| !ONLY_IN_THEMES.contains(&setting.name));
        let defaults = settings.iter().map(|setting| (setting.unit, setting.default.unsigned_abs()));
        let limits = Vec::from_iter(defaults.chain(self.engine.constants.iter().copied()));
        let mut shares_changed = BTreeMap::new();
        for (unit, small, large) in MAGNITUDES {
            let is_large = large_unit == Some(unit);
            let range = if is_large { small + 1..=large } else { 0..=small };
            let in_range =
                Vec::from_iter(limits.iter().filter(|limit| limit.0 == unit && range.contains(&limit.1)));
            let (magnitude, share_changed) = match self.dice.pick(&in_range) {
                Some((_, limit)) if is_large || self.dice.per_mille(500) => (*limit, self.density / 4),
                _ if unit == Unit::Ms => (1_000 * self.logarithmic(3_600), self.one_of(&[300, 1_000])),
                _ => (self.logarithmic(small), self.one_of(&[300, 300, 1_000])),
            };
            self.magnitudes.insert(unit, magnitude.max(1));
            shares_changed.insert(unit, share_changed);
        }
        let mut with = BTreeMap::new();
        for setting in &settings {
            if self.dice.per_mille(shares_changed.get(&setting.unit).copied().unwrap_or(500)) {
                with.insert(
                    setting.name,
                    self.amount(setting.unit).cast_signed().min(1.max(4 * setting.default)),
                );
            }
        }
        if self.dice.per_mille(EXTREME_PER_MILLE) {
            let mut candidates = Vec::new();
            for Setting { name, default, range, .. } in settings {
                let is_unusual =
                    |value: &i64| range.contains(value) && !(default.min(1)..=4 * default).contains(value);
                candidates.extend(EXTREMES.into_iter().filter(is_unusual).map(|value| (name, value)));
            }
            with.extend(self.dice.pick(&candidates).copied());
        }
        if let Some(theme) = self.theme {
            self.magnitudes.extend(theme.magnitudes.iter().copied());
            for (name, range) in theme.settings {
                let value = self.dice.between(*range.start(), *range.end());
                if value > 0 {
                    with.insert(name, value.cast_signed());
                }
            }
        }
        with
    }

    fn fault(&mut self, node: NodeId) -> Option<FaultKind> {
        match self.dice.below(4) {
            0 if self.sometimes("crash") => {
                let death = self.one_of(&[Death::Process, Death::Power]);
                Some(FaultKind::Crash { node, death, down_us: self.logarithmic(1_000_000), survivors: None })
            }
            1 if self.sometimes("clock step") => {
                let by_ms = self.amount(Unit::Ms).cast_signed() * self.one_of(&[-1, 1]);
                Some(FaultKind::Clock { node, fault: ClockFault::Step { by_ms } })
            }
            2 if self.sometimes("disk fault") => {
                use DiskFault::*;
                let fault = self.one_of(&[
                    Error,
                    Error,
                    NoSpace,
                    FailedFlush,
                    FailedDirectoryFlush { read_only: false },
                ]);
                let operations = match fault {
                    Error if self.dice.per_mille(700) => {
                        vec![self.one_of(&[
                            DiskOperation::Read,
                            DiskOperation::Rename,
                            DiskOperation::Remove,
                        ])]
                    }
                    NoSpace if self.dice.per_mille(500) => vec![DiskOperation::Rename],
                    _ => Vec::new(),
                };
                let skip = self.logarithmic(7) as u32;
                let count = 1 + self.logarithmic(15) as u32;
                Some(FaultKind::Disk { node, fault, operations, skip, count })
            }
            _ => None,
        }
    }

    /// Also returns the call that it repeats. `None` if there is no such call, or too little work is left.
    fn call(&mut self, verb: Verb, wall_ms: i64) -> Option<(Call, Option<Receive>)> {
        let choice = self.choice();
        let mut with = BTreeMap::new();
        for Argument { name, unit, .. } in verb.arguments(self.engine)? {
            if ONLY_IN_THEMES.contains(&name) && !self.is_in_theme(name) {
                continue;
            }
            let value =
                if unit == Unit::Choice { (choice == Some(name)).into() } else { self.unusual(name, unit) };
            with.insert(name, value);
        }
        let get = |argument: Argument| with.get(argument.name).copied().unwrap_or(0);
        let work_of_one = 1 + get(ARG.bytes) / BYTES_PER_WORK + get(ARG.more_chunks);
        // Leave some work for other calls.
        let messages = (1 + get(ARG.more)).min(1 + self.work_left / 4 / work_of_one);
        with.insert(ARG.more.name, messages - 1);
        let mut name = String::new();
        let mut original = None;
        if verb == Verb::Repeat {
            let latest = self.received.len().checked_sub(1)?;
            let index = latest - self.logarithmic(latest as u64) as usize;
            original = Some(self.received[index]);
            name = format!("m{index}");
        }
        let work = original.map_or(messages * work_of_one, |original| original.work);
        self.work_left = self.work_left.checked_sub(work)?;
        if verb == Verb::Receive {
            // Sequences follow those of the previous call, unless they skip some or are late.
            let first =
                self.received.last().map_or(1, |last| last.next_sequence) + self.unusual("gap", Unit::Count);
            with.insert(ARG.sequence.name, first.saturating_sub(self.unusual("late", Unit::Count)));
            name = format!("m{}", self.received.len());
            self.received.push(Receive { work, next_sequence: first + messages, wall_ms });
        }
        let given = with.into_iter().filter(|(_, value)| *value > 0);
        let with = given.map(|(name, value)| (name, value.cast_signed())).collect();
        Some((Call::new(verb, name, with), original))
    }
}
