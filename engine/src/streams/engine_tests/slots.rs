//! Charging streams to introducers, refusing new streams, and assigning slots to connections.

use super::*;
use crate::host::disk::DiskErrorKind;
use crate::streams::fixtures::{NOW, sign};
use crate::streams::slots::{CapacityLimit, NoFreeSlot, SlotLease, SlotLimits};
use crate::streams::window::{Window, observe};
use crate::streams::{RefusedByLimit, TableUse};
use proptest::prelude::*;
use std::collections::BTreeMap;

const SMALL: SlotLimits = SlotLimits { slots: 3, floor: 2, pool: 3, inbox: 2, self_share: 1 };

fn slot(index: u16) -> Introducer {
    Introducer::Slot(SlotIndex::new(index))
}

fn small() -> StreamsConfig {
    StreamsConfig { slots: SMALL, ..fixtures::config(Bugs::NONE) }
}

fn lasting(origin: u8, sequence: u64, lifetime_ms: u64) -> Transaction {
    sign(&signer(origin, 2), receiver().account(), Class::Control, sequence, 0, (NOW, lifetime_ms))
}

fn new(origin: u8) -> Transaction {
    lasting(origin, 1, 600_000)
}

fn stream(origin: u8) -> StreamKey {
    *fixtures::verified(new(origin), Bugs::NONE).stream()
}

#[tokio::test]
async fn a_stream_stays_charged_to_its_first_introducer() {
    let mut node = Node::start().await;
    let introducers = [slot(0), Introducer::Inbox, Introducer::Own];
    for (origin, introducer) in (1..).zip(introducers) {
        assert_eq!(outcome_id(node.admit_by(introducer, new(origin)).await), "first");
        for (sequence, other) in (2..).zip(introducers.iter().chain([&slot(327)])) {
            assert_eq!(
                outcome_id(node.admit_by(*other, lasting(origin, sequence, 600_000)).await),
                "advance"
            );
        }
        assert_eq!(node.streams.introducer(&stream(origin)), Some(introducer));
    }
    let charges = node.streams.charges();
    assert_eq!(introducers.map(|introducer| charges.of(introducer)), [1, 1, 1]);
    assert_eq!(charges.of(slot(327)), 0);
    node.restart().await;
    assert_eq!(node.streams.charges(), charges, "a restart rebuilds it from the records");
}

#[tokio::test]
async fn table_use_is_reported_only_when_it_changes() {
    let mut node = Node::start_with(small()).await;
    assert_eq!(node.table_use(), (TableUse::default(), 1), "at open");
    for (origin, introducer) in [(1, slot(1)), (2, slot(1)), (3, slot(1)), (4, Introducer::Inbox)] {
        assert_eq!(outcome_id(node.admit_by(introducer, new(origin)).await), "first");
    }
    let used = TableUse { streams: 4, fullest_slot: 3, pool: 1, inbox: 1, own: 0, custody: 1 };
    assert_eq!(node.table_use(), (used, 5));
    assert_eq!(outcome_id(node.admit_by(slot(1), lasting(1, 2, 600_000)).await), "advance");
    assert_eq!(node.table_use(), (used, 5), "nothing changed");
    node.machine.fail("flush directory", "", DiskErrorKind::Io);
    assert_eq!(outcome_id(node.admit_by(Introducer::Own, new(5)).await), "persistence");
    assert_eq!(node.table_use(), (TableUse { streams: 5, own: 1, ..used }, 6));
    assert_eq!(outcome_id(node.admit_by(slot(1), lasting(1, 3, 600_000)).await), "advance");
    assert_eq!(node.table_use(), (used, 7), "after the failed batch is undone");
    node.restart().await;
    assert_eq!(node.table_use(), (used, 8), "after a restart");
}

