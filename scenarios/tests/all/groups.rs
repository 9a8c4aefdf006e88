//! Groups of machines, the links between them, and flows through relays and from many accounts.

use crate::common::{
    assert_exit, exit, groundhog, groundhog_in, in_parallel, single_spaced, stdout, stdout_json,
};
use groundhog_core::plan::dice::Dice;
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::Path;
use std::process::Output;

/// Nodes 0 and 1 are the core, 2 and 3 the relays, and 4 to 9 the shops.
pub const TIERS: &str = "format = 1\nname = 'tiers'\ncrypto = 'keyed-hash'\n\
    [groups]\n\
    core = { nodes = 2, machines.cores = 8 }\n\
    relays = { nodes = 2 }\n\
    shops = { nodes = 6, clocks.offset_ms = 250 }\n\
    [links]\n\
    between = [\n\
    { from = 'shops', to = 'relays', each = 1, latency_us = '20ms' },\n\
    { from = 'relays', to = 'core', latency_us = '3ms', bandwidth_bytes_per_s = '1MB' },\n]\n\
    [traffic]\nduration_ms = '4s'\narrivals = 'constant'\nflows = [\n\
    { name = 'pings', from = 'shops', to = 'relays', class = 'control', sender_rate_per_s = 2 },\n\
    { name = 'sales', from = 'shops', via = 'relays', to = 'core', class = 'e2e', sender_rate_per_s = 4 },\n]\n";

fn run_in(folder: &Path, text: &str, line: &str) -> Output {
    std::fs::write(folder.join("net.toml"), text).unwrap();
    groundhog_in(folder, &Vec::from_iter(line.split_whitespace()))
}

/// Runs `line` beside a file `net.toml` with this text.
pub fn run(text: &str, line: &str) -> Output {
    run_in(tempfile::tempdir().unwrap().path(), text, line)
}

fn figures(text: &str, options: &str) -> Value {
    stdout_json(&run(text, &format!("run net.toml --json {options}")))["figures"].take()
}

fn number(value: &Value) -> u64 {
    value.as_u64().unwrap_or_else(|| panic!("{value} is no number"))
}

#[test]
fn a_plan_has_exactly_the_listed_links_and_the_machines_of_each_group() {
    let plan = stdout_json(&run(TIERS, "plan net.toml"));
    let links = plan["links"].as_array().unwrap().iter();
    let links =
        BTreeSet::from_iter(links.map(|link| ["a", "b", "latency_us"].map(|field| number(&link[field]))));
    let of_shops = (4..10).map(|shop| [2 + shop % 2, shop, 20_000]);
    let of_relays = [[0, 2], [0, 3], [1, 2], [1, 3]].map(|[core, relay]| [core, relay, 3_000]);
    assert_eq!(links, of_shops.chain(of_relays).collect());
    for (id, node) in plan["nodes"].as_array().unwrap().iter().enumerate() {
        assert_eq!(node["cores"] == 8, id < 2, "{node}");
        assert_eq!(node["clock"]["offset_ms"] == 250, id >= 4, "{node}");
    }
}

#[test]
fn a_slow_disk_delays_only_the_flows_that_end_in_its_group() {
    let medians = |options: &str| {
        let latency = figures(TIERS, options)["flow-latency"]["latency"].take();
        ["pings", "sales"].map(|flow| number(&latency[flow]["from_intended"]["p50_ns"]) / 1_000_000)
    };
    let [pings, sales] = medians("");
    let [later_pings, later_sales] = medians("--set groups.core.machines.flush_us=20ms");
    assert!(later_pings == pings && later_sales >= sales + 15, "{pings} {sales} {later_pings} {later_sales}");
}

