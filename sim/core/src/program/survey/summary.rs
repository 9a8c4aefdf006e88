//! Presents a [`Survey`] as text, as a metric, and as the settings of a guarantee.

use super::ladder::{self, HOUR_US, MINUTE_US, SECOND_US};
use super::{Full, Limit, Refusals, RequiredMemory, Survey};
use crate::figures::{Cell, Figure, Shape};
use crate::outcome::measurements::Measurements;
use crate::plan::keys::program::{ATTACKS, GUARANTEE, MAX_LONG_RUN_MESSAGES};
use crate::program::guarantee::{NewPackets, Restarts};
use crate::words::{count, counted, round_time, time};
use std::fmt;
use std::num::NonZeroU64;

const DAY_US: u64 = 24 * HOUR_US;

/// A suggested horizon ends at least this long before the TTL, because the clocks of a scenario jump.
const HORIZON_MARGIN_US: u64 = 2 * SECOND_US;

/// Formats a time exactly, in a form that `--set` reads once the space is removed.
fn exact_time(us: u64) -> String {
    let units = [(HOUR_US, "h"), (MINUTE_US, "min")];
    match units.into_iter().find(|(unit_us, _)| us > *unit_us && us.is_multiple_of(*unit_us)) {
        Some((unit_us, unit)) => format!("{} {unit}", us / unit_us),
        None => time(us),
    }
}

fn age(us: u64) -> String {
    if us > DAY_US && us.is_multiple_of(DAY_US) { counted(us / DAY_US, "day") } else { exact_time(us) }
}

/// Rounds down.
fn uptime(us: u64) -> String {
    if us >= 2 * DAY_US { counted(us / DAY_US, "day") } else { round_time(us) }
}

fn newer_packets(packets: u64) -> String {
    counted(packets, "newer packet")
}

impl Limit {
    fn describe(&self, format: fn(u64) -> String) -> Option<String> {
        match (self.refused, self.accepted) {
            (Some(refused), Some(_)) => Some(format(refused)),
            (Some(refused), None) => Some(format!("at least {}", format(refused))),
            (None, Some(accepted)) => Some(format!("less than {}", format(accepted))),
            (None, None) => None,
        }
    }
}

impl Refusals {
    fn describe(&self) -> String {
        let sent = counted(self.sent, if self.has_many_senders { "new sender" } else { "new packet" });
        let first = count(self.preceding + 1);
        format!("it refused {} of {sent}, the first at number {first} ({})", count(self.count), self.reason)
    }
}

impl Survey {
    fn headline(&self) -> String {
        if self.fewest_packets().accepted == Some(0) {
            return "nothing: it accepts a replay right after its original".to_owned();
        }
        if self.plans().is_empty() {
            return "not measured, because it did not accept the first packets of the survey".to_owned();
        }
        let time = self.time.describe(age).unwrap_or_else(|| "an unknown time".to_owned());
        let packets = self.fewest_packets().describe(newer_packets);
        let packets = packets.as_deref().unwrap_or("an unknown number of newer packets");
        let restart = match self.survives_restart() {
            Some(true) => ", and across a restart",
            Some(false) => ", but not across a restart",
            None => "; the effect of a restart is unknown",
        };
        format!("for {time}, through {packets}{restart} (the shortest memory that the search saw)")
    }

    /// The range in which new packets kept being sent and replayed.
    fn searched(&self) -> Option<String> {
        let mut parts = Vec::new();
        if self.packets.searched > 0 {
            parts.push(counted(self.packets.searched, "packet"));
        }
        if self.senders.searched > 0 {
            parts.push(counted(self.senders.searched, "sender"));
        }
        if self.searched_uptime_us > 0 {
            parts.push(format!("{} of uptime", uptime(self.searched_uptime_us)));
        } else if self.time.refused.is_some() {
            parts.push("no uptime, so the time holds only for the first packets".to_owned());
        }
        let last = parts.pop()?;
        Some(if parts.is_empty() { last } else { format!("{} and {last}", parts.join(", ")) })
    }

