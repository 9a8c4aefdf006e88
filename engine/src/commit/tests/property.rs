//! After any sequence of changes, cancellations and disk failures, the disk converges to the state in memory.

use super::*;
use futures_util::future::BoxFuture;
use proptest::prelude::*;

/// The generated actions use the keys below this one.
const KEY_COUNT: u8 = 6;

/// An arbitrary key that no action uses. Setting it forces a batch to be written.
const FINAL_KEY: u8 = 7;

/// The disk operations that can be made to fail.
const OPERATIONS: [&str; 6] = ["create", "write", "flush", "rename", "remove", "flush directory"];

/// One step of a generated test.
#[derive(Clone, Debug)]
enum Action {
    Set {
        key: u8,
        value: u64,
    },
    Remove {
        key: u8,
    },
    Read {
        key: u8,
    },
    /// Drops the newest ticket.
    Cancel,
    /// Makes the next such disk operation fail, before or after it takes effect.
    Fail {
        operation: &'static str,
        after_effect: bool,
    },
    /// Lets the writer task make some progress.
    Yield {
        times: u8,
    },
}

fn actions() -> impl Strategy<Value = Vec<Action>> {
    let action = prop_oneof![
        4 => (0..KEY_COUNT, any::<u64>()).prop_map(|(key, value)| Action::Set { key, value }),
        2 => (0..KEY_COUNT).prop_map(|key| Action::Remove { key }),
        2 => (0..KEY_COUNT).prop_map(|key| Action::Read { key }),
        1 => Just(Action::Cancel),
        2 => (0..OPERATIONS.len(), any::<bool>())
            .prop_map(|(index, after_effect)| Action::Fail { operation: OPERATIONS[index], after_effect }),
        3 => (0u8..60).prop_map(|times| Action::Yield { times }),
    ];
    proptest::collection::vec(action, 1..60)
}

/// Performs the actions, and returns the tickets that they have not cancelled.
async fn perform(node: &Node, actions: Vec<Action>) -> Vec<BoxFuture<'static, Result<(), CommitError>>> {
    let mut tickets = Vec::new();
    for action in actions {
        match action {
            Action::Set { key, value } => tickets.push(node.set(key, value).map(discard_value).boxed()),
            Action::Remove { key } => tickets.push(node.remove(key).boxed()),
            Action::Read { key } => tickets.push(node.read_key(key).map(discard_value).boxed()),
            Action::Cancel => drop(tickets.pop()),
            Action::Fail { operation, after_effect: false } => {
                node.machine.fail(operation, ANY_PATH, DiskErrorKind::Io);
            }
            Action::Fail { operation, after_effect: true } => {
                // The test disk panics if the effect itself fails, as the removal of a missing file does.
                if operation != "remove" {
                    node.machine.fail_after_effect(operation, ANY_PATH, DiskErrorKind::Io);
                }
            }
            Action::Yield { times } => {
                for _ in 0..times {
                    tokio::task::yield_now().await;
                }
            }
        }
    }
    tickets
}

/// Runs the actions, then one batch without a failure. The disk must then match memory, both before and after
/// a restart.
async fn disk_follows_memory(actions: Vec<Action>) {
    let node = Node::start().await;
    let tickets = perform(&node, actions).await;

    // Write until a batch succeeds, and wait for all tickets, whether they succeed or fail.
    let arbitrary_value = 7;
    while node.set(FINAL_KEY, arbitrary_value).await.is_err() {}
    for ticket in tickets {
        let _result = ticket.await;
    }

    // A failed batch can leave the disk different from memory, and the next batch repairs that. Discard the
    // injected failures that have not fired, so that this batch succeeds.
    while node.machine.take_failure() {}
    node.set(FINAL_KEY, arbitrary_value + 1).await.expect("nothing fails any more");
    run_until_idle().await;
    let values = node.values();
    for key in 0..=FINAL_KEY {
        assert_eq!(node.value_on_disk(key), values.get(&key).copied(), "key {key}");
    }
    node.machine.crash();
    run_until_idle().await;
    let restarted = Node::boot(&node.machine, Bugs::NONE).await;
    assert_eq!(restarted.values(), values);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]
    #[test]
    fn after_any_failures_the_disk_follows_memory(actions in actions()) {
        let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
        runtime.block_on(disk_follows_memory(actions));
    }
}
