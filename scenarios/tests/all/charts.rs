//! The charts over time in the HTML report of each protection, and the timeline of a failure.

use crate::common::{assert_exit, exit, groundhog, groundhog_in, stderr, stdout};
use std::fs;

#[test]
fn every_report_starts_with_throughput_and_latency_and_has_a_row_for_each_kind_of_fault() {
    for protection in ["streams", "guard", "registry", "receipts"] {
        let folder = tempfile::tempdir().expect("a folder");
        // One process crash, and enough traffic for a median.
        let line = format!(
            "run steady-{protection} --out run --set traffic.warmup_ms=0 --set traffic.duration_ms=3000 \
             --set traffic.rate_per_s=100 --set crashes.at_time=1 --set crashes.power_per_mille=0"
        );
        let output = groundhog_in(folder.path(), &line.split_whitespace().collect::<Vec<_>>());
        assert!(output.status.success(), "{}{}", stdout(&output), stderr(&output));
        let read = |name: &str| fs::read_to_string(folder.path().join("run").join(name)).expect(name);
        let plan: serde_json::Value = serde_json::from_str(&read("plan.json")).expect("a plan");
        let crash_label = format!("node {}", plan["faults"][0]["node"]);

        let html = read("report.html");
        let sections = html.split("<h3>").skip(1);
        let headings: Vec<_> = sections.filter_map(|section| section.split('<').next()).collect();
        assert_eq!(
            headings[..4],
            ["Messages per second", "Latency over time", "Backlog", "Faults"],
            "{protection}"
        );
        assert!(read("charts/latency-over-time.svg").contains("\np50\n"), "{protection}");
        // The tooltips name the node.
        for chart in ["messages-per-second", "latency-over-time", "faults"] {
            assert!(read(&format!("charts/{chart}.svg")).contains(&crash_label), "{protection}: {chart}");
        }
        assert!(read("charts/faults.svg").contains("\nCrash: "), "{protection}");
    }
}

#[test]
#[ignore = "slow"]
fn each_fault_of_the_starter_has_the_same_cost_in_the_terminal_the_table_and_the_chart() {
    let folder = tempfile::tempdir().unwrap();
    let terminal = stdout(&groundhog_in(folder.path(), &["run", "starter", "--out", "run"]));
    let read = |name: &str| fs::read_to_string(folder.path().join("run").join(name)).expect(name);
    let (html, chart) = (read("report.html"), read("charts/faults.svg"));
    let (header, _) = html.split_once("<nav").unwrap();
    let (_, log) = html.rsplit_once("Fault log").unwrap();
    assert!(header.contains("config.custody_entries: 64 of 64"), "the limit that refused is named");
    assert!(!read("charts/backlog.svg").contains("custody stall"), "an endless stall is no short fault");
    for kind in ["Clock offset", "Crash", "Custody stall", "Flood", "Stalled channel"] {
        let caption = chart.lines().find_map(|line| line.strip_prefix(kind)?.strip_prefix(": ")).expect(kind);
        if let Some((messages, _)) = caption.split_once(' ').filter(|_| caption.starts_with(char::is_numeric))
        {
            let row = header.split("<tr>").find(|row| row.contains(&format!(">{kind}</td>"))).expect(kind);
            assert!(row.contains(&format!(">{messages}</td>")), "{row}");
            let row = terminal
                .lines()
                .find(|line| line.starts_with(&format!("  {} ", kind.to_lowercase())))
                .expect(kind);
            assert!(row.contains(&format!(" {messages} ")), "{row}");
        } else {
            assert!(
                header.to_lowercase().contains(caption) && terminal.contains(caption),
                "{kind}: {caption}"
            );
        }
        assert!(log.contains(&kind.to_lowercase()), "{kind}");
    }
}

