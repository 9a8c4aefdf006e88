//! Recomputes the results of a run from its `messages.csv`.

use super::catalogue::quick_scenarios;
use crate::common::{groundhog_in, single_spaced, stdout};
use crate::fault_keys::effect_column;
use serde_json::{Value, json};
use std::collections::BTreeMap;

const HEADER: &str = "message,from,to,class,offered_us,outcome,reason,fault,latency_us,times_acted,duplicated_by,last_reason,\
    sender_us,flow_control_us,link_queue_us,link_us,processor_us,disk_us,mail_us,retry_us,other_us,flow,via";

type Row<'a> = BTreeMap<&'a str, &'a str>;

fn tally<'a>(words: impl Iterator<Item = &'a str>) -> BTreeMap<&'a str, u64> {
    let mut counts = BTreeMap::new();
    words.for_each(|word| *counts.entry(word).or_default() += 1);
    counts
}

fn check_counts(rows: &[Row<'_>], summary: &Value, printed: &str) {
    let delivered = rows.iter().filter(|row| row["outcome"] == "delivered").count();
    assert!(printed.contains(&format!("{} sent {delivered} delivered", rows.len())), "{printed}");
    for row in rows {
        let stages = HEADER.split(',').skip_while(|column| *column != "sender_us");
        let stages = stages.take_while(|column| *column != "flow");
        let sum: Option<u64> = stages.map(|stage| row[stage].parse::<u64>().ok()).sum();
        assert_eq!(sum, row["latency_us"].parse().ok(), "{row:?}");
    }
    let unexplained = summary["unexplained"].as_u64().unwrap() as usize;
    assert!(unexplained == 0 || printed.contains("it was not checked whether the losses were necessary"));
    assert_eq!(summary["lost"], rows.len() - delivered - unexplained);
    let figures = &summary["figures"];
    let acts = rows.iter().filter(|row| row["outcome"] == "delivered").map(|row| row["times_acted"]);
    let duplicates: u64 = acts.map(|acts| acts.parse::<u64>().unwrap() - 1).sum();
    assert_eq!(printed.contains(&format!("; {duplicates} duplicate")), duplicates > 0, "{printed}");
    let untraced = rows.iter().filter(|row| row["outcome"] != "delivered" && row["fault"].is_empty());
    assert_eq!(figures["other-causes"]["counts"], json!(tally(untraced.map(|row| row["reason"]))));
    // With steady traffic, the refusals are only those of the measured time.
    if figures["steady-latency"].is_null() {
        let refused = tally(rows.iter().filter(|row| row["outcome"] == "refused").map(|row| row["reason"]));
        assert_eq!(figures["refused-messages"]["counts"], json!(refused));
        assert!(
            refused.iter().all(|(reason, count)| printed.contains(&format!("{reason} {count}"))),
            "{printed}"
        );
    }
}

fn latencies_us(rows: &[Row<'_>], column: &str, value: &str) -> Vec<u64> {
    let selected = rows.iter().filter(|row| row[column] == value && row["outcome"] == "delivered");
    let mut latencies = Vec::from_iter(selected.map(|row| row["latency_us"].parse().unwrap()));
    latencies.sort_unstable();
    latencies
}

fn check_percentiles(rows: &[Row<'_>], summary: &Value) {
    for (class, reported) in summary["figures"]["latency"]["latency"].as_object().unwrap() {
        let reported = &reported["from_intended"];
        let latencies = latencies_us(rows, "class", class);
        assert_eq!(reported["samples"], latencies.len(), "{class}");
        for (name, percent) in
            [("p50_ns", 50), ("p75_ns", 75), ("p90_ns", 90), ("p99_ns", 99), ("max_ns", 100)]
        {
            if let Some(ns) = reported[name].as_u64()
                && !latencies.is_empty()
            {
                let us = latencies[(latencies.len() * percent).div_ceil(100) - 1];
                // A histogram keeps three digits.
                assert!(us.abs_diff(ns / 1_000) <= us / 1_000 + 1, "{class} {name}: {ns} ns, {us} us");
            }
        }
    }
}

fn check_costs(rows: &[Row<'_>], summary: &Value) {
    for column in ["refused", "lost", "unsent", "waiting", "delayed", "duplicated"] {
        let kinds = rows.iter().map(|row| match (column, row["outcome"]) {
            ("duplicated", _) => row["duplicated_by"],
            ("delayed", "delivered") => row["fault"],
            (_, outcome) if outcome == column => row["fault"],
            _ => "",
        });
        let counts = tally(kinds.flat_map(str::split_whitespace));
        let mut reported = effect_column(summary, column);
        reported.retain(|_, count| *count > 0);
        let recomputed =
            BTreeMap::from_iter(counts.iter().map(|(kind, count)| (format!("effect-of-{kind}"), *count)));
        assert_eq!(reported, recomputed, "{column}");
    }
    for id in effect_column(summary, "delayed").keys() {
        let table = &summary["figures"][id]["table"];
        let column = table["columns"].as_array().unwrap().iter().position(|name| name == "latency").unwrap();
        let slowest_us = latencies_us(rows, "fault", id.trim_start_matches("effect-of-")).pop().unwrap_or(0);
        assert_eq!(table["rows"]["0"][column]["ns"].as_u64().unwrap() / 1_000, slowest_us, "{id}");
    }
}

#[test]
#[ignore = "slow"]
fn the_results_of_every_quick_scenario_follow_from_its_messages() {
    crate::common::in_parallel(&Vec::from_iter(quick_scenarios()), |scenario| {
        println!("{scenario}");
        let folder = tempfile::tempdir().unwrap();
        let output = groundhog_in(folder.path(), &["run", scenario, "--seed", "1", "--out", "out", "-v"]);
        let read = |name| std::fs::read_to_string(folder.path().join("out").join(name)).unwrap();
        let summary = serde_json::from_str(&read("summary.json")).unwrap();
        let csv = read("messages.csv");
        assert_eq!(csv.lines().next(), Some(HEADER));
        let rows: Vec<Row<'_>> =
            csv.lines().skip(1).map(|line| HEADER.split(',').zip(line.split(',')).collect()).collect();
        for row in rows.iter().filter(|row| row["outcome"] == "delivered") {
            let traced_acts = row["duplicated_by"].split_whitespace().count();
            assert!(row["times_acted"].parse::<usize>().unwrap() > traced_acts, "{row:?}");
        }
        check_counts(&rows, &summary, &single_spaced(&stdout(&output)).replace(',', ""));
        check_percentiles(&rows, &summary);
        check_costs(&rows, &summary);
    });
}