#[test]
fn the_keys_of_a_group_override_those_of_the_scenario_and_those_its_profile() {
    let flush_ns = |options: &str| {
        let plan =
            stdout_json(&run(TIERS, &format!("plan net.toml --set groups.core.profile=nfs {options}")));
        number(&plan["groundhog_machines"]["core"]["disk_latency"]["flush_ns"])
    };
    assert_eq!(flush_ns("--profile laptop-ssd"), 3_680_000);
    assert_eq!(flush_ns("--set machines.flush_us=100"), 100_000);
    assert_eq!(flush_ns("--set machines.flush_us=100 --set groups.core.machines.flush_us=200"), 200_000);
}

#[test]
fn scopes_and_scripts_name_flows_groups_and_their_members() {
    let line = "run net.toml --require offered{flow=sales}==96 --require offered{flow!=sales}==48 \
        --require offered{via=relays-1,to=core-0}==24 --require offered{from=shops-5,via!=relays}==8";
    assert_exit(&run(TIERS, line), exit::SUCCESS, "PASSED");
    let crash = "--set script.0.do=process-crash --set script.0.at_us=2s --set script.0.node=relays-1";
    assert_eq!(stdout_json(&run(TIERS, &format!("plan net.toml {crash}")))["faults"][0]["node"], 3);
    for (scope, cause) in [("flow=sale", "unknown flow"), ("via!=relays-2", "there is no `relays-2`")] {
        assert_exit(&run(TIERS, &format!("run net.toml --require offered{{{scope}}}>0")), exit::ERROR, cause);
    }
}

#[test]
fn every_output_has_each_flow_and_each_group() {
    let folder = tempfile::tempdir().unwrap();
    let run = |line| single_spaced(&stdout(&run_in(folder.path(), TIERS, line)));
    let printed = run("run net.toml --out before");
    for row in ["pings 48 48 ", "sales 96 96 ", "core 2 core-", "shops 6 shops-"] {
        assert!(printed.contains(row), "{row}: {printed}");
    }
    let read = |name: &str| std::fs::read_to_string(folder.path().join("before").join(name)).unwrap();
    assert_eq!(read("messages.csv").lines().filter(|row| row.ends_with(",sales,3")).count(), 48);
    assert!(read("report.html").contains("6 links, frames"));
    run("run net.toml --out after --set links.between.0.latency_us=60ms");
    let compared = run("compare before after");
    let table = compared.find("pings 100.0 % 100.0 % 21.3 ms 61.3 ms");
    assert!(table.is_some_and(|start| Some(start) < compared.find("links.between.0")), "{compared}");
}

#[test]
fn each_account_of_a_flow_has_its_own_stream_on_the_connection_of_its_relay() {
    let streams = |options: &str| number(&figures(TIERS, options)["busiest-connection"]["limit"]["most"]);
    // Three shops are behind each relay.
    assert_eq!(streams(""), 3);
    assert_eq!(streams("--set traffic.flows.sales.accounts=4"), 12);
    let with_new_accounts = streams("--set traffic.flows.sales.new_accounts_per_s=3");
    assert!((3 + 5..=3 + 8).contains(&with_new_accounts), "{with_new_accounts}");
}

#[test]
fn a_search_varies_the_keys_of_groups_links_and_named_flows() {
    for (vary, offered) in [
        ("groups.shops.nodes=2,4", [12.0, 24.0]),
        ("traffic.flows.sales.sender_rate_per_s=1,2", [18.0, 24.0]),
        ("links.between.0.each=1,2", [36.0, 36.0]),
    ] {
        let table = stdout_json(&run(TIERS, &format!("size net.toml --vary {vary} --show offered --json")));
        let trials = table["searches"][0]["trials"].as_array().unwrap().iter();
        assert_eq!(
            Vec::from_iter(trials.map(|trial| trial["metrics"]["offered"].as_f64().unwrap())),
            offered
        );
    }
}

