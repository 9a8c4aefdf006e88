//! `groundhog bench swarm`: how many seeds detect each injected bug, with and without swarm testing.
//!
//! Each bug is injected into the scenario that is meant to detect it. A seed counts if it violates the bug's
//! outcome invariant.

use crate::error::Result;
use crate::input::arguments::parse_bug;
use crate::input::catalogue::scenario_of;
use crate::input::targets::{self, Target};
use crate::process::invocation::current_command_line;
use crate::process::print::text;
use crate::runner::campaign::pool;
use crate::runner::exit::{exit_on_interrupt, print_answer};
use crate::runner::options::{Jobs, check_seed_range};
use clap::Args;
use groundhog_engine::bugs::Bug;
use groundhog_reports::{Exit, count, table};
use groundhog_sim::plan::{Crypto, Plan};
use groundhog_sim::protection::{self, detected_by};
use groundhog_sim::run::{RunOptions, run};
use serde_json::{Value, json};
use std::time::{Duration, Instant};

/// Count the seeds that detect each injected bug, with and without --swarm.
#[derive(Args)]
pub struct Arguments {
    /// Injected bugs to measure [default: all]
    #[arg(value_parser = parse_bug)]
    bugs: Vec<Bug>,
    /// Number of seeds for each bug.
    #[arg(long, value_name = "N", default_value_t = 300, value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    seeds: u64,
    /// The first seed.
    #[arg(long, value_name = "N", default_value_t = 0)]
    from: u64,
    #[command(flatten)]
    jobs: Jobs,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

/// The result of one bug's seeds in one mode.
#[derive(Clone, Copy, Default)]
struct Detections {
    /// The number of seeds that detected the bug.
    detecting_seeds: u64,
    /// The total real time of all seeds, including the others.
    real_time: Duration,
}

/// The results of one bug: first without swarm testing, then with it.
type BothModes = [Detections; 2];

pub fn main(arguments: &Arguments) -> Result<Exit> {
    let Arguments { seeds, from, .. } = *arguments;
    check_seed_range(from, seeds)?;
    let bugs = if arguments.bugs.is_empty() { protection::bugs() } else { arguments.bugs.clone() };
    let measure = |bug: &Bug| {
        let without_swarm = arguments.count_detections(*bug, /* swarm */ false)?;
        let with_swarm = arguments.count_detections(*bug, /* swarm */ true)?;
        Ok([without_swarm, with_swarm])
    };
    let results =
        exit_on_interrupt(&current_command_line(), || bugs.iter().map(measure).collect::<Result<Vec<_>>>())??;
    if !arguments.json {
        let row = |(bug, [plain, swarm]): (&Bug, &BothModes)| {
            vec![
                bug.id().to_owned(),
                count(seeds),
                count(plain.detecting_seeds),
                count(swarm.detecting_seeds),
            ]
        };
        let rows: Vec<_> = bugs.iter().zip(&results).map(row).collect();
        let head = ["injected bug", "seeds", "detected without swarm", "detected with swarm"];
        return print_answer(&table(&head, &rows, text::width()));
    }
    // The JSON keeps its released names: a `flaw` is an injected bug, a `law` is an invariant, and
    // `convicted` means detected.
    let mut rows = Vec::new();
    for (bug, result) in bugs.iter().zip(&results) {
        let mut row = json_total(bug.id(), &[*result], seeds);
        row["scenario"] = scenario_of(*bug)?.into();
        let (outcome_invariant, _) = detected_by(*bug);
        row["law"] = outcome_invariant.into();
        rows.push(row);
    }
    text::json(
        &json!({ "seeds": seeds, "from": from, "flaws": rows, "all": json_total("all", &results, seeds) }),
    );
    Ok(Exit::Passed)
}

/// The sum of some results, as a JSON object with the released field names.
fn json_total(name: &str, results: &[BothModes], seeds_per_bug: u64) -> Value {
    let seeds = seeds_per_bug * results.len() as u64;
    let mut row = json!({ "flaw": name, "seeds": seeds });
    for (index, mode) in ["without_swarm", "with_swarm"].into_iter().enumerate() {
        let detected: u64 = results.iter().map(|result| result[index].detecting_seeds).sum();
        let real_time: Duration = results.iter().map(|result| result[index].real_time).sum();
        row[format!("convicted_{mode}")] = detected.into();
        row[format!("per_1000_seeds_{mode}")] = (detected * 1_000 / seeds.max(1)).into();
        row[format!("real_time_ms_{mode}")] = json!(real_time.as_millis());
    }
    row
}

impl Arguments {
    fn count_detections(&self, bug: Bug, swarm: bool) -> Result<Detections> {
        let target = Target { swarm, ..targets::find(scenario_of(bug)?, &[])?.remove(0) };
        let (invariant, _) = detected_by(bug);
        let run_seed = |_worker, index: &u64| {
            let began = Instant::now();
            let plan = Plan { crypto: Crypto::KeyedHash, ..target.plan(self.from + index, &[bug]) };
            run(&plan, RunOptions::default()).map(|outcome| (outcome.violations, began.elapsed()))
        };
        let mut detections = Detections::default();
        let mut status = Ok(());
        pool::run(self.jobs.threads(), 0..self.seeds, run_seed, |_, result| match result {
            Ok((violations, real_time)) => {
                if violations.iter().any(|violation| violation.invariant == invariant) {
                    detections.detecting_seeds += 1;
                }
                detections.real_time += real_time;
            }
            Err(error) => status = Err(error),
        });
        status?;
        Ok(detections)
    }
}
