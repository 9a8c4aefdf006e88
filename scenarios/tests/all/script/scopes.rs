//! Requirements on the messages of some nodes, class or period, and the reports of single nodes.

use super::{SEND, Scripted};
use crate::common::{exit, single_spaced, stdout};
use groundhog_core::plan::dice::Dice;
use groundhog_core::quantity::parse_duration;
use regex_lite::Regex;
use serde_json::Value;
use std::collections::BTreeMap;

/// Node 1 loses the five messages that it offers from 150 ms on.
fn partitioned(keys: &str) -> Scripted {
    let partition = "do = 'partition', at_us = '145ms', from = 1, to = 2, lasts_us = '100ms'";
    let keys = format!("protection = 'guard'\n{keys}");
    Scripted::new(&keys, &[SEND, &SEND.replace("node = 0", "node = 1"), partition])
}

/// Two overlapping faults strike the traffic between three nodes.
fn random_script(dice: &mut Dice) -> Scripted {
    let protection = *dice.pick(&["streams", "guard", "registry", "receipts"]).unwrap();
    let class = if protection == "streams" { ", class = 'control'" } else { "" };
    let mut entries = vec![
        "do = 'send', at_us = '100ms', node = [0, 1], to = 2, count = 8, every_us = '10ms'".to_owned(),
        format!("do = 'send', at_us = '100ms', node = 0, to = 1, count = 8, every_us = '10ms'{class}"),
    ];
    for node in [dice.below(2), 2] {
        let length = format!("'{}ms'", dice.between(30, 50));
        let faults = [
            format!("do = 'process-crash', node = {node}, down_us = {length}"),
            format!("do = 'partition', from = {node}, lasts_us = {length}"),
            format!("do = 'stalled-channel', from = {node}, lasts_us = {length}"),
            format!("do = 'clock-step', node = {node}, by_ms = '1h'"),
        ];
        entries.push(format!("{}, at_us = '{}ms'", dice.pick(&faults).unwrap(), dice.between(115, 140)));
    }
    let keys = format!("protection = '{protection}'\ntime.chaos_ms = 200\ntime.settle_ms = 200");
    Scripted::new(&keys, &Vec::from_iter(entries.iter().map(String::as_str)))
}

/// Each condition is a key and its value.
fn random_scope(dice: &mut Dice) -> Vec<(&'static str, String)> {
    // The ends of the period are times of offers.
    let start_ms = 10 * dice.between(9, 16);
    let mut conditions = vec![
        ("from", dice.below(2).to_string()),
        ("to", dice.between(1, 2).to_string()),
        ("at", format!("{start_ms}ms..{}ms", start_ms + 10 * dice.between(1, 5))),
    ];
    dice.shuffle(&mut conditions);
    conditions.truncate(dice.between(1, 3) as usize);
    conditions
}

fn meets(row: &BTreeMap<&str, &str>, (key, value): &(&str, String)) -> bool {
    let Some((start, end)) = value.split_once("..") else { return row[key] == value };
    let [start_us, end_us] = [start, end].map(|time| parse_duration(time).unwrap().as_micros());
    (start_us..end_us).contains(&row["offered_us"].parse().unwrap())
}

/// A count, or a latency in microseconds.
fn recompute(metric: &str, rows: &[&BTreeMap<&str, &str>]) -> f64 {
    let count = |outcome| rows.iter().filter(|row| row["outcome"] == outcome).count();
    let mut latencies =
        Vec::from_iter(rows.iter().map(|row| row["latency_us"].parse().unwrap_or(f64::INFINITY)));
    latencies.sort_by(f64::total_cmp);
    match metric {
        "offered" => rows.len() as f64,
        "undelivered" => (rows.len() - count("delivered")) as f64,
        "p50" => latencies[rows.len().div_ceil(2) - 1],
        "max" => latencies[rows.len() - 1],
        outcome => count(outcome) as f64,
    }
}

