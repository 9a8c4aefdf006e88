//! Buffer gauges report the real occupancy of their buffers.

use crate::common::{groundhog, json};

#[test]
fn each_gauge_rises_and_stays_within_its_limit() {
    let chunks = ["pending-messages", "reassembly-bytes", "peer-reassembly-bytes", "tombstones"];
    for (scenario, setting, gauges) in [
        ("chunked-transfers", "peers.tombstones=4", &chunks[..]),
        (
            "steady-streams",
            "peers.references_sent=4",
            &["references-sent", "references-received", "quota-bytes"],
        ),
        ("custody-stall", "peers.mailbox_messages=1000", &["carrier-bytes", "mailbox"]),
    ] {
        let summary = json(&groundhog(&["run", scenario, "--set", setting, "--json"]));
        for gauge in gauges {
            let used = &summary["figures"][gauge]["limit"];
            let limit = used["limit"].as_u64().unwrap();
            assert!((1..=limit).contains(&used["most"].as_u64().unwrap()), "{gauge}: {used}");
        }
    }
}
