//! What the command line can say.

mod baseline;
mod bench;
mod calibrate;
mod compare;
mod corpus;
mod explain;
mod history;
#[cfg(feature = "builtin")]
mod judge;
mod list;
mod merge;
mod nightly;
mod plan;
mod random_settings;
mod replay;
mod run;
mod self_test;
mod shrink;
mod size;
mod sweep;

#[cfg(feature = "builtin")]
use crate::builtin::streams::bench::admissions;
#[cfg(feature = "builtin")]
use crate::builtin::streams::store;
use crate::compat::command_line;
use crate::runner::campaign::check;
use crate::runner::exit::answered;
use crate::runner::options;
use crate::support::catalogue::CATALOGUE;
use crate::support::durations::time;
use crate::support::print::text;
use crate::support::target::unusable;
use crate::support::{Result, invocation};
use bench::Bench;
use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use clap_complete::Shell;
use groundhog_reports::Exit;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::LazyLock;

/// What it is, for somebody who called it with nothing.
const INTRODUCTION: &str = "\
Groundhog tests replay protection. It runs many simulated nodes through crashes,
failing disks, wrong clocks and hostile networks, and checks at every step that
no message is acted on twice and none is lost without a known cause. The same
seed gives the same run, bit for bit.

Try this first:

  groundhog run SCENARIO --seed 7

Then `groundhog list` for what there is, and `groundhog --help` for every command.
";

static VERSION: LazyLock<String> =
    LazyLock::new(|| format!("{} ({} executor)", env!("CARGO_PKG_VERSION"), groundhog_sim::executor::NAME));

/// Deterministic simulation and chaos testing for replay protection in peer-to-peer networks.
#[derive(Parser)]
#[command(name = "groundhog", version = VERSION.as_str())]
struct Cli {
    #[command(subcommand)]
    command: Option<Command>,
}

#[derive(Subcommand)]
enum Command {
    /// Run a scenario, all of them, or a plan, and check every invariant.
    Run(run::Arguments),
    /// Run a plan again and show what happens in it, as a timeline or as a picture.
    Replay(replay::Arguments),
    /// Cut a failing plan down to the smallest that breaks the same invariant.
    Shrink(shrink::Arguments),
    /// Crash a node at every point, and recover from everything its disk could hold then.
    Sweep(sweep::Arguments),
    /// Run the regression cases, or add one.
    Corpus(corpus::Arguments),
    /// Switch on each injected bug: is it detected, and how soon?
    SelfTest(self_test::Arguments),
    /// Regression cases, self-test, and new seeds of every scenario until the time is over.
    Nightly(nightly::Arguments),
    /// Run scenarios with random legal settings, and tally the results.
    RandomSettings(random_settings::Arguments),
    /// Join what the shards of a night found, as if one machine had done all of it.
    Merge(merge::Arguments),
    /// What did the nights find? When did an invariant last break, and since which commit?
    History(history::Arguments),
    /// What changed from one version to the next? Compares what `run --out` wrote.
    Compare(compare::Arguments),
    /// Keep what scenarios come to, to compare later versions with it.
    #[command(subcommand)]
    Baseline(baseline::What),
    /// Find the load that a limit sustains, or the limit that a load needs.
    Size(size::Arguments),
    /// How fast are the engine and the simulator on this machine?
    #[command(subcommand)]
    Bench(Bench),
    /// Measure this machine's disk and CPU, and write a profile for --profile.
    Calibrate(calibrate::Arguments),
    /// Print everything that will happen in a run, as data.
    Plan(plan::Arguments),
    /// What would the right answer to recorded traffic have been?
    #[cfg(feature = "builtin")]
    Judge(judge::Arguments),
    /// Look into the store of a real node, check it, or clear one stream.
    #[command(subcommand)]
    #[cfg(feature = "builtin")]
    Store(store::What),
    /// List scenarios, invariants, injected bugs, and everything else that has a name.
    List(list::Arguments),
    /// Explain any word of any output.
    Explain(explain::Arguments),
    /// Print what a shell reads to complete this command.
    Completions {
        /// The shell that is to complete what is typed.
        shell: Shell,
    },
    /// Write manual pages.
    Man {
        /// The folder to write them to, such as ~/.local/share/man/man1.
        folder: PathBuf,
    },
    /// Work until it is killed: the other process of `bench admissions --kill`.
    #[command(hide = true)]
    #[cfg(feature = "builtin")]
    BenchWorker(admissions::kill::worker::Arguments),
    /// Run the plan on the standard input and say its checkpoints: the other process of `run --check`.
    #[command(hide = true)]
    SayCheckpoints(check::Arguments),
}

