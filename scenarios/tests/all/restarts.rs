//! `store/restart` finds what a restart would get wrong, in a run that has no crash.

use crate::common::exit;
use crate::common::folder::Folder;

const SCENARIO: &str = r#"
format = 1
name = "one-message"
nodes = 2
crypto = "keyed-hash"
script = [{ do = "send", at_us = "1s", node = 0, to = 1 }]
"#;

#[test]
fn a_copy_of_the_store_shows_what_a_restart_would_lose() {
    for (protection, bug, expected) in [
        ("streams", "no-directory-flush", "after a power failure now, node 1 would lose the stream"),
        ("streams", "resumed-at-last-used", "node 0 would reuse sequences of the stream"),
        (
            "streams",
            "charges-not-rebuilt-at-restart",
            "node 1 would restore another window, lease, custody or introducer",
        ),
        ("guard", "counter-in-memory", "node 0 would lose its lease"),
        ("guard", "restart-gap", "after a process crash now, node 1 would refuse the unused #1001"),
    ] {
        let folder = Folder::with("one.toml", format!("protection = {protection:?}{SCENARIO}"));
        folder.run("run one.toml", exit::SUCCESS);
        let output = folder.run(&format!("run one.toml --bug {bug} --no-shrink --out out"), exit::FAILED);
        assert!(folder.read("out/report.html").contains(expected), "{bug}: {output:?}");
    }
}

#[test]
fn a_power_failure_may_undo_damage_to_a_record_that_was_never_durable() {
    let script = r#"script = [
        { do = "send", at_us = "1s", node = 0, to = 1, count = 2, every_us = "1s" },
        { do = "failed-directory-flush", at_us = "1.5s", node = 1, count = 1 },
        { do = "record-bit-flipped", at_us = "2.5s", node = 1, peer = 0 },
        { do = "send", at_us = "3s", node = 1, to = 0 },
    ]"#;
    let folder = Folder::with(
        "one.toml",
        format!("format = 1\nname = 'one'\nprotection = 'guard'\nnodes = 2\n{script}"),
    );
    folder.run("run one.toml", exit::SUCCESS);
    folder.run("run one.toml --bug counter-in-memory --no-shrink --out out", exit::FAILED);
    assert!(
        folder.read("out/report.html").contains("after a process crash now, node 1 would lose its lease")
    );
}
