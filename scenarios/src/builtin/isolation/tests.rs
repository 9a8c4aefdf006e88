//! Runs the check of isolation on correct nodes and on broken ones.

use super::*;
use groundhog_engine::bugs::Bug;

#[test]
fn one_peer_harms_no_other() {
    let harms = PROTECTIONS.map(|protection| harms(protection, Bugs::NONE).unwrap()).concat();
    assert!(harms.is_empty(), "{}", harms.join("\n"));
}

#[test]
fn a_broken_node_of_each_protection_is_harmed_despite_its_shared_limits() {
    for (protection, bug, expected) in [
        ("streams", Bug::LimitPerTableOnly, "was not dispatched (`stream-capacity-exceeded`)"),
        ("guard", Bug::KeyedBySpelling, "was accepted 2 times"),
        ("registry", Bug::ReservedBeforeAuthentication, "was not handled (`already-received`)"),
        ("receipts", Bug::SeenWithoutSender, "(`duplicate`)"),
    ] {
        let harms = harms(protection, Bugs::NONE.with(bug)).unwrap();
        assert!(harms.iter().any(|harm| harm.contains(expected)), "{protection}: {harms:?}");
    }
}

#[test]
fn the_manual_names_each_shared_limit() {
    fn shared_limits<S: Subject>() -> Vec<&'static str> {
        S::honest_messages().iter().flat_map(|message| message.shared_limits).copied().collect()
    }
    let manual =
        std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/embedding.md")).unwrap();
    for (protection, limits) in [
        ("Streams", shared_limits::<streams::Receiver>()),
        ("Guard", shared_limits::<guard::Receiver>()),
        ("Registry", shared_limits::<registry::Receiver>()),
        ("Receipts", shared_limits::<receipts::Receiver>()),
    ] {
        for limit in limits {
            assert!(manual.contains(&format!("| {protection} | `{limit}`")), "{protection}: {limit}");
        }
    }
}
