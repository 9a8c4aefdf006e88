//! The bottleneck that a run names is the resource whose doubling through its keys delivers most.

use crate::common::{assert_exit, exit, groundhog, stdout_json};
use groundhog_core::plan::dice::Dice;
use serde_json::Value;

const LOAD: &str = "traffic.warmup_ms=100 traffic.duration_ms=400 traffic.bytes=500 time.settle_ms=1000";

/// Each scenario, its settings without rate limits, and the resources that it uses.
const SCENARIOS: [(&str, &str, &[&str]); 5] = [
    ("steady-streams", "config.quota_messages_per_s=0", &["processor", "disk", "link"]),
    ("steady-guard", "", &["processor", "link"]),
    // Its batches grow with the load, so only serial flushes exhaust its disk.
    ("steady-guard", "guard.serial_flush=1", &["disk"]),
    ("steady-registry", "registry.tries=1", &["processor", "link"]),
    ("steady-receipts", "receipts.ordinary_per_mille=1000 receipts.waits=1000", &["processor", "link"]),
];

/// The settings of a machine whose `scarce` resource is too slow for 1,500 messages a second. `percent` is its slowness.
fn machine(scarce: &str, percent: u64, doubled: &str) -> String {
    let slowness =
        |resource| if resource == scarce { 2 * percent } else { 4 } / if resource == doubled { 2 } else { 1 };
    let processor_ns = 5_000 * slowness("processor");
    format!(
        "machines.cores=1 machines.signature_ns={processor_ns} machines.verification_ns={processor_ns} \
         machines.flush_us={} links.bandwidth_bytes_per_s={}",
        150 * slowness("disk"),
        40_000_000 / slowness("link")
    )
}

fn figures(scenario: &str, seed: u64, settings: &str) -> Value {
    let seed = seed.to_string();
    let mut arguments = vec!["run", scenario, "--json", "--seed", &seed];
    settings.split_whitespace().for_each(|setting| arguments.extend(["--set", setting]));
    stdout_json(&groundhog(&arguments))["figures"].take()
}

#[test]
#[ignore = "slow"]
fn the_named_resource_is_the_one_whose_doubling_helps_most() {
    let cases = SCENARIOS
        .iter()
        .flat_map(|(name, settings, used)| used.iter().map(move |used| (name, settings, used)));
    for (seed, (scenario, settings, scarce)) in (0..30).zip(cases.cycle()) {
        let mut dice = Dice::new(seed, "machine", 0);
        let percent = 85 + dice.below(16);
        let rate = 1_500 + dice.below(300);
        let arrivals = ["constant", "poisson"][dice.below(2) as usize];
        let load = format!(
            "{LOAD} {settings} traffic.senders=1 traffic.rate_per_s={rate} traffic.arrivals={arrivals}"
        );
        let run = |doubled| figures(scenario, seed, &format!("{load} {}", machine(scarce, percent, doubled)));
        let completed = |doubled: &&'static str| run(doubled)["throughput"]["counts"]["completed"].as_u64();
        let best = ["processor", "disk", "link"].into_iter().max_by_key(completed).unwrap();
        assert_eq!(best, *scarce, "{scenario} {seed}");
        assert_eq!(run("")["groundhog-bottleneck"]["note"], best, "{scenario} {seed}");
    }
}

#[test]
fn no_resource_is_named_if_a_sleeping_handler_is_the_limit() {
    let line = "run steady-receipts --set receipts.ordinary_per_mille=1000 --set receipts.handlers=1 \
        --set receipts.handler_ms=100 --set traffic.rate_per_s=20 --set traffic.warmup_ms=0 --set traffic.duration_ms=4s";
    let arguments = Vec::from_iter(line.split_whitespace());
    assert_exit(&groundhog(&arguments), exit::SUCCESS, "bottleneck      none");
    // Several seeds do not pay for the experiment.
    let printed =
        assert_exit(&groundhog(&[&arguments[..], &["--seeds", "2"]].concat()), exit::SUCCESS, "overloaded");
    assert!(!printed.contains("  bottleneck "), "{printed}");
}

#[test]
fn a_table_of_loads_marks_the_overloaded_ones() {
    let folder = tempfile::tempdir().unwrap();
    let line = "size steady-guard --vary traffic.rate_per_s=20,200 --set machines.admission_ns=20ms \
        --set traffic.duration_ms=1s --out";
    let arguments = Vec::from_iter(line.split_whitespace().chain(folder.path().to_str()));
    let printed = assert_exit(&groundhog(&arguments), exit::SUCCESS, "200/s overloaded");
    assert!(!printed.contains(" 20/s overloaded"), "{printed}");
    assert!(std::fs::read_to_string(folder.path().join("report.html")).unwrap().contains(">overloaded<"));
}
