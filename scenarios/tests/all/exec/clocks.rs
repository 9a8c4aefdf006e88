//! Under `groundhog exec`, a program that reads the system's clocks sees the simulated clocks of its node.
//!
//! `expiring.py CLOCK TTL_SECONDS` forgets an id after its TTL. The scenario replays packets within a
//! guaranteed horizon of 300 s, so a TTL of 60 s must fail and one of 310 s must pass.

use super::Project;
use crate::common::exit;
use std::process::{Command, Stdio};

/// Replays within a horizon of 300 s, while clocks step back by a second.
const TTL_SCENARIO: &str = "format = 1\nname = 'ttl'\nnodes = 2\nguarantee.horizon_ms = 300_000\ncrashes.power_per_mille = 0\n\
    load = { bursts = 2, messages = 2, replays = 6 }\nclocks = { steps = 2, step_ms = -1_000 }\n";

const RUN: &str = "exec --scenario ttl.toml --seed 0 --no-shrink";

/// Runs a scenario with one packet and no replay, which even a program that accepts everything passes.
pub(super) const ONE_PACKET: &str = "exec --scenario one.toml --seed 0";

pub(super) fn project() -> Project {
    let one_packet_scenario = "format = 1\nname = 'one'\nnodes = 2\nexec.recent_replays = 0\ncrashes.power_per_mille = 0\n\
        load = { bursts = 0, after_quiesce_bursts = 1, messages = 1, replays = 0 }\n";
    Project::new()
        .with_file("ttl.toml", TTL_SCENARIO)
        .with_file("one.toml", one_packet_scenario)
        .with_file("expiring.py", include_str!("expiring.py"))
        .with_file("deadlines.c", include_str!("deadlines.c"))
}

fn compile(project: &Project, arguments: &[&str]) {
    assert!(Command::new("cc").args(arguments).current_dir(project.path("")).status().unwrap().success());
}

#[test]
#[ignore = "needs strace and python3"]
fn a_ttl_on_either_clock_must_cover_the_horizon() {
    let project = project();
    for clock in ["time", "monotonic"] {
        project.assert_run(
            &format!("{RUN} -- python3 expiring.py {clock} 60"),
            exit::FAILED,
            "within the horizon of 300 s",
        );
        project.assert_run(
            &format!("{RUN} -v -- python3 expiring.py {clock} 310"),
            exit::SUCCESS,
            "expiry that uses file timestamps",
        );
    }
    // Clearing the whole cache once per TTL also forgets recent ids.
    project.assert_run(
        &format!("{RUN} -- python3 expiring.py time 310 clears"),
        exit::FAILED,
        "within the horizon of 300 s",
    );
    // The clocks are simulated without strace too, and a program that sleeps stays deterministic.
    project.assert_run(
        &format!("{RUN} --no-trace -- python3 expiring.py time 60"),
        exit::FAILED,
        "within the horizon of 300 s",
    );
    project.assert_run(
        &format!("{RUN} --check -- python3 expiring.py monotonic 310 sleeps"),
        exit::SUCCESS,
        "deterministic",
    );
    // With the real clock nothing expires during the run, so a short TTL passes with a warning.
    project.assert_run(
        &format!("{RUN} --real-clock -- python3 expiring.py time 200 sleeps"),
        exit::SUCCESS,
        "(remove --real-clock",
    );
}

/// Both bugs accept only replays that are much younger than the horizon.
#[test]
#[ignore = "needs strace and python3"]
fn a_long_horizon_does_not_hide_the_bugs_of_a_short_one() {
    let project = project();
    let run = "exec --scenario ttl.toml --seed 0 --set clocks.steps=0";
    // The entry expires before the stamp of a sender whose clock is ahead.
    project.assert_run(
        &format!("{run} -- python3 expiring.py time 60 fresh"),
        exit::FAILED,
        "the minimal case has this fault: the wall clock of node",
    );
    // Without any skew, only clearing the cache lets a fresh replay through.
    let exact_clocks =
        format!("{run} --no-shrink --set exec.clock_tolerance_ms=0 -- python3 expiring.py time 60 fresh");
    project.assert_run(&exact_clocks, exit::SUCCESS, "PASSED");
    project.assert_run(&format!("{exact_clocks} clears"), exit::FAILED, "program/acted-once");
}

