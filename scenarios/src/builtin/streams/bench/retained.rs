//! `groundhog bench retained`: whether an admission costs more if a node retains many streams.
//!
//! A stream is *retained* while it occupies the receiver's table, even if it has no more traffic.
//!
//! Each sample is the difference between two runs, one with twice the admissions, so setup costs cancel out.

use super::world::timed_run;
use crate::builtin::real_cost;
use crate::error::Result;
use crate::process::invocation::current_command_line;
use crate::process::print::text;
use crate::runner::exit::{exit_on_interrupt, print_failures};
use clap::Args;
use groundhog_engine::streams::slots::SlotLimits;
use groundhog_reports::internal::{duration, table};
use groundhog_reports::{Exit, Failure};
use groundhog_sim::internal::protections::streams::Config;
use groundhog_sim::internal::words::count;
use groundhog_sim::invariants::InvariantSelection;
use groundhog_sim::ledger::LedgerOptions;
use groundhog_sim::plan::{Action, Crypto, Entry, Plan};
use groundhog_sim::protections::streams::benchmark_plans;
use groundhog_sim::run::{RunOptions, run};
use groundhog_sim::units::{ActionId, NodeId};
use serde::Serialize;
use serde_json::json;
use std::time::Duration;

/// The benchmark fails if an admission with many streams costs more than this, relative to one with few.
const MAX_RATIO_PER_MILLE: u64 = 1_200;

/// Streams that the timed admissions are spread over: four neighbours send to the receiver in four classes.
const ACTIVE_STREAMS: u32 = 16;

/// Simulated time for opening the retained streams.
const SETUP_US: u64 = 2_000_000;

/// The node that retains the streams and admits the timed messages.
const RECEIVER: u64 = 1;

/// Compare the CPU time of a simulated admission with few and with many retained streams. Fails above a ratio of 1.2.
#[derive(Args)]
pub struct Arguments {
    /// Number of samples; the median is reported.
    #[arg(long, value_name = "N", default_value_t = 7, value_parser = clap::value_parser!(u32).range(1..=100))]
    repeat: u32,
    /// Number of admissions in each sample.
    #[arg(long, value_name = "N", default_value_t = 120_000, value_parser = clap::value_parser!(u32).range(1_000..=10_000_000))]
    admissions: u32,
    /// The smaller number of retained streams.
    #[arg(long, value_name = "N", default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=16_000))]
    few: u32,
    /// The larger number of retained streams.
    #[arg(long, value_name = "N", default_value_t = 16_000, value_parser = clap::value_parser!(u32).range(1..=16_000))]
    many: u32,
    /// Instead, check the memory and CPU time of this protection's production code, as a nightly run does.
    #[arg(long, value_name = "NAME", value_parser = real_cost::PROTECTIONS, conflicts_with_all = ["repeat", "admissions", "few", "many"])]
    protection: Option<String>,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

#[derive(Clone, Copy, Serialize)]
struct AdmissionCost {
    retained: u32,
    admissions: u64,
    ns_per_admission: u64,
}

/// Runs the benchmark.
pub fn main(arguments: &Arguments) -> Result<Exit> {
    if let Some(protection) = &arguments.protection {
        return real_cost::main(protection, arguments.json);
    }
    let costs = match exit_on_interrupt(&current_command_line(), || arguments.median_costs())? {
        Ok(costs) => costs,
        Err(failure) => return Ok(print_failures(&[failure.repeat(current_command_line())], arguments.json)),
    };
    let [with_few, with_many] = costs;
    let ratio_per_mille = with_many.ns_per_admission * 1_000 / with_few.ns_per_admission.max(1);
    let summary =
        format!("ratio {:.3}, limit {}", ratio_per_mille as f64 / 1e3, MAX_RATIO_PER_MILLE as f64 / 1e3);
    if arguments.json {
        text::json(
            &json!({ "rows": costs, "ratio_per_mille": ratio_per_mille, "ratio_at_most_per_mille": MAX_RATIO_PER_MILLE }),
        );
    } else {
        let rows = costs.map(|cost| {
            vec![count(cost.retained.into()), count(cost.admissions), duration(cost.ns_per_admission)]
        });
        let table = table(&["retained streams", "admissions", "CPU time each"], &rows, text::width());
        text::out(&format!("{table}\n  {summary}\n"));
    }
    if ratio_per_mille <= MAX_RATIO_PER_MILLE {
        return Ok(Exit::Passed);
    }
    Ok(print_failures(
        &[Failure::new(Exit::Slow, "bench retained", summary).repeat(current_command_line())],
        arguments.json,
    ))
}

impl Arguments {
    /// The median cost with `--few` and with `--many` retained streams, in that order.
    fn median_costs(&self) -> Result<[AdmissionCost; 2], Box<Failure>> {
        let mut with_few = Vec::new();
        let mut with_many = Vec::new();
        // Alternate, so that other load on the machine affects both sizes alike.
        for _ in 0..self.repeat {
            with_few.push(self.sample(self.few)?);
            with_many.push(self.sample(self.many)?);
        }
        Ok([with_few, with_many].map(|mut samples| {
            samples.sort_by_key(|cost| cost.ns_per_admission);
            samples[samples.len() / 2]
        }))
    }

