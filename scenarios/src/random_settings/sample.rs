//! Samples random legal settings for a scenario from its protection's vocabulary.
//!
//! Each chosen key gets a target value from its whole range. The key then moves from the scenario's own value
//! towards the target in steps, and keeps the last step at which the settings are consistent and the plan is
//! not too much work.

use crate::input::scenario_file::{Setting, conflict};
use crate::input::small_limits;
use groundhog_core::plan::dice::Dice;
use groundhog_core::plan::generator::generate_within;
use groundhog_core::plan::keys::{MACHINES, TIME, TRAFFIC};
use groundhog_core::plan::notation::Notation;
use groundhog_core::protection::vocabulary::Vocabulary;
use groundhog_sim::plan::{Draw, Key, Plan, Scenario, generate};
use groundhog_sim::program::GUARANTEE_SECTION;

/// The key that lets a run grow longer to make room for its faults.
const FIT_FAULTS: &str = TIME.fit_faults.path;

/// The most sections that one run changes, and the most keys in each.
const MAX_SECTIONS: u64 = 4;
const MAX_KEYS_PER_SECTION: u64 = 4;

/// Counts in a scenario scale with its nodes, so a small network keeps a run short.
const MAX_NODES: u64 = 10;

/// The most nodes that a run may have in addition to the scenario's own.
const MAX_ADDED_NODES: u64 = 2;

/// The estimated work that settings may add to a plan, in small messages.
pub const MAX_ADDED_WORK: u64 = 1_500;

/// The most faults of one kind that a setting may request. Generating a fault takes time even if the plan has
/// no room for it, so the plan does not show that work.
const MAX_REQUESTED_FAULTS: i64 = 400;

/// The steps that generating a plan may take for each message of its budget. This stops a setting whose plan
/// is far too large before that plan is complete.
const GENERATION_STEPS_PER_MESSAGE: u64 = 64;

/// Payload bytes that cost about as much as one more message.
const BYTES_PER_MESSAGE: u64 = 8_192;

/// A boot, or a fault that causes one, costs about as much as this many messages.
const MESSAGES_PER_BOOT: usize = 4;

/// A value approaches its target by this factor at a time, so that no huge plan is ever generated.
const STEP_FACTOR: i64 = 16;

const TIGHT_DISK_PER_MILLE: u64 = 150;

/// The inodes of a record's file and of its marker.
const INODES_OF_RECORD_BYTES: u64 = 1_024;

/// A tight disk has space for at least this many records, so that a store can open.
const FEWEST_RECORDS: u64 = 6;

/// Appends the settings for `seed` to `settings`. Each is appended before it is tried, so if a plan generator
/// panics, the caller can report the settings that caused it.
pub fn sample(base: &Scenario, seed: u64, settings: &mut Vec<Setting>) {
    let mut dice = Dice::new(seed, "random settings", 0);
    let max_nodes = MAX_NODES.min(u64::from(base.nodes) + MAX_ADDED_NODES);
    let nodes = if base.script.is_empty() { dice.between(2, max_nodes) as u32 } else { base.nodes };
    let mut scenario = small_network(base, nodes, settings);
    // The built-in protections get their small limits from random scripts.
    if !base.protection.can_check_rest() {
        let limits = small_limits::sample(&scenario, &mut Dice::new(seed, "small limits", 0));
        settings.extend(limits.iter().map(|(key, value)| setting(key.path, value)));
        scenario = small_limits::applied(&scenario, &limits);
    }
    change_keys(scenario, seed, MAX_ADDED_WORK, &mut dice, settings);
    if let Some(disk) = tight_disk(base, MAX_NODES, &mut dice)
        && settings.iter().all(|setting| disk.iter().all(|other| other.key != setting.key))
    {
        settings.extend(disk);
    }
}

/// Appends the settings that keep a run short, and returns the scenario with this number of nodes.
pub fn small_network(base: &Scenario, nodes: u32, settings: &mut Vec<Setting>) -> Scenario {
    let mut scenario = base.clone();
    // A script names its nodes.
    if base.script.is_empty() {
        scenario.nodes = nodes;
    }
    settings.push(setting("nodes", scenario.nodes));
    // This is much cheaper to simulate than real signatures.
    settings.push(setting("crypto", "keyed-hash"));
    // Keep long faults from lengthening the run, because `estimate_work` does not count simulated time.
    if base.protection.vocabulary().keys().any(|key| key.path == FIT_FAULTS) {
        settings.push(setting(FIT_FAULTS, 0));
    }
    // A protection need not survive random clocks that exceed its tolerance.
    for key in base.protection.vocabulary().keys().filter(|key| key.is_clock_tolerance()) {
        if !base.draws.contains_key(key.path) {
            scenario.draws.insert(key.path, Draw::Fixed(key.default));
            settings.push(setting(key.path, key.default));
        }
    }
    scenario
}

/// Whether the protection is one of the built-in ones that use their disk.
pub fn has_store(scenario: &Scenario) -> bool {
    ["streams", "guard"].contains(&scenario.protection.id())
}

