//! Scripts that ask for more than a plan can hold, or have many entries.

use super::{SEND, Scripted};
use crate::common::exit;

#[test]
fn the_entry_that_exceeds_the_size_of_a_plan_is_refused() {
    let nodes = Vec::from_iter(0..2_000);
    for (entry, expected) in [
        (format!("do = 'send', node = {nodes:?}, to = {nodes:?}"), "4,000,001 actions"),
        (format!("do = 'crash', node = {nodes:?}, repeat = 1000"), "2,000,000 faults"),
        ("do = 'partition', from = 0, to = [1, 2], repeat = 1000000".to_owned(), "2,000,000 faults"),
    ] {
        let scenario = Scripted::new("links.hubs = 0", &[SEND, &entry]);
        let text = scenario.assert("plan test.toml --set nodes=2000", exit::ERROR, expected);
        assert!(text.contains("test.toml:7: script.1"), "{text}");
    }
}

#[test]
fn the_first_invalid_entry_of_many_is_named() {
    for index in [0, 37, 99] {
        let mut entries = [SEND; 100];
        entries[index..].fill("do = 'join', node = 1");
        Scripted::new("", &entries).assert("plan test.toml", exit::ERROR, &format!("script.{index}: join"));
    }
}
