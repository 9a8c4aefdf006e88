//! `traffic.flows`, the names of hubs and spokes, and the search for the saturation.

use crate::common::{assert_exit, exit, groundhog_in, single_spaced, stdout, stdout_json};
use serde_json::Value;
use std::collections::BTreeSet;
use std::process::Output;

const NETWORK: &str = "format = 1\nname = 'net'\nnodes = 12\ncrypto = 'keyed-hash'\n\
    links = { hubs = 2, neighbours = 1, latency_us = '10ms' }\n";

const FLOWS: &str = "[traffic]\nduration_ms = '4s'\nflows = [\n\
    { from = 'spokes', to = 'hubs', class = 'control', sender_rate_per_s = 2, bytes = 96 },\n\
    { from = 'hub-1', to = 'spokes', class = 'storage', rate_per_s = 12, bytes = '20kB' },\n]\n";

/// Runs `line` beside a file `net.toml`, which has `rest` after [`NETWORK`].
fn run(rest: &str, line: &str) -> Output {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("net.toml"), format!("{NETWORK}{rest}")).unwrap();
    groundhog_in(folder.path(), &Vec::from_iter(line.split_whitespace()))
}

fn plan(rest: &str, options: &str) -> Value {
    stdout_json(&run(rest, &format!("plan net.toml {options}")))
}

fn list<'p>(plan: &'p Value, name: &str) -> impl Iterator<Item = &'p Value> {
    plan[name].as_array().unwrap().iter()
}

/// The messages of a class in a plan.
fn count(plan: &Value, class: &str) -> u64 {
    list(plan, "actions")
        .filter(|send| send["class"] == class)
        .map(|send| send["count"].as_u64().unwrap())
        .sum()
}

#[test]
fn a_sender_divides_its_rate_among_the_receivers_that_it_has_a_link_with() {
    let plan = plan(FLOWS, "--set traffic.arrivals=constant");
    let routes = |class: &str| {
        let sends = list(&plan, "actions").filter(|send| send["class"] == class);
        BTreeSet::from_iter(sends.map(|send| (send["node"].as_u64().unwrap(), send["to"].as_u64().unwrap())))
    };
    // Nodes 2 to 6 are the spokes of hub 0, and the others those of hub 1. Neighbours add 1-2 and 11-0.
    let to_hubs = (2..12).map(|spoke| (spoke, u64::from(spoke > 6))).chain([(2, 1), (11, 0)]);
    assert_eq!(routes("control"), to_hubs.collect());
    assert_eq!(routes("storage"), [2, 7, 8, 9, 10, 11].map(|spoke| (1, spoke)).into());
    assert_eq!([count(&plan, "control"), count(&plan, "storage")], [10 * 2 * 4, 12 * 4]);
    // There is no random load.
    assert_eq!(list(&plan, "actions").count(), 18);
}

#[test]
fn the_scale_multiplies_every_flow_and_a_setting_reaches_each_field() {
    let even = "--set traffic.arrivals=constant";
    let scaled = plan(FLOWS, &format!("{even} --set traffic.scale=2.5"));
    assert_eq!([count(&scaled, "control"), count(&scaled, "storage")], [200, 120]);
    let changed =
        plan(FLOWS, &format!("{even} --set traffic.flows.0.rate_per_s=5 --set traffic.flows.1.class=e2e"));
    assert_eq!([count(&changed, "control"), count(&changed, "e2e")], [20, 48]);
    let table = stdout_json(&run(
        FLOWS,
        &format!("size net.toml {even} --vary traffic.flows.1.rate_per_s=0,6 --show offered --json"),
    ));
    let offered = list(&table["searches"][0], "trials").map(|trial| trial["metrics"]["offered"].as_f64());
    assert_eq!(Vec::from_iter(offered), [Some(20.0), Some(26.0)]);
}

#[test]
fn every_protection_delivers_flows_and_links_a_sender_that_has_no_link() {
    for protection in ["streams", "guard", "registry", "receipts"] {
        let rest = format!(
            "protection = '{protection}'\n[traffic]\narrivals = 'constant'\nduration_ms = '4s'\nflows = [\
             {{ from = 'spokes', to = 'hubs', rate_per_s = 5 }}, {{ from = 3, to = [8, 9], rate_per_s = 1 }}]"
        );
        let output = run(&rest, "run net.toml");
        assert!(
            assert_exit(&output, exit::SUCCESS, "spokes-").contains("24 sent, 24 delivered"),
            "{protection}"
        );
    }
}

#[test]
fn a_crash_lasts_as_long_as_its_key_says() {
    let plan = plan(FLOWS, "--set crashes.at_time=6 --set crashes.down_us=3s");
    assert_eq!(Vec::from_iter(list(&plan, "faults").map(|crash| &crash["down_us"])), [3_000_000; 6]);
    assert_eq!(plan["actions"][0]["options"]["duration_us"], 4_000_000);
}

