//! After any sequence of transitions, cancellations and failures, the disk converges to the state in memory.

use super::*;
use proptest::prelude::*;

/// One step of a caller.
#[derive(Clone, Debug)]
enum Action {
    Set(u8, u64),
    Remove(u8),
    Read(u8),
    Cancel,
    Fail(usize, bool),
    Run(u8),
}

fn actions() -> impl Strategy<Value = Vec<Action>> {
    let action = prop_oneof![
        4 => (0u8..6, any::<u64>()).prop_map(|(key, value)| Action::Set(key, value)),
        2 => (0u8..6).prop_map(Action::Remove),
        2 => (0u8..6).prop_map(Action::Read),
        1 => Just(Action::Cancel),
        2 => (0usize..6, any::<bool>()).prop_map(|(verb, after)| Action::Fail(verb, after)),
        3 => (0u8..60).prop_map(Action::Run),
    ];
    proptest::collection::vec(action, 1..60)
}

/// Runs the actions, then one batch without a failure. The disk must then match memory, both before and after
/// a restart.
async fn disk_follows_memory(actions: Vec<Action>) {
    const VERBS: [&str; 6] = ["create", "write", "flush", "rename", "remove", "flush directory"];
    let node = Node::begin().await;
    let mut tickets = Vec::new();
    for action in actions {
        match action {
            Action::Set(key, value) => tickets.push(node.set(key, value).map(drop_value).boxed()),
            Action::Remove(key) => tickets.push(node.remove(key).boxed()),
            Action::Read(key) => tickets.push(node.read_key(key).map(|value| value.map(|_| ())).boxed()),
            Action::Cancel => drop(tickets.pop()),
            Action::Fail(verb, false) => node.machine.fail(VERBS[verb], "", DiskErrorKind::Io),
            Action::Fail(verb, true) => {
                if VERBS[verb] != "remove" {
                    node.machine.fail_after_effect(VERBS[verb], "", DiskErrorKind::Io);
                }
            }
            Action::Run(yields) => {
                for _ in 0..yields {
                    tokio::task::yield_now().await;
                }
            }
        }
    }
    while node.set(7, 7).await.is_err() {}
    for ticket in tickets {
        let _either = ticket.await;
    }
    while node.machine.take_failure() {}
    node.set(7, 8).await.expect("nothing fails any more");
    settle().await;
    let values = node.values();
    for key in 0..8 {
        assert_eq!(node.on_disk(key).map(|(value, _)| value), values.get(&key).copied(), "key {key}");
    }
    node.machine.crash();
    settle().await;
    let next = Node::of(&node.machine, Bugs::NONE).await;
    assert_eq!(next.values(), values);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]
    #[test]
    fn after_any_failures_the_disk_follows_memory(actions in actions()) {
        let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
        runtime.block_on(disk_follows_memory(actions));
    }
}
