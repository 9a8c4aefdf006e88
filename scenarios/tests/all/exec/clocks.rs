//! Programs that read the system's clocks see those of their node.

use super::Project;
use std::process::Command;

const SCENARIO: &str = "format = 1\nname = 'ttl'\nnodes = 2\nguarantee.horizon_ms = 300_000\ncrashes.power_per_mille = 0\n\
    load = { bursts = 2, messages = 2, replays = 6 }\nclocks = { steps = 2, step_ms = -1_000 }\n";

const RUN: &str = "exec --scenario ttl.toml --seed 0 --no-shrink";

/// One packet, which a program that accepts everything passes.
const ONE_PACKET: &str = "exec --scenario one.toml --seed 0";

fn project() -> Project {
    let one = "format = 1\nname = 'one'\nnodes = 2\nexec.recent_replays = 0\ncrashes.power_per_mille = 0\n\
        load = { bursts = 0, after_quiesce_bursts = 1, messages = 1, replays = 0 }\n";
    Project::new()
        .with("ttl.toml", SCENARIO)
        .with("one.toml", one)
        .with("expiring.py", include_str!("expiring.py"))
        .with("deadlines.c", include_str!("deadlines.c"))
}

fn compile(project: &Project, arguments: &[&str]) {
    assert!(Command::new("cc").args(arguments).current_dir(project.path("")).status().unwrap().success());
}

#[test]
#[ignore = "needs strace and python3"]
fn a_ttl_on_either_clock_must_cover_the_horizon() {
    let project = project();
    for clock in ["time", "monotonic"] {
        project.expect(&format!("{RUN} -- python3 expiring.py {clock} 60"), 1, "within the horizon of 300 s");
        project.expect(&format!("{RUN} -- python3 expiring.py {clock} 310"), 0, "only a timed wait");
    }
    project.expect(
        &format!("{RUN} -- python3 expiring.py time 310 clears"),
        1,
        "within the horizon of 300 s",
    );
    project.expect(
        &format!("{RUN} --no-trace -- python3 expiring.py time 60"),
        1,
        "within the horizon of 300 s",
    );
    project.expect(&format!("{RUN} --check -- python3 expiring.py monotonic 310 sleeps"), 0, "deterministic");
    project.expect(
        &format!("{RUN} --real-clock -- python3 expiring.py time 200 sleeps"),
        0,
        "(remove --real-clock",
    );
}

#[test]
#[ignore = "needs strace and node"]
fn an_event_loop_sees_the_simulated_clock_and_its_timers_still_fire() {
    let script = r#"const seen = new Map();
        require("node:readline").createInterface({ input: process.stdin }).on("line", (line) => setTimeout(() => {
          const request = JSON.parse(line);
          if (request.do === "open") return console.log('{"ready":true}');
          const isNew = !(Date.now() < seen.get(request.id));
          if (isNew) seen.set(request.id, Date.now() + 1000 * process.argv[2]);
          console.log(JSON.stringify({ verdict: isNew ? "accept" : "refuse" }));
        }, 2));"#;
    let project = project().with("ttl.js", script);
    project.expect(&format!("{RUN} -- node ttl.js 60"), 1, "within the horizon of 300 s");
    project.expect(&format!("{RUN} -- node ttl.js 310"), 0, "PASSED");
}

#[test]
#[ignore = "needs strace and a static C library"]
fn deadlines_are_translated_and_a_static_executable_is_reported() {
    let project = project();
    compile(&project, &["deadlines.c", "-pthread", "-o", "dynamic"]);
    compile(&project, &["deadlines.c", "-pthread", "-static", "-o", "static"]);
    let text = project.expect(&format!("{ONE_PACKET} -- ./dynamic"), 0, "PASSED");
    assert!(!text.contains("simulated clocks"), "{text}");
    for options in ["", "--no-trace"] {
        project.expect(&format!("{ONE_PACKET} {options} -- ./static"), 0, "ignores the simulated clocks");
    }
}