#[test]
#[ignore = "slow"]
fn scoped_metrics_of_random_scripts_follow_from_their_messages() {
    const METRICS: [&str; 6] = ["offered", "delivered", "undelivered", "refused", "p50", "max"];
    let value_pattern = Regex::new(r"(\w+\{\S+\})>=0: (infinite|[\d.]+(?: \S*s)?) ").unwrap();
    let mut nonzero: BTreeMap<&str, u64> = BTreeMap::new();
    for seed in 0..100 {
        let dice = &mut Dice::new(seed, "scopes", 0);
        let scenario = random_script(dice);
        let mut scopes = vec![random_scope(dice), random_scope(dice)];
        if scenario.read("test.toml").contains("control") {
            scopes[0].push(("class", "control".to_owned()));
        }
        let name = |metric: &str, scope: &[(&str, String)]| {
            let conditions = Vec::from_iter(scope.iter().map(|(key, value)| format!("{key}={value}")));
            format!("{metric}{{{}}}", conditions.join(","))
        };
        let mut line = format!("run test.toml --seed {seed} --out out");
        for scope in &scopes {
            line.extend(METRICS.map(|metric| format!(" --require {}>=0", name(metric, scope))));
        }
        let printed = single_spaced(&stdout(&scenario.command(&line)));
        let values = value_pattern.captures_iter(&printed).map(|found| found.extract().1.into());
        let values: BTreeMap<&str, &str> = values.collect();
        let csv = scenario.read("out/messages.csv");
        let mut lines = csv.lines().map(|line| line.split(','));
        let header = lines.next().unwrap();
        let rows: Vec<BTreeMap<_, _>> = lines.map(|cells| header.clone().zip(cells).collect()).collect();
        for scope in &scopes {
            let rows =
                Vec::from_iter(rows.iter().filter(|row| scope.iter().all(|condition| meets(row, condition))));
            for metric in METRICS {
                let name = name(metric, scope);
                if rows.is_empty() {
                    assert!(
                        printed.contains(&format!("{name}>=0 the scope holds no message")),
                        "{line}: {printed}"
                    );
                    continue;
                }
                let expected = recompute(metric, &rows);
                let value = values.get(name.as_str()).unwrap_or_else(|| panic!("{name}: {printed}"));
                let agrees = match parse_duration(value) {
                    // A latency is printed with three digits.
                    Ok(time) => (time.as_secs_f64() * 1e6 - expected).abs() <= time.as_secs_f64() * 1e4 + 1.0,
                    Err(_) => *value == expected.to_string().replace("inf", "infinite"),
                };
                assert!(agrees, "seed {seed}: {name} is {value}, not {expected}");
                *nonzero.entry(metric).or_default() += u64::from(expected > 0.0 && expected.is_finite());
            }
        }
    }
    assert!(METRICS.iter().all(|metric| nonzero[metric] >= 10), "{nonzero:?}");
}

#[test]
fn a_scope_is_judged_over_all_seeds_and_must_hold_a_message() {
    let scenario = partitioned("");
    for (requirement, code, expected) in [
        ("undelivered{from=n0}==0", exit::SUCCESS, "mean 0"),
        ("undelivered{from=1}==0", exit::METRIC_MISSED, "mean 5"),
        ("losses.partition{from=1,at=130ms..}<50%", exit::METRIC_MISSED, "mean 71.4%"),
        ("delivered{at=..0.15s}>=60/s", exit::SUCCESS, "mean 66.7/s"),
        ("undelivered{from=3}==0", exit::INCOMPLETE, "the scope holds no message"),
        ("p99{who=1}<1s", exit::ERROR, "unknown key `who`"),
        ("p99{to=1,to=2}<1s", exit::ERROR, "`to` twice"),
        ("p99{to=any}<1s", exit::ERROR, "hubs, spokes, all or hub-N"),
        ("p99{at=2s..1s}<1s", exit::ERROR, "must end after its start"),
        ("p99{at=2s}<1s", exit::ERROR, "expected a period"),
        ("p99{}<1s", exit::ERROR, "expected KEY=VALUE"),
        ("p99{to=2<1s", exit::ERROR, "expected `}`"),
        ("p99{class=contrl}<1s", exit::ERROR, "unknown class `contrl`"),
        ("losses.partiton{to=2}==0", exit::ERROR, "the nearest is `losses.partition`"),
        ("recovery{to=2}<1s", exit::ERROR, "`recovery` is unknown or takes no scope"),
        ("delivered{to=2}>1/s", exit::ERROR, "a rate needs a period"),
    ] {
        scenario.assert(&format!("run test.toml --seeds 2 --require {requirement}"), code, expected);
    }
}

