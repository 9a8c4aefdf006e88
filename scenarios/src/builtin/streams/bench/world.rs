//! `groundhog bench world`: measures the simulator's speed on one core. Every run must pass and deliver all messages.

use super::{datagrams, per_second};
use crate::compat;
use crate::runner::exit::{exit_on_interrupt, print_answer, print_failures};
use crate::support::Result;
use crate::support::invocation::command;
use crate::support::print::text;
use clap::Args;
use groundhog_reports::{Exit, Failure, count, table};
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::{Crypto, Plan};
use groundhog_sim::run::{RunError, RunOptions, run};
use groundhog_sim::streams::{benchmark_plans, run_transport_alone};
use rustix::time::{ClockId, clock_gettime};
use serde::Serialize;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

const NETWORK_NODES: [u16; 3] = [10, 100, 1_000];

/// The outgoing streams of each node in the admission benchmark, and the minimum number of messages per
/// stream. The minimum keeps the cost of opening streams from dominating the measurement.
const STREAMS_PER_NODE: u32 = 16;
const FEWEST_PER_STREAM: u32 = 32;

/// Time between two messages of a node, in the densest run and in the sparse one that is compared to real time.
const DENSE_EVERY_US: u64 = 100;
const SPARSE_EVERY_US: u64 = 10_000;

/// Measure the simulator's speed on one core.
///
/// The network benchmark includes the scheduler, links, fingerprint and invariants, but no protection engine. The
/// admission benchmark runs the whole streams pipeline, including group commit on the simulated disk, with a keyed hash
/// instead of Ed25519. Rates are per second of CPU time, including setup.
#[derive(Args)]
pub struct Arguments {
    /// Number of runs per measurement; the fastest is reported.
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=100))]
    repeat: u32,
    /// Number of messages per run. The admission benchmark uses a tenth of it.
    #[arg(long, value_name = "N", default_value_t = 2_000_000,
        value_parser = clap::value_parser!(u32).range(100_000..=50_000_000))]
    messages: u32,
    /// Measure datagrams between the tasks of a `Program` instead.
    #[arg(long)]
    tasks: bool,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

#[derive(Serialize)]
struct Figure {
    what: &'static str,
    nodes: u16,
    reached: u64,
}

pub fn main(arguments: &Arguments) -> Result<Exit> {
    let Arguments { repeat, messages, tasks, json } = arguments;
    let tasks_flag = if *tasks { " --tasks" } else { "" };
    let repeat = format!("bench world --repeat {repeat} --messages {messages}{tasks_flag}");
    let repeat = command(repeat.split(' '));
    let measure = || if *tasks { arguments.between_tasks() } else { arguments.figures() };
    let figures = match exit_on_interrupt(&repeat, measure)? {
        Ok(figures) => figures,
        Err(failure) => return Ok(print_failures(&[failure.repeat(repeat)], *json)),
    };
    if *json {
        let rows = serde_json::json!(figures);
        text::json(&if *tasks { rows } else { compat::with_bench_goals(rows) });
        return Ok(Exit::Passed);
    }
    let row = |Figure { what, nodes, reached }: &Figure| {
        vec![(*what).to_owned(), count((*nodes).into()), count(*reached)]
    };
    let rows: Vec<_> = figures.iter().map(row).collect();
    let table = table(&["what", "nodes", "measured"], &rows, text::width());
    print_answer(&format!("Simulator speed on one core of this machine\n\n{table}"))
}

/// A way to run a plan.
type Run = fn(&Plan, RunOptions) -> Result<Outcome, RunError>;

impl Arguments {
    fn figures(&self) -> Result<Vec<Figure>, Box<Failure>> {
        let mut figures = Vec::new();
        for nodes in NETWORK_NODES {
            let (sent, time) = self.network_alone(nodes, DENSE_EVERY_US)?;
            let what = "messages/s, the network alone";
            figures.push(Figure { what, nodes, reached: per_second(sent, time) });
        }
        for nodes in NETWORK_NODES {
            let (sent, time) = self.network_alone(nodes, SPARSE_EVERY_US)?;
            // Exclude the idle end of the run, which would inflate the ratio.
            let simulated_s = sent / u64::from(nodes) * SPARSE_EVERY_US / 1_000_000;
            let what = "simulated over real time";
            figures.push(Figure { what, nodes, reached: per_second(simulated_s, time) });
        }
        for nodes in [10, 1_000] {
            let streams = u32::from(nodes) * STREAMS_PER_NODE;
            let per_stream = (self.messages / 10 / streams).max(FEWEST_PER_STREAM);
            let plan = benchmark_plans::admissions(nodes, per_stream, Crypto::KeyedHash);
            let (outcome, time) = self.fastest(&plan, run)?;
            let reached = per_second(outcome.dispatched, time);
            figures.push(Figure { what: "durable admissions/s", nodes, reached });
        }
        Ok(figures)
    }

    fn between_tasks(&self) -> Result<Vec<Figure>, Box<Failure>> {
        let mut figures = Vec::new();
        for nodes in NETWORK_NODES {
            let per_node = self.messages / u32::from(nodes);
            let sent = u64::from(per_node) * u64::from(nodes);
            let received = Arc::default();
            let (_, time) = self.fastest(&datagrams::plan(nodes, per_node, &received), run)?;
            let received = received.load(Ordering::Relaxed) / u64::from(self.repeat);
            if received != sent {
                let saw = format!("{received} of {sent} messages arrived");
                return Err(Box::new(Failure::new(Exit::Broken, "bench world", saw)));
            }
            figures.push(Figure {
                what: "messages/s, between tasks",
                nodes,
                reached: per_second(sent, time),
            });
        }
        Ok(figures)
    }

    /// The number of messages sent and delivered without a protection engine, and the CPU time that took.
    fn network_alone(&self, nodes: u16, every_us: u64) -> Result<(u64, Duration), Box<Failure>> {
        let plan = benchmark_plans::messages(nodes, self.messages / u32::from(nodes), every_us);
        let (outcome, time) = self.fastest(&plan, run_transport_alone)?;
        Ok((outcome.events / 2, time))
    }

    fn fastest(&self, plan: &Plan, run: Run) -> Result<(Outcome, Duration), Box<Failure>> {
        let runs = (0..self.repeat).map(|_| timed(plan, run)).collect::<Result<Vec<_>, _>>()?;
        Ok(runs.into_iter().min_by_key(|(_, time)| *time).expect("everything is measured at least once"))
    }
}

/// Returns a passing run and its CPU time. Nothing else may run in this process.
pub(super) fn timed(plan: &Plan, run: Run) -> Result<(Outcome, Duration), Box<Failure>> {
    let processor_time = || {
        let time = clock_gettime(ClockId::ProcessCPUTime);
        Duration::new(time.tv_sec.cast_unsigned(), time.tv_nsec as u32)
    };
    let began = processor_time();
    let outcome = run(plan, RunOptions::default());
    let time = processor_time() - began;
    let failure = match outcome {
        Ok(outcome) if outcome.held() && outcome.dispatched == outcome.intended => {
            return Ok((outcome, time));
        }
        Ok(Outcome { violations, dispatched, intended, .. }) => {
            let arrived = format!("{dispatched} of {intended} messages arrived");
            let broken = violations.into_iter().next().map(|violation| (violation.invariant, violation.saw));
            let (what, saw) = broken.unwrap_or(("bench world", arrived));
            Failure::new(Exit::Broken, what, saw)
        }
        Err(error) => Failure::new(Exit::Incomplete, "groundhog itself", error.to_string()),
    };
    Err(Box::new(failure.detail("measured", &plan.scenario)))
}
