//! Tests of charging streams to introducers, refusing new streams, and assigning slots to connections.
//!
//! A new stream is charged to its *introducer*: a connection's slot, the relay inbox (`Inbox`), or the node's
//! own signalling (`Own`). Each slot is guaranteed a *floor* of streams. Above that, it may *claim* an even
//! share of a common *pool*. A sender without a slot (`Slotless`) has no floor, and uses only the pool.
//!
//! Origins are numbered, and each has one stream. `verdict_via` admits a transaction through an introducer
//! and returns the id of the result. `connected` gives a new connection a slot, until the returned
//! `SlotLease` is dropped. `charges().of(introducer)` counts the streams of an introducer. The result
//! "persistence" means that the batch of the admission failed.
//!
//! The last test compares the node with a [`Model`] under random calls, disk failures and restarts.

use super::*;
use crate::streams::fixtures::{NOW, sign};
use crate::streams::slots::{CapacityLimit, NoFreeSlot, SlotLease, SlotLimits};
use crate::streams::window::{Window, observe};
use crate::streams::{RefusedByLimit, TableUse};
use proptest::prelude::*;
use std::collections::BTreeMap;

const SMALL_LIMITS: SlotLimits = SlotLimits { slots: 3, floor: 2, pool: 3, inbox: 2, self_share: 1 };

/// A lifetime that does not end during any test.
const LONG_MS: u64 = 600_000;

const CLOCK_TOLERANCE_MS: u64 = 3_000;

/// The peer of a connection whose identity does not matter.
const PEER: Did = Did([1; 20]);

fn small_config() -> StreamsConfig {
    StreamsConfig { slots: SMALL_LIMITS, ..fixtures::config(Bugs::NONE) }
}

/// A control transaction that is issued at [`NOW`].
fn with_lifetime(origin: u8, sequence: u64, lifetime_ms: u64) -> Transaction {
    // The last argument is the timestamp and the lifetime.
    sign(&signer_of(origin), receiver().account(), Class::Control, sequence, CONTENT, (NOW, lifetime_ms))
}

/// The transaction that opens the stream of `origin`. It has sequence 1.
fn first_from(origin: u8) -> Transaction {
    with_lifetime(origin, 1, LONG_MS)
}

/// A later transaction of the stream that [`first_from`] opens.
fn later_from(origin: u8, sequence: u64) -> Transaction {
    with_lifetime(origin, sequence, LONG_MS)
}

fn stream_from(origin: u8) -> StreamKey {
    stream_of(&first_from(origin))
}

#[tokio::test]
async fn a_stream_stays_charged_to_its_first_introducer() {
    let mut node = TestNode::start().await;
    // The default configuration has 328 slots.
    let last_slot = slot(327);
    // Each of these opens one stream. Later transactions of that stream then arrive through all of them, and
    // through `last_slot`.
    let introducers = [slot(0), Introducer::Inbox, Introducer::Own];
    for (origin, introducer) in (1..).zip(introducers) {
        assert_eq!(node.verdict_via(introducer, first_from(origin)).await, "first");
        for (sequence, other) in (2..).zip(introducers.iter().chain([&last_slot])) {
            assert_eq!(node.verdict_via(*other, later_from(origin, sequence)).await, "advance");
        }
        assert_eq!(node.streams.introducer(&stream_from(origin)), Some(introducer));
    }
    let charges = node.streams.charges();
    assert_eq!(introducers.map(|introducer| charges.of(introducer)), [1, 1, 1]);
    assert_eq!(charges.of(last_slot), 0);
    node.restart().await;
    assert_eq!(node.streams.charges(), charges, "a restart rebuilds it from the records");
}

