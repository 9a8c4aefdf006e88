//! Runs one benchmark plan and nothing else, as a target for profilers.
//!
//! `valgrind --tool=callgrind target/release/examples/benchmark admissions <nodes> <messages per stream>`
//! `valgrind --tool=callgrind target/release/examples/benchmark messages <nodes> <messages per node>`

use groundhog_sim::plan::Crypto;

use groundhog_sim::run::{RunOptions, run};
use groundhog_sim::streams::benchmark_plans;
use groundhog_sim::streams::run_transport_alone;

fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let number = |index: usize, default| {
        arguments.get(index).map_or(default, |argument| argument.parse::<u32>().expect("a number"))
    };
    let nodes = u16::try_from(number(1, 10)).expect("a number of nodes");
    let outcome = match arguments.first().map(String::as_str) {
        Some("admissions") => {
            run(&benchmark_plans::admissions(nodes, number(2, 100), Crypto::KeyedHash), RunOptions::default())
        }
        Some("messages") => run_transport_alone(
            &benchmark_plans::messages(nodes, number(2, 10_000), 100),
            RunOptions::default(),
        ),
        _ => panic!("what to run: admissions or messages"),
    };
    let outcome = outcome.expect("the plan can be run");
    assert!(outcome.held(), "{:?} {:?}", outcome.violations, outcome.cut);
    let fingerprint: String = outcome.fingerprint.iter().map(|byte| format!("{byte:02x}")).collect();
    let batches = outcome.counted("durable", "batches");
    let records = outcome.counted("durable", "records");
    println!("fingerprint {fingerprint}");
    println!(
        "dispatched {} events {} batches {batches} records {records}",
        outcome.dispatched, outcome.events
    );
}
