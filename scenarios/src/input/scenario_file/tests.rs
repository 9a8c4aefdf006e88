//! Tests of scenario parsing, and of the plans that the catalogue's scenarios generate.
//!
//! An error must name its location and what was expected, and suggest the nearest key or value.

use super::{Setting, read};
use crate::input::catalogue::CATALOGUE;
use groundhog_core::plan::keys::TIME;
use groundhog_core::plan::notation::Notation;
use groundhog_sim::plan::{Draw, Entry, Plan, Scenario, generate, generate_swarm};
use groundhog_sim::protections::all;
use std::ops::Range;

/// A scenario with only the required keys. If a test appends a section, its header is on line 4 and its first
/// key on line 5.
const MINIMAL_SCENARIO: &str = "format = 1\nname = \"test\"\nnodes = 4\n";

fn setting(key: &str, value: &str) -> Setting {
    Setting { key: key.to_owned(), value: value.to_owned() }
}

/// The error for a scenario file with this text.
fn file_error(text: &str) -> String {
    read("test.toml", text, &[]).expect_err(text).to_string()
}

/// The error for the minimal scenario with `--set key=value`.
fn setting_error(key: &str, value: &str) -> String {
    read("test.toml", MINIMAL_SCENARIO, &[setting(key, value)]).expect_err(key).to_string()
}

#[test]
fn every_error_names_file_line_and_key_and_what_was_expected() {
    for (body, expected) in [
        ("[links]\nchanels = 2", "test.toml:5: links.chanels: no such key; the nearest is `links.channels`"),
        ("[link]\nchannels = 2", "test.toml:4: link: no such key; the nearest is `links`"),
        (
            "[links]\nmachines.flush_us = 3000",
            "test.toml:5: links.machines: `machines` is a top-level section; move it above the first [section]",
        ),
        ("[links]\nchannels = 5", "test.toml:5: links.channels: expected an integer from 1 to 4, found 5"),
        (
            "[links]\nchannels = \"two\"",
            "test.toml:5: links.channels: expected an integer from 1 to 4 or a distribution of them, found string",
        ),
        (
            "[links]\nchannels = { min = 1, maks = 2 }",
            "test.toml:5: links.channels: unknown key `maks` in a distribution, expected min, max; the nearest is `max`",
        ),
        (
            "[links]\nchannels = { min = 3, max = 2 }",
            "test.toml:5: links.channels: min 3 is greater than max 2",
        ),
        (
            "[links]\nchannels = { min = 3 }",
            "test.toml:5: links.channels: expected both min and max: max is missing",
        ),
        (
            "[links]\nchannels = { choices = [1, 2], weights = [1] }",
            "test.toml:5: links.channels: 2 choices and 1 weights",
        ),
        (
            "[links]\nchannels = { choices = [1, 2], weights = [0, 0] }",
            "test.toml:5: links.channels: every weight is 0",
        ),
        (
            "[links]\nchannels = {\n  choices = [1,\n   9] }",
            "test.toml:7: links.channels: expected an integer from 1 to 4, found 9",
        ),
        ("links = 3", "test.toml:4: links: expected a table [links], found integer"),
        (
            "disk = \"strickt\"",
            "test.toml:4: disk: expected one of strict, ordered, found \"strickt\"; the nearest is `strict`",
        ),
        ("crypto = 1", "test.toml:4: crypto: expected one of ed25519, keyed-hash, found integer"),
        (
            "[deviations]\nfailed-batch-land = 1",
            "test.toml:5: deviations.failed-batch-land: no such tolerated deviation; the nearest is `failed-batch-landed`",
        ),
        (
            "[may_rise_percent]\np99 = -1",
            "test.toml:5: may_rise_percent.p99: expected an integer from 0 to 1000000, found -1",
        ),
        (
            "[deviations]\nclock-excursion = -1",
            "test.toml:5: deviations.clock-excursion: expected how often the tolerated deviation may occur in one run, an integer from 0",
        ),
    ] {
        assert_eq!(file_error(&format!("{MINIMAL_SCENARIO}{body}\n")), expected);
    }
}

