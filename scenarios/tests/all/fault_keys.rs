//! A fault that a scenario asks for either happens, or the output says which settings make it happen.

use crate::common::{exit, groundhog, groundhog_in, single_spaced, stderr, stdout, stdout_json};
use groundhog_sim::plan::Key;
use groundhog_sim::protection;
use serde_json::Value;
use std::collections::BTreeMap;

type Settings = BTreeMap<String, String>;

/// The summary of a small scenario that has only these settings.
fn run(protection: &str, settings: &Settings) -> Value {
    let folder = tempfile::tempdir().unwrap();
    let scenario =
        format!("format = 1\nname = 'm'\nnodes = 6\ncrypto = 'keyed-hash'\nprotection = '{protection}'");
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

/// Whether `key` changes what happens, with the other settings that its hints lead to.
fn has_effect(protection: &str, key: &Key) -> bool {
    let is_share_or_size = ["_per_mille", "_ms", "_ppm"].iter().any(|unit| key.path.ends_with(unit));
    let value = if is_share_or_size { 1_000 } else { key.default + 3 };
    let value = if value == key.default { 0 } else { value };
    let (mut settings, with_key) = follow_hints(protection, key.path, &value.to_string());
    settings.remove(key.path);
    let without_key = run(protection, &settings);
    ["faults", "events", "figures"].iter().any(|field| with_key[field] != without_key[field])
}

#[test]
fn every_fault_key_has_an_effect_once_its_hints_are_followed() {
    let mut without_effect = Vec::new();
    // The other protections share the generators of the guard, and keep no records on their disks.
    for protection in
        protection::all().iter().filter(|protection| ["streams", "guard"].contains(&protection.id()))
    {
        let fault_keys = protection.vocabulary().keys().filter(|key| key.kind.is_some());
        without_effect.extend(
            fault_keys.filter(|key| !has_effect(protection.id(), key)).map(|key| (protection.id(), key.path)),
        );
    }
    assert_eq!(without_effect, []);
}

#[test]
fn the_hints_for_a_custody_stall_lead_to_one() {
    let (settings, summary) = follow_hints("streams", "mail.stalls", "1");
    assert!(summary["figures"]["refusals"]["counts"]["relay-custody-full"].is_u64(), "{settings:?}");
}

#[test]
fn a_custody_stall_avoids_the_hub_that_gets_steady_traffic() {
    for (hubs, expected) in [("links.hubs=1", "so set links.hubs=2"), ("links.hubs=2", "custody stalls 1,")] {
        let output = groundhog(&["run", "starter", "-v", "--set", "traffic.rate_per_s=100", "--set", hubs]);
        let text = single_spaced(&stdout(&output));
        assert!(text.contains(expected), "{text}");
        assert_ne!(text.contains("refused no mail"), text.contains("Custody refuses mail"), "{text}");
    }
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
        ("adversaries.flood_keys=5", "reached no limit"),
        ("traffic.rate_per_s=10", "set clocks.target=any"),
        ("traffic.rate_per_s=10", "set network.target=any and load.target=any"),
        ("mail.drain_every_ms=1m", "set time.chaos_ms="),
    ] {
        let text = single_spaced(&stdout(&groundhog(&["run", "starter", "--set", setting])));
        assert!(text.contains(hint) && !text.contains("try more seeds"), "{text}");
    }
    let without_flood = stdout(&groundhog(&["run", "hostile-peers", "--set", "crypto=keyed-hash"]));
    assert!(without_flood.starts_with("PASSED") && !without_flood.contains("no limit"), "{without_flood}");
}

#[test]
fn a_copy_of_the_starter_has_all_five_faults_and_needs_none_of_them() {
    let folder = tempfile::tempdir().unwrap();
    let starter = stdout(&groundhog(&["explain", "starter", "--file"]));
    let run = |scenario: &str| {
        std::fs::write(folder.path().join("mine.toml"), scenario).unwrap();
        let output = groundhog_in(folder.path(), &["run", "mine.toml"]);
        assert_eq!(output.status.code(), Some(exit::SUCCESS), "{}", stdout(&output));
        single_spaced(&stdout(&output))
    };
    let effects = [
        ("[clocks]", "clock-offset"),
        ("[network]", "stalled-channel"),
        ("[crashes]", "power-failure"),
        ("[adversaries]", "shared-pool 100/100"),
        ("[mail]", "custody stalls"),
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