#[test]
fn an_invalid_network_names_its_line_and_its_cause() {
    for (valid, invalid, line, cause) in [
        ("relays = { nodes = 2 }", "relays = { node = 2 }", 6, "the nearest is `nodes`"),
        ("relays = { nodes = 2 }", "relays = {}", 6, "needs `nodes`"),
        ("relays = { nodes = 2 }", "relays-1 = { nodes = 2 }", 6, "does not end in -NUMBER"),
        ("relays = { nodes = 2 }", "server = { nodes = 2 }", 6, "choose another name"),
        ("machines.cores = 8", "cores = 8", 5, "the nearest is `machines.cores`"),
        ("machines.cores = 8", "machines.disk_capacity_bytes = 8", 5, "all groups share"),
        ("each = 1", "each = 3", 10, "only 2 other nodes"),
        ("to = 'relays', each", "to = 'relay', each", 10, "core, relays, shops, all or GROUP-N"),
        ("via = 'relays', ", "", 18, "shops-0 has no link to a node of `to`"),
        ("name = 'sales'", "name = 'pings'", 18, "an earlier flow has the name"),
        ("crypto = 'keyed-hash'", "nodes = 10", 3, "the groups make up the nodes"),
    ] {
        let output = run(&TIERS.replace(valid, invalid), "run net.toml");
        assert!(assert_exit(&output, exit::ERROR, cause).contains(&format!("net.toml:{line}")), "{cause}");
    }
    let guard =
        TIERS.replace("crypto = 'keyed-hash'", "protection = 'guard'").replace("class = 'control', ", "");
    assert_exit(
        &run(&guard.replace("class = 'e2e', ", ""), "run net.toml"),
        exit::ERROR,
        "guard has no relays",
    );
    assert_exit(&run(TIERS, "run net.toml --set links.latency_us=1ms"), exit::ERROR, "has its own");
    assert_exit(&run(TIERS, "run net.toml --set groups.shop.profile=nfs"), exit::ERROR, "`shops`");
}

#[test]
fn every_protection_delivers_flows_between_groups_from_several_accounts() {
    for protection in ["streams", "guard", "registry", "receipts"] {
        let (network, _) = TIERS.split_once("flows = ").unwrap();
        let text = format!(
            "protection = '{protection}'\n{network}flows = [{{ from = 'shops', to = 'relays', rate_per_s = 6, accounts = 2 }}]"
        );
        assert_exit(&run(&text, "run net.toml"), exit::SUCCESS, "24 sent, 24 delivered");
    }
}

#[test]
fn messages_that_wait_for_the_work_of_a_flood_are_its_cost() {
    let flood = "script = [{ at_us = '2s', do = 'flood', node = 'shops-0', to = 'relays-0', count = 600, every_us = '1ms' }]\n";
    let text = format!("{flood}{TIERS}");
    for resource in [
        "groups.relays.profile=nfs",
        "groups.relays.machines.verification_ns=4ms --set groups.relays.machines.cores=1",
        "links.between.0.bandwidth_bytes_per_s=100kB",
    ] {
        let line = format!(
            "run net.toml --set {resource} --require effect-of-flood.delayed>=3 --require effect-of-flood.untraced-late<=2"
        );
        assert_exit(&run(&text, &line), exit::SUCCESS, "PASSED");
    }
}

