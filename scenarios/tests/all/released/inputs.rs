//! Plans, scenarios and regression cases.

use super::{Fixtures, SECOND_RELEASE, assert_keeps};
use crate::common::{json, out};
use groundhog_sim::plan::Plan;

#[test]
fn plans_of_every_protection_keep_their_values_and_pass() {
    let fixtures = Fixtures::of(SECOND_RELEASE);
    for file in fixtures.files("plans").into_iter().chain(["run/plan.json".to_owned()]) {
        let plan = Plan::from_json(&fixtures.text(&file)).expect("the plan loads");
        assert_keeps(&plan.to_json().parse().expect("JSON"), &fixtures.json(&file), &file);
        fixtures.run(&format!("run {file} --no-shrink"), 0);
    }
}

#[test]
fn scenarios_of_every_protection_generate_plans() {
    let fixtures = Fixtures::of(SECOND_RELEASE);
    let protection = |file| json(&fixtures.run(&format!("plan {file}"), 0))["protection"].clone();
    let protections: Vec<_> = fixtures.files("scenarios").into_iter().map(protection).collect();
    assert_eq!(protections, ["guard", "registry", "receipts", "streams"]);
}

#[test]
fn a_regression_case_and_a_minimal_case_still_show_their_bugs() {
    let fixtures = Fixtures::of(SECOND_RELEASE);
    fixtures.run("corpus run released-case --corpus corpus", 0);
    let replay = out(&fixtures.run("replay failed-shard/registry-full-5/handled-once.json", 1));
    assert!(replay.contains("registry/handled-once"), "{replay}");
}
