//! Tests of swarm levels.

use super::*;
use crate::plan::{Draw, Kind};
use crate::samples;

#[test]
fn levels_occur_in_proportion_to_their_weights() {
    const SEEDS: u64 = 2_000;
    let total_weight: u64 = WEIGHTS.iter().map(|(_, weight)| u64::from(*weight)).sum();
    let protection = samples::protection();
    for Kind { id: kind, .. } in protection.vocabulary().keys().filter_map(|key| key.kind.as_ref()) {
        let sampled: Vec<_> = (0..SEEDS).map(|seed| sample_level(seed, kind)).collect();
        for (level, weight) in WEIGHTS {
            let seeds = sampled.iter().filter(|other| **other == level).count() as u64;
            let expected = SEEDS * u64::from(weight) / total_weight;
            let within_30_percent = expected * 7 / 10..=expected * 13 / 10;
            assert!(within_30_percent.contains(&seeds), "{kind} {level:?}: {seeds} of {SEEDS}");
        }
    }
}

const HALF_ORDERED: (&str, Draw) = ("links.ordered_per_mille", Draw::Fixed(500));

/// The levels of one seed, in a scenario that sets only these keys.
fn levels_with(settings: &[(&'static str, Draw)]) -> Levels {
    const NODES: u32 = 8;
    const SEED: u64 = 4;
    let mut scenario = Scenario::new("", samples::protection(), NODES);
    // A program has replays by default.
    scenario.draws.insert("load.replays", Draw::Fixed(0));
    scenario.draws.extend(settings.iter().cloned());
    levels(&scenario, SEED)
}

#[test]
fn no_kind_has_a_level_by_default() {
    assert!(levels_with(&[]).is_empty());
    assert_eq!(levels_with(&[HALF_ORDERED]).keys().collect::<Vec<_>>(), ["unordered-channels"]);
}

#[test]
fn enabling_a_kind_does_not_change_the_level_of_another() {
    let with_partitions = levels_with(&[HALF_ORDERED, ("network.partitions", Draw::Between(0, 2))]);
    assert_eq!(with_partitions["unordered-channels"], levels_with(&[HALF_ORDERED])["unordered-channels"]);
}

#[test]
fn a_kind_has_a_level_only_once_the_key_that_it_depends_on_is_set() {
    // Partitions depend on no other key. Crashes during an open (`deaths-in-open`) need an earlier crash, and
    // clock offsets need skewed nodes.
    let mut settings = vec![
        ("network.partitions", Draw::Between(0, 2)),
        ("crashes.in_open_per_mille", Draw::Fixed(300)),
        ("clocks.offset_ms", Draw::Between(-5, 5)),
    ];
    assert_eq!(levels_with(&settings).keys().collect::<Vec<_>>(), ["partitions"]);

    settings.push(("crashes.in_commit", Draw::Fixed(1)));
    settings.push(("clocks.skewed_per_mille", Draw::Fixed(100)));
    let with_dependencies = levels_with(&settings);
    assert!(with_dependencies.contains_key("deaths-in-open"));
    assert!(with_dependencies.contains_key("clock-offsets"));
}

/// The intensities off, light and heavy of a kind whose heavy factor is 3.
fn intensities() -> [Intensity; 3] {
    [Level::Off, Level::Light, Level::Heavy].map(|level| Intensity { level, heavy_factor: 3 })
}

#[test]
fn a_heavy_count_is_at_least_the_light_one_and_is_capped() {
    let [off, light, heavy] = intensities();
    for count in [0, 1, 2, 300, 999, 1_000, 9_000, 2_000_000] {
        assert_eq!((off.count(count), light.count(count)), (0, count));
        assert!(heavy.count(count) >= count.max(1), "{count}");
        assert!(heavy.count(count) <= count.max(MAX_HEAVY_COUNT), "{count}");
    }
}

#[test]
fn a_heavy_share_is_at_least_the_light_one_and_is_capped() {
    let [off, light, heavy] = intensities();
    for per_mille in [0, 1, 5, 500, 999, 1_000] {
        for scale in [Intensity::share, Intensity::thin_share] {
            assert_eq!((scale(off, per_mille), scale(light, per_mille)), (0, per_mille));
            assert!((per_mille.max(1)..=1_000).contains(&scale(heavy, per_mille)), "{per_mille}");
        }
        // A thin share is one that must leave some cases unaffected. Heavy does not raise it above one half.
        assert!(heavy.thin_share(per_mille) <= per_mille.max(500));
    }
}

#[test]
fn a_magnitude_keeps_its_sign_when_it_is_scaled() {
    assert_eq!(intensities().map(|intensity| intensity.size(-7)), [0, -7, -21]);
}

#[test]
fn heavy_multiplies_copies_and_off_leaves_one() {
    let [off, light, heavy] = intensities();
    let sampled = [1, 2, 3, 100];
    // Heavy raises the number to at least 2, triples it, and caps it at 100.
    assert_eq!(sampled.map(|copies| heavy.copies(copies)), [6, 6, 9, 100]);
    assert_eq!(sampled.map(|copies| off.copies(copies)), [1, 1, 1, 1]);
    assert_eq!(sampled.map(|copies| light.copies(copies)), sampled);
}

#[test]
fn heavy_shortens_the_interval_of_a_fault_that_affects_every_nth_case() {
    let [off, light, heavy] = intensities();
    let sampled = [0, 1, 2, 9];
    // Heavy turns 0 (never) into 4. It divides any other interval by 3, but does not lower it below 2.
    assert_eq!(sampled.map(|interval| heavy.every(interval)), [4, 1, 2, 3]);
    assert_eq!(sampled.map(|interval| off.every(interval)), [0, 0, 0, 0]);
    assert_eq!(sampled.map(|interval| light.every(interval)), sampled);
}