#[test]
fn a_scenario_that_contradicts_itself_or_sends_nothing_names_the_key() {
    for (body, expected) in [
        (
            "[links]\nhubs = { min = 1, max = 5 }",
            "test.toml:5: links.hubs: expected at most as many hubs as nodes, because hubs are nodes, found up to 5 and 4",
        ),
        (
            "[load]\nbursts = 0\nafter_quiesce_bursts = 0",
            "test.toml:5: load.bursts: the scenario sends no messages; set load.bursts, load.after_quiesce_bursts, [traffic] or a scene",
        ),
    ] {
        assert_eq!(file_error(&format!("{MINIMAL_SCENARIO}{body}\n")), expected);
    }
    // These similar scenarios are valid: no hubs are in excess, and at least one source of messages remains.
    let with_nodes =
        |nodes: u32, body: &str| format!("format = 1\nname = \"test\"\nnodes = {nodes}\n{body}\n");
    for text in [
        with_nodes(2, ""),
        with_nodes(4, "[links]\nhubs = 4"),
        with_nodes(4, "[load]\nbursts = 0"),
        with_nodes(4, "[load]\nbursts = 0\nafter_quiesce_bursts = 0\n[scenes]\nfloods = 1"),
    ] {
        read("test.toml", &text, &[]).expect(&text);
    }
    // This file has eight nodes and eight hubs. It stays valid with `--set nodes=2`, because changing the
    // number of nodes scales the number of hubs with it.
    let two_nodes = [setting("nodes", "2")];
    read("test.toml", &with_nodes(8, "[links]\nhubs = 8"), &two_nodes)
        .expect("counts are scaled to the nodes");
    // Setting the hubs scales nothing, so five are too many for the four nodes of the minimal scenario.
    assert!(setting_error("links.hubs", "5").starts_with("--set: links.hubs: expected at most as many hubs"));
}

#[test]
fn every_value_can_be_a_distribution_that_a_setting_gives() {
    let keys =
        all().iter().flat_map(|protection| protection.vocabulary().keys().map(|key| (protection.id(), key)));
    for (protection, key) in keys.filter(|(_, key)| key.notation != Notation::Text) {
        let text = format!("{MINIMAL_SCENARIO}protection = \"{protection}\"\n");
        // A key whose values are words or dates needs them in quotes.
        let as_toml = |value| match key.notation {
            Notation::Words(_) | Notation::Date => format!("{:?}", key.format(value)),
            _ => key.format(value),
        };
        let min = as_toml(*key.range.start());
        let max = key.range.end();
        let name = key.path.to_owned();
        // Both distributions use the key's minimum and its default, which are always valid.
        let range = Setting {
            key: name.clone(),
            value: format!("{{ min = {min}, max = {} }}", as_toml(key.default)),
        };
        let choice = Setting {
            key: name.clone(),
            value: format!("{{ choices = [{min}, {}], weights = [1, 3] }}", as_toml(key.default)),
        };
        for setting in [range, choice] {
            read("test.toml", &text, &[setting]).expect(&name);
        }
        let too_large = Setting {
            key: name.clone(),
            value: format!("{{ min = {min}, max = {} }}", i128::from(*max) + 1),
        };
        let error = read("test.toml", &text, &[too_large]).expect_err(&name);
        assert_eq!(error.location, format!("--set: {name}"));
    }
    for (name, first, second) in [("crypto", "keyed-hash", "ed25519"), ("disk", "ordered", "strict")] {
        let value = format!("{{ choices = [\"{first}\", \"{second}\"], weights = [2, 1] }}");
        read("test.toml", MINIMAL_SCENARIO, &[Setting { key: name.to_owned(), value }]).expect(name);
    }
    // `nodes` cannot be a distribution, because the counts of bursts, hubs and faults are relative to it.
    assert_eq!(
        setting_error("nodes", "{ min = 2, max = 3 }"),
        "--set: nodes: expected an integer from 2 to 10000, found table"
    );
}

