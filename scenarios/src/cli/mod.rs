//! The top layer: parses the command line and dispatches to the module of a subcommand.
//!
//! [`main`] parses the command line, calls the `main` function of the subcommand, and turns its verdict,
//! error or panic into the exit code.

#[cfg(feature = "builtin")]
mod bench;
mod calibrate;
pub mod exec;
mod explain;
mod help;
#[cfg(feature = "builtin")]
mod judge;
mod list;
mod numeric_flags;
mod size;

#[cfg(feature = "builtin")]
use crate::builtin::store;
#[cfg(feature = "builtin")]
use crate::builtin::streams::bench::admissions;
use crate::error::{Result, error_with_path};
use crate::input::catalogue::CATALOGUE;
use crate::nightly;
use crate::nightly::commands::{baseline, compare, corpus, history, merge, random_settings, self_test};
use crate::process::invocation;
use crate::process::print::text;
use crate::reproduction::{plan, replay, run, shrink, sweep};
use crate::results::exit::{print_answer, print_failures};
use crate::runner::campaign::check;
use crate::runner::{diagnosis, options};
#[cfg(feature = "builtin")]
use bench::Bench;
use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use clap_complete::Shell;
use groundhog_reports::Exit;
use groundhog_sim::run::RunError;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::LazyLock;

/// Printed if there are no arguments.
const INTRODUCTION: &str = "\
Groundhog tests replay protection. It runs many simulated nodes through crashes,
failing disks, wrong clocks and hostile networks, and checks at every step that
no message is acted on twice and none is lost without a known cause. The same
seed gives the same run, bit for bit.

Try this first:

  groundhog run SCENARIO --seed 7

`groundhog list` shows the scenarios, and `groundhog --help` all commands.
";

/// Help is wrapped to this many columns even in a wider terminal.
const MAX_HELP_WIDTH: usize = 100;

static VERSION: LazyLock<String> =
    LazyLock::new(|| format!("{} ({} executor)", env!("CARGO_PKG_VERSION"), groundhog_core::executor::NAME));

/// Deterministic simulation and chaos testing for replay protection.
#[derive(Parser)]
#[command(name = "groundhog", version = VERSION.as_str())]
struct Cli {
    #[command(subcommand)]
    command: Option<Command>,
}

#[derive(Subcommand)]
enum Command {
    /// Run scenarios or a plan and check every invariant.
    Run(run::Arguments),
    /// Test a program in any language, with its real storage.
    Exec(exec::Arguments),
    /// Replay a plan and print its timeline.
    Replay(replay::Arguments),
    /// Shrink a failing plan to a minimal case.
    Shrink(shrink::Arguments),
    /// Test recovery from every crash point and possible disk state.
    Sweep(sweep::Arguments),
    /// Run, list or add regression cases.
    Corpus(corpus::Arguments),
    /// Check that every injected bug is detected.
    SelfTest(self_test::Arguments),
    /// Run all checks and new seeds within a time limit.
    Nightly(nightly::Arguments),
    /// Run scenarios with random legal settings.
    RandomSettings(random_settings::Arguments),
    /// Merge the shards of a nightly run into one report.
    Merge(merge::Arguments),
    /// Show failures and trends across nightly runs.
    History(history::Arguments),
    /// Compare the results of two runs or baselines.
    Compare(compare::Arguments),
    /// Check for slowdowns, or save results as baselines.
    #[command(subcommand)]
    Baseline(baseline::Action),
    /// Find the highest load or the lowest limit that passes.
    Size(size::Arguments),
    /// Benchmark the engine or the simulator.
    #[command(subcommand)]
    #[cfg(feature = "builtin")]
    Bench(Bench),
    /// Measure this machine's disk and CPU for --profile.
    Calibrate(calibrate::Arguments),
    /// Print the actions and faults of one seed as JSON.
    Plan(plan::Arguments),
    /// Check recorded traffic against a built-in protection.
    #[cfg(feature = "builtin")]
    Judge(judge::Arguments),
    /// Inspect a real node's store, or clear one stream or peer.
    #[command(subcommand)]
    #[cfg(feature = "builtin")]
    Store(store::StoreCommand),
    /// List scenarios, invariants, injected bugs, keys and more.
    List(list::Arguments),
    /// Explain a name or a term from the output.
    Explain(explain::Arguments),
    /// Generate a shell completion script.
    Completions {
        /// The shell to generate the script for.
        shell: Shell,
    },
    /// Generate man pages.
    Man {
        /// The output folder, such as ~/.local/share/man/man1.
        folder: PathBuf,
    },
    /// The child process of `bench admissions --kill`.
    #[command(hide = true)]
    #[cfg(feature = "builtin")]
    BenchWorker(admissions::kill::worker::Arguments),
    /// The child process of `run --check`: runs a plan from standard input and prints its checkpoints.
    #[command(hide = true)]
    SayCheckpoints(check::Arguments),
}

