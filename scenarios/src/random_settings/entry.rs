//! Samples one entry of a script from the types of its fields, so a new kind or field needs no code here.
//!
//! An entry with an [`Aim`] takes its nodes, times and amounts from that, and has moderate numbers. In any other,
//! numbers favour the ends of their ranges, except that those which multiply the work of a run stay small.

use super::aim::{Aim, Flow};
use groundhog_core::plan::dice::Dice;
use groundhog_core::plan::script::{EntryKind, Field, FieldType, Omitted, REPEAT, REPEAT_EVERY};
use groundhog_core::quantity::Unit;
use std::ops::RangeInclusive;

pub const NODES: u64 = 4;

/// The node that gets most messages and faults.
pub const VICTIM: u64 = 1;

/// A node that sends to the victim and receives from it.
pub const PEER: u64 = 0;

/// A second sender to the victim.
pub const SECOND_PEER: u64 = 2;

/// A node without traffic of its own.
const BYSTANDER: u64 = 3;

/// The highest of the other numbers in an aimed entry.
const MAX_MODERATE: u64 = 100_000;

/// The period in which most entries without an aim begin.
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
    aim: Option<Aim>,
    dice: &'a mut Dice,
    /// The factor by which further counts may multiply the work.
    remaining_work: i64,
}

impl<'a> EntrySampler<'a> {
    pub const fn new(kind: &'a EntryKind, aim: Option<Aim>, dice: &'a mut Dice) -> Self {
        Self { kind, aim, dice, remaining_work: MAX_WORK }
    }

    /// The fields of an entry in TOML. They are sampled independently, so they can contradict each other.
    pub fn sample(mut self, optional_per_mille: u64) -> String {
        let repeats = self.dice.per_mille(200);
        let mut fields = vec![format!("do = '{}'", self.kind.name)];
        for field in &self.kind.fields {
            let is_given = match field.name.as_str() {
                REPEAT | REPEAT_EVERY => repeats,
                _ if let Some(per_mille) = self.aimed_chance(field) => self.dice.per_mille(per_mille),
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

    /// How often an aimed entry has a field that decides whether it strikes.
    fn aimed_chance(&self, field: &Field) -> Option<u64> {
        self.aim?;
        match field.name.as_str() {
            _ if field.omitted == Omitted::Required => None,
            "at_us" | "down_us" | "number" | "frame.origin" | "frame.sequence" => Some(1_000),
            // Only the flow's sender has sent the packet with that number.
            "from" if self.kind.field("number").is_some() => Some(1_000),
            // A fault of the disk mostly waits for its operations, which come in bursts.
            "lasts_us" | "skip" if self.kind.field("skip").is_some() => Some(250),
            // These are valid only for a crash that waits for a step, so they would make most crashes wait.
            "count" | "table" if self.kind.field("step").is_some() => Some(120),
            "lasts_us" | "count" | "to" => Some(850),
            // The other faults of a disk affect few kinds of operation, which a random list would leave out.
            "operations" if !self.kind.is_named("disk-error") => Some(0),
            // These select something that the traffic may not have.
            "operations" | "class" | "channel" | "step" | "phase" | "via" => Some(120),
            "read_only" | "one_way" => Some(400),
            "until_us" => Some(0),
            name if name.contains('.') => Some(0),
            _ => None,
        }
    }

    fn aimed_node(&mut self, name: &str, aim: Aim) -> u64 {
        let Flow { from: sender, to: receiver, .. } = aim.flow;
        let other_sender = if sender == SECOND_PEER { PEER } else { SECOND_PEER };
        let has = |name| self.kind.field(name).is_some();
        match name {
            "to" => receiver,
            "from" | "peer" | "of" | "of.origin" | "frame.origin" => sender,
            "to.origin" | "with.origin" => other_sender,
            "node" if has("of") => BYSTANDER,
            // The bystander has no link to the receiver.
            "node" if has("to") => {
                if self.dice.per_mille(700) {
                    sender
                } else {
                    other_sender
                }
            }
            // Only the receiver has a record of its peer, mail, and a busy disk.
            "node"
                if has("of.origin") || has("peer") || has("skip") || self.kind.template()["do"] == "mail" =>
            {
                receiver
            }
            "node" => aim.node,
            _ => BYSTANDER,
        }
    }

    fn aimed_integer(&mut self, name: &str, range: &RangeInclusive<i64>, aim: Aim) -> i64 {
        let value = match name {
            "at_us" => aim.at_us,
            "taken_us" => self.dice.below(aim.at_us),
            "lasts_us" | "down_us" | "for_us" => aim.lasts_us,
            REPEAT => self.dice.between(2, 3),
            REPEAT_EVERY => aim.lasts_us + self.dice.between(1, 8) * aim.flow.every_us,
            "number" | "frame.sequence" => self.dice.below(aim.sent_messages()),
            "count" | "keys" | "mails" if self.kind.multiplies_work(name) => aim.amount,
            "skip" => self.dice.below(4),
            "count" | "copies" | "envelopes" | "channel" | "cancel_reserve_every" | "cancel_admit_every" => {
                self.dice.between(1, 3)
            }
            "factor" => self.any_magnitude(64),
            "every_us" => self.any_magnitude(aim.flow.every_us),
            _ if Unit::of(name) == Unit::of("us") => {
                self.any_magnitude(aim.flow.length_us()).max(aim.flow.every_us)
            }
            _ => self.any_magnitude(if name == "bytes" { 4_096 } else { MAX_MODERATE }),
        };
        let sign = if *range.start() < 0 && self.dice.per_mille(500) { -1 } else { 1 };
        (sign * value.cast_signed()).clamp(*range.start(), *range.end())
    }

    fn value(&mut self, field: &Field) -> String {
        match &field.values {
            FieldType::Node if let Some(aim) = self.aim => self.aimed_node(&field.name, aim).to_string(),
            FieldType::Integer(range) if let Some(aim) = self.aim => {
                self.aimed_integer(&field.name, range, aim).to_string()
            }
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
    use crate::input::entries;

    #[test]
    fn every_field_is_given_and_every_number_reaches_its_minimum() {
        let dice = &mut Dice::new(0, "test", 0);
        for kind in entries::all().iter().map(|shared| shared.kind) {
            let text: String =
                (0..1_000).map(|_| EntrySampler::new(kind, None, dice).sample(500) + ",").collect();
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