#[test]
#[ignore = "needs strace and node"]
fn an_event_loop_sees_the_simulated_clock_and_its_timers_still_fire() {
    // A cache like `expiring.py` that answers from a 2 ms timer. Its argument is the TTL in seconds.
    let script = r#"const seen = new Map();
        require("node:readline").createInterface({ input: process.stdin }).on("line", (line) => setTimeout(() => {
          const request = JSON.parse(line);
          if (request.do === "open") return console.log('{"ready":true}');
          const isNew = !(Date.now() < seen.get(request.id));
          if (isNew) seen.set(request.id, Date.now() + 1000 * process.argv[2]);
          console.log(JSON.stringify({ verdict: isNew ? "accept" : "refuse" }));
        }, 2));"#;
    let project = project().with_file("ttl.js", script);
    project.assert_run(&format!("{RUN} -- node ttl.js 60"), exit::FAILED, "within the horizon of 300 s");
    project.assert_run(&format!("{RUN} -- node ttl.js 310"), exit::SUCCESS, "PASSED");
}

#[test]
#[ignore = "needs strace and python3"]
fn a_background_thread_runs_without_a_request() {
    let line = format!("{RUN} -- python3 expiring.py time 310 evicts");
    project().assert_run(&line, exit::FAILED, "within the horizon of 300 s");
}

#[test]
#[ignore = "needs strace"]
fn a_certificate_error_names_the_start_date_and_ends_the_run_early() {
    let script = r#"read -r open; echo '{"ready":true}'
        while read -r packet; do
          echo "certificate is not yet valid on $(date -u +%F)" >&2; echo '{"verdict":"refuse"}'
        done"#;
    let project = project().with_file("tls.sh", script);
    let line = format!("{ONE_PACKET} --no-shrink --set exec.start_date=2030-05-06 --set load.messages=5000");
    let text =
        project.assert_run(&format!("{line} -- sh tls.sh"), exit::FAILED, "not yet valid on 2030-05-06");
    assert!(text.contains("exec.start_date"), "{text}");
    let summary = project.assert_run(&format!("{line} --json -- sh tls.sh"), exit::FAILED, "");
    assert!(summary.contains("\"unspecified\": 1\n"), "{summary}");
}

#[test]
#[ignore = "needs strace and python3"]
fn real_work_takes_no_simulated_time() {
    let line = format!("{ONE_PACKET} -- python3 expiring.py time 310 evicts works");
    project().assert_run(&line, exit::SUCCESS, "PASSED");
}

#[test]
#[ignore = "needs strace and python3"]
fn a_wait_in_real_time_is_reported() {
    let line = format!("{ONE_PACKET} -v -- python3 expiring.py time 310 blocks");
    project().assert_run(&line, exit::SUCCESS, "waited for something in real time");
}

#[test]
#[ignore = "needs strace"]
fn waits_and_timers_give_the_same_results_as_on_linux() {
    let project = project().with_file("simulated.txt", "");
    compile(&project, &["deadlines.c", "-pthread", "-o", "dynamic"]);
    let mut native = Command::new(project.path("dynamic"));
    assert!(native.arg(project.path("native.txt")).stdin(Stdio::null()).status().unwrap().success());
    let line = format!("{ONE_PACKET} -v --allow simulated.txt -- ./dynamic simulated.txt");
    let text = project.assert_run(&line, exit::SUCCESS, "PASSED");
    assert!(!text.contains("simulated clocks") && !text.contains("something in real time"), "{text}");
    let read = |name| std::fs::read_to_string(project.path(name)).unwrap();
    let native = read("native.txt");
    let simulated = read("simulated.txt");
    for (index, (simulated, native)) in simulated.lines().zip(native.lines()).enumerate() {
        assert!(
            simulated == native && !native.contains("WRONG"),
            "line {}: {simulated}\nLinux: {native}",
            index + 1
        );
    }
    assert_eq!(simulated.len(), native.len());
}

#[test]
#[ignore = "needs strace and a static C library"]
fn a_static_executable_is_reported() {
    let project = project();
    compile(&project, &["deadlines.c", "-pthread", "-static", "-o", "static"]);
    // The clock library cannot be preloaded into a static executable.
    for options in ["", "--no-trace"] {
        project.assert_run(
            &format!("{ONE_PACKET} {options} -- ./static"),
            exit::SUCCESS,
            "ignores the simulated clocks",
        );
    }
}
