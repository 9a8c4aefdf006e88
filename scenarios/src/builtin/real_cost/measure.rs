//! Measures whether a node's memory grows with its messages, and whether a message costs more with a full table.
//!
//! Each verdict compares two measurements of one process, so it does not depend on the machine's speed.

use crate::calibration::percentile_of;
use crate::error::Result;
use groundhog_core::words::count;
use groundhog_reports::format::duration;
use groundhog_reports::text::labelled;
use groundhog_reports::{Exit, Failure};
use serde::Serialize;

/// Messages arrive in bursts, so that the fixed cost of a commit does not hide that of a scan.
pub(super) const BURST_MESSAGES: u64 = 16;

/// Memory is compared after N messages and after this many times as many.
const LONG_RUN_FACTOR: u64 = 10;

/// Fragmentation, and freed memory that the allocator has not returned yet, stay below this.
const MAX_GROWTH_BYTES: u64 = 1_536 * 1_024;

/// Visits do less work than honest messages, so cache misses weigh more.
const MAX_VISIT_TIME_PERCENT: u64 = 400;

const VISITORS_PER_ROUND: u64 = 24;

/// The width of the label column, including its indent.
const LABEL_WIDTH: usize = 12;

/// A node that receives an endless series of honest messages, which keep its table nearly full.
pub(super) trait Subject {
    type Message;

    /// Creates the message with this number, from 0. That work is not measured.
    fn message(&self, number: u64) -> Self::Message;

    /// Takes the next [`BURST_MESSAGES`] messages. Fails if the node does not accept one.
    fn receive(&mut self, burst: Vec<Self::Message>) -> Result<()>;

    /// The number of entries in the table.
    fn entries(&self) -> u64;
}

/// Something that a stranger can make a node do again and again. A node's paths run in order, after honest traffic.
pub(super) struct Path<S> {
    pub name: &'static str,
    /// Prepares the visitor with this number. That work is not measured.
    pub prepare: fn(&S, u64) -> Visit<'_>,
}

/// Returns whether the node has answered as the path intends. The first visitors may have to fill a table for that.
pub(super) type Visit<'a> = Box<dyn FnOnce() -> Result<bool> + 'a>;

/// Reads what the nodes have used so far.
pub(super) trait Meter {
    fn memory_bytes(&self) -> Result<u64>;
    fn time_ns(&self) -> u64;
}

#[derive(Clone, Copy)]
pub(super) struct Settings {
    /// The capacity of the table whose time is measured.
    pub capacity: u64,
    /// The capacity of the table whose memory is measured. It is small, so that it soon stops growing.
    pub small_capacity: u64,
    /// The N after which memory is first read. Every bounded cache must be full by then.
    pub messages: u64,
    /// The same for the visitors of each [`Path`].
    pub visitors: u64,
    /// The number of times that both tables are timed.
    pub rounds: u64,
    pub bursts_per_round: u64,
    /// The limit on the time with a full table, which has deeper trees, more cache misses and evictions.
    pub max_time_percent: u64,
}

impl Settings {
    /// For a protection that verifies and stores each message.
    pub const fn with_store(capacity: u64) -> Self {
        Self {
            capacity,
            small_capacity: 256,
            messages: 4_000,
            visitors: 5_000,
            rounds: 15,
            bursts_per_round: 16,
            max_time_percent: 175,
        }
    }

    /// For a protection that does little but update its table. More messages are affordable and show smaller
    /// leaks, and both cache misses and a scan raise its time by a larger factor.
    pub const fn in_memory(capacity: u64) -> Self {
        Self { messages: 20_000, visitors: 10_000, max_time_percent: 500, ..Self::with_store(capacity) }
    }
}

#[derive(Serialize)]
pub(super) struct Costs {
    memory: Memory,
    time: Time,
    strangers: Vec<PathCosts>,
}

/// Each visitor counts as one message.
#[derive(Serialize)]
struct PathCosts {
    path: &'static str,
    memory: Memory,
    time: Time,
}

#[derive(Serialize)]
struct Memory {
    messages: u64,
    bytes: u64,
    later_messages: u64,
    later_bytes: u64,
}

