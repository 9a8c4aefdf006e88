//! `groundhog list`: lists scenarios, invariants and other topics.

use crate::error::Result;
use crate::input::arguments::unknown_name_error_in;
use crate::input::catalogue::{STARTER, lacks_program};
use crate::input::keys;
use crate::names::{self, Kind, Term};
use crate::process::invocation::command;
use crate::process::print::text::{self, wrapped};
use crate::results::exit::print_answer;
use clap::Args;
use groundhog_reports::Exit;

/// It has no nodes that send to each other.
const RANDOM_CALLS_SCENARIO: &str = "random-calls";

#[derive(Args)]
pub struct Arguments {
    /// The topic to list [default: scenario names and an index of topics]
    kind: Option<Kind>,
    /// With `keys`, the section to list, such as mail [default: the keys of the scenario `starter`]
    section: Option<String>,
    /// List all keys, and the scenarios and topics that only test Groundhog itself.
    #[arg(long, short)]
    verbose: bool,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

/// The keys and scenarios that a listing shows.
#[derive(Clone, Copy)]
enum Selection<'a> {
    /// The keys of the starter, and the scenarios that model a deployment.
    Usual,
    Section(&'a str),
    All,
}

impl Selection<'_> {
    fn terms(self, kind: Kind) -> Vec<Term> {
        let mut terms = names::all(kind);
        if kind == Kind::Scenarios && matches!(self, Self::Usual) {
            terms.retain(|term| {
                let keys = keys::of_scenario(term.name);
                term.name != RANDOM_CALLS_SCENARIO
                    && !keys.iter().any(|path| keys::tests_only_groundhog(path))
            });
        }
        terms
    }
}

pub fn main(arguments: &Arguments) -> Result<Exit> {
    if let Some(section) = &arguments.section {
        check_section(section, arguments)?;
    }
    let mut kinds = match arguments.kind {
        None => Kind::visible(),
        // Behaviours are listed together with the injected bugs.
        Some(Kind::Bugs) => vec![Kind::Bugs, Kind::Behaviours],
        Some(kind) => vec![kind],
    };
    let width = text::width();
    if !arguments.json {
        // A third-party protection may have empty topics. Hide those, unless the user asked for one by name.
        let is_shown = |kind| !names::all(kind).is_empty() && (arguments.verbose || kind != Kind::Coverage);
        kinds.retain(|kind| Some(*kind) == arguments.kind || is_shown(*kind));
    }
    let selection = match &arguments.section {
        Some(section) => Selection::Section(section),
        None if arguments.verbose => Selection::All,
        None => Selection::Usual,
    };
    let output = if arguments.json {
        topics_json(&kinds)
    } else if arguments.kind.is_some() {
        full_listing(&kinds, selection, width)
    } else {
        overview(&kinds, selection, width)
    };
    print_answer(&output)
}

fn check_section(section: &str, arguments: &Arguments) -> Result<()> {
    if arguments.kind != Some(Kind::Keys) || arguments.json {
        return Err(format!("unexpected `{section}`: only `list keys` without --json takes a section").into());
    }
    let sections = keys::sections();
    if !sections.contains(&section) {
        return Err(unknown_name_error_in("list keys", "section", section, sections.into_iter()).into());
    }
    Ok(())
}

/// The names of the scenarios, and the number of entries in every other topic.
fn overview(kinds: &[Kind], selection: Selection<'_>, width: usize) -> String {
    const COUNT_COLUMN_WIDTH: usize = 26;
    let mut lines = String::new();
    for kind in kinds {
        let terms = selection.terms(*kind);
        let list_command = command(["list", &text::id(kind)]);
        let singular = kind.singular_noun();
        let noun = if terms.len() == 1 { singular.to_owned() } else { plural(*kind) };
        lines += &format!("{:<COUNT_COLUMN_WIDTH$}{list_command}\n", format!("{} {noun}", terms.len()));
        if *kind == Kind::Scenarios {
            let scenario_names: Vec<_> = terms.iter().map(|term| term.name).collect();
            lines += &format!("  {}\n\n", wrapped(&scenario_names.join(", "), width, 2));
        }
    }
    let explain = command(["explain", "NAME"]);
    let run = command(["run", "NAME"]);
    let hint = format!(
        "{explain} describes an entry; {run} runs a scenario; -v lists what only tests Groundhog itself."
    );
    format!("{lines}\n{}\n", wrapped(&hint, width, 0))
}

fn plural(kind: Kind) -> String {
    if kind == Kind::Faults { "kinds of fault".to_owned() } else { format!("{}s", kind.singular_noun()) }
}

/// Every entry of each topic, with its definition.
fn full_listing(kinds: &[Kind], selection: Selection<'_>, width: usize) -> String {
    kinds.iter().map(|kind| topic_listing(*kind, selection, width)).collect::<Vec<_>>().join("\n")
}

