//! Measures the peak number of ids in each node's registry from the engine's reports, derives its memory, and
//! lists the configured limits beside their production defaults for the report.

use super::Config;
use super::keys::REGISTRY;
use crate::figures::{ByName, Figure, Shape};
use crate::ledger::event::Event;
use crate::metrics::{FOOTPRINT, Gauge, Instrument, Metrics, row_of_maxima};
use groundhog_engine::registry::events::RegistryEvent;
use groundhog_engine::registry::{DEFAULT_MAX_ENTRIES, DEFAULT_MAX_LIFETIME_S, max_memory_bytes};

const HELD_IDS_ID: &str = "held-ids";
const HELD_IDS: Gauge = Gauge::new(HELD_IDS_ID, "ids held", "ids");

pub(super) struct RegistryInstrument {
    pub config: Config,
    /// The number of accounts.
    pub signers: u64,
}

impl Instrument for RegistryInstrument {
    fn begin(&mut self, metrics: &mut Metrics) {
        let entries = self.config.entry_limit() as u64;
        metrics.declare(HELD_IDS, entries);
        // A forged copy can precede a message.
        metrics.routine_reasons.push("invalid");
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

    fn finish(&mut self, figures: &mut ByName<Figure>) {
        let Some(Shape::Limit { used, .. }) = figures.get(HELD_IDS_ID).map(|figure| &figure.shape) else {
            return;
        };
        let memory_bytes = max_memory_bytes(used.most, self.signers.min(used.limit));
        let row = row_of_maxima(&["records", "memory"], &[used.most, memory_bytes]);
        let note =
            "At its peak. Memory is an upper bound in bytes, computed from the number of ids and signers.";
        figures
            .insert(FOOTPRINT, Figure { note, ..Figure::new("Footprint of the fullest registry", "", row) });
    }
}
