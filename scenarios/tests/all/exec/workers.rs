//! Faults follow the work of a service into its worker. `webhook_service.py` describes its arguments.

use super::Project;
use crate::common::{exit, single_spaced};

const SCENARIO: &str = "format = 1\nname = 'few'\nnodes = 2\ntime = { chaos_ms = 40, settle_ms = 100 }\n\
    links = { hubs = 1, spokes = 1, chords = 0 }\ncrashes = { at_operation = 3, down_us = 1000 }\n\
    load = { bursts = 2, after_quiesce_bursts = 1, messages = 4, every_us = 5000 }\n";

const SQLITE: &str = "acted.command = \"sqlite3 shop.db 'select event from charges'\"";
const REDIS: &str = "acted.command = 'redis-cli -p {port} lrange charges 0 -1'";
const SERVER: &str =
    "--server 'redis-server --bind 127.0.0.1 --port {port} --appendonly yes --appendfsync always'";

fn project(acted: &str) -> Project {
    let request_file = format!("request = 'POST /{{id}}'\nacknowledged = '2xx'\nretries_for = '5m'\n{acted}");
    Project::new()
        .with_file("few.toml", SCENARIO)
        .with_file("hook.toml", &request_file)
        .with_file("service.py", include_str!("../../../benchmarks/webhook_service.py"))
}

/// `design` has the arguments from STORE to TTL_S.
fn service(design: &str) -> String {
    format!("--http hook.toml -- python3 service.py {{listen}} {design} 202 200")
}

fn exec(options: &str, design: &str) -> String {
    format!("exec --scenario few.toml --jobs 1 {options} {}", service(design))
}

#[test]
#[ignore = "needs strace, python3 and sqlite3"]
fn a_crash_strikes_a_worker_however_slowly_it_polls() {
    let project = project(SQLITE);
    for (design, case, cause) in [
        ("sqlite atomic takes-first 20 9999", "not-lost.json", "leaves its queue before"),
        ("sqlite queues-once finishes-last 1 9999", "acted-once.json", "a job that runs again"),
    ] {
        let text = single_spaced(&project.assert_run(&exec("", design), exit::FAILED, cause));
        assert!(text.contains("1 action, 1 fault"), "{text}");
        let path = text.split(' ').find(|word| word.ends_with(case)).unwrap();
        project.assert_run(&format!("replay {path} {}", service(design)), exit::FAILED, cause);
    }
    let correct = "sqlite atomic finishes-last 20 9999";
    let untested = "not tested faults in the background work";
    let text = project.assert_run(&exec("--seeds 2 --check", correct), exit::SUCCESS, "PASSED");
    assert!(!single_spaced(&text).contains(untested), "{text}");
    let is_separate = |line: &str| line.starts_with("  process crash") || line.starts_with("  power failure");
    assert!(!text.lines().any(is_separate), "the crashes of work belong in the line `crash`: {text}");
    project.assert_run(&exec("--seed 1 --set crashes.at_operation=0", correct), exit::SUCCESS, untested);
}

#[test]
#[ignore = "needs strace, python3 and redis-server"]
fn a_worker_loses_a_reply() {
    let options = format!("--set crashes.at_operation=0 --set server.lost_replies=3 {SERVER}");
    let run = exec(&options, "redis atomic takes-first 20 9999") + " {port}";
    project(REDIS).assert_run(&run, exit::FAILED, "a lost reply is armed");
}

#[test]
#[ignore = "needs strace, python3 and redis-server"]
fn a_long_wait_for_a_worker_does_not_count_against_the_recovery_from_a_stall() {
    let options = format!("--seed 2 --set crashes.at_operation=0 --set server.stall_ms=1s {SERVER}");
    let run = exec(&options, "redis atomic finishes-last 1500 99999") + " {port}";
    project(REDIS).assert_run(&run, exit::SUCCESS, "reconnection");
}