#[tokio::test]
async fn a_refusal_names_introducer_and_limit_and_changes_nothing() {
    let slots = SlotLimits { pool: 6, ..SMALL };
    let node = Node::start_with(StreamsConfig { capacity: 14, slots, ..small() }).await;
    for origin in 101..104 {
        assert_eq!(outcome_id(node.admit_by(slot(1), new(origin)).await), "first");
    }
    let mut origins = 1..;
    let mut fill = async |introducer, room: u8| {
        for _ in 0..room {
            let new = new(origins.next().unwrap());
            assert_eq!(outcome_id(node.admit_by(introducer, new).await), "first", "{introducer}");
        }
        let (origin, digest) = (origins.next().unwrap(), node.streams.state_digest());
        let refused = node.admit_by(introducer, new(origin)).await.unwrap_err();
        assert_eq!(node.streams.state_digest(), digest);
        let AdmitError::Refused(Refusal::StreamCapacityExceeded { stream: of, introducer: named, limit }) =
            refused
        else {
            panic!("{refused}");
        };
        assert_eq!((of, named), (stream(origin), introducer));
        limit
    };
    assert_eq!(fill(slot(0), 5).await, CapacityLimit::Claim { claim: 3, over_floor: 2 });
    assert_eq!(fill(slot(1), 2).await, CapacityLimit::Pool { pool: 6 });
    assert_eq!(fill(Introducer::Inbox, 2).await, CapacityLimit::Inbox { share: 2 });
    assert_eq!(fill(Introducer::Own, 1).await, CapacityLimit::SelfShare { share: 1 });
    assert_eq!(fill(slot(3), 0).await, CapacityLimit::Floor { floor: 0 });
    assert_eq!(fill(slot(2), 1).await, CapacityLimit::Table { capacity: 14 });
    let expected =
        RefusedByLimit { floor: 1, claim: 1, pool: 1, inbox: 1, self_share: 1, table: 1, sender_table: 0 };
    assert_eq!(node.streams.counters().stream_capacity_exceeded, expected);
    let met = |event| match event {
        EngineEvent::LimitMet { introducer, limit, .. } => Some((introducer, limit.id())),
        _ => None,
    };
    let met: Vec<_> = node.take_reports().into_iter().filter_map(met).collect();
    let expected = [
        (slot(0), "claim"),
        (slot(1), "pool"),
        (Introducer::Inbox, "inbox"),
        (Introducer::Own, "self"),
        (slot(3), "floor"),
        (slot(2), "table"),
    ];
    assert_eq!(met, expected);
    assert_eq!(
        outcome_id(node.admit_by(slot(0), lasting(1, 2, 600_000)).await),
        "advance",
        "old streams go on"
    );
}

#[tokio::test]
async fn a_refusal_message_names_the_introducer_and_its_share() {
    let node = Node::start_with(small()).await;
    assert_eq!(outcome_id(node.admit_by(Introducer::Own, new(1)).await), "first");
    let refused = node.admit_by(Introducer::Own, new(2)).await.unwrap_err().to_string();
    let ending = "is refused: this node itself has reached its share of 1 streams";
    assert!(refused.ends_with(ending), "{refused}");
}

#[tokio::test]
async fn a_connection_takes_the_least_used_free_slot_even_after_a_restart() {
    let mut node = Node::start_with(small()).await;
    let connect = |node: &Node| node.streams.connected(Did([1; 20]));
    let leases: Vec<SlotLease> = (0..3).map(|_| connect(&node).unwrap()).collect();
    assert_eq!(connect(&node).unwrap_err(), NoFreeSlot { slots: 3 });
    for (origin, lease) in [(1, 0), (2, 0), (3, 1)] {
        let introducer = Introducer::Slot(leases[lease].slot());
        assert_eq!(outcome_id(node.admit_by(introducer, new(origin)).await), "first");
    }
    node.restart().await;
    let again: Vec<SlotLease> = (0..3).map(|_| connect(&node).unwrap()).collect();
    let slots: Vec<u16> = again.iter().map(|lease| lease.slot().get()).collect();
    assert_eq!(slots, [2, 1, 0], "all are free, and charged as they were");
    drop(leases);
    assert_eq!(connect(&node).unwrap_err(), NoFreeSlot { slots: 3 }, "old leases free no new slot");
}

