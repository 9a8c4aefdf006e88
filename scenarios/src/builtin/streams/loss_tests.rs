//! Generated scripts in which mail, long messages and retries meet passing faults and tight limits.

use crate::input::scenario_file;
use groundhog_core::plan::dice::Dice;
use groundhog_engine::bugs::Bug;
use groundhog_sim::figures::Shape;
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::generate;
use groundhog_sim::run::{RunOptions, run, run_recorded};
use std::collections::BTreeMap;

const HEAD: &str = "format = 1\nname = 'retries'\nnodes = 5\ncrypto = 'keyed-hash'\n\
    peers.chunk_bytes = 1024\nmail.lifetime_ms = 60000\n";

fn outcome(text: &str, seed: u64, bug: Option<Bug>) -> Outcome {
    let scenario =
        scenario_file::read("retries.toml", text, &[]).unwrap_or_else(|error| panic!("{error}\n{text}"));
    let mut plan = generate(&scenario, seed);
    plan.bugs.extend(bug.map(|bug| bug.id().to_owned()));
    run(&plan, RunOptions::default()).unwrap_or_else(|error| panic!("{error}\n{text}"))
}

/// Node 1 is away at first. Then it fetches its mail and receives retries, while faults strike it and the holders.
fn random_script(seed: u64) -> String {
    let mut dice = Dice::new(seed, "retries", 0);
    let mut text = format!("{HEAD}mail.drain_every_ms = 100\ntime.settle_ms = 20000\n");
    for setting in [
        "config.quota_messages_per_s = 100\nconfig.quota_message_burst = 2",
        "config.quota_bytes_per_s = 20000\nconfig.quota_byte_burst = 3000",
        "config.custody_entries = 8",
        "config.inbox_share = 1",
        "config.slot_floor = 1\nconfig.slot_pool = 0",
        "peers.peer_reassembly_bytes = 5000",
        "peers.pending_messages = 2",
        "peers.mailbox_messages = 1",
        "mail.carrier_bytes = 20000",
        "mail.cancel_per_mille = 50",
        "machines.flush_us = 3000",
    ] {
        if dice.per_mille(250) {
            text += &format!("{setting}\n");
        }
    }
    text += "script = [\n{ at_us = '10ms', do = 'process-crash', node = 1, down_us = '500ms' },\n";
    for earliest_ms in [20, 100, 450, 600] {
        let at_ms = earliest_ms + dice.below(100);
        let node = dice.pick(&[0, 2]).unwrap();
        let class = dice.weighted(&[("application", 4), ("storage", 1)]);
        let count = dice.weighted(&[(2, 1), (8, 1), (40, 1)]);
        let bytes = dice.weighted(&[(64, 2), (2_500, 1)]);
        let copies = dice.between(1, 3);
        let copy_every_ms = dice.weighted(&[(0, 1), (20, 2), (300, 2)]);
        let cancel_every = dice.weighted(&[(0, 9), (3, 1)]);
        text += &format!(
            "{{ at_us = '{at_ms}ms', do = 'send', node = {node}, to = 1, class = '{class}', count = {count}, \
             every_us = '5ms', bytes = {bytes}, copies = {copies}, copy_every_us = '{copy_every_ms}ms', \
             cancel_admit_every = {cancel_every} }},\n"
        );
    }
    for _ in 0..dice.between(1, 5) {
        let at_ms = dice.weighted(&[(100, 1), (600, 3)]) + dice.below(150);
        let node = dice.weighted(&[(1, 3), (3, 1), (4, 1)]);
        let faults = [
            format!("'failed-flush', node = {node}, count = 1, lasts_us = '300ms'"),
            format!("'failed-directory-flush', node = {node}, count = 1, lasts_us = '300ms'"),
            format!("'disk-error', node = {node}, count = 2, lasts_us = '300ms'"),
            format!("'no-space', node = {node}, lasts_us = '30ms'"),
            format!("'crash', node = {node}, down_us = '50ms'"),
            "'link-loss', from = 0, to = 1, per_mille = 200, lasts_us = '100ms'".to_owned(),
            "'stalled-handler', node = 1, class = 'application', lasts_us = '100ms'".to_owned(),
            "'mail-unreachable', node = 1, for_us = '200ms'".to_owned(),
            "'mail-lose-one', node = 1".to_owned(),
        ];
        text += &format!("{{ at_us = '{at_ms}ms', do = {} }},\n", dice.pick(&faults).unwrap());
    }
    text + "]"
}

