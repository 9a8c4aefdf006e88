//! The effects of an HTTP service, and senders that retry. `charges.py` lists its modes.

use super::Project;
use crate::common::{assert_exit, exit, single_spaced};
use serde_json::{Value, json};

const SCENARIO: &str = "format = 1\nname = 'few'\nnodes = 2\ntime = { chaos_ms = 40, settle_ms = 100 }\n\
    links = { hubs = 1, spokes = 1, chords = 0 }\nattacks.final_replays = 4\n\
    load = { bursts = 1, after_quiesce_bursts = 1, messages = 3, every_us = 5000 }\n";

const CRASHES: &str = "--set crashes.at_operation=2 --set crashes.down_us=1000";

const BY_LOG: &str = "acted = { log = 'charged {id}' }";
const BY_FILE: &str = "acted = { command = 'cat charges' }\nacknowledged = [200]";

fn project(request_file: &str) -> Project {
    let request = if request_file.starts_with("request") { "" } else { "request = 'POST /unsigned/{id}'\n" };
    Project::new()
        .with_file("few.toml", SCENARIO)
        .with_file("hook.toml", &format!("{request}{request_file}"))
        .with_file("charges.py", include_str!("charges.py"))
}

fn service(mode: &str) -> String {
    format!("--http hook.toml -- python3 charges.py {{listen}} {mode}")
}

fn exec(options: &str, mode: &str) -> String {
    format!("exec --scenario few.toml --jobs 1 {options} {}", service(mode))
}

#[test]
#[ignore = "needs strace and python3"]
fn a_fault_between_two_commits_is_shrunk_to_the_story_of_one_message() {
    // A file of the user's with the same name must not be read instead of the node's.
    let project = project(BY_FILE).with_file("charges", "");
    project.assert_run(&exec(&format!("{CRASHES} --seeds 2 --check"), ""), exit::SUCCESS, "PASSED");
    let run = exec("--seeds 2 --set crashes.at_time=6 --set crashes.down_us=20000", "");
    let text = project.assert_run(&run, exit::SUCCESS, "12 sent");
    assert!(!text.contains("not delivered") && !text.contains("never sent"), "{text}");
    // A finished request is enough, so the order of its commits is not blamed.
    let run = exec("--set crashes.at_time=2 --set crashes.down_us=1000", "forgets");
    project.assert_run(&run, exit::FAILED, "restarted and it then accepted the");
    for (mode, case, finding) in [
        ("claims-first", "not-lost.json", "was acknowledged with status-200, and had no effect"),
        ("orphans", "acknowledged.json", "still got status-409"),
        ("charges-first", "acted-once.json", "has 2 committed effects"),
    ] {
        let text = single_spaced(&project.assert_run(&exec(CRASHES, mode), exit::FAILED, finding));
        assert!(text.contains("1 action, 1 fault") && text.contains("retry to node"), "{text}");
        let path = text.split(' ').find(|word| word.ends_with(case)).unwrap();
        project.assert_run(&format!("replay {path} {}", service(mode)), exit::FAILED, finding);
    }
}

#[test]
#[ignore = "needs strace and python3"]
fn a_script_strikes_a_service_between_its_commits() {
    // Each commit is a write and a flush, so the second operation makes the claim durable.
    let scenario = "format = 1\nname = 'script'\nnodes = 2\nscript = [\n\
        { do = 'send', at_us = '10ms', node = 0, to = 1, count = 2, every_us = '500ms' },\n\
        { do = 'power-failure', at_us = '5ms', node = 1, phase = 'after', count = 2 },\n\
        { do = 'replay', at_us = '1s', node = 0, to = 1, number = 9 },\n]";
    let project = project(BY_FILE).with_file("script.toml", scenario);
    let run = |mode| format!("run script.toml --no-shrink {}", service(mode));
    let text = project.assert_run(&run(""), exit::INCOMPLETE, "script.2: replay never struck");
    assert!(text.contains("2 sent, 2 delivered") && !text.contains("script.1"), "{text}");
    project.assert_run(&run("claims-first"), exit::FAILED, "claimed before its effect is committed");
}

