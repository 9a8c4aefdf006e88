//! A node whose disk is full serves again once the records on it have expired, and a run says what filled the disk.

use crate::common::folder::Folder;
use crate::common::{exit, groundhog_in, reports_violation, stdout};

const OPEN_NEEDS_SPACE: &str = "--bug open-needs-space";
const KEEPS_EXPIRED: &str = "--bug full-disk-keeps-expired";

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
    assert!(reports_violation(&output, "recovery/space"), "{output}");
}

#[test]
fn the_losses_count_under_the_flood_that_filled_the_disk() {
    let script = [send(40, 2, 1), send(50, 2, 0), restart(100), send(200, 2, 0)];
    // The node refuses one message, and cannot start again for the other.
    let costs = "--require effect-of-flood.refused==1 --require effect-of-flood.lost==1";
    let output = run_flooded(&script, costs);
    assert_passed(&output);
    assert!(output.contains("machines.disk_capacity_bytes"), "{output}");
    assert!(output.contains("without the crash, 1 more message is refused, "), "{output}");
    assert!(!output.contains("cost unknown") && !output.contains("reached no limit"), "{output}");
}

#[test]
fn boots_that_fail_to_write_their_counter_do_not_fill_the_disk() {
    let keys = "nodes = 2\npeers.namespace_bursts = 1\n\
                machines = { disk_capacity_bytes = '64KiB', block_bytes = 4096 }";
    let failed_flushes = "{ at_us = 0, lasts_us = '1s', do = 'failed-flush', node = 0 }".to_owned();
    let output = run(keys, &[failed_flushes, send(2, 1, 0)], "");
    assert_passed(&output);
    assert!(!output.contains("machines.disk_capacity_bytes"), "{output}");
}

/// Thirty peers fill the disk of the guard at node 0, and are idle an hour after its latest start.
fn run_crowded(store: &str, script: &[String]) -> String {
    let capacity = if store == "files" { 20_000 } else { 8_800 };
    let keys = format!(
        "protection = 'guard'\nnodes = 32\nmachines = {{ disk_capacity_bytes = {capacity}, block_bytes = 512 }}\n\
         guard = {{ store = '{store}', journal_spare_bytes = 0 }}"
    );
    let crowd = Vec::from_iter((1..=30).map(|peer| send(peer, peer, 0)));
    run(&keys, &[&crowd, script].concat(), "")
}

#[test]
#[ignore = "slow"]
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
    let keys = "protection = 'guard'\nnodes = 92\nmachines = { disk_capacity_bytes = 23500, block_bytes = 512 }\n\
        guard = { store = 'journal', journal_spare_bytes = 0, inherited_peers = 2 }";
    let mut script = Vec::from_iter((1..=90).map(|peer| send(peer, peer, 0)));
    script.extend([send(1, 0, 91), send(9_000, 91, 0)]);
    let output = run(keys, &script, "--bug never-forgets");
    assert!(reports_violation(&output, "recovery/space"), "{output}");
}

#[test]
fn a_journal_that_a_burst_has_enlarged_shrinks_on_a_full_disk() {
    let keys = "protection = 'guard'\nnodes = 31\nmachines = { disk_capacity_bytes = 50000, block_bytes = 512, flush_us = 50000 }\n\
        guard = { store = 'journal', journal_spare_bytes = 10240 }";
    let mut script = Vec::from_iter((1..=3).flat_map(|at_s| (1..=30).map(move |peer| send(at_s, peer, 0))));
    script.push("{ at_us = '10s', do = 'send', node = 1, to = 0, count = 40, every_us = '1s' }".to_owned());
    assert_eq!(delivered(&run(keys, &script, "")), 130);
}

#[test]
fn a_fault_excuses_only_the_space_and_the_batch_that_it_has_struck() {
    for fault in ["failed-directory-flush", "lying-flush", "flipped-bit", "no-space"] {
        let fault = format!("{{ at_us = '1050ms', do = '{fault}', node = 0, lasts_us = '15ms' }}");
        let script = [fault, send(900, 2, 0)];
        assert_passed(&run_flooded(&script, ""));
        let output = run_flooded(&script, KEEPS_EXPIRED);
        assert!(reports_violation(&output, "recovery/space"), "{output}");
    }
}

#[test]
fn a_flood_in_one_batch_leaves_no_note_that_fills_the_disk() {
    let keys = "nodes = 3\nmachines = { disk_capacity_bytes = 12000, block_bytes = 512, flush_us = 200000, concurrent_files = 1 }";
    let flood = "{ at_us = '1s', do = 'flood', node = 1, to = 0, count = 90, every_us = '1ms' }".to_owned();
    for mut script in [vec![], vec![restart(20)]] {
        script.extend([flood.clone(), send(30, 2, 0)]);
        assert_passed(&run(keys, &script, "--require undelivered==0"));
    }
}