#[test]
fn a_timeline_highlights_both_acceptances_of_a_duplicate() {
    // In the first run, a link duplicates a frame. In the second, an attacker replays one.
    for (scenario, seed, bug, verb) in [
        ("handler-rejects", "5", "no-registry", "act on"),
        ("crash-mid-batch", "2", "no-directory-flush", "dispatches"),
    ] {
        let folder = tempfile::tempdir().expect("a folder");
        let output =
            groundhog_in(folder.path(), &["run", scenario, "--seed", seed, "--bug", bug, "--out", "run"]);
        assert_eq!(output.status.code(), Some(exit::FAILED), "{}{}", stdout(&output), stderr(&output));
        let html = fs::read_to_string(folder.path().join("run/report.html")).expect("a report");
        let (minimal, original) = html.split_once(">Original run<").expect("a heading");
        assert!(
            minimal.contains("<mark>")
                && !minimal.contains(">Delivered<")
                && original.contains(">Delivered<")
        );
        let rows = html.split("<tr").filter(|row| row.contains("<mark>"));
        let events: Vec<&str> =
            rows.filter_map(|row| row.split_once("</b> ")?.1.split("</mark>").next()).collect();
        let [first, second] = events[..] else { panic!("{scenario}: {events:?}") };
        assert!(first.starts_with(verb) && first.ends_with("acceptance 1"), "{first}");
        assert_eq!(second, first.replace("acceptance 1", "acceptance 2"));
    }
}

#[test]
fn a_report_leads_with_its_requirements_and_draws_them() {
    let folder = tempfile::tempdir().unwrap();
    let line = "run steady-guard --set traffic.rate_per_s=100 --set traffic.duration_ms=2s --set crashes.at_time=1 \
                --set crashes.down_us=1s --set crypto=keyed-hash --require p99<100ms --require goodput>10/s \
                --require backlog<50 --require peak-backlog.peak<500 --out out";
    groundhog_in(folder.path(), &Vec::from_iter(line.split_whitespace()));
    let read = |name: &str| std::fs::read_to_string(folder.path().join("out").join(name)).unwrap();
    let report = read("report.html");
    let (header, _) = report.split_once("<nav").unwrap();
    for text in ["1 requirement missed", ">infinite (", "goodput&gt;10/s", "p99 of delivered"] {
        assert_eq!(header.matches(text).count(), 1, "{text}");
    }
    assert!(!report.contains("(uncorrected)"));
    assert!(read("charts/latency-over-time.svg").contains("required: p99"));
    assert!(read("charts/messages-per-second.svg").contains("required: goodput"));
    let backlog = read("charts/backlog.svg");
    assert!(backlog.contains("warm-up") && backlog.contains("required: peak-backlog"));
    assert!(!backlog.contains("required: backlog"), "it limits only the backlog at the end");
}

#[test]
fn a_lockout_is_shaded_and_its_remedy_is_no_slowdown() {
    let folder = tempfile::tempdir().unwrap();
    let scenario = r#"
        format = 1
        name = "lockout"
        nodes = 5
        crypto = "keyed-hash"
        script = [
          { at_us = "1s", do = "flood", node = 1, to = 0, via = 2, count = 64 },
          { at_us = "10s", do = "send", node = 3, to = 0, via = 2, count = 70, every_us = "10s" },
          { at_us = "10s", do = "send", node = 4, to = 0, count = 70, every_us = "10s" },
        ]"#;
    fs::write(folder.path().join("lockout.toml"), scenario).unwrap();
    let run = |line: &str| groundhog_in(folder.path(), &Vec::from_iter(line.split(' ')));
    run("run lockout.toml --set config.slot_pool=32 --out a");
    let read = |name: &str| fs::read_to_string(folder.path().join("a").join(name)).expect(name);
    assert!(read("charts/messages-per-second.svg").contains("\nrecovery from flood\n"));
    assert!(read("report.html").contains(">60</b> config.slot_floor or config.slot_pool: 32 of 32"));

    run("run lockout.toml --out b");
    let comparison = assert_exit(&run("compare a b"), exit::SUCCESS, ", fastest 80");
    assert_eq!(comparison.matches("  60  ").count(), 1, "{comparison}");
}

#[test]
fn a_table_with_a_row_for_each_boot_is_abridged() {
    let line = "run steady-guard --set crashes.at_time=30 --set traffic.rate_per_s=5 --set crypto=keyed-hash";
    let text = stdout(&groundhog(&Vec::from_iter(line.split(' '))));
    let (_, table) = text.split_once("After a start").expect("the table");
    assert!(table.lines().count() < 20 && table.contains("\n  30 "), "{table}");
}
