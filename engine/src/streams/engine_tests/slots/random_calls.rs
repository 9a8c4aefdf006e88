//! Compares a node with the model of slot accounting, under random admissions, disk failures, connections and
//! restarts. An admission whose batch fails returns "persistence", and is not applied to the model.

use super::model::{Admission, Model};
use super::{PEER, small_config, stream_from};
use crate::streams::StreamsConfig;
use crate::streams::engine::tests::{TestNode, outcome_id, run_until_idle, slot};
use crate::streams::fixtures::NOW;
use crate::streams::key::Table;
use crate::streams::record::Introducer;
use crate::streams::slots::SlotLease;
use crate::units::WallMs;
use proptest::prelude::*;

/// An admission, or time that passes before the next one.
#[derive(Clone, Debug)]
enum Call {
    Admit(Admission),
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

fn any_call() -> impl Strategy<Value = Call> {
    let introducer = prop_oneof![
        4 => (0u16..3).prop_map(slot),
        1 => Just(Introducer::Inbox),
        1 => Just(Introducer::Own),
        1 => Just(Introducer::Slotless),
    ];
    let lifetime_ms = proptest::sample::select(&[0u64, 1_000, 2_000, 4_000, 8_000][..]);
    let admit = (1u8..14, 0u64..5, lifetime_ms, introducer).prop_map(
        |(origin, sequence, lifetime_ms, introducer)| {
            Call::Admit(Admission { origin, sequence, lifetime_ms, introducer })
        },
    );
    prop_oneof![4 => admit, 1 => (1u64..1_500).prop_map(|ms| Call::Wait { ms })]
}

fn rounds() -> impl Strategy<Value = Vec<Round>> {
    let operations = &["write", "flush", "remove", "rename", "flush directory"][..];
    let failure = prop_oneof![3 => Just(None), 1 => proptest::sample::select(operations).prop_map(Some)];
    let disconnect = proptest::option::of(0usize..3);
    // One round in five ends with a restart.
    let restart = proptest::sample::select(&[false, false, false, false, true][..]);
    let calls = proptest::collection::vec(any_call(), 0..10);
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
        // The shares of `small_config` add up to 12 streams (3 slots with a floor of 2, a pool of 3, 2 for
        // the inbox and 1 for the node). A capacity of 9 lets the table fill before they all do.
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
                Call::Admit(admission) => {
                    let admitting = self.node.admit_via(admission.introducer, admission.transaction());
                    waiting.push((admission, self.now_ms, admitting));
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
        for (admission, now_ms, admitting) in waiting {
            let outcome = outcome_id(admitting.await);
            if outcome != "persistence" {
                let expected = self.model.admit(admission, now_ms, self.node.config.capacity);
                prop_assert_eq!(outcome, expected, "{:?} at {}", admission, now_ms);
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
