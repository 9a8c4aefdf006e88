//! Under the guarantee that a design makes, its known bug fails and the fix passes.
//!
//! The program under test is the in-memory [`Cache`], whose `cache.*` settings select the design.
//! `docs/exec.md` describes the `guarantee.*` settings.

mod abilities;
mod designs;
mod survey;
mod worst_case;

use crate::common::single_spaced;
use designs::Cache;
use groundhog_scenarios::SimTest;
use std::time::Duration;

const ACTED_ONCE: &str = "program/acted-once";

/// A test of the cache with ten seeds and no shrinking.
fn cache() -> SimTest {
    SimTest::new(Cache).seeds(10).shrink_time(Duration::ZERO)
}

fn without_crashes() -> SimTest {
    cache().set("crashes.at_time", 0)
}

/// Asserts that the test violates `invariant`, with a report that contains `text`.
#[track_caller]
fn assert_violates(test: &SimTest, invariant: &str, text: &str) {
    let error = test.try_run().map(drop).expect_err("the bug was missed");
    assert_eq!(error.invariant(), Some(invariant), "{error}");
    let report = single_spaced(&error.to_string());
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
    // In this scenario a packet can be overtaken by up to 500 others, and at most 1 % may be refused.
    let reordering = cache().scenario(include_str!("reordering.toml")).seeds(2);
    let small_window = reordering.clone().set("cache.window", 129);
    assert_violates(&small_window, "program/refusal-bound", "(too-old); the guarantee allows 1 %");
    small_window.set("guarantee.max_refused_percent", 100).run();
    reordering.set("cache.window", 512).run();
}

#[test]
fn a_ttl_must_cover_the_horizon_and_no_more() {
    let short_ttl = without_crashes().set("cache.ttl_ms", 100);
    assert_violates(&short_ttl, ACTED_ONCE, "twice");
    short_ttl.set("guarantee.horizon_ms", 100).run();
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
    const FRESH_TOKEN: u8 = 1;
    const FIXED_TOKEN: u8 = 2;

    // A challenge counts as a refusal unless the guarantee permits it.
    assert_violates(
        &cache().set("cache.challenges", FRESH_TOKEN),
        "program/accepted",
        "guarantee.new_packets=challenge",
    );

    // Without a challenge, or with the same token in every boot, a replay after a reboot is accepted.
    let test = cache().set("guarantee.new_packets", "challenge");
    assert_violates(&test, ACTED_ONCE, "twice");
    assert_violates(&test.clone().set("cache.challenges", FIXED_TOKEN), ACTED_ONCE, "twice");

    // A fresh token is safe, and without faults it delays messages but loses none.
    let correct = test.set("cache.challenges", FRESH_TOKEN);
    correct.clone().set("links.loss_per_mille", 100).swarm().run();
    let totals = correct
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

#[test]
fn a_cache_may_forget_at_a_restart_but_not_before() {
    assert_violates(&cache(), ACTED_ONCE, "set guarantee.restarts=forget");
    let forgetful = cache().set("guarantee.restarts", "forget");
    forgetful.run();
    assert_violates(&forgetful.set("cache.ttl_ms", 100), ACTED_ONCE, "twice");
}
