//! `groundhog bench retained --protection`: looks for leaks and scans in the production code of a protection.
//!
//! A simulation charges modelled costs, so it notices neither. `nodes` drives each protection without the
//! simulator, `strangers` adds hostile traffic, and `measure` compares its memory and processor time.

mod measure;
mod nodes;
mod strangers;
#[cfg(test)]
mod tests;

use crate::calibration::thread_time_ns;
use crate::error::Result;
use crate::process::invocation::current_command_line;
use crate::process::print::text;
use crate::results::exit::{exit_on_interrupt, print_with_statistics};
use crate::runner::campaign::executable;
use clap::Args;
use groundhog_reports::Exit;
use measure::{Costs, Meter, Settings};
use nodes::{GuardNode, ReceiptsNode, RegistryNode, StreamsNode};
use serde_json::json;
use std::os::unix::process::CommandExt;
use std::process::Command;

/// The protections that can be measured. The guard has two kinds of store.
pub const PROTECTIONS: [&str; 5] = ["streams", "guard", "guard-journal", "registry", "receipts"];

/// Check the memory and CPU time of a protection's production code, as a nightly run does.
#[derive(Args)]
pub struct Arguments {
    /// The protection to measure.
    #[arg(long, value_name = "NAME", value_parser = PROTECTIONS)]
    protection: String,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

/// The process must be new, because a leak could hide in memory that is resident but free.
pub fn main(&Arguments { ref protection, json }: &Arguments) -> Result<Exit> {
    restart_without_huge_pages()?;
    let costs = exit_on_interrupt(&current_command_line(), || measure_protection(protection))??;
    let mut failures = costs.failures(protection);
    for failure in &mut failures {
        failure.repeat = Some(current_command_line());
    }
    Ok(print_with_statistics(&failures, json, || {
        if json {
            text::json(&json!({ "costs": costs, "failures": failures }));
        } else {
            text::out(&costs.describe(text::width()));
        }
    }))
}

/// With huge pages, resident memory grows in steps of 2 MiB, which is more than a small leak. The allocator reads
/// this option only when the process starts.
fn restart_without_huge_pages() -> Result<()> {
    const OPTION: &str = "MIMALLOC_ALLOW_THP";
    if std::env::var_os(OPTION).is_some_and(|value| value == "0") {
        return Ok(());
    }
    let mut arguments = std::env::args_os();
    let mut command = Command::new(executable::path()?);
    // The repeat command of a failure starts with this name.
    command.arg0(arguments.next().unwrap_or_default());
    Err(command.args(arguments).env(OPTION, "0").exec().into())
}

fn measure_protection(protection: &str) -> Result<Costs> {
    let meter = &ThisProcess;
    match protection {
        "streams" => {
            // Its visitors take the most time, and its caches are full sooner than a guard's scores.
            let settings = Settings { visitors: 2_500, ..Settings::with_store(StreamsNode::CAPACITY) };
            Costs::measure(StreamsNode::open, strangers::STREAMS, settings, meter)
        }
        "guard" => Costs::measure(
            GuardNode::with_files,
            strangers::GUARD,
            Settings::with_store(GuardNode::CAPACITY),
            meter,
        ),
        // A refused stranger does not reach the store, so one kind of store is enough for those paths.
        "guard-journal" => {
            Costs::measure(GuardNode::with_journal, &[], Settings::with_store(GuardNode::CAPACITY), meter)
        }
        "registry" => Costs::measure(
            RegistryNode::open,
            strangers::REGISTRY,
            Settings::in_memory(RegistryNode::CAPACITY),
            meter,
        ),
        "receipts" => Costs::measure(
            ReceiptsNode::open,
            strangers::RECEIPTS,
            Settings::in_memory(ReceiptsNode::CAPACITY),
            meter,
        ),
        _ => Err(format!("unknown protection `{protection}`").into()),
    }
}

struct ThisProcess;

impl Meter for ThisProcess {
    fn memory_bytes(&self) -> Result<u64> {
        let stats = memory_stats::memory_stats().ok_or("this system does not report resident memory")?;
        Ok(stats.physical_mem as u64)
    }

    /// Unlike real time, this does not pass while other processes have the core.
    fn time_ns(&self) -> u64 {
        thread_time_ns()
    }
}
