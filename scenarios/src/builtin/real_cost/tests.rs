//! The real nodes run inside wrappers that leak or scan. The meter counts what a wrapper does, so nothing is timed.

use super::measure::{BURST_MESSAGES, Costs, Meter, Path, Settings, Subject, Visit};
use super::nodes::{GuardNode, ReceiptsNode, RegistryNode, StreamsNode};
use super::strangers;
use crate::error::Result;
use std::cell::Cell;

const SETTINGS: Settings = Settings {
    small_capacity: 192,
    messages: 400,
    visitors: 100,
    rounds: 3,
    bursts_per_round: 1,
    ..Settings::with_store(320)
};

/// Messages are few, so each must be large for a leak to exceed the limit.
const MESSAGE_BYTES: u64 = 1_024;
const MESSAGE_NS: u64 = 10;

#[derive(Default)]
struct CountingMeter {
    bytes: Cell<u64>,
    time_ns: Cell<u64>,
}

impl Meter for CountingMeter {
    fn memory_bytes(&self) -> Result<u64> {
        Ok(self.bytes.get())
    }

    fn time_ns(&self) -> u64 {
        self.time_ns.get()
    }
}

#[derive(Clone, Copy)]
enum Defect {
    None,
    /// Every message is kept.
    Leak,
    /// Every message visits every entry.
    Scan,
    /// Not a defect of the node: the machine stalls once, during a message to the full table.
    Stall,
}

struct Wrapper<'a, S> {
    node: S,
    defect: Defect,
    meter: &'a CountingMeter,
    received: u64,
}

impl<S: Subject> Subject for Wrapper<'_, S> {
    type Message = S::Message;

    fn message(&self, number: u64) -> S::Message {
        self.node.message(number)
    }

    fn receive(&mut self, burst: Vec<S::Message>) -> Result<()> {
        self.node.receive(burst)?;
        self.received += BURST_MESSAGES;
        let kept_messages = if matches!(self.defect, Defect::Leak) { self.received } else { self.entries() };
        self.meter.bytes.set(kept_messages * MESSAGE_BYTES);
        let extra_ns = match self.defect {
            Defect::Scan => self.entries(),
            Defect::Stall if self.received == 2 * SETTINGS.capacity + BURST_MESSAGES => 1_000_000,
            _ => 0,
        };
        self.meter.time_ns.update(|time_ns| time_ns + BURST_MESSAGES * (MESSAGE_NS + extra_ns));
        Ok(())
    }

    fn entries(&self) -> u64 {
        self.node.entries()
    }
}

fn failed_checks<S: Subject>(open: fn(u64) -> Result<S>, defect: Defect) -> Vec<String> {
    let meter = &CountingMeter::default();
    let open_wrapped = |capacity| Ok(Wrapper { node: open(capacity)?, defect, meter, received: 0 });
    let costs = Costs::measure(open_wrapped, &[], SETTINGS, meter).expect("every message is accepted");
    costs.failures("it").into_iter().map(|failure| failure.what).collect()
}

#[test]
fn the_traffic_keeps_each_table_nearly_full_and_bounded() {
    assert!(failed_checks(StreamsNode::open, Defect::None).is_empty());
    assert!(failed_checks(GuardNode::with_files, Defect::None).is_empty());
    assert!(failed_checks(GuardNode::with_journal, Defect::None).is_empty());
    assert!(failed_checks(RegistryNode::open, Defect::None).is_empty());
    assert!(failed_checks(ReceiptsNode::open, Defect::None).is_empty());
}

#[test]
fn every_visitor_takes_its_path() {
    let meter = &CountingMeter::default();
    Costs::measure(StreamsNode::open, strangers::STREAMS, SETTINGS, meter).unwrap();
    Costs::measure(GuardNode::with_journal, strangers::GUARD, SETTINGS, meter).unwrap();
    Costs::measure(RegistryNode::open, strangers::REGISTRY, SETTINGS, meter).unwrap();
    Costs::measure(ReceiptsNode::open, strangers::RECEIPTS, SETTINGS, meter).unwrap();
    let missed = Path { name: "nothing", prepare: |_, _| Box::new(|| Ok(false)) };
    assert!(Costs::measure(RegistryNode::open, &[missed], SETTINGS, meter).is_err());
}

#[test]
fn a_leak_and_a_scan_that_only_strangers_reach_name_their_path() {
    fn leak_and_scan<'a>(wrapper: &'a Wrapper<'_, RegistryNode>, _: u64) -> Visit<'a> {
        Box::new(|| {
            wrapper.meter.bytes.update(|bytes| bytes + 2 * MESSAGE_BYTES);
            wrapper.meter.time_ns.update(|time_ns| time_ns + wrapper.entries());
            Ok(true)
        })
    }
    let meter = &CountingMeter::default();
    let open = |capacity| {
        Ok(Wrapper { node: RegistryNode::open(capacity)?, defect: Defect::None, meter, received: 0 })
    };
    let paths = [Path { name: "floods", prepare: leak_and_scan }];
    let costs = Costs::measure(open, &paths, Settings { capacity: 2_000, ..SETTINGS }, meter).unwrap();
    let failed: Vec<_> = costs.failures("it").into_iter().map(|failure| failure.what).collect();
    assert_eq!(failed, ["memory of it under floods", "CPU time of it under floods"]);
}

#[test]
fn a_leak_fails_only_the_check_of_memory() {
    assert_eq!(failed_checks(RegistryNode::open, Defect::Leak), ["memory of it"]);
}

#[test]
fn a_scan_fails_only_the_check_of_time() {
    assert_eq!(failed_checks(RegistryNode::open, Defect::Scan), ["CPU time of it"]);
}

#[test]
fn one_slow_round_raises_no_alarm() {
    assert!(failed_checks(RegistryNode::open, Defect::Stall).is_empty());
}

#[test]
fn a_table_that_does_not_fill_is_an_error() {
    let measured = Costs::measure(|_| RegistryNode::open(192), &[], SETTINGS, &CountingMeter::default());
    assert!(measured.is_err_and(|error| error.to_string().contains("filled to only")));
}