#[tokio::test]
async fn table_use_is_reported_only_when_it_changes() {
    let mut node = TestNode::start_with(small_config()).await;
    assert_eq!(node.last_table_use_and_report_count(), (TableUse::default(), 1), "at open");
    for (origin, introducer) in [(1, slot(1)), (2, slot(1)), (3, slot(1)), (4, Introducer::Inbox)] {
        assert_eq!(node.verdict_via(introducer, first_from(origin)).await, "first");
    }
    // Slot 1 has one stream above its floor, and the mail from the inbox is in custody. There has been one
    // report at open and one for each new stream.
    let used = TableUse { streams: 4, fullest_slot: 3, pool: 1, inbox: 1, own: 0, custody: 1 };
    assert_eq!(node.last_table_use_and_report_count(), (used, 5));
    assert_eq!(node.verdict_via(slot(1), later_from(1, 2)).await, "advance");
    assert_eq!(node.last_table_use_and_report_count(), (used, 5), "nothing changed");
    // A new stream is reported at once, although its batch then fails. The next admission reports the undo.
    node.fail_next_disk_operation("flush directory");
    assert_eq!(node.verdict_via(Introducer::Own, first_from(5)).await, "persistence");
    assert_eq!(node.last_table_use_and_report_count(), (TableUse { streams: 5, own: 1, ..used }, 6));
    assert_eq!(node.verdict_via(slot(1), later_from(1, 3)).await, "advance");
    assert_eq!(node.last_table_use_and_report_count(), (used, 7), "after the failed batch is undone");
    node.restart().await;
    assert_eq!(node.last_table_use_and_report_count(), (used, 8), "after a restart");
}

#[tokio::test]
async fn a_refusal_names_introducer_and_limit_and_changes_nothing() {
    let slots = SlotLimits { pool: 6, ..SMALL_LIMITS };
    let node = TestNode::start_with(StreamsConfig { capacity: 14, slots, ..small_config() }).await;
    // Slot 1 starts one stream above its floor, so that slot 0 must share the pool with it.
    for origin in 101..104 {
        assert_eq!(node.verdict_via(slot(1), first_from(origin)).await, "first");
    }
    let mut origins = 1..;
    // Opens `room` streams through `introducer`, and returns the limit that refuses the next one.
    let mut fill_until_refused = async |introducer, room: u8| {
        for _ in 0..room {
            let transaction = first_from(origins.next().unwrap());
            assert_eq!(node.verdict_via(introducer, transaction).await, "first", "{introducer}");
        }
        let origin = origins.next().unwrap();
        let digest = node.streams.state_digest();
        let refused = node.admit_via(introducer, first_from(origin)).await.unwrap_err();
        assert_eq!(node.streams.state_digest(), digest);
        let AdmitError::Refused(Refusal::StreamCapacityExceeded { stream, introducer: reported, limit }) =
            refused
        else {
            panic!("{refused}");
        };
        assert_eq!((stream, reported), (stream_from(origin), introducer));
        limit
    };
    // Two slots are above their floor, so slot 0 gets its floor of 2 and a claim of half the pool. Slot 1
    // then uses up the rest of the pool.
    assert_eq!(fill_until_refused(slot(0), 5).await, CapacityLimit::Claim { claim: 3, over_floor: 2 });
    assert_eq!(fill_until_refused(slot(1), 2).await, CapacityLimit::Pool { pool: 6 });
    assert_eq!(fill_until_refused(Introducer::Inbox, 2).await, CapacityLimit::Inbox { share: 2 });
    assert_eq!(fill_until_refused(Introducer::Own, 1).await, CapacityLimit::SelfShare { share: 1 });
    // Slot 3 does not exist. Slot 2 is below its floor, but its first stream is the table's 14th.
    assert_eq!(fill_until_refused(slot(3), 0).await, CapacityLimit::Floor { floor: 0 });
    assert_eq!(fill_until_refused(slot(2), 1).await, CapacityLimit::Table { capacity: 14 });
    let expected =
        RefusedByLimit { floor: 1, claim: 1, pool: 1, inbox: 1, self_share: 1, table: 1, sender_table: 0 };
    assert_eq!(node.streams.counters().stream_capacity_exceeded, expected);
    let limit_event = |event| match event {
        EngineEvent::LimitMet { introducer, limit, .. } => Some((introducer, limit.id())),
        _ => None,
    };
    let limits_met: Vec<_> = node.take_events().into_iter().filter_map(limit_event).collect();
    let expected = [
        (slot(0), "claim"),
        (slot(1), "pool"),
        (Introducer::Inbox, "inbox"),
        (Introducer::Own, "self"),
        (slot(3), "floor"),
        (slot(2), "table"),
    ];
    assert_eq!(limits_met, expected);
    assert_eq!(node.verdict_via(slot(0), later_from(1, 2)).await, "advance", "existing streams still work");
}