/// Medians over the rounds.
#[derive(Serialize)]
struct Time {
    full_entries: u64,
    empty_ns: u64,
    full_ns: u64,
    /// The time of a message with the full table, relative to that with the nearly empty one in the same round.
    full_percent: u64,
    max_percent: u64,
}

impl Costs {
    /// `open` creates a node whose table has the given capacity.
    pub fn measure<S: Subject>(
        open: impl Fn(u64) -> Result<S>,
        paths: &[Path<S>],
        settings: Settings,
        meter: &impl Meter,
    ) -> Result<Self> {
        // Memory comes first, because the other measurement leaves much free memory behind.
        let mut small = Driver::new(open(settings.small_capacity)?);
        small.run_until(settings.messages)?;
        let memory =
            measure_memory(settings.messages, meter, |more| small.run_until(settings.messages + more))?;
        let mut memories = Vec::new();
        for path in paths {
            small.warm_up(path, settings.visitors)?;
            let visit = |more| (0..more).try_for_each(|_| require_intended(path, small.next_visits(path, 1)));
            memories.push(measure_memory(settings.visitors, meter, visit)?);
        }

        let mut full = Driver::filled(&open, settings.capacity)?;
        let time = measure_time(full.subject.entries(), settings.max_time_percent, settings.rounds, || {
            let empty_ns = Driver::new(open(settings.capacity)?).mean_ns(settings.bursts_per_round, meter)?;
            Ok((empty_ns, full.mean_ns(settings.bursts_per_round, meter)?))
        })?;

        let mut small = Driver::filled(&open, settings.small_capacity)?;
        let mut strangers = Vec::new();
        for (path, memory) in paths.iter().zip(memories) {
            small.warm_up(path, settings.small_capacity / 2)?;
            full.warm_up(path, settings.visitors)?;
            let time = measure_time(full.subject.entries(), MAX_VISIT_TIME_PERCENT, settings.rounds, || {
                Ok((small.mean_visit_ns(path, meter)?, full.mean_visit_ns(path, meter)?))
            })?;
            strangers.push(PathCosts { path: path.name, memory, time });
        }
        Ok(Self { memory, time, strangers })
    }

    pub fn failures(&self, protection: &str) -> Vec<Failure> {
        let mut failures = Vec::new();
        let mut check = |subject: &str, memory: &Memory, time: &Time| {
            if memory.growth_bytes() > MAX_GROWTH_BYTES {
                failures.push(Failure::new(Exit::Slow, format!("memory of {subject}"), memory.describe()));
            }
            if time.full_percent > time.max_percent {
                failures.push(Failure::new(Exit::Slow, format!("CPU time of {subject}"), time.describe()));
            }
        };
        check(protection, &self.memory, &self.time);
        for PathCosts { path, memory, time } in &self.strangers {
            check(&format!("{protection} under {path}"), memory, time);
        }
        failures
    }

    pub fn describe(&self, width: usize) -> String {
        let describe = |memory: &Memory, time: &Time| {
            labelled("memory", &memory.describe(), LABEL_WIDTH, width)
                + &labelled("CPU time", &time.describe(), LABEL_WIDTH, width)
        };
        let mut text = describe(&self.memory, &self.time);
        for PathCosts { path, memory, time } in &self.strangers {
            text += &format!("\nUnder {path}\n{}", describe(memory, time));
        }
        text
    }
}

impl Memory {
    const fn growth_bytes(&self) -> u64 {
        self.later_bytes.saturating_sub(self.bytes)
    }

    fn describe(&self) -> String {
        format!(
            "grew by {} KiB between {} and {} messages; the limit is {} KiB",
            count(self.growth_bytes() / 1_024),
            count(self.messages),
            count(self.later_messages),
            count(MAX_GROWTH_BYTES / 1_024),
        )
    }
}

impl Time {
    fn describe(&self) -> String {
        format!(
            "is {} per message with {} entries, or {} % of that with a nearly empty table; the limit is {} %",
            duration(self.full_ns),
            count(self.full_entries),
            count(self.full_percent),
            self.max_percent,
        )
    }
}

