//! Presents a [`Survey`] as text, as a metric, and as the settings of a guarantee.

use super::ladder::{self, HOUR_US, MINUTE_US, SECOND_US};
use super::{Full, Limit, Survey};
use crate::figures::{Cell, Figure, LimitUse, Shape};
use crate::plan::keys::program::{ATTACKS, GUARANTEE, MAX_LONG_RUN_MESSAGES};
use crate::program::guarantee::{NewPackets, Restarts};
use crate::words::{count, counted, time};
use std::fmt;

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

impl Survey {
    fn headline(&self) -> String {
        if self.packets.accepted == Some(0) {
            return "nothing: it accepts a replay right after its original".to_owned();
        }
        if self.plans().is_empty() {
            return "not measured, because it did not accept the first packets of the survey".to_owned();
        }
        let time = self.time.describe(age).unwrap_or_else(|| "an unknown time".to_owned());
        let packets = self.packets.describe(newer_packets);
        let packets = packets.as_deref().unwrap_or("an unknown number of newer packets");
        let restart = match self.survives_restart() {
            Some(true) => ", and across a restart",
            Some(false) => ", but not across a restart",
            None => "; the effect of a restart is unknown",
        };
        format!("for {time}, through {packets}{restart}")
    }

    /// The results as columns of one row, and the names of those that are lower bounds.
    #[doc(hidden)]
    pub fn metric(&self) -> (Figure, Vec<&'static str>) {
        let level = |most| Cell::Limit(LimitUse { most, limit: 0 });
        let row = vec![
            Cell::Longest { ns: self.time().as_nanos() as u64 },
            level(self.packets()),
            level(self.restarts.refused.unwrap_or(0)),
            level(self.capacity().unwrap_or(self.packets())),
        ];
        let table =
            Shape::Table { columns: &["time", "packets", "restarts", "capacity"], rows: [(0, row)].into() };
        let note = "Replays were refused up to this age, and after this many newer packets and restarts. New packets \
                    were accepted up to the capacity. The program may go further than the survey did.";
        let is_open = [
            ("remembers.time", self.time.accepted.is_none()),
            ("remembers.packets", self.packets.accepted.is_none()),
            ("remembers.restarts", self.survives_restart().is_none()),
            ("remembers.capacity", self.full.is_none()),
        ];
        let lower_bounds = is_open.into_iter().filter(|(_, is_open)| *is_open).map(|(name, _)| name);
        (Figure { note, ..Figure::new("What the program remembers", "", table) }, lower_bounds.collect())
    }

    /// The settings that test the program against the guarantee that it seems to have. They never replace a stated
    /// horizon.
    ///
    /// A program that checks timestamps means to refuse every replay, so it is tested beyond its limits. Any other
    /// is tested within them.
    #[doc(hidden)]
    pub fn suggested_settings(&self) -> Vec<(&'static str, String)> {
        let mut settings = Vec::new();
        if self.survives_restart() == Some(false) && self.stated.restarts == Restarts::Remember {
            settings.push((GUARANTEE.restarts.path, "forget".to_owned()));
        }
        if let Some(horizon_us) = self.apparent_horizon_us()
            && self.stated.horizon_ms == 0
        {
            settings.push((GUARANTEE.horizon_ms.path, exact_time(horizon_us).replace(' ', "")));
        }
        if self.full.is_some() && self.stated.new_packets == NewPackets::Accept {
            settings.push((GUARANTEE.new_packets.path, "may-refuse".to_owned()));
        }
        if let Some(evicting @ 1..) = self.packets.accepted {
            let is_defect = self.fresh_for_us.is_some();
            let messages = if is_defect { evicting + evicting.div_ceil(10) } else { evicting.div_ceil(2) };
            settings.push((
                ATTACKS.long_run_messages.path,
                messages.min(MAX_LONG_RUN_MESSAGES.into()).to_string(),
            ));
            if is_defect {
                settings.push((ATTACKS.long_run_every.path, "1".to_owned()));
            }
        }
        settings
    }

    fn apparent_horizon_us(&self) -> Option<u64> {
        match (self.fresh_for_us, self.time.accepted) {
            // Seeds replay most often just before the horizon.
            (Some(_), Some(accepted_us)) => ladder::age_within(accepted_us + accepted_us / 8),
            (Some(fresh_for_us), None) => ladder::age_within(2 * fresh_for_us),
            (None, Some(_)) => {
                let ttl_us = self.time.refused?;
                ladder::age_within(ttl_us - HORIZON_MARGIN_US.min(ttl_us / 2))
            }
            (None, None) => None,
        }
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
        } else if self.has_real_clock {
            f.write_str("\nexpiry cannot be measured, because a process reads the real clocks")?;
        }
        if let Some(packets @ 1..) = self.packets.accepted {
            write!(f, "\nit accepts a replay after {}{while_fresh}", newer_packets(packets))?;
        }
        if let Some(Full { packets, reason, .. }) = &self.full {
            write!(f, "\nit refuses new packets once it has accepted {} ({reason})", count(*packets))?;
        }
        if let Some((error, _)) = &self.error {
            write!(f, "\nthe survey ended early, because {error}")?;
        }
        Ok(())
    }
}
