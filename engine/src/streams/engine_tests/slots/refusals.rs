//! Each limit on new streams refuses with an error, a counter and an event that name it.

use super::{SMALL_LIMITS, first_from, later_from, small_config, stream_from};
use crate::streams::engine::tests::{TestNode, slot};
use crate::streams::error::{AdmitError, Refusal};
use crate::streams::events::EngineEvent;
use crate::streams::record::Introducer;
use crate::streams::slots::{CapacityLimit, SlotLimits};
use crate::streams::{RefusedByLimit, StreamsConfig};

/// Opens streams on a node, each from a new origin.
struct StreamOpener<'a> {
    node: &'a TestNode,
    last_origin: u8,
}

impl StreamOpener<'_> {
    fn new_origin(&mut self) -> u8 {
        self.last_origin += 1;
        self.last_origin
    }

    /// Opens `count` streams through `introducer`, and checks that each is admitted.
    async fn open(&mut self, introducer: Introducer, count: u8) {
        for _ in 0..count {
            let transaction = first_from(self.new_origin());
            assert_eq!(self.node.verdict_via(introducer, transaction).await, "first", "{introducer}");
        }
    }

    /// Checks that one more stream is refused and changes nothing. Returns the limit that refused it.
    async fn refusing_limit(&mut self, introducer: Introducer) -> CapacityLimit {
        let origin = self.new_origin();
        let node = self.node;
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
    }
}

/// Takes the node's events, and returns the introducer and the limit's id of each refusal among them.
fn take_limits_met(node: &TestNode) -> Vec<(Introducer, &'static str)> {
    let limit_event = |event| match event {
        EngineEvent::LimitMet { introducer, limit, .. } => Some((introducer, limit.id())),
        _ => None,
    };
    node.take_events().into_iter().filter_map(limit_event).collect()
}

#[tokio::test]
async fn a_refusal_names_introducer_and_limit_and_changes_nothing() {
    let slots = SlotLimits { pool: 6, ..SMALL_LIMITS };
    let node = TestNode::start_with(StreamsConfig { capacity: 14, slots, ..small_config() }).await;
    let mut opener = StreamOpener { node: &node, last_origin: 0 };

    // Each count is the floor of 2 plus the streams from the pool. Slot 1 goes one stream above its floor, so
    // slot 0 can claim only half of the pool.
    opener.open(slot(1), 2 + 1).await;
    opener.open(slot(0), 2 + 3).await;
    assert_eq!(opener.refusing_limit(slot(0)).await, CapacityLimit::Claim { claim: 3, over_floor: 2 });

    // Slot 1 uses up the rest of the pool.
    opener.open(slot(1), 2).await;
    assert_eq!(opener.refusing_limit(slot(1)).await, CapacityLimit::Pool { pool: 6 });

    opener.open(Introducer::Inbox, 2).await;
    assert_eq!(opener.refusing_limit(Introducer::Inbox).await, CapacityLimit::Inbox { share: 2 });

    opener.open(Introducer::Own, 1).await;
    assert_eq!(opener.refusing_limit(Introducer::Own).await, CapacityLimit::SelfShare { share: 1 });

    // Slot 3 does not exist.
    assert_eq!(opener.refusing_limit(slot(3)).await, CapacityLimit::Floor { floor: 0 });

    // Slot 2 stays below its floor, but its first stream is the table's 14th.
    opener.open(slot(2), 1).await;
    assert_eq!(opener.refusing_limit(slot(2)).await, CapacityLimit::Table { capacity: 14 });

    let expected =
        RefusedByLimit { floor: 1, claim: 1, pool: 1, inbox: 1, self_share: 1, table: 1, sender_table: 0 };
    assert_eq!(node.streams.counters().stream_capacity_exceeded, expected);
    let expected = [
        (slot(0), "claim"),
        (slot(1), "pool"),
        (Introducer::Inbox, "inbox"),
        (Introducer::Own, "self"),
        (slot(3), "floor"),
        (slot(2), "table"),
    ];
    assert_eq!(take_limits_met(&node), expected);
    assert_eq!(node.verdict_via(slot(1), later_from(1, 2)).await, "advance", "existing streams still work");
}

#[tokio::test]
async fn a_refusal_message_names_the_introducer_and_its_share() {
    let node = TestNode::start_with(small_config()).await;
    assert_eq!(node.verdict_via(Introducer::Own, first_from(1)).await, "first");
    let refused = node.admit_via(Introducer::Own, first_from(2)).await.unwrap_err().to_string();
    let ending = "is refused: this node itself has reached its share of 1 streams";
    assert!(refused.ends_with(ending), "{refused}");
}