/// Parses the arguments of this process. Exits if they are invalid or ask for help.
///
/// Beyond what `Cli` declares, it accepts `-- COMMAND` for an external program, and units on integer flags.
fn parse_arguments() -> clap::ArgMatches {
    // Report a negative number as an invalid value, not as an unknown option.
    let cli = exec::add_program_options(Cli::command())
        .mut_subcommands(|command| command.allow_negative_numbers(true));
    let cli = numeric_flags::with_units(cli);
    help::with_grouped_commands(cli, text::width().min(MAX_HELP_WIDTH)).get_matches()
}

pub fn main() -> ExitCode {
    std::panic::set_hook(Box::new(|panic| {
        text::err(format_args!("error: internal error in groundhog, please report it: {panic}\n"));
    }));
    let matches = parse_arguments();
    // Keep the parsed command line, so that other modules can ask which options were passed.
    invocation::record(Cli::command(), matches.clone());
    let command = Cli::from_arg_matches(&matches).unwrap_or_else(|error| error.exit()).command;
    // Set the time limit for shrinking, and prepare the external program if there is one. Both apply to the
    // whole process.
    if let Err(error) = options::apply_shrink_time(&matches).and_then(|()| exec::install(&matches)) {
        text::error(error);
        return Exit::Wrong.code().into();
    }
    let result = std::panic::catch_unwind(|| run_command(command));
    verdict(result).code().into()
}

fn run_command(command: Option<Command>) -> Result<Exit> {
    match command {
        Some(Command::Run(arguments)) => run::main(&arguments),
        Some(Command::Exec(arguments)) => exec::main(&arguments),
        Some(Command::Replay(arguments)) => replay::main(&arguments),
        Some(Command::Corpus(arguments)) => corpus::main(&arguments),
        Some(Command::Shrink(arguments)) => shrink::main(&arguments),
        Some(Command::Plan(arguments)) => plan::main(&arguments),
        Some(Command::Sweep(arguments)) => sweep::main(&arguments),
        Some(Command::Compare(arguments)) => compare::main(&arguments),
        Some(Command::Baseline(action)) => baseline::main(&action),
        Some(Command::Size(arguments)) => size::main(&arguments),
        #[cfg(feature = "builtin")]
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
        Some(Command::Completions { shell }) => print_completions(shell),
        Some(Command::Man { folder }) => write_man_pages(&folder),
        #[cfg(feature = "builtin")]
        Some(Command::BenchWorker(arguments)) => admissions::kill::worker::main(&arguments),
        Some(Command::SayCheckpoints(arguments)) => check::main(&arguments),
        None => print_introduction(),
    }
}

/// The verdict of a command that returned, failed or panicked. Prints the error if there is one.
fn verdict(result: std::thread::Result<Result<Exit>>) -> Exit {
    match result {
        // A failure to write to standard output makes the verdict at least incomplete.
        Ok(Ok(exit)) => text::final_exit(exit),
        // A run that had to be aborted is reported as a failure, not as an error in the input.
        Ok(Err(ref error)) if let Some(error @ RunError::Simulator(_)) = error.downcast_ref() => {
            let is_json = !invocation::passed_options(&["json"]).is_empty();
            print_failures(&[diagnosis::abort_failure(error)], is_json)
        }
        Ok(Err(error)) => {
            text::error(error);
            Exit::Wrong
        }
        // The panic hook has already printed the message.
        Err(_) => Exit::Incomplete,
    }
}

fn print_introduction() -> Result<Exit> {
    let introduction = INTRODUCTION.replace("groundhog ", &format!("{} ", invocation::program()));
    let example = CATALOGUE.first().map_or("scenario.toml", |example| example.name);
    print_answer(&introduction.replace("SCENARIO", example))
}

fn print_completions(shell: Shell) -> Result<Exit> {
    let mut script = Vec::new();
    let cli = Cli::command();
    // Rebuild the command without the hidden subcommands, so that the script does not offer them.
    let mut command = clap::Command::new("groundhog")
        .args(cli.get_arguments().cloned())
        .subcommands(invocation::subcommands().cloned());
    clap_complete::generate(shell, &mut command, "groundhog", &mut script);
    print_answer(&String::from_utf8(script)?)
}

fn write_man_pages(folder: &Path) -> Result<Exit> {
    std::fs::create_dir_all(folder).map_err(error_with_path(folder))?;
    clap_mangen::generate_to(Cli::command(), folder).map_err(error_with_path(folder))?;
    Ok(Exit::Passed)
}