/// For some runs of a built-in store, the settings of a disk that about this many records would fill.
pub fn tight_disk(base: &Scenario, records: u64, dice: &mut Dice) -> Option<[Setting; 2]> {
    if !has_store(base) || !dice.per_mille(TIGHT_DISK_PER_MILLE) {
        return None;
    }
    let block_bytes = if dice.per_mille(500) { 512 } else { 4_096 };
    let record_bytes = block_bytes + INODES_OF_RECORD_BYTES;
    let capacity = dice.between(FEWEST_RECORDS * record_bytes, (FEWEST_RECORDS + 2 * records) * record_bytes);
    Some([
        setting(MACHINES.block_bytes.path, block_bytes),
        setting(MACHINES.disk_capacity_bytes.path, capacity),
    ])
}

/// Like [`sample`], but only for the keys of sections. They add at most the work of `added_work` small messages.
pub fn change_keys(
    mut scenario: Scenario,
    seed: u64,
    added_work: u64,
    dice: &mut Dice,
    settings: &mut Vec<Setting>,
) {
    let budget = estimate_work(&generate(&scenario, seed)).saturating_add(added_work);
    for key in choose_keys(scenario.protection.vocabulary(), dice) {
        // The scenario may give a distribution for the key, so sample its own value.
        let original: i64 = scenario.roll(key, dice);
        let target = target_value(key, original, dice);
        apply_steps(&mut scenario, seed, key, steps(key, original, target), budget, settings);
    }
}

/// Sets `key` to each of `values` in turn, until one makes the plan invalid or its work exceed `budget`. The last
/// accepted value stays in `scenario`, and is appended to `settings`. Returns whether there is one.
pub fn apply_steps(
    scenario: &mut Scenario,
    seed: u64,
    key: &'static Key,
    values: Vec<i64>,
    budget: u64,
    settings: &mut Vec<Setting>,
) -> bool {
    let mut accepted = None;
    for value in values {
        if counts_faults(key) && value > MAX_REQUESTED_FAULTS {
            break;
        }
        let mut changed = scenario.clone();
        changed.draws.insert(key.path, Draw::Fixed(value));
        // The setting is in the list while it is tried, so that it is reported if the generator panics.
        settings.push(setting(key.path, key.format(value)));
        let fits = conflict(&changed).is_none() && is_valid_within_budget(&changed, seed, budget);
        settings.pop();
        if !fits {
            break;
        }
        *scenario = changed;
        accepted = Some(setting(key.path, key.format(value)));
    }
    let is_accepted = accepted.is_some();
    settings.extend(accepted);
    is_accepted
}

fn is_valid_within_budget(scenario: &Scenario, seed: u64, budget: u64) -> bool {
    let max_steps = budget.saturating_mul(GENERATION_STEPS_PER_MESSAGE);
    generate_within(scenario, seed, max_steps)
        .is_some_and(|plan| estimate_work(&plan) <= budget && plan.check().is_ok())
}

/// Whether `key` is a number of faults. No flag marks such keys, but they all have a swarm `kind` and this
/// range.
fn counts_faults(key: &Key) -> bool {
    key.kind.is_some() && key.range == (0..=1_000_000)
}

pub fn setting(key: &str, value: impl ToString) -> Setting {
    Setting { key: key.to_owned(), value: value.to_string() }
}

/// A few keys from each of a few sections. Keys of one section tend to interact, such as a fault and its
/// duration.
fn choose_keys(vocabulary: &Vocabulary, dice: &mut Dice) -> Vec<&'static Key> {
    let mut chosen: Vec<&'static Key> = Vec::new();
    for _ in 0..dice.between(1, MAX_SECTIONS) {
        let Some(section) = dice.pick(&vocabulary.sections) else { break };
        // A protection need not meet a guarantee that its author did not state.
        if section.name == GUARANTEE_SECTION.name {
            continue;
        }
        // Select by path, because a released section lacks the keys that were added to it.
        let in_section = |key: &&Key| key.path.split('.').next() == Some(section.name);
        let candidates: Vec<_> = vocabulary.keys().filter(in_section).filter(|key| is_sampled(key)).collect();
        for _ in 0..dice.between(1, MAX_KEYS_PER_SECTION) {
            let Some(&key) = dice.pick(&candidates) else { break };
            let enabling_key = choose_enabling_key(vocabulary, key, dice);
            for key in enabling_key.into_iter().chain([key]) {
                if chosen.iter().all(|other| other.path != key.path) {
                    chosen.push(key);
                }
            }
        }
    }
    chosen
}

/// Some faults occur only if one of the keys in their kind's `with` list is enabled too. If `key` sets such a
/// fault, chooses one key from that list.
fn choose_enabling_key(vocabulary: &Vocabulary, key: &Key, dice: &mut Dice) -> Option<&'static Key> {
    let path = dice.pick(key.kind.as_ref()?.with)?;
    vocabulary.keys().find(|other| other.path == *path)
}