#[test]
fn a_full_table_becomes_dormant_without_space_for_a_second_copy() {
    for (store, capacity) in [("files", 42_000), ("journal", 16_000)] {
        let keys = format!(
            "protection = 'guard'\nnodes = 22\nmachines = {{ disk_capacity_bytes = {capacity}, block_bytes = 512 }}\n\
             guard = {{ store = '{store}', journal_spare_bytes = 0, asks_for_counter = 1, max_peers = 20 }}"
        );
        // The first message of each peer only starts its migration.
        let mut script = Vec::from_iter((1..=20).map(|peer| send(peer, peer, 0)));
        script.extend([send(9_000, 21, 0), send(9_700, 21, 0)]);
        assert_eq!(delivered(&run(&keys, &script, "")), 1, "{store}");
    }
}

#[test]
fn a_journal_beside_which_no_file_fits_is_shortened() {
    let keys = "protection = 'guard'\nnodes = 21\nmachines = { disk_capacity_bytes = 21500, block_bytes = 512 }\n\
        guard = { store = 'journal', journal_spare_bytes = 16384 }";
    // Sixteen commits use up the room.
    for mut script in [vec![], vec![restart(165)]] {
        script.extend((1..=20).map(|peer| send(10 * peer, peer, 0)));
        assert_eq!(delivered(&run(keys, &script, "")), 20);
    }
}

#[test]
fn interrupted_first_opens_do_not_use_up_the_disk() {
    let fault =
        "{ at_us = 0, do = 'process-crash', node = 0, step = 'open-directory-flushed', down_us = '10ms', \
        repeat = 16, repeat_every_us = '10ms' }"
            .to_owned();
    let keys =
        "protection = 'guard'\nnodes = 2\nmachines = { disk_capacity_bytes = 8000, block_bytes = 512 }";
    assert_eq!(delivered(&run(keys, &[fault, send(20, 1, 0)], "")), 1);
}

#[test]
fn first_opens_whose_flushes_fail_use_up_no_space() {
    let fault = "{ at_us = 0, do = 'failed-directory-flush', node = 0, lasts_us = '200ms' }".to_owned();
    let keys = "nodes = 2\ndisk = 'strict'\nmachines = { disk_capacity_bytes = 5000, block_bytes = 512 }";
    let output = run(keys, &[fault, send(1, 1, 0)], "");
    assert_eq!(delivered(&output), 1, "{output}");
}

#[test]
fn a_batch_whose_store_is_removed_has_not_failed_for_lack_of_space() {
    let keys = "nodes = 2\ndisk = 'strict'\n\
        machines = { block_bytes = 512, disk_capacity_bytes = '16KiB', flush_us = 20000 }";
    let flood = "{ at_us = '200ms', do = 'flood', node = 1, to = 0, count = 20, every_us = 0 }".to_owned();
    let removal = "{ at_us = '1040ms', do = 'store-removed', node = 0, stopped_us = 0 }".to_owned();
    let output = run(keys, &[flood, send(1, 1, 0), removal], "");
    assert!(output.contains("store removed") && !output.contains("FAILED"), "{output}");
}

#[test]
fn a_record_that_was_unreadable_at_the_start_holds_its_space() {
    let keys = "nodes = 4\nmachines = { disk_capacity_bytes = 18000, block_bytes = 4096 }";
    let fault = "{ at_us = '2s', do = 'record-unreadable', node = 0, of.origin = [1, 2] }".to_owned();
    let script = [send(1, 1, 0), send(1, 2, 0), fault, send(900, 3, 0)];
    let output = run(keys, &script, "");
    assert!(output.contains("node 0 (no-space)") && !output.contains("FAILED"), "{output}");
    // The other record was readable, so keeping it is still a defect.
    let script = script.map(|entry| entry.replace("[1, 2]", "2"));
    assert!(reports_violation(&run(keys, &script, KEEPS_EXPIRED), "recovery/space"));
}

#[test]
fn a_violation_during_the_retries_is_shrunk() {
    let keys = "nodes = 3\nmachines = { disk_capacity_bytes = '96KiB', block_bytes = 4096 }";
    let flood = "{ at_us = '1s', do = 'flood', node = 1, to = 0, count = 40, every_us = '10ms' }";
    // Nothing is spent until the work has ended, so only a retry of this message can show the bug.
    let script = format!("script = [{flood}, {}]", send(2, 2, 0));
    let scenario = format!("format = 1\nname = 'case'\ncrypto = 'keyed-hash'\n{keys}\n{script}");
    let folder = Folder::with("case.toml", scenario);
    // A script's probes would show it too, but other plans have none.
    let mut plan = folder.json("plan case.toml --seed 0");
    plan["groundhog_ending"]["probes_recovery"] = false.into();
    folder.write("plan.json", plan.to_string());
    let text = folder.assert_prints(&format!("run plan.json {KEEPS_EXPIRED}"), exit::FAILED, "minimal case");
    assert!(text.contains("FAILED recovery/space"), "{text}");
}
