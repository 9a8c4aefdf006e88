//! Runs one benchmark plan and nothing else, as a target for profilers.
//!
//! `valgrind --tool=callgrind target/release/examples/benchmark admissions <nodes> <messages per stream>`
//! `valgrind --tool=callgrind target/release/examples/benchmark messages <nodes> <messages per node>`

use groundhog_sim::internal::protections::streams::run_transport_alone;
use groundhog_sim::plan::Crypto;
use groundhog_sim::protections::streams::benchmark_plans;
use groundhog_sim::run::{RunOptions, run};

const DEFAULT_NODES: u32 = 10;
const DEFAULT_MESSAGES_PER_STREAM: u32 = 100;
const DEFAULT_MESSAGES_PER_NODE: u32 = 10_000;
const MESSAGE_INTERVAL_US: u64 = 100;

fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let argument_or = |index: usize, default| {
        arguments.get(index).map_or(default, |argument| argument.parse::<u32>().expect("a number"))
    };
    let nodes = u16::try_from(argument_or(1, DEFAULT_NODES)).expect("a number of nodes");
    let outcome = match arguments.first().map(String::as_str) {
        Some("admissions") => {
            let messages_per_stream = argument_or(2, DEFAULT_MESSAGES_PER_STREAM);
            let plan = benchmark_plans::admissions(nodes, messages_per_stream, Crypto::KeyedHash);
            run(&plan, RunOptions::default())
        }
        Some("messages") => {
            let messages_per_node = argument_or(2, DEFAULT_MESSAGES_PER_NODE);
            let plan = groundhog_sim::internal::protections::streams::benchmark_plans::messages(
                nodes,
                messages_per_node,
                MESSAGE_INTERVAL_US,
            );
            run_transport_alone(&plan, RunOptions::default())
        }
        _ => panic!("what to run: admissions or messages"),
    };
    let outcome = outcome.expect("the plan can be run");
    assert!(outcome.has_passed(), "{:?} {:?}", outcome.violations, outcome.cut);
    let fingerprint: String = outcome.fingerprint.iter().map(|byte| format!("{byte:02x}")).collect();
    let batches = outcome.counted("durable", "batches");
    let records = outcome.counted("durable", "records");
    println!("fingerprint {fingerprint}");
    println!(
        "dispatched {} events {} batches {batches} records {records}",
        outcome.dispatched, outcome.events
    );
}
