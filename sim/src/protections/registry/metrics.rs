//! Measures the peak number of ids in each node's registry from the engine's reports, and lists the
//! configured limits beside their production defaults for the report.

use super::Config;
use super::keys::REGISTRY;
use crate::ledger::event::Event;
use crate::metrics::{Gauge, Instrument, Metrics};
use groundhog_engine::registry::events::RegistryEvent;
use groundhog_engine::registry::{DEFAULT_MAX_ENTRIES, DEFAULT_MAX_LIFETIME_S};

const HELD_IDS: Gauge = Gauge::new("held-ids", "ids held", "ids");

pub(super) struct RegistryInstrument {
    pub config: Config,
}

impl Instrument for RegistryInstrument {
    fn begin(&mut self, metrics: &mut Metrics) {
        let entries = self.config.entry_limit() as u64;
        metrics.declare(HELD_IDS, entries);
        metrics.limit_against(&REGISTRY.max_entries, entries, DEFAULT_MAX_ENTRIES as u64);
        metrics.limit_against(
            &REGISTRY.max_lifetime_s,
            self.config.lifetime_limit_s(),
            DEFAULT_MAX_LIFETIME_S.into(),
        );
    }

    fn event(&mut self, event: &Event<'_>, metrics: &mut Metrics) {
        match event.reported() {
            Some((node, RegistryEvent::Reserved { held, .. })) => metrics.set(HELD_IDS, node, *held),
            // An id has expired, or was released after a rejection.
            Some((node, RegistryEvent::Forgotten { .. } | RegistryEvent::Handled { is_freed: true, .. })) => {
                metrics.update(HELD_IDS, node, |held| held.saturating_sub(1));
            }
            _ => {}
        }
    }
}
