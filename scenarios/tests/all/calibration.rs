//! Machine profiles, `calibrate` and `bench admissions --predict`. No assertion depends on this machine's speed.

use crate::common::{err, fingerprint, groundhog_in, json, out, repeat};
use std::fs;
use std::path::Path;
use std::process::Output;

fn call(folder: &Path, line: &str, exit_code: i32) -> Output {
    let output = groundhog_in(folder, &line.split_whitespace().collect::<Vec<_>>());
    assert_eq!(output.status.code(), Some(exit_code), "{line}: {}{}", out(&output), err(&output));
    output
}

#[test]
fn set_overrides_the_profile_option_which_overrides_the_scenario() {
    let folder = tempfile::tempdir().unwrap();
    let write =
        |name: &str, text: &str| fs::write(folder.path().join(name), format!("format = 1\n{text}")).unwrap();
    fs::create_dir(folder.path().join("sub")).unwrap();
    write("sub/s.toml", "name = 's'\nnodes = 2\nprofile = 'p.toml'\n[machines]\nflush_depth = 2");
    write("sub/p.toml", "[machines]\nflush_depth = 1\nqueue_depth = 7");
    write("p.toml", "[machines]\nflush_depth = 3");
    for (options, flush_depth, queue_depth) in
        [("", 2, 7), ("--profile p.toml", 3, 0), ("--set machines.flush_depth=4 --profile p.toml", 4, 0)]
    {
        let plan = json(&call(folder.path(), &format!("plan sub/s.toml {options}"), 0));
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
    ] {
        let error = err(&call(folder.path(), line, 2));
        assert!(error.contains(cause), "{line}: {error}");
    }
}

#[test]
fn a_failure_keeps_its_profile_in_the_repeat_command_and_the_plan() {
    let folder = tempfile::tempdir().unwrap();
    let line = "run crash-mid-batch --seed 0 --bug early-release --profile laptop-ssd --no-shrink";
    let failed = call(folder.path(), line, 1);
    assert!(repeat(&out(&failed)).contains("--profile laptop-ssd"), "{}", out(&failed));
    let again = call(folder.path(), "run out/crash-mid-batch-0/plan.json --no-shrink --out again", 1);
    assert_eq!(fingerprint(&again), fingerprint(&failed));
}

#[test]
fn calibrate_writes_a_usable_profile_and_nothing_else() {
    let folder = tempfile::tempdir().unwrap();
    let printed = out(&call(folder.path(), "calibrate --dir . --rounds 1 --out here.toml", 0));
    assert_eq!(fs::read_to_string(folder.path().join("here.toml")).unwrap(), printed);
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);
    for scenario in ["retirement", "registry-full"] {
        let plan = json(&call(folder.path(), &format!("plan {scenario} --profile here.toml"), 0));
        let median_us = plan["groundhog_disk_model"]["flush"]["p50_ns"].as_u64().unwrap() / 1_000;
        assert!(printed.contains(&format!("flush_p50_us = {median_us}\n")), "{printed}");
    }
}

#[test]
fn the_laptop_profile_predicts_one_commit_every_17_5_ms() {
    let folder = tempfile::tempdir().unwrap();
    let line = "bench admissions --dir . --predict --profile laptop-ssd --in-flight 1 --repeats 1 --seconds 0.5 --json";
    let row = &json(&call(folder.path(), line, 0))["rows"][0];
    assert_eq!(row["admissions_per_s"]["simulated"]["median"], 57);
    assert_eq!(row["p50_ns"]["simulated"]["median"].as_u64().unwrap() / 100_000, 175);
    assert!(row["admissions_per_s"]["measured"]["median"].is_u64());
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0);
}