/// A subject, and the number of its next message or visitor.
struct Driver<S> {
    subject: S,
    next: u64,
}

impl<S: Subject> Driver<S> {
    const fn new(subject: S) -> Self {
        Self { subject, next: 0 }
    }

    fn filled(open: impl Fn(u64) -> Result<S>, capacity: u64) -> Result<Self> {
        let mut driver = Self::new(open(capacity)?);
        // At least every second message adds an entry, so entries are being evicted by then.
        driver.run_until(2 * capacity)?;
        let entries = driver.subject.entries();
        if entries < capacity * 3 / 4 {
            return Err(format!("the table filled to only {entries} of {capacity} entries").into());
        }
        Ok(driver)
    }

    fn next_burst(&mut self) -> Vec<S::Message> {
        let first = self.next;
        self.next += BURST_MESSAGES;
        (first..self.next).map(|number| self.subject.message(number)).collect()
    }

    fn run_until(&mut self, total_messages: u64) -> Result<()> {
        while self.next < total_messages {
            let burst = self.next_burst();
            self.subject.receive(burst)?;
        }
        Ok(())
    }

    /// The mean time of a message in the next `bursts` bursts.
    fn mean_ns(&mut self, bursts: u64, meter: &impl Meter) -> Result<u64> {
        let prepared: Vec<_> = (0..bursts).map(|_| self.next_burst()).collect();
        let started_ns = meter.time_ns();
        for burst in prepared {
            self.subject.receive(burst)?;
        }
        Ok((meter.time_ns() - started_ns) / (bursts * BURST_MESSAGES))
    }

    fn next_visits(&mut self, path: &Path<S>, visitors: u64) -> Vec<Visit<'_>> {
        let first = self.next;
        self.next += visitors;
        (first..self.next).map(|number| (path.prepare)(&self.subject, number)).collect()
    }

    fn warm_up(&mut self, path: &Path<S>, visitors: u64) -> Result<()> {
        for _ in 0..visitors {
            (path.prepare)(&self.subject, self.next)()?;
            self.next += 1;
        }
        Ok(())
    }

    fn mean_visit_ns(&mut self, path: &Path<S>, meter: &impl Meter) -> Result<u64> {
        let visits = self.next_visits(path, VISITORS_PER_ROUND);
        let started_ns = meter.time_ns();
        require_intended(path, visits)?;
        Ok((meter.time_ns() - started_ns) / VISITORS_PER_ROUND)
    }
}

/// Runs the visits, and fails if one does not take its path.
fn require_intended<S>(path: &Path<S>, visits: Vec<Visit<'_>>) -> Result<()> {
    for visit in visits {
        if !visit()? {
            return Err(format!("the node gave an unexpected answer under {}", path.name).into());
        }
    }
    Ok(())
}

/// The node has taken `messages`, and `run` gives it the specified number more.
fn measure_memory(messages: u64, meter: &impl Meter, run: impl FnOnce(u64) -> Result<()>) -> Result<Memory> {
    let bytes = meter.memory_bytes()?;
    let later_messages = LONG_RUN_FACTOR * messages;
    run(later_messages - messages)?;
    Ok(Memory { messages, bytes, later_messages, later_bytes: meter.memory_bytes()? })
}

/// Each `round` times a nearly empty node and a full one, so that a slow period of the machine affects both alike.
fn measure_time(
    full_entries: u64,
    max_percent: u64,
    rounds: u64,
    mut round: impl FnMut() -> Result<(u64, u64)>,
) -> Result<Time> {
    let (empty_ns, full_ns): (Vec<_>, Vec<_>) = (0..rounds).map(|_| round()).collect::<Result<_>>()?;
    let percents = full_ns.iter().zip(&empty_ns).map(|(full_ns, empty_ns)| 100 * full_ns / empty_ns.max(&1));
    Ok(Time {
        full_entries,
        empty_ns: percentile_of(&empty_ns, 50),
        full_ns: percentile_of(&full_ns, 50),
        full_percent: percentile_of(&Vec::from_iter(percents), 50),
        max_percent,
    })
}
