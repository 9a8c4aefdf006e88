//! A guard at the limits of its peers, its timestamps and its quarantine.

use super::{Results, finish, tally};
use groundhog_engine::guard::regime::Shown;
use groundhog_engine::guard::{Guard, GuardConfig, Message};
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::host::memory::MemoryMachine;
use groundhog_engine::identity::{Did, NetworkId};
use groundhog_engine::units::{Sequence, WallMs};
use std::num::NonZeroU64;
use std::sync::Arc;
use std::time::Duration;

const START_MS: u64 = 1_000_000;

struct Node {
    machine: Arc<MemoryMachine>,
    guard: Guard,
}

impl Node {
    fn start() -> Self {
        let machine = MemoryMachine::new();
        machine.set_wall(WallMs(START_MS));
        Self::open(machine)
    }

    fn open(machine: Arc<MemoryMachine>) -> Self {
        let mut config = GuardConfig::new(NetworkId(1), Did([0; 20]));
        config.limits.max_peers = 8;
        let guard = finish(&machine, Guard::open(&machine.host(), DiskPath::new("store"), config)).unwrap();
        Self { machine, guard }
    }

    fn restart(self) -> Self {
        self.machine.lose_power();
        Self::open(self.machine)
    }

    fn message(&self, sender: u8, sequence: u64) -> Message {
        let stamped = self.machine.host().wall_now();
        Message { from: Did([sender; 20]), sequence: Sequence(sequence), stamped, shown: None }
    }

    fn judge(&self, message: Message) -> &'static str {
        match finish(&self.machine, self.guard.judge(message)) {
            Ok(_) => "accepted",
            Err(refused) => refused.reason.id(),
        }
    }

    fn receive(&self, sender: u8, sequence: u64) -> &'static str {
        self.judge(self.message(sender, sequence))
    }

    fn issue(&self) -> u64 {
        finish(&self.machine, self.guard.issue(NonZeroU64::MIN)).unwrap().first.0
    }
}

pub fn results() -> Results {
    let mut results = Results::new();

    let node = Node::start();
    results.push(("10 peers for 8 entries", tally((1..=10).map(|sender| node.receive(sender, 1)))));
    node.machine.pass(Duration::from_secs(3_600));
    results.push(("a new peer after an idle hour", node.receive(10, 1).to_owned()));

    let node = Node::start();
    let stamps = [START_MS - 300_001, START_MS - 300_000, START_MS + 300_000, START_MS + 300_001];
    let verdicts = stamps.map(|ms| node.judge(Message { stamped: WallMs(ms), ..node.message(1, ms) }));
    results.push(("timestamps around both limits", verdicts.join(", ")));

    let node = Node::start();
    results.push(("sequences 5, 3, 3", [5, 3, 3].map(|sequence| node.receive(1, sequence)).join(", ")));
    let first_issued = node.issue();
    let node = node.restart();
    let verdicts = [4, 5, 6].map(|sequence| node.receive(1, sequence));
    results.push(("sequences 4, 5, 6 after a power failure", verdicts.join(", ")));
    results.push(("own sequences around a power failure", format!("{first_issued}, {}", node.issue())));

    let node = Node::start();
    let declare = |shown, sequence| node.judge(Message { shown, ..node.message(1, sequence) });
    let verdicts = [0, 600_000, 1].map(|wait_ms| {
        node.machine.pass(Duration::from_millis(wait_ms));
        declare(Some(Shown::Durable), 1)
    });
    results.push(("a migration at its start and around its end", verdicts.join(", ")));
    results.push(("a downgrade", declare(Some(Shown::Unproven), 2).to_owned()));
    results.push(("a migrated peer that is not asked", declare(None, 2).to_owned()));
    results
}