#[test]
#[ignore = "needs strace and python3"]
fn an_overtaken_retry_gets_only_the_advice_that_a_run_without_newer_messages_supports() {
    const CLAIMED: &str = "claimed before its effect is committed";
    const HIGHEST: &str = "below the highest for a duplicate";
    // The crash interrupts the first message, and the second arrives before its retry.
    let scenario = "format = 1\nname = 'script'\nnodes = 2\nscript = [\n\
        { do = 'send', at_us = '10ms', node = 0, to = 1, count = 2, every_us = '5ms' },\n\
        { do = 'power-failure', at_us = '5ms', node = 1, MOMENT, down_us = '1ms' },\n]";
    for (mode, moment, advice, other_advice) in [
        ("keeps-highest", "phase = 'before', count = 1", HIGHEST, CLAIMED),
        ("claims-first", "phase = 'after', count = 2", CLAIMED, HIGHEST),
    ] {
        let project = project(BY_FILE).with_file("script.toml", &scenario.replace("MOMENT", moment));
        let run = format!("run script.toml --no-shrink {}", service(mode));
        let text = single_spaced(&project.assert_run(&run, exit::FAILED, advice));
        assert!(
            text.contains("the newer message 0-2 overtakes it") && !text.contains(other_advice),
            "{text}"
        );
    }
}

#[test]
#[ignore = "needs strace and python3"]
fn an_effect_counts_whenever_it_appears() {
    for acted in [BY_LOG, BY_FILE, "acted = { command = 'cat charges' }"] {
        project(acted).assert_run(&exec("--seed 0", "later"), exit::SUCCESS, "PASSED");
    }
    // Without retries, only the final replays can cause a second effect.
    let run = exec("--seed 0 --no-shrink --set attacks.retries=0", "later-unchecked");
    project(BY_FILE).assert_run(&run, exit::FAILED, "committed effects");
    project(BY_LOG).assert_run(&exec(CRASHES, "recharges"), exit::FAILED, "FAILED program/acted-once");
    project(BY_LOG).assert_run(&exec(CRASHES, ""), exit::FAILED, "use `acted = { command");
}

#[test]
#[ignore = "needs strace and python3"]
fn a_late_effect_is_not_lost() {
    let project = project(BY_FILE);
    // A guarantee must not displace the time limits from the plan.
    let options = "--seed 0 --no-shrink --set guarantee.new_packets=may-refuse --set attacks.retries=0";
    project.assert_run(&exec(options, "late"), exit::SUCCESS, "took effect after server.recovery_ms");
    let limited = |limit| exec(&format!("{options} --set server.recovery_ms={limit}"), "late");
    project.assert_run(&limited("60s"), exit::FAILED, "FAILED exec/in-time");
    let text = project.assert_run(&limited("1h"), exit::SUCCESS, "PASSED");
    assert!(!text.contains("late effects"), "{text}");
}

#[test]
#[ignore = "needs strace and python3"]
fn a_sender_that_gives_up_has_its_effects_counted() {
    let project = project(BY_FILE);
    // The run must outlast the ten minutes after which a backlog counts as stuck.
    let run = exec("--seed 0 --no-shrink --set attacks.retries=4 --set server.recovery_ms=1h", "refuses");
    project.assert_run(&run, exit::FAILED, "had its effect, but status-409 is not in `acknowledged`");
    let text = project.assert_run(&exec("--seed 0 --no-shrink", "broken"), exit::FAILED, "| no such table");
    assert!(text.contains("exec/acknowledged") && !text.contains("never matched"), "{text}");
    assert!(text.contains("no request was accepted") && !text.contains("recovery_ms"), "{text}");
    let run = exec("--seed 0 --no-shrink", "silent");
    project.assert_run(&run, exit::FAILED, "a duplicate must be acknowledged again");
}

#[test]
#[ignore = "needs strace and python3"]
fn an_effect_is_attacked_whatever_its_status() {
    let run = exec("--seed 0 --no-shrink", "odd-status");
    project("acted.command = 'cat charges'").assert_run(&run, exit::FAILED, "committed effects");
}

