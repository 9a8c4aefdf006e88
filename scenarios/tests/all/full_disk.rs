//! A node whose disk is full serves again once the records on it have expired, and a run says what filled the disk.

use crate::common::{groundhog_in, reports_violation, stdout};

const OPEN_NEEDS_SPACE: &str = "--bug open-needs-space";

/// Runs a scenario with these keys and script entries, and returns its output.
fn run(keys: &str, script: &[String], options: &str) -> String {
    let folder = tempfile::tempdir().unwrap();
    let script = script.join(",\n");
    let scenario = format!("format = 1\nname = 'case'\ncrypto = 'keyed-hash'\n{keys}\nscript = [{script}]");
    std::fs::write(folder.path().join("case.toml"), scenario).unwrap();
    let command = format!("run case.toml --seed 0 --no-shrink {options}");
    stdout(&groundhog_in(folder.path(), &Vec::from_iter(command.split_whitespace())))
}

fn send(at_s: u32, node: u32, to: u32) -> String {
    format!("{{ at_us = '{at_s}s', do = 'send', node = {node}, to = {to}, count = 1 }}")
}

fn restart(at_s: u32) -> String {
    format!("{{ at_us = '{at_s}s', do = 'process-crash', node = 0, down_us = '1s' }}")
}

/// A flood fills the disk of node 0, and is spent after about 605 s.
fn run_flooded(script: &[String], options: &str) -> String {
    let keys = "nodes = 3\nmachines = { disk_capacity_bytes = '96KiB', block_bytes = 4096 }";
    let flood = "{ at_us = '1s', do = 'flood', node = 1, to = 0, count = 40, every_us = '10ms' }".to_owned();
    run(keys, &[&[flood], script].concat(), options)
}

#[track_caller]
fn assert_passed(output: &str) {
    assert!(output.lines().any(|line| line.starts_with("PASSED")), "{output}");
}

#[test]
fn the_first_message_after_a_flood_is_spent_is_delivered() {
    for message in [send(900, 2, 0), send(900, 0, 2)] {
        for mut script in [vec![], vec![restart(100)], vec![restart(800)]] {
            script.push(message.clone());
            assert_passed(&run_flooded(&script, "--require undelivered==0"));
        }
    }
}

#[test]
fn a_full_disk_excuses_a_node_only_while_its_records_are_live() {
    assert_passed(&run_flooded(&[send(50, 2, 1), restart(100)], OPEN_NEEDS_SPACE));
    let output = run_flooded(&[send(50, 2, 1), restart(800)], OPEN_NEEDS_SPACE);
    assert!(reports_violation(&output, "recovery/ready"), "{output}");
}

#[test]
fn the_losses_count_under_the_flood_that_filled_the_disk() {
    let script = [send(40, 2, 1), send(50, 2, 0), restart(100), send(200, 2, 0)];
    let output = run_flooded(&script, "--require effect-of-flood.lost==2 --require effect-of-crash.lost==0");
    assert_passed(&output);
    assert!(output.contains("machines.disk_capacity_bytes"), "{output}");
    assert!(!output.contains("cost unknown") && !output.contains("reached no limit"), "{output}");
}

/// Thirty peers fill the disk of the guard at node 0, and are idle an hour after its latest start.
fn run_crowded(store: &str, script: &[String]) -> String {
    let keys = format!(
        "protection = 'guard'\nnodes = 32\nmachines.disk_capacity_bytes = 20000\n\
         guard = {{ store = '{store}', journal_spare_bytes = 0 }}"
    );
    let crowd = Vec::from_iter((1..=30).map(|peer| send(peer, peer, 0)));
    run(&keys, &[&crowd, script].concat(), "")
}

#[test]
fn a_guard_starts_on_a_full_disk_and_frees_its_idle_peers() {
    for store in ["files", "journal"] {
        let crowd = delivered(&run_crowded(store, &[restart(100)]));
        assert!(crowd < 30, "{store}: the disk is full");
        for message in [send(9_000, 31, 0), send(9_000, 0, 31)] {
            assert_eq!(delivered(&run_crowded(store, &[restart(100), message])), crowd + 1, "{store}");
        }
    }
}

#[test]
fn the_refusals_of_a_guard_count_under_its_full_disk() {
    for store in ["files", "journal"] {
        let output = run_crowded(store, &[]);
        assert!(output.contains("full disk") && output.contains("machines.disk_capacity_bytes"), "{output}");
        assert!(!output.contains("other causes"), "{output}");
    }
}

/// The number of messages that a passed run has delivered.
fn delivered(output: &str) -> u32 {
    assert_passed(output);
    let (_, rest) = output.split_once(" sent, ").unwrap();
    rest.split(' ').next().unwrap().parse().unwrap()
}

#[test]
fn idle_peers_on_a_full_disk_excuse_no_refusal() {
    let command = "run guard-full-disk --seed 0 --no-shrink --bug never-forgets --set guard.store=journal \
        --set machines.disk_capacity_bytes=17000 --set crashes.at_time=0";
    let folder = tempfile::tempdir().unwrap();
    let output = stdout(&groundhog_in(folder.path(), &Vec::from_iter(command.split_whitespace())));
    assert!(output.contains("recovery/delivers"), "{output}");
}

#[test]
fn a_journal_that_a_burst_has_enlarged_shrinks_on_a_full_disk() {
    let keys = "protection = 'guard'\nnodes = 31\nmachines = { disk_capacity_bytes = 50000, flush_us = 50000 }\n\
        guard = { store = 'journal', journal_spare_bytes = 10240 }";
    let mut script = Vec::from_iter((1..=3).flat_map(|at_s| (1..=30).map(move |peer| send(at_s, peer, 0))));
    script.push("{ at_us = '10s', do = 'send', node = 1, to = 0, count = 40, every_us = '1s' }".to_owned());
    assert_eq!(delivered(&run(keys, &script, "")), 130);
}
