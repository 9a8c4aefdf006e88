//! A run is the one that its scenario describes. Otherwise the scenario is refused, or no requirement is met.

mod every_key;
mod irrelevant_additions;

use crate::common::exit;
use crate::common::folder::Folder;
use serde_json::{Value, json};

const HEADER: &str = "format = 1\nname = 'mine'\ncrypto = 'keyed-hash'\n";

/// A hub and five spokes.
const STAR: &str = "nodes = 6\nlinks.hubs = 1\ntraffic.duration_ms = '3s'\n\
    traffic.flows = [{ from = 'spokes', to = 'hubs', sender_rate_per_s = 2 }]\n";

const NOT_APPLIED: &str = "not judged: settings were not applied as requested:";

/// A folder whose `mine.toml` has these keys.
fn scenario(keys: &str) -> Folder {
    Folder::with("mine.toml", format!("{HEADER}{keys}"))
}

fn list<'p>(plan: &'p Value, name: &str) -> &'p [Value] {
    plan[name].as_array().map_or(&[], Vec::as_slice)
}

fn linked_pairs(plan: &Value) -> Value {
    list(plan, "links").iter().map(|link| json!([link["a"], link["b"]])).collect()
}

#[test]
fn clocks_are_confined_only_by_a_tolerance_that_the_scenario_sets() {
    let skew = "clocks = { skewed_per_mille = 1000, offset_ms = '10m', target = 'senders' }\n";
    for (protection, section) in [("streams", "config"), ("guard", "guard"), ("registry", "registry")] {
        let folder = scenario(&format!("protection = '{protection}'\n{STAR}{skew}"));
        assert_eq!(folder.json("plan mine.toml")["nodes"][1]["clock"]["offset_ms"], 600_000, "{protection}");
        let confined =
            format!("run mine.toml --require undelivered==0 --set {section}.clock_tolerance_ms=2s");
        let expected = format!("{NOT_APPLIED} clocks.offset_ms 600,000 -> 995");
        let text = folder.assert_prints(&confined, exit::INCOMPLETE, &expected);
        assert!(!text.contains("production"), "the tolerance is no limit of the engine: {text}");
    }
    let half_skewed = "run mine.toml --require undelivered==0 --set clocks.skewed_per_mille=500";
    scenario(&format!("{STAR}{skew}")).run(half_skewed, exit::METRIC_MISSED);
}

#[test]
fn a_fault_that_was_cut_short_meets_no_requirement_until_its_remedy_is_followed() {
    let faults = "nodes = 4\nload.bursts = 8\nnetwork = { partitions = 3, lasts_ms = '5s' }\n";
    scenario(faults).assert_prints("run mine.toml", exit::SUCCESS, "network.lasts_ms 5,000 ->");
    let folder = scenario(&format!("require = ['refused==0']\n{faults}"));
    let fitted = scenario(&format!("require = ['refused==0']\ntime.fit_faults = 1\n{faults}"));
    for command in ["run mine.toml", "nightly mine.toml --from 0 --seeds 2 --out night"] {
        let text = folder.assert_prints(command, exit::INCOMPLETE, NOT_APPLIED);
        assert!(text.contains("(set time.fit_faults=1)"), "{text}");
        fitted.run(command, exit::SUCCESS);
    }
    // A miss stands, because the run that was asked for is no easier.
    scenario(faults).run("run mine.toml --require p50<1us", exit::METRIC_MISSED);
}

#[test]
fn an_unused_key_meets_no_requirement_unless_the_command_line_turns_its_fault_off() {
    let folder = scenario(&format!("{STAR}crashes = {{ at_time = 1, down_us = '1s' }}\n"));
    let run = "run mine.toml --require undelivered==0 --set crashes.at_time=0";
    folder.run(run, exit::SUCCESS);
    for unused in ["clocks.offset_ms=1m", "crashes.down_us=2s"] {
        folder.assert_prints(&format!("{run} --set {unused}"), exit::INCOMPLETE, NOT_APPLIED);
    }
}

#[test]
fn fewer_nodes_scale_the_counts_of_the_file_but_not_silently_those_of_a_setting() {
    let folder = scenario("nodes = 12\nload.bursts = 12\n");
    let run = "run mine.toml --require undelivered==0 --set nodes=6";
    folder.run(run, exit::SUCCESS);
    folder.assert_prints(&format!("{run} --set load.bursts=10"), exit::INCOMPLETE, "load.bursts 10 -> 5");
}

#[test]
fn the_cost_of_a_fault_that_met_no_message_is_not_judged() {
    let folder = scenario(
        "nodes = 3\nscript = [{ at_us = '1s', do = 'send', node = 1, to = 2, count = 10, every_us = '200ms' },\n\
         { at_us = '9s', do = 'process-crash', node = 2, down_us = '1s' }]\n",
    );
    let run = "run mine.toml --require effect-of-crash.lost<=10";
    folder.assert_prints(run, exit::INCOMPLETE, "not judged: no crash met a message");
    folder.run(&format!("{run} --set script.1.at_us=1.5s"), exit::SUCCESS);
    folder.run("run mine.toml --require undelivered==0 --require effect-of-crash.struck==1", exit::SUCCESS);
}

