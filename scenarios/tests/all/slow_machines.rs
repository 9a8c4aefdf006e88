//! Slow links, disks and processors must not cause false violations by leaving work unfinished when the run
//! ends.

use crate::common::{exit, groundhog, stdout};

#[test]
fn a_run_waits_for_slow_links_disks_processors_and_handlers() {
    for (scenario, slow) in [
        ("crash-mid-batch", "links.latency_us=3000000"),
        ("crash-mid-batch", "links.latency_us=60000000"),
        ("crash-mid-batch", "links.bandwidth_bytes_per_s=10000"),
        ("crash-mid-batch", "machines.flush_us=1000000"),
        ("crash-mid-batch", "machines.verification_ns=1000000"),
        ("crash-mid-batch", "machines.handler_ns=100000000"),
        ("registry-full", "registry.authentication_ms=60000"),
        ("slow-handler", "receipts.handler_ms=3600000"),
    ] {
        let output = groundhog(&["run", scenario, "--seeds", "3", "--set", "nodes=8", "--set", slow]);
        assert_eq!(output.status.code(), Some(exit::SUCCESS), "{slow}: {}", stdout(&output));
        assert!(
            stdout(&output).contains("\nPASSED   3 of 3 seeds of 1 scenario, "),
            "{slow}: {}",
            stdout(&output)
        );
    }
}
