//! `groundhog list`: lists scenarios, invariants and other topics.

use crate::runner::exit::print_answer;
use crate::support::Result;
use crate::support::behaviours;
use crate::support::invocation::command;
use crate::support::names::{self, Kind, Term};
use crate::support::print::text::{self, wrapped};
use clap::Args;
use groundhog_reports::Exit;
use groundhog_sim::protection;

#[derive(Args)]
pub struct Arguments {
    /// The topic to list [default: scenario names and an index of topics]
    kind: Option<Kind>,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

pub fn main(arguments: &Arguments) -> Result<Exit> {
    let mut kinds = match arguments.kind {
        None => Kind::shown(),
        // Recorded behaviours are listed together with the injected bugs.
        Some(Kind::Bugs) => vec![Kind::Bugs, Kind::Behaviours],
        Some(kind) => vec![kind],
    };
    let width = text::width();
    if !arguments.json {
        // A third-party protection may have empty topics.
        kinds.retain(|kind| Some(*kind) == arguments.kind || !names::all(*kind).is_empty());
    }
    print_answer(&match (arguments.json, arguments.kind) {
        (true, _) => json(&kinds),
        (false, None) => overview(&kinds, width),
        (false, Some(_)) => lines(&kinds, width),
    })
}

/// The names of the scenarios, and the number of entries in every other topic.
fn overview(kinds: &[Kind], width: usize) -> String {
    let line = |kind: &Kind| {
        let (all, list) = (names::all(*kind), command(["list", &text::id(kind)]));
        let what = if all.len() == 1 { kind.one().to_owned() } else { plural(*kind) };
        let line = format!("{:<26}{list}\n", format!("{} {what}", all.len()));
        let names = || all.iter().map(|term| term.name).collect::<Vec<_>>().join(", ");
        if *kind == Kind::Scenarios { format!("{line}  {}\n\n", wrapped(&names(), width, 2)) } else { line }
    };
    let (explain, run) = (command(["explain", "NAME"]), command(["run", "NAME"]));
    let lines: String = kinds.iter().map(line).collect();
    format!(
        "{lines}\n{}\n",
        wrapped(&format!("{explain} describes an entry; {run} runs a scenario."), width, 0)
    )
}

fn plural(kind: Kind) -> String {
    if kind == Kind::Faults { "kinds of fault".to_owned() } else { format!("{}s", kind.one()) }
}

fn lines(kinds: &[Kind], width: usize) -> String {
    let of_kind = |kind: &Kind| {
        let (note, shown) = note_and_details(*kind);
        let note =
            if note.is_empty() { String::new() } else { format!("  {}\n", wrapped(note, width - 2, 2)) };
        let one = |Term { name, about, more, .. }: Term| {
            let more = more.into_iter().filter(|(what, _)| shown.contains(what));
            let lines = std::iter::once(about).chain(more.map(|(what, which)| format!("{what} {which}")));
            let lines = lines.map(|line| format!("      {}\n", wrapped(&line, width - 6, 6)));
            format!("  {name}\n{}", lines.collect::<String>())
        };
        format!("{}\n{note}{}", plural(*kind), names::all(*kind).into_iter().map(one).collect::<String>())
    };
    kinds.iter().map(of_kind).collect::<Vec<_>>().join("\n")
}

/// A topic's introductory note, and the details to show with each entry.
const fn note_and_details(kind: Kind) -> (&'static str, &'static [&'static str]) {
    match kind {
        Kind::Bugs => {
            ("(groundhog explain BUG prints the invariant, scenario and command that detect a bug)", &[])
        }
        Kind::Behaviours => (
            "(accepted costs, and known defects of the modelled systems that are not simulated)",
            &["shown by", "counted as", "not shown"],
        ),
        Kind::Coverage => (
            "(states that seeds must reach, with the required count per 1,000 seeds; a seed can count more \
         than once)",
            &["due"],
        ),
        Kind::Faults => ("", &["key", "heavy"]),
        Kind::Keys => ("", &["for", "values", "meaning"]),
        _ => ("", &[]),
    }
}

fn json(kinds: &[Kind]) -> String {
    let one = |kind: Kind, term: &Term| {
        let mut one = serde_json::json!({ "name": term.name, "about": term.about });
        if let Some(id) = behaviours::released_id(term.name) {
            one["name"] = id.into();
            one["alias"] = term.name.into();
        }
        let mut points = protection::coverage().into_iter().filter(|_| kind == Kind::Coverage);
        if let Some(point) = points.find(|point| point.id == term.name) {
            one["due_in_1000_seeds"] = point.per_thousand_seeds.into();
            one["due_in_1000_swarm_seeds"] =
                names::swarm_target(point.id).unwrap_or(point.per_thousand_seeds).into();
            one["scenarios"] = point.scenarios.into();
        }
        one
    };
    let of_kind =
        |kind: &Kind| (text::id(kind), names::all(*kind).iter().map(|term| one(*kind, term)).collect());
    let mut topics = kinds.iter().map(of_kind).collect();
    crate::compat::command_line::add_old_topics(&mut topics);
    text::as_json(&topics)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_fit_80_columns_and_include_every_name() {
        let (listed, overview) = (lines(&Kind::shown(), 80), overview(&Kind::shown(), 80));
        assert!(overview.lines().count() <= 60, "{overview}");
        assert!((listed.lines().chain(overview.lines())).all(|line| line.chars().count() <= 80), "{listed}");
        let as_json = json(&Kind::shown());
        for term in Kind::shown().into_iter().flat_map(names::all) {
            assert!(listed.contains(term.name) && as_json.contains(term.name), "{}", term.name);
        }
    }
}
