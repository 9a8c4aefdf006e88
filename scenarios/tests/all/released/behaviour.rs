//! A program that was built against a release gets the same results from the current engine.

#[allow(dead_code, deprecated, clippy::all, reason = "the code of a release is never edited")]
#[path = "../../released/6074d20a/client/main.rs"]
mod client;

use super::{ELEVENTH_RELEASE, Fixtures, TENTH_RELEASE};

/// The cases that 0.1.10 changed by mistake. In all others, the latest release wins.
const RESTORED: [&str; 5] = [
    "streams, 60 exempt mails to hold",
    "streams, a message across a reconnection at full tombstones",
    "receipts, 200 sends to a slow handler",
    "receipts, 300 sends to a slow handler",
    "store, an owner under flock -s",
];

#[test]
fn the_client_of_the_engine_prints_the_recorded_results() {
    let [earlier, latest] =
        [TENTH_RELEASE, ELEVENTH_RELEASE].map(|release| Fixtures::copy_of(release).text("client.txt"));
    let mut expected = String::new();
    for (earlier, latest) in earlier.lines().zip(latest.lines()) {
        let (case, _result) = latest.split_once(": ").expect("a case and its result");
        expected += if RESTORED.contains(&case) { earlier } else { latest };
        expected += "\n";
    }
    let output = client::output();
    assert!(output == expected, "the client prints\n{output}\ninstead of\n{expected}");
}
