//! `groundhog size`: finds the load that a limit sustains, or the limit that a load needs.

use crate::error::Result;
use crate::sizing;
use clap::Args;
use groundhog_reports::Exit;

#[derive(Args)]
#[group(skip)]
#[command(
    args_conflicts_with_subcommands = true,
    subcommand_negates_reqs = true,
    arg_required_else_help = true
)]
pub struct Arguments {
    #[command(subcommand)]
    #[cfg(feature = "builtin")]
    ramp: Option<crate::builtin::streams::size::Ramp>,
    #[command(flatten)]
    sizing: sizing::Arguments,
}

pub fn main(arguments: &Arguments) -> Result<Exit> {
    // The subcommands `slot-floor` and `custody` run a fixed list of values instead of a search.
    #[cfg(feature = "builtin")]
    if let Some(ramp) = &arguments.ramp {
        return ramp.run();
    }
    sizing::main(&arguments.sizing)
}