#[tokio::test]
async fn a_refusal_message_names_the_introducer_and_its_share() {
    let node = TestNode::start_with(small_config()).await;
    assert_eq!(node.verdict_via(Introducer::Own, first_from(1)).await, "first");
    let refused = node.admit_via(Introducer::Own, first_from(2)).await.unwrap_err().to_string();
    let ending = "is refused: this node itself has reached its share of 1 streams";
    assert!(refused.ends_with(ending), "{refused}");
}

#[tokio::test]
async fn a_connection_takes_the_least_used_free_slot_even_after_a_restart() {
    let mut node = TestNode::start_with(small_config()).await;
    let connect = |node: &TestNode| node.streams.connected(PEER);
    let connections: Vec<SlotLease> = (0..3).map(|_| connect(&node).unwrap()).collect();
    assert_eq!(connect(&node).unwrap_err(), NoFreeSlot { slots: 3 });
    // Charge two streams to slot 0, one to slot 1 and none to slot 2.
    for (origin, index) in [(1, 0), (2, 0), (3, 1)] {
        let introducer = Introducer::Slot(connections[index].slot());
        assert_eq!(node.verdict_via(introducer, first_from(origin)).await, "first");
    }
    node.restart().await;
    let reconnected: Vec<SlotLease> = (0..3).map(|_| connect(&node).unwrap()).collect();
    let slots: Vec<u16> = reconnected.iter().map(|connection| connection.slot().get()).collect();
    assert_eq!(slots, [2, 1, 0], "all are free, and charged as they were");
    drop(connections);
    assert_eq!(connect(&node).unwrap_err(), NoFreeSlot { slots: 3 }, "old connections free no slot");
}

#[tokio::test]
async fn slot_choice_counts_only_unspent_streams_within_the_floor() {
    let node = TestNode::start_with(small_config()).await;
    let connect = || node.streams.connected(PEER).unwrap();
    let short_ms = 1_000;
    // The slot and lifetime of each stream. All three slots fill their floor of 2, and slot 0 exceeds it.
    let streams =
        [(0, LONG_MS), (0, LONG_MS), (0, LONG_MS), (1, LONG_MS), (1, LONG_MS), (2, short_ms), (2, short_ms)];
    for (origin, (index, lifetime_ms)) in (1..).zip(streams) {
        assert_eq!(node.verdict_via(slot(index), with_lifetime(origin, 1, lifetime_ms)).await, "first");
    }
    let first = connect();
    assert_eq!(first.slot().get(), 0, "streams above the floor do not count");
    // By this time only the two short-lived streams of slot 2 are spent.
    node.set_wall_clock(NOW.plus_ms(100_000));
    assert_eq!(connect().slot().get(), 2, "what is spent does not count");
}

