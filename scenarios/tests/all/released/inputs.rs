//! Input files of earlier releases still work: plans, scenarios, sizing questions, machine profiles,
//! regression and minimal cases, `exec` programs and request files.

use super::{
    EIGHTH_RELEASE, ELEVENTH_RELEASE, FIFTEENTH_RELEASE, FIFTH_RELEASE, FOURTEENTH_RELEASE, Fixtures,
    LATER_RELEASES, NINTH_RELEASE, RELEASES_WITH_CASES, SECOND_RELEASE, SEVENTH_RELEASE, SIXTH_RELEASE,
    TENTH_RELEASE, THIRD_RELEASE, THIRTEENTH_RELEASE, assert_keeps,
};
use crate::common::{exit, groundhog_in, stderr, stdout, stdout_json};
use groundhog_sim::plan::Plan;

#[test]
fn plans_of_every_protection_keep_their_values_and_pass() {
    let releases = LATER_RELEASES.into_iter().chain([
        FIFTH_RELEASE,
        SIXTH_RELEASE,
        SEVENTH_RELEASE,
        EIGHTH_RELEASE,
        NINTH_RELEASE,
        TENTH_RELEASE,
        ELEVENTH_RELEASE,
        THIRTEENTH_RELEASE,
        FOURTEENTH_RELEASE,
        FIFTEENTH_RELEASE,
    ]);
    for fixtures in releases.map(Fixtures::copy_of) {
        let mut files = fixtures.files("plans");
        if fixtures.path("run").exists() {
            files.push("run/plan.json".to_owned());
        }
        for file in files {
            let plan = Plan::from_json(&fixtures.text(&file)).expect("the plan loads");
            assert_keeps(&plan.to_json().parse().expect("JSON"), &fixtures.json(&file), &file);
            fixtures.run(&format!("run {file} --no-shrink"), exit::SUCCESS);
        }
    }
}

#[test]
fn scenarios_of_every_protection_generate_plans() {
    let fixtures = Fixtures::copy_of(SECOND_RELEASE);
    let protection =
        |file| stdout_json(&fixtures.run(&format!("plan {file}"), exit::SUCCESS))["protection"].clone();
    let protections: Vec<_> = fixtures.files("scenarios").into_iter().map(protection).collect();
    assert_eq!(protections, ["guard", "registry", "receipts", "streams"]);
}

#[test]
fn a_scenario_and_a_question_with_the_keys_of_the_journal_generate_plans() {
    let fixtures = Fixtures::copy_of(FIFTH_RELEASE);
    for file in ["scenarios/store-reopens.toml", "questions/guard-stores.toml"] {
        assert_eq!(stdout_json(&fixtures.run(&format!("plan {file}"), exit::SUCCESS))["protection"], "guard");
    }
}

#[test]
fn a_regression_case_and_a_minimal_case_still_show_their_bugs() {
    let fixtures = Fixtures::copy_of(SECOND_RELEASE);
    fixtures.run("corpus run released-case --corpus corpus", exit::SUCCESS);
    let replay = stdout(&fixtures.run("replay failed-shard/registry-full-5/handled-once.json", exit::FAILED));
    assert!(replay.contains("registry/handled-once"), "{replay}");
}

#[test]
fn minimal_cases_of_every_protection_still_show_their_bugs() {
    for fixtures in RELEASES_WITH_CASES
        .into_iter()
        .chain([SIXTH_RELEASE, SEVENTH_RELEASE, EIGHTH_RELEASE, NINTH_RELEASE])
        .map(Fixtures::copy_of)
    {
        for file in fixtures.files("cases") {
            let result = stdout_json(&fixtures.run(&format!("run {file} --no-shrink --json"), exit::FAILED));
            // `shows` is the invariant that a minimal case violates.
            let mut invariant = fixtures.json(&file)["shows"].to_string();
            if file == "cases/leftovers-block-the-open.json" {
                // What its power failure keeps depends on the numbers of the disk operations, which the watermark has
                // shifted. `store/restart` finds the same failed open without that luck.
                invariant = "would fail to open its store".to_owned();
            }
            assert!(result["invariants_broken"].to_string().contains(&invariant), "{file}: {result}");
        }
    }
}

#[test]
fn minimal_cases_of_a_full_disk_still_show_their_bugs() {
    let fixtures = Fixtures::copy_of(TENTH_RELEASE);
    for file in fixtures.files("cases") {
        fixtures.run(&format!("replay {file}"), exit::FAILED);
    }
}

#[test]
fn minimal_cases_of_replaced_rules_still_run() {
    let fixtures = Fixtures::copy_of(SEVENTH_RELEASE);
    for file in fixtures.files("replaced-bugs") {
        let output = groundhog_in(&fixtures.path("."), &["run", &file, "--no-shrink"]);
        assert!(matches!(output.status.code(), Some(exit::SUCCESS | exit::FAILED)), "{}", stdout(&output));
    }
}

#[test]
fn a_case_that_shows_its_bug_through_another_invariant_passes_with_a_note() {
    let fixtures = Fixtures::copy_of(SEVENTH_RELEASE);
    let output = fixtures.run("corpus run unmarked-record-trusted --corpus replaced-bugs", exit::SUCCESS);
    assert!(stderr(&output).contains("now shows its bug"), "{}", stderr(&output));
}