fn topic_listing(kind: Kind, selection: Selection<'_>, width: usize) -> String {
    let (note, shown_labels) = note_and_details(kind);
    let mut listing = format!("{}\n", plural(kind));
    if !note.is_empty() {
        listing += &format!("  {}\n", wrapped(note, width - 2, 2));
    }
    let indented = |line: &str| format!("      {}\n", wrapped(line, width - 6, 6));
    let mut terms = selection.terms(kind);
    let mut others = 0;
    if kind == Kind::Keys {
        let starter = keys::of_scenario(STARTER);
        let position = |term: &Term| starter.iter().position(|path| path == term.name);
        terms.sort_by_key(|term| (position(term).unwrap_or(usize::MAX), keys::section_rank(term.name)));
        match selection {
            Selection::Section(section) => terms.retain(|term| keys::section_of(term.name) == Some(section)),
            // A third-party command has no starter.
            Selection::Usual if !starter.is_empty() => {
                others = terms.extract_if(.., |term| position(term).is_none()).count();
            }
            _ => {}
        }
    }
    for Term { name, about: definition, details, .. } in terms {
        listing += &format!("  {name}\n");
        listing += &indented(&definition);
        for (label, value) in details {
            if shown_labels.contains(&label) {
                listing += &indented(&format!("{label} {value}"));
            }
        }
    }
    if others > 0 {
        let note = format!(
            "These are the keys of the scenario {STARTER}. -v lists the other {others} too, and `{}` lists one section: {}.",
            command(["list", "keys", "SECTION"]),
            keys::sections().join(", ")
        );
        listing += &format!("\n{}\n", wrapped(&note, width, 0));
    }
    listing
}

/// A topic's introductory note, and the labels of the details to show with each entry. These are
/// the labels that `groundhog explain` prints, such as `due` for the required count of a coverage point.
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

/// A JSON object with the list of entries of each topic.
fn topics_json(kinds: &[Kind]) -> String {
    let mut topics = serde_json::Map::new();
    for kind in kinds {
        let mut terms = names::all(*kind);
        // Scripts run every scenario that is listed.
        terms.retain(|term| *kind != Kind::Scenarios || !lacks_program(term.name));
        let entries = terms.iter().map(|term| entry_json(*kind, term)).collect();
        topics.insert(text::id(kind), entries);
    }
    text::as_json(&topics)
}

fn entry_json(kind: Kind, term: &Term) -> serde_json::Value {
    let mut entry = serde_json::json!({ "name": term.name, "about": term.about });
    if kind == Kind::Coverage
        && let Some(point) =
            groundhog_core::protections::coverage().into_iter().find(|point| point.id == term.name)
    {
        entry["due_in_1000_seeds"] = point.per_thousand_seeds.into();
        entry["due_in_1000_swarm_seeds"] =
            names::swarm_minimum(point.id).unwrap_or(point.per_thousand_seeds).into();
        entry["scenarios"] = point.scenarios.into();
    }
    entry
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_keys_of_the_starter_come_first_and_others_only_on_request() {
        let position =
            |selection, key: &str| topic_listing(Kind::Keys, selection, 80).find(&format!("\n  {key}\n"));
        let positions =
            ["nodes", "mail.stalls", "traffic.rate_per_s"].map(|key| position(Selection::All, key));
        assert!(positions[0].is_some() && positions.is_sorted(), "{positions:?}");
        assert!(position(Selection::Usual, "mail.stalls").is_some());
        assert_eq!(position(Selection::Usual, "guard.probes"), None);
        assert!(position(Selection::Section("guard"), "guard.probes").is_some());
        assert_eq!(position(Selection::Section("guard"), "mail.stalls"), None);
    }

    #[test]
    fn scenarios_that_only_test_groundhog_are_listed_on_request() {
        let is_listed = |selection: Selection<'_>, name| {
            selection.terms(Kind::Scenarios).iter().any(|term| term.name == name)
        };
        for name in ["hostile-peers", "guard-edges", "random-calls"] {
            assert!(is_listed(Selection::All, name) && !is_listed(Selection::Usual, name), "{name}");
        }
        assert!(is_listed(Selection::Usual, "all-faults") && is_listed(Selection::Usual, "mesh"));
    }

    #[test]
    fn lists_fit_80_columns_and_include_every_name() {
        let listed = full_listing(&Kind::visible(), Selection::All, 80);
        let overview = overview(&Kind::visible(), Selection::All, 80);
        assert!(overview.lines().count() <= 60, "{overview}");
        assert!((listed.lines().chain(overview.lines())).all(|line| line.chars().count() <= 80), "{listed}");
        let as_json = topics_json(&Kind::visible());
        for term in Kind::visible().into_iter().flat_map(names::all) {
            let is_in_json = as_json.contains(term.name) || lacks_program(term.name);
            assert!(listed.contains(term.name) && is_in_json, "{}", term.name);
        }
    }
}
