//! The limits that a study could not size, or not as high as is needed. Each function returns clauses with a remedy.

use super::advice::own_shares;
use super::study::Study;
use crate::input::streams_keys;
use crate::sizing::limit::{FLOOR, POOL, SLOTS, STREAMS, SizedLimit, find, with_headroom};
use groundhog_core::plan::cycles::Load;
use groundhog_core::plan::keys::TRAFFIC;
use groundhog_core::plan::traffic::log::Resolution;
use groundhog_core::words::count;
use groundhog_engine::streams::key::Class;

const MORE_RECEIVERS: &str = "spread the load over more receivers, and size one with a lower traffic.scale";

impl Study<'_> {
    /// Whether the log has only counts. It is a curve of the rate, and so no question about senders.
    pub fn asks_only_about_rates(&self) -> bool {
        self.scenario.log.as_ref().is_some_and(|log| log.resolution == Resolution::Counts)
    }

    pub fn unknown_senders(&self) -> Option<String> {
        let is_unknown =
            |limit: &SizedLimit| limit.measured > 0 && limit.missing_key == Some(TRAFFIC.senders.path);
        self.limits.iter().any(is_unknown).then(|| {
            "the log names no senders, so the use of some limits is unknown; name their column with \
             traffic.columns=sender=NAME, or set traffic.senders if they all send about equally"
                .to_owned()
        })
    }

    pub fn unknown_connections(&self) -> Option<String> {
        if self.limits.iter().all(|limit| limit.missing_key != Some(streams_keys::RELAYS)) {
            return None;
        }
        let peers = Load::of(&self.scenario).senders() as u64 + u64::from(self.scenario.nodes);
        // A sender has one stream for each class.
        let floor = with_headroom(Class::ALL.len() as u64);
        let direct = match self.slots_and_floor(with_headroom(peers), floor) {
            Some(settings) => format!("if each has its own connection, set {settings}, and otherwise"),
            None => "they cannot each have one, so".to_owned(),
        };
        Some(format!(
            "the receiver has too few slots for all senders, so the use of slots, floors and the pool is unknown; {direct} \
             set {} to the number of connections that they share",
            streams_keys::RELAYS
        ))
    }

    /// Explains each recommended value that is below the needed one.
    pub fn held_back_limits(&self) -> Vec<String> {
        let held_back = self.sized().filter(|limit| limit.is_held_back() && !limit.is_lower_bound());
        let (at_highest, shares): (Vec<_>, Vec<_>) =
            held_back.partition(|limit| limit.recommended >= Some(limit.highest));
        let mut clauses = Vec::from_iter(at_highest.iter().map(|limit| {
            let [highest, needed] = [limit.highest, limit.needed()].map(count);
            format!(
                "the load needs {needed} of {}, which cannot exceed {highest}; {MORE_RECEIVERS}",
                limit.path
            )
        }));
        if !shares.is_empty() {
            let risk = if shares.iter().any(|limit| limit.path == SLOTS) {
                "further senders may get no slot"
            } else {
                "a flood could lock out honest senders"
            };
            let needed = |path| Some(find(&self.limits, path)?.needed());
            let settings = needed(SLOTS)
                .zip(needed(FLOOR))
                .and_then(|(slots, floor)| self.slots_and_floor(slots, floor));
            clauses.push(format!(
                "the needed {} would not fit into the largest {STREAMS} beside the other floors and shares, so {risk}; {}",
                Vec::from_iter(shares.iter().map(|limit| limit.path)).join(" and "),
                settings.map_or_else(|| MORE_RECEIVERS.to_owned(), |settings| format!("set {settings}")),
            ));
        }
        clauses
    }

    /// The settings with at least these values that fit into the largest table. The one that exceeds its present value
    /// gets what it needs, and the other is lowered no further than that requires.
    fn slots_and_floor(&self, needed_slots: u64, needed_floor: u64) -> Option<String> {
        let limit = |path| find(&self.limits, path);
        let other_shares = limit(POOL)?.present? + own_shares(&self.limits)?;
        let room = limit(STREAMS)?.highest.checked_sub(other_shares)?;
        let fewest_slots = needed_slots.max(1);
        let floor = limit(FLOOR)?.present?.min(room / fewest_slots).max(needed_floor).max(1);
        let slots = limit(SLOTS)?.present?.min(room / floor).max(fewest_slots);
        (slots * floor <= room && slots <= limit(SLOTS)?.highest)
            .then(|| format!("{SLOTS}={slots} and {FLOOR}={floor}"))
    }
}
