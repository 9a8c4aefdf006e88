//! `groundhog exec --http`, and requests that overlap within one process. `service.js` lists its modes.

use super::Project;
use crate::common::{exit, single_spaced};

const SCENARIO: &str = "format = 1\nname = 'few'\nnodes = 2\nexec.overlaps = 2\n\
    load = { bursts = 1, after_quiesce_bursts = 1, messages = 2, replays = 2 }\n";

const RUN: &str = "exec --scenario few.toml --seed 0";
const BY_LOG: &str = r#"request = "POST /webhook"
headers = { Webhook-Id = "{id}" }
body = '{"event": "{id}"}'
acted = { log = "charged {id}" }
"#;
const SERVICE: &str = "--http webhook.toml -- node service.js {listen}";

fn project(request_file: &str) -> Project {
    Project::new()
        .with_file("few.toml", SCENARIO)
        .with_file("webhook.toml", request_file)
        .with_file("service.js", include_str!("service.js"))
}

#[test]
#[ignore = "needs strace and node"]
fn a_race_within_one_process_is_found_and_seeds_repeat() {
    let project = project(BY_LOG);
    for program in [SERVICE, "-- node service.js stdin"] {
        project.assert_run(&format!("{RUN} --check {program}"), exit::SUCCESS, "PASSED");
        let text = project.assert_run(&format!("{RUN} {program} races"), exit::FAILED, "look for a race");
        assert!(text.contains("2 actions, 0 faults"), "{text}");
        let replay = format!("replay out/few-0/acted-once.json {program} races");
        project.assert_run(&replay, exit::FAILED, "program/acted-once");
    }
    project.assert_run("replay out/few-0/acted-once.json", exit::ERROR, "-- COMMAND");
}

#[test]
#[ignore = "needs strace and node"]
fn a_contended_lock_in_the_runtime_takes_no_simulated_time() {
    // Its threads meet at a lock in about every second run.
    let project = project(BY_LOG);
    for _ in 0..5 {
        project.assert_run(&format!("{RUN} --check {SERVICE}"), exit::SUCCESS, "PASSED");
    }
}

