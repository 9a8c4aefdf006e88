//! A fault that a scenario asks for either happens, or the output says which settings make it happen.

use crate::common::{exit, groundhog, groundhog_in, single_spaced, stderr, stdout, stdout_json};
use groundhog_sim::plan::Key;
use groundhog_sim::protections;
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::Mutex;

type Settings = BTreeMap<String, String>;

/// The summary of a small scenario that has only these settings.
fn run(protection: &str, settings: &Settings) -> Value {
    // Most keys are compared with the same run without faults.
    static SUMMARIES: Mutex<BTreeMap<(String, Settings), Value>> = Mutex::new(BTreeMap::new());
    let key = (protection.to_owned(), settings.clone());
    if let Some(summary) = SUMMARIES.lock().unwrap().get(&key) {
        return summary.clone();
    }
    let summary = run_uncached(protection, settings);
    SUMMARIES.lock().unwrap().insert(key, summary.clone());
    summary
}

fn run_uncached(protection: &str, settings: &Settings) -> Value {
    let folder = tempfile::tempdir().unwrap();
    let scenario = format!(
        "format = 1\nname = 'm'\nnodes = 6\ncrypto = 'keyed-hash'\nprotection = '{protection}'\nload.messages = 4"
    );
    std::fs::write(folder.path().join("m.toml"), scenario).unwrap();
    let options = Vec::from_iter(settings.iter().map(|(key, value)| format!("--set={key}={value}")));
    let mut arguments = vec!["run", "m.toml", "--json", "--no-shrink"];
    arguments.extend(options.iter().map(String::as_str));
    let output = groundhog_in(folder.path(), &arguments);
    assert_ne!(output.status.code(), Some(exit::ERROR), "{settings:?}: {}", stderr(&output));
    stdout_json(&output)
}

/// The settings that the remedies of a summary suggest.
fn hints(summary: &Value) -> Settings {
    let adjustments = summary["adjusted"].as_array().into_iter().flatten();
    let words = adjustments.flat_map(|adjustment| adjustment["remedy"].as_str().unwrap().split([' ', ',']));
    words
        .filter_map(|word| word.split_once('='))
        .map(|(key, value)| (key.to_owned(), value.to_owned()))
        .collect()
}

/// Sets `key`, follows every hint, and returns the settings and the summary at the end.
fn follow_hints(protection: &str, key: &str, value: &str) -> (Settings, Value) {
    let mut settings = Settings::from([(key.to_owned(), value.to_owned())]);
    for _ in 0..6 {
        let summary = run(protection, &settings);
        let earlier = settings.clone();
        settings.extend(hints(&summary));
        if settings == earlier {
            return (settings, summary);
        }
    }
    panic!("the hints for {key} do not end: {settings:?}");
}

/// The summaries with and without `key`, both with the other settings that its hints lead to.
fn with_and_without(protection: &str, key: &Key) -> [Value; 2] {
    let is_share_or_size = ["_per_mille", "_ms", "_ppm"].iter().any(|unit| key.path.ends_with(unit));
    let value = if is_share_or_size { 1_000 } else { key.default + 3 };
    let value = if value == key.default { 0 } else { value };
    let (mut settings, with_key) = follow_hints(protection, key.path, &value.to_string());
    settings.remove(key.path);
    [with_key, run(protection, &settings)]
}

/// One column of the effect of each kind of fault, by the id of its metric.
pub fn effect_column(summary: &Value, column: &str) -> BTreeMap<String, u64> {
    let effects =
        summary["figures"].as_object().unwrap().iter().filter(|(id, _)| id.starts_with("effect-of-"));
    let cell = |table: &Value| {
        let index = table["columns"].as_array().unwrap().iter().position(|name| name == column).unwrap();
        table["rows"]["0"][index].as_u64().unwrap()
    };
    effects.map(|(id, figure)| (id.clone(), cell(&figure["table"]))).collect()
}

fn effect_total(summary: &Value, columns: &[&str]) -> u64 {
    columns.iter().flat_map(|column| effect_column(summary, column).into_values()).sum()
}

/// Why the reported effects are untrue, if they are. `without` is the same run without one kind of fault.
fn untrue_effect(with: &Value, without: &Value) -> Option<&'static str> {
    const UNDELIVERED: [&str; 4] = ["refused", "lost", "unsent", "waiting"];
    let undelivered = |run: &Value| run["intended"].as_u64().unwrap() - run["dispatched"].as_u64().unwrap();
    let cost = |run| effect_total(run, &UNDELIVERED) + effect_total(run, &["delayed"]);
    let is_same_traffic =
        with["losses"] == without["losses"] && with["figures"]["latency"] == without["figures"]["latency"];
    let is_same_load = with["intended"] == without["intended"];
    let is_idle = with["faults"] != without["faults"] && effect_total(with, &["met", "packets"]) == 0;
    let accounted = effect_total(with, &UNDELIVERED) + effect_total(with, &["untraced"]);
    if effect_total(with, &UNDELIVERED) > undelivered(with) {
        Some("more messages are traced than are missing")
    } else if is_same_traffic && cost(with) > cost(without) {
        Some("a cost is reported, but no delivery or latency changed")
    } else if with["faults"] != without["faults"]
        && is_same_load
        && undelivered(with) > undelivered(without) + accounted
    {
        Some("more messages are missing than are reported")
    } else if is_same_load && !is_same_traffic && is_idle {
        Some("the traffic changed, but no message is reported to have met a fault")
    } else {
        None
    }
}