#[test]
fn invalid_toml_and_missing_required_keys_are_reported() {
    let text = file_error("format = 1\nname = \"x\nnodes = 4\n");
    assert!(text.starts_with("test.toml:2: "), "{text}");
    assert_eq!(file_error("name = \"x\"\nnodes = 4\n"), "test.toml: format: this key is required");
    assert_eq!(file_error("format = 1\nname = \"x\"\n"), "test.toml: nodes: this key is required");
    assert_eq!(
        file_error("format = 2\nname = \"x\"\nnodes = 4\n"),
        "test.toml:1: format: expected 1, the format that this build reads, found 2"
    );
}

#[test]
fn an_error_of_a_setting_names_the_setting() {
    assert_eq!(
        setting_error("channels", "2"),
        "--set: channels: no such key; the nearest is `links.channels`"
    );
    assert_eq!(
        setting_error("links.channels", "7"),
        "--set: links.channels: expected an integer from 1 to 4, found 7"
    );
    assert_eq!(setting_error("nodes", "1"), "--set: nodes: expected an integer from 2 to 10000, found 1");
    assert_eq!(
        setting_error("deviations.clock", "1"),
        "--set: deviations.clock: no such tolerated deviation; the nearest is `clock-excursion`"
    );
}

#[test]
fn the_last_setting_of_a_key_wins_over_the_file() {
    let settings = [
        ("links.channels", "1"),
        ("links.channels", "{ min = 2, max = 3 }"),
        ("nodes", "6"),
        ("disk", "ordered"),
    ]
    .map(|(key, value)| setting(key, value));
    let scenario = read("test.toml", &format!("{MINIMAL_SCENARIO}[links]\nchannels = 4\n"), &settings)
        .expect("the scenario is valid");
    assert_eq!(scenario.draws["links.channels"], Draw::Between(2, 3));
    // `counts_for` is the number of nodes for which the file's counts were written, so it stays at 4.
    assert_eq!((scenario.nodes, scenario.counts_for), (6, 4));
}

#[test]
fn a_sample_of_the_catalogue_gives_valid_plans_at_its_own_size_and_at_1000_nodes() {
    assert_valid_plans(10);
}

#[test]
#[ignore = "exhaustive: generates two thousand plans"]
fn exhaustive_every_scenario_gives_valid_plans_at_its_own_size_and_at_1000_nodes() {
    assert_valid_plans(1);
}

/// 20 seeds for most scenarios, and fewer for those that are so large that they run a smaller share of seeds.
fn seeds_to_test(scenario: &Scenario) -> Range<u64> {
    // `seeds_per_thousand` is 1,000 for most scenarios, and 1,000 / 50 is 20.
    0..u64::from(scenario.seeds_per_thousand / 50)
}

/// Generates and validates the plans of every `step`th scenario of the catalogue.
fn assert_valid_plans(step: usize) {
    for entry in CATALOGUE.iter().step_by(step) {
        let scenario = read(entry.name, entry.text, &[]).expect(entry.name);
        assert_eq!(scenario.name, entry.name);
        assert!(!entry.about().is_empty());
        for seed in seeds_to_test(&scenario) {
            let plan = generate(&scenario, seed);
            plan.check().expect(entry.name);
            generate_swarm(&scenario, seed).check().expect(entry.name);
        }
        let count_key = match scenario.network.group_names().last() {
            Some(group) if scenario.network.has_sized_groups() => format!("groups.{group}.nodes"),
            _ => "nodes".to_owned(),
        };
        let mut settings = vec![setting(&count_key, "1000")];
        // This selects the large scenarios whose load comes from bursts instead of `[traffic]`.
        if scenario.seeds_per_thousand < 1_000 && !groundhog_core::plan::traffic::is_used(&scenario) {
            // Days of load on 1,000 nodes take a minute to generate, and a smaller load has the same kinds of
            // action.
            settings.push(setting("load.bursts", "1000"));
        }
        if entry.name == "tight-tables" {
            // It has only enough slots for one hub, as its file states.
            settings.push(setting("config.slots", "32"));
        }
        if entry.name == "fleet" {
            // Each of its six gateways needs a slot for a sixth of the kiosks.
            settings.push(setting("config.slots", "256"));
        }
        let large = read(entry.name, entry.text, &settings).expect(entry.name);
        generate(&large, 1).check().expect(entry.name);
        generate_swarm(&large, 1).check().expect(entry.name);
    }
}

