//! Writes a small scenario file with a random script, random settings and small limits.
//!
//! Only the protection and its configuration come from an existing scenario. Each part is added to the file, and
//! taken out again if the reader of scenario files rejects the result. So no rule of a valid script is repeated here.

use super::aim::{Aim, Flow, MIN_LENGTH_US, Work};
use super::entry::{EntrySampler, NODES, PEER, SECOND_PEER, VICTIM};
use super::sample::{change_keys, has_store, setting, tight_disk};
use super::sizes::{self, around};
use crate::input::scenario_file::{self, Setting};
use crate::input::small_limits;
use groundhog_core::plan::dice::Dice;
use groundhog_core::plan::generator::generate_checked;
use groundhog_core::plan::keys::TRAFFIC;
use groundhog_core::plan::script;
use groundhog_core::plan::script::{EntryKind, Role};
use groundhog_core::protection::limit::Filler;
use groundhog_engine::bugs::Bug;
use groundhog_sim::plan::{Key, Scenario};
use std::collections::BTreeMap;
use std::fmt;

const NAME: &str = "random-script";

/// The most entries besides the traffic and the first crash.
const MAX_ENTRIES: u64 = 7;

/// How often an entry of one kind is sampled until it is valid. Some kinds never are, as `join` without a ring.
const MAX_ATTEMPTS: u64 = 5;

/// The share of the scripts with few entries and no random settings. Many faults together stop most traffic, which
/// hides what each of them costs.
const CALM_PER_MILLE: u64 = 550;

/// The share of the entries that have extreme values instead of an aim.
const EXTREME_PER_MILLE: u64 = 100;

/// The share of the scripts whose first entry is a crash. Most faults show only after a restart.
const CRASH_FIRST_PER_MILLE: u64 = 800;

/// The share of the scripts whose senders come back after the receiver has forgotten them.
const PAUSE_PER_MILLE: u64 = 120;

/// The share of the scripts in which several clocks are wrong together.
const WRONG_TOGETHER_PER_MILLE: u64 = 60;

/// From a burst to a trickle that any quota allows, each with its weight. A burst is over before most faults begin.
const INTERVALS_US: [(u64, u32); 6] =
    [(100, 1), (2_000, 1), (20_000, 2), (50_000, 2), (150_000, 2), (400_000, 2)];

/// More frequent passes would use up the work of a run.
const MIN_DRAIN_MS: u64 = 20;

const MIN_TRICKLE_US: u64 = 500_000;

/// The nodes have booted by then.
const START_US: u64 = 50_000;

/// The work that random settings may add, in small messages.
const MAX_ADDED_WORK: u64 = 150;

/// The most further nodes that fill a tight disk.
const MAX_CROWD: u64 = 24;

/// An engine must handle these itself, in code that rarely runs.
const FAILING_CALLS: [&str; 4] = ["disk-error", "no-space", "failed-flush", "failed-directory-flush"];

const NEED_WAITING_MAIL: [&str; 3] = ["lost-mail", "mail-lose-one", "mail-unreachable"];

/// These miss a receiver that is still booting, because it has no connections yet.
const NEED_READY_RECEIVER: [&str; 3] = ["replay", "flood", "signal-flood"];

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
    added_nodes: u64,
}