#[test]
fn a_hub_and_its_spokes_have_only_their_own_links_with_an_ordered_channel_for_each_class() {
    let folder = scenario(STAR);
    let plan = folder.json("plan mine.toml");
    assert_eq!(linked_pairs(&plan), json!([[0, 1], [0, 2], [0, 3], [0, 4], [0, 5]]));
    assert!(
        list(&plan, "links").iter().all(|link| link["channels"] == 4 && link["ordered"] == true),
        "{plan}"
    );
    // Nodes 4 and 5 would have no link.
    let plan = folder.json("plan mine.toml --set links.spokes=3");
    assert_eq!(linked_pairs(&plan), json!([[0, 1], [0, 2], [0, 3], [0, 5], [3, 4], [4, 5]]));
    assert_eq!(list(&folder.json("plan mine.toml --set links.neighbours=1"), "links").len(), 9);
}

#[test]
fn a_stall_strikes_the_channel_of_the_flow() {
    let keys = STAR.replace("to = 'hubs'", "to = 'hubs', class = 'storage'") + "network.stalled_channels = 1";
    assert_eq!(scenario(&keys).json("plan mine.toml")["faults"][0]["fault"]["stall-channel"]["channel"], 1);
}

#[test]
fn a_seed_whose_fault_misses_is_judged_only_if_the_scenario_has_seeds_without_one() {
    // The guard of a node without messages writes nothing after its boot.
    let keys = "protection = 'guard'\nnodes = 40\nload = { bursts = 1, messages = 1, replays = 0 }\ndisks.lasts_ms = 1\n";
    let run = "run mine.toml --seeds 6 --require undelivered==0";
    scenario(&format!("{keys}disks.slow = 1")).assert_prints(run, exit::INCOMPLETE, "faults 1 -> 0");
    scenario(&format!("{keys}disks.slow = {{ min = 0, max = 1 }}")).run(run, exit::SUCCESS);
}

#[test]
fn a_disk_has_blocks_of_4_kib_unless_the_scenario_says_otherwise() {
    let folder = scenario(&format!("protection = 'guard'\n{STAR}machines.disk_capacity_bytes = '1GB'\n"));
    let used = |settings: &str| folder.json(&format!("run mine.toml --json {settings}"))["figures"].take();
    assert_eq!(used(""), used("--set machines.block_bytes=4096"));
    assert_ne!(used(""), used("--set machines.block_bytes=512"));
}

#[test]
fn long_messages_of_a_log_or_a_flow_keep_their_size() {
    for (protection, no_replays) in [("streams", ""), ("guard", ", replays = 0")] {
        let slow = format!("protection = '{protection}'\nlinks.bandwidth_bytes_per_s = '200kB'\n");
        let logged = scenario(&format!(
            "{slow}nodes = 2\nload = {{ bursts = 0, after_quiesce_bursts = 0{no_replays} }}\ntraffic = {{ log = 'log.csv', warmup_ms = 0 }}"
        ));
        logged.write("log.csv", "time_ms,sender,size\n0,a,400000\n3000,a,100\n");
        let flowing = scenario(&format!(
            "{slow}nodes = 2\ntraffic = {{ duration_ms = '3s', arrivals = 'constant', flows = [\
             {{ from = 0, to = 1, rate_per_s = 0.3, bytes = '400kB' }}] }}"
        ));
        for folder in [logged, flowing] {
            // The link needs two seconds for the long message.
            folder.assert_prints("run mine.toml --require max<1.9s", exit::METRIC_MISSED, "max<1.9s 2.0");
        }
    }
}

#[test]
fn a_message_that_cannot_be_sent_is_refused() {
    let folder = Folder::with("log.csv", "time_ms,sender,size\n0,a,70000000\n900,a,100\n");
    let plan = "plan steady-streams --set traffic.log=log.csv";
    folder.assert_prints(plan, exit::ERROR, "ignore the sizes with traffic.columns=size=");
    folder.run(&format!("{plan} --set traffic.columns=size="), exit::SUCCESS);
    let unchunked = "plan steady-streams --set traffic.bytes=1MB --set peers.chunk_bytes=0";
    folder.assert_prints(unchunked, exit::ERROR, "without `peers.chunk_bytes`");
}

#[test]
fn a_flow_without_a_route_is_refused() {
    let with_flow = |ends: &str| {
        scenario(&format!(
            "nodes = 6\nlinks = {{ hubs = 1, spokes = 1 }}\ntraffic.flows = [{{ {ends}, rate_per_s = 1 }}]"
        ))
    };
    for ends in ["from = [1, 1], to = 1", "from = 1, to = [1, 'spokes']", "from = [2, 'hub-0'], to = 'hubs'"]
    {
        with_flow(ends).assert_prints("plan mine.toml", exit::ERROR, "cannot send to itself");
    }
    with_flow("from = 'all', to = 1").run("plan mine.toml", exit::SUCCESS);
    let empty = scenario("nodes = 6\ntraffic.flows = []\n");
    empty.assert_prints("plan mine.toml", exit::ERROR, "expected at least one flow");
    empty.run("plan mine.toml --set traffic.rate_per_s=5", exit::SUCCESS);
}

#[test]
fn a_signature_can_take_as_long_as_on_a_microcontroller() {
    let slow =
        "run mine.toml --set machines.verification_ns=2s --set machines.signature_ns=1s --require p50<2s";
    scenario(STAR).run(slow, exit::METRIC_MISSED);
}
