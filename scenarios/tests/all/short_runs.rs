//! A run of steady traffic is judged if it is long enough, and otherwise names a remedy that works.

use crate::common::exit::{INCOMPLETE, METRIC_MISSED, SUCCESS};
use crate::common::folder::Folder;
use crate::common::{groundhog_in, single_spaced, stdout};
use groundhog_core::plan::dice::Dice;

const FEW_MESSAGES: &str = "run steady-guard --profile nfs --set traffic.senders=2 --set traffic.rate_per_s=20 --set traffic.duration_ms=2s";

const FILLING: &str = "run steady-registry --set traffic.rate_per_s=20 --set traffic.duration_ms=40s";

fn empty() -> Folder {
    Folder::with("unused", "")
}

fn network(top: &str, flows: &str) -> Folder {
    let text = format!("format = 1\nname = 'net'\ncrypto = 'keyed-hash'\n{top}\ntraffic.flows = [{flows}]");
    Folder::with("net.toml", text)
}

/// The options that the first reason for an INCOMPLETE names.
fn remedy(output: &str) -> String {
    let (_, reason) = output.split_once("not judged:").expect(output);
    let (reason, _) = reason.split_once(" repeat ").expect(output);
    if let Some((_, seeds)) = reason.split_once("pass --seeds ") {
        return format!("--seeds {seeds}");
    }
    let settings = reason.split([' ', ',']).filter(|word| word.contains('='));
    Vec::from_iter(settings.map(|setting| format!("--set {setting}"))).join(" ")
}

#[test]
fn a_percentile_needs_the_messages_to_show_it() {
    let folder = empty();
    for requirement in
        ["--require p99<40ms", "--require p99{class=packet}<40ms", "--set require=['p99<40ms']"]
    {
        let line = format!("{FEW_MESSAGES} {requirement}");
        let text = folder.assert_prints(&line, INCOMPLETE, "messages, and has only");
        let again =
            groundhog_in(folder.path(), &Vec::from_iter(format!("{line} {}", remedy(&text)).split(' ')));
        assert!([SUCCESS, METRIC_MISSED].contains(&again.status.code().unwrap()), "{}", stdout(&again));
    }
    folder.run(&format!("{FEW_MESSAGES} --require p50<20ms"), SUCCESS);
    folder.run(&format!("{FEW_MESSAGES} --require p99{{at=..3s}}<40ms"), SUCCESS);
}

#[test]
fn a_wide_margin_needs_fewer_messages_unless_the_disk_can_stall() {
    let line = "run steady-guard --set traffic.senders=2 --set traffic.rate_per_s=20 --set traffic.duration_ms=5s --require p99<100ms";
    empty().run(line, SUCCESS);
    empty().assert_prints(
        &format!("{line} --set machines.stalls_us=[[60000000,1000000]]"),
        INCOMPLETE,
        "it needs 500 messages",
    );
}

#[test]
fn a_share_of_losses_needs_more_messages_if_chance_can_lose_one() {
    let line = format!("{FEW_MESSAGES} --require undelivered<1%");
    empty().run(&line, SUCCESS);
    empty().assert_prints(
        &format!("{line} --set links.loss_per_mille=1"),
        INCOMPLETE,
        "it needs 500 messages",
    );
}

#[test]
fn senders_with_their_own_slots_do_not_fill_a_floor() {
    let flows = "{ from = 'spokes', to = 'hubs', class = 'control', sender_rate_per_s = 0.5 }, \
                 { from = 'spokes', to = 'hubs', class = 'storage', sender_rate_per_s = 0.1 }";
    let folder = network("nodes = 34\nlinks.hubs = 1\nrequire = ['p99{class=control}<1s']", flows);
    folder.run("run net.toml", SUCCESS);
    // Only both flows together exceed this table.
    let text =
        folder.assert_prints("run net.toml --set config.stream_capacity=60", INCOMPLETE, "steady state");
    assert_eq!(text.matches("the first message of every sender").count(), 1, "{text}");
}

#[test]
fn flows_of_one_stream_drain_its_quota_together() {
    let flow = "{ from = 'spokes', to = 'hubs', class = 'control', sender_rate_per_s = 4.2 }";
    let folder =
        network("nodes = 2\nlinks.hubs = 1\nrequire = ['undelivered==0']", &format!("{flow}, {flow}"));
    folder.assert_prints("run net.toml", INCOMPLETE, "the draining of a quota's burst");
}