#[test]
fn scripts_and_scopes_name_hubs_and_spokes() {
    let script = "script = [{ at_us = '2s', do = 'process-crash', node = 'hubs' }]\n";
    let plan = plan(&format!("{script}{FLOWS}"), "");
    assert_eq!(Vec::from_iter(list(&plan, "faults").map(|crash| &crash["node"])), [0, 1]);
    let line = "run net.toml --set traffic.arrivals=constant --require offered{to=hubs}==80 \
        --require offered{from=hub-1,to=spokes}==48 --require offered{from=all}==128";
    assert_exit(&run(FLOWS, line), exit::SUCCESS, "PASSED");
    // Without flows, the seed picks the hubs.
    let sends = "script = [{ at_us = '1s', do = 'send', node = 'spokes', to = 'hub-0', count = 2 }]\n";
    let line = "run net.toml --set links.hubs=1 --set links.spokes=4 --seeds 3 --require offered{to=hubs}==8";
    assert_exit(&run(sends, line), exit::SUCCESS, "PASSED");
}

#[test]
fn the_summary_has_a_row_for_each_flow_and_for_the_hubs_and_the_spokes() {
    let output = run(FLOWS, "run net.toml --set traffic.arrivals=constant");
    let printed = single_spaced(&stdout(&output));
    for row in [" 0 80 80 ", " 1 48 48 ", "hubs 2 hub-", "spokes 10 spokes-"] {
        assert!(printed.contains(row), "{row}: {printed}");
    }
}

#[test]
fn an_invalid_flow_names_its_line_and_its_cause() {
    for (flow, cause) in [
        ("from = 'spokes', to = 'hubs'", "either `rate_per_s` or `sender_rate_per_s`"),
        ("to = 'hubs', rate_per_s = 1", "needs `from` and `to`"),
        ("from = 'spokes', to = 'hub-2', rate_per_s = 1", "the hubs are hub-0 to hub-1"),
        ("from = 12, to = 'hubs', rate_per_s = 1", "there is no node 12"),
        ("from = 'hub-0', to = 0, rate_per_s = 1", "cannot send to itself"),
        ("from = 'spoke', to = 'hubs', rate_per_s = 1", "hubs, spokes, all or hub-N"),
        ("from = 'all', to = 'all', rate_per_s = 1, byte = 5", "the nearest is `bytes`"),
    ] {
        let output = run(&format!("traffic.flows = [{{ {flow} }}]"), "run net.toml");
        assert!(assert_exit(&output, exit::ERROR, cause).contains("net.toml:6"), "{flow}");
    }
    assert_exit(&run(FLOWS, "run net.toml --set traffic.rate_per_s=5"), exit::ERROR, "use traffic.scale");
    assert_exit(&run(&format!("protection = 'guard'\n{FLOWS}"), "run net.toml"), exit::ERROR, "no classes");
}

#[test]
#[ignore = "slow"]
fn a_search_of_the_scale_ends_with_what_gives_way_and_what_helps() {
    let search = "size net.toml --vary traffic.scale=1..20 --precision 10 --long-run 0";
    let slow_links = "--set config.quota_messages_per_s=0 --set links.bandwidth_bytes_per_s=200kB";
    let printed = single_spaced(&stdout(&run(FLOWS, &format!("{search} {slow_links}"))));
    let end =
        "flow 1 gives way first, and twice the bandwidth of the links between hubs and spokes helps most.";
    assert!(printed.contains("The network saturates above") && printed.ends_with(end), "{printed}");
    let printed =
        single_spaced(&stdout(&run(FLOWS, &format!("{search} --set config.quota_message_burst=4"))));
    assert!(printed.contains("the limit to raise is config.quota_message"), "{printed}");
}

#[test]
fn a_bottleneck_names_the_change_that_was_tried() {
    let load = "traffic = { rate_per_s = 900, senders = 1, duration_ms = '1s' }\nload = { bursts = 0 }\n";
    let line = "run net.toml --set config.quota_messages_per_s=0 --set config.lane_window";
    assert_exit(&run(load, &format!("{line}=12")), exit::SUCCESS, "a lane window of 16");
    assert_exit(&run(load, &format!("{line}=16")), exit::SUCCESS, "half the links' latency delivers");
}

#[test]
fn a_run_says_that_other_settings_waive_the_requirement_of_a_built_in_scenario() {
    let output = crate::common::groundhog(&["run", "stalled-lane", "--set", "links.latency_us=1ms"]);
    let notes = crate::common::stderr(&output);
    assert!(notes.contains("is not checked, because stalled-lane has other settings"), "{notes}");
}
