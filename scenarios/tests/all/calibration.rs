//! Machine profiles, `calibrate` and `bench admissions --predict`. No assertion depends on this machine's
//! speed.

use crate::common::{
    exit, fingerprint, groundhog_in, repeat_command, single_spaced, stderr, stdout, stdout_json,
};
use std::fs;
use std::path::Path;
use std::process::Output;

/// Runs `groundhog` with the arguments in `line`, and asserts its exit code.
fn run_expecting(folder: &Path, line: &str, exit_code: i32) -> Output {
    let output = groundhog_in(folder, &line.split_whitespace().collect::<Vec<_>>());
    assert_eq!(output.status.code(), Some(exit_code), "{line}: {}{}", stdout(&output), stderr(&output));
    output
}

#[test]
fn set_overrides_the_profile_option_which_overrides_the_scenario() {
    let folder = tempfile::tempdir().unwrap();
    let write =
        |name: &str, text: &str| fs::write(folder.path().join(name), format!("format = 1\n{text}")).unwrap();
    fs::create_dir(folder.path().join("sub")).unwrap();
    // The scenario names the profile beside it, and overrides one of that profile's two keys.
    write("sub/s.toml", "name = 's'\nnodes = 2\nprofile = 'p.toml'\n[machines]\nflush_depth = 2");
    write("sub/p.toml", "[machines]\nflush_depth = 1\nqueue_depth = 7");
    // `--profile` replaces the scenario's profile, so `queue_depth` returns to its default of 0.
    write("p.toml", "[machines]\nflush_depth = 3");
    for (options, flush_depth, queue_depth) in
        [("", 2, 7), ("--profile p.toml", 3, 0), ("--set machines.flush_depth=4 --profile p.toml", 4, 0)]
    {
        let plan =
            stdout_json(&run_expecting(folder.path(), &format!("plan sub/s.toml {options}"), exit::SUCCESS));
        assert_eq!(plan["groundhog_disk_model"]["flush_depth"], flush_depth, "{options}");
        assert_eq!(plan["groundhog_disk_model"]["queue_depth"], queue_depth, "{options}");
    }
}

#[test]
fn invalid_profiles_are_rejected_with_their_cause() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("typo.toml"), "format = 1\n[machines]\nflush_dept = 1").unwrap();
    fs::write(folder.path().join("empty.toml"), "format = 1").unwrap();
    for (line, cause) in [
        ("plan retirement --profile laptop", "`laptop-ssd`"),
        ("plan retirement --profile typo.toml", "typo.toml:3: machines.flush_dept"),
        ("plan retirement --profile empty.toml", "at least one key"),
        ("plan retirement --profile nfs --set machines.flush_us=9000", "(4984) is below machines.flush_us"),
        ("run group-commit --profile nfs", "--profile"),
        ("bench admissions --predict --profile missing.toml", "missing.toml"),
        ("calibrate --dir missing", "--dir: cannot write to missing"),
        ("calibrate --out empty.toml/p.toml", "--out: cannot write empty.toml/p.toml"),
    ] {
        let output = run_expecting(folder.path(), line, exit::ERROR);
        assert!(stderr(&output).contains(cause), "{line}: {}", stderr(&output));
        assert_eq!(stdout(&output), "", "{line}");
    }
}

#[test]
fn a_failure_keeps_its_profile_in_the_repeat_command_and_the_plan() {
    let folder = tempfile::tempdir().unwrap();
    let line =
        "run crash-mid-batch --seed 0 --bug early-release --profile laptop-ssd --set nodes=4 --no-shrink";
    let failed = run_expecting(folder.path(), line, exit::FAILED);
    assert!(repeat_command(&stdout(&failed)).contains("--profile laptop-ssd"), "{}", stdout(&failed));
    let again = run_expecting(
        folder.path(),
        "run out/crash-mid-batch-0/plan.json --no-shrink --out again",
        exit::FAILED,
    );
    assert_eq!(fingerprint(&again), fingerprint(&failed));
}

#[test]
fn calibrate_writes_a_usable_profile_and_nothing_else() {
    let folder = tempfile::tempdir().unwrap();
    let printed =
        stdout(&run_expecting(folder.path(), "calibrate --dir . --rounds 2 --out here.toml", exit::SUCCESS));
    assert_eq!(fs::read_to_string(folder.path().join("here.toml")).unwrap(), printed);
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);
    for probe in ["signature_ns", "durable write"] {
        let is_spread =
            |line: &str| line.starts_with(&format!("#   {probe} ")) && line.ends_with(" in 2 samples");
        assert!(printed.lines().any(is_spread), "{printed}");
    }
    for scenario in ["retirement", "registry-full"] {
        let plan = stdout_json(&run_expecting(
            folder.path(),
            &format!("plan {scenario} --profile here.toml"),
            exit::SUCCESS,
        ));
        let median_us = plan["groundhog_disk_model"]["flush"]["p50_ns"].as_u64().unwrap() / 1_000;
        assert!(printed.contains(&format!("flush_p50_us = {median_us}\n")), "{printed}");
    }
}

