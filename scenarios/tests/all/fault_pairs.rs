//! No pair of faults that touch files makes a correct engine fail an invariant.
//!
//! Random seeds rarely aim two faults at one file, so a gap in the record of what faults did could stay hidden
//! for many nightly runs. These plans have two nodes that send each other a few messages. The two faults strike
//! node 0 in turn. It then crashes, and gets new messages and replays of the old ones.

use groundhog_sim::plan::Plan;
use groundhog_sim::run::{RunOptions, run};
use serde_json::{Value, json};

/// The time between two steps of a plan, in which a node can boot or deliver its messages.
const STEP_US: u64 = 10_000;

const CLASSES: [&str; 2] = ["application", "storage"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Protection {
    Streams,
    Guard,
}

/// A fault, by its name in plans.
#[derive(Clone, Copy, Debug)]
enum FileFault {
    Disk(&'static str),
    FailedDirectoryFlush { read_only: bool },
    Crash(&'static str),
    RestoredBackup,
    SecondRuntime,
    StoreAct(&'static str),
    Rewrite(&'static str),
}

fn file_faults(protection: Protection) -> Vec<FileFault> {
    let disk_faults = [
        "error",
        "no-space",
        "failed-flush",
        "lying-flush",
        "bad-sector",
        "flipped-bit",
        "misdirected-write",
    ];
    let mut faults = Vec::from(disk_faults.map(FileFault::Disk));
    faults.extend([false, true].map(|read_only| FileFault::FailedDirectoryFlush { read_only }));
    faults.extend([FileFault::Crash("power"), FileFault::RestoredBackup]);
    if protection == Protection::Streams {
        let on_names =
            ["remove-record", "remove-marker", "rename", "upper-case", "swap", "clear", "remove-store"];
        let on_content = ["truncate", "flip-bit", "unreadable", "without-charge", "shared-snapshot"];
        faults.extend(on_names.into_iter().chain(on_content).map(FileFault::StoreAct));
        // One rewrite each of an invalid value, an invalid header and a valid record.
        faults.extend(["trailing-byte", "wrong-length", "exhausted-lease"].map(FileFault::Rewrite));
        faults.push(FileFault::SecondRuntime);
    }
    faults
}

/// Builds one variant of the plan for a pair of faults.
struct PlanBuilder {
    protection: Protection,
    plan: Value,
    now_us: u64,
    /// The bits that decide the remaining choices. With none set, the plan is the smallest.
    choices: u64,
    /// The table of the records that store acts aim at.
    table: &'static str,
}

impl PlanBuilder {
    fn new(protection: Protection, variant: u64, seed: u64) -> Self {
        let template = match protection {
            Protection::Streams => include_str!("../../corpus/swapped-after-misdirected-write.json"),
            Protection::Guard => include_str!("../../corpus/accepted-from-buffer.json"),
        };
        let mut plan: Value = serde_json::from_str(template).expect("a plan");
        for list in ["bugs", "actions", "faults"] {
            plan[list] = json!([]);
        }
        plan["seed"] = json!(seed);
        let scrambled = seed.wrapping_mul(0x9E37_79B9_7F4A_7C15) >> 32;
        let choices = if variant == 0 { 0 } else { scrambled };
        let mut builder = Self { protection, plan, now_us: STEP_US, choices, table: "" };
        builder.table = builder.choose(["sender", "receiver"]);
        builder.plan["profile"]["disk"] = json!(builder.choose(["strict", "ordered"]));
        builder
    }

    fn choose<T: Copy, const N: usize>(&mut self, options: [T; N]) -> T {
        let index = self.choices % N as u64;
        self.choices /= N as u64;
        options[index as usize]
    }

    /// Appends `entry` to a list of the plan, and returns it with its id.
    fn push(&mut self, list: &str, mut entry: Value) -> &mut Value {
        let entries = self.plan[list].as_array_mut().expect("a list");
        entry["id"] = json!(entries.len());
        entries.push(entry);
        entries.last_mut().expect("the new entry")
    }

    fn act(&mut self, node: usize, mut action: Value) {
        action["at_us"] = json!(self.now_us);
        action["node"] = json!(node);
        self.push("actions", action);
    }

    fn strike(&mut self, mut fault: Value) {
        fault["at"] = json!({ "time_us": self.now_us });
        fault["node"] = json!(0);
        self.push("faults", fault);
        self.now_us += STEP_US;
    }

    fn node_count(&self) -> usize {
        self.plan["nodes"].as_array().expect("a list").len()
    }

    /// Node 1 and every other node send each other one message of each class.
    fn exchange_messages(&mut self) {
        let second_runtimes = (2..self.node_count()).map(|node| (node, 1));
        for (from, to) in [(0, 1), (1, 0)].into_iter().chain(second_runtimes) {
            let mut send = json!({ "do": "send", "to": to, "count": 1, "every_us": 0, "bytes": 0 });
            if self.protection == Protection::Guard {
                self.act(from, send);
                continue;
            }
            for field in ["copy_every_us", "cancel_reserve_every", "cancel_admit_every", "cancel_after_us"] {
                send[field] = json!(0);
            }
            send["copies"] = json!(1);
            for class in CLASSES {
                send["class"] = json!(class);
                self.act(from, send.clone());
            }
        }
        self.now_us += STEP_US;
    }

    fn replay_to_node_0(&mut self) {
        for number in 0..3 {
            if self.protection == Protection::Guard {
                self.act(1, json!({ "do": "replay", "from": 1, "to": 0, "number": number }));
                continue;
            }
            for class in CLASSES {
                let frame =
                    json!({ "origin": 1, "destination": 0, "class": class, "sequence": number, "copy": 0 });
                self.act(1, json!({ "do": "replay", "frame": frame, "to": 0 }));
            }
        }
        self.now_us += STEP_US;
    }

    fn crash(&mut self, death: &str) {
        self.strike(json!({ "kind": "crash", "death": death, "down_us": 1 }));
    }

    fn add(&mut self, fault: FileFault) {
        match fault {
            FileFault::Disk(kind) => self.add_disk_fault(json!(kind)),
            FileFault::FailedDirectoryFlush { read_only } => {
                self.add_disk_fault(json!({ "failed-directory-flush": { "read_only": read_only } }));
            }
            FileFault::Crash(death) => self.crash(death),
            FileFault::RestoredBackup => {
                // The backup is taken in the middle of a batch, before the first fault or just before now.
                let taken_us = self.choose([self.now_us - STEP_US + 2_000, STEP_US + 500, self.now_us - 1]);
                self.act(
                    0,
                    json!({ "do": "put-back", "taken_us": taken_us.min(self.now_us - 1), "down_us": 1 }),
                );
                self.now_us += STEP_US;
            }
            FileFault::SecondRuntime => {
                let node = self.node_count();
                self.push("nodes", self.plan["nodes"][0].clone());
                let mut link = self.plan["links"][0].clone();
                link["a"] = json!(1);
                link["b"] = json!(node);
                self.plan["links"].as_array_mut().expect("a list").push(link);
                self.act(node, json!({ "do": "second-runtime", "of": 0 }));
                self.now_us += STEP_US;
            }
            FileFault::StoreAct(name) => {
                let act = self.store_act(name);
                // Only damage and removals also happen under a running node.
                let can_run = ["flip-bit", "unreadable", "remove-store"].contains(&name);
                let stopped_us = if can_run { self.choose([1, 0]) } else { 1 };
                self.strike(json!({ "kind": "store", "act": act, "stopped_us": stopped_us }));
            }
            FileFault::Rewrite(rewrite) => {
                let table = if rewrite == "exhausted-lease" { "sender" } else { self.table };
                let act = json!({ "without-charge": { "of": record(table, self.choose(CLASSES)) } });
                let options = json!({ "rewrite": rewrite });
                self.strike(json!({ "kind": "store", "act": act, "stopped_us": 1, "options": options }));
            }
        }
    }

    /// Arms a fault for all operations or for one, while the node handles messages or starts.
    fn add_disk_fault(&mut self, kind: Value) {
        let (skip, count) = self.choose([(0, 0), (0, 1), (1, 1), (2, 1)]);
        let restarts = self.choose([false, true]);
        let until_us = self.now_us + (2 + u64::from(restarts)) * STEP_US - 1;
        self.strike(json!({
            "kind": "disk", "fault": kind, "operations": [], "skip": skip, "count": count, "until_us": until_us,
        }));
        if restarts {
            self.crash("process");
        }
        self.exchange_messages();
    }

    fn store_act(&mut self, name: &str) -> Value {
        let [class, other_class] = self.choose([CLASSES, [CLASSES[1], CLASSES[0]]]);
        let of = record(self.table, class);
        let other = record(self.table, other_class);
        let fields = match name {
            "remove-store" | "shared-snapshot" => return json!(name),
            "rename" => json!({ "of": of, "to": other }),
            "swap" => json!({ "of": of, "with": other }),
            "truncate" => json!({ "of": of, "to_bytes": self.choose([0, 50]) }),
            // The same bit each time, so that a second flip repairs the first.
            "flip-bit" => json!({ "of": of, "bit": 500 }),
            "unreadable" => json!({ "of": of, "sector": 0 }),
            "without-charge" => json!({ "of": record("receiver", class) }),
            _ => json!({ "of": of }),
        };
        json!({ name: fields })
    }

    fn build(mut self, first: FileFault, second: FileFault) -> Value {
        // A disk fault comes with its own messages, so it can strike the first version of each file.
        let is_disk_fault = matches!(first, FileFault::Disk(_) | FileFault::FailedDirectoryFlush { .. });
        if !is_disk_fault || self.choose([false, true]) {
            self.exchange_messages();
        }
        self.add(first);
        if let Some(death) = self.choose([None, None, Some("process"), Some("power")]) {
            self.crash(death);
        }
        if self.choose([false, true]) {
            self.exchange_messages();
        }
        self.add(second);
        if self.choose([false, true]) {
            self.exchange_messages();
        }
        let death = self.choose(["power", "process"]);
        self.crash(death);
        self.replay_to_node_0();
        self.plan["quiesce_us"] = json!(self.now_us);
        self.exchange_messages();
        self.plan["end_us"] = json!(self.now_us);
        self.plan
    }
}

/// A record in the store of node 0.
fn record(table: &str, class: &str) -> Value {
    let (origin, destination) = if table == "sender" { (0, 1) } else { (1, 0) };
    json!({ "origin": origin, "destination": destination, "class": class, "table": table })
}

/// Runs `variants` plans for each pair of faults. The plans that fail are kept for `groundhog replay`.
fn assert_all_pairs_pass(protection: Protection, variants: std::ops::Range<u64>) {
    let faults = file_faults(protection);
    let pairs: Vec<_> =
        faults.iter().flat_map(|first| faults.iter().map(|second| (*first, *second))).collect();
    let mut failures = Vec::new();
    for variant in variants {
        for (seed, (first, second)) in (variant * pairs.len() as u64..).zip(&pairs) {
            let json = PlanBuilder::new(protection, variant, seed).build(*first, *second).to_string();
            let plan = Plan::from_json(&json).unwrap_or_else(|error| panic!("{error}: {json}"));
            let outcome = run(&plan, RunOptions::default()).unwrap_or_else(|error| panic!("{error}: {json}"));
            if let Some(violation) = outcome.violations.first() {
                let path = format!("{}/{protection:?}-pair-{seed}.json", env!("CARGO_TARGET_TMPDIR"));
                std::fs::write(&path, json).expect("the folder is writable");
                failures.push(format!("{} after {first:?} and {second:?}: {path}", violation.invariant));
            }
        }
    }
    assert!(failures.is_empty(), "{} plans fail:\n{}", failures.len(), failures.join("\n"));
}

const QUICK_VARIANTS: u64 = 2;

#[test]
#[ignore = "slow"]
fn streams_passes_with_each_pair_of_faults() {
    assert_all_pairs_pass(Protection::Streams, 0..QUICK_VARIANTS);
}

#[test]
fn the_guard_passes_with_each_pair_of_faults() {
    assert_all_pairs_pass(Protection::Guard, 0..QUICK_VARIANTS);
}

#[test]
#[ignore = "exhaustive: takes two minutes"]
fn exhaustive_both_stores_pass_with_many_variants_of_each_pair() {
    assert_all_pairs_pass(Protection::Guard, QUICK_VARIANTS..32);
    assert_all_pairs_pass(Protection::Streams, QUICK_VARIANTS..32);
}
