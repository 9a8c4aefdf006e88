//! Identifies the nightly run that saved results belong to, and decides which results may be merged.
//!
//! `groundhog merge` combines shards only if they have the same work list (`NightlySpec`). The default first
//! seed depends on the UTC date, so shards that started around midnight may differ in that one field.

use crate::process::print::text;
use crate::seed_list::{NightlySpec, first_seed_of_day};
use groundhog_reports::format::hex;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

/// Two invocations that are less than this apart can belong to one nightly run, even on different dates.
/// Nightly runs are a day apart, so half a day separates one from the next.
pub const SAME_RUN_WINDOW: Duration = Duration::from_hours(12);

/// Identifies a nightly run, and the shards of it that a set of results covers.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ShardSet {
    /// The run's work list.
    #[serde(rename = "night")]
    pub spec: NightlySpec,
    /// The command that repeats the whole run.
    #[serde(rename = "whole")]
    pub whole_command: String,
    /// The numbers of the covered shards, from 1.
    pub shards: BTreeSet<u32>,
    /// The number of shards in the run.
    #[serde(rename = "of")]
    pub shard_count: u32,
    /// The start, in Unix seconds. Older files do not have it.
    #[serde(default)]
    pub started_s: Option<u64>,
    /// Identifies the executable. Older files do not have it.
    #[serde(default)]
    pub build: Option<String>,
    /// Identifies an external program, or is empty. It is only compared, never executed.
    #[serde(default)]
    pub program: String,
}

impl ShardSet {
    /// Identifies the work list and the build, however the work was divided or interrupted.
    pub fn run_id(&self) -> String {
        hex(&Sha256::digest(text::as_json(&(&self.spec, &self.build)))[..8])
    }

    /// Whether the two are known to come from different executables.
    pub fn build_differs(&self, other: &Self) -> bool {
        self.build.is_some() && other.build.is_some() && self.build != other.build
    }

    /// The start time, if the run's first seed is the default one, which is derived from the date of the
    /// start.
    fn start_if_default_seed(&self) -> Option<u64> {
        self.started_s.filter(|started| first_seed_of_day(*started) == self.spec.first_seed)
    }

    /// Combines the shards in several folders.
    ///
    /// # Errors
    /// Fails if there is no shard, a shard appears twice, or the shards belong to different runs.
    pub fn join(shard_sets: &[(&Self, &Path)]) -> Result<Self, String> {
        let earliest = shard_sets.iter().min_by_key(|(shard_set, _)| shard_set.spec.first_seed);
        let (first, first_folder) = earliest.ok_or("none of the folders holds the results of a shard")?;
        let first_seed = first.spec.first_seed;
        let mut joined = Self { shards: BTreeSet::new(), ..(*first).clone() };
        for (shard_set, folder) in shard_sets {
            let both_folders = format!("{} and {}", first_folder.display(), folder.display());
            let seed = shard_set.spec.first_seed;
            // Compare the work lists apart from their first seeds.
            let is_same_work = shard_set.shard_count == first.shard_count
                && NightlySpec { first_seed, ..shard_set.spec.clone() } == first.spec;
            let is_same_run =
                is_same_work && (seed == first_seed || spans_midnight(shard_sets, first_seed, seed));
            if !is_same_run {
                return Err(format!(
                    "{both_folders} belong to different nightly runs: {} and {}",
                    first.describe(),
                    shard_set.describe()
                ));
            }
            if let Some(duplicate) = shard_set.shards.intersection(&joined.shards).next() {
                return Err(format!("{} duplicates shard {duplicate} from another folder", folder.display()));
            }
            if seed != first_seed {
                text::err(format_args!(
                    "note: {both_folders} started on different sides of midnight UTC, from seeds {first_seed} and {seed}\n"
                ));
            }
            if shard_set.build_differs(first) {
                text::err(format_args!(
                    "warning: {both_folders} were written by different builds of groundhog\n"
                ));
            }
            joined.shards.extend(&shard_set.shards);
        }
        Ok(joined)
    }

    fn describe(&self) -> String {
        let commit = self.spec.commit.as_deref().unwrap_or("unknown");
        format!(
            "`{}` (first seed {}, shards {}, commit {commit})",
            self.whole_command, self.spec.first_seed, self.shard_count
        )
    }
}

/// Whether two first seeds differ only because the date changed while the shards were starting. Such shards
/// still divide the regression cases and injected bugs correctly, and their seeds do not overlap.
fn spans_midnight(shard_sets: &[(&ShardSet, &Path)], earlier_seed: u64, later_seed: u64) -> bool {
    let start_times = |seed: u64| {
        shard_sets
            .iter()
            .filter(move |(shard_set, _)| shard_set.spec.first_seed == seed)
            .filter_map(|(shard_set, _)| shard_set.start_if_default_seed())
    };
    let Some(last_start_before) = start_times(earlier_seed).max() else { return false };
    let Some(first_start_after) = start_times(later_seed).min() else { return false };
    first_start_after.abs_diff(last_start_before) < SAME_RUN_WINDOW.as_secs()
}
