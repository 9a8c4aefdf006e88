//! Tests of swarm levels and of the keys that declare kinds of fault.

use super::*;
use crate::plan::series::keys::SeriesKeys;
use crate::plan::{Draw, Kind};
use crate::protection::Protection;
use crate::protections::streams::Streams;
use std::collections::BTreeMap;

/// The keys that set the details of faults whose number another key sets.
const DETAILS: &[&str] = &[
    "crashes.power_per_mille",
    "crashes.down_us",
    "crashes.recent_replays",
    "disks.slow_factor",
    "disks.lasts_ms",
    "network.one_way_per_mille",
    "network.loss_per_mille",
    "network.duplicate_per_mille",
    "network.delay_us",
    "network.narrow_bytes_per_s",
    "network.lasts_ms",
    "scenes.quiet_per_mille",
    "scenes.quiet_chaos_ms",
    "scenes.behind",
    "scenes.beside",
    "scenes.flood",
    "scenes.every_us",
    "scenes.lasts_ms",
    "handlers.slow_factor",
    "handlers.lasts_ms",
    "clocks.skewed_per_mille",
    "clocks.wrong_at_boot_ms",
    "clocks.corrected_after_us",
    "clocks.step_ms",
    "clocks.drifts_ppm",
    "clocks.snapshot_behind_ms",
    "clocks.lasts_ms",
    "adversaries.other_lane_per_mille",
    "adversaries.readdressed_per_mille",
    "adversaries.parties",
    "adversaries.party_slots",
    "adversaries.party_factor",
    "adversaries.flood_every_us",
    "adversaries.flood_waves",
    // They bring their own traffic, which swarm does not scale.
    "adversaries.flood_episodes",
    "adversaries.flood_wave_ms",
    "adversaries.flood_relayed_per_mille",
    "adversaries.flood_again_per_mille",
    "adversaries.flood_application_per_mille",
    "adversaries.flood_stamp_ms",
    "adversaries.away_us",
    "ring.searches_per_mille",
    "ring.successors",
    "ring.maintenance_ms",
    "ring.hop_budget",
    "ring.hand_off_per_mille",
    "ring.hand_off_ms",
    "ring.away_ms",
    "store.stopped_us",
    "mail.lifetime_ms",
    "mail.carrier_bytes",
    "mail.drain_every_ms",
    "mail.take_after_us",
    "mail.origins",
    "mail.mails",
    "mail.away_ms",
    "mail.overtaking",
    "mail.flood_mails",
    // A steady rate that `size` varies. Like traffic, it is not scaled by swarm.
    "mail.lost_per_day",
    "mail.lost_for_days",
];

const FAULT_SECTIONS: [&str; 10] =
    ["crashes", "disks", "network", "scenes", "handlers", "clocks", "adversaries", "ring", "store", "mail"];

#[test]
fn every_fault_key_is_either_a_kind_or_a_detail() {
    let series_keys =
        Vec::from_iter(SeriesKeys::all().iter().flat_map(|keys| keys.section.keys).map(|key| key.path));
    for key in Streams.vocabulary().keys().filter(|key| !series_keys.contains(&key.path)) {
        let is_fault_key = FAULT_SECTIONS.iter().any(|section| key.path.starts_with(section));
        let (kind, detail) = (key.kind.is_some(), DETAILS.contains(&key.path));
        assert!(
            !is_fault_key || kind != detail,
            "{}: must be either a swarm kind or a detail of one",
            key.path
        );
    }
    let gone = DETAILS.iter().find(|detail| !Streams.vocabulary().keys().any(|key| key.path == **detail));
    assert_eq!(gone, None);
}

fn kinds() -> Vec<&'static Kind> {
    Streams.vocabulary().keys().filter_map(|key| key.kind.as_ref()).collect()
}

#[test]
fn every_kind_has_a_unique_id_a_factor_and_a_description() {
    let kinds = kinds();
    for (index, kind) in kinds.iter().enumerate() {
        assert!(kinds[..index].iter().all(|other| other.id != kind.id));
        assert!(kind.heavy > 1 && kind.about.ends_with('.'), "{}", kind.id);
    }
}

