//! Declares the registry's limits.
//!
//! The instrument measures the peak number of ids in each node's registry from the engine's reports, derives
//! its memory, and lists the configured limits beside their production defaults for the report.

use super::keys::REGISTRY;
use super::{Config, RefusalKind};
use groundhog_core::figures::{ByName, Figure};
use groundhog_core::ledger::event::Event;
use groundhog_core::metrics::{FOOTPRINT, Gauge, Instrument, Metrics, row_of_maxima};
use groundhog_core::protection::{Content, Limit, Usage, Zero};
use groundhog_engine::registry::events::RegistryEvent;
use groundhog_engine::registry::memory::max_memory_bytes;
use groundhog_engine::registry::{DEFAULT_MAX_ENTRIES, DEFAULT_MAX_LIFETIME_S};

const HELD_IDS: Gauge = Gauge::new("held-ids", "ids held", "ids");

pub(super) fn limits() -> Vec<Limit> {
    vec![
        Limit::new(&REGISTRY.max_entries)
            .set_by("RegistryConfig::max_entries")
            .measured_by(HELD_IDS)
            .refuses(RefusalKind::Full.id())
            .with_zero(Zero::Means(DEFAULT_MAX_ENTRIES as u64))
            .holds(Content::Ids)
            .filled_by_messages(),
        Limit::new(&REGISTRY.max_lifetime_s)
            .set_by("RegistryConfig::max_lifetime_s")
            .refuses(RefusalKind::TooFar.id())
            .with_zero(Zero::Means(DEFAULT_MAX_LIFETIME_S.into())),
        Limit::new(&REGISTRY.valid_for_s).set_by("Message::expires_at_s").refuses(RefusalKind::Expired.id()),
        Limit::new(&REGISTRY.certificate_messages)
            .refuses(RefusalKind::OldCertificate.id())
            .sized(Usage::Unsized),
    ]
}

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
            Some((node, RegistryEvent::Expired { .. } | RegistryEvent::Handled { is_freed: true, .. })) => {
                metrics.update(HELD_IDS, node, |held| held.saturating_sub(1));
            }
            _ => {}
        }
    }

    fn finish(&mut self, figures: &mut ByName<Figure>) {
        let Some(used) = HELD_IDS.use_in(figures) else { return };
        // Expired ids fill the room that the others leave.
        let memory_bytes = max_memory_bytes(used.limit, self.signers.min(used.limit));
        let row = row_of_maxima(&["records", "memory"], &[used.most, memory_bytes]);
        let note = "At its peak. Memory is an upper bound in bytes, computed from the limit on ids and the number of signers.";
        figures
            .insert(FOOTPRINT, Figure { note, ..Figure::new("Footprint of the fullest registry", "", row) });
    }
}