impl RandomScript {
    /// Fills an empty file, and reads it. Fails if the configuration of `base` does not suit it.
    pub fn sample(&mut self, base: &Scenario, bugs: &[Bug], seed: u64) -> Result<Scenario, String> {
        let dice = &mut Dice::new(seed, "random script", 0);
        self.seed = seed;
        self.bugs.extend(bugs.iter().filter(|bug| base.protection.vocabulary().bugs.contains(bug)));
        self.add_configuration(base, dice);
        self.entries.push(format!(
            "do = 'send', at_us = '100ms', node = {VICTIM}, to = {PEER}, count = 6, every_us = '200ms'"
        ));
        let mut scenario = self.read()?;
        let is_calm = dice.per_mille(CALM_PER_MILLE);
        if !is_calm && dice.per_mille(400) {
            let limits = small_limits::sample(&scenario, dice);
            self.settings.extend(limits.iter().map(|(key, value)| setting(key.path, value)));
            scenario = small_limits::applied(&scenario, &limits);
        }
        let mut work = self.add_traffic(&scenario, dice)?;
        if !is_calm {
            self.add_crowd(base, &mut Dice::new(seed, "crowd of a random script", 0));
        }
        scenario = self.read()?;

        let kinds = script::kinds(base.protection);
        let crashes = Vec::from_iter(kinds.iter().copied().filter(|kind| matches!(kind.role, Role::Crash)));
        if dice.per_mille(CRASH_FIRST_PER_MILLE) {
            let crash = dice.pick(&crashes).expect("every protection can crash");
            scenario = self.add_entry(crash, &mut work, dice).unwrap_or(scenario);
        }
        let kinds = Vec::from_iter(kinds.into_iter().map(|kind| (kind, weight(kind, base))));
        let entries = if is_calm { dice.between(1, 3) } else { dice.between(3, MAX_ENTRIES) };
        for _ in 0..entries {
            scenario = self.add_entry(dice.weighted(&kinds), &mut work, dice).unwrap_or(scenario);
        }
        let clock_dice = &mut Dice::new(seed, "clocks of a random script", 0);
        if clock_dice.per_mille(WRONG_TOGETHER_PER_MILLE) {
            scenario = self.add_common_clock_error(clock_dice).unwrap_or(scenario);
        }
        // Settings come last, because the work of a rate of faults depends on the length of the script.
        if !is_calm && dice.per_mille(700) {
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
                // Many scenarios turn off the quota, which production has.
                "config.quota_messages_per_s" if dice.per_mille(150) => 8,
                // Some kinds and fields are valid only with these.
                "ring.successors" | "peers.namespace_bursts" if dice.per_mille(150) => 2,
                "links.ordered_per_mille" if dice.per_mille(300) => 0,
                _ if inherits && is_inherited(key, base) => base.roll(key, dice),
                _ => continue,
            };
            self.settings.push(setting(key.path, key.format(value)));
        }
    }

    /// Makes one limit reachable, and adds traffic that stays below it, meets it or exceeds it. The main flow is
    /// long enough to go on during a fault and after it.
    fn add_traffic(&mut self, scenario: &Scenario, dice: &mut Dice) -> Result<Work, String> {
        let every_us = dice.weighted(&INTERVALS_US);
        let (limit, filler, size) =
            sizes::choose(scenario, dice).ok_or("the protection has no known limit")?;
        let earlier = self.settings.len();
        self.settings.push(setting(limit.name, size));
        self.settings.extend(limit.facts.needs.iter().map(|(key, value)| setting(key.path, value)));
        let scenario = self.read().or_else(|_| {
            self.settings.truncate(earlier);
            self.read()
        })?;
        let sizes = sizes::message_limits(&scenario);
        let amount = |dice: &mut Dice| around(*dice.pick(&sizes).expect("there is one"), dice);

        let mut catch_up_us = vec![0];
        if sizes::value_of(&scenario, "mail.lifetime_ms").is_some() && dice.per_mille(800) {
            let drain_every_ms =
                (amount(dice) * every_us / dice.between(1, 5)).div_ceil(1_000).max(MIN_DRAIN_MS);
            let lifetime_ms =
                if dice.per_mille(800) { 86_400_000 } else { drain_every_ms * dice.between(1, 4) };
            self.settings.push(setting("mail.drain_every_ms", drain_every_ms));
            self.settings.push(setting("mail.lifetime_ms", lifetime_ms));
            catch_up_us.push(drain_every_ms * 1_000);
        }

        let filling = around(size, dice);
        let mut main =
            Flow { from: PEER, to: VICTIM, at_us: START_US, count: amount(dice) + amount(dice), every_us };
        let mut fields = String::new();
        match filler {
            Filler::Messages => main.count += filling,
            Filler::LongMessages => {
                main.count = filling;
                fields += ", bytes = 2500";
            }
            Filler::Senders => self.add_senders(filling, "150ms"),
            Filler::Entry { kind, field } => {
                let nodes = if kind == "flood" {
                    format!("{SECOND_PEER}, to = {VICTIM}")
                } else {
                    VICTIM.to_string()
                };
                // Later, a crash that is aimed at the main flow could take its receiver down.
                let at_us = START_US + dice.below(MIN_LENGTH_US);
                self.entries
                    .push(format!("do = '{kind}', at_us = {at_us}, node = {nodes}, {field} = {filling}"));
            }
        }
        // A trickle that outlasts the main flow, so that late faults meet some work too.
        let count = dice.between(6, 14);
        let every_us = (main.length_us() * 5 / 4).max(MIN_TRICKLE_US) / count;
        let mut flows = vec![main, Flow { from: SECOND_PEER, count, every_us, ..main }];
        let mut repetitions = Vec::new();
        if dice.per_mille(PAUSE_PER_MILLE) {
            let period_us = main.length_us() + sizes::memory_us(&scenario, dice) * dice.between(9, 20) / 10;
            fields += &format!(", repeat = 2, repeat_every_us = {period_us}");
            repetitions.push(Flow { at_us: main.at_us + period_us, ..main });
        }
        for Flow { from, to, at_us, count, every_us } in &flows {
            self.entries.push(format!(
                "do = 'send', at_us = {at_us}, node = {from}, to = {to}, count = {count}, every_us = {every_us}{fields}"
            ));
        }
        flows.extend(repetitions);
        Ok(Work::new(flows, sizes, catch_up_us))
    }

    /// Adds further nodes that all send at once.
    fn add_senders(&mut self, count: u64, every: &str) {
        let nodes = Vec::from_iter(NODES + self.added_nodes..NODES + self.added_nodes + count);
        self.added_nodes += count;
        self.settings.push(setting("nodes", NODES + self.added_nodes));
        self.entries.push(format!(
            "do = 'send', at_us = '200ms', node = {nodes:?}, to = {VICTIM}, count = 3, every_us = '{every}'"
        ));
    }

    /// Gives some runs a tight disk, and a crowd of senders, which makes large batches.
    fn add_crowd(&mut self, base: &Scenario, dice: &mut Dice) {
        let crowd = dice.between(1, MAX_CROWD);
        let Some(disk) = tight_disk(base, crowd, dice) else { return };
        self.settings.extend(disk);
        self.settings.push(setting("machines.flush_us", dice.between(300, 20_000)));
        if base.protection.id() == "guard" {
            self.settings.push(setting("guard.journal_spare_bytes", dice.below(8_192)));
        }
        self.add_senders(crowd, if dice.per_mille(300) { "2h" } else { "150ms" });
    }

    /// Makes the clocks of the receiver and of its senders wrong together, for minutes or for hours. Messages arrive
    /// during the error, and for hours after it.
    fn add_common_clock_error(&mut self, dice: &mut Dice) -> Option<Scenario> {
        const MINUTE_US: u64 = 60_000_000;
        let nodes = if dice.per_mille(500) { vec![VICTIM, PEER] } else { Vec::from_iter(0..NODES) };
        let by_minutes: i64 = *dice.pick(&[-1_440, -10, 10, 180, 1_440, 11_520])?;
        let lasts_us = dice.pick(&[1, 11, 29, 90, 300])? * MINUTE_US;
        let from_us = dice.pick(&[1, 90])? * MINUTE_US;
        let until_us = from_us + lasts_us;
        let step = |at_us, minutes| {
            format!("do = 'clock-step', at_us = {at_us}, node = {nodes:?}, by_ms = {}", minutes * 60_000)
        };
        let send = |from, at_us, count, every_us| {
            format!(
                "do = 'send', at_us = {at_us}, node = {from}, to = {VICTIM}, count = {count}, every_us = {every_us}"
            )
        };
        let earlier = self.entries.len();
        // A node that is rarely called reads its clock too rarely to forget anything.
        let count = *dice.pick(&[2, 16])?;
        self.entries.extend([
            step(from_us, by_minutes),
            send(PEER, from_us + START_US, dice.between(1, 3), lasts_us / 4),
            send(SECOND_PEER, from_us + START_US, count, lasts_us / count),
            step(until_us, -by_minutes),
            send(SECOND_PEER, until_us + MINUTE_US, 5, 30 * MINUTE_US),
        ]);
        let scenario = self.read().ok();
        if scenario.is_none() {
            self.entries.truncate(earlier);
        }
        scenario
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
    fn add_entry(&mut self, kind: &EntryKind, work: &mut Work, dice: &mut Dice) -> Option<Scenario> {
        let aim = if dice.per_mille(EXTREME_PER_MILLE) {
            None
        } else if NEED_WAITING_MAIL.contains(&kind.name.as_str()) {
            Some(work.aim_at_outage(dice)?)
        } else if NEED_READY_RECEIVER.contains(&kind.name.as_str()) {
            let aim = work.aim_at_running_node(dice);
            Some(Aim { at_us: aim.at_us + START_US, ..aim })
        } else {
            Some(work.aim_at_running_node(dice))
        };
        let scenario = self.add_aimed_entry(kind, aim, work, dice)?;
        // This fault waits for the next boot of its machine.
        if kind.is_named("clock-behind-at-boot") {
            let power_failure =
                script::kinds(scenario.protection).into_iter().find(|kind| kind.is_named("power-failure"))?;
            return self.add_aimed_entry(power_failure, aim, work, dice).or(Some(scenario));
        }
        Some(scenario)
    }

    fn add_aimed_entry(
        &mut self,
        kind: &EntryKind,
        aim: Option<Aim>,
        work: &mut Work,
        dice: &mut Dice,
    ) -> Option<Scenario> {
        for attempt in 1..=MAX_ATTEMPTS {
            // Fewer fields are less likely to contradict each other.
            let optional_per_mille = 700 - 100 * attempt;
            self.entries.push(EntrySampler::new(kind, aim, dice).sample(optional_per_mille));
            if let Ok(scenario) = self.read() {
                if let (Role::Crash, Some(aim)) = (kind.role, aim) {
                    work.add_crash(&aim);
                }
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

fn weight(kind: &EntryKind, base: &Scenario) -> u32 {
    let is_disk_fault = kind.template()["kind"] == "disk";
    match kind.role {
        Role::Crash => 2,
        // A send has the most fields.
        _ if kind.is_named("send") => 4,
        _ if is_disk_fault && !has_store(base) => 0,
        _ if FAILING_CALLS.contains(&kind.name.as_str()) => 6,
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
