//! One sender's clock is hours ahead. `newest_stamp.py` lists its modes.

use super::Project;
use crate::common::{exit, single_spaced};

const UNTESTED: &str = "a sender whose clock is hours ahead";

fn project() -> Project {
    Project::new().with_file("newest_stamp.py", include_str!("newest_stamp.py"))
}

#[test]
#[ignore = "needs python3"]
fn a_sender_that_is_ahead_may_be_refused_but_must_not_block_the_others() {
    let project = project();
    let line = |options: &str, mode: &str| {
        format!(
            "exec --no-trace --seed 1 -v --set guarantee.restarts=forget {options} -- python3 newest_stamp.py {mode}"
        )
    };
    project.assert_run(&line("", "trusts"), exit::FAILED, "a sender's clock is 120 min ahead");
    project.assert_run(&line("--set exec.sender_ahead_ms=0", "trusts"), exit::SUCCESS, UNTESTED);
    for mode in ["doubts", "refuses"] {
        let text =
            project.assert_run(&line("--set guarantee.max_refused_percent=0", mode), exit::SUCCESS, "PASSED");
        assert!(!single_spaced(&text).contains(UNTESTED), "{text}");
    }
}

#[test]
#[ignore = "needs strace and python3"]
fn a_number_that_the_program_never_reads_is_not_blamed() {
    let scenario = "format = 1\nname = 'two'\nnodes = 3\nexec.clock_tolerance_ms = '5h'\nscript = [\n\
        { at_us = '5ms', do = 'clock-step', node = 1, by_ms = '2h' },\n\
        { at_us = '10ms', do = 'send', node = 1, to = 0 }, { at_us = '20ms', do = 'send', node = 2, to = 0 }]";
    let line = "exec --scenario two.toml --seed 0 -- python3 newest_stamp.py trusts";
    let text = project().with_file("two.toml", scenario).assert_run(line, exit::FAILED, "program/accepted");
    assert!(!single_spaced(&text).contains("the same key"), "{text}");
}