    fn sample(&self, retained: u32) -> Result<AdmissionCost, Box<Failure>> {
        let (short_admissions, short_time) = measure(retained, self.admissions)?;
        let (long_admissions, long_time) = measure(retained, 2 * self.admissions)?;
        let admissions = long_admissions - short_admissions;
        let extra_ns = u64::try_from(long_time.saturating_sub(short_time).as_nanos()).unwrap_or(u64::MAX);
        Ok(AdmissionCost { retained, admissions, ns_per_admission: extra_ns / admissions.max(1) })
    }
}

/// The number of delivered messages and the CPU time of one run, without invariants or a fingerprint.
fn measure(retained: u32, admissions: u32) -> Result<(u64, Duration), Box<Failure>> {
    let (outcome, time) = timed_run(&plan(retained, admissions), |plan, options| {
        let ledger = LedgerOptions {
            invariants: InvariantSelection::None,
            unhashed: true,
            ..LedgerOptions::default()
        };
        run(plan, RunOptions { ledger, ..options })
    })?;
    let opened = outcome.measurements().floods.map_or(0, |floods| floods.opened);
    if opened != u64::from(retained) {
        let message = format!("only {opened} of {retained} streams were retained");
        return Err(Box::new(Failure::new(Exit::Broken, "bench retained", message)));
    }
    Ok((outcome.dispatched, time))
}

/// A flood opens the retained streams at the receiver, and then the timed messages follow.
fn plan(retained: u32, admissions: u32) -> Plan {
    let messages_per_stream = admissions / ACTIVE_STREAMS;
    let mut plan = benchmark_plans::admissions(
        groundhog_sim::internal::protections::streams::benchmark_plans::FEWEST_NODES,
        messages_per_stream,
        Crypto::KeyedHash,
    );
    // Keep the messages to the receiver, and delay them until the flood is over. Id 0 is left for the flood.
    plan.actions.retain(|action| action.act.common().to.is_some_and(|to| u64::from(to.0) == RECEIVER));
    for (action, id) in plan.actions.iter_mut().zip(1..) {
        action.id = ActionId(id);
        action.at_us += SETUP_US;
    }
    // Each message of the flood comes from a new account, and so opens a stream.
    let flood = Entry::of(&json!({
        "do": "flood", "to": RECEIVER, "class": "storage", "keys": 0, "count": retained, "every_us": 100, "bytes": 64,
    }));
    plan.actions.insert(0, Action { id: ActionId(0), at_us: 100_000, node: NodeId(0), act: flood });
    // The flood arrives through one connection slot, so raise its guaranteed streams (`floor`) to hold them.
    let slots = SlotLimits { slots: 64, floor: 16_384, pool: 0, inbox: 0, self_share: 0 };
    plan.config.change(|config: &mut Config| config.slots = Some(slots));
    // The traffic now ends later too.
    plan.quiesce_us += SETUP_US;
    // Metrics divide a run into time slices, and scan the whole store once per slice. That would add a cost
    // for each retained stream. A long idle tail avoids it by putting all traffic in the first slice.
    plan.end_us = plan.quiesce_us * 1_000;
    plan
}
