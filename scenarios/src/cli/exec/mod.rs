//! `groundhog exec`, and the `-- COMMAND` with which other commands test an external program.
//!
//! `exec` is `run` with other defaults, and with the external program as its only protection. Setting that up
//! takes three steps at start-up: [`registration`] selects the protection and its scenarios before the
//! arguments are parsed, [`add_program_options`] extends the parser, and [`install`] configures the program
//! from the parsed options.

mod options;
mod scenarios;
mod supervisor;

use crate::error::Result;
use crate::process::external;
use crate::process::print::text;
use crate::process::registration::Own;
use crate::reproduction::run;
use clap::builder::ArgPredicate;
use clap::parser::ValueSource;
use clap::{ArgMatches, Args, Command, FromArgMatches};
use groundhog_core::program::survey::Survey;
use groundhog_exec::{ExternalProgram, NOT_TESTED_WITHOUT_TRACE, SetupError, protection};
use groundhog_reports::Exit;
use options::ProgramOptions;
use scenarios::{SERVER_SCENARIOS, TRACED_SCENARIOS, UNTRACED_SCENARIOS, default_name};
use std::ffi::OsString;
use std::path::Path;

/// The commands other than `exec` that accept `-- COMMAND`.
const ACCEPTING_COMMANDS: &[&str] = &[
    "run",
    "replay",
    "shrink",
    "sweep",
    "corpus",
    "nightly",
    "merge",
    "baseline",
    "size",
    "plan",
    "list",
    "explain",
    // The hidden child process of `run --check`.
    "say-checkpoints",
];

/// The runs of an external program are short, so one seed proves little.
const DEFAULT_SEEDS: &str = "20";

/// The note that `size` prints for an external program.
const CPU_ASSUMPTION: &str = "Only the program's file operations are timed. Its own CPU time counts as exec.cpu_us for each \
    request, or as 0 if that is not set.";

#[derive(Args)]
#[group(skip)]
#[command(
    after_help = "replay, shrink, sweep, corpus, nightly, merge and size also accept `-- COMMAND` and its options.",
    mut_arg("target", |target| target
        .long("scenario")
        .value_name("FILE")
        .help("Scenario file (.toml) or built-in scenario")
        .required(false)
        .default_value(default_name(TRACED_SCENARIOS))
        .default_value_if("no_trace", "true", default_name(UNTRACED_SCENARIOS))
        .default_value_if("server", ArgPredicate::IsPresent, default_name(SERVER_SCENARIOS))),
    mut_arg("seed", |seed| seed.help("Run only this seed")),
    mut_arg("seeds", |seeds| seeds
        .help("Number of seeds to run. Unless this is given, exec stops at the first failure")
        .default_value(DEFAULT_SEEDS)
        .default_value_if("seed", ArgPredicate::IsPresent, None)
        .default_value_if("for_time", ArgPredicate::IsPresent, None)),
    mut_arg("for_time", |time| time.help("Run seeds for this long, such as 90s, 10m or 1h")),
    mut_arg("bug", |bug| bug.hide(true)),
    mut_arg("corpus", |corpus| corpus.hide(true)),
)]
pub struct Arguments {
    #[command(flatten)]
    run: run::Arguments,
    /// Do not measure what the program remembers after the seeds
    #[arg(long)]
    no_survey: bool,
    /// Work that the survey may spend on newer packets. A packet counts 1, a file operation 2, a call to a
    /// server 5, and an HTTP request 10
    #[arg(
        long,
        value_name = "N",
        default_value_t = Survey::DEFAULT_BUDGET,
        value_parser = clap::value_parser!(u64).range(1..=10_000_000),
        conflicts_with_all = ["no_survey", "seed"]
    )]
    survey_budget: u64,
    // Declared only for the parser. `install` reads these options, as it does for the other commands.
    #[command(flatten)]
    _program: ProgramOptions,
}

/// Whether the command line names an external program. The parser needs to know, because it validates
/// invariant ids.
///
/// `--` can also precede ordinary positional arguments, so outside `exec` it counts only before an
/// executable.
fn names_external_program() -> bool {
    let mut words = std::env::args_os().skip(1);
    let subcommand = words.next().unwrap_or_default();
    let is_program = |word: OsString| {
        let extension = Path::new(&word).extension().unwrap_or_default().to_ascii_lowercase();
        // A plan or a scenario is never the program.
        extension != "json" && extension != "toml" && ExternalProgram::new(&word, &[]).is_ok()
    };
    let accepts_program = ACCEPTING_COMMANDS.iter().any(|name| subcommand == *name);
    let mut after_separator = words.skip_while(|word| word != "--").skip(1);
    subcommand == "exec" || (accepts_program && after_separator.next().is_some_and(is_program))
}