/// Returns how often each kind of retry and each necessary loss occurred.
fn assert_scripts_pass(scripts: u64) -> BTreeMap<&'static str, u64> {
    let mut totals = BTreeMap::new();
    for seed in 0..scripts {
        let text = random_script(seed);
        let outcome = outcome(&text, seed, None);
        assert!(outcome.has_passed(), "seed {seed}: {:?}\n{text}", outcome.violations);
        let mut counts = outcome.coverage.clone();
        counts.retain(|point, _| point.starts_with("retry/"));
        if let Some(Shape::Counts(losses)) =
            outcome.figures.get("necessary-losses").map(|figure| &figure.shape)
        {
            counts.extend(losses);
        }
        for (name, count) in counts {
            *totals.entry(name).or_default() += count;
        }
    }
    totals
}

#[test]
fn every_loss_in_a_few_scripts_is_necessary() {
    assert!(assert_scripts_pass(10).contains_key("overtaken"));
}

#[test]
#[ignore = "exhaustive: runs 2,000 scripts"]
fn exhaustive_retries_meet_every_temporary_refusal_and_every_loss_is_necessary() {
    let totals = assert_scripts_pass(2_000);
    println!("{totals:?}");
    let met = totals.iter().filter(|(name, count)| name.starts_with("retry/") && **count > 0);
    assert_eq!(met.count(), 11, "{totals:?}");
}

#[test]
fn one_failed_flush_loses_neither_mail_nor_a_long_message() {
    let mail = "config.quota_messages_per_s = 0\nmail.drain_every_ms = 100\nscript = [\n\
        { at_us = '10ms', do = 'process-crash', node = 1, down_us = '200ms' },\n\
        { at_us = '20ms', do = 'send', node = 0, to = 1, count = 33 },\n\
        { at_us = '210ms', do = 'failed-flush', node = 1, count = 1, lasts_us = '1s' }]";
    let long = "script = [\n\
        { at_us = '100ms', do = 'send', node = 0, to = 1, bytes = 2000, copies = 2 },\n\
        { at_us = '100ms', do = 'failed-flush', node = 1, count = 1, lasts_us = '1s' }]";
    for (script, bug) in [(mail, Bug::DrainPassesRefusedMail), (long, Bug::TombstoneBeforeAdmission)] {
        let text = format!("{HEAD}{script}");
        let fixed = outcome(&text, 0, None);
        assert!(fixed.has_passed() && fixed.dispatched == fixed.intended, "{:?}", fixed.losses);
        let violations = outcome(&text, 0, Some(bug)).violations;
        assert!(violations.iter().any(|violation| violation.invariant == "streams/honest"), "{}", bug.id());
    }
}

#[test]
fn cancelled_passes_excuse_no_pass_that_never_groups_its_mail() {
    let text = format!(
        "{HEAD}mail.drain_every_ms = 100\nmail.cancel_per_mille = 50\nscript = [\n\
        {{ at_us = '10ms', do = 'process-crash', node = 1, down_us = '500ms' }},\n\
        {{ at_us = '61ms', do = 'send', node = 2, to = 1, count = 40, every_us = '5ms' }},\n\
        {{ at_us = '612ms', do = 'send', node = 2, to = 1, count = 40, every_us = '5ms' }}]"
    );
    let is_caught = |seed, bug| !outcome(&text, seed, bug).has_passed();
    assert_eq!((0..20).find(|seed| is_caught(*seed, None)), None);
    assert!((0..20).any(|seed| is_caught(seed, Some(Bug::DrainWaitsForEachMail))));
}

#[test]
fn a_message_keeps_its_first_and_its_last_reason() {
    let script = "script = [\n\
        { at_us = '100ms', do = 'send', node = 0, to = 1, copies = 2 },\n\
        { at_us = '100ms', do = 'failed-flush', node = 1, count = 1, lasts_us = '1s' },\n\
        { at_us = '200ms', do = 'send', node = 0, to = 1, count = 32 }]";
    let plan = generate(&scenario_file::read("retries.toml", &format!("{HEAD}{script}"), &[]).unwrap(), 0);
    let (outcome, _, log) = run_recorded(&plan, RunOptions::default()).unwrap();
    let lost = log.records().find(|record| record.failure.is_some()).unwrap();
    assert_eq!((lost.failure.as_ref().unwrap().reason, lost.last_reason), ("failed-batch", Some("stale")));
    assert_eq!(outcome.counted("necessary-losses", "overtaken"), 1);
}
