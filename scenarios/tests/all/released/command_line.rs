//! The commands and flags of the first release still work, although they have been renamed or hidden.
//!
//! That release called an injected bug a *flaw*, an invariant a *law*, a coverage point a *mark* and a
//! tolerated deviation a *limit*. Its `convict` command searched for a seed that detects an injected bug, and
//! `keep` added a regression case.

use super::{FIRST_RELEASE, Fixtures, SIXTH_RELEASE};
use crate::common::{exit, groundhog, stderr, stdout, stdout_json};

#[test]
fn old_spellings_print_what_the_new_ones_print() {
    let fixtures = Fixtures::copy_of(FIRST_RELEASE);
    for (old, new, exit_code) in [
        ("plan group-commit --flaw early-release", "plan group-commit --bug early-release", exit::SUCCESS),
        (
            "replay corpus/no-custody.json --law=streams/mail",
            "replay corpus/no-custody.json --invariant streams/mail",
            exit::FAILED,
        ),
        ("corpus --corpus corpus --list", "corpus list --corpus corpus", exit::SUCCESS),
        ("explain commit/undo", "explain commit/undo-digest", exit::SUCCESS),
        ("list laws", "list invariants", exit::SUCCESS),
        ("list flaws", "list bugs", exit::SUCCESS),
        ("list marks", "list coverage", exit::SUCCESS),
        ("list limits", "list deviations", exit::SUCCESS),
    ] {
        assert_eq!(stdout(&fixtures.run(old, exit_code)), stdout(&fixtures.run(new, exit_code)), "{old}");
    }
    let invariants = stdout_json(&fixtures.run("list invariants --json", exit::SUCCESS));
    assert_eq!(
        stdout_json(&fixtures.run("list laws --json", exit::SUCCESS))["laws"],
        invariants["invariants"]
    );
    assert!(invariants.get("laws").is_none());
}

#[test]
fn help_omits_the_old_spellings() {
    for command in [&["--help"][..], &["run", "--help"], &["sweep", "--help"]] {
        let help = stdout(&groundhog(command));
        assert!(help.contains("Usage"), "{help}");
        for old in ["convict", "--flaw", "--law", "--down-us"] {
            assert!(!help.contains(old), "{old} in {help}");
        }
    }
}

#[test]
fn keep_adds_a_case_to_the_old_default_folder() {
    let fixtures = Fixtures::copy_of(FIRST_RELEASE);
    fixtures.run("keep minimal/shrunk-streams-lease.json --reason test --name kept", exit::SUCCESS);
    // `shows` is the invariant that a case violates.
    assert_eq!(fixtures.json("scenarios/corpus/kept.json")["shows"], "streams/lease");
}

#[test]
fn convict_writes_a_failing_case() {
    let fixtures = Fixtures::copy_of(FIRST_RELEASE);
    fixtures.run("convict evicts-oldest --starts 1 --swarm --shrink-for 1h --out cases", exit::SUCCESS);
    fixtures.run("run cases/evicts-oldest.json --laws outcome --no-shrink", exit::FAILED);
}

#[test]
fn sweep_applies_the_downtime_and_the_image_limit() {
    let fixtures = Fixtures::copy_of(FIRST_RELEASE);
    let sweep = "sweep --depth 0 --no-shrink --jobs 1 --out swept";
    fixtures.run(
        &format!(
            "{sweep} custody-take --node 0 --first --flaw custody-needs-replay --laws outcome --down-us 12345"
        ),
        exit::FAILED,
    );
    assert!(fixtures.text("swept/sweep-1.json").contains("\"down_us\": 12345"));
    // With one disk image per crash point, the sweep is only a sample.
    let limited = stdout_json(&fixtures.run(
        &format!("{sweep} plans/group-commit.json --until 0.0005 --most-images 1 --json"),
        exit::INCOMPLETE,
    ));
    assert_eq!(limited["complete"], false);
}

#[test]
fn store_clear_uses_the_given_network_id() {
    let fixtures = Fixtures::copy_of(FIRST_RELEASE);
    let record = &fixtures.json("store-list.json")["records"][0];
    let stream =
        ["origin", "destination", "class", "table"].map(|field| record[field].as_str().expect(field));
    let clear = format!("store clear node/transaction-replay {} --yes --network-id", stream.join(" "));
    // The store was written for network 7.
    assert!(stderr(&fixtures.run(&format!("{clear} 8"), exit::ERROR)).contains("has no record"));
    fixtures.run(&format!("{clear} 7"), exit::SUCCESS);
}

#[test]
fn the_old_benchmarks_report_their_json_fields() {
    let swarm = stdout_json(&groundhog(&["bench", "swarm", "evicts-oldest", "--seeds", "4", "--json"]));
    assert_eq!(swarm["flaws"][0]["law"], "registry/limit");
    assert!(swarm["all"]["convicted_without_swarm"].as_u64() > Some(0), "{swarm}");

    // The exit code depends on timing, so it is not checked.
    let retained = stdout_json(&groundhog(&[
        "bench",
        "retained",
        "--repeat=1",
        "--admissions=1024",
        "--many=200",
        "--json",
    ]));
    assert_eq!(retained["rows"][1]["retained"], 200);
    assert_eq!(retained["rows"][1]["admissions"], 1_024);
}

#[test]
#[ignore = "needs strace and python3"]
fn exec_without_crashes_passes_a_cache_in_memory() {
    let fixtures = Fixtures::copy_of(SIXTH_RELEASE);
    std::fs::write(fixtures.path("cache.py"), include_str!("../exec/cache.py")).unwrap();
    let exec = |options: &str| {
        format!("exec --set crashes.at_time=0 --set crashes.at_operation=0 {options} -- python3 -S cache.py")
    };
    assert!(!stdout(&fixtures.run(&exec("--seeds 5"), exit::SUCCESS)).contains("power-failure"));
    fixtures.run(&exec("--no-shrink --set disks.errors=2"), exit::FAILED);
}
