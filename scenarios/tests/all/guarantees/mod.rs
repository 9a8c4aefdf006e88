//! Under the guarantee that a design makes, its known bug fails and the fix passes.

mod abilities;
mod designs;

use designs::Cache;
use groundhog_scenarios::SimTest;
use std::time::Duration;

const ACTED_ONCE: &str = "program/acted-once";

fn cache() -> SimTest {
    SimTest::new(Cache).seeds(10).shrink_time(Duration::ZERO)
}

fn without_crashes() -> SimTest {
    cache().set("crashes.at_time", 0)
}

#[track_caller]
fn assert_violates(test: &SimTest, invariant: &str, text: &str) {
    let error = test.try_run().map(drop).expect_err("the bug was missed");
    assert_eq!(error.invariant(), Some(invariant), "{error}");
    let report = error.to_string().split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(report.contains(text), "{error}");
}

#[test]
fn replicas_must_bind_a_packet_to_its_receiver() {
    without_crashes().run();
    // With two nodes, the only other node is the sender.
    for nodes in [2, 5] {
        let scenario = format!("format = 1\nname = 'replicas'\nnodes = {nodes}\nload.messages = 5");
        let group = cache().scenario(scenario).set("guarantee.scope", "group");
        assert_violates(&group, ACTED_ONCE, "after node");
        group.set("cache.checks_receiver", 1).run();
    }
}

#[test]
fn a_window_must_cover_the_reordering_of_its_link() {
    let bounded = cache().scenario(include_str!("reordering.toml")).seeds(2);
    let small = bounded.clone().set("cache.window", 129);
    assert_violates(&small, "program/refusal-bound", "(too-old); the guarantee allows 1 %");
    small.set("guarantee.max_refused_percent", 100).run();
    bounded.set("cache.window", 512).run();
}

#[test]
fn a_ttl_must_cover_the_horizon_and_no_more() {
    let short = without_crashes().set("cache.ttl_ms", 100);
    assert_violates(&short, ACTED_ONCE, "twice");
    short.set("guarantee.horizon_ms", 100).run();
    let five_minutes = without_crashes().set("guarantee.horizon_ms", 300_000);
    assert_violates(&five_minutes.clone().set("cache.ttl_ms", 299_000), ACTED_ONCE, "horizon of 300 s");
    five_minutes.set("cache.ttl_ms", 300_000).run();
}

#[test]
fn a_duplicate_must_renew_its_entry() {
    let sliding = without_crashes()
        .set("cache.ttl_ms", 60_000)
        .set("guarantee.horizon_ms", 60_000)
        .set("guarantee.horizon_from", "last-seen");
    assert_violates(&sliding, ACTED_ONCE, "that a duplicate renewed");
    sliding.set("cache.renews", 1).run();
}

#[test]
fn a_window_that_is_lost_at_reboot_needs_a_fresh_challenge() {
    assert_violates(
        &cache().set("cache.challenges", 1),
        "program/accepted",
        "guarantee.new_packets=challenge",
    );
    let test = cache().set("guarantee.new_packets", "challenge");
    assert_violates(&test, ACTED_ONCE, "twice");
    assert_violates(&test.clone().set("cache.challenges", 2), ACTED_ONCE, "twice");
    let fixed = test.set("cache.challenges", 1);
    fixed.clone().set("links.loss_per_mille", 100).swarm().run();
    let totals = fixed
        .set("crashes.at_time", 0)
        .set("links.ordered_per_mille", 1_000)
        .set("load.replays", 0)
        .try_run()
        .unwrap();
    assert_eq!(totals.dispatched, totals.intended, "every challenged message is retried");
}

#[test]
fn shrinking_keeps_the_guarantee() {
    let test = without_crashes().set("guarantee.scope", "group").shrink_time(Duration::MAX);
    let error = test.try_run().unwrap_err();
    let plan = error.plan().unwrap();
    assert_eq!((plan.actions.len(), plan.nodes.len()), (2, 3), "{error}");
    assert_eq!(plan.own.fields()["guarantee"]["scope"], "group");
}
