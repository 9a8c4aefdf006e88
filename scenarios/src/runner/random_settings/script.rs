//! Writes a small scenario file with a random script, random settings and small limits.
//!
//! Only the protection and its configuration come from an existing scenario. Each part is added to the file, and
//! taken out again if the reader of scenario files rejects the result. So no rule of a valid script is repeated here.

use super::entry::{EntrySampler, NODES, PEER, VICTIM};
use super::sample::{change_keys, setting, tight_disk};
use crate::support::scenario_file::{self, Setting};
use crate::support::small_limits;
use groundhog_engine::bugs::Bug;
use groundhog_sim::plan::generator::generate_checked;
use groundhog_sim::plan::keys::TRAFFIC;
use groundhog_sim::plan::script::{self, EntryKind, Role};
use groundhog_sim::plan::{Dice, Key, Scenario};
use std::collections::BTreeMap;
use std::fmt;

const NAME: &str = "random-script";

/// The most entries besides the sends that every script has.
const MAX_ENTRIES: u64 = 7;

/// How often an entry of one kind is sampled until it is valid. Some kinds never are, as `join` without a ring.
const MAX_ATTEMPTS: u64 = 5;

/// The work that random settings may add, in small messages.
const MAX_ADDED_WORK: u64 = 150;

/// The most further nodes that fill a tight disk.
const MAX_CROWD: u64 = 24;

/// A scenario file. It can be printed at any stage, so it shows the cause if planning panics.
#[derive(Default)]
pub struct RandomScript {
    seed: u64,
    /// The injected bugs of the run, which a scenario file cannot enable.
    bugs: Vec<Bug>,
    /// The last setting of a key wins.
    settings: Vec<Setting>,
    /// The fields of each entry, in TOML.
    entries: Vec<String>,
}

impl RandomScript {
    /// Fills an empty file, and reads it. Fails if the configuration of `base` does not suit it.
    pub fn sample(&mut self, base: &Scenario, bugs: &[Bug], seed: u64) -> Result<Scenario, String> {
        let dice = &mut Dice::new(seed, "random script", 0);
        self.seed = seed;
        self.bugs.extend(bugs.iter().filter(|bug| base.protection.vocabulary().bugs.contains(bug)));
        self.add_configuration(base, dice);
        self.entries = vec![
            format!(
                "do = 'send', at_us = '50ms', node = [{PEER}, 2], to = {VICTIM}, count = 12, every_us = '40ms'"
            ),
            format!(
                "do = 'send', at_us = '100ms', node = {VICTIM}, to = {PEER}, count = 6, every_us = '200ms'"
            ),
        ];
        self.add_crowd(base, &mut Dice::new(seed, "crowd of a random script", 0));
        let mut scenario = self.read()?;
        if dice.per_mille(400) {
            let limits = small_limits::sample(&scenario, dice);
            self.settings.extend(limits.iter().map(|(key, value)| setting(key.path, value)));
            scenario = small_limits::applied(&scenario, &limits);
        }
        let kinds =
            Vec::from_iter(script::kinds(base.protection).into_iter().map(|kind| (kind, weight(kind))));
        for _ in 0..dice.between(2, MAX_ENTRIES) {
            scenario = self.add_entry(dice.weighted(&kinds), dice).unwrap_or(scenario);
        }
        // Settings come last, because the work of a rate of faults depends on the length of the script.
        if dice.per_mille(500) {
            scenario = self.add_random_settings(&scenario, dice).unwrap_or(scenario);
        }
        Ok(scenario)
    }

    fn add_configuration(&mut self, base: &Scenario, dice: &mut Dice) {
        self.settings = vec![
            setting("protection", base.protection.id()),
            setting("nodes", NODES),
            setting("crypto", "keyed-hash"),
            setting("disk", if dice.per_mille(200) { "ordered" } else { "strict" }),
        ];
        let inherits = dice.per_mille(700);
        for key in base.protection.vocabulary().keys() {
            let value = match key.path {
                "time.chaos_ms" => 1_000,
                "load.bursts" | "load.replays" => 0,
                // These bursts test the recovery.
                "load.after_quiesce_bursts" | "load.messages" => 2,
                // Production has this quota, which scenarios lack by default.
                "config.quota_messages_per_s" if dice.per_mille(300) => 8,
                // Some kinds and fields are valid only with these.
                "ring.successors" | "peers.namespace_bursts" if dice.per_mille(150) => 2,
                "links.ordered_per_mille" if dice.per_mille(300) => 0,
                _ if inherits && is_inherited(key, base) => base.roll(key, dice),
                _ => continue,
            };
            self.settings.push(setting(key.path, key.format(value)));
        }
    }

