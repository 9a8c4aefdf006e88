//! The saturation of a network with flows, and the plan that `size` makes for it.

use crate::common::{assert_exit, exit, in_parallel, single_spaced, stdout, stdout_json};
use crate::groups::{PARTS, TIERS, random_deployment, run};
use groundhog_core::plan::dice::Dice;
use serde_json::Value;

const SMALL_FLOW: &str = "format = 1\nname = 'small'\nnodes = 32\ncrypto = 'keyed-hash'\nlinks.hubs = 1\n\
    [traffic]\nduration_ms = '10s'\nflows = [\n\
    { from = 'spokes', to = 'hubs', class = 'control', sender_rate_per_s = 1 },\n\
    { name = 'rare', from = 'hub-0', to = 1, class = 'e2e', rate_per_s = 4 },\n]\n";

fn search(text: &str, options: &str) -> Value {
    stdout_json(&run(text, &format!("size net.toml --json {options}")))["searches"][0].take()
}

#[test]
fn the_quota_of_a_small_flow_is_the_saturation_however_little_of_the_load_it_is() {
    let printed = single_spaced(&stdout(&run(SMALL_FLOW, "size net.toml --vary traffic.scale=1..8")));
    let end = "flow rare gives way first, and the limit to raise is config.quota_messages_per_s.";
    assert!(printed.contains("saturates above 1.7") && printed.ends_with(end), "{printed}");
}

#[test]
fn the_quota_counts_only_the_receivers_that_a_sender_has_a_link_with() {
    // A hub has 15 of the 30 spokes, so each of its streams has 4 of the 8 messages a second that the quota allows.
    let text = SMALL_FLOW
        .replace("hubs = 1", "hubs = 2")
        .replace("to = 1,", "to = 'spokes',")
        .replace("= 4 }", "= 60 }");
    let printed = single_spaced(&stdout(&run(&text, "size net.toml --vary traffic.scale=1..8")));
    assert!(printed.contains("saturates above 1.7"), "{printed}");
}

#[test]
#[ignore = "slow"]
fn a_file_alone_gives_its_limits_and_its_saturation_and_meets_its_own_requirements() {
    let file = |bound: &str| {
        format!(
            "require = ['p75{{class=control}}<{bound}']\n\
             script = [{{ at_us = '5s', do = 'process-crash', node = 2 }}]\n{SMALL_FLOW}"
        )
    };
    let printed = assert_exit(&run(&file("200ms"), "size net.toml"), exit::SUCCESS, "settings");
    for part in ["With these limits, the network saturates above 1.7", "without its faults", "<200ms is met"]
    {
        assert!(single_spaced(&printed).contains(part), "{part}: {printed}");
    }
    assert!(printed.lines().count() <= 40, "{printed}");
    assert_exit(&run(&file("1ms"), "size net.toml"), exit::METRIC_MISSED, "<1ms is missed");
}

#[test]
#[ignore = "slow"]
fn refusals_during_a_flood_are_excused_only_if_the_floor_holds_every_other_connection() {
    let size = |config: &str| {
        let flood = "{ at_us = '1s', do = 'flood', node = 'shops-0', via = 'relays-0', to = 'core-0', count = 200, every_us = '1ms' }";
        let text = format!("config = {{ slot_pool = 50, {config} }}\nscript = [{flood}]\n{TIERS}");
        run(&text, "size net.toml --set traffic.flows.sales.accounts=4")
    };
    let printed = assert_exit(&size("slot_floor = 16"), exit::SUCCESS, "settings");
    assert!(single_spaced(&printed).contains("on the flood's own connection"), "{printed}");
    // The largest table has no room for higher floors on so many slots.
    assert_exit(&size("slot_floor = 4, slots = 3500"), exit::METRIC_MISSED, "still loses");
}

#[test]
#[ignore = "slow"]
fn only_a_limit_that_is_in_doubt_needs_long_runs() {
    let messages = |options: &str| {
        let report = stdout_json(&run("", &format!("size steady-guard --json {options}")));
        let words = report["confirmed"].as_str().unwrap().rsplit(' ').nth(1).unwrap().replace(',', "");
        words.parse::<u64>().unwrap()
    };
    assert!(messages("") < 5_000);
    assert!(messages("--set guard.max_peers=64 --seeds 1") >= 50_000);
}

/// Whether a deployment keeps up with this scale for ten times its length.
fn keeps_up(text: &str, scale: f64, seed: u64) -> bool {
    let line = format!(
        "size net.toml --set traffic.duration_ms=30s --vary traffic.scale={scale:.3} --from {seed} --seeds 1 \
         --show refused% --csv"
    );
    let table = stdout(&run(text, &line));
    let [head, row] = [0, 1].map(|line| Vec::from_iter(table.lines().nth(line).unwrap().split(',')));
    let cell = |name: &str| row[head.iter().position(|heading| *heading == name).unwrap()];
    cell("overloaded") == "false" && cell("refused_percent").parse::<f64>().unwrap() <= 1.0
}

#[test]
#[ignore = "exhaustive: sizes 30 networks, and runs each for ten times its length"]
fn exhaustive_the_stated_load_keeps_up_and_a_quarter_more_does_not() {
    let cases = Vec::from_iter((100..130).zip(PARTS.into_iter().cycle()));
    let wrong = in_parallel(&cases, |&(seed, scarce)| {
        let text = random_deployment(&mut Dice::new(seed, "deployment", 0), scarce, "");
        let scale = search(&text, "--vary traffic.scale=0.1..20 --jobs 1")["last_good"].as_f64().unwrap();
        let results = [1.0, 1.25].map(|factor| keeps_up(&text, factor * scale, seed));
        (results != [true, false]).then(|| format!("seed {seed}, {scarce} at {scale}: {results:?}"))
    });
    assert_eq!(Vec::from_iter(wrong.into_iter().flatten()), [""; 0]);
}