#[test]
#[ignore = "needs strace and python3"]
fn a_process_that_exits_is_the_cause_of_a_loss() {
    let run = exec("--seed 0 --no-shrink", "loses-worker");
    let text = project(BY_FILE).assert_run(&run, exit::FAILED, "the process `cat` exited");
    assert!(text.contains("| last words"), "{text}");
}

#[test]
#[ignore = "needs strace and python3"]
fn every_output_says_that_acted_never_matched() {
    let project = project("acted.command = 'true'\nacknowledged = [200]");
    for seeds in ["--seed 0", "--seeds 2"] {
        project.assert_run(&exec(&format!("{seeds} --out all"), ""), exit::INCOMPLETE, "never matched");
        for file in ["summary.json", "junit.xml"] {
            let text = std::fs::read_to_string(project.path("all").join(file)).unwrap();
            assert!(text.contains("NOTHING CHECKED") && !text.contains("FAILED"), "{text}");
        }
    }
}

#[test]
#[ignore = "needs strace and python3"]
fn a_redelivery_that_is_refused_is_lost() {
    let project = project("").with_file("redelivers.py", include_str!("redelivers.py"));
    let run = "exec --scenario few.toml --seed 0 --no-shrink -- python3 redelivers.py";
    project.assert_run(&format!("{run} keeps-id"), exit::FAILED, "never acted on and is lost");
    project.assert_run(run, exit::SUCCESS, "PASSED");
}

#[test]
#[ignore = "needs strace and python3"]
fn a_replay_does_not_hide_a_loss() {
    // The crash drops the queue, and the final replays would charge its messages.
    let run = exec("--set crashes.at_time=2 --set crashes.down_us=1000 --no-shrink", "later");
    project(BY_FILE).assert_run(&run, exit::FAILED, "FAILED exec/not-lost");
}

#[test]
#[ignore = "needs strace and python3"]
fn a_command_may_ask_the_service_and_must_succeed() {
    let ask = r#"python3 -c "from urllib.request import *; print(build_opener(ProxyHandler({})).open('http://127.0.0.1:{listen}').read().decode())""#;
    let run = exec("--seed 0", "");
    project(&format!("acted.command = '''{ask}'''")).assert_run(&run, exit::SUCCESS, "PASSED");
    for (command, code, cause) in [
        ("cat absent", exit::INCOMPLETE, "cat: absent"),
        ("sh -c \"xargs < charges\"", exit::INCOMPLETE, "one has several ids"),
        ("echo nothing here", exit::INCOMPLETE, "output: nothing here"),
        ("absent-command", exit::ERROR, "is not an executable file"),
        ("cat {port}", exit::ERROR, "{port} leads to no --server"),
    ] {
        project(&format!("acted.command = '{command}'")).assert_run(&run, code, cause);
    }
}

#[test]
#[ignore = "needs strace and python3"]
fn a_forgery_must_have_no_effect_and_block_nothing() {
    let signature = "signature = { hmac = 'sha256', key = 'key', of = '{id}', encoding = 'hex' }";
    let project = project(&format!("request = 'POST /{{signature}}/{{id}}'\n{signature}\n{BY_FILE}"));
    let options = "--set attacks.forgeries=6 --no-shrink";
    let text = project.assert_run(&exec(&format!("-v {options} --seed 0"), ""), exit::SUCCESS, "PASSED");
    let (summary, not_tested) = text.split_once("not tested").expect("a list");
    assert!(summary.contains("forgery") && !not_tested.contains("forge"), "{text}");
    project.assert_run(&exec(options, "trusts"), exit::FAILED, "FAILED program/authentic");
    project.assert_run(&exec(options, "trusts-early"), exit::FAILED, "FAILED exec/not-lost");
}

#[test]
#[ignore = "needs strace and python3"]
fn crashes_and_replays_wait_for_a_slow_service() {
    let project = project(BY_LOG);
    project.assert_run(
        &exec("--set crashes.at_time=2", "slow"),
        exit::FAILED,
        "wrote nothing before its answer",
    );
    let run = exec("--set exec.overlaps=2 --no-shrink", "slow-unchecked");
    project.assert_run(&run, exit::FAILED, "no race or fault is needed");
}

