//! Decides whether a nightly run resumes the unfinished one in its output folder. It does if this call
//! requests the same work, which the saved [`ShardSet`] identifies.
//!
//! In every function, `time` is the run's time limit.

use super::Arguments;
use super::list::shares_of;
use crate::process::external::{self, with_program};
use crate::process::invocation::{command, passed_options};
use crate::process::print::text;
use crate::results::run_identity::ShardSet;
use crate::results::saved::Saved;
use crate::runner::campaign::executable;
use crate::seed_list::{self, NightlySpec, Shard};
use std::time::Duration;

/// The work that this call does if it starts from the beginning.
pub fn requested_shard_set(arguments: &Arguments, spec: NightlySpec, time: Duration, now_s: u64) -> ShardSet {
    let whole_command = whole_run_command(arguments, &spec, time);
    let Shard { number, count: shard_count } = arguments.shard;
    let warn = |error: &_| text::err(format_args!("warning: cannot identify this build: {error}\n"));
    let build = executable::build_id().inspect_err(warn).ok();
    let program = external::identity();
    ShardSet {
        spec,
        whole_command,
        shards: [number].into(),
        shard_count,
        started_s: Some(now_s),
        build,
        program,
    }
}

/// Whether this call continues the unfinished run in its output folder. Prints the reason if it does not.
pub fn should_resume(arguments: &Arguments, time: Duration, requested: &ShardSet, saved: &ShardSet) -> bool {
    let spec = spec_at_original_start(arguments, &requested.spec, &saved.spec);
    let is_same_shard = requested.shards == saved.shards && requested.shard_count == saved.shard_count;
    let is_same_work = is_same_shard
        && spec == saved.spec
        && requested.program == saved.program
        && whole_run_command(arguments, &spec, time) == saved.whole_command;
    let difference = if !is_same_work {
        "different options, seeds or commit"
    } else if requested.build_differs(saved) {
        "a different build"
    } else {
        return true;
    };
    text::err(format_args!(
        "note: not resuming the unfinished run in {}: it used {difference}\n",
        arguments.out.display()
    ));
    false
}

/// The seed list that this call would have derived when the saved run started.
///
/// The default first seed, the backlog and the shares depend on the date and the history, which may have
/// changed since then. They are therefore taken from `saved`, unless they come from a `--list` file, or
/// that run was last saved so long ago that it may be the previous day's.
fn spec_at_original_start(
    arguments: &Arguments,
    requested: &NightlySpec,
    saved: &NightlySpec,
) -> NightlySpec {
    let mut spec = requested.clone();
    if arguments.list.is_none() && Saved::is_recent(&arguments.out) {
        spec.first_seed = arguments.from.unwrap_or(saved.first_seed);
        spec.backlog = saved.backlog.clone();
        spec.sweep_turn = saved.sweep_turn;
        // Copy only the numbers. The names stay, so a different list of scenarios still compares unequal.
        for ((_, share), (_, saved_share)) in spec.shares.iter_mut().zip(&saved.shares) {
            *share = *saved_share;
        }
    }
    spec
}

/// The command that repeats all shards of this nightly run.
fn whole_run_command(arguments: &Arguments, spec: &NightlySpec, time: Duration) -> String {
    let ms = time.as_millis();
    let time = if ms.is_multiple_of(1_000) { format!("{}s", ms / 1_000) } else { format!("{ms}ms") };
    if arguments.list.is_some() {
        return with_program(
            command(["nightly", "--for", &time])
                + &passed_options(&["list", "corpus", "baselines", "random-runs", "with"]),
        );
    }
    let (option, value) = match spec.seeds {
        Some(seeds) => ("--seeds", seeds.to_string()),
        None => ("--for", time),
    };
    let from = spec.first_seed.to_string();
    let scenarios = arguments.scenarios.iter().map(String::as_str);
    let base_command =
        command(["nightly"].into_iter().chain(scenarios).chain([option, &value, "--from", &from]));
    // Repeat `--history` only if it changed the shares or decides what is known, which an empty one does not.
    let targets = seed_list::select(&arguments.scenarios);
    let is_weighted = targets.is_ok_and(|targets| shares_of(arguments, &targets) != spec.shares);
    let decides_known = arguments.older.is_some() && spec.last_good_night.is_some();
    let options: &[&str] =
        if is_weighted || decides_known { &["bug", "corpus", "history"] } else { &["bug", "corpus"] };
    with_program(
        base_command
            + &passed_options(options)
            + &passed_options(&["baselines", "random-runs", "with", "accept"]),
    )
}