    /// The results as columns of one row.
    pub fn figure(&self) -> Figure {
        let row = vec![
            Cell::Longest { ns: self.time().as_nanos() as u64 },
            Cell::maximum(self.packets()),
            Cell::maximum(self.restarts.refused.unwrap_or(0)),
            Cell::maximum(self.capacity().unwrap_or(self.packets.searched)),
            Cell::maximum(self.refusals.as_ref().map_or(0, |refusals| refusals.count)),
        ];
        let table = Shape::Table {
            columns: &["time", "packets", "restarts", "capacity", "refused"],
            rows: [(0, row)].into(),
        };
        let note = "Replays were refused up to this age, and after this many newer packets and restarts. New packets \
                    were accepted up to the capacity, except for those that were refused. The program may go further than the survey did.";
        Figure { note, ..Figure::new("What the program remembers", "", table) }
    }

    /// Marks the columns of [`Self::figure`] that are only lower bounds.
    pub fn measurements(&self) -> Measurements {
        let mut measurements = Measurements { lower_bounds: Some([].into()), ..Measurements::default() };
        measurements.set_lower_bound("remembers.time", self.time.accepted.is_none());
        measurements.set_lower_bound("remembers.packets", self.fewest_packets().accepted.is_none());
        measurements.set_lower_bound("remembers.restarts", self.survives_restart().is_none());
        measurements.set_lower_bound("remembers.capacity", self.full.is_none());
        measurements
    }

    /// The name of a plan in which the program accepts a replay that neither its stated guarantee nor a requirement
    /// allows. Nothing allows one whose timestamp the program has checked and found fresh.
    pub fn failing_plan(&self, required: &[RequiredMemory]) -> Option<&'static str> {
        let required_us = required.iter().filter_map(|required| required.time_us()).max();
        let required_packets = required.iter().filter_map(|required| required.packets()).max();
        let horizon_us = NonZeroU64::new(self.stated.horizon_ms * 1_000).map(NonZeroU64::get);
        let is_allowed = |limit: &Limit, newer_packets: Option<u64>| {
            let is_old =
                [horizon_us, required_us].into_iter().flatten().any(|us| limit.replay.least_age_us >= us);
            is_old || required_packets.is_some_and(|packets| newer_packets > Some(packets))
        };
        let mut limits = vec![
            ("required", &self.required, None),
            ("packets", &self.packets, self.packets.accepted),
            ("senders", &self.senders, self.senders.accepted),
            ("time", &self.time, None),
        ];
        if self.stated.restarts == Restarts::Remember {
            limits.push(("restarts", &self.restarts, None));
        }
        limits.retain(|(_, limit, _)| limit.accepted.is_some());
        let forbidden = limits
            .into_iter()
            .find(|(_, limit, newer)| self.fresh_for_us.is_some() || !is_allowed(limit, *newer));
        forbidden.map(|(name, ..)| name)
    }

    /// Whether the program accepted a replay although it refuses old timestamps.
    pub fn forgets_while_fresh(&self) -> bool {
        let limits = [&self.time, &self.packets, &self.senders, &self.required];
        self.fresh_for_us.is_some() && limits.iter().any(|limit| limit.accepted.is_some())
    }

    /// The requirement that allows the program's eviction, if it evicts.
    pub fn suggested_requirement(&self) -> Option<String> {
        let evicts =
            self.fewest_packets().accepted.is_some() && self.packets() > 0 && !self.forgets_while_fresh();
        evicts.then(|| format!("remembers.packets>={}", self.packets()))
    }

    /// The settings that test the program within the limits that it seems to have. They never replace a stated horizon.
    pub fn suggested_settings(&self) -> Vec<(&'static str, String)> {
        let mut settings = Vec::new();
        // No guarantee fits a program that can forget a packet at once, or while it is fresh.
        let limits = [&self.time, &self.packets, &self.senders];
        let forgets_at_once =
            limits.iter().any(|limit| limit.accepted.is_some() && limit.refused.unwrap_or(0) == 0);
        if forgets_at_once || self.forgets_while_fresh() {
            return settings;
        }
        if self.survives_restart() == Some(false) && self.stated.restarts == Restarts::Remember {
            settings.push((GUARANTEE.restarts.path, "forget".to_owned()));
        }
        if let Some(horizon_us) = self.apparent_horizon_us()
            && self.stated.horizon_ms == 0
        {
            settings.push((GUARANTEE.horizon_ms.path, exact_time(horizon_us).replace(' ', "")));
        }
        let refuses = self.full.is_some() || self.refusals.is_some();
        if refuses && self.stated.new_packets == NewPackets::Accept {
            settings.push((GUARANTEE.new_packets.path, "may-refuse".to_owned()));
        }
        if let Some(evicting) = self.packets.accepted {
            let messages = evicting.div_ceil(2).min(MAX_LONG_RUN_MESSAGES.into());
            settings.push((ATTACKS.long_run_messages.path, messages.to_string()));
        }
        settings
    }

    fn apparent_horizon_us(&self) -> Option<u64> {
        if self.time.accepted.is_none() {
            // A program that checks timestamps means to refuse every replay, so it is tested beyond their limit.
            return ladder::age_within(2 * self.fresh_for_us?);
        }
        let ttl_us = self.time.refused?;
        ladder::age_within(ttl_us - HORIZON_MARGIN_US.min(ttl_us / 2))
    }
}

