//! `groundhog exec --server` with a small test server, for the behaviour that real servers do not show.
//!
//! Each replica runs `id_client.py`, which asks the shared `id_server.py` whether a packet's id is new. The
//! headers of those files list their modes.

use super::Project;
use crate::common::exit;

const RUN: &str = "exec --seed 0 --no-shrink";

/// Runs a scenario whose only fault is a stall. The seed selects its manner.
pub(super) const STALL: &str = "exec --scenario stall.toml";
pub(super) const OUTAGE: &str = "--seed 1";
const SILENCE: &str = "--seed 0";

const STALL_SCENARIO: &str = "format = 1\nname = 'stall'\nnodes = 2\nexec.recent_replays = 0\n\
    server.stall_ms = 180_000\nload = { bursts = 1, after_quiesce_bursts = 0, messages = 1, replays = 0 }\n";

/// A project that contains the test server and its client.
pub(super) fn project() -> Project {
    Project::new()
        .with_file("stall.toml", STALL_SCENARIO)
        .with_file("id_server.py", include_str!("id_server.py"))
        .with_file("id_client.py", include_str!("id_client.py"))
}

/// Runs the server or the client without any variation.
const NO_MODE: &str = "";

/// The end of a command line that runs the server and its clients in these modes.
fn with_server(server_mode: &str, client_modes: &str) -> String {
    format!(
        "--server 'python3 -S id_server.py {{port}} {server_mode}' -- python3 id_client.py {{port}} {client_modes}"
    )
}

