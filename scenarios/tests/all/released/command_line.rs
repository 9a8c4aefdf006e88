//! Commands that the files of a release need, or that its manual showed.

use super::{FIRST_RELEASE, Fixtures, SIXTH_RELEASE};
use crate::common::{exit, stderr, stdout, stdout_json};

#[test]
fn sweep_applies_the_image_limit() {
    let sweep = "sweep plans/group-commit.json --depth 0 --no-shrink --jobs 1 --out swept --until 0.0005";
    // With one disk image per crash point, the sweep is only a sample.
    let limited =
        Fixtures::copy_of(FIRST_RELEASE).run(&format!("{sweep} --most-images 1 --json"), exit::INCOMPLETE);
    assert_eq!(stdout_json(&limited)["complete"], false);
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
#[ignore = "needs strace and python3"]
fn the_seeds_of_exec_without_crashes_pass_a_cache_in_memory() {
    let fixtures = Fixtures::copy_of(SIXTH_RELEASE);
    std::fs::write(fixtures.path("cache.py"), include_str!("../exec/cache.py")).unwrap();
    let exec = |options: &str| {
        format!("exec --set crashes.at_time=0 --set crashes.at_operation=0 {options} -- python3 -S cache.py")
    };
    assert!(!stdout(&fixtures.run(&exec("--seeds 5 --no-survey"), exit::SUCCESS)).contains("power-failure"));
    fixtures.run(&exec("--no-shrink --no-survey --set disks.errors=2"), exit::FAILED);
    // The survey still restarts the program, and the default guarantee allows no replay after that.
    let surveyed = stdout(&fixtures.run(&exec("--seeds 1 --survey-budget 50"), exit::FAILED));
    assert!(surveyed.contains("--set guarantee.restarts=forget"), "{surveyed}");
}
