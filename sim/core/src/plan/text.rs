//! Formats a plan as JSON with one line per item, so that it is easy to read and to diff.
//!
//! The output is stable, and parses back to an equal plan.

use super::Plan;
use serde::Serialize;
use serde_json::ser::{Formatter, Serializer};
use std::io::{self, Write};

/// Containers up to this depth get one line per entry. Deeper ones are written on a single line.
const MAX_MULTILINE_DEPTH: usize = 2;

impl Plan {
    /// Serializes the plan with one line per node, link, action and fault.
    pub fn to_json(&self) -> String {
        // As a `Value`, a million faults would take gigabytes.
        let mut serializer = Serializer::with_formatter(Vec::new(), Layout::default());
        self.serialize(&mut serializer).expect("a plan serializes to JSON");
        let mut text = String::from_utf8(serializer.into_inner()).expect("JSON is UTF-8");
        super::exact_seeds::add(self, &mut text);
        text + "\n"
    }
}

/// Places the spaces and line breaks.
#[derive(Default)]
struct Layout {
    /// The number of open arrays and objects, including the plan itself.
    depth: usize,
    /// Whether the innermost of them has no entry yet.
    is_empty: bool,
}

impl Layout {
    fn open(&mut self, out: &mut (impl Write + ?Sized), bracket: &[u8]) -> io::Result<()> {
        self.depth += 1;
        self.is_empty = true;
        out.write_all(bracket)
    }

    fn begin_entry(&mut self, out: &mut (impl Write + ?Sized)) -> io::Result<()> {
        let is_first = std::mem::take(&mut self.is_empty);
        if !is_first {
            out.write_all(b",")?;
        }
        if self.depth <= MAX_MULTILINE_DEPTH {
            break_line(out, self.depth)?;
        } else if !is_first {
            out.write_all(b" ")?;
        }
        Ok(())
    }

    fn close(&mut self, out: &mut (impl Write + ?Sized), bracket: &[u8]) -> io::Result<()> {
        let was_empty = std::mem::take(&mut self.is_empty);
        if self.depth <= MAX_MULTILINE_DEPTH && !was_empty {
            break_line(out, self.depth - 1)?;
        }
        self.depth -= 1;
        out.write_all(bracket)
    }
}

fn break_line(out: &mut (impl Write + ?Sized), depth: usize) -> io::Result<()> {
    out.write_all(b"\n")?;
    (0..depth).try_for_each(|_| out.write_all(b"  "))
}

impl Formatter for Layout {
    fn begin_array<W: Write + ?Sized>(&mut self, out: &mut W) -> io::Result<()> {
        self.open(out, b"[")
    }

    fn begin_array_value<W: Write + ?Sized>(&mut self, out: &mut W, _: bool) -> io::Result<()> {
        self.begin_entry(out)
    }

    fn end_array<W: Write + ?Sized>(&mut self, out: &mut W) -> io::Result<()> {
        self.close(out, b"]")
    }

    fn begin_object<W: Write + ?Sized>(&mut self, out: &mut W) -> io::Result<()> {
        self.open(out, b"{")
    }

    fn begin_object_key<W: Write + ?Sized>(&mut self, out: &mut W, _: bool) -> io::Result<()> {
        self.begin_entry(out)
    }

    fn begin_object_value<W: Write + ?Sized>(&mut self, out: &mut W) -> io::Result<()> {
        out.write_all(b": ")
    }

    fn end_object<W: Write + ?Sized>(&mut self, out: &mut W) -> io::Result<()> {
        self.close(out, b"}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples;

    #[test]
    fn a_plan_has_one_line_per_item_and_round_trips() {
        let plan = samples::plan();
        let text = plan.to_json();
        assert_eq!(Plan::from_json(&text).expect("the output parses"), plan);
        let lines_with = |word: &str| text.lines().filter(|line| line.contains(word)).count();
        // Every action of this plan is a `send`, and every node has a `cores` field.
        assert_eq!(lines_with("\"send\""), plan.actions.len());
        assert_eq!(lines_with("\"cores\""), plan.nodes.len());
        assert!(text.contains("\n  \"faults\": [],\n"), "{text}");
        assert!(text.starts_with("{\n  \"format\": 2,\n") && text.ends_with("\n}\n"), "{text}");
    }
}
