//! Renders a comparison as text or JSON.

use super::key::MetricKey;
use super::{Comparison, Pair, ScenarioPair};
use crate::failure::Exit;
use crate::format::{count, counted, duration, first_of, share};
use crate::text::{table, wrapped};
use serde_json::{Value, json};
use std::collections::BTreeSet;

impl Comparison<'_> {
    /// The headline: whether latency rose, and how many scenarios differ.
    pub(super) fn headline(&self) -> String {
        let all = self
            .scenarios
            .iter()
            .flat_map(|one| one.highest_percentiles().map(move |latency| (one.scenario, latency)));
        let rise = |(_, (_, before, after)): &(&str, (&Pair<'_>, u64, u64))| {
            u128::from(*after) * 1_000_000 / u128::from((*before).max(1))
        };
        let worst = self.slowdowns().first().map(|worst| format!("Slower: {} {}.", worst.what, worst.saw));
        let latency = match all.max_by_key(rise) {
            None if self.has_enough_data() => "Not slower.".to_owned(),
            None => "Latency cannot be compared: both sides must run the same seeds, and enough of them."
                .to_owned(),
            Some((scenario, (pair, before, after))) if before < after => {
                let figure = pair.key().label();
                let rise = share(after - before, before);
                format!("Slower: {figure} of {scenario} rose by {rise}.")
            }
            Some(_) => format!("Not slower: no latency rose (compared: {}).", self.compared_percentiles()),
        };
        // A cost or a lower percentile can exceed its threshold although the highest percentiles did not rise.
        let slower = match worst {
            Some(worst)
                if !self
                    .scenarios
                    .iter()
                    .flat_map(ScenarioPair::highest_percentiles)
                    .any(|(_, then, now)| then < now) =>
            {
                worst
            }
            _ => latency,
        };
        let all = self.scenarios.len() as u64;
        let differ = self.scenarios.iter().filter(|scenario| !scenario.is_unchanged()).count() as u64;
        let differ = match (differ, all) {
            (0, _) => Some(format!("Nothing differs in {}.", counted(all, "scenario"))),
            (1, 1) => None,
            _ => Some(format!("{} of {} differ.", count(differ), counted(all, "scenario"))),
        };
        let alone =
            (!self.alone.is_empty()).then(|| format!("Only one side has {}.", first_of(&self.alone, 5)));
        let broken = self.scenarios.iter().flat_map(ScenarioPair::differences).filter_map(|pair| {
            let invariant = pair.key().violated_invariant()?;
            pair.before.is_null().then_some(invariant)
        });
        let broken = Vec::from_iter(broken.collect::<BTreeSet<_>>()).join(", ");
        let broken = (!broken.is_empty()).then(|| format!("Newly violated: {broken}."));
        let new: BTreeSet<_> = self.scenarios.iter().flat_map(|scenario| &scenario.new_metrics).collect();
        let new =
            (!new.is_empty()).then(|| format!("Not compared: {}.", counted(new.len() as u64, "new metric")));
        [broken, Some(slower), differ, alone, new].into_iter().flatten().collect::<Vec<_>>().join(" ")
    }

    /// The percentiles that had enough samples to be compared.
    fn compared_percentiles(&self) -> String {
        let all = self.scenarios.iter().flat_map(ScenarioPair::highest_percentiles);
        let labels = all.filter_map(|(pair, ..)| pair.key().percentile());
        labels.collect::<BTreeSet<_>>().into_iter().collect::<Vec<_>>().join(", ")
    }

    /// Renders the headline and every difference in `width` columns.
    pub fn text(&self, width: usize) -> String {
        let differ = self.scenarios.iter().filter(|scenario| !scenario.is_unchanged());
        let answer = wrapped(&self.headline(), width, 0);
        differ.fold(format!("{answer}\n"), |text, scenario| text + "\n" + &scenario.text(width))
    }

    /// Renders the comparison as JSON, with `exit` as its verdict.
    pub fn json(&self, exit: Exit) -> Value {
        let scenarios: Vec<Value> = self.scenarios.iter().map(ScenarioPair::json).collect();
        json!({ "verdict": exit, "exit_code": exit.code(), "answer": self.headline(), "scenarios": scenarios, "only_one_side": self.alone, "slowdowns": self.slowdowns() })
    }
}

impl ScenarioPair<'_> {
    /// Describes where the two sides diverge.
    fn divergence(&self) -> String {
        let divergent_events = self.divergent_events.as_ref().map_or_else(String::new, |events| {
            format!(", among events {} to {}", count(events.start), count(events.end - 1))
        });
        let parts = match (self.first_seed, self.last_known) {
            (Some(seed), _) if self.other_plan => {
                format!("seed {seed} has a different plan: the scenario or the plan generator changed")
            }
            (Some(seed), _) => format!("seed {seed} is the first that differs{divergent_events}"),
            (None, _) if !self.has_common_seed => "the two sides have no recorded seed in common".to_owned(),
            (None, _) if !self.has_fingerprints => {
                "a format 1 summary has no fingerprints, so only metrics are compared".to_owned()
            }
            (None, _) if self.other_seeds.is_some() => "the common seeds are identical".to_owned(),
            (None, Some(last)) => format!("the first seed that differs comes after {last}"),
            (None, _) => "the events are identical, but metrics are computed differently".to_owned(),
        };
        let others = self.other_seeds.map(|command| {
            format!(". Totals are not comparable, because the first side ran different seeds: those of `{command}`. Give both sides the same --seeds and --from")
        });
        parts + &others.unwrap_or_default()
    }

    pub(super) fn heading(&self) -> String {
        format!("{}: {}", self.scenario, self.divergence())
    }

    fn text(&self, width: usize) -> String {
        let rows: Vec<Vec<String>> = self.differences().map(Pair::row).collect();
        let rows = match rows.is_empty() {
            true => "  All metrics are identical.\n".to_owned(),
            false => table(&["", "before", "after", "change"], &rows, width),
        };
        format!("{}\n{rows}", wrapped(&self.heading(), width, 2))
    }

    fn json(&self) -> Value {
        json!({
            "scenario": self.scenario,
            "same_seeds": self.other_seeds.is_none(),
            "other_plan": self.other_plan,
            "first_seed": self.first_seed,
            "first_event_from": self.divergent_events.as_ref().map(|events| events.start),
            "first_event_below": self.divergent_events.as_ref().map(|events| events.end),
            "differences": self.differences().collect::<Vec<_>>(),
            "new_metrics": self.new_metrics,
        })
    }
}

impl Pair<'_> {
    /// The metric's label, both values and the relative change.
    pub(super) fn row(&self) -> Vec<String> {
        let change = match self.numbers() {
            Some((before, after)) if before > 0 => {
                let sign = if after < before { "-" } else { "+" };
                format!("{sign}{}", share(after.abs_diff(before), before))
            }
            _ => String::new(),
        };
        let value = |value| with_unit(&self.key(), value);
        vec![self.key().label(), value(self.before), value(self.after), change]
    }
}

/// Formats a value with its unit.
fn with_unit(key: &MetricKey<'_>, value: &Value) -> String {
    match value {
        Value::Null => "none".to_owned(),
        Value::String(text) => text.clone(),
        value => match value.as_u64() {
            Some(ns) if key.is_nanoseconds() => duration(ns),
            Some(number) => count(number),
            None => value.to_string(),
        },
    }
}
