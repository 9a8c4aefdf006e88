//! A registry at the limits of its table and its lifetime.

use super::{Results, finish, tally};
use groundhog_engine::host::memory::MemoryMachine;
use groundhog_engine::registry::{Message, MessageId, Registry, RegistryConfig};
use std::future::ready;
use std::time::Duration;

pub fn results() -> Results {
    let machine = MemoryMachine::new();
    let registry = Registry::new(&machine.host(), RegistryConfig::default());
    let submit = |number: u32, expires_at_s| {
        let mut id = [0; 32];
        id[..4].copy_from_slice(&number.to_be_bytes());
        let message = Message { id: MessageId(id), expires_at_s };
        let submission = registry.submit(message, ready(Ok::<_, ()>(None)), ready(Ok(())));
        finish(&machine, submission).map_or_else(|rejection| rejection.id(), |_| "handled")
    };
    let mut results = vec![
        ("lifetimes of 1,801 s and 1,800 s", [1_801, 1_800].map(|seconds| submit(0, seconds)).join(", ")),
        ("10,000 more ids", tally((1..=10_000).map(|number| submit(number, 60)))),
        ("a replay at a full table", submit(1, 60).to_owned()),
    ];
    for (case, wait_s) in [("a replay and a new id at the expiry", 60), ("the same a second later", 1)] {
        machine.pass(Duration::from_secs(wait_s));
        results.push((case, [submit(1, 60), submit(10_000, 120)].join(", ")));
    }
    results
}
