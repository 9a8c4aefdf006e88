//! Picks what survives a power failure: one version of each sector and of each file's length.
//!
//! Each unflushed change overwrites one *unit*: a name, a file's length or a sector. The changes to one unit
//! are its *versions*. Deciding each change independently would practically never lose a sector that was
//! rewritten often, so the decision is made once per unit.

use super::pick_share;
use crate::random::{Purpose, RandomSource};
use crate::sorted::{SortedMap, SortedSet};
use crate::units::{Life, NodeId};
use crate::world::disk::Choice;

/// The share of sectors, lengths and names that `surviving_versions` keeps, per 1,000. Each power failure
/// picks one entry.
const KEPT_PER_MILLE: [u16; 8] = [0, 0, 100, 500, 500, 500, 900, 1_000];

// The last word of a random value's key, which separates the decisions about one unit.
const ANY_VERSION_SURVIVES: u64 = 0;
const NEWEST_VERSION_SURVIVES: u64 = 1;
const WHICH_VERSION_SURVIVES: u64 = 2;
/// Each earlier length of a file adds its index to this word.
const FIRST_EARLIER_LENGTH: u64 = 3;

/// Identifies a unit, in the form that random values take as a key: `[kind, operation or inode, sector]`.
type UnitKey = [u64; 3];

/// The versions of each unit, oldest first.
fn versions_by_unit(pending: Vec<Choice>) -> SortedMap<UnitKey, Vec<Choice>> {
    let mut units: SortedMap<UnitKey, Vec<Choice>> = SortedMap::new();
    for choice in pending {
        let unit = match choice {
            // `Effect` is whether an interrupted operation took effect. Like a name change, it is a unit with
            // a single version.
            Choice::Name { operation } | Choice::Effect { operation } => [0, operation, 0],
            Choice::Size { inode, .. } => [1, inode, 0],
            Choice::Sector { inode, sector, .. } => [2, inode, sector.into()],
        };
        units.entry(unit).or_default().push(choice);
    }
    units
}

/// The `pending` changes that survive the power failure that ends one boot (`life`) of a node.
pub(super) fn surviving_versions(
    seed: u64,
    node: NodeId,
    life: Life,
    pending: Vec<Choice>,
) -> SortedSet<Choice> {
    let units = versions_by_unit(pending);
    let crash_key = u64::from(node.0) << 32 | u64::from(life.0);
    let random = RandomSource::new(seed);
    let kept_per_mille = pick_share(&KEPT_PER_MILLE, random.draw(Purpose::DiskSurvival, [crash_key]));
    let mut kept = SortedSet::new();
    for ([kind, subject, sector], versions) in units {
        let random_for =
            |decision: u64| random.draw(Purpose::DiskSurvival, [crash_key, kind, subject, sector, decision]);
        if !random_for(ANY_VERSION_SURVIVES).chance_per_mille(kept_per_mille) {
            continue;
        }
        let version_count = versions.len() as u64;
        // A failure that keeps much also tends to keep the newest version. Otherwise any is equally likely.
        let is_newest = random_for(NEWEST_VERSION_SURVIVES).chance_per_mille(kept_per_mille);
        let chosen = if is_newest {
            version_count - 1
        } else {
            random_for(WHICH_VERSION_SURVIVES).below(version_count)
        };
        for (index, version) in (0..=chosen).zip(versions) {
            // The chosen version survives, and so do the earlier writes to a sector. Earlier lengths are
            // decided one by one, because they include truncations: a file can keep its latest length
            // but lose the truncation that should have discarded its old content.
            let is_earlier_length = index < chosen && matches!(version, Choice::Size { .. });
            if !is_earlier_length || random_for(FIRST_EARLIER_LENGTH + index).chance_per_mille(kept_per_mille)
            {
                kept.insert(version);
            }
        }
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_version_of_a_much_rewritten_sector_can_survive_and_often_none_does() {
        let writes: Vec<_> =
            (1..=64).map(|operation| Choice::Sector { inode: 1, operation, sector: 0 }).collect();
        // For each number of surviving writes from 0 to 64, how many of the seeds give it.
        let mut outcomes = [0; 65];
        for seed in 0..4_000 {
            let kept = surviving_versions(seed, NodeId(0), Life(0), writes.clone());
            assert!(kept.iter().eq(&writes[..kept.len()]), "one version, with those before it");
            outcomes[kept.len()] += 1;
        }
        // The mean of `KEPT_PER_MILLE` is about 44%, so about 2,250 seeds lose every write. About 1,300
        // keep the newest one.
        assert!(outcomes[0] > 1_500 && outcomes[64] > 1_000, "{outcomes:?}");
        assert!(outcomes.iter().all(|count| *count > 0), "{outcomes:?}");
    }

    #[test]
    fn losing_everything_and_keeping_everything_are_common() {
        let sectors = (0..100).map(|sector| Choice::Sector { inode: 1, operation: 1, sector });
        let pending: Vec<_> = sectors.chain((2..100).map(|operation| Choice::Name { operation })).collect();
        let kept_count = |seed| surviving_versions(seed, NodeId(0), Life(0), pending.clone()).len();
        let kept: Vec<_> = (0..400).map(kept_count).collect();
        let failures_keeping = |count| kept.iter().filter(|kept| **kept == count).count();
        // Of the 8 entries of `KEPT_PER_MILLE`, 2 keep nothing and 1 keeps everything: about 100 and 50 of
        // 400 seeds.
        assert!((80..120).contains(&failures_keeping(0)), "{kept:?}");
        assert!((30..70).contains(&failures_keeping(pending.len())), "{kept:?}");
    }
}
