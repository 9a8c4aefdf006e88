//! The terminal, the HTML report and `size` name every declared limit that can refuse.

use crate::common::{groundhog_in, single_spaced, stderr, stdout, stdout_json};
use groundhog_sim::protection::{Limit, Protected, Usage};

const BASE: &str = "format = 1\nname = 's'\nnodes = 3\ncrypto = 'keyed-hash'\n\
                    links = { hubs = 1, spokes = 1, chords = 0, ordered_per_mille = 1000 }\n\
                    load = { bursts = 0, after_quiesce_bursts = 0 }\n";

const TRAFFIC: &str =
    "traffic.arrivals=constant traffic.rate_per_s=40 traffic.senders=3 traffic.duration_ms=1000";

const MUCH_MAIL: &str = "script = [{ do = 'process-crash', at_us = '1s', node = 0, down_us = '3s' },\n\
                         { do = 'send', at_us = '2s', node = 1, to = 0, count = 70 }]";

const MAIL: &str = "script = [{ do = 'process-crash', at_us = '1s', node = 0, down_us = '3s' },\n\
                    { do = 'send', at_us = '2s', node = [1, 2], to = 0, count = 3 }]";

const BURST: &str = "script = [{ do = 'send', at_us = '1s', node = 1, to = 0, count = 9, every_us = 100 }]";

const SIGNALS: &str = "script = [{ do = 'signal-flood', at_us = '1s', node = 0, count = 5 },\n\
                       { do = 'send', at_us = '2s', node = 1, to = 0 }]";

/// A reference misses only after minutes of stalls, so this limit uses a scenario of the catalogue, and no script.
const STALLED_REFERENCES: &str = "reference-misses";

/// The settings and the script that overflow a limit, besides its needs and a value of 1. Without a script, the run has
/// steady traffic. `None` if no small run can overflow it.
fn overflow(limit: &str) -> Option<(&'static str, &'static str)> {
    Some(match limit {
        "config.store_budget_bytes" => ("config.store_budget_bytes=1024", ""),
        "config.slot_floor" | "config.slot_pool" => ("traffic.relays=1", ""),
        "config.self_share" => ("", SIGNALS),
        "config.quota_messages_per_s" => ("config.quota_messages_per_s=1 config.quota_message_burst=2", ""),
        "config.quota_message_burst" => ("", BURST),
        "config.quota_bytes_per_s" => ("config.quota_byte_burst=500", ""),
        "config.transaction_lifetime_ms" | "guard.max_age_ms" => ("links.latency_us=5ms", ""),
        "config.custody_entries" | "config.inbox_share" | "mail.carrier_bytes" => {
            ("mail.lifetime_ms=1d", MAIL)
        }
        "relay-inbox-mails" => ("mail.lifetime_ms=1d config.quota_messages_per_s=0", MUCH_MAIL),
        "mail.lifetime_ms" => ("", MAIL),
        "peers.references_received" => ("crypto=keyed-hash network.lasts_ms=150000", STALLED_REFERENCES),
        "peers.pending_messages" => ("traffic.bytes=5000 traffic.senders=1 links.jitter_us=100ms", ""),
        "peers.reassembly_bytes" | "peers.peer_reassembly_bytes" => ("traffic.bytes=5000", ""),
        "clock-tolerance-ms" => {
            ("config.clock_tolerance_ms=60000 clocks.skewed_per_mille=500 clocks.offset_ms=20s", "")
        }
        // Each takes more than 65,536 messages at once.
        "config.lane_window" | "calls-in-a-batch" => return None,
        "guard.max_skew_ms" => ("clocks.skewed_per_mille=500 clocks.offset_ms=400", ""),
        "registry.valid_for_s" => ("links.latency_us=3s", ""),
        "registry.certificate_messages" => ("registry.authentication_ms=500", ""),
        "receipts.waits" => ("links.latency_us=200ms", ""),
        "receipts.deferred_capacity" => ("receipts.openings_per_mille=100", BURST),
        "receipts.deferred_ceiling_ms" => ("receipts.ordinary_per_mille=1000", ""),
        "receipts.introductions_per_s" => ("receipts.introduction_burst=2 receipts.attempts=1", ""),
        "receipts.introduction_burst" => ("receipts.attempts=1", BURST),
        _ => ("", ""),
    })
}

