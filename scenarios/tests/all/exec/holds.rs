//! A request that is held or slow outlives its lock. `locks.py` describes its arguments.

use super::Project;
use crate::common::{exit, single_spaced};

const SCENARIO: &str = "format = 1\nname = 'one'\nnodes = 2\ntime = { chaos_ms = 40, settle_ms = 100 }\n\
    load = { bursts = 1, after_quiesce_bursts = 0, messages = 1, replays = 1 }\nserver.races = 1\n";

const REQUEST: &str =
    "request = 'POST /{id}'\nacknowledged = 200\nacted.command = 'redis-cli -p {port} lrange charges 0 -1'\n";

const EXPIRED: &str = "so look for a lock that expires";

fn project(timeout: &str) -> Project {
    Project::new()
        .with_file("one.toml", SCENARIO)
        .with_file("hook.toml", &format!("{REQUEST}timeout = '{timeout}'"))
        .with_file("locks.py", include_str!("locks.py"))
}

fn exec(options: &str, lock_s: u32, work_s: u32) -> String {
    format!(
        "exec --scenario one.toml --seed 1 {options} --http hook.toml --server 'redis-server --bind 127.0.0.1 --port {{port}}' \
         -- python3 locks.py {{listen}} {{port}} {lock_s} {work_s}"
    )
}

#[test]
#[ignore = "needs strace, python3 and redis-server"]
fn a_hold_ends_within_the_timeout_unless_a_key_raises_it() {
    let project = project("4s");
    let text = single_spaced(&project.assert_run(&exec("", 2, 0), exit::FAILED, EXPIRED));
    assert!(text.contains("at its 2nd call") && text.contains("held request"), "{text}");
    project.assert_run(&exec("--check -v", 4, 0), exit::SUCCESS, "waits more than 3.4 s for a reply");
    project.assert_run(&exec("--no-shrink --set server.delay_us=8s", 4, 0), exit::FAILED, EXPIRED);
}

#[test]
#[ignore = "needs strace, python3 and redis-server"]
fn a_held_replica_can_renew_its_lock_or_give_up() {
    for defence in ["renews", "times-out"] {
        project("4s").assert_run(
            &format!("{} {defence}", exec("-v", 2, 0)),
            exit::SUCCESS,
            "waits more than 3.4 s",
        );
    }
}

#[test]
#[ignore = "needs strace, python3 and redis-server"]
fn a_slow_request_that_outlives_its_lock_is_no_race() {
    // A duplicate of the request gets 409, so the sender retries while the first is in progress.
    let options =
        "--no-shrink --set server.races=0 --set exec.overlaps=1 --set links.duplicate_per_mille=1000";
    let text = single_spaced(&project("30s").assert_run(&exec(options, 1, 3), exit::FAILED, EXPIRED));
    assert!(text.contains("in one of its requests") && !text.contains("a race"), "{text}");
}

#[test]
#[ignore = "needs strace, python3 and redis-server"]
fn a_request_finishes_between_two_calls_of_its_waiting_copy() {
    let project = project("30s").with_file("waits.py", include_str!("waits.py"));
    let line = |options: &str, mode: &str| {
        format!(
            "exec --scenario one.toml {options} --http hook.toml --server 'redis-server --bind 127.0.0.1 --port {{port}}' \
             -- python3 waits.py {{listen}} {{port}} {mode}"
        )
    };
    let untested = "between two calls of its waiting copy";
    project.assert_run(&line("--seed 2", "trusts"), exit::FAILED, "finishes right after the 2nd call");
    let text = project.assert_run(&line("--seed 2 -v --check", "checks"), exit::SUCCESS, "PASSED");
    assert!(!single_spaced(&text).contains(untested), "{text}");
    project.assert_run(&line("--seed 0 -v", "checks"), exit::SUCCESS, untested);
}