#[test]
#[ignore = "slow"]
fn every_fault_key_has_an_effect_once_its_hints_are_followed_and_that_effect_is_reported() {
    let mut problems = Vec::new();
    for protection in protections::all() {
        // The other protections share the generators of the guard, and keep no records on their disks.
        let must_have_effect = ["streams", "guard"].contains(&protection.id());
        for key in protection.vocabulary().keys().filter(|key| key.kind.is_some()) {
            let [with, without] = with_and_without(protection.id(), key);
            if must_have_effect
                && ["faults", "events", "figures"].iter().all(|field| with[field] == without[field])
            {
                problems.push((protection.id(), key.path, "nothing changed"));
            }
            problems.extend(untrue_effect(&with, &without).map(|why| (protection.id(), key.path, why)));
        }
    }
    assert_eq!(problems, []);
}

#[test]
fn the_slowest_direct_message_of_the_starter_is_traced_to_a_stall() {
    for seed in ["0", "2", "7"] {
        let run =
            |stalls| stdout_json(&groundhog(&["run", "starter", "--json", "--seed", seed, "--set", stalls]));
        let [with, without] = ["network.stalled_channels=10", "network.stalled_channels=0"].map(run);
        let slowest_ns = |run: &Value| {
            let max_ns = |class| {
                run["figures"]["latency"]["latency"][class]["from_intended"]["max_ns"].as_u64().unwrap()
            };
            ["control", "storage", "e2e", "application"].map(max_ns).into_iter().max().unwrap()
        };
        assert!(slowest_ns(&with) > 10 * slowest_ns(&without), "seed {seed}");
        // The histograms have three significant digits.
        let reported_ns =
            with["figures"]["effect-of-stalled-channel"]["table"]["rows"]["0"][11]["ns"].as_u64().unwrap();
        assert!(reported_ns.abs_diff(slowest_ns(&with)) < reported_ns / 500, "seed {seed}");
        assert_eq!(untrue_effect(&with, &without), None, "seed {seed}");
    }
}

#[test]
fn the_hints_for_a_custody_stall_lead_to_one() {
    let (settings, summary) = follow_hints("streams", "mail.stalls", "1");
    assert!(summary["figures"]["refusals"]["counts"]["relay-custody-full"].is_u64(), "{settings:?}");
}

#[test]
fn a_custody_stall_avoids_the_hub_that_gets_steady_traffic() {
    let output =
        groundhog(&["run", "starter", "-v", "--set", "traffic.rate_per_s=100", "--set", "links.hubs=2"]);
    let text = single_spaced(&stdout(&output));
    assert!(text.contains("custody stalls 1,") && text.contains("Custody refuses mail"), "{text}");
}

#[test]
fn a_custody_stall_fills_despite_steady_traffic_to_its_only_hub() {
    let output =
        groundhog(&["run", "starter", "-v", "--set", "traffic.rate_per_s=100", "--set", "links.hubs=1"]);
    let text = single_spaced(&stdout(&output));
    assert!(text.contains("custody stalls 1,") && !text.contains("refused no mail"), "{text}");
}

#[test]
fn a_disk_fault_is_reported_if_the_protection_keeps_no_records() {
    let (settings, summary) = follow_hints("registry", "disks.errors", "3");
    assert_eq!(settings.len(), 1, "no setting can help");
    assert!(summary["adjusted"][0]["remedy"].as_str().unwrap().contains("no node wrote to its disk"));
}

#[test]
fn a_fault_that_has_less_effect_than_expected_is_reported() {
    for (setting, hint) in [
        ("adversaries.flood_keys=5", "raise adversaries.flood_keys from 5"),
        ("adversaries.flood_keys=4000", "after the fault period had ended"),
        ("traffic.rate_per_s=10", "set clocks.target=any"),
        ("traffic.rate_per_s=10", "set network.target=any and load.target=any"),
        ("mail.drain_every_ms=1m", "set time.chaos_ms="),
    ] {
        let text = single_spaced(&stdout(&groundhog(&["run", "starter", "--set", setting])));
        assert!(text.contains(hint), "{text}");
    }
    let with_crashing_victim = stdout(&groundhog(&[
        "run",
        "starter",
        "--seed",
        "3",
        "--set",
        "crashes.in_commit=80",
        "--set",
        "crashes.down_us=1s",
    ]));
    assert!(single_spaced(&with_crashing_victim).contains("400 keys are enough"), "{with_crashing_victim}");
    let without_flood = stdout(&groundhog(&["run", "hostile-peers", "--set", "crypto=keyed-hash"]));
    assert!(without_flood.starts_with("PASSED") && !without_flood.contains("no limit"), "{without_flood}");
}

#[test]
fn a_copy_of_the_starter_has_all_five_faults_and_needs_none_of_them() {
    let folder = tempfile::tempdir().unwrap();
    let starter = stdout(&groundhog(&["explain", "starter", "--file"]));
    let run = |scenario: &str| {
        std::fs::write(folder.path().join("mine.toml"), scenario).unwrap();
        let output = groundhog_in(folder.path(), &["run", "mine.toml", "-v"]);
        assert_eq!(output.status.code(), Some(exit::SUCCESS), "{}", stdout(&output));
        single_spaced(&stdout(&output))
    };
    let effects = [
        ("[clocks]", "clock offset"),
        ("[network]", "stalled channel "),
        // A custody stall has crashes too, but no power failure.
        ("[crashes]", "power-failure"),
        ("[adversaries]", "attackers opened"),
        ("[mail]", "custody was full"),
    ];
    let whole = run(&starter);
    assert!(!whole.contains("adjusted") && whole.contains("add --out DIR"), "{whole}");
    for (section, effect) in effects {
        assert!(whole.contains(effect), "{whole}");
        let others = Vec::from_iter(starter.split("\n\n").filter(|paragraph| !paragraph.contains(section)));
        let text = run(&others.join("\n\n"));
        for (other_section, other_effect) in effects {
            assert_eq!(text.contains(other_effect), other_section != section, "without {section}: {text}");
        }
    }
}