/// Parses the arguments of this process. Exits if they are invalid or ask for help.
fn parse_arguments() -> clap::ArgMatches {
    // A negative number is a wrong value, and no option that nobody knows.
    let cli = Cli::command().mut_subcommands(|command| command.allow_negative_numbers(true));
    command_line::parse(cli.term_width(text::width().min(100)), time)
}

/// Does what the command line says.
pub fn main() -> ExitCode {
    std::panic::set_hook(Box::new(|panic| {
        text::err(format_args!("error: groundhog has a defect, please report it: {panic}\n"));
    }));
    #[cfg(feature = "builtin")]
    crate::builtin::register();
    let called = parse_arguments();
    invocation::record(Cli::command(), called.clone());
    if let Some(limit) = command_line::shrink_time(&called) {
        crate::runner::shrinking::set_time_limit(limit);
    }
    let command = Cli::from_arg_matches(&called).unwrap_or_else(|error| error.exit()).command;
    if let Err(error) = options::apply_environment() {
        text::err(format_args!("error: {error}\n"));
        return Exit::Wrong.code().into();
    }
    let done = std::panic::catch_unwind(|| match command {
        Some(Command::Run(arguments)) => run::main(&arguments),
        Some(Command::Replay(arguments)) => replay::main(&arguments),
        Some(Command::Corpus(arguments)) => corpus::main(&arguments),
        Some(Command::Shrink(arguments)) => shrink::main(&arguments),
        Some(Command::Plan(arguments)) => plan::main(&arguments),
        Some(Command::Sweep(arguments)) => sweep::main(&arguments),
        Some(Command::Compare(arguments)) => compare::main(&arguments),
        Some(Command::Baseline(what)) => baseline::main(&what),
        Some(Command::Size(arguments)) => size::main(&arguments),
        Some(Command::Bench(benchmark)) => bench::main(&benchmark),
        Some(Command::Calibrate(arguments)) => calibrate::main(&arguments),
        Some(Command::SelfTest(arguments)) => self_test::main(&arguments),
        Some(Command::Nightly(arguments)) => nightly::main(&arguments),
        Some(Command::RandomSettings(arguments)) => random_settings::main(&arguments),
        Some(Command::Merge(arguments)) => merge::main(&arguments),
        Some(Command::History(arguments)) => history::main(&arguments),
        #[cfg(feature = "builtin")]
        Some(Command::Judge(arguments)) => judge::main(&arguments),
        #[cfg(feature = "builtin")]
        Some(Command::Store(action)) => store::main(&action),
        Some(Command::List(arguments)) => list::main(&arguments),
        Some(Command::Explain(arguments)) => explain::main(&arguments),
        Some(Command::Completions { shell }) => completions(shell),
        Some(Command::Man { folder }) => manual(&folder),
        #[cfg(feature = "builtin")]
        Some(Command::BenchWorker(arguments)) => admissions::kill::worker::main(&arguments),
        Some(Command::SayCheckpoints(arguments)) => check::main(&arguments),
        None => {
            let introduction = INTRODUCTION.replace("groundhog ", &format!("{} ", invocation::program()));
            let first = CATALOGUE.first().map_or("scenario.toml", |first| first.name);
            answered(&introduction.replace("SCENARIO", first))
        }
    });
    let exit = match done {
        Ok(Ok(exit)) => text::ending(exit),
        Ok(Err(error)) => {
            text::err(format_args!("error: {error}\n"));
            Exit::Wrong
        }
        Err(_) => Exit::Incomplete,
    };
    exit.code().into()
}

/// Prints what a shell reads at its start.
fn completions(shell: Shell) -> Result<Exit> {
    let mut script = Vec::new();
    let all = Cli::command();
    let mut command = clap::Command::new("groundhog")
        .args(all.get_arguments().cloned())
        .subcommands(invocation::subcommands().cloned());
    clap_complete::generate(shell, &mut command, "groundhog", &mut script);
    answered(&String::from_utf8(script)?)
}

/// Writes a page for each command.
fn manual(folder: &Path) -> Result<Exit> {
    let written = std::fs::create_dir_all(folder);
    written.and_then(|()| clap_mangen::generate_to(Cli::command(), folder)).map_err(unusable(folder))?;
    Ok(Exit::Passed)
}