#[test]
fn a_table_that_cannot_fill_needs_no_steady_state_except_for_its_gauge() {
    let line = "run steady-registry --set traffic.duration_ms=10s";
    empty().run(&format!("{line} --require undelivered==0"), SUCCESS);
    empty().run(&format!("{line} --require held-ids<80%"), INCOMPLETE);
    empty().run(&format!("{line} --require undelivered==0 --set registry.max_entries=9000"), INCOMPLETE);
}

#[test]
fn a_compaction_matters_only_to_a_latency_near_its_threshold() {
    let line = "run steady-guard --set guard.store=journal --set traffic.senders=2 --set traffic.rate_per_s=10 --set traffic.duration_ms=10s";
    empty().run(&format!("{line} --require max<5s"), SUCCESS);
    empty().assert_prints(&format!("{line} --require max<20ms"), INCOMPLETE, "the compaction of the journal");
}

#[test]
fn recurring_crashes_of_the_receiver_keep_its_registry_from_filling() {
    let line = format!("{FILLING} --require undelivered<20%");
    empty().run(&format!("{line} --set crashes.at_time=8"), SUCCESS);
    for crashes in
        ["at_time=1", "at_time=8 --set crashes.target=senders", "at_time=8 --set crashes.arrivals=poisson"]
    {
        empty().assert_prints(&format!("{line} --set crashes.{crashes}"), INCOMPLETE, "the expiry of ids");
    }
}

#[test]
fn a_remedy_keeps_the_rate_of_faults_and_serves_all_requirements() {
    let line = "run steady-registry --set registry.valid_for_s=20 --set traffic.warmup_ms=0 --set traffic.duration_ms=4s \
                --set network.delays=2 --require held-ids<80% --require p99<30ms";
    let text = empty().assert_prints(line, INCOMPLETE, "network.period_ms=4000");
    empty().run(&format!("{line} {}", remedy(&text)), SUCCESS);
}

#[test]
fn a_cycle_that_no_run_can_cover_leads_to_a_scope() {
    let line = "run steady-guard --set links.ordered_per_mille=0 --set traffic.senders=1 --set traffic.rate_per_s=0.001 --set traffic.duration_ms=9000s";
    let text = empty().assert_prints(
        &format!("{line} --require undelivered==0"),
        INCOMPLETE,
        "no run can be that long",
    );
    let scope = text.split(' ').find(|word| word.starts_with("{at=")).expect(&text);
    empty().run(&format!("{line} --require undelivered{scope}==0"), SUCCESS);
}

/// A hub and its spokes with up to three flows, a fault, and a requirement that is far from its limit.
fn ordinary_network(seed: u64) -> Folder {
    let mut dice = Dice::new(seed, "ordinary network", 0);
    let mut pick = |choices: &[&'static str]| *dice.pick(choices).expect("there are choices");
    let protection = pick(&["streams", "streams", "guard", "registry"]);
    let mut flows = Vec::new();
    for (from, to, class) in
        [("spokes", "hubs", "control"), ("hubs", "spokes", "storage"), ("spokes", "hubs", "e2e")]
    {
        let class = if protection == "streams" { format!(", class = '{class}'") } else { String::new() };
        let rate = pick(&["0.2", "0.5", "1"]);
        flows.push(format!("{{ from = '{from}', to = '{to}', sender_rate_per_s = {rate}{class} }}"));
    }
    let nodes = pick(&["8", "20", "40"]);
    let hubs = pick(&["1", "2"]);
    let fault = pick(&["crashes.at_time = 2", "network.partitions = 1", "network.delays = 2"]);
    let requirement = pick(&["p50<1s", "p90<5s", "undelivered<30%", "delivered>50%"]);
    let top = format!(
        "protection = '{protection}'\nnodes = {nodes}\nlinks.hubs = {hubs}\n{fault}\nrequire = ['{requirement}']"
    );
    network(&top, &flows.join(", "))
}

#[test]
#[ignore = "slow"]
fn ordinary_networks_are_judged() {
    let mut incomplete = Vec::new();
    for seed in 0..100 {
        let folder = ordinary_network(seed);
        let output = groundhog_in(folder.path(), &["run", "net.toml"]);
        let text = single_spaced(&stdout(&output));
        if output.status.code() != Some(SUCCESS) {
            assert_eq!(output.status.code(), Some(INCOMPLETE), "{}\n{text}", folder.read("net.toml"));
            folder.run(&format!("run net.toml {}", remedy(&text)), SUCCESS);
            incomplete.push(seed);
        }
    }
    assert!(incomplete.len() <= 3, "{incomplete:?}");
}
