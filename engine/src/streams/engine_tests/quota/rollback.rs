//! A failed batch refunds its quota charges. Its calls return "persistence".

use super::{DATA_BYTES, NS_PER_MS, SMALL_QUOTA, config_with_quota, set_monotonic_ms};
use crate::streams::Admitting;
use crate::streams::engine::tests::{
    ALICE, BOB, CAROL, CONTENT, TestNode, outcome_id, run_until_idle, signer_of, stream_of, transaction_from,
};
use crate::streams::fixtures::{NOW, receiver, sign};
use crate::streams::key::{Class, StreamKey};
use crate::streams::quota::{MessageLimit, OriginQuota, QuotaConfig};
use crate::streams::transaction::DEFAULT_LIFETIME_MS;
use crate::units::MonotonicNs;
use proptest::prelude::*;

#[tokio::test]
async fn a_failed_batch_refunds_its_quota_charges() {
    let node = TestNode::start_with(config_with_quota(SMALL_QUOTA)).await;
    assert_eq!(node.verdict(transaction_from(ALICE, 1)).await, "first");
    assert_eq!(node.verdict(transaction_from(BOB, 1)).await, "first");
    let digest = node.streams.state_digest();
    // Both tracked origins have refilled by now, so Carol evicts one of them from the quota table.
    set_monotonic_ms(&node, 60_000);
    node.block_commits();
    node.fail_next_disk_operation("flush directory");
    // Carol's batch waits at the flush that will fail. Alice's calls gather in the batch behind it, which is
    // rolled back as well. Even the call that exceeds her burst returns "persistence", because its refusal
    // depends on charges that were undone.
    let mut waiting = vec![node.admit(transaction_from(CAROL, 1))];
    run_until_idle().await;
    for sequence in 2..5 {
        waiting.push(node.admit(transaction_from(ALICE, sequence)));
    }
    node.unblock_commits();
    for admitting in waiting {
        assert_eq!(outcome_id(admitting.await), "persistence");
    }
    assert_eq!(
        node.streams.state_digest(),
        digest,
        "Carol's quota record is gone, and the evicted one is back"
    );
    // Alice has her whole burst of 2 again.
    for (sequence, expected) in [(2, "advance"), (3, "advance"), (4, "message-rate-exhausted")] {
        assert_eq!(node.verdict(transaction_from(ALICE, sequence)).await, expected);
    }
}

/// One admission of the property test.
#[derive(Clone, Debug)]
struct Call {
    origin: u8,
    class: Class,
    sequence: u64,
    /// The time that passes before the call.
    delay_ms: u64,
}

/// Calls that are started while commits are blocked, and then awaited together.
#[derive(Clone, Debug)]
struct Round {
    calls: Vec<Call>,
    /// Whether the round's first batch fails.
    fails: bool,
}

fn rounds() -> impl Strategy<Value = Vec<Round>> {
    let class = proptest::sample::select(&[Class::Storage, Class::Application][..]);
    let call = (1u8..5, class, 0u64..40, 0u64..1_500).prop_map(|(origin, class, sequence, delay_ms)| Call {
        origin,
        class,
        sequence,
        delay_ms,
    });
    let calls = proptest::collection::vec(call, 1..8);
    let round = (calls, proptest::bool::weighted(0.4)).prop_map(|(calls, fails)| Round { calls, fails });
    proptest::collection::vec(round, 1..12)
}

/// An admission that has started, with the future of its result.
struct StartedCall {
    at: MonotonicNs,
    stream: StreamKey,
    admitting: Admitting,
}

/// A node, and a separate quota that is charged only for the calls whose batch did not fail.
struct NodeAndModel {
    node: TestNode,
    model: OriginQuota,
    now_ms: u64,
}

impl NodeAndModel {
    async fn start() -> Self {
        let node = TestNode::start_with(config_with_quota(SMALL_QUOTA)).await;
        let limits_by_class = [SMALL_QUOTA; 4];
        let model = OriginQuota::new(&QuotaConfig::new(limits_by_class).unwrap());
        Self { node, model, now_ms: 0 }
    }

    async fn run_round(&mut self, round: Round) -> Result<(), TestCaseError> {
        self.node.block_commits();
        if round.fails {
            self.node.fail_next_disk_operation("flush directory");
        }
        let mut waiting = Vec::new();
        for call in round.calls {
            waiting.push(self.start_call(call));
            // Let the commit task start a batch, so that later calls gather behind it.
            tokio::task::yield_now().await;
        }
        self.node.unblock_commits();
        for started in waiting {
            self.check_result(started).await?;
        }
        self.node.clear_disk_failures();

        let mut expected_records: Vec<_> = self.model.encoded().collect();
        expected_records.sort_unstable();
        prop_assert_eq!(self.node.streams.quota_records().unwrap(), expected_records);
        Ok(())
    }

    fn start_call(&mut self, call: Call) -> StartedCall {
        let Call { origin, class, sequence, delay_ms } = call;
        self.now_ms += delay_ms;
        set_monotonic_ms(&self.node, self.now_ms);
        let validity = (NOW, DEFAULT_LIFETIME_MS);
        let transaction = sign(&signer_of(origin), receiver().account(), class, sequence, CONTENT, validity);
        let stream = stream_of(&transaction);
        StartedCall {
            at: MonotonicNs(self.now_ms * NS_PER_MS),
            stream,
            admitting: self.node.admit(transaction),
        }
    }

    /// Waits for a call. If it reached the quota and was not undone, charges the model and compares results.
    async fn check_result(&mut self, call: StartedCall) -> Result<(), TestCaseError> {
        let outcome = outcome_id(call.admitting.await);
        let was_undone = outcome == "persistence";
        let was_refused_by_window = matches!(outcome, "replay" | "fork" | "stale");
        if was_undone || was_refused_by_window {
            return Ok(());
        }
        let (expected, _undo) = self.model.reserve(&call.stream, DATA_BYTES, MessageLimit::Enforced, call.at);
        match expected {
            Ok(()) => {
                prop_assert!(matches!(outcome, "first" | "advance" | "late"), "{outcome}");
            }
            Err(error) => prop_assert_eq!(outcome, error.id()),
        }
        Ok(())
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]
    #[test]
    fn after_failures_the_quota_matches_a_model_of_the_calls_that_did_not_fail(rounds in rounds()) {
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
