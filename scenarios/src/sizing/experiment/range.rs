//! Narrows the range of a search to the values that the simulator can run.

use super::{VariedKey, scenario_of, target_with};
use crate::error::Result;
use crate::input::axis::Axis;
use crate::input::scenario_file::Setting;
use crate::sizing::Arguments;
use groundhog_core::plan::notation::Notation;
use groundhog_core::protection::limit::Zero;
use groundhog_core::quantity::Unit;
use groundhog_sim::protection::Protected;
use groundhog_sim::protections;

/// The part of a range that is searched.
#[derive(Clone)]
pub struct NarrowedRange {
    pub ends: [i64; 2],
    /// Why the rest is left out, as a clause with a remedy.
    pub reason: String,
    /// Whether the rest is only a load of 0, at which there would be nothing to measure.
    pub omits_only_zero_load: bool,
}

/// The keys of links and machines whose 0 is not their smallest value, but lifts their limit.
const UNLIMITED_AT_ZERO: [&str; 4] = [
    "links.bandwidth_bytes_per_s",
    "links.send_buffer_bytes",
    "machines.flush_depth",
    "machines.queue_depth",
];

/// Leaves out a 0 that stands for no limit, because a search expects its values to be in order.
pub fn without_unlimited(varied: VariedKey, [low, high]: [i64; 2]) -> Option<NarrowedRange> {
    let mut limits = protections::all().iter().flat_map(Protected::all_limits);
    let is_declared = limits.any(|limit| limit.name == varied.path() && limit.facts.zero == Zero::Unlimited);
    let starts_unlimited =
        low == 0 && high > 1 && (is_declared || UNLIMITED_AT_ZERO.contains(&varied.path()));
    let reason = "0 means no limit".to_owned();
    starts_unlimited.then_some(NarrowedRange { ends: [1, high], reason, omits_only_zero_load: false })
}

/// The part of a range that runs with each of the `combinations` of `--by`. `None` if there is none, or if an end is
/// not a number.
pub fn runnable_part(
    name: &str,
    arguments: &Arguments,
    vary: &Axis,
    combinations: &[Vec<Setting>],
) -> Option<(VariedKey, NarrowedRange)> {
    let options = &arguments.plan_options;
    let load = |by: &[Setting], varied: Option<Setting>| {
        target_with(name, options, &[by, varied.as_slice()].concat(), None)
    };
    let by = combinations.first()?;
    let loaded = vary.settings().map(Some).chain([None]).find_map(|varied| load(by, varied).ok())?;
    let varied = VariedKey::find(scenario_of(&loaded), &vary.key)?;
    let [low, high] = &vary.values[..] else { return None };
    let requested = [parse(varied, low)?, parse(varied, high)?];

    let check = |value, seed| -> Result<()> {
        let settings = |by: &Vec<Setting>| [by, &[varied.setting(value)][..]].concat();
        combinations.iter().try_for_each(|by| target_with(name, options, &settings(by), seed).map(drop))
    };
    let mut ends = requested;
    if let VariedKey::Section(key) = varied {
        ends = ends.map(|end| end.clamp(*key.range.start(), *key.range.end()));
    }
    // Most limits show in the settings alone, which is much cheaper than generating the plans.
    for seed in [None, Some(arguments.from)] {
        let is_valid = |value| check(value, seed).is_ok();
        let valid = ends.into_iter().find(|end| is_valid(*end))?;
        ends = ends.map(|end| if end == valid { end } else { furthest(valid, end, is_valid) });
    }
    let (end, excluded) = ends.into_iter().zip(requested).rfind(|(end, requested)| end != requested)?;
    let next = if excluded > end { end + 1 } else { end - 1 };
    let reason = format!("the simulator cannot run the rest: {}", check(next, Some(arguments.from)).err()?);
    let omits_only_zero_load =
        varied.path().starts_with("traffic.") && requested[0] == 0 && ends == [1, requested[1]];
    let reason = if omits_only_zero_load { "0 is no load".to_owned() } else { reason };
    (ends[0] < ends[1]).then_some((varied, NarrowedRange { ends, reason, omits_only_zero_load }))
}

/// Bisects for the value nearest to `end` that is valid.
pub fn furthest(mut valid: i64, end: i64, is_valid: impl Fn(i64) -> bool) -> i64 {
    if is_valid(end) {
        return end;
    }
    let mut invalid = end;
    while valid.abs_diff(invalid) > 1 {
        let middle = valid.midpoint(invalid);
        if is_valid(middle) {
            valid = middle;
        } else {
            invalid = middle;
        }
    }
    valid
}

/// A value as a scenario would store it if its key had no range.
fn parse(varied: VariedKey, text: &str) -> Option<i64> {
    let unit = Unit::of(varied.path());
    let value = match varied {
        VariedKey::Section(key) if key.notation == Notation::Decimal => {
            unit.parse_fixed_point(text, Notation::ONE.ilog10().cast_signed())
        }
        _ => unit.parse(text),
    };
    i64::try_from(value.ok()?).ok()
}
