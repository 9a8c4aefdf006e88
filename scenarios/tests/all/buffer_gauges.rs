//! The gauges of the streams protection's buffers report real occupancy.

use crate::common::{groundhog, stdout_json};

#[test]
fn each_gauge_rises_and_stays_within_its_limit() {
    let chunk_gauges = ["pending-messages", "reassembly-bytes", "peer-reassembly-bytes", "tombstones"];
    for (scenario, setting, gauges) in [
        ("chunked-transfers", "peers.tombstones=4", &chunk_gauges[..]),
        (
            "steady-streams",
            "peers.references_sent=4",
            &["references-sent", "references-received", "quota-bytes"],
        ),
        ("custody-stall", "peers.mailbox_messages=1000", &["carrier-bytes", "mailbox"]),
    ] {
        let summary = stdout_json(&groundhog(&["run", scenario, "--set", setting, "--json"]));
        for gauge in gauges {
            let usage = &summary["figures"][gauge]["limit"];
            let limit = usage["limit"].as_u64().unwrap();
            let peak = usage["most"].as_u64().unwrap();
            assert!((1..=limit).contains(&peak), "{gauge}: {usage}");
        }
    }
}