#[tokio::test]
async fn a_stream_whose_slot_no_longer_exists_counts_only_against_the_table() {
    let mut node = TestNode::start_with(small_config()).await;
    for origin in 1..=4 {
        assert_eq!(node.verdict_via(slot(2), first_from(origin)).await, "first");
    }
    assert_eq!(node.streams.charges().pooled(), 2, "two of the four are above the floor");
    // Restart without slot 2.
    node.config.slots = SlotLimits { slots: 2, ..SMALL_LIMITS };
    node.restart().await;
    let charges = node.streams.charges();
    assert_eq!(charges.streams_without_slot(), 4, "streams whose slot does not exist");
    assert_eq!(charges.pooled(), 0);
    assert_eq!(charges.slots(), [0, 0], "the streams of each remaining slot");
    assert_eq!(node.verdict(later_from(1, 2)).await, "advance", "it is still served");
    assert_eq!(node.streams.introducer(&stream_from(1)), Some(slot(2)), "and is not charged to another");
    node.config.slots = SMALL_LIMITS;
    node.restart().await;
    assert_eq!(node.streams_charged_to(slot(2)), 4, "a slot that exists again has its streams");
}

#[tokio::test]
async fn without_a_store_connections_are_admitted_as_long_as_a_slot_is_free() {
    let config = StreamsConfig { storage: Storage::Unavailable, ..small_config() };
    let node = TestNode::start_with(config).await;
    let connections = [1, 2, 3].map(|peer| node.streams.connected(Did([peer; 20])).unwrap());
    assert_eq!(connections.each_ref().map(|connection| connection.slot().get()), [0, 1, 2]);
    assert!(node.streams.connected(Did([4; 20])).is_err());
}

/// The model of one stream in the receiver table.
#[derive(Clone)]
struct ModelStream {
    introducer: Introducer,
    /// The latest spent time of its transactions.
    spent_ms: u64,
    window: Option<Window>,
    /// Digests of the deliveries from the inbox, which are never taken.
    custody: Vec<[u8; 32]>,
}

/// A reference model of slot accounting, built only from the calls that did not fail with their batch.
#[derive(Clone, Default)]
struct Model {
    /// By origin.
    streams: BTreeMap<u8, ModelStream>,
    slot_is_taken: [bool; 3],
}

/// The floor of an introducer that uses the pool. Peers without a slot have none.
fn floor_of(introducer: Introducer) -> u32 {
    if introducer == Introducer::Slotless { 0 } else { SMALL_LIMITS.floor }
}

impl Model {
    fn charged(&self, introducer: Introducer) -> u32 {
        self.streams.values().filter(|stream| stream.introducer == introducer).count() as u32
    }

    /// Whether `introducer` may open a stream in a table that holds at most `capacity`.
    fn has_room(&self, introducer: Introducer, capacity: usize) -> bool {
        let charged = self.charged(introducer);
        let within_share = match introducer {
            Introducer::Inbox => charged < SMALL_LIMITS.inbox,
            Introducer::Own => charged < SMALL_LIMITS.self_share,
            Introducer::Slot(_) | Introducer::Slotless => {
                charged < floor_of(introducer) || self.pool_has_room(introducer)
            }
        };
        within_share && self.streams.len() < capacity
    }

    /// Whether an introducer that has filled its floor may add a stream from the pool.
    fn pool_has_room(&self, introducer: Introducer) -> bool {
        let pool_users = (0..SMALL_LIMITS.slots).map(slot).chain([Introducer::Slotless]);
        // The pool is divided among those that would be above their floor with the new stream.
        let charged_afterwards = |user| self.charged(user) + u32::from(user == introducer);
        let over_floor =
            pool_users.clone().filter(|user| charged_afterwards(*user) > floor_of(*user)).count();
        let claim = SMALL_LIMITS.pool.div_ceil(over_floor.max(1) as u32);
        let above_floor = |user| self.charged(user).saturating_sub(floor_of(user));
        let pooled: u32 = pool_users.map(above_floor).sum();
        above_floor(introducer) < claim && pooled < SMALL_LIMITS.pool
    }