#[test]
fn a_profile_sets_the_machines_of_a_plan() {
    let fixtures = Fixtures::copy_of(THIRD_RELEASE);
    let plan =
        stdout_json(&fixtures.run("plan scenarios/registry-full.toml --profile profile.toml", exit::SUCCESS));
    // These are the latencies in the released profile.
    assert_eq!(plan["profile"]["disk_latency"]["flush_ns"], 278_000);
    assert_eq!(plan["groundhog_disk_model"]["flush"]["p99_ns"], 1_063_000);
}

#[test]
fn a_plan_that_fitted_its_disk_still_does() {
    let fixtures = Fixtures::copy_of(SIXTH_RELEASE);
    fixtures.run("run plans/small-disk.json --require undelivered==0", exit::SUCCESS);
}

#[test]
fn a_scenario_keeps_its_send_buffer_and_its_requirements() {
    let fixtures = Fixtures::copy_of(THIRTEENTH_RELEASE);
    fixtures.run("run scenarios/send-buffer.toml", exit::SUCCESS);
    fixtures.run("run scenarios/send-buffer.toml --set links.send_buffer_bytes=200000", exit::METRIC_MISSED);
    fixtures.run("run plans/send-buffer.json --require max{class=control}<55ms", exit::SUCCESS);
}

#[test]
fn a_sizing_question_is_answered() {
    let fixtures = Fixtures::copy_of(THIRD_RELEASE);
    let answer = stdout(
        &fixtures.run("size questions/lease-length.toml --set traffic.duration_ms=1s --csv", exit::SUCCESS),
    );
    assert!(answer.contains("leases.skipped") && answer.lines().count() > 12, "{answer}");
    assert_eq!(
        stdout_json(&fixtures.run("plan questions/registry-entries.toml", exit::SUCCESS))["protection"],
        "registry"
    );
}

#[test]
#[ignore = "needs strace and python3"]
fn a_client_of_exec_protocol_1_passes_and_its_minimal_case_still_fails() {
    let client = "--answer-timeout 2m -- python3 -S exec/client.py";
    for fixtures in RELEASES_WITH_CASES.map(Fixtures::copy_of) {
        fixtures.run(&format!("exec --scenario scenarios/exec.toml --seeds 2 {client} fsync"), exit::SUCCESS);
        let replay =
            stdout(&fixtures.run(&format!("replay exec/acted-once.json {client} no-fsync"), exit::FAILED));
        assert!(replay.contains("program/acted-once"), "{replay}");
    }
}

#[test]
#[ignore = "needs strace and python3"]
fn request_files_pass_and_minimal_cases_of_http_services_still_fail() {
    let service = "--answer-timeout 2m -- python3 -S exec/service.py {listen}";
    for (release, case, request, invariant) in [
        (FIFTH_RELEASE, "http-acted-once", "every-key", "program/acted-once"),
        (SIXTH_RELEASE, "http-not-lost", "command", "exec/not-lost"),
    ] {
        let fixtures = Fixtures::copy_of(release);
        for file in fixtures.files("requests") {
            let exec = format!("exec --scenario scenarios/http.toml --seed 0 --http {file} {service} fsync");
            fixtures.run(&exec, exit::SUCCESS);
        }
        let replay = format!("replay exec/{case}.json --http requests/{request}.toml {service}");
        let failure = stdout(&fixtures.run(&format!("{replay} no-fsync"), exit::FAILED));
        assert!(failure.contains(invariant), "{failure}");
    }
}

#[test]
#[ignore = "needs strace and python3"]
fn a_request_file_with_retries_passes() {
    let options = "--scenario scenarios/http.toml --seed 0 --http requests/retries.toml --answer-timeout 2m";
    let exec = format!("exec {options} -- python3 -S exec/service.py {{listen}} fsync");
    for release in [SEVENTH_RELEASE, EIGHTH_RELEASE] {
        Fixtures::copy_of(release).run(&exec, exit::SUCCESS);
    }
}

#[test]
#[ignore = "needs python3"]
fn a_minimal_case_still_loses_its_reply() {
    let replay = "replay exec/lost-reply.json --no-trace --answer-timeout 2m -- python3 -S exec/acks.py";
    let fixtures = Fixtures::copy_of(FOURTEENTH_RELEASE);
    let failure = stdout(&fixtures.run(&format!("{replay} renumbers declares"), exit::FAILED));
    assert!(failure.contains("a reply was lost"), "{failure}");
}

#[test]
fn a_scenario_with_flows_passes_and_cases_still_show_their_bugs() {
    let fixtures = Fixtures::copy_of(FIFTEENTH_RELEASE);
    fixtures.run("run scenarios/flows.toml", exit::SUCCESS);
    for case in fixtures.files("cases") {
        let shows =
            fixtures.json(&case)["shows"].as_str().expect("a minimal case names its invariant").to_owned();
        assert!(stdout(&fixtures.run(&format!("replay {case}"), exit::FAILED)).contains(&shows), "{case}");
    }
}