#[test]
fn levels_occur_in_proportion_to_their_weights() {
    const SEEDS: u64 = 2_000;
    let whole: u64 = WEIGHTS.iter().map(|(_, weight)| u64::from(*weight)).sum();
    for Kind { id: kind, .. } in kinds() {
        for (wanted, weight) in WEIGHTS {
            let seeds = (0..SEEDS).filter(|seed| level(*seed, kind) == wanted).count() as u64;
            let expected = SEEDS * u64::from(weight) / whole;
            let (least, most) = (expected * 7 / 10, expected * 13 / 10);
            assert!((least..=most).contains(&seeds), "{kind} {wanted:?}: {seeds} of {SEEDS}");
        }
    }
}

#[test]
fn an_unused_kind_has_no_level_and_does_not_affect_others() {
    let mut scenario = Scenario {
        name: String::new(),
        about: String::new(),
        protection: Streams.into(),
        nodes: 8,
        counts_for: 8,
        crypto: Vec::new(),
        disk: Vec::new(),
        seeds_per_thousand: 1_000,
        draws: BTreeMap::new(),
        deviations: BTreeMap::new(),
        may_rise_percent: BTreeMap::new(),
    };
    let few = levels(&scenario, 4);
    assert_eq!(few.keys().collect::<Vec<_>>(), ["unordered-channels"], "this kind is on by default");
    scenario.draws.insert("network.partitions", Draw::Between(0, 2));
    scenario.draws.insert("crashes.in_open_per_mille", Draw::Fixed(300));
    scenario.draws.insert("clocks.offset_ms", Draw::Between(-5, 5));
    let found = levels(&scenario, 4);
    assert_eq!(found.keys().collect::<Vec<_>>(), ["unordered-channels", "partitions"]);
    assert_eq!(found["unordered-channels"], few["unordered-channels"]);
    // A kind that depends on another key appears once that key is set.
    scenario.draws.insert("crashes.in_commit", Draw::Fixed(1));
    scenario.draws.insert("clocks.skewed_per_mille", Draw::Fixed(100));
    let found = levels(&scenario, 4);
    assert!(["deaths-in-open", "clock-offsets"].iter().all(|kind| found.contains_key(*kind)));
}

#[test]
fn heavy_is_more_than_light_and_off_is_none_for_every_value() {
    let of = |level| Intensity { level, heavy: 3 };
    let [off, light, heavy] = [Level::Off, Level::Light, Level::Heavy].map(of);
    for value in [0, 1, 2, 300, 999, 1_000, 9_000, 2_000_000] {
        assert_eq!((off.count(value), light.count(value)), (0, value));
        assert!(heavy.count(value) >= value.max(1), "{value}");
        assert!(heavy.count(value) <= value.max(MAX_HEAVY_COUNT), "{value}");
    }
    for value in [0, 1, 5, 500, 999, 1_000] {
        for of in [Intensity::share, Intensity::thin_share] {
            assert_eq!((of(off, value), of(light, value)), (0, value));
            assert!((value.max(1)..=1_000).contains(&of(heavy, value)), "{value}");
        }
        assert!(heavy.thin_share(value) <= value.max(500));
    }
    assert_eq!([off, light, heavy].map(|intensity| intensity.size(-7)), [0, -7, -21]);
    assert_eq!([1, 2, 3, 100].map(|copies| heavy.copies(copies)), [6, 6, 9, 100]);
    assert_eq!(
        [1, 2, 3, 100].map(|copies| (off.copies(copies), light.copies(copies))),
        [(1, 1), (1, 2), (1, 3), (1, 100)]
    );
    assert_eq!([0, 1, 2, 9].map(|every| heavy.every(every)), [4, 1, 2, 3]);
    assert_eq!(
        [0, 1, 2, 9].map(|every| (off.every(every), light.every(every))),
        [(0, 0), (0, 1), (0, 2), (0, 9)]
    );
}