#[test]
fn the_laptop_profile_predicts_one_commit_every_17_5_ms() {
    let folder = tempfile::tempdir().unwrap();
    let line = "bench admissions --dir . --predict --profile laptop-ssd --in-flight 1 --threads 1 --repeats 1 --seconds 0.5 --json";
    let row = &stdout_json(&run_expecting(folder.path(), line, exit::SUCCESS))["rows"][0];
    // With one request in flight, each admission waits for its own commit of 17.5 ms, after two or
    // three verifications of 53 us.
    assert_eq!(row["admissions_per_s"]["simulated"]["median"], 56);
    let simulated_p50_ns = row["p50_ns"]["simulated"]["median"].as_u64().unwrap();
    assert!((17_606_000..17_750_000).contains(&simulated_p50_ns), "{simulated_p50_ns}");
    assert!(row["admissions_per_s"]["measured"]["median"].is_u64());
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0);
}

#[test]
#[ignore = "slow"]
fn a_guard_under_an_open_load_is_predicted_to_keep_up() {
    let folder = tempfile::tempdir().unwrap();
    // No real disk is as fast as this one, so the simulated guard delivers whatever is offered.
    let profile = "format = 1\n[machines]\nflush_us = 1\nflush_directory_us = 1\nmetadata_us = 1\nsignature_ns = 1\nverification_ns = 1";
    fs::write(folder.path().join("fast.toml"), profile).unwrap();
    let line = "bench admissions --dir . --predict --profile fast.toml --guard --load 50 --in-flight 8 --threads 1 \
                --repeats 1 --seconds 0.1 --json";
    let row = &stdout_json(&run_expecting(folder.path(), line, exit::SUCCESS))["rows"][1];
    let offered = row["offered_per_s"].as_u64().unwrap();
    let simulated = row["admissions_per_s"]["simulated"]["median"].as_u64().unwrap();
    assert!(simulated.abs_diff(offered) <= offered / 2 + 30, "{row}");
}

#[test]
fn each_processor_cost_lowers_the_throughput() {
    let folder = tempfile::tempdir().unwrap();
    let delivered = |scenario: &str, cost: &str| {
        let line = format!(
            "run {scenario} --json --set traffic.in_flight=8 --set traffic.warmup_ms=0 --set traffic.duration_ms=100 \
             --set crypto=keyed-hash --set machines.cores=1 {cost}"
        );
        let summary = stdout_json(&run_expecting(folder.path(), &line, exit::SUCCESS));
        summary["figures"]["throughput"]["counts"]["completed"].as_u64().unwrap()
    };
    let with_disk = ["admission_ns", "file_cpu_ns", "flush_cpu_ns"].as_slice();
    for (scenario, keys) in [
        ("steady-streams", with_disk),
        ("steady-guard", with_disk),
        ("steady-registry", &["admission_ns"]),
        ("steady-receipts", &["admission_ns"]),
    ] {
        let without_costs = delivered(scenario, "");
        for key in keys {
            assert!(
                delivered(scenario, &format!("--set machines.{key}=20ms")) < without_costs,
                "{scenario} {key}"
            );
        }
    }
}

#[test]
fn a_predicted_latency_includes_the_wait_for_a_lane() {
    let folder = tempfile::tempdir().unwrap();
    // The disk is so fast that the one lane is the bottleneck.
    fs::write(folder.path().join("fast.toml"), "format = 1\n[machines]\nflush_depth = 2").unwrap();
    let line = "bench admissions --dir . --predict --profile fast.toml --streams 1 --in-flight 128 --threads 1 \
                --repeats 1 --seconds 0.2 --json";
    let row = &stdout_json(&run_expecting(folder.path(), line, exit::SUCCESS))["rows"][0];
    let simulated = |metric: &str| row[metric]["simulated"]["median"].as_u64().unwrap();
    // By Little's law, throughput times latency is the number in flight.
    let in_flight = simulated("admissions_per_s") * simulated("p50_ns") / 1_000_000_000;
    assert!((115..=140).contains(&in_flight), "{row}");
}

#[test]
fn an_answer_that_the_disk_limits_names_its_profile_once() {
    let folder = tempfile::tempdir().unwrap();
    let line = "size steady-guard --profile nfs --vary traffic.rate_per_s=10,400 --by traffic.senders=2,4 --long-run 0 \
                --require disk-utilisation<=50% --set traffic.arrivals=constant --set traffic.duration_ms=1s --set crypto=keyed-hash --out out";
    let text = single_spaced(&stdout(&run_expecting(folder.path(), line, exit::SUCCESS)));
    assert_eq!(text.matches("holds for the profile nfs").count(), 1, "{text}");
    let report = fs::read_to_string(folder.path().join("out/report.html")).unwrap();
    assert!(report.contains("<dd>the profile nfs</dd>") && report.contains("<th>seeds</th>"));
}

#[test]
fn the_stalls_of_a_profile_delay_every_message_that_meets_one() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("p.toml"), "format = 1\n[machines]\nstalls_us = [['900ms', '100ms']]\n")
        .unwrap();
    let run = "run steady-guard --profile p.toml --set traffic.duration_ms=3s";
    run_expecting(
        folder.path(),
        &format!("{run} --require p50<5ms --require p95>30ms --require max<250ms"),
        exit::SUCCESS,
    );
    run_expecting(
        folder.path(),
        &format!("{run} --set machines.stalls_us=[] --require max<10ms"),
        exit::SUCCESS,
    );
    run_expecting(folder.path(), &format!("{run} --set machines.stalls_us=[[1,2]]"), exit::ERROR);
}
