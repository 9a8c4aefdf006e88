//! Validates a script. Most rules are those of a plan, so this generates plans and finds the entry at fault.

use super::{Field, FieldType, Omitted, Role, Script, ScriptEntry};
use crate::plan::generator::generate_within;
use crate::plan::{Draw, Plan, Scenario};
use crate::words::time;

/// The latest end of an entry. It leaves room within the longest run.
const MAX_END_US: u64 = 40 * 86_400_000_000;

/// An invalid entry.
#[derive(Debug)]
#[non_exhaustive]
pub struct ScriptError {
    pub index: usize,
    pub problem: String,
}

impl Script {
    /// Validates the script of `scenario`, with the lowest and with the highest values of its ranges.
    ///
    /// # Errors
    /// The first invalid entry.
    pub fn check(&self, scenario: &Scenario) -> Result<(), ScriptError> {
        for (index, entry) in self.entries.iter().enumerate() {
            entry
                .check_fields()
                .and_then(|()| entry.check_times(scenario))
                .map_err(|problem| ScriptError { index, problem })?;
        }
        let mut extremes = vec![
            self.pinned(scenario, |draw| draw.bounds().0),
            self.pinned(scenario, |draw| draw.bounds().1),
        ];
        extremes.dedup();
        // A plan that is too large is rejected when it is run.
        let mut plans = extremes.iter().filter_map(|scenario| generate_within(scenario, 0, u64::MAX));
        plans.find_map(|plan| plan.invalid_entry()).map_or(Ok(()), Err)
    }

    /// The scenario with one value of each range and choice, except those of nodes.
    fn pinned(&self, scenario: &Scenario, pick: fn(&Draw) -> i64) -> Scenario {
        let mut script = self.clone();
        for ScriptEntry { kind, values } in &mut script.entries {
            for field in kind.fields.iter().filter(|field| field.values != FieldType::Node) {
                for draw in values.get_mut(field.name.as_str()).into_iter().flatten() {
                    *draw = Draw::Fixed(pick(draw));
                }
            }
        }
        let mut scenario = scenario.clone();
        script.store(&mut scenario);
        scenario
    }
}

impl ScriptEntry {
    /// Lists the required fields that it lacks, with their allowed values.
    pub fn missing_fields(&self) -> Option<String> {
        let is_missing = |field: &&Field| field.omitted == Omitted::Required && !self.has(&field.name);
        let describe = |field: &Field| format!("`{}` ({})", field.name, field.values.describe());
        let missing = Vec::from_iter(self.kind.fields.iter().filter(is_missing).map(describe));
        (!missing.is_empty()).then(|| format!("missing {}", missing.join(" and ")))
    }

    fn check_fields(&self) -> Result<(), String> {
        if let Some(missing) = self.missing_fields() {
            return Err(missing);
        }
        for (one, other) in [("until_us", "lasts_us"), ("step", "phase"), ("table", "phase")] {
            if self.has(one) && self.has(other) {
                return Err(format!("`{one}` cannot be combined with `{other}`"));
            }
        }
        if let Role::Crash = self.kind.role
            && !self.waits()
            && let Some(name) = ["table", "count", "until_us"].into_iter().find(|name| self.has(name))
        {
            return Err(format!(
                "`{name}` needs a `step` or a `phase` to wait for; the downtime is `down_us`"
            ));
        }
        Ok(())
    }

    fn check_times(&self, scenario: &Scenario) -> Result<(), String> {
        let (earliest_us, latest_us) = self.start_bounds_us(scenario);
        let until_end_us = self.bounds("until_us").map(|(until_us, _)| until_us.saturating_sub(latest_us));
        if until_end_us == Some(0) {
            return Err(format!("`until_us` must be after the start, which can be at {}", time(latest_us)));
        }
        // The frames that a delay holds are released at its end.
        let shortest_us = until_end_us.or(self.bounds("lasts_us").map(|(lowest_us, _)| lowest_us));
        if shortest_us.is_some_and(|shortest_us| shortest_us < self.highest("us")) {
            return Err("it must last at least as long as `us`".to_owned());
        }
        for instant in scenario.protection.vocabulary().instants {
            if self.highest(instant) > earliest_us {
                return Err(format!(
                    "`{instant}` must not be after the start, which can be at {}",
                    time(earliest_us)
                ));
            }
        }
        if self.end_us(scenario) > MAX_END_US {
            return Err("it must end within 40 days".to_owned());
        }
        Ok(())
    }
}

impl Plan {
    /// The first entry that makes this plan invalid. `None` if the plan is valid, or invalid without its script.
    fn invalid_entry(&self) -> Option<ScriptError> {
        let traces = &self.extensions().script;
        for (index, trace) in traces.iter().enumerate() {
            if let Some(problem) = trace.problem.clone() {
                return Some(ScriptError { index, problem });
            }
        }
        self.check().err()?;
        let check_first = |count: usize| {
            let mut plan = self.clone();
            for trace in &traces[count..] {
                plan.actions.retain(|action| trace.actions.binary_search(&action.id).is_err());
                plan.faults.retain(|fault| trace.faults.binary_search(&fault.id).is_err());
            }
            plan.check()
        };
        check_first(0).ok()?;
        (0..traces.len())
            .find_map(|index| Some(ScriptError { index, problem: check_first(index + 1).err()?.problem }))
    }
}
