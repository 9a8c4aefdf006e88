//! Builds or reads the seed list of a nightly run, which fixes its work in advance.

use super::{Arguments, time_limit};
use crate::error::{Result, error_with_path};
use crate::input::durations::YEAR;
use crate::input::targets::Target;
use crate::process::print::text;
use crate::results::history_file::History;
use crate::runner::options::check_seed_range;
use crate::seed_list::backlog::Backlog;
use crate::seed_list::{self, NightlySpec, SEEDS_PER_DAY};
use groundhog_reports::format::first_of;
use groundhog_reports::history::NightlyRun;
use groundhog_reports::input::FileKind;
use serde::{Deserialize, Serialize};
use std::path::Path;

/// The share of a scenario that runs every seed.
const FULL_SHARE: u64 = 1_000;

/// The content of a file that `--write-list` writes.
#[derive(Serialize, Deserialize)]
pub struct List {
    #[serde(flatten)]
    pub spec: NightlySpec,
    /// The value of `--for`, rounded up. The scripts that submit shards to a cluster derive their
    /// scheduler's deadline from it. Older files do not have it.
    #[serde(default)]
    pub time_limit_s: Option<u64>,
}

/// Reads the seed list from `--list`, or derives it from the date and the history.
pub fn load_seed_list(arguments: &Arguments, now_s: u64) -> Result<List> {
    match &arguments.list {
        Some(file) => read_list(file),
        None => derive_list(arguments, now_s),
    }
}

pub fn read_list(file: &Path) -> Result<List> {
    let json = FileKind::Report.read_text(file).map_err(error_with_path(file))?;
    let list: List = serde_json::from_str(&json).map_err(|error| format!("{}: {error}", file.display()))?;
    if list.time_limit_s.is_some_and(|seconds| !(1..=YEAR.as_secs()).contains(&seconds)) {
        return Err(format!("{}: time_limit_s must be between 1 second and 365 days", file.display()).into());
    }
    Ok(list)
}

fn derive_list(arguments: &Arguments, now_s: u64) -> Result<List> {
    let targets = seed_list::select(&arguments.scenarios)?;
    let mut shares = shares_of(arguments, &targets);
    let history = arguments.history.as_deref().map(History::read).transpose()?.unwrap_or_default();
    // Without a time limit nothing is skipped, so the backlog does not matter.
    let backlog = if arguments.seeds.is_some() { Backlog::default() } else { history.backlog() };
    let sweep_turn = history.next_sweep_turn().filter(|_| arguments.seeds.is_none());
    let may_have_older_build = arguments.older.is_some() || arguments.write_list.is_some();
    let last_good_night =
        (arguments.history.is_some() && may_have_older_build).then(|| history.last_good_night(&targets));
    let past_runs = history.into_runs();
    if arguments.seeds.is_none() {
        shares = seed_list::weighted_by_failures(&targets, &past_runs);
    } else if !runs_every_seed(arguments) {
        // These are built-in scenarios, whose arguments are their names.
        shares = seed_list::weighted_by_history(shares, &past_runs);
    }
    if let Some(seeds) = arguments.seeds {
        print_note_on_reduced_shares(&shares, seeds);
    }
    let first_seed = arguments.from.unwrap_or_else(|| default_first_seed(now_s, &past_runs));
    check_seed_range(first_seed, arguments.seeds.unwrap_or(SEEDS_PER_DAY))?;
    let spec = NightlySpec {
        first_seed,
        seeds: arguments.seeds,
        shares,
        bugs: arguments.bug.iter().map(|bug| bug.id().to_owned()).collect(),
        commit: arguments.commit.clone().or_else(current_commit),
        backlog,
        sweep_turn,
        ed25519_one_in: Some(seed_list::ED25519_ONE_IN),
        small_limits_one_in: Some(seed_list::SMALL_LIMITS_ONE_IN),
        rest_one_in: Some(seed_list::REST_ONE_IN),
        last_good_night,
        accepted: arguments.accept.clone(),
    };
    let time = time_limit(arguments, None);
    let rounded_up_s = time.as_secs() + u64::from(time.subsec_nanos() > 0);
    Ok(List { spec, time_limit_s: Some(rounded_up_s) })
}

/// Names the scenarios that will run fewer than the `seeds` that `--seeds` requests, if there are any.
fn print_note_on_reduced_shares(shares: &[(String, u64)], seeds: u64) {
    let reduced: Vec<&str> =
        shares.iter().filter(|(_, share)| *share < FULL_SHARE).map(|(name, _)| &**name).collect();
    if seeds > 1 && !reduced.is_empty() {
        let names = first_of(&reduced, 3);
        text::err(format_args!(
            "note: {names} run only a fraction of the {seeds} seeds; `nightly all` runs every seed\n"
        ));
    }
}

/// The first of today's seeds that no run in the history has used. Every machine derives the same range of
/// seeds from the date.
fn default_first_seed(now_s: u64, past_runs: &[NightlyRun]) -> u64 {
    let first_of_day = seed_list::first_seed_of_day(now_s);
    let seeds_of_day = first_of_day..first_of_day + SEEDS_PER_DAY;
    let next_seeds = past_runs.iter().map(|run| run.next_seed);
    next_seeds.filter(|seed| seeds_of_day.contains(seed)).max().unwrap_or(first_of_day)
}

/// Whether `--seeds` applies to each scenario in full, because the user named them.
const fn runs_every_seed(arguments: &Arguments) -> bool {
    arguments.seeds.is_some() && !arguments.scenarios.is_empty()
}

/// Each scenario's share, before the history adjusts it.
pub fn shares_of(arguments: &Arguments, targets: &[Target]) -> Vec<(String, u64)> {
    let is_even = arguments.seeds.is_none() || runs_every_seed(arguments);
    let share = |target: &Target| if is_even { FULL_SHARE } else { target.seeds_per_thousand() };
    targets.iter().map(|target| (target.argument.clone(), share(target))).collect()
}

/// The git commit that is checked out in the working directory.
fn current_commit() -> Option<String> {
    let git = std::process::Command::new("git").args(["rev-parse", "HEAD"]).output().ok()?;
    git.status.success().then(|| String::from_utf8_lossy(&git.stdout).trim().to_owned())
}
