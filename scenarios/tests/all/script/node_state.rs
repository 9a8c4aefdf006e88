//! `replay --state`, and the totals of `store list`.

use super::Scripted;
use crate::common::{exit, stdout};
use groundhog_sim::run::{RunOptions, run, run_copying_disk};
use groundhog_sim::units::{NodeId, SimTime};

const SENDS: &str = "do = 'send', at_us = '1s', node = 1, to = 0, count = 3, every_us = '100ms'";

fn planned(keys: &str, entries: &[&str]) -> Scripted {
    let scenario = Scripted::new(keys, entries);
    let plan = scenario.plan("");
    let (looked_at, _) =
        run_copying_disk(&plan, RunOptions::default(), NodeId(0), SimTime::from_us(1_150_000)).unwrap();
    assert_eq!(looked_at.fingerprint, run(&plan, RunOptions::default()).unwrap().fingerprint);
    scenario.write("plan.json", &stdout(&scenario.command("plan test.toml")));
    scenario
}

#[test]
fn one_command_shows_who_holds_the_slots_after_a_flood() {
    let flood = "do = 'flood', at_us = '2s', node = 2, to = 0, count = 12";
    let reconnect = "do = 'reconnect', at_us = '3s', node = 2, peer = 0, after_us = '1s'";
    // The engine learns of a closed connection with its next frame.
    let later = "do = 'send', at_us = '3.2s', node = 1, to = 0";
    let scenario = planned("config = { slot_floor = 2, slot_pool = 5 }", &[SENDS, flood, reconnect, later]);
    let text = scenario.assert("replay plan.json --state", exit::SUCCESS, "the pool holds 5 of 5");
    assert!(
        text.starts_with("node 0 just before 2.01") && text.contains(" n2 n2 2 of 2 5 7 t=605."),
        "{text}"
    );
    assert!(text.contains("n1->n0/application slot 2 #0 to #2 3") && text.contains("and 4 more"), "{text}");
    let all =
        scenario.assert("replay plan.json --state --node 0 --at 3.5 -v", exit::SUCCESS, "slot 0 n2 - 2 of 2");
    assert_eq!(all.matches("->n0/e2e").count(), 7, "{all}");

    scenario.assert("replay plan.json --disk disk", exit::SUCCESS, "");
    scenario.assert("store list disk/node/transaction-replay", exit::SUCCESS, "slot 0 7 of 32 0 7 2026-");
}

#[test]
#[ignore = "slow"]
fn one_command_shows_why_custody_is_full_and_until_when() {
    let absence = [
        "do = 'mail-taking', at_us = '50ms', node = 0",
        "do = 'process-crash', at_us = '100ms', node = 0, down_us = '3s'",
    ];
    let direct = "do = 'send', at_us = '1s', node = 1, to = 2";
    let scenario = planned("config.custody_entries = 2", &[absence[0], absence[1], SENDS, direct]);
    let text = scenario.assert("replay plan.json --state", exit::SUCCESS, "2 of 2 mails are admitted");
    assert!(
        text.contains("until one is taken, or expires at t=605407.000 s") && text.contains("2 #0 to #1"),
        "{text}"
    );
    assert!(!text.contains("has lost"), "{text}");
    scenario.assert("replay plan.json --state --node 0 --at 2", exit::SUCCESS, "It is down");

    let stall = planned("", &["do = 'custody-stall', at_us = '1s', node = 0", direct]);
    stall.assert("replay plan.json --state", exit::SUCCESS, "Every carrier has lost 64");
}

#[test]
fn the_other_protections_show_their_peers_ids_and_waits() {
    let damage = "do = 'record-truncated', at_us = '2s', node = 0, peer = 1";
    let guard = planned("protection = 'guard'", &[SENDS, damage]);
    guard.assert("replay plan.json --state --node 0 --at 1.15", exit::SUCCESS, "n1 unproven #0 #2 active");
    guard.assert(
        "replay plan.json --state --node 0 --at 3",
        exit::SUCCESS,
        "n1 unproven #0 #0 quarantined until t=602.",
    );

    let registry = planned("protection = 'registry'\nregistry.max_entries = 2", &[SENDS]);
    let text = registry.assert("replay plan.json --state", exit::SUCCESS, "2 of 2 ids");
    assert!(text.contains("message 0#1 t="), "{text}");

    let loss = "do = 'link-loss', at_us = '1050ms', from = 1, to = 0, per_mille = 1000, lasts_us = '1s'";
    let receipts = planned("protection = 'receipts'", &[SENDS, loss]);
    receipts.assert(
        "replay plan.json --state --node 1 --at 2",
        exit::SUCCESS,
        "message 0#1 n0 1 times out at t=11.1",
    );
    receipts.assert("replay plan.json --state", exit::ERROR, "needs --node");
}