#[test]
#[ignore = "needs strace and node"]
fn only_the_log_tells_a_cached_answer_from_an_act() {
    let run = format!("{RUN} --no-shrink {SERVICE} caches");
    let verbose = format!("{RUN} -v --no-shrink {SERVICE} caches");
    project(BY_LOG).assert_run(&verbose, exit::SUCCESS, "(not supported with --http)");
    project(&BY_LOG.replace("{id}", "{uuid}")).assert_run(&run, exit::SUCCESS, "PASSED");
    let by_status = BY_LOG.replace(r#"log = "charged {id}""#, "status = [200]");
    project(&by_status).assert_run(&run, exit::FAILED, "cannot tell an act from a cached answer");
}

#[test]
#[ignore = "needs strace and node"]
fn a_signature_and_an_unsigned_field_enable_their_attacks() {
    let run = format!("{RUN} -v --no-shrink {SERVICE}");
    let text =
        project(BY_LOG).assert_run(&run, exit::SUCCESS, "loss of acknowledged events (add `acknowledged`");
    assert!(
        ["add `signature`", "put {unsigned}"].iter().all(|remedy| text.matches(remedy).count() == 1),
        "{text}"
    );

    let signed = BY_LOG.replace("Webhook-Id", "Signature = '{signature}', Hop = '{unsigned}', Webhook-Id")
        + "signature = { hmac = 'sha256', key = 'k', of = '{id}', encoding = 'hex' }";
    let text = project(&signed).assert_run(&format!("{run} verifies"), exit::SUCCESS, "PASSED");
    assert!(!text.contains("forged packets") && !text.contains("altered replays"), "{text}");
    project(&signed).assert_run(&run, exit::FAILED, "program/authentic");

    let unsigned_id = BY_LOG.replace(r#"Id = "{id}""#, r#"Id = "{id}.{unsigned}""#);
    let text =
        project(&unsigned_id).assert_run(&format!("{RUN} {SERVICE}"), exit::FAILED, "program/acted-once");
    // Once in the diagram, and once in the cause.
    assert_eq!(single_spaced(&text).matches("with the header Webhook-Id changed").count(), 2, "{text}");
}

#[test]
fn the_port_of_a_service_needs_the_request_file() {
    Project::new().assert_run("exec --no-trace -- true {listen}", exit::INCOMPLETE, "only with --http");
}

#[test]
#[ignore = "needs strace and node"]
fn a_service_that_cannot_be_judged_gets_no_verdict() {
    let project = project(&BY_LOG.replace("charged", "billed"));
    let text = project.assert_run(&format!("{RUN} {SERVICE}"), exit::INCOMPLETE, "NOTHING CHECKED");
    assert!(text.contains("status-200 thanks") && text.contains("charged"), "{text}");
    assert!(text.matches("NOTHING CHECKED").count() == 1 && !text.contains("FAILED"), "{text}");
    let project = project.with_file("webhook.toml", BY_LOG);
    for (command, cause) in [
        (format!("{SERVICE} garbage"), "hello"),
        (
            format!("--no-trace --set crashes.power_per_mille=0 {SERVICE} floods"),
            "too many lines that match acted.log",
        ),
        (format!("--answer-timeout 5s {SERVICE} hangs"), "did not answer `POST /webhook"),
        (
            "--answer-timeout 300ms --http webhook.toml -- sh -c 'read _' {listen}".to_owned(),
            "did not accept",
        ),
    ] {
        project.assert_run(&format!("{RUN} {command}"), exit::INCOMPLETE, cause);
    }
}

#[test]
fn a_malformed_request_file_is_rejected_with_its_line() {
    for (valid, invalid, line) in [
        ("POST /webhook", "/webhook", 1),
        (r#""{id}" }"#, r#""{id}\r\nHost: other" }"#, 2),
        ("body", "bdy", 3),
        ("charged {id}", "charged", 4),
    ] {
        let project = project(&BY_LOG.replace(valid, invalid));
        project.assert_run(&format!("{RUN} {SERVICE}"), exit::ERROR, &format!("line {line}"));
    }
}

#[test]
#[ignore = "needs strace, redis-server, Debian's gunicorn, python3-flask and python3-redis, and the NODE_PATH packages"]
fn the_examples_fail_only_in_their_faulty_modes() {
    let project = project(include_str!("../../../own/exec/webhook.toml"))
        .with_file("flask_webhook.py", include_str!("../../../own/exec/flask_webhook.py"))
        .with_file("express_webhook.js", include_str!("../../../own/exec/express_webhook.js"));
    let run = format!(
        "{RUN} --no-shrink --set server.races=2 --http webhook.toml --server 'redis-server --port {{port}}' --"
    );
    let flask =
        "REDIS_URL=redis://127.0.0.1:{port} /usr/bin/gunicorn -b 127.0.0.1:{listen} flask_webhook:app";
    let express = "node express_webhook.js {listen} {port}";
    for (correct, racing) in [
        (format!("env {flask}"), format!("env GET_THEN_SET=1 {flask}")),
        (express.to_owned(), format!("{express} --get-then-set")),
    ] {
        project.assert_run(&format!("{run} {correct}"), exit::SUCCESS, "PASSED");
        project.assert_run(&format!("{run} {racing}"), exit::FAILED, "look for a race");
    }
    let run = run.replace("server.races=2", "server.lost_replies=6").replace("--no-shrink", "");
    project.assert_run(
        &format!("{run} env CLAIM_FIRST=1 {flask}"),
        exit::FAILED,
        "1 NX` -> `OK` is lost; status-500",
    );
}

#[test]
#[ignore = "needs strace, redis-server, Debian's gunicorn, python3-flask and python3-redis"]
fn the_flask_example_repeats_although_gunicorn_sleeps_for_random_times() {
    let project = project(include_str!("../../../own/exec/webhook.toml"))
        .with_file("flask_webhook.py", include_str!("../../../own/exec/flask_webhook.py"));
    let server = "redis-server --port {port} --appendonly yes --appendfsync always";
    let flask =
        "env REDIS_URL=redis://127.0.0.1:{port} /usr/bin/gunicorn -b 127.0.0.1:{listen} flask_webhook:app";
    let line = format!("exec --seed 0 --check --http webhook.toml --server '{server}' -- {flask}");
    project.assert_run(&line, exit::SUCCESS, "a second process produced identical results");
}
