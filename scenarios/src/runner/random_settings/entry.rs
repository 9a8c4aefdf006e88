//! Samples one entry of a script from the types of its fields, so a new kind or field needs no code here.
//!
//! Most entries strike one node within the same half second, so that they overlap. Numbers favour the ends of their
//! ranges, except that those which multiply the work of a run stay small.

use groundhog_sim::plan::Dice;
use groundhog_sim::plan::script::{EntryKind, Field, FieldType, Omitted, REPEAT, REPEAT_EVERY};
use groundhog_sim::quantity::Unit;
use std::ops::RangeInclusive;

pub const NODES: u64 = 4;

/// The node that gets most messages and faults.
pub const VICTIM: u64 = 1;

/// A node that sends to the victim and receives from it.
pub const PEER: u64 = 0;

/// The period in which most entries begin.
const BUSY_US: u64 = 500_000;

/// Longer than any lifetime, and short enough for a script to hold several.
const LONGEST_US: u64 = 8 * 86_400_000_000;

/// The limit on the product of the counts of one entry. It exceeds a replay window, a lease and custody.
const MAX_WORK: i64 = 80;

const MAX_REPETITIONS: i64 = 4;

/// The most data in one frame of streams.
const MAX_MESSAGE_BYTES: i64 = 61_440;

pub struct EntrySampler<'a> {
    kind: &'a EntryKind,
    dice: &'a mut Dice,
    /// The factor by which further counts may multiply the work.
    remaining_work: i64,
}

impl<'a> EntrySampler<'a> {
    pub const fn new(kind: &'a EntryKind, dice: &'a mut Dice) -> Self {
        Self { kind, dice, remaining_work: MAX_WORK }
    }

    /// The fields of an entry in TOML. They are sampled independently, so they can contradict each other.
    pub fn sample(mut self, optional_per_mille: u64) -> String {
        let repeats = self.dice.per_mille(200);
        let mut fields = vec![format!("do = '{}'", self.kind.name)];
        for field in &self.kind.fields {
            let is_given = match field.name.as_str() {
                REPEAT | REPEAT_EVERY => repeats,
                "at_us" => self.dice.per_mille(950),
                _ if field.omitted == Omitted::Required => true,
                // A nested field selects a record or a frame, which is most likely to exist with the defaults.
                name if name.contains('.') => self.dice.per_mille(optional_per_mille / 3),
                _ => self.dice.per_mille(optional_per_mille),
            };
            if is_given {
                fields.push(format!("{} = {}", field.name, self.value(field)));
            }
        }
        fields.join(", ")
    }

    fn value(&mut self, field: &Field) -> String {
        match &field.values {
            FieldType::Node => self.nodes(field),
            FieldType::Flag => self.dice.per_mille(500).to_string(),
            FieldType::Word(words) => self.word(words),
            FieldType::Words(words) => {
                let list = Vec::from_iter((0..self.dice.between(1, 4)).map(|_| self.word(words)));
                format!("[{}]", list.join(", "))
            }
            FieldType::Integer(range) => self.integer(&field.name, range).to_string(),
        }
    }

    fn word(&mut self, words: &[String]) -> String {
        format!("'{}'", self.dice.pick(words).expect("an enum has a variant"))
    }

    fn nodes(&mut self, field: &Field) -> String {
        let target_field = if self.kind.field("to").is_some() { "to" } else { "node" };
        let is_target =
            field.name == target_field || field.omitted == Omitted::SameAs(target_field.to_owned());
        let usual = if is_target { VICTIM } else { PEER };
        match self.dice.below(10) {
            0 => "'any'".to_owned(),
            1 => format!("[{usual}, {}]", (usual + self.dice.between(1, NODES - 1)) % NODES),
            2 | 3 => self.dice.below(NODES).to_string(),
            _ => usual.to_string(),
        }
    }

    fn integer(&mut self, name: &str, range: &RangeInclusive<i64>) -> i64 {
        let min = *range.start();
        let max = *range.end();
        if Unit::of(name) == Unit::of("us") {
            return self.time_us(name).cast_signed().clamp(min, max);
        }
        if self.kind.multiplies_work(name) {
            let limit = if name == REPEAT { MAX_REPETITIONS } else { max };
            let count = self.favouring_ends(min, self.remaining_work.clamp(min, limit));
            self.remaining_work /= count.max(1);
            return count;
        }
        self.favouring_ends(min, if name == "bytes" { MAX_MESSAGE_BYTES } else { max })
    }

    fn time_us(&mut self, name: &str) -> u64 {
        match self.dice.below(100) {
            0..8 => 0,
            8..12 => 1,
            // Long runs are rare, because timers make some of them expensive.
            12 => LONGEST_US,
            13..16 => self.any_magnitude(LONGEST_US / BUSY_US) * BUSY_US,
            16..22 => self.dice.below(40 * BUSY_US),
            _ if name == "until_us" => self.dice.between(BUSY_US, 3 * BUSY_US),
            22..50 if name != "at_us" => self.any_magnitude(BUSY_US),
            // Round times make entries coincide with each other and with messages.
            50..70 => self.dice.between(1, 10) * BUSY_US / 10,
            _ => self.dice.below(BUSY_US),
        }
    }

    fn favouring_ends(&mut self, min: i64, max: i64) -> i64 {
        let magnitude = match self.dice.below(10) {
            0 | 1 => return min,
            2 | 3 => return max,
            4..7 => self.dice.between(1, 4),
            _ => self.any_magnitude(max.unsigned_abs()),
        };
        let sign = if min < 0 && self.dice.per_mille(500) { -1 } else { 1 };
        (sign * magnitude.cast_signed()).clamp(min, max)
    }

    /// A number up to `max`, whose number of bits is uniform.
    fn any_magnitude(&mut self, max: u64) -> u64 {
        let power = 1 << self.dice.between(0, max.max(1).ilog2().into());
        (power + self.dice.below(power)).min(max)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::support::entries;

    #[test]
    fn every_field_is_given_and_every_number_reaches_its_minimum() {
        let dice = &mut Dice::new(0, "test", 0);
        for kind in entries::all().iter().map(|shared| shared.kind) {
            let text: String = (0..1_000).map(|_| EntrySampler::new(kind, dice).sample(500) + ",").collect();
            for Field { name, values, .. } in &kind.fields {
                let expected = match values {
                    FieldType::Integer(range) => format!(" {name} = {},", range.start()),
                    _ => format!(" {name} = "),
                };
                assert!(text.contains(&expected), "{}:{expected}", kind.name);
            }
        }
    }
}