    /// Gives some runs a tight disk, and further nodes that all send at once, which makes large batches.
    fn add_crowd(&mut self, base: &Scenario, dice: &mut Dice) {
        let crowd = dice.between(1, MAX_CROWD);
        let Some(disk) = tight_disk(base, crowd, dice) else { return };
        self.settings.extend(disk);
        self.settings.push(setting("nodes", NODES + crowd));
        self.settings.push(setting("machines.flush_us", dice.between(300, 20_000)));
        if base.protection.id() == "guard" {
            self.settings.push(setting("guard.journal_spare_bytes", dice.below(8_192)));
        }
        let nodes = Vec::from_iter(NODES..NODES + crowd);
        let every = if dice.per_mille(300) { "2h" } else { "150ms" };
        self.entries.push(format!(
            "do = 'send', at_us = '200ms', node = {nodes:?}, to = {VICTIM}, count = 3, every_us = '{every}'"
        ));
    }

    /// Returns the scenario with the new settings, unless they contradict each other.
    fn add_random_settings(&mut self, scenario: &Scenario, dice: &mut Dice) -> Option<Scenario> {
        let earlier = self.settings.len();
        change_keys(scenario.clone(), self.seed, MAX_ADDED_WORK, dice, &mut self.settings);
        // The work of a closed loop does not show in its plan, and usually exceeds the limit of a run.
        self.settings.retain(|setting| setting.key != TRAFFIC.in_flight.path);
        let changed = self.read().ok().filter(|changed| generate_checked(changed, self.seed, false).is_ok());
        if changed.is_none() {
            self.settings.truncate(earlier);
        }
        changed
    }

    /// Returns the scenario with the new entry, unless no attempt was valid.
    fn add_entry(&mut self, kind: &EntryKind, dice: &mut Dice) -> Option<Scenario> {
        for attempt in 1..=MAX_ATTEMPTS {
            // Fewer fields are less likely to contradict each other.
            let optional_per_mille = 700 - 100 * attempt;
            self.entries.push(EntrySampler::new(kind, dice).sample(optional_per_mille));
            if let Ok(scenario) = self.read() {
                return Some(scenario);
            }
            self.entries.pop();
        }
        None
    }

    fn read(&self) -> Result<Scenario, String> {
        scenario_file::read(NAME, &self.to_string(), &[]).map_err(|error| error.to_string())
    }
}

/// Whether `base` sets this key to configure its protection. Edge calls are left out, because they cost more than the
/// rest of a run.
fn is_inherited(key: &Key, base: &Scenario) -> bool {
    let Some((section, name)) = key.path.split_once('.') else { return false };
    ["config", base.protection.id()].contains(&section)
        && !name.starts_with("probe")
        && base.draws.contains_key(key.path)
}

fn weight(kind: &EntryKind) -> u32 {
    match kind.role {
        // Most faults show only after a restart.
        Role::Crash => 3,
        // A send has the most fields, and gives the other entries something to strike.
        _ if kind.is_named("send") => 6,
        _ => 1,
    }
}

impl fmt::Display for RandomScript {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "# Run this file with --seed {}", self.seed)?;
        for bug in &self.bugs {
            write!(formatter, " --bug {}", bug.id())?;
        }
        writeln!(formatter, "\nformat = 1\nname = '{NAME}'")?;
        let mut values = BTreeMap::new();
        values.extend(self.settings.iter().map(|Setting { key, value }| (key.as_str(), value.as_str())));
        for (key, value) in values {
            let quote = if value.parse::<i64>().is_ok() { "" } else { "'" };
            writeln!(formatter, "{key} = {quote}{value}{quote}")?;
        }
        writeln!(formatter, "script = [")?;
        for entry in &self.entries {
            writeln!(formatter, "  {{ {entry} }},")?;
        }
        write!(formatter, "]")
    }
}