#[tokio::test]
async fn slot_choice_counts_only_unspent_streams_within_the_floor() {
    let node = Node::start_with(small()).await;
    let connect = || node.streams.connected(Did([1; 20])).unwrap();
    let (brief_ms, long_ms) = (1_000, 600_000);
    let streams =
        [(0, long_ms), (0, long_ms), (0, long_ms), (1, long_ms), (1, long_ms), (2, brief_ms), (2, brief_ms)];
    for (origin, (index, lifetime_ms)) in (1..).zip(streams) {
        assert_eq!(outcome_id(node.admit_by(slot(index), lasting(origin, 1, lifetime_ms)).await), "first");
    }
    let first = connect();
    assert_eq!(first.slot().get(), 0, "streams above the floor do not count");
    node.at(NOW.plus_ms(100_000));
    assert_eq!(connect().slot().get(), 2, "what is spent does not count");
}

#[tokio::test]
async fn a_stream_whose_slot_no_longer_exists_counts_only_against_the_table() {
    let mut node = Node::start_with(small()).await;
    for origin in 1..=4 {
        assert_eq!(outcome_id(node.admit_by(slot(2), new(origin)).await), "first");
    }
    assert_eq!(node.streams.charges().pooled(), 2);
    node.config.slots = SlotLimits { slots: 2, ..SMALL };
    node.restart().await;
    let charges = node.streams.charges();
    assert_eq!((charges.no_slot(), charges.pooled(), charges.slots()), (4, 0, &[0, 0][..]));
    assert_eq!(node.verdict(lasting(1, 2, 600_000)).await, "advance", "it is still served");
    assert_eq!(node.streams.introducer(&stream(1)), Some(slot(2)), "and is not charged to another");
    node.config.slots = SMALL;
    node.restart().await;
    assert_eq!(node.streams.charges().of(slot(2)), 4, "a slot that exists again has its streams");
}

#[tokio::test]
async fn without_a_store_connections_are_admitted_as_long_as_a_slot_is_free() {
    let config = StreamsConfig { storage: Storage::Unavailable, ..small() };
    let node = Node::start_with(config).await;
    let leases = [1, 2, 3].map(|peer| node.streams.connected(Did([peer; 20])).unwrap());
    assert_eq!(leases.each_ref().map(|lease| lease.slot().get()), [0, 1, 2]);
    assert!(node.streams.connected(Did([4; 20])).is_err());
}

/// A retained stream, as the model has it.
#[derive(Clone)]
struct Retained {
    introducer: Introducer,
    spent: u64,
    window: Option<Window>,
    /// Digests of the deliveries from the inbox, which are never taken.
    custody: Vec<[u8; 32]>,
}

/// A reference model of slot accounting, rebuilt from released results alone.
#[derive(Clone, Default)]
struct Model {
    streams: BTreeMap<u8, Retained>,
    taken: [bool; 3],
}

impl Model {
    fn charged(&self, introducer: Introducer) -> u32 {
        self.streams.values().filter(|stream| stream.introducer == introducer).count() as u32
    }

    fn has_room(&self, introducer: Introducer, capacity: usize) -> bool {
        let charged = self.charged(introducer);
        let within_share = match introducer {
            Introducer::Inbox => charged < SMALL.inbox,
            Introducer::Own => charged < SMALL.self_share,
            Introducer::Slot(_) | Introducer::Slotless => {
                let floor_of = |of| if of == Introducer::Slotless { 0 } else { SMALL.floor };
                let all = (0..SMALL.slots).map(slot).chain([Introducer::Slotless]);
                let with_it = |other| self.charged(other) + u32::from(other == introducer);
                let over_floor = all.clone().filter(|other| with_it(*other) > floor_of(*other)).count();
                let claim = SMALL.pool.div_ceil(over_floor.max(1) as u32);
                let above = |other| self.charged(other).saturating_sub(floor_of(other));
                let pooled: u32 = all.map(above).sum();
                charged < floor_of(introducer) || (above(introducer) < claim && pooled < SMALL.pool)
            }
        };
        within_share && self.streams.len() < capacity
    }

