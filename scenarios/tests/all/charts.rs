//! The charts over time in the HTML report of each protection.

use crate::common::{groundhog_in, stderr, stdout};
use std::fs;

#[test]
fn every_report_starts_with_throughput_and_latency_and_names_the_node_of_each_fault() {
    for protection in ["streams", "guard", "registry", "receipts"] {
        let folder = tempfile::tempdir().expect("a folder");
        // Two seconds of traffic with one process crash.
        let line = format!(
            "run steady-{protection} --out run --set traffic.warmup_ms=0 --set traffic.duration_ms=2000 \
             --set crashes.at_time=1 --set crashes.power_per_mille=0"
        );
        let output = groundhog_in(folder.path(), &line.split_whitespace().collect::<Vec<_>>());
        assert!(output.status.success(), "{}{}", stdout(&output), stderr(&output));
        let read = |name: &str| fs::read_to_string(folder.path().join("run").join(name)).expect(name);
        let plan: serde_json::Value = serde_json::from_str(&read("plan.json")).expect("a plan");
        let crash_label = format!("process crash n{}", plan["faults"][0]["node"]);

        let html = read("report.html");
        let sections = html.split("<h3>").skip(1);
        let headings: Vec<_> = sections.filter_map(|section| section.split('<').next()).collect();
        assert_eq!(headings[..3], ["Messages per second", "Latency over time", "Faults"], "{protection}");
        for chart in ["messages-per-second", "latency-over-time", "faults"] {
            assert!(
                read(&format!("charts/{chart}.svg")).contains(&crash_label),
                "{protection}: no {crash_label} in {chart}"
            );
        }
    }
}
