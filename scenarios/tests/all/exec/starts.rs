//! What real stacks do as they start: short sleeps, alarms, lock files and random bytes. `starts.py` lists its
//! modes.

use super::Project;
use super::clocks::{self, ONE_PACKET};
use crate::common::exit;
use std::collections::BTreeSet;

fn project() -> Project {
    clocks::project().with_file("starts.py", include_str!("starts.py"))
}

#[test]
#[ignore = "needs strace and python3"]
fn a_thousand_short_sleeps_do_not_keep_a_program_or_a_server_from_starting() {
    let project = project()
        .with_file("id_server.py", include_str!("id_server.py"))
        .with_file("id_client.py", include_str!("id_client.py"));
    project.assert_run(&format!("{ONE_PACKET} -- python3 starts.py naps"), exit::SUCCESS, "PASSED");
    let server = "--server 'python3 -S starts.py naps python3 -S id_server.py {port}'";
    project.assert_run(
        &format!("{ONE_PACKET} {server} -- python3 id_client.py {{port}}"),
        exit::SUCCESS,
        "PASSED",
    );
}

#[test]
#[ignore = "exhaustive: forks 4,200 times; needs strace and python3"]
fn exhaustive_the_alarms_of_ended_processes_do_not_fill_the_clock_table() {
    project().assert_run(&format!("{ONE_PACKET} -- python3 starts.py alarms"), exit::SUCCESS, "PASSED");
}

#[test]
#[ignore = "needs strace and python3"]
fn a_file_outside_the_directory_is_refused_only_if_it_is_not_removed() {
    let project = project();
    let outside = tempfile::tempdir().unwrap();
    let line = |mode: &str| format!("{ONE_PACKET} -- python3 starts.py {mode} {}", outside.path().display());
    project.assert_run(&line("lock"), exit::SUCCESS, "PASSED");
    project.assert_run(&line("keep"), exit::INCOMPLETE, "outside its working directory");
}

#[test]
#[ignore = "needs strace and python3"]
fn each_process_of_each_boot_has_its_own_random_bytes_which_a_seed_repeats() {
    let project = project();
    let logged_lines = |name: &str| {
        let log = project.path(name);
        std::fs::write(&log, "").unwrap();
        let line = format!(
            "{ONE_PACKET} --set crashes.at_time=1 --allow {name} -- python3 starts.py random {}",
            log.display()
        );
        project.assert_run(&line, exit::SUCCESS, "PASSED");
        std::fs::read_to_string(log).unwrap().lines().map(str::to_owned).collect::<BTreeSet<_>>()
    };
    let lines = logged_lines("first.log");
    // Three boots, each with five sources in three processes, and two more programs.
    assert_eq!(lines.len(), 3 * (5 * 3 + 2), "{lines:#?}");
    let values: BTreeSet<_> = lines.iter().map(|line| line.split_once(' ').unwrap().1).collect();
    assert_eq!(values.len(), lines.len(), "{lines:#?}");
    assert_eq!(logged_lines("second.log"), lines);
}
