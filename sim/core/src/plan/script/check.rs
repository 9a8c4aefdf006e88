//! Validates a script. Most rules are those of a plan, so this generates plans and finds the entry at fault.

use super::{Field, FieldType, Omitted, REPEAT, REPEAT_EVERY, Role, Script, ScriptEntry};
use crate::plan::generator::generate_within;
use crate::plan::keys::{CRASHES, LINKS, TRAFFIC};
use crate::plan::{Draw, Plan, Scenario};
use crate::sorted::SortedSet;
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

/// A key of the scenario, or a field of the entry at an index.
enum Varied {
    Key(&'static str),
    Field(usize, &'static str),
}

impl Script {
    /// Validates the script of `scenario`, with both ends of each range and each word of a choice.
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
        let varied = self.varied_values(scenario);
        let mut pinned = scenario.clone();
        for round in 0..varied.iter().map(|(_, values)| values.len()).max().unwrap_or(1) {
            for (place, values) in &varied {
                let value = Draw::Fixed(values[round % values.len()]);
                match *place {
                    Varied::Key(path) => _ = pinned.draws.insert(path, value),
                    Varied::Field(index, name) => {
                        _ = pinned.script.entries[index].values.insert(name, vec![value])
                    }
                }
            }
            // A plan that its random parts make too large is rejected when it is run.
            if let Some(error) = generate_within(&pinned, 0, u64::MAX).and_then(|plan| plan.invalid_entry()) {
                return Err(error);
            }
        }
        Ok(())
    }

    /// The values that the seed decides and that can make an entry invalid, each with the values to try.
    fn varied_values(&self, scenario: &Scenario) -> Vec<(Varied, Vec<i64>)> {
        let ends = |draw: &Draw| Vec::from(<[i64; 2]>::from(draw.bounds()));
        let mut varied = Vec::new();
        // An external program may not support a power failure.
        if self.uses(&CRASHES.power_per_mille)
            && scenario.distribution(&CRASHES.power_per_mille).bounds().1 > 0
        {
            varied.push((Varied::Key(CRASHES.power_per_mille.path), vec![1_000]));
        }
        for key in [&TRAFFIC.senders, &LINKS.channels] {
            if let Some(draw @ (Draw::Between(..) | Draw::OneOf(_))) = scenario.draws.get(key.path) {
                varied.push((Varied::Key(key.path), ends(draw)));
            }
        }
        for (index, entry) in self.entries.iter().enumerate() {
            for field in &entry.kind.fields {
                let values = match (entry.values.get(field.name.as_str()).map(Vec::as_slice), &field.values) {
                    (Some([Draw::OneOf(choices)]), FieldType::Word(_)) => {
                        SortedSet::from_iter(choices.iter().map(|(word, _)| *word)).into_iter().collect()
                    }
                    (Some([draw @ (Draw::Between(..) | Draw::OneOf(_))]), _) => ends(draw),
                    _ => continue,
                };
                varied.push((Varied::Field(index, &field.name), values));
            }
        }
        varied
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
        if self.has(REPEAT_EVERY) && !self.has(REPEAT) {
            return Err(format!(
                "`{REPEAT_EVERY}` needs `{REPEAT}`, the number of times that the entry happens"
            ));
        }
        if let Role::Crash = self.kind.role
            && !self.waits()
            && let Some(name) = ["table", "count", "until_us"].into_iter().find(|name| self.has(name))
        {
            let hint = if name == "count" {
                "the number of crashes is `repeat`"
            } else {
                "the downtime is `down_us`"
            };
            return Err(format!("`{name}` needs a `step` or a `phase` to wait for; {hint}"));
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
    pub(in crate::plan) fn invalid_entry(&self) -> Option<ScriptError> {
        let traces = &self.script;
        for (index, trace) in traces.iter().enumerate() {
            if let Some(problem) = trace.problem.clone() {
                return Some(ScriptError { index, problem });
            }
        }
        self.check().err()?;
        let check_first = |count: usize| {
            let later = &traces[count..];
            let actions: SortedSet<_> = later.iter().flat_map(|trace| &trace.actions).copied().collect();
            let faults: SortedSet<_> = later.iter().flat_map(|trace| &trace.faults).copied().collect();
            let mut plan = self.clone();
            plan.actions.retain(|action| !actions.contains(&action.id));
            plan.faults.retain(|fault| !faults.contains(&fault.id));
            plan.check()
        };
        check_first(0).ok()?;
        let index = Vec::from_iter(1..traces.len()).partition_point(|count| check_first(*count).is_ok());
        Some(ScriptError { index, problem: check_first(index + 1).err()?.problem })
    }
}
