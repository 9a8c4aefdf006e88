//! Every numeric key at its maximum is planned or refused quickly, and within a bounded memory.

#![cfg(target_os = "linux")]

use crate::common::{exit, stderr};
use groundhog_sim::protections;
use std::process::{Command, Output, Stdio};

/// The command in the tests is only partly optimised, and takes several times as long as the installed one.
const CPU_SECONDS: u64 = if cfg!(debug_assertions) { 20 } else { 5 };

const MEMORY_KIB: u64 = 1 << 20;

fn plan_within_limits(scenario: &str, setting: &str) -> Output {
    let script = format!("ulimit -t {CPU_SECONDS}; ulimit -d {MEMORY_KIB}; exec \"$0\" \"$@\"");
    let mut shell = Command::new("sh");
    shell.args(["-c", &script, env!("CARGO_BIN_EXE_groundhog"), "plan", scenario, "--set", setting]);
    shell.stdout(Stdio::null()).output().expect("the shell starts")
}

/// Whether the command ended with an error that names the key of `setting`.
fn is_refused(output: &Output, setting: &str) -> bool {
    let (key, _) = setting.split_once('=').expect("a setting");
    output.status.code() == Some(exit::ERROR) && stderr(output).contains(key)
}

/// What went wrong when `scenario` was planned with `setting`, if anything did.
fn problem(scenario: &str, setting: &str) -> Option<String> {
    let output = plan_within_limits(scenario, setting);
    let is_fine = output.status.success() || is_refused(&output, setting);
    (!is_fine).then(|| format!("{scenario} {setting}: {} {}", output.status, stderr(&output)))
}

#[test]
#[ignore = "slow"]
fn a_million_stalls_or_crashes_are_refused() {
    for setting in ["mail.stalls=1000000", "crashes.in_commit=1000000"] {
        let output = plan_within_limits("starter", setting);
        assert!(is_refused(&output, setting), "{setting}: {} {}", output.status, stderr(&output));
    }
}

#[test]
#[ignore = "exhaustive: takes 25 minutes"]
fn exhaustive_every_key_at_its_maximum_is_planned_or_refused() {
    let mut problems = Vec::new();
    for (protection, scenario) in [
        ("streams", "starter"),
        ("guard", "guard-defaults"),
        ("registry", "registry-full"),
        ("receipts", "receipts-defaults"),
    ] {
        let protection = protections::all().iter().find(|known| known.id() == protection).unwrap();
        let keys = protection.vocabulary().keys();
        let settings = keys.map(|key| format!("{}={}", key.path, key.format(*key.range.end())));
        let settings = settings.chain(["nodes=10000".to_owned()]);
        problems.extend(settings.filter_map(|setting| problem(scenario, &setting)));
    }
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}
