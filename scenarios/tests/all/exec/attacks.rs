//! `groundhog exec` finds protocol defects with its default attacks, and a pass lists what it did not test.
//!
//! Most tests run `window.py`, whose argument selects a defect. The others run `markers.sh`.

use super::Project;
use crate::common::{assert_exit, exit, groundhog, single_spaced, stdout, stdout_json};
use groundhog_sim::plan::Entry;
use groundhog_sim::units::NodeId;

/// The default attacks, without the crashes that an in-memory window cannot survive.
const IN_MEMORY: &str = "exec --no-trace --no-shrink --set crashes.at_time=0";

fn project() -> Project {
    let project = Project::new();
    std::fs::write(project.path("window.py"), include_str!("window.py")).unwrap();
    project
}

/// Runs a command that must pass, and returns the ids of the topics that it lists as not tested.
fn untested_topics(project: &Project, line: &str) -> Vec<String> {
    let summary = stdout_json(&project.run(&line.replacen(" -- ", " --json -- ", 1)));
    assert_eq!(summary["verdict"], "PASSED", "{summary}");
    let topics = summary["scenarios"][0]["not_tested"].as_array().unwrap();
    topics.iter().map(|topic| topic["id"].as_str().unwrap().to_owned()).collect()
}

/// Asserts that `window.py` fails in `mode` with the `expected` text, and returns the output.
#[track_caller]
fn assert_defect(project: &Project, mode: &str, seeds: &str, expected: &str) -> String {
    let text = project.assert_run(
        &format!("{IN_MEMORY} {seeds} -- python3 window.py {mode}"),
        exit::FAILED,
        expected,
    );
    // A failure mentions neither the Rust API nor untested topics, and its headline has no `#` notation.
    assert!(!text.contains("Program::") && !text.contains("not tested  "), "{text}");
    let headline = text.lines().rfind(|line| line.starts_with("FAILED")).unwrap();
    assert!(!headline.contains('#'), "{text}");
    text
}

