//! `groundhog bench world`: measures the simulator's speed on one core. Every run must pass and deliver all
//! messages.

use super::{datagrams, per_second};
use crate::error::Result;
use crate::process::invocation::command;
use crate::process::print::text;
use crate::results::exit::{exit_on_interrupt, print_answer, print_failures};
use clap::Args;
use groundhog_core::words::count;
use groundhog_reports::text::table::table;
use groundhog_reports::{Exit, Failure};
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::{Crypto, Plan};
use groundhog_sim::protections::streams::benchmark_plans;
use groundhog_sim::run::{RunError, RunOptions, run};
use groundhog_streams::world::transport_benchmark::run_transport_alone;
use rustix::time::{ClockId, clock_gettime};
use serde::Serialize;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// The numbers of nodes with which the network is measured.
const NETWORK_NODES: [u16; 3] = [10, 100, 1_000];

/// The outgoing streams of each node in the admission benchmark, and the minimum number of messages per
/// stream. The minimum keeps the cost of opening streams from dominating the measurement.
const STREAMS_PER_NODE: u32 = 16;
const MIN_MESSAGES_PER_STREAM: u32 = 32;

/// The time between two messages of a node. The dense runs measure messages per second, and the sparse runs
/// measure how much faster than real time the simulation is.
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
struct Measurement {
    /// The quantity and its unit.
    what: &'static str,
    nodes: u16,
    /// The measured value.
    reached: u64,
}

pub fn main(arguments: &Arguments) -> Result<Exit> {
    let Arguments { repeat, messages, tasks, json } = arguments;
    let tasks_flag = if *tasks { " --tasks" } else { "" };
    let command_line = format!("bench world --repeat {repeat} --messages {messages}{tasks_flag}");
    let repeat_command = command(command_line.split(' '));
    let measure =
        || if *tasks { arguments.measure_datagrams() } else { arguments.measure_network_and_admissions() };
    // Ctrl-C prints `repeat_command` and exits at once, because there are no partial results.
    let measurements = match exit_on_interrupt(&repeat_command, measure)? {
        Ok(measurements) => measurements,
        Err(failure) => return Ok(print_failures(&[failure.repeat(repeat_command)], *json)),
    };
    if *json {
        text::json(&measurements);
        return Ok(Exit::Passed);
    }
    let row = |Measurement { what, nodes, reached }: &Measurement| {
        vec![(*what).to_owned(), count((*nodes).into()), count(*reached)]
    };
    let rows: Vec<_> = measurements.iter().map(row).collect();
    let table = table(&["what", "nodes", "measured"], &rows, text::width());
    print_answer(&format!("Simulator speed on one core of this machine\n\n{table}"))
}

/// Runs a plan, either in full ([`run`]) or without a protection engine ([`run_transport_alone`]).
type RunFunction = fn(&Plan, RunOptions) -> Result<Outcome, RunError>;

impl Arguments {
    fn measure_network_and_admissions(&self) -> Result<Vec<Measurement>, Box<Failure>> {
        let mut measurements = Vec::new();
        for nodes in NETWORK_NODES {
            let (sent, time) = self.time_network(nodes, DENSE_EVERY_US)?;
            let what = "messages/s, the network alone";
            measurements.push(Measurement { what, nodes, reached: per_second(sent, time) });
        }
        for nodes in NETWORK_NODES {
            let (sent, time) = self.time_network(nodes, SPARSE_EVERY_US)?;
            // Exclude the idle end of the run, which would inflate the ratio.
            let sent_per_node = sent / u64::from(nodes);
            let simulated_s = sent_per_node * SPARSE_EVERY_US / 1_000_000;
            let what = "simulated over real time";
            measurements.push(Measurement { what, nodes, reached: per_second(simulated_s, time) });
        }
        for nodes in [10, 1_000] {
            let streams = u32::from(nodes) * STREAMS_PER_NODE;
            let admissions = self.messages / 10;
            let per_stream = (admissions / streams).max(MIN_MESSAGES_PER_STREAM);
            let plan = benchmark_plans::admissions(nodes, per_stream, Crypto::KeyedHash);
            let (outcome, time) = self.fastest_run(&plan, run)?;
            let reached = per_second(outcome.dispatched, time);
            measurements.push(Measurement { what: "durable admissions/s", nodes, reached });
        }
        Ok(measurements)
    }

