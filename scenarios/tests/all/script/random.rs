//! The built-in protections are correct, so no valid script may make them violate an invariant.

use super::Scripted;
use crate::common::{exit, stderr, stdout};
use groundhog_sim::plan::Dice;
use groundhog_sim::plan::script::{self, EntryKind, Field, FieldType, Omitted};
use groundhog_sim::protection::{self, Protected};
use std::ops::Range;

fn pick<'t>(dice: &mut Dice, values: &[&'t str]) -> &'t str {
    dice.pick(values).unwrap()
}

/// A value in TOML. Times and counts are such that the entries usually meet each other.
fn sample_value(field: &Field, dice: &mut Dice) -> String {
    let range = match &field.values {
        FieldType::Node => {
            return pick(dice, &["0", "0", "1", "1", "2", "[0, 2]", "[1, 3]", "'any'"]).to_owned();
        }
        FieldType::Flag => return pick(dice, &["true", "false"]).to_owned(),
        FieldType::Word(words) | FieldType::Words(words) => {
            return format!("'{}'", dice.pick(words).unwrap());
        }
        FieldType::Integer(range) => range,
    };
    let value = match field.name.as_str() {
        "at_us" | "taken_us" => dice.below(500_000),
        "until_us" => dice.between(500_000, 2_000_000),
        name => {
            let scales: &[u64] = match name.rsplit('_').next() {
                _ if name.ends_with("every_us") => &[100, 20_000],
                Some("us") => &[1_000, 100_000, 10_000_000],
                Some("ms" | "ppm" | "s") => &[1_000, 20_000, 1_000_000],
                Some("mille" | "bytes") => &[1_000, 5_000],
                _ => &[2, 4, 40],
            };
            let scale = *dice.pick(scales).unwrap();
            dice.below(scale)
        }
    };
    let sign = if *range.start() < 0 && dice.per_mille(500) { -1 } else { 1 };
    (sign * value.cast_signed()).clamp(*range.start(), *range.end()).to_string()
}

fn sample_entry(kind: &EntryKind, dice: &mut Dice) -> String {
    let mut fields = vec![format!("do = '{}'", kind.name)];
    for field in &kind.fields {
        if field.omitted == Omitted::Required || field.name == "at_us" || dice.per_mille(300) {
            fields.push(format!("{} = {}", field.name, sample_value(field, dice)));
        }
    }
    fields.join(", ")
}

fn sample_scenario(protection: Protected, dice: &mut Dice) -> Scripted {
    let mut kinds = script::kinds(protection);
    // Most faults show only after a restart.
    let crashes = Vec::from_iter(kinds.iter().copied().filter(|kind| kind.field("step").is_some()));
    kinds.extend(crashes.repeat(4));
    let mut entries = vec![
        "do = 'send', at_us = '50ms', node = [0, 2], to = 1, count = 20, every_us = '25ms'".to_owned(),
        "do = 'send', at_us = '100ms', node = 1, to = 0, count = 8, every_us = '200ms'".to_owned(),
    ];
    for _ in 0..dice.between(2, 6) {
        entries.push(sample_entry(dice.pick(&kinds).unwrap(), dice));
    }
    // The bursts after the faults test the recovery.
    let load = pick(dice, &["", "load.bursts = 0", "load.bursts = 1\ncrashes.at_time = 1"]);
    let is_ring = protection.id() == "streams" && dice.per_mille(200);
    let ring = if is_ring { "ring.successors = 2" } else { "" };
    let keys = format!("protection = '{}'\n{load}\n{ring}", protection.id());
    Scripted::new(&keys, &Vec::from_iter(entries.iter().map(String::as_str)))
}

enum Verdict {
    Passed,
    /// The faults let no message through, so the run shows nothing.
    NothingChecked,
    FalseAlarm(String),
}

fn run_valid_script(seed: u64) -> Verdict {
    let protections = protection::all();
    let protection = protections[seed as usize % protections.len()];
    let mut dice = Dice::new(seed, "random script", 0);
    // Fields are sampled independently, so they can contradict each other.
    for _ in 0..100 {
        let scenario = sample_scenario(protection, &mut dice);
        let output = scenario.command(&format!("run test.toml --no-shrink --seed {seed}"));
        let text = stdout(&output) + &stderr(&output);
        match output.status.code() {
            Some(exit::ERROR) if text.contains(": script.") || text.contains("cannot be run") => {}
            Some(exit::SUCCESS) => return Verdict::Passed,
            Some(exit::INCOMPLETE) if text.contains("NOTHING CHECKED") => return Verdict::NothingChecked,
            _ => {
                return Verdict::FalseAlarm(format!("--seed {seed}\n{}\n{text}", scenario.read("test.toml")));
            }
        }
    }
    panic!("seed {seed} gave no valid script")
}

fn assert_no_false_alarm(seeds: Range<u64>) {
    let mut passed = 0;
    let mut unchecked = 0;
    let mut alarms = Vec::new();
    for verdict in seeds.map(run_valid_script) {
        match verdict {
            Verdict::Passed => passed += 1,
            Verdict::NothingChecked => unchecked += 1,
            Verdict::FalseAlarm(alarm) => alarms.push(alarm),
        }
    }
    let counts = format!("{passed} runs passed, and {unchecked} checked nothing");
    println!("{counts}");
    assert!(alarms.is_empty(), "{} false alarms:\n{}", alarms.len(), alarms.join("\n"));
    assert!(unchecked * 10 <= passed, "{counts}");
}

#[test]
fn random_scripts_raise_no_false_alarm() {
    assert_no_false_alarm(0..16);
}

#[test]
#[ignore = "exhaustive: 2,000 runs"]
fn exhaustive_random_scripts_raise_no_false_alarm() {
    assert_no_false_alarm(0..2_000);
}
