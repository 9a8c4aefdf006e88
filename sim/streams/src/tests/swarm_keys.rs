//! Tests of the keys that declare kinds of fault.

use crate::Streams;
use groundhog_core::plan::Kind;
use groundhog_core::plan::series::keys::SeriesKeys;
use groundhog_core::protection::Protection;

/// The scenario sections that enable faults. `[scenes]` combines stalls with the traffic that tests them.
const FAULT_SECTIONS: [&str; 10] =
    ["crashes", "disks", "network", "scenes", "handlers", "clocks", "adversaries", "ring", "store", "mail"];

#[test]
fn every_fault_key_has_a_kind_or_a_reason_for_having_none() {
    // The keys that every fault section has (`period_ms`, `target` and `arrivals`) have neither.
    let series_keys =
        Vec::from_iter(SeriesKeys::all().iter().flat_map(|keys| keys.section.keys).map(|key| key.path));
    for key in Streams.vocabulary().keys().filter(|key| !series_keys.contains(&key.path)) {
        let is_fault_key = FAULT_SECTIONS.iter().any(|section| key.path.starts_with(section));
        assert!(
            !is_fault_key || key.kind.is_some() == key.no_swarm.is_empty(),
            "{}: must have either a swarm kind or `no_swarm`",
            key.path
        );
    }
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
