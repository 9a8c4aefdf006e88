//! Replicas that share a small server of our own, for the behaviour that real servers do not show.

use super::Project;

const RUN: &str = "exec --seed 0 --no-shrink";

pub(super) fn project() -> Project {
    Project::new()
        .with("id_server.py", include_str!("id_server.py"))
        .with("id_client.py", include_str!("id_client.py"))
}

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
        ("--server redis-server --no-trace -- sh {port}", "cannot be used with"),
        ("--image missing -- sh", "--image: cannot read missing"),
        ("--image . -- sh", "link is neither an ordinary file nor a directory"),
        ("--user no-such-user -- sh", "there is no user called"),
    ] {
        project.expect(&format!("exec {options}"), 2, cause);
    }
}

#[test]
#[ignore = "needs strace and python3"]
fn a_server_that_does_not_work_is_incomplete_and_leaves_no_process() {
    let project = project();
    let client = "-- python3 id_client.py {port}";
    project.expect(&format!("{RUN} --server ./missing {client}"), 3, "`./missing` is not an executable");
    project.expect(&format!("{RUN} --server false {client}"), 3, "the server exited before it listened");
    project.expect(
        &format!("{RUN} --answer-timeout 300ms --server 'sleep 600' {client}"),
        3,
        "nothing listened on {port}",
    );
    let hung = with_server("hangs", "");
    project.expect(&format!("{RUN} --answer-timeout 8s {hung}"), 3, "the server never replied to its call");
}

#[test]
#[ignore = "needs strace and python3"]
fn clients_may_connect_for_each_call_and_may_retry() {
    let project = project();
    for (server, client) in [("greets", "greeted per-call"), ("", "retries")] {
        let text = project.expect(&format!("{RUN} --check {}", with_server(server, client)), 0, "PASSED");
        let (_, untested) = text.split_once("not tested").unwrap();
        for tried in ["two replicas", "an outage", "lost replies"] {
            assert!(!untested.contains(tried), "{text}");
        }
    }
}

#[test]
#[ignore = "needs strace and python3"]
fn a_server_that_uses_random_bytes_repeats_unless_the_library_is_off() {
    let project = project();
    let server = with_server("random", "");
    project.expect(&format!("{RUN} --check {server}"), 0, "PASSED");
    project.expect(&format!("{RUN} --check --real-clock {server}"), 4, "not deterministic");
}

#[test]
#[ignore = "needs strace and python3"]
fn a_refusal_is_excused_only_in_the_request_that_met_the_fault() {
    project().expect(&format!("{RUN} {}", with_server("", "never-reconnects")), 1, "program/accepted");
}

#[test]
#[ignore = "needs strace and python3"]
fn a_reply_before_the_fsync_is_not_durable() {
    let line = format!(
        "exec --seed 2 --no-shrink --set crashes.at_operation=8 {}",
        with_server("replies-early", "")
    );
    project().expect(&line, 1, "its directory was not fsynced before the answer");
}

#[test]
#[ignore = "needs strace and python3"]
fn a_plan_needs_its_server_but_does_not_name_it() {
    let project = project();
    let plan = project.expect(&format!("plan exec-server {}", with_server("", "")), 0, r#""server": 3"#);
    assert!(!plan.contains("id_server"), "{plan}");
    let project = project.with("plan.json", &plan);
    project.expect("replay plan.json -- python3 id_client.py {port}", 2, "add --server COMMAND");
    let project = project.with("plan.json", &plan.replace(r#""server": 3"#, r#""server": 0"#));
    project.expect(&format!("replay plan.json {}", with_server("", "")), 2, "must have no links");
}