    /// Applies an admission at `now_ms`, and returns the expected outcome id.
    fn admit(&mut self, call: &Call, now_ms: u64, capacity: usize) -> &'static str {
        let Call::Admit { origin, sequence, lifetime_ms, introducer } = *call else {
            unreachable!("only admissions reach the model")
        };
        // Every admission first retires the spent streams.
        self.streams.retain(|_, stream| now_ms <= stream.spent_ms);
        let spent_ms = NOW.0 + lifetime_ms + CLOCK_TOLERANCE_MS;
        if now_ms > spent_ms {
            return "spent";
        }
        if !self.streams.contains_key(&origin) && !self.has_room(introducer, capacity) {
            return "stream-capacity-exceeded";
        }
        let new_stream = ModelStream { introducer, spent_ms, window: None, custody: Vec::new() };
        let stream = self.streams.entry(origin).or_insert(new_stream);
        let digest = with_lifetime(origin, sequence, lifetime_ms).digest();
        if introducer == Introducer::Inbox && stream.custody.contains(&digest) {
            return "redelivered";
        }
        // `observe` checks the transaction against the window, and records it if it is new.
        let (verdict, _undo) = observe(&mut stream.window, Sequence(sequence), &digest);
        let verdict = verdict.kind();
        if verdict.admits() {
            stream.spent_ms = stream.spent_ms.max(spent_ms);
            if introducer == Introducer::Inbox {
                stream.custody.push(digest);
            }
        }
        verdict.id()
    }

    /// The free slot that uses least of its floor, not counting streams that are spent at `now_ms`.
    fn least_used_free_slot(&self, now_ms: u64) -> Option<u16> {
        let unspent = || self.streams.values().filter(|stream| now_ms <= stream.spent_ms);
        let unspent_in = |index| unspent().filter(|stream| stream.introducer == slot(index)).count() as u32;
        let free = (0..SMALL_LIMITS.slots).filter(|index| !self.slot_is_taken[usize::from(*index)]);
        free.min_by_key(|index| (unspent_in(*index).min(SMALL_LIMITS.floor), *index))
    }
}

/// An admission, or time that passes before the next one.
#[derive(Clone, Debug)]
enum Call {
    Admit { origin: u8, sequence: u64, lifetime_ms: u64, introducer: Introducer },
    Wait { ms: u64 },
}

/// A group of calls that may fail, followed by connection changes and an optional restart.
#[derive(Clone, Debug)]
struct Round {
    calls: Vec<Call>,
    /// The disk operation that fails once during the calls, if any.
    failure: Option<&'static str>,
    /// The index of an open connection to close, if there are that many.
    disconnect: Option<usize>,
    /// The number of new connections to attempt.
    connects: usize,
    restart: bool,
}

fn calls() -> impl Strategy<Value = Call> {
    let introducer = prop_oneof![
        4 => (0u16..3).prop_map(slot),
        1 => Just(Introducer::Inbox),
        1 => Just(Introducer::Own),
        1 => Just(Introducer::Slotless),
    ];
    let lifetime_ms = proptest::sample::select(&[0u64, 1_000, 2_000, 4_000, 8_000][..]);
    let admit = (1u8..14, 0u64..5, lifetime_ms, introducer).prop_map(
        |(origin, sequence, lifetime_ms, introducer)| Call::Admit {
            origin,
            sequence,
            lifetime_ms,
            introducer,
        },
    );
    prop_oneof![4 => admit, 1 => (1u64..1_500).prop_map(|ms| Call::Wait { ms })]
}