/// Three tiers in which each processor, disk and link has room, apart from a random `scarce` one.
pub fn random_deployment(dice: &mut Dice, scarce: &str, doubled: &str) -> String {
    let mut slowness = |part: &str| {
        let percent = if part == scarce { 150 + dice.below(60) } else { 10 + dice.below(50) };
        if part == doubled { percent / 2 } else { percent }
    };
    // Each relay forwards 100 messages a second and admits 100, and the core admits 200.
    let [core_ns, relay_ns] = ["processor.core", "processor.relays"].map(|part| 12_000 * slowness(part));
    let [core_us, relay_us] = ["disk.core", "disk.relays"].map(|part| 400 * slowness(part));
    let upper_bytes = 15_000_000 / slowness("link.core.relays");
    let lower_bytes = 6_000_000 / slowness("link.relays.shops");
    let machine = |ns, us| {
        format!(
            "machines = {{ cores = 1, verification_ns = {ns}, flush_us = {us}, flush_directory_us = {us} }}"
        )
    };
    format!(
        "format = 1\nname = 'random'\ncrypto = 'keyed-hash'\nconfig.quota_messages_per_s = 0\n\
         groups = {{ core = {{ nodes = 1, {} }}, relays = {{ nodes = 2, {} }}, shops = {{ nodes = 8 }} }}\n\
         links.between = [\
         {{ from = 'shops', to = 'relays', each = 1, latency_us = '5ms', bandwidth_bytes_per_s = {lower_bytes} }},\
         {{ from = 'relays', to = 'core', latency_us = '1ms', bandwidth_bytes_per_s = {upper_bytes} }}]\n\
         [traffic]\nduration_ms = '3s'\nflows = [\
         {{ from = 'shops', to = 'relays', class = 'control', rate_per_s = 200, bytes = 300 }},\
         {{ from = 'shops', via = 'relays', to = 'core', class = 'e2e', rate_per_s = 200, bytes = 1000 }}]\n",
        machine(core_ns, core_us),
        machine(relay_ns, 2 * relay_us)
    )
}

pub const PARTS: [&str; 6] = [
    "processor.core",
    "disk.core",
    "link.core.relays",
    "processor.relays",
    "disk.relays",
    "link.relays.shops",
];

#[test]
#[ignore = "exhaustive: overloads 20 networks, each with every upgrade"]
fn exhaustive_the_named_group_and_resource_are_those_whose_upgrade_helps_most() {
    let cases = Vec::from_iter((0..20).zip(PARTS.into_iter().cycle()));
    let wrong = in_parallel(&cases, |&(seed, scarce)| {
        let text = |doubled| random_deployment(&mut Dice::new(seed, "deployment", 0), scarce, doubled);
        let search = stdout_json(&run(&text(""), "size net.toml --vary traffic.scale=0.1..20 --json"));
        let options =
            format!("--seed {seed} --set traffic.scale={:.2}", 1.7 * search["last_good"].as_f64().unwrap());
        let completed = |part| number(&figures(&text(part), &options)["throughput"]["counts"]["completed"]);
        let (most, best) = PARTS.into_iter().map(|part| (completed(part), part)).max().unwrap();
        let original = figures(&text(""), &options);
        let named = &original["groundhog-bottleneck"]["note"];
        // A gain below 5 % can come from a mere change of the timing, so it need not be named.
        let helps = 100 * most >= 105 * number(&original["throughput"]["counts"]["completed"]);
        let is_right = named == best || (named.is_null() && !helps);
        (!is_right).then(|| format!("{named} instead of {best} with {options} in\n{}", text("")))
    });
    assert_eq!(Vec::from_iter(wrong.into_iter().flatten()), [""; 0]);
}

#[test]
#[ignore = "slow"]
fn size_finds_the_floor_and_the_pool_that_the_accounts_of_the_fleet_need() {
    let report = stdout_json(&groundhog(&["size", "fleet", "--set", "config.slot_floor=96", "--json"]));
    let row = |key: &str| report["limits"].as_array().unwrap().iter().find(|row| row["key"] == key).unwrap();
    // A gateway has 40 kiosks, each with a stream of sales and one of visitors, and one sixth of the new accounts. Each
    // of those stays for 603 s after it has been replaced.
    let on_connection = 40.0 + 40.0 + 0.5 * 603.0 / 6.0;
    for (key, expected) in
        [("config.slot_floor", on_connection), ("config.slot_pool", 6.0 * (on_connection - 96.0))]
    {
        let peak = number(&row(key)["peak"]) as f64;
        assert!((0.95..1.1).contains(&(peak / expected)), "{key}: {peak} against {expected}");
        assert_eq!(row(key)["group"], "core");
    }
}