/// The protection and scenarios that replace the usual ones if the command line names an external program.
pub fn registration() -> Option<Own> {
    // Matches both `--option` and `--option=VALUE` before the separator.
    let has_option = |option: &str| {
        let mut words = std::env::args_os().take_while(|word| word != "--");
        words.any(|word| word.to_string_lossy().split('=').next() == Some(option))
    };
    let scenarios = if has_option("--no-trace") {
        UNTRACED_SCENARIOS
    } else if has_option("--server") {
        SERVER_SCENARIOS
    } else {
        TRACED_SCENARIOS
    };
    names_external_program().then(|| Own { protections: vec![protection()], scenarios, corpus: &[] })
}

/// Adds a note to the help of `command` that it can run an external program too.
fn mention_program_options(command: Command) -> Command {
    let note = "For an external program, end the line with `-- COMMAND`. The options of `exec`, such as --server, then apply, \
        and --help lists them.";
    let text = command.get_after_help().map_or(note.to_owned(), |existing| format!("{existing}\n\n{note}"));
    command.after_help(text).mut_subcommands(mention_program_options)
}

/// Adds `-- COMMAND` and its options to the other commands, if the command line uses it. Otherwise their help
/// only mentions it.
pub fn add_program_options(cli: Command) -> Command {
    fn add_recursively(command: Command) -> Command {
        ProgramOptions::augment_args(command).subcommand_negates_reqs(true).mut_subcommands(add_recursively)
    }
    let extend = if names_external_program() { add_recursively } else { mention_program_options };
    let cli = cli.mut_subcommands(|command| {
        if ACCEPTING_COMMANDS.contains(&command.get_name()) { extend(command) } else { command }
    });
    if !names_external_program() {
        return cli;
    }
    // Real processes are slow, so lower the defaults. `sweep` cannot afford every disk image of a database
    // page, and `nightly` cannot afford random numbers of nodes and packets.
    cli.mut_subcommand("sweep", |sweep| {
        sweep
            .mut_arg("depth", |depth| depth.default_value("0"))
            .mut_arg("most_images", |images| images.default_value("4"))
    })
    .mut_subcommand("nightly", |nightly| nightly.mut_arg("random_runs", |runs| runs.default_value("0")))
}

/// Prepares the external program, if the command line names one.
pub fn install(mut matches: &ArgMatches) -> Result<()> {
    if !names_external_program() {
        return Ok(());
    }
    let is_sizing = matches.subcommand_name() == Some("size");
    let has_default_seeds = matches
        .subcommand_matches("exec")
        .is_some_and(|exec| exec.value_source("seeds") == Some(ValueSource::DefaultValue));
    if has_default_seeds {
        // Real processes are slow. Once a seed has failed, shrink it instead of waiting for the others.
        external::stop_at_first_violation();
    }
    // The options belong to the innermost subcommand, such as `run` in `corpus run`.
    while let Some((_, inner)) = matches.subcommand() {
        matches = inner;
    }
    let options = ProgramOptions::from_arg_matches(matches)?;
    if !options.unconfined {
        supervisor::delegate_if_needed().map_err(SetupError::Confinement)?;
    }
    if is_sizing {
        text::err(format_args!("note: {CPU_ASSUMPTION}\n"));
    }
    // Store the options for the printed commands that reproduce a failure, and for child processes.
    external::record(options.to_arguments());
    external::note_missing_variables();
    if options.has_unused_listen_placeholder() {
        text::err("warning: {listen} is replaced only with --http\n");
    }
    let is_traced = !options.no_trace;
    let program = options.into_program()?;
    external::hide_secrets_of(program.effects_words());
    if !is_traced {
        text::err(format_args!("note: {NOT_TESTED_WITHOUT_TRACE}\n"));
    }
    program.install().map_err(|error| match error {
        SetupError::Tracing(cause) => {
            format!("{cause}\n--no-trace runs without strace, but tests only process crashes").into()
        }
        other => other.into(),
    })
}

pub fn main(arguments: &Arguments) -> Result<Exit> {
    let survey_budget = if arguments.no_survey { None } else { Some(arguments.survey_budget) };
    run::main_with_survey(&arguments.run, survey_budget)
}