#[test]
fn a_question_can_have_a_scope() {
    let scenario = partitioned(
        "question = { vary = 'script.2.lasts_us=10ms..100ms', require = 'undelivered{from=1,at=180ms..1s}==0' }",
    );
    let answer =
        scenario.assert("size test.toml --show offered{from=1,to=2}", exit::SUCCESS, "offered{from=1,to=2}");
    assert!(Regex::new(r"==0 is 3[0-5][.\d]* ms").unwrap().is_match(&answer), "{answer}");
    scenario.assert("size test.toml --require max{to=3}<1s", exit::METRIC_MISSED, "holds no message");
}

#[test]
fn the_report_lists_the_worst_sender_first() {
    let scenario = partitioned("");
    scenario.assert("run test.toml --out out", exit::SUCCESS, "PASSED");
    let html = scenario.read("out/report.html");
    let (_, senders) = html.split_once("<h3>Senders</h3>").unwrap();
    let text = single_spaced(&Regex::new("<[^>]*>").unwrap().replace_all(senders, " "));
    let rows =
        Regex::new(r"^from .*? node 1 10 \S+ \S+ 5 50.0 % node 0 10 .*? Receivers .*? node 2 20 \S+ \S+ 5 ")
            .unwrap();
    assert!(rows.is_match(&text), "{text}");
}

#[test]
fn the_trace_has_the_gauges_of_each_node() {
    let stall = "do = 'stalled-channel', at_us = '95ms', from = 0, to = 2, lasts_us = '40ms'";
    let crash = "do = 'process-crash', at_us = '300ms', node = 2, down_us = '10ms'";
    let scenario = Scripted::new("", &[SEND, stall, crash]);
    scenario.assert("run test.toml --out out", exit::SUCCESS, "PASSED");
    let trace: Value = serde_json::from_str(&scenario.read("out/trace.json")).unwrap();
    let readings_of_node_2 = |name: &str, unit: &str| {
        let events = trace["traceEvents"].as_array().unwrap().iter();
        let counters =
            events.filter(|event| event["ph"] == "C" && event["pid"] == 300 && event["name"] == name);
        Vec::from_iter(counters.map(|event| event["args"][unit].as_u64().unwrap()))
    };
    assert_eq!(readings_of_node_2("fullest-table", "streams"), [1, 0, 1]);
    assert!(readings_of_node_2("connection-slots", "slots").contains(&1));
    assert!(readings_of_node_2("backlog", "messages").starts_with(&[1, 2, 3, 4, 3]));
}

#[test]
fn waiting_messages_stay_in_the_backlog_of_the_trace() {
    let never_taken = "do = 'mail-taking', at_us = '10ms', node = 2";
    let crash = "do = 'process-crash', at_us = '145ms', node = 2, down_us = '200ms'";
    let scenario = Scripted::new("", &[SEND, never_taken, crash]);
    scenario.assert("run test.toml --out out --require waiting==5 -v", exit::SUCCESS, "5 at the end");
    let trace: Value = serde_json::from_str(&scenario.read("out/trace.json")).unwrap();
    let last = trace["traceEvents"].as_array().unwrap().iter().rfind(|event| event["name"] == "backlog");
    assert_eq!(last.unwrap()["args"]["messages"], 5);
}