#[test]
fn wrong_options_are_rejected() {
    let project = Project::new();
    std::os::unix::fs::symlink("/", project.path("link")).unwrap();
    for (options, cause) in [
        ("--server redis-server -- sh", "must contain {port}"),
        ("--server '' -- sh {port}", "the command is empty"),
        (r#"--server 'redis "a' -- sh {port}"#, "ends inside quotes"),
        ("--server a --server b -- sh {port}", "reaches b at 127.0.0.1:{port2}"),
        ("--server a -- sh {port} {port2}", "{port2} leads to no server"),
        ("--server a --server 'env {port2}' -- sh {port} {port2}", "its own port is {port}, not {port2}"),
        ("--server redis-server --no-trace -- sh {port}", "cannot be used with"),
        ("--image missing -- sh", "--image: cannot read missing"),
        ("--image . -- sh", "link is neither an ordinary file nor a directory"),
        ("--user no-such-user -- sh", "there is no user called"),
    ] {
        project.assert_run(&format!("exec {options}"), exit::ERROR, cause);
    }
}

#[test]
#[ignore = "needs strace and python3"]
fn a_server_that_does_not_work_is_incomplete_and_leaves_no_process() {
    let project = project();
    let client = "-- python3 id_client.py {port}";
    project.assert_run(
        &format!("{RUN} --server ./missing {client}"),
        exit::INCOMPLETE,
        "`./missing` is not an executable",
    );
    project.assert_run(
        &format!("{RUN} --server false {client}"),
        exit::INCOMPLETE,
        "the server exited before it listened",
    );
    project.assert_run(
        &format!("{RUN} --answer-timeout 300ms --server 'sleep infinity' {client}"),
        exit::INCOMPLETE,
        "nothing listened on {port}",
    );
    let hung = with_server("hangs", NO_MODE);
    project.assert_run(
        &format!("{RUN} --answer-timeout 8s {hung}"),
        exit::INCOMPLETE,
        "the server never replied to its call",
    );
}

#[test]
#[ignore = "needs strace and python3"]
fn a_race_is_not_blamed_if_any_replay_succeeds() {
    let project = project();
    // The two requests overlap in seed 1.
    let no_race = "no race or fault is needed";
    let unshrunk = format!("exec --seed 1 --no-shrink {}", with_server(NO_MODE, "own-keys"));
    let text = project.assert_run(&unshrunk, exit::FAILED, no_race);
    assert!(!text.contains("look for a race"), "{text}");

    let shrunk = format!("exec --seed 1 {}", with_server(NO_MODE, "ignores-reply"));
    let text = project.assert_run(&shrunk, exit::FAILED, no_race);
    assert!(text.contains("2 actions, 0 faults"), "{text}");
    assert!(!text.contains("mkdir"), "no crash follows the server's writes: {text}");
}

#[test]
#[ignore = "needs strace and python3"]
fn clients_may_connect_for_each_call_and_may_retry() {
    let project = project();
    for (server, client) in [("greets", "greeted per-call"), (NO_MODE, "retries")] {
        let text = project.assert_run(
            &format!("{RUN} -v --check {}", with_server(server, client)),
            exit::SUCCESS,
            "PASSED",
        );
        let (_, untested) = text.split_once("not tested").unwrap();
        for tried in ["two replicas", "an outage", "lost replies"] {
            assert!(!untested.contains(tried), "{text}");
        }
    }
}

#[test]
#[ignore = "needs strace and python3"]
fn a_server_that_uses_random_bytes_is_deterministic_unless_the_preloaded_library_is_off() {
    let project = project();
    let server = with_server("random", NO_MODE);
    project.assert_run(&format!("{RUN} --check {server}"), exit::SUCCESS, "PASSED");
    // `--real-clock` removes the library that simulates the clocks and also seeds the random bytes.
    project.assert_run(
        &format!("{RUN} --check --real-clock {server}"),
        exit::NOT_DETERMINISTIC,
        "not deterministic",
    );
}

#[test]
#[ignore = "needs strace and python3"]
fn a_stall_lasts_until_the_last_error_handler_has_run() {
    let project = project();
    for (seed, client) in [(OUTAGE, "retries gives-up"), (SILENCE, "times-out")] {
        let line = format!("{STALL} {seed} {}", with_server(NO_MODE, client));
        let text =
            project.assert_run(&line, exit::FAILED, "although its connection to the server had failed");
        assert!(text.contains("1 action, 0 faults"), "{text}");
    }
    // The timeout of another connection does not show that the request would give up.
    for (seed, client) in [(OUTAGE, "retries"), (SILENCE, "checks-health")] {
        let endless = format!("{STALL} -v {seed} {}", with_server(NO_MODE, client));
        project.assert_run(&endless, exit::SUCCESS, "still waiting when the stall reached its limit");
    }
}

#[test]
#[ignore = "needs strace and python3"]
fn recovery_is_judged_by_time_whatever_was_declared() {
    let project = project();
    let backs_off = with_server(NO_MODE, "backs-off");
    project.assert_run(&format!("{STALL} {OUTAGE} {backs_off}"), exit::SUCCESS, "reconnection up to 1.");
    let stuck = with_server(NO_MODE, "never-reconnects declares");
    project.assert_run(
        &format!("{STALL} {OUTAGE} --no-shrink {stuck}"),
        exit::FAILED,
        "still refused new messages as unspecified 60 s after all faults had ended",
    );
}

#[test]
#[ignore = "needs strace and python3"]
fn a_reply_before_the_fsync_is_not_durable() {
    let line = format!(
        "exec --seed 8 --no-shrink --set crashes.at_operation=8 {}",
        with_server("replies-early", NO_MODE)
    );
    project().assert_run(&line, exit::FAILED, "its directory was not fsynced before the answer");
}

#[test]
#[ignore = "needs strace and python3"]
fn a_plan_needs_its_server_but_does_not_name_it() {
    let project = project();
    // The plan holds only the server's node id, and not its command.
    let plan = project.assert_run(
        &format!("plan exec-server {}", with_server(NO_MODE, NO_MODE)),
        exit::SUCCESS,
        r#""server": 3"#,
    );
    assert!(!plan.contains("id_server"), "{plan}");
    let project = project.with_file("plan.json", &plan);
    project.assert_run(
        "replay plan.json -- python3 id_client.py {port}",
        exit::ERROR,
        "add --server COMMAND",
    );
    // Node 0 has links to other nodes, so it cannot be the server.
    let project = project.with_file("plan.json", &plan.replace(r#""server": 3"#, r#""server": 0"#));
    project.assert_run(
        &format!("replay plan.json {}", with_server(NO_MODE, NO_MODE)),
        exit::ERROR,
        "must have no links",
    );
}

/// The end of a command line whose clients use only the second of two servers, which has this command.
fn with_second_server(command: &str, client_modes: &str) -> String {
    format!(
        "--server 'python3 -S id_server.py {{port}} hangs' --server '{command}' -- python3 id_client.py {{port2}} \
         {{port}} {client_modes}"
    )
}

#[test]
#[ignore = "needs strace and python3"]
fn two_servers_have_their_own_ports_faults_and_names() {
    let project = project();
    let second = "python3 -S id_server.py {port}";
    let servers = with_second_server(second, "retries gives-up");
    // Seed 1 stalls the first server, and seed 3 the second.
    project.assert_run(
        &format!("{STALL} --seed 1 --check -v {servers}"),
        exit::SUCCESS,
        "a crash of one server alone",
    );
    let text = project.assert_run(
        &format!("{STALL} --seed 3 {servers}"),
        exit::FAILED,
        "its connection to id_server.py #2 had failed",
    );
    assert!(text.contains(&format!("hangs' --server '{second}'")), "{text}");
    project.assert_run(
        &format!("replay out/stall-3/acted-once.json {}", with_server(NO_MODE, NO_MODE)),
        exit::ERROR,
        "it needs a 2nd --server",
    );
    project.assert_run(
        &format!("{STALL} --seed 0 {}", with_second_server("false", NO_MODE)),
        exit::INCOMPLETE,
        "false exited while the servers were starting (exit status: 1)",
    );
}

#[test]
#[ignore = "needs strace and python3"]
fn a_timeout_excuses_a_refusal_only_if_a_fault_delayed_the_call() {
    let project = project();
    let impatient = with_server(NO_MODE, "impatient");
    let run =
        |settings| format!("{STALL} --seed 0 --no-shrink --set server.stall_ms=0 {settings} {impatient}");
    let text = project.assert_run(&run("--set server.latency_us=20000"), exit::FAILED, "after 5 ms");
    assert!(text.contains("its timeout is shorter than a call"), "{text}");
    project.assert_run(
        &run("--set server.slow_calls=1 --set server.delay_us=20000"),
        exit::SUCCESS,
        "PASSED",
    );
}
