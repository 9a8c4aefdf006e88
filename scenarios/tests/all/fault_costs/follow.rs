//! The report lists single messages, and `replay --message` explains each.

use crate::common::{assert_exit, exit, groundhog_in, single_spaced, stdout};
use std::process::Output;
use tempfile::TempDir;

/// A run of two nodes, with its results in `out`.
struct Run {
    folder: TempDir,
    printed: String,
}

impl Run {
    fn new(protection: &str, script: &[&str]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let script = script.join(" }, { ");
        let keys = format!(
            "format = 1\nname = 'case'\nnodes = 2\ncrypto = 'keyed-hash'\nprotection = '{protection}'"
        );
        std::fs::write(folder.path().join("case.toml"), format!("{keys}\nscript = [{{ {script} }}]"))
            .unwrap();
        let output = groundhog_in(folder.path(), &["run", "case.toml", "--out", "out", "-v"]);
        assert_exit(&output, exit::SUCCESS, "PASSED");
        Self { folder, printed: single_spaced(&stdout(&output)) }
    }

    fn follow(&self, name: &str) -> Output {
        groundhog_in(self.folder.path(), &["replay", "out/plan.json", "--message", name])
    }

    /// Asserts that the report lists the message, and that its story has these phrases. Returns the story.
    #[track_caller]
    fn assert_story(&self, id: &str, phrases: &[&str]) -> String {
        let report = std::fs::read_to_string(self.folder.path().join("out/report.html")).unwrap();
        assert!(report.contains(&format!("replay out/plan.json --message '{id}'")));
        let story = single_spaced(&stdout(&self.follow(id)));
        assert!(phrases.iter().all(|phrase| story.contains(phrase)), "{story}");
        story
    }
}

const SEND: &str = "at_us = '1s', do = 'send', node = 0, to = 1, count = 2, every_us = '1s'";

#[test]
fn verdicts_are_refusals_and_a_reused_sequence_does_not_mix_two_messages() {
    let run = Run::new(
        "streams",
        &[
            "at_us = '1s', do = 'send', node = 0, to = 1, count = 34, every_us = '10ms'",
            "at_us = '3s', do = 'stream-cleared', node = 0, of = { origin = 0, destination = 1, table = 'sender' }",
            "at_us = '4s', do = 'send', node = 0, to = 1, count = 3, every_us = '10ms'",
        ],
    );
    assert!(
        run.printed.contains("refused stale 2, fork 1") && !run.printed.contains("lost"),
        "{}",
        run.printed
    );
    run.assert_story("1#2", &["answer n0->n1/application#2 fork", "was refused as fork", "cleared"]);
    let earlier = run.assert_story("0#0", &["batch-durable", "was delivered"]);
    assert!(!earlier.contains("stale") && !earlier.contains("1#0"), "{earlier}");
    assert_eq!(run.follow("n0->n1/application#9").stdout, run.follow("0#9").stdout);
    assert_exit(&run.follow("n0->n1/application#2"), exit::ERROR, "several messages");
    for unknown in ["1#3", "", "99999999999#0"] {
        assert_exit(&run.follow(unknown), exit::ERROR, "no such message");
    }
}

#[test]
fn a_slow_message_says_where_its_time_went() {
    let stuck = "at_us = '1.9s', do = 'stuck-disk', node = 1, lasts_us = '1s'";
    Run::new("guard", &[SEND, stuck]).assert_story("0#1", &["(disk 9", "ms), delayed by", "stuck disk"]);
    let partition = "at_us = '1.9s', do = 'partition', from = 0, to = 1, lasts_us = '1s'";
    Run::new("receipts", &[SEND, partition]).assert_story("0#1", &["attempt 2", "(retry ", "s), delayed by"]);
}

#[test]
fn a_lost_message_names_its_crash_and_replays_are_counted_as_packets() {
    let run = Run::new("guard", &[SEND, "at_us = '1.9s', do = 'process-crash', node = 1, down_us = '1s'"]);
    run.assert_story("0#1", &["was lost to receiver-not-ready", "process crash"]);
    assert!(run.printed.contains(" replay") && !run.printed.contains("met: replay"), "{}", run.printed);
}

#[test]
fn a_delivery_by_an_attacker_is_not_called_a_retry() {
    let crash = "at_us = '1.5s', do = 'process-crash', node = 1, down_us = '2s'";
    let replay = "at_us = '5s', do = 'replay', node = 0, to = 1, number = 1";
    Run::new("guard", &[SEND, crash, replay]).assert_story("0#1", &["until an attacker replayed it"]);
}