/// What each output that fails to name the limit prints instead.
fn omissions(protection: Protected, limit: &Limit) -> Vec<String> {
    let Some((own_settings, script)) = overflow(limit.name) else { return Vec::new() };
    let mut settings =
        Vec::from_iter(limit.facts.needs.iter().map(|(key, value)| format!("{}={value}", key.path)));
    settings.extend(limit.key.map(|key| format!("{}=1", key.path)));
    if script.is_empty() {
        settings.extend(TRAFFIC.split(' ').map(str::to_owned));
    }
    if protection.id() != "streams" {
        settings.push("load.replays=0".to_owned());
    }
    settings.extend(own_settings.split_whitespace().map(str::to_owned));
    let values =
        std::collections::BTreeMap::from_iter(settings.iter().filter_map(|text| text.split_once('=')));
    let options = String::from_iter(values.iter().map(|(key, value)| format!(" --set {key}={value}")));

    let folder = tempfile::tempdir().unwrap();
    let file = format!("{BASE}protection = '{}'\n{script}", protection.id());
    std::fs::write(folder.path().join("s.toml"), file).unwrap();
    let scenario = if script == STALLED_REFERENCES { script } else { "s.toml" };
    let run = |command: &str| {
        let output =
            groundhog_in(folder.path(), &Vec::from_iter(format!("{command} {scenario}{options}").split(' ')));
        assert_ne!(output.status.code(), Some(2), "{}: {}", limit.name, stderr(&output));
        output
    };
    let between = |text: &str, start: &str, end: &str| {
        let rest = text.split_once(start).and_then(|(_, rest)| rest.split_once(end));
        rest.map_or("", |(part, _)| part).to_owned()
    };
    let terminal = single_spaced(&stdout(&run("run --seed 0 -v --no-shrink --out out")));
    let page = std::fs::read_to_string(folder.path().join("out/report.html")).unwrap();
    let size = stdout_json(&run("size --long-run 0 --seeds 1 --confirm-seeds 0 --json"));
    let answer = size["answer"].as_str().unwrap();
    // This sentence would name a limit that has room.
    let excess = answer.split("The tightest limit").next().unwrap();
    let label = match limit.usage() {
        Usage::Fixed(_, things) => things,
        _ => limit.name,
    };
    let in_size = match limit.usage() {
        Usage::Unsized => size["failures"].to_string(),
        _ => format!("{excess} {}", size["settings"]),
    };
    let mut outputs = vec![
        ("terminal", between(&terminal, "at a limit", "backlog"), label),
        ("tile", between(&page, "<dt>Refused at", "</dd>"), label),
    ];
    // Only a flood fills this share, and `size` gives a flood no room.
    if script != SIGNALS {
        outputs.push(("size", in_size, limit.name));
    }
    let omitting = outputs.iter().filter(|(_, text, expected)| !text.contains(expected));
    omitting.map(|(output, text, _)| format!("{}, {output}: {text} ({options})", limit.name)).collect()
}

#[test]
#[ignore = "slow"]
fn every_limit_that_can_refuse_is_named_by_every_output() {
    let mut failures = Vec::new();
    for protection in groundhog_sim::protections::built_in() {
        for limit in protection.limits().iter().filter(|limit| !limit.facts.reasons.is_empty()) {
            failures.extend(omissions(protection, limit));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
#[ignore = "slow"]
fn a_fault_that_exceeds_a_tolerance_does_not_hide_a_full_table() {
    // In the tour, a clock step costs 60 messages, and a flood 40.
    let folder = tempfile::tempdir().unwrap();
    let terminal = stdout(&groundhog_in(folder.path(), &["run", "tour", "-v", "--out", "out"]));
    assert!(single_spaced(&terminal).contains("cost 40 messages"), "{terminal}");
    let page = std::fs::read_to_string(folder.path().join("out/report.html")).unwrap();
    let (_, rest) = page.split_once("<dt>Refused at a limit</dt>").unwrap();
    let (tile, _) = rest.split_once("</dd>").unwrap();
    assert!(tile.contains(">40</b> config."), "{tile}");
}