#[test]
#[ignore = "needs strace and python3"]
fn senders_share_one_counter_if_only_the_number_identifies_a_message() {
    let project = project("request = 'POST /unsigned/0-{number}'\nacted = { status = [200] }");
    let run = exec(
        "--seed 0 --set nodes=3 --set links.spokes=2 --set load.bursts=6 --set attacks.final_replays=0",
        "refuses",
    );
    project.assert_run(&run, exit::SUCCESS, "PASSED");
}

const WITH_SERVER: &str =
    "--http hook.toml --server 'python3 -S id_server.py {port}' -- python3 answers_first.py {listen} {port}";

fn project_with_server() -> Project {
    project(&format!("{BY_LOG}\nacknowledged = [200]"))
        .with_file("id_server.py", include_str!("id_server.py"))
        .with_file("answers_first.py", include_str!("answers_first.py"))
}

#[test]
#[ignore = "needs strace and python3"]
fn a_retry_at_another_replica_does_not_end_a_stall() {
    let run = format!("exec --scenario few.toml -v --seed 0 --set server.stall_ms=3m {WITH_SERVER} waits");
    project_with_server().assert_run(&run, exit::SUCCESS, "still waiting when the stall reached its limit");
}

#[test]
#[ignore = "needs strace and python3"]
fn a_call_after_the_response_notices_that_its_connection_breaks() {
    let project = project_with_server();
    let generated = project.run(&format!("plan few.toml --set links.jitter_us=0 {WITH_SERVER}"));
    let mut plan: Value = serde_json::from_slice(&generated.stdout).unwrap();
    // The news of the outage arrives after the only request.
    let arrival_us = 20_000 + plan["links"][0]["latency_us"].as_u64().unwrap();
    plan["actions"] = json!([{"id": 0, "at_us": 20_000, "node": 0, "do": "send", "to": 1, "count": 1, "every_us": 0, "bytes": 1}]);
    plan["faults"] = json!([{"id": 0, "at": {"time_us": arrival_us - 1}, "kind": "outage", "node": 1, "until_us": 30_000}]);
    let project = project.with_file("plan.json", &plan.to_string());
    project.assert_run(&format!("run plan.json --no-shrink {WITH_SERVER}"), exit::SUCCESS, "PASSED");
}

#[test]
#[ignore = "needs strace and python3"]
fn a_server_that_does_not_recover_has_its_own_log_shown() {
    let server = "import os, sys\nif os.listdir():\n    sys.exit('cannot ' + 'recover')\n".to_owned()
        + include_str!("id_server.py");
    let scenario = "format = 1\nname = 'script'\nnodes = 2\nscript = [\n\
        { do = 'send', at_us = '10ms', node = 0, to = 1, count = 2, every_us = '500ms' },\n\
        { do = 'power-failure', at_us = '100ms', node = 2 },\n]";
    let project = project_with_server()
        .with_file(
            "hook.toml",
            &format!("request = 'POST /{{id}}'\n{BY_LOG}\nacknowledged = 200\ntimeout = '200ms'"),
        )
        .with_file("id_server.py", &server)
        .with_file("script.toml", scenario);
    let run = format!("run script.toml --no-shrink --set server.recovery_ms=200ms {WITH_SERVER} waits");
    project.assert_run(&run, exit::FAILED, "| cannot recover");
}

#[test]
#[ignore = "needs strace and python3"]
fn the_watchdog_names_the_phase_and_the_remedy() {
    let project = project(BY_FILE).with_file("charges.py", "while True: pass");
    let output = project.command(&exec("--watchdog 3s", "")).output().unwrap();
    let text = single_spaced(&assert_exit(&output, exit::INCOMPLETE, ""));
    assert!(text.contains("t=0.000000 s of simulated time it was starting a node"), "{text}");
    assert!(text.contains("raise --watchdog"), "{text}");
}
