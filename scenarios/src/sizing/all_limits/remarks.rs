//! What a reader must know to act on the table of all limits.

use super::advice::{RECOMMENDED, fillable_bytes, sum_of_shares};
use super::study::{Runs, Study};
use crate::input::steady_state::cycle_after_script;
use crate::sizing::limit::{DISK, FLOOR, HEADROOM_PERCENT, STREAMS, SizedLimit, find, with_headroom};
use crate::sizing::rise::elapsed;
use groundhog_core::words::{count, counted};
use groundhog_sim::protection::Usage;

impl Study<'_> {
    /// The limits that are in the table with a number.
    pub fn sized(&self) -> impl Iterator<Item = &SizedLimit> {
        self.limits.iter().filter(|limit| limit.peak() > 0 && limit.missing_key.is_none())
    }

    pub fn describe_headroom(&self) -> String {
        let mut text = format!(
            "A needed value is the peak plus {HEADROOM_PERCENT}%, rounded up. No limit is ever lowered."
        );
        if self.sized().any(|limit| limit.needed() > with_headroom(limit.peak())) {
            text += " A table with few entries gets more headroom, because its peak varies more.";
        }
        if find(&self.limits, DISK).is_some_and(|disk| disk.present.is_none() && disk.recommended.is_some()) {
            text += " The disk gets the space that full tables take at the recommended limits.";
        }
        text
    }

    pub fn describe_confirmation(&self) -> Option<String> {
        let Runs { seeds, metrics, .. } =
            self.at_recommended.as_ref().filter(|_| self.failures.is_empty())?;
        let faults = if self.has_faults { ", both with and without the faults" } else { "" };
        let refusal = metrics.binding_limit(self.scenario.protection.all_limits());
        let is_flooded = refusal.is_some_and(|refusal| self.is_beside_attacker(&refusal, metrics));
        let exception = if is_flooded {
            ", except for new senders on the flood's own connection, whom none can protect"
        } else {
            ""
        };
        let mut text = format!(
            "The peaks are from {} with the limits lifted{faults}. At the recommended values, no limit lost a message \
             in {} of {}{exception}.",
            counted(self.measured_seeds, "seed"),
            counted(*seeds, if self.question.confirm_seeds == Some(0) { "seed" } else { "other seed" }),
            counted(metrics.messages as u64, "message")
        );
        for check in &self.checks {
            text += &format!(" {} is met: {}.", check.requirement.text, check.describe_observed(metrics));
        }
        for check in &self.checks_as_written {
            text += &format!(" {} is met in the scenario's own length.", check.requirement.text);
        }
        Some(text)
    }

    /// `is_shown` takes the key of a limit, and returns whether the reader sees its row.
    pub fn notes(&self, is_shown: impl Fn(&str) -> bool) -> Vec<String> {
        let shown = || self.sized().filter(|limit| is_shown(limit.path));
        let mut notes = Vec::new();
        if !self.failures.is_empty() || self.asks_only_about_rates() {
            notes.extend(self.unknown_senders().map(|clause| sentence(&clause)));
        }
        if !self.failures.is_empty() {
            notes.extend(self.unknown_connections().map(|clause| sentence(&clause)));
        }
        let rise = shown().find_map(|limit| limit.rise);
        if let Some(rise) = rise.filter(|_| self.scenario.log.is_none()) {
            notes.push(format!(
                "~ includes the new accounts of {}, after which the first expire.",
                elapsed(rise.until_s)
            ));
        } else if let Some(rise) = rise {
            notes.push(format!(
                "~ marks an estimate. The use was still rising at the end of the log, so that rise was continued for \
                 the lifetime of an entry, until {} after the log's start. A longer log gives a better figure.",
                elapsed(rise.until_s)
            ));
        }
        if self.has_flood {
            notes.push("A flood takes any room, so the peaks of the limits that confine it are those of honest senders.".to_owned());
        }
        if self.sized().any(|limit| limit.path == FLOOR && Some(limit.measured) > limit.recommended) {
            notes.push(
                "Streams above config.slot_floor come from the pool, and are refused once that is taken."
                    .to_owned(),
            );
        }
        if shown().any(|limit| matches!(limit.usage, Usage::Refill(_))) {
            notes.push("For a rate limit, the peak is the highest mean rate, rounded up. Its burst is sized at the recommended rate.".to_owned());
        }
        for limit in shown() {
            let note = match limit.usage {
                _ if limit.is_partly_used => {
                    "holds full tables. Its peak is a lower bound, because not all messages were simulated."
                }
                Usage::AtMost(_) => "refuses messages. It has no gauge, so its peak is an upper bound.",
                Usage::Searched if limit.is_raised() => {
                    "has no gauge, so its peak is the lowest tested value that lost nothing. If wrong clocks or \
                     delays cause the losses, it is better to fix those."
                }
                _ if limit.path == STREAMS
                    && limit.is_raised()
                    && limit.recommended > Some(limit.needed()) =>
                {
                    "must also hold all floors and shares at once, or a flood could lock out honest senders."
                }
                Usage::Argument(_) => {
                    "is an argument, not a key. Its recommended value also holds a full burst and the deferred queue."
                }
                Usage::Derived => "must exceed guard.max_age_ms + guard.max_skew_ms.",
                Usage::Evicts => {
                    "is full, and evicts old entries instead of refusing messages. Size it with --vary."
                }
                _ => continue,
            };
            notes.push(format!("{} {note}", limit.path));
        }
        notes
    }

    /// The risks that the recommended values leave beyond the load that was asked about.
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        if self.at_recommended.is_none() {
            return warnings;
        }
        if !self.failures.is_empty() {
            // Otherwise these are the reasons why the answer is incomplete.
            warnings.extend(self.held_back_limits().iter().map(|clause| sentence(clause)));
        }
        warnings.extend(self.overbooked_table());
        warnings.extend(self.small_disk());
        if let Some((cycle, warmup_ms)) = cycle_after_script(&self.scenario, &self.gauge_checks()) {
            warnings.push(format!(
                "The script plays before {cycle} has settled, and may need more later. To test that, move it after {warmup_ms} ms."
            ));
        }
        warnings
    }

    /// The present floors and shares may already be too many for the largest table.
    fn overbooked_table(&self) -> Option<String> {
        let shares = sum_of_shares(&self.limits)?;
        (shares > find(&self.limits, STREAMS)?.recommended?).then(|| {
            format!(
                "The present floors and shares add up to {} streams, so a flood through many slots can fill {STREAMS}. \
                 Lower config.slots or {FLOOR}.",
                count(shares)
            )
        })
    }

    fn small_disk(&self) -> Option<String> {
        let fillable = fillable_bytes(&self.limits, RECOMMENDED, &self.scenario)?;
        (fillable > find(&self.limits, DISK)?.recommended?).then(|| {
            format!(
                "Full tables take up to {} bytes, so a flood or new senders can fill the disk.",
                count(fillable)
            )
        })
    }
}

/// A clause that starts with a word, and not with a key, as a sentence.
fn sentence(clause: &str) -> String {
    format!("{}{}.", clause[..1].to_ascii_uppercase(), &clause[1..])
}