    /// Applies an admission at `now`, and returns the expected outcome id.
    fn admit(&mut self, call: &Call, now: u64, capacity: usize) -> &'static str {
        let Call::Admit { origin, sequence, lifetime_ms, introducer } = *call else {
            unreachable!("only admissions reach the model")
        };
        self.streams.retain(|_, stream| now <= stream.spent);
        let spent = NOW.0 + lifetime_ms + 3_000;
        if now > spent {
            return "spent";
        }
        if !self.streams.contains_key(&origin) && !self.has_room(introducer, capacity) {
            return "stream-capacity-exceeded";
        }
        let new = Retained { introducer, spent, window: None, custody: Vec::new() };
        let stream = self.streams.entry(origin).or_insert(new);
        let digest = lasting(origin, sequence, lifetime_ms).digest();
        if introducer == Introducer::Inbox && stream.custody.contains(&digest) {
            return "redelivered";
        }
        let verdict = observe(&mut stream.window, Sequence(sequence), &digest).0.kind();
        if verdict.admits() {
            stream.spent = stream.spent.max(spent);
            stream.custody.extend((introducer == Introducer::Inbox).then_some(digest));
        }
        verdict.id()
    }

    /// The free slot that uses least of its floor, not counting streams that are spent at `now`.
    fn cleanest_free_slot(&self, now: u64) -> Option<u16> {
        let unspent = || self.streams.values().filter(|stream| now <= stream.spent);
        let of = |index| unspent().filter(|stream| stream.introducer == slot(index)).count() as u32;
        let free = (0..SMALL.slots).filter(|index| !self.taken[usize::from(*index)]);
        free.min_by_key(|index| (of(*index).min(SMALL.floor), *index))
    }
}

/// An admission, or time that passes before the next one.
#[derive(Clone, Debug)]
enum Call {
    Admit { origin: u8, sequence: u64, lifetime_ms: u64, introducer: Introducer },
    Wait(u64),
}

/// A group of calls that may fail, followed by connection changes and an optional restart.
#[derive(Clone, Debug)]
struct Round {
    calls: Vec<Call>,
    failure: Option<&'static str>,
    disconnect: Option<usize>,
    connects: usize,
    restart: bool,
}

fn calls() -> impl Strategy<Value = Call> {
    let introducer = prop_oneof![4 => (0u16..3).prop_map(slot), 1 => Just(Introducer::Inbox), 1 => Just(Introducer::Own),
            1 => Just(Introducer::Slotless)];
    let lifetime_ms = proptest::sample::select(&[0u64, 1_000, 2_000, 4_000, 8_000][..]);
    let admit = (1u8..14, 0u64..5, lifetime_ms, introducer).prop_map(
        |(origin, sequence, lifetime_ms, introducer)| Call::Admit {
            origin,
            sequence,
            lifetime_ms,
            introducer,
        },
    );
    prop_oneof![4 => admit, 1 => (1u64..1_500).prop_map(Call::Wait)]
}

fn rounds() -> impl Strategy<Value = Vec<Round>> {
    let verbs = &["write", "flush", "remove", "rename", "flush directory"][..];
    let failure = prop_oneof![3 => Just(None), 1 => proptest::sample::select(verbs).prop_map(Some)];
    let disconnect = proptest::option::of(0usize..3);
    let restart = proptest::sample::select(&[false, false, false, false, true][..]);
    let calls = proptest::collection::vec(calls(), 0..10);
    let round = (calls, failure, disconnect, 0usize..3, restart).prop_map(
        |(calls, failure, disconnect, connects, restart)| Round {
            calls,
            failure,
            disconnect,
            connects,
            restart,
        },
    );
    proptest::collection::vec(round, 1..14)
}

