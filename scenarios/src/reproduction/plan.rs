//! `groundhog plan`: prints the plan of one seed as JSON.

use crate::error::Result;
use crate::process::print::text;
use crate::results::exit::print_answer;
use crate::runner::options::PlanOptions;
use clap::Args;
use groundhog_reports::Exit;

#[derive(Args)]
pub struct Arguments {
    /// A scenario name or a scenario file (.toml).
    scenario: String,
    /// The seed that generates the plan [default: 0]
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
    #[command(flatten)]
    plan_options: PlanOptions,
}

pub fn main(Arguments { scenario, seed, plan_options }: &Arguments) -> Result<Exit> {
    let target = plan_options.unchecked_target(scenario)?;
    let json = plan_options.checked_plan(&target, seed.unwrap_or(0))?.to_json();
    // A fixed plan ignores the seed. It can still be printed, so this is only a note.
    if let Err(why) = target.check_scenario_option("--seed", seed.is_some()) {
        text::err(format_args!("note: {why}\n"));
    }
    print_answer(&json)
}
