//! A new connection gets the least used free slot.

use super::{LONG_MS, PEER, first_from, small_config, with_lifetime};
use crate::identity::Did;
use crate::streams::StreamsConfig;
use crate::streams::engine::Storage;
use crate::streams::engine::tests::{TestNode, slot};
use crate::streams::fixtures::NOW;
use crate::streams::record::Introducer;
use crate::streams::slots::{NoFreeSlot, SlotLease};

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
async fn without_a_store_connections_are_admitted_as_long_as_a_slot_is_free() {
    let config = StreamsConfig { storage: Storage::Unavailable, ..small_config() };
    let node = TestNode::start_with(config).await;
    let connections = [1, 2, 3].map(|peer| node.streams.connected(Did([peer; 20])).unwrap());
    assert_eq!(connections.each_ref().map(|connection| connection.slot().get()), [0, 1, 2]);
    assert!(node.streams.connected(Did([4; 20])).is_err());
}