fn rounds() -> impl Strategy<Value = Vec<Round>> {
    let operations = &["write", "flush", "remove", "rename", "flush directory"][..];
    let failure = prop_oneof![3 => Just(None), 1 => proptest::sample::select(operations).prop_map(Some)];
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
struct NodeAndModel {
    node: TestNode,
    model: Model,
    connections: Vec<SlotLease>,
    now_ms: u64,
}

impl NodeAndModel {
    async fn start() -> Self {
        let node = TestNode::start_with(StreamsConfig { capacity: 9, ..small_config() }).await;
        node.set_wall_clock(NOW);
        Self { node, model: Model::default(), connections: Vec::new(), now_ms: NOW.0 }
    }

    async fn run_round(&mut self, round: Round) -> Result<(), TestCaseError> {
        self.run_calls(round.calls, round.failure).await?;
        self.change_connections(round.disconnect, round.connects)?;
        self.compare()?;
        if round.restart {
            // A failed batch can leave records on disk that the model does not have, and the restart would
            // load them. Reserving a sequence forces another batch, which rewrites those records from memory.
            self.node.reserve_range(1).await;
            run_until_idle().await;
            self.node.restart().await;
            self.connections.clear();
            self.model.slot_is_taken = [false; 3];
            self.compare()?;
        }
        Ok(())
    }

    /// Runs the calls, and applies to the model those that did not fail with their batch.
    async fn run_calls(
        &mut self,
        calls: Vec<Call>,
        failure: Option<&'static str>,
    ) -> Result<(), TestCaseError> {
        // No batch becomes durable until all calls have started, so one failure can undo several of them.
        self.node.block_commits();
        if let Some(operation) = failure {
            self.node.fail_next_disk_operation(operation);
        }
        let mut waiting = Vec::new();
        for call in calls {
            match call {
                Call::Admit { origin, sequence, lifetime_ms, introducer } => {
                    let admitting =
                        self.node.admit_via(introducer, with_lifetime(origin, sequence, lifetime_ms));
                    waiting.push((call, self.now_ms, admitting));
                    // Let the writer task run between two admissions.
                    tokio::task::yield_now().await;
                }
                Call::Wait { ms } => {
                    self.now_ms += ms;
                    self.node.set_wall_clock(WallMs(self.now_ms));
                }
            }
        }
        self.node.unblock_commits();
        for (call, now_ms, admitting) in waiting {
            let outcome = outcome_id(admitting.await);
            if outcome != "persistence" {
                let expected = self.model.admit(&call, now_ms, self.node.config.capacity);
                prop_assert_eq!(outcome, expected, "{:?} at {}", call, now_ms);
            }
        }
        self.node.clear_disk_failures();
        Ok(())
    }

    /// Closes and opens connections, and checks the slot that each new one gets.
    fn change_connections(
        &mut self,
        disconnect: Option<usize>,
        connects: usize,
    ) -> Result<(), TestCaseError> {
        if let Some(index) = disconnect
            && index < self.connections.len()
        {
            let connection = self.connections.swap_remove(index);
            self.model.slot_is_taken[usize::from(connection.slot().get())] = false;
        }
        for _ in 0..connects {
            let expected = self.model.least_used_free_slot(self.now_ms);
            let connection = self.node.streams.connected(PEER);
            prop_assert_eq!(connection.as_ref().ok().map(|connection| connection.slot().get()), expected);
            if let Ok(connection) = connection {
                self.model.slot_is_taken[usize::from(connection.slot().get())] = true;
                self.connections.push(connection);
            }
        }
        Ok(())
    }

    /// Checks that the node has the model's charges and streams.
    fn compare(&self) -> Result<(), TestCaseError> {
        let streams = &self.node.streams;
        let model = &self.model;
        let charges = streams.charges();
        for introducer in (0..3).map(slot).chain([Introducer::Inbox, Introducer::Own, Introducer::Slotless]) {
            prop_assert_eq!(charges.of(introducer), model.charged(introducer), "{}", introducer);
        }
        prop_assert_eq!(streams.streams(Table::Receiver), model.streams.len());
        for (origin, retained) in &model.streams {
            let stream = stream_from(*origin);
            prop_assert_eq!(streams.introducer(&stream), Some(retained.introducer), "origin {}", origin);
            prop_assert_eq!(
                streams.spent_time(&stream),
                Some(WallMs(retained.spent_ms)),
                "origin {}",
                origin
            );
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
            let mut harness = NodeAndModel::start().await;
            for round in rounds {
                harness.run_round(round).await?;
            }
            Ok::<(), TestCaseError>(())
        })?;
    }
}