#[test]
#[ignore = "needs python3"]
fn each_defect_is_found_and_described_in_the_terms_of_the_protocol() {
    let project = project();
    for (mode, seeds, expected) in [
        ("unsigned", "--seeds 1", "was of the original, which another copy had overtaken"),
        ("unsigned", "--seeds 1 --set load.altered_per_mille=0", "was of a replay with `unsigned` changed"),
        ("unscoped", "--seeds 2", "program/accepted"),
        ("trusts", "--seeds 1", "program/authentic"),
        ("renumbers", "--seeds 1", "acted on message m"),
        ("renumbers", "--seeds 1 --set load.replays=0", "the second acceptance was of a retry by the sender"),
        ("replies", "--seeds 1 --set attacks.retries=0", "program/acted-once"),
        ("truncates", "--seed 2", "program/accepted"),
        ("wraps", "--seed 2", "exec/number-once"),
        ("spends-altered", "--seed 2", "a refused copy must not block its original"),
        ("spent", "--seeds 1", r#"add "expected_refusals":["spent"] to the answer to open"#),
    ] {
        assert_defect(&project, mode, seeds, expected);
    }
    // The fixes pass the seeds that expose `wraps` and `spent`.
    for (mode, seeds, expected) in [
        ("withholds", "--seeds 3", "PASSED"),
        ("spent-declared", "--seeds 1", "whether a refused copy blocks its original"),
    ] {
        project.assert_run(
            &format!("{IN_MEMORY} {seeds} -- python3 window.py {mode}"),
            exit::SUCCESS,
            expected,
        );
    }
}

#[test]
#[ignore = "needs python3"]
fn only_what_never_reached_the_program_is_listed_as_not_tested() {
    let expected = [
        "durability",
        "crashes",
        "number-wrap",
        "overlaps",
        "later-replays",
        "disk-errors",
        "strict-disk",
        "longer-runs",
        "deeper-reordering",
        "other-receivers",
        "sweep",
        "corruption",
        "backups",
        "crash-after-skip",
        "cpu-time",
    ];
    assert_eq!(
        untested_topics(&project(), &format!("{IN_MEMORY} --seeds 6 -- python3 window.py correct")),
        expected
    );
}

#[test]
#[ignore = "needs python3"]
fn a_forgery_that_blocks_a_packet_is_named_and_cannot_be_excused_silently() {
    let project = project();
    let text = assert_defect(&project, "records-forgeries", "--seeds 2", "with a forgery that had");
    assert!(single_spaced(&text).contains("but after a forged packet"), "{text}");
    assert!(!text.contains("expected_refusals"), "{text}");
    project.assert_run(
        &format!("{IN_MEMORY} --seeds 2 -- python3 window.py excuses-forgeries"),
        exit::SUCCESS,
        "refusals after forgeries were excused",
    );
}

#[test]
#[ignore = "needs python3"]
fn the_distance_of_replays_is_reported_in_a_pass_and_in_a_failure() {
    let project = project();
    let text = project.assert_run(
        &format!("{IN_MEMORY} -v --seed 5 -- python3 window.py correct"),
        exit::SUCCESS,
        "newer messages (--set attacks.long_run_messages=3000)",
    );
    // Only the leading digits of the distances are checked: about 1,100 here, and at least 1,000 below.
    assert!(text.contains("replays after more than 1,1"), "{text}");
    let text = assert_defect(&project, "bounded", "--seed 5", "the second acceptance was of a replay");
    assert!(text.contains("program/acted-once") && text.contains("had accepted 1,"), "{text}");
}

#[test]
#[ignore = "needs python3"]
fn a_program_that_does_not_number_packets_is_not_reported_to_withhold_them() {
    let line = format!("{IN_MEMORY} --seed 2 -v -- python3 window.py receives");
    let text = project().assert_run(&line, exit::SUCCESS, "numbers-used-up");
    assert!(!text.contains("withheld") && !text.contains("right after skip_to"), "{text}");
}

#[test]
#[ignore = "needs python3"]
fn the_printed_settings_find_a_bug_at_the_wrap_of_numbers() {
    let project = Project::new().with_file("wraps.py", include_str!("wraps.py"));
    let exec = |options: &str, modes: &str| {
        format!("{IN_MEMORY} --seeds 1 --set load.bursts=2 {options} -- python3 wraps.py {modes}")
    };
    project.assert_run(&exec("", "forgets-late undeclared"), exit::SUCCESS, r#"declare "numbers_wrap":true"#);
    project.assert_run(&exec("", "without-bits"), exit::INCOMPLETE, "numbers_wrap needs number_bits");
    let unordered = "--json --set links.ordered_per_mille=0 --set links.jitter_us=50ms";
    let summary = stdout_json(&project.run(&exec(unordered, "")));
    let topics = summary["scenarios"][0]["not_tested"].as_array().unwrap();
    let remedy =
        |id: &str| topics.iter().find(|topic| topic["id"] == id).expect(id)["remedy"].as_str().unwrap();
    assert!(
        remedy("number-wrap").contains("links.jitter_us") && remedy("number-gaps").contains("numbers_wrap")
    );
    let reordering = remedy("deeper-reordering");
    let text = project.assert_run(&exec(reordering, "forgets-late"), exit::FAILED, "program/acted-once");
    assert!(single_spaced(&text).contains("crossed their wrap from 65535 to 0"), "{text}");
    assert!(!untested_topics(&project, &exec(reordering, "")).contains(&"number-wrap".to_owned()));
}

#[test]
#[ignore = "needs python3"]
fn a_program_whose_own_numbers_wrap_is_stopped_after_half_of_the_range() {
    let scenario = "format = 1\nname = 'one'\nnodes = 2\nload = { bursts = 0, after_quiesce_bursts = 0, replays = 0 }\n\
        crashes.power_per_mille = 0\n\
        script = [{ at_us = '10ms', do = 'send', node = 0, to = 1, count = 40, every_us = '5ms' }]";
    let project = Project::new()
        .with_file("one.toml", scenario)
        .with_file("own_counter.py", include_str!("own_counter.py"));
    for (modes, code, expected) in [
        ("1", exit::SUCCESS, "16 delivered"),
        ("3", exit::SUCCESS, "6 delivered"),
        ("1 goes-back", exit::FAILED, "exec/number-once"),
    ] {
        let line = format!("{IN_MEMORY} --scenario one.toml --seed 0 -- python3 own_counter.py {modes}");
        project.assert_run(&line, code, expected);
    }
}

#[test]
fn attacks_that_need_a_declaration_are_described_as_conditional() {
    let protection = groundhog_exec::protection();
    for (action, declaration) in [
        (serde_json::json!({ "do": "forge", "to": 1, "ahead": 0 }), "authenticates"),
        (serde_json::json!({ "do": "retry", "to": 1, "after_us": 5 }), "retries"),
    ] {
        let description = protection.describe_action(NodeId(0), &Entry::of(&action));
        let condition = format!("only if the program declares {declaration}: ");
        assert!(description.starts_with(&condition), "{description}");
    }
}

#[test]
#[ignore = "needs strace"]
fn a_pass_ends_with_what_it_did_not_test() {
    let project = Project::new();
    let output = project.run("exec --seeds 2 --set crashes.power_per_mille=0 -v -- sh markers.sh nosync");
    assert_exit(&output, exit::SUCCESS, "PASSED");
    let text = stdout(&output);
    let (_, untested) = text.split_once("\nnot tested   ").unwrap();
    assert!(untested.starts_with("durability, because no power failure was followed by a replay"), "{text}");
    for remedy in ["sweep exec-sweep", "--set disk=strict", r#"declare "retries":true"#] {
        assert_eq!(untested.lines().skip(1).filter(|line| line.contains(remedy)).count(), 1, "{text}");
    }
    // With the matching settings, those topics are no longer listed.
    let options = "--set disk=strict --set guarantee.scope=group --set exec.cpu_us=100";
    let topics = untested_topics(&project, &format!("exec --seeds 2 {options} -- sh markers.sh bind"));
    for tested in ["durability", "strict-disk", "other-receivers", "cpu-time"] {
        assert!(!topics.iter().any(|topic| topic == tested), "{topics:?}");
    }
}

#[test]
#[ignore = "needs strace"]
fn two_nodes_without_a_server_are_not_blamed_for_their_disks() {
    let line = "exec --seeds 1 --set guarantee.scope=group --no-shrink -- sh markers.sh sync";
    let text = Project::new().assert_run(line, exit::FAILED, "the nodes share no storage");
    assert!(!text.contains("lost power"), "{text}");
}

#[test]
#[ignore = "needs strace"]
fn a_sweep_and_the_html_report_also_list_what_was_not_tested() {
    let project = Project::new();
    let text = project.assert_run(
        "sweep exec-sweep --allow-sampling -- sh markers.sh bind",
        exit::SUCCESS,
        "PASSED",
    );
    let (_, untested) = text.split_once("\nnot tested   ").unwrap();
    assert!(untested.contains("--set disk=strict"), "{text}");
    assert!(!untested.contains("durability") && !untested.contains("every file operation"), "{text}");
    project.assert_run("exec --seed 0 --out report -- sh markers.sh bind", exit::SUCCESS, "PASSED");
    let html = std::fs::read_to_string(project.path("report/report.html")).unwrap();
    assert!(html.contains("Not tested") && html.contains("--set disk=strict"));
}

#[test]
#[ignore = "needs strace"]
fn a_slow_start_does_not_hide_a_missing_fsync() {
    let project = Project::new();
    // Ten flushes delay the program's first answer in every boot.
    let slow_start =
        format!("for _ in 1 2 3 4 5 6 7 8 9 10; do sync .; done\n{}", include_str!("markers.sh"));
    std::fs::write(project.path("slow.sh"), slow_start).unwrap();
    project.assert_run(
        "exec --seeds 2 --profile laptop-ssd --no-shrink -- sh slow.sh nosync",
        exit::FAILED,
        "program/acted-once",
    );
}

#[test]
#[ignore = "needs strace"]
fn the_cpu_time_of_a_request_limits_the_rate() {
    let project = Project::new();
    let size_command = |cpu_us: u32| {
        format!(
            "size steady-exec --vary traffic.rate_per_s=20..40 --require p90<=20ms --precision 50 --seeds 1 \
             --confirm-seeds 0 --set traffic.duration_ms=1000 --set exec.cpu_us={cpu_us} --json -- sh markers.sh nosync"
        )
    };
    let without_cpu_time = project.run(&size_command(0));
    assert_exit(&without_cpu_time, exit::SUCCESS, "CPU time counts as exec.cpu_us");
    assert_eq!(stdout_json(&without_cpu_time)["searches"][0]["status"], "all-pass");
    // 30 ms for each request exceeds the required 20 ms at any rate.
    assert_eq!(stdout_json(&project.run(&size_command(30_000)))["searches"][0]["status"], "none-pass");
}

#[test]
#[ignore = "needs strace, python3 and node"]
fn the_wrappers_in_the_manual_pass() {
    let project = Project::new();
    for (interpreter, name, source) in [
        ("python3", "wrapper.py", include_str!("../../../own/exec/wrappers/wrapper.py")),
        ("node", "wrapper.js", include_str!("../../../own/exec/wrappers/wrapper.js")),
    ] {
        std::fs::write(project.path(name), source).unwrap();
        project.assert_run(
            &format!("exec --seeds 1 --set disk=strict -- {interpreter} {name}"),
            exit::SUCCESS,
            "PASSED",
        );
    }
}

#[test]
fn the_manual_shows_the_wrapper_as_it_is_shipped() {
    let manual = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/exec.md")).unwrap();
    assert!(manual.contains(include_str!("../../../own/exec/wrappers/wrapper.py")));
}

#[test]
fn explain_covers_exec_without_a_command() {
    assert_exit(&groundhog(&["explain", "program/acted-once"]), exit::SUCCESS, "at most once");
    assert_exit(&groundhog(&["explain", "refused-new"]), exit::SUCCESS, "never acted on");
    assert_exit(&groundhog(&["explain", "exec.cpu_us"]), exit::SUCCESS, "CPU time");
    assert_exit(&groundhog(&["explain", "guarantee.new_packets"]), exit::SUCCESS, "always-challenge");
}