/// An end of the key's range (20 %), a value near the original (30 %), or a value of any magnitude (50 %).
fn target_value(key: &Key, original: i64, dice: &mut Dice) -> i64 {
    let min = *key.range.start();
    let max = *key.range.end();
    let magnitude = match dice.below(10) {
        0 => return min,
        1 => return max,
        // Within a factor of four of the original.
        2..=4 => dice.between(original.unsigned_abs() / 4, original.unsigned_abs().max(1).saturating_mul(4)),
        _ => {
            // Log-uniform: choose a power of two, and then a value between it and the next.
            let largest = min.unsigned_abs().max(max.unsigned_abs()).max(1);
            let power = 1 << dice.between(min.max(1).ilog2().into(), largest.ilog2().into());
            power + dice.below(power)
        }
    };
    let magnitude = i64::try_from(magnitude).unwrap_or(i64::MAX);
    // If the key has a range of negative values, half of the targets are negative. A minimum of -1 does not
    // count, because it is a single special value, as in `registry.max_entries`.
    let is_negative = min < -1 && dice.per_mille(500);
    let value = if is_negative { -magnitude } else { magnitude };
    value.clamp(min, max)
}

/// The values to try on the way from `original` to `target`, which is the last.
fn steps(key: &Key, original: i64, target: i64) -> Vec<i64> {
    // A key with "every" in its name is a period, for which 0 often means "never". The closest value to
    // "never" is the longest period, so the steps then start from the top of the range.
    let is_never = original == 0 && key.path.contains("every");
    let start = if is_never { *key.range.end() } else { original };
    let mut current = start.max(1);
    let mut steps = Vec::new();
    // Approach a positive target from below or from above, until it is about one step away. At most one of
    // the two loops runs. A target of zero or less cannot be approached by factors, so it is the only step.
    while target > 0 && current < target / STEP_FACTOR {
        current *= STEP_FACTOR;
        steps.push(current);
    }
    while target > 0 && current / STEP_FACTOR > target {
        current /= STEP_FACTOR;
        steps.push(current);
    }
    steps.push(target);
    steps
}

/// The fields of an action that multiply its work. Each protection defines its own actions, but all use these
/// names. A missing field is read as 0 and counts as 1.
#[derive(Default, serde::Deserialize)]
#[serde(default)]
struct ActionSize {
    count: u64,
    copies: u64,
    bytes: u64,
}

/// Estimates the work of a plan, in small messages.
pub fn estimate_work(plan: &Plan) -> u64 {
    let actions = plan.actions.iter().map(|action| {
        let ActionSize { count, copies, bytes } = action.act.read().unwrap_or_default();
        let factors = [count, copies, bytes / BYTES_PER_MESSAGE];
        factors.into_iter().fold(1_u64, |work, factor| work.saturating_mul(factor.max(1)))
    });
    // Each node boots once at the start. To keep the estimate simple, every fault counts as one more boot.
    let estimated_boots = plan.nodes.len() + plan.faults.len();
    let fixed_work = MESSAGES_PER_BOOT * estimated_boots + plan.links.len();
    actions.fold(fixed_work as u64, u64::saturating_add)
}

/// Text has no range to sample, and the scale would only repeat what the rate does.
fn is_sampled(key: &Key) -> bool {
    key.notation != Notation::Text && key.path != TRAFFIC.scale.path
}

#[cfg(test)]
mod tests {
    use super::*;
    use groundhog_sim::plan::Crypto;
    use groundhog_sim::protections;
    use groundhog_sim::protections::streams::benchmark_plans;
    use groundhog_streams::workload::acts::Act;

    #[test]
    fn every_key_is_chosen() {
        let mut dice = Dice::new(0, "test", 0);
        for protection in protections::all() {
            let vocabulary = protection.vocabulary();
            let chosen: Vec<_> =
                (0..2_000).flat_map(|_| choose_keys(vocabulary, &mut dice)).map(|key| key.path).collect();
            for key in vocabulary.keys().filter(|key| is_sampled(key)) {
                assert!(chosen.contains(&key.path), "{}", key.path);
            }
        }
    }

    #[test]
    fn every_key_reaches_both_ends_of_its_range_and_never_leaves_it() {
        let mut dice = Dice::new(0, "test", 0);
        for key in protections::all().iter().flat_map(|protection| protection.vocabulary().keys()) {
            let targets = (0..200).map(|_| target_value(key, key.default, &mut dice));
            let tried: Vec<i64> = targets.flat_map(|target| steps(key, key.default, target)).collect();
            assert_eq!(tried.iter().min(), Some(key.range.start()), "{}", key.path);
            assert_eq!(tried.iter().max(), Some(key.range.end()), "{}", key.path);
        }
    }

    #[test]
    fn the_work_of_an_action_depends_on_its_count_and_not_on_the_attackers_number() {
        let work = |keys, count| {
            let mut plan = benchmark_plans::admissions(benchmark_plans::FEWEST_NODES, 1, Crypto::KeyedHash);
            plan.actions[0].act = Act::Signalling { keys, count, every_us: 0 }.into();
            estimate_work(&plan)
        };
        assert_eq!(work(1, 30), work(1, 10) + 20);
        assert_eq!(work(7, 10), work(1, 10));
    }
}