/// The result in one line, followed by a line for each remark.
impl fmt::Display for Survey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.headline())?;
        let while_fresh =
            if self.fresh_for_us.is_some() { ", while its timestamp is still fresh" } else { "" };
        if let Some(age_us) = self.time.accepted {
            write!(f, "\nit accepts a replay after {}", age(age_us))?;
            if self.lead_us > 0 {
                write!(f, " from a sender whose clock leads by {}", age(self.lead_us))?;
            }
            f.write_str(while_fresh)?;
            if let Some(fraction_ms) = self.stamp_fraction_ms {
                write!(f, ", if that is {fraction_ms} ms after a whole second")?;
            }
            if self.time.is_lower_later {
                write!(f, ", if the original came at an uptime of {}", time(self.time.replay.sent_us))?;
            }
        } else if self.has_real_clock {
            f.write_str("\nexpiry cannot be measured, because a process reads the real clocks")?;
        }
        for (limit, source) in [(&self.packets, ""), (&self.senders, ", each from another sender")] {
            if let Some(packets) = limit.accepted
                && (packets > 0 || limit.replay.earlier_packets > 0)
            {
                write!(f, "\nit accepts a replay")?;
                if limit.is_lower_later || packets == 0 {
                    write!(f, " of packet {}", count(limit.replay.earlier_packets + 1))?;
                }
                write!(f, " after {}{source}{while_fresh}", newer_packets(packets))?;
            }
        }
        if let Some(packets) = self.required.accepted {
            let packet = count(self.required.replay.earlier_packets + 1);
            write!(
                f,
                "\nin the test of a requirement, it accepts a replay of packet {packet} after {}",
                newer_packets(packets)
            )?;
        }
        if let Some(refusals) = &self.refusals {
            write!(f, "\n{}", refusals.describe())?;
        }
        if let Some(Full { packets, reason, .. }) = &self.full {
            write!(f, "\nit refuses new packets once it has accepted {} ({reason})", count(*packets))?;
        }
        if let Some(searched) = self.searched() {
            write!(f, "\nthe search for the worst case covered {searched}")?;
        }
        if let Some((error, _)) = &self.error {
            write!(f, "\nthe survey ended early, because {error}")?;
        }
        Ok(())
    }
}
