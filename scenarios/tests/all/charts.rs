//! The charts over time in the HTML report of each protection.

use crate::common::{err, groundhog_in, out};
use std::fs;

#[test]
fn every_report_starts_with_throughput_and_latency_and_names_the_node_of_each_fault() {
    for protection in ["streams", "guard", "registry", "receipts"] {
        let folder = tempfile::tempdir().expect("a folder");
        let line = format!(
            "run steady-{protection} --out run --set traffic.warmup_ms=0 --set traffic.duration_ms=2000 \
             --set crashes.at_time=1 --set crashes.power_per_mille=0"
        );
        let output = groundhog_in(folder.path(), &line.split_whitespace().collect::<Vec<_>>());
        assert!(output.status.success(), "{}{}", out(&output), err(&output));
        let read = |name: &str| fs::read_to_string(folder.path().join("run").join(name)).expect(name);
        let plan: serde_json::Value = serde_json::from_str(&read("plan.json")).expect("a plan");
        let label = format!("process crash n{}", plan["faults"][0]["node"]);

        let page = read("report.html");
        let headings: Vec<_> = page.split("<h3>").skip(1).filter_map(|rest| rest.split('<').next()).collect();
        assert_eq!(headings[..3], ["Messages per second", "Latency over time", "Faults"], "{protection}");
        for chart in ["messages-per-second", "latency-over-time", "faults"] {
            assert!(
                read(&format!("charts/{chart}.svg")).contains(&label),
                "{protection}: no {label} in {chart}"
            );
        }
    }
}