    fn measure_datagrams(&self) -> Result<Vec<Measurement>, Box<Failure>> {
        let mut measurements = Vec::new();
        for nodes in NETWORK_NODES {
            let per_node = self.messages / u32::from(nodes);
            let sent = u64::from(per_node) * u64::from(nodes);
            let received = Arc::default();
            let (_, time) = self.fastest_run(&datagrams::plan(nodes, per_node, &received), run)?;
            // The counter is the sum over all repeats.
            let received = received.load(Ordering::Relaxed) / u64::from(self.repeat);
            if received != sent {
                let message = format!("{received} of {sent} messages arrived");
                return Err(Box::new(Failure::new(Exit::Broken, "bench world", message)));
            }
            measurements.push(Measurement {
                what: "messages/s, between tasks",
                nodes,
                reached: per_second(sent, time),
            });
        }
        Ok(measurements)
    }

    /// The number of messages sent and delivered without a protection engine, and the CPU time that took.
    fn time_network(&self, nodes: u16, every_us: u64) -> Result<(u64, Duration), Box<Failure>> {
        let plan = benchmark_plans::messages(nodes, self.messages / u32::from(nodes), every_us);
        let (outcome, time) = self.fastest_run(&plan, run_transport_alone)?;
        Ok((outcome.dispatched, time))
    }

    fn fastest_run(&self, plan: &Plan, run: RunFunction) -> Result<(Outcome, Duration), Box<Failure>> {
        let runs = (0..self.repeat).map(|_| timed_run(plan, run)).collect::<Result<Vec<_>, _>>()?;
        Ok(runs.into_iter().min_by_key(|(_, time)| *time).expect("everything is measured at least once"))
    }
}

/// Runs a plan, and returns its outcome and CPU time. Fails if an invariant is violated or a message is lost.
/// The time is that of the whole process, so nothing else may run in it.
fn timed_run(plan: &Plan, run: RunFunction) -> Result<(Outcome, Duration), Box<Failure>> {
    let processor_time = || {
        let time = clock_gettime(ClockId::ProcessCPUTime);
        Duration::new(time.tv_sec.cast_unsigned(), time.tv_nsec as u32)
    };
    let began = processor_time();
    let outcome = run(plan, RunOptions::default());
    let time = processor_time() - began;
    let failure = match outcome {
        Ok(outcome) if outcome.has_passed() && outcome.dispatched == outcome.intended => {
            return Ok((outcome, time));
        }
        Ok(Outcome { violations, dispatched, intended, .. }) => match violations.into_iter().next() {
            Some(violation) => Failure::new(Exit::Broken, violation.invariant, violation.saw),
            None => Failure::new(
                Exit::Broken,
                "bench world",
                format!("{dispatched} of {intended} messages arrived"),
            ),
        },
        Err(error) => Failure::new(Exit::Incomplete, "groundhog itself", error.to_string()),
    };
    Err(Box::new(failure.detail("measured", &plan.scenario)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_of_the_network_alone_fails_if_a_message_is_lost() {
        let mut plan = benchmark_plans::messages(NETWORK_NODES[0], 40, SPARSE_EVERY_US);
        assert!(timed_run(&plan, run_transport_alone).is_ok());
        plan.links[0].ordered = false;
        plan.links[0].loss_per_mille = 500;
        let failure = timed_run(&plan, run_transport_alone).map(|_| ()).expect_err("messages are lost");
        assert!(format!("{failure:?}").contains("of 400 messages arrived"), "{failure:?}");
    }
}