/// The time at which the plan's workload sends its last message or copy of a message.
fn last_send_us(plan: &Plan) -> u64 {
    // The time from the first repeat to the last, in the unit of the interval field.
    let repeats_span = |entry: &Entry, count_field, interval_field| {
        let number = |field| entry.fields().get(field).map_or(0, |value| value.as_u64().unwrap());
        number(count_field).saturating_sub(1) * number(interval_field)
    };
    let ends = plan.actions.iter().map(|action| {
        action.at_us
            + repeats_span(&action.act, "count", "every_us")
            + repeats_span(&action.act, "copies", "copy_every_us")
    });
    // A guard node sends each message `copies` times, and waits `again_ms` between the copies.
    let resend_ms = repeats_span(&plan.config, "copies", "again_ms");
    ends.max().unwrap_or(0) + resend_ms * 1_000
}

#[test]
fn the_catalogues_plans_keep_the_settle_time_near_the_setting() {
    assert_settle_times(1);
}

#[test]
#[ignore = "exhaustive: generates two thousand plans"]
fn exhaustive_the_catalogues_plans_keep_the_settle_time_in_many_seeds() {
    assert_settle_times(usize::MAX);
}

fn assert_settle_times(max_seeds: usize) {
    for entry in CATALOGUE.iter() {
        let scenario = read(entry.name, entry.text, &[]).expect(entry.name);
        for seed in seeds_to_test(&scenario).take(max_seeds) {
            for plan in [generate(&scenario, seed), generate_swarm(&scenario, seed)] {
                // The settle time runs from the end of the faults (`quiesce_us`) to the end of the run.
                let settle_ms = (plan.end_us - plan.quiesce_us) / 1_000;
                let (shortest_setting_ms, longest_setting_ms) =
                    scenario.distribution(&TIME.settle_ms).bounds();
                // The generator extends the settle time if the nodes need longer to process their load. The
                // extension must stay below the scenario's longest settle time, or below the time for which
                // nodes keep sending after the faults end, whichever is longer.
                let sending_ms = last_send_us(&plan).saturating_sub(plan.quiesce_us) / 1_000;
                let longest_setting_ms = longest_setting_ms.cast_unsigned();
                let extension_limit_ms = longest_setting_ms.max(sending_ms);
                let expected_ms =
                    shortest_setting_ms.cast_unsigned()..longest_setting_ms + extension_limit_ms;
                assert!(
                    expected_ms.contains(&settle_ms),
                    "{} {seed}: {settle_ms} ms, {expected_ms:?}",
                    entry.name
                );
            }
        }
    }
}

#[test]
fn slow_flushes_extend_the_settle_time_to_over_a_minute() {
    let one_second_flushes = setting("machines.flush_us", "1000000");
    // The first scenario serves as an example of one whose nodes flush their disks.
    let entry = CATALOGUE[0];
    let scenario = read(entry.name, entry.text, &[one_second_flushes]).expect(entry.name);
    let plan = generate(&scenario, 1);
    assert!(plan.end_us - plan.quiesce_us > 60_000_000, "{} us", plan.end_us - plan.quiesce_us);
}
