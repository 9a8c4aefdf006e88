//! What a reader must know to act on the table of all limits.

use super::limit::{HEADROOM_PERCENT, Limit, Usage};
use super::study::{Runs, Study};
use crate::cli::size::bottleneck::most_frequent;
use crate::cli::size::objections::fault_name;
use crate::support::sizing::steady_state::{cycle_after_script, has_script};
use groundhog_reports::{adjustment_lines, count, counted, measurement};

impl Study<'_> {
    fn limit(&self, path: &str) -> Option<&Limit> {
        self.limits.iter().find(|limit| limit.key.path == path)
    }

    pub fn describe_headroom(&self) -> String {
        let mut text = format!("A needed value is the peak plus {HEADROOM_PERCENT}%, rounded up.");
        let is_kept =
            |limit: &Limit| limit.peak > 0 && limit.recommended().is_none_or(|value| value > limit.needed());
        if self.limits.iter().any(is_kept) {
            text += " A limit that also protects against floods or outages is never lowered.";
        }
        text
    }

    pub fn describe_confirmation(&self) -> Option<String> {
        let Runs { seeds, metrics, .. } = self.confirmed.as_ref()?;
        let mut text = format!(
            "The peaks are from {} with the limits lifted. The recommended values held together in {} of {}.",
            counted(self.measured_seeds, "seed"),
            counted(*seeds, "other seed"),
            counted(metrics.messages as u64, "message"),
        );
        for check in &self.checks {
            text += &format!(" {} is met: {}.", check.requirement.text, check.describe_observed(metrics));
        }
        Some(text)
    }

    pub fn notes(&self) -> Vec<String> {
        let mut notes = Vec::new();
        if let Some(relays) = &self.relays {
            let relays = &relays.value;
            notes.push(format!(
                "The receiver has too few slots for all senders, so they share {relays} relays, which fill their floors. \
                 Set traffic.relays or config.slots to describe your network."
            ));
        }
        if self.has_flood {
            notes.push("A flood takes any room, so the peaks of the limits that confine it are those of honest senders.".to_owned());
        }
        if self.limit("config.slot_floor").is_some_and(|floor| Some(floor.peak) > floor.present) {
            notes.push(
                "Streams above config.slot_floor come from the pool, and are refused once that is taken."
                    .to_owned(),
            );
        }
        let used = || self.limits.iter().filter(|limit| limit.peak > 0);
        if used().any(|limit| matches!(limit.usage, Usage::Refill(_))) {
            notes.push("For a rate limit, the peak is the highest mean rate, rounded up. Its burst is sized at the recommended rate.".to_owned());
        }
        for limit in used().filter(|limit| matches!(limit.usage, Usage::AtMost { .. })) {
            notes.push(format!(
                "{} refuses messages. It has no gauge, so its peak is an upper bound.",
                limit.key.path
            ));
        }
        notes
    }

    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        let Some(Runs { metrics, adjustments, .. }) = self.confirmed.as_ref().or(self.measured.as_ref())
        else {
            return warnings;
        };
        if self.confirmed.is_none() && self.failures.is_empty() {
            warnings
                .push("The recommended values are not confirmed, because --confirm-seeds is 0.".to_owned());
        }
        let undelivered = metrics.share("undelivered");
        if undelivered > 0.0 {
            let is_mostly_refused = 2.0 * metrics.share("refused") > undelivered;
            let cause =
                most_frequent(metrics, if is_mostly_refused { "refused-messages." } else { "losses." });
            let cause =
                cause.map(|cause| format!(" The most frequent cause is {cause}.")).unwrap_or_default();
            warnings.push(format!(
                "{}% of the messages are still undelivered.{cause}",
                measurement(100.0 * undelivered)
            ));
        }
        for limit in self.limits.iter().filter(|limit| limit.needed() > limit.highest()) {
            warnings.push(format!(
                "{} cannot exceed {}, which leaves less headroom.",
                limit.key.path,
                count(limit.highest())
            ));
        }
        warnings.extend(self.overbooked_table());
        let mut adjustments = adjustments.clone();
        adjustments.retain(|adjusted| {
            !adjusted.harmless && self.limits.iter().all(|limit| limit.key.path != adjusted.key)
        });
        if !adjustments.is_empty() {
            warnings.push(format!(
                "Settings were not applied as requested: {}.",
                adjustment_lines(&adjustments).join("; ")
            ));
        }
        // A script can play in the warm-up of a long run, during which the gauges are read too.
        if !has_script(&self.scenario) {
            for (kind, _) in metrics.met_traffic.iter().filter(|(_, touched)| !**touched) {
                warnings.push(format!("No {} touched the measured traffic.", fault_name(kind)));
            }
        }
        if let Some((cycle, warmup_ms)) = cycle_after_script(&self.scenario, &self.gauge_checks()) {
            warnings.push(format!(
                "The script plays before {cycle} has settled, and may need more later. To test that, move it after {warmup_ms} ms."
            ));
        }
        warnings
    }

    /// A floor is a guarantee only if the table has room for all shares at once.
    fn overbooked_table(&self) -> Option<String> {
        let value = |key| self.limit(key)?.recommended();
        let floors = value("config.slots")? * value("config.slot_floor")?;
        let shares =
            floors + value("config.slot_pool")? + value("config.inbox_share")? + value("config.self_share")?;
        (shares > value("config.stream_capacity")?).then(|| {
            format!(
                "The floors and shares add up to {} streams, so a flood through many slots can fill config.stream_capacity. \
                 Lower config.slots, or spread the senders over more relays.",
                count(shares)
            )
        })
    }
}