/// A node and the model that it must match.
struct Pair {
    node: Node,
    model: Model,
    leases: Vec<SlotLease>,
    now: u64,
}

impl Pair {
    async fn start() -> Self {
        let node = Node::start_with(StreamsConfig { capacity: 9, ..small() }).await;
        node.at(NOW);
        Self { node, model: Model::default(), leases: Vec::new(), now: NOW.0 }
    }

    async fn round(&mut self, round: Round) -> Result<(), TestCaseError> {
        self.call(round.calls, round.failure).await?;
        self.connect(round.disconnect, round.connects)?;
        self.compare()?;
        if round.restart {
            // Force a batch that rewrites what a failed one left on disk, which the restart would otherwise
            // load.
            self.node.reserved(1).await;
            settle().await;
            self.node.restart().await;
            self.leases.clear();
            self.model.taken = [false; 3];
            self.compare()?;
        }
        Ok(())
    }

    /// Runs the calls, and applies to the model those that did not fail with their batch.
    async fn call(&mut self, calls: Vec<Call>, failure: Option<&'static str>) -> Result<(), TestCaseError> {
        let machine = Arc::clone(&self.node.machine);
        machine.hold("flush directory");
        if let Some(verb) = failure {
            machine.fail(verb, "", DiskErrorKind::Io);
        }
        let mut waiting = Vec::new();
        for call in calls {
            match call {
                Call::Admit { origin, sequence, lifetime_ms, introducer } => {
                    let admitting = self.node.admit_by(introducer, lasting(origin, sequence, lifetime_ms));
                    waiting.push((call, self.now, admitting));
                    tokio::task::yield_now().await;
                }
                Call::Wait(ms) => {
                    self.now += ms;
                    self.node.at(WallMs(self.now));
                }
            }
        }
        machine.release_held();
        for (call, now, admitting) in waiting {
            let released = outcome_id(admitting.await);
            if released != "persistence" {
                let expected = self.model.admit(&call, now, self.node.config.capacity);
                prop_assert_eq!(released, expected, "{:?} at {}", call, now);
            }
        }
        while machine.take_failure() {}
        Ok(())
    }

    fn connect(&mut self, disconnect: Option<usize>, connects: usize) -> Result<(), TestCaseError> {
        if let Some(at) = disconnect.filter(|at| *at < self.leases.len()) {
            let lease = self.leases.swap_remove(at);
            self.model.taken[usize::from(lease.slot().get())] = false;
        }
        for _ in 0..connects {
            let expected = self.model.cleanest_free_slot(self.now);
            let lease = self.node.streams.connected(Did([1; 20]));
            prop_assert_eq!(lease.as_ref().ok().map(|lease| lease.slot().get()), expected);
            if let Ok(lease) = lease {
                self.model.taken[usize::from(lease.slot().get())] = true;
                self.leases.push(lease);
            }
        }
        Ok(())
    }

    fn compare(&self) -> Result<(), TestCaseError> {
        let (streams, model) = (&self.node.streams, &self.model);
        let charges = streams.charges();
        for introducer in (0..3).map(slot).chain([Introducer::Inbox, Introducer::Own]) {
            prop_assert_eq!(charges.of(introducer), model.charged(introducer), "{}", introducer);
        }
        prop_assert_eq!(streams.streams(Table::Receiver), model.streams.len());
        for (origin, retained) in &model.streams {
            let stream = stream(*origin);
            prop_assert_eq!(streams.introducer(&stream), Some(retained.introducer), "origin {}", origin);
            prop_assert_eq!(streams.spent(&stream), Some(WallMs(retained.spent)), "origin {}", origin);
        }
        Ok(())
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(96))]
    #[test]
    fn slot_accounting_matches_a_model_across_expiries_failures_and_restarts(rounds in rounds()) {
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        runtime.block_on(async {
            let mut pair = Pair::start().await;
            for round in rounds {
                pair.round(round).await?;
            }
            Ok::<(), TestCaseError>(())
        })?;
    }
}