#[test]
#[ignore = "needs strace, python3 and sqlite3"]
fn a_late_retry_waits_for_a_worker_and_outlasts_a_ttl_of_the_same_length() {
    let project = project(SQLITE);
    let run = |ttl_s: u32| {
        exec("--seed 0 --set crashes.at_operation=0", &format!("sqlite atomic finishes-last 5 {ttl_s}"))
    };
    project.assert_run(&run(290), exit::FAILED, "an id that expires");
    project.assert_run(&run(310), exit::SUCCESS, "PASSED");
    let inline = exec("--seed 0 --no-shrink --set crashes.at_operation=0", "sqlite atomic inline 0 300");
    project.assert_run(&inline, exit::FAILED, "an id that expires");
}

#[test]
#[ignore = "needs strace and python3"]
fn a_timeout_includes_connecting() {
    let stuck = "import socket, sys, time\nopen('charges', 'a')\n\
        server = socket.create_server(('127.0.0.1', int(sys.argv[1])), backlog=1)\ntime.sleep(9999)";
    let project = project("acted.command = 'cat charges'").with_file("service.py", stuck);
    let run = exec("--seed 0 --no-shrink --set crashes.at_operation=0", "");
    project.assert_run(&run, exit::FAILED, "requests of this run timed out");
}

#[test]
#[ignore = "needs strace, python3 and redis-server"]
fn a_spare_job_hides_no_loss_and_the_cause_follows_the_id_of_the_job() {
    let project = project("acted.command = 'redis-cli -p {port} smembers charges'")
        .with_file("service.py", include_str!("job_queue.py"));
    // Every message of the workload is duplicated.
    let run = format!(
        "exec --scenario few.toml --seed 0 --no-shrink --set crashes.at_operation=0 --set server.lost_replies=1 \
         --set load.after_quiesce_bursts=0 --set exec.overlaps=40 --set attacks.retries=0 --set server.redelivery_ms=1s \
         {SERVER} --http hook.toml -- python3 service.py {{listen}} {{port}}"
    );
    let text = single_spaced(&project.assert_run(&run, exit::FAILED, "outside a request: `\"LPOP\""));
    assert!(text.contains("exec/not-lost") && text.contains("` is lost"), "{text}");
}

#[test]
#[ignore = "needs strace, python3 and sqlite3"]
fn only_some_seeds_watch_a_worker_for_hours() {
    let project = project(SQLITE);
    for (seed, is_long) in [(1, true), (2, false)] {
        let run = exec(&format!("--seed {seed} -v"), "sqlite atomic finishes-last 1 9999");
        let text = single_spaced(&project.assert_run(&run, exit::SUCCESS, "PASSED"));
        assert_eq!(text.contains("simulated 7,"), is_long, "{text}");
    }
}

#[test]
#[ignore = "needs strace, python3 and redis-server"]
fn the_jumps_of_a_long_watch_do_not_time_out_a_blocking_call() {
    // Only the first job has an effect, so Groundhog waits two hours for the others.
    let service = include_str!("job_queue.py")
        .replace(
            "return redis.call",
            "if redis.call('INCR', 'runs') > 1 then return 0 end; return redis.call",
        )
        .replace(r#""LPOP", "jobs")) != "$-1""#, r#""BLPOP", "jobs", "405")) != "*-1""#)
        .replace("redis.sendall", "redis.settimeout(406); redis.sendall");
    let scenario =
        "format = 1\nname = 'calm'\nnodes = 2\nscript = [{ do = 'send', node = 0, to = 1, count = 2 }]";
    let project = project("acted.command = 'redis-cli -p {port} smembers charges'")
        .with_file("service.py", &service)
        .with_file("calm.toml", scenario);
    let run = format!(
        "exec --scenario calm.toml --seed 1 --no-shrink --out calm {SERVER} --http hook.toml -- python3 service.py {{listen}} {{port}}"
    );
    let text = single_spaced(&project.assert_run(&run, exit::FAILED, "exec/not-lost"));
    assert!(text.contains("simulated 7,"), "{text}");
    let trace = std::fs::read_to_string(project.path("calm/trace.json")).unwrap();
    assert!(trace.contains("BLPOP") && !trace.contains(r#""timeout""#));
}
