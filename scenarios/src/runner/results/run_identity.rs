//! Identifies the nightly run that saved results belong to, and decides which results may be merged.

use crate::runner::seed_list::{NightlySpec, first_seed_of_day};
use crate::support::print::text;
use groundhog_reports::hex;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

/// Processes closer in time than this can belong to one nightly run, even on different dates. It is half the daily period.
pub const SAME_RUN_WINDOW: Duration = Duration::from_hours(12);

/// Some or all of the shards of a nightly run.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Share {
    /// The run's work list.
    pub night: NightlySpec,
    /// The command that repeats the whole run.
    pub whole: String,
    /// The shard numbers, from 1.
    pub shards: BTreeSet<u32>,
    /// The number of shards in the run.
    pub of: u32,
    /// The start, in Unix seconds. Older files do not have it.
    #[serde(default)]
    pub started_s: Option<u64>,
    /// Identifies the executable. Older files do not have it.
    #[serde(default)]
    pub build: Option<String>,
    /// The end of `whole` that names an external program, or empty. It is only compared and printed, never executed.
    #[serde(default)]
    pub program: String,
}

impl Share {
    /// Identifies the work list and the build, however the work was divided or interrupted.
    pub fn run_id(&self) -> String {
        hex(&Sha256::digest(text::as_json(&(&self.night, &self.build)))[..8])
    }

    /// Whether the two are known to come from different executables.
    pub fn build_differs(&self, other: &Self) -> bool {
        self.build.is_some() && other.build.is_some() && self.build != other.build
    }

    /// The start time, if the first seed is the default for that date.
    fn dated_start(&self) -> Option<u64> {
        self.started_s.filter(|started| first_seed_of_day(*started) == self.night.first_seed)
    }

    /// Combines the shards in several folders.
    ///
    /// # Errors
    /// Fails if there is no shard, a shard appears twice, or the shards belong to different runs.
    pub fn join(shares: &[(&Self, &Path)]) -> Result<Self, String> {
        let earliest = shares.iter().min_by_key(|(share, _)| share.night.first_seed);
        let (first, first_folder) = earliest.ok_or("none of the folders holds the results of a shard")?;
        let first_seed = first.night.first_seed;
        let mut joined = Self { shards: BTreeSet::new(), ..(*first).clone() };
        for (share, folder) in shares {
            let both = format!("{} and {}", first_folder.display(), folder.display());
            let seed = share.night.first_seed;
            let is_same_work =
                share.of == first.of && NightlySpec { first_seed, ..share.night.clone() } == first.night;
            if !is_same_work || (seed != first_seed && !spans_midnight(shares, first_seed, seed)) {
                return Err(format!(
                    "{both} belong to different nightly runs: {} and {}",
                    first.describe(),
                    share.describe()
                ));
            }
            if let Some(twice) = share.shards.intersection(&joined.shards).next() {
                return Err(format!("{} duplicates shard {twice} from another folder", folder.display()));
            }
            if seed != first_seed {
                text::err(format_args!(
                    "note: {both} started on different sides of midnight UTC, from seeds {first_seed} and {seed}\n"
                ));
            }
            if share.build_differs(first) {
                text::err(format_args!("warning: {both} were written by different builds of groundhog\n"));
            }
            joined.shards.extend(&share.shards);
        }
        Ok(joined)
    }

    fn describe(&self) -> String {
        let commit = self.night.commit.as_deref().unwrap_or("unknown");
        format!(
            "`{}` (first seed {}, shards {}, commit {commit})",
            self.whole, self.night.first_seed, self.of
        )
    }
}

/// Whether two first seeds differ only because the date changed while the shards were starting. Such shards still divide the
/// regression cases and injected bugs correctly, and their seeds do not overlap.
fn spans_midnight(shares: &[(&Share, &Path)], earlier_seed: u64, later_seed: u64) -> bool {
    let starts = |seed: u64| {
        shares
            .iter()
            .filter(move |(share, _)| share.night.first_seed == seed)
            .filter_map(|(share, _)| share.dated_start())
    };
    let closest = starts(earlier_seed).max().zip(starts(later_seed).min());
    closest.is_some_and(|(before, after)| after.abs_diff(before) < SAME_RUN_WINDOW.as_secs())
}
