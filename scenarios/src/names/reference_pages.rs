//! Generates the manual's reference pages, and checks that the committed copies are current.

use crate::input::{entries, keys, scenario_file};
use crate::process::registration::documented_protections;
use groundhog_core::plan::script::{EntryKind, Field, REPEAT, REPEAT_EVERY};
use groundhog_sim::invariants::InvariantKind;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

const UPDATE_COMMAND: &str = "UPDATE_DOCS=1 cargo test --workspace --lib reference_pages";

const KEYS_INTRODUCTION: &str = "\
# Scenario keys

Set these in a [scenario file](formats.md#scenario-files) or with `--set SECTION.KEY=VALUE`. A key described as periods, crashes or other
events sets their number per run. `groundhog explain SECTION.KEY` prints a key's meaning, default and range.
`groundhog list keys -v` adds the keys that stage rare situations for Groundhog's own tests.

Sections of faults and bursts also have [`period_ms`, `arrivals` and `target`](faults.md#when-and-where-faults-strike).
";

/// Keys that many sections repeat. The introduction links to their description.
const PLACEMENT_KEYS: [&str; 3] = ["period_ms", "arrivals", "target"];

/// Sections that stage situations for the checkers of streams. They test Groundhog itself, so the page omits them.
const STAGING_SECTIONS: [&str; 4] = ["peers", "ring", "scenes", "store"];

const INVARIANTS_INTRODUCTION: &str = "\
# Invariants and tolerated deviations

An *outcome* invariant uses only what the simulator observes, so it also catches an engine that misreports its state. A *mechanism*
invariant also uses the events that the engine reports. `groundhog explain INVARIANT` states any invariant and lists the injected bugs
that it detects. A [tolerated deviation](../verdicts.md#tolerated-deviations) is an event outside the protection's guarantee.
";

const ENTRIES_INTRODUCTION: &str = "\
# Entries of scripts and plans

Each `[[script]]` of a scenario has `do`, which names its kind, and the fields of that kind. [The rules of a script](../incidents.md#rules-of-a-script) cover
nodes and times. `groundhog explain KIND` prints one kind, and its form in a [plan](plan.md). A plan has the same fields and defaults, as plain
numbers and single nodes, and gives a fault's time or step in the object `at`.

The description of a kind only names these common fields. In a script, every kind with `at_us` also has `repeat` (default 1) and `repeat_every_us`
(default 1 s).
";

/// The name, default and meaning of the fields that many kinds of entry have.
const COMMON_FIELDS: [[&str; 3]; 4] = [
    ["`at_us`", "random", "When it begins, counted from the start of the run."],
    ["`until_us`", "the end of all faults", "When it ends."],
    ["`lasts_us`", "none", "How long it lasts, instead of `until_us`."],
    ["`node`", "required", "The node that acts or is affected."],
];

/// One row of a Markdown table.
fn row(cells: &[&str]) -> String {
    let cells: Vec<String> = cells.iter().map(|cell| cell.replace('|', "\\|")).collect();
    format!("| {} |\n", cells.join(" | "))
}

/// The heading row and the separator row of a Markdown table.
fn header(cells: &[&str]) -> String {
    format!("\n{}{}|\n", row(cells), "|---".repeat(cells.len()))
}

/// The names in backticks, separated by commas.
fn code_list(names: &[&str]) -> String {
    let names: Vec<String> = names.iter().map(|name| format!("`{name}`")).collect();
    names.join(", ")
}

/// Names the protections on which a key of this section has an effect, out of those that accept it.
fn describe_scope(section: &str, mut protections: Vec<&str>) -> String {
    const DISKLESS: [&str; 2] = ["registry", "receipts"];
    if ["disks", "stores"].contains(&section) {
        protections.retain(|protection| !DISKLESS.contains(protection));
    }
    if ["attacks", "guarantee"].contains(&section) {
        protections.push("and a `Program` of your own");
    }
    let is_universal = protections.len() == documented_protections().len();
    if is_universal { "all protections".to_owned() } else { name_protections(&protections) }
}

/// The bare name `streams` would read like a plural.
fn name_protections(protections: &[&str]) -> String {
    match protections {
        ["streams"] => "the streams protection".to_owned(),
        _ => protections.join(", "),
    }
}

fn keys_page() -> String {
    let mut page = format!("{KEYS_INTRODUCTION}\n## Top level\n");
    page += &header(&["Key", "Values", "Meaning"]);
    for (name, about, values) in scenario_file::top_level_keys() {
        page += &row(&[&format!("`{name}`"), &values, about]);
    }
    // Rows by section, then by the protections that they apply to.
    let mut sections: BTreeMap<&str, BTreeMap<String, String>> = BTreeMap::new();
    for keys::SharedKey { key, protections } in keys::all() {
        let (section, name) = key.path.split_once('.').expect("a path starts with its section");
        // `traffic.arrivals` spaces messages, not faults.
        if PLACEMENT_KEYS.contains(&name) && section != "traffic" {
            continue;
        }
        if STAGING_SECTIONS.contains(&section) || keys::tests_only_groundhog(key.path) {
            continue;
        }
        let applies_to = describe_scope(section, protections);
        let rows = sections.entry(section).or_default().entry(applies_to).or_default();
        *rows += &row(&[&format!("`{name}`"), &key.describe_default(), key.about]);
    }
    for (section, tables) in sections {
        page += &format!("\n## `[{section}]`\n");
        for (applies_to, rows) in tables {
            page += &format!("\nFor {applies_to}:\n{}{rows}", header(&["Key", "Default", "Meaning"]));
        }
    }
    page
}

fn invariants_page() -> String {
    let mut page = INVARIANTS_INTRODUCTION.to_owned();
    let mut stated = BTreeSet::new();
    for protection in documented_protections() {
        let vocabulary = protection.vocabulary();
        page += &format!("\n## `{}`\n", protection.id());
        page += &header(&["Outcome invariant", "Statement"]);
        let mut repeated = Vec::new();
        let mut mechanisms = Vec::new();
        for invariant in &vocabulary.invariants {
            if invariant.kind == InvariantKind::Mechanism {
                mechanisms.push(invariant.id);
            } else if stated.insert((invariant.id, invariant.states)) {
                page += &row(&[&format!("`{}`", invariant.id), invariant.states]);
            } else {
                repeated.push(invariant.id);
            }
        }
        for (label, ids) in [("As above", repeated), ("Mechanism invariants", mechanisms)] {
            if !ids.is_empty() {
                page += &format!("\n{label}: {}.\n", code_list(&ids));
            }
        }
        if !vocabulary.deviations.is_empty() {
            page += &header(&["Tolerated deviation", "Meaning"]);
        }
        for deviation in &vocabulary.deviations {
            page += &row(&[&format!("`{}`", deviation.id), deviation.means]);
        }
    }
    page
}

fn entries_page() -> String {
    let mut page = ENTRIES_INTRODUCTION.to_owned() + &header(&["Field", "Default", "Meaning"]);
    page.extend(COMMON_FIELDS.map(|cells| row(&cells)));
    let mut kinds = entries::all();
    kinds.sort_by_key(|shared| std::cmp::Reverse(shared.protections.len()));
    for of_protections in kinds.chunk_by(|shared, next| shared.protections == next.protections) {
        page += &format!("\n## For {}\n", name_protections(&of_protections[0].protections));
        let kinds = Vec::from_iter(of_protections.iter().map(|shared| shared.kind));
        // The variants of one action or fault have the same first tag, and share their tables.
        let first_tag =
            |kind: &EntryKind| kind.template().as_object().and_then(|tags| tags.values().next().cloned());
        for family in kinds.chunk_by(|kind, next| first_tag(kind) == first_tag(next)) {
            let more = if family.len() > 1 { " and related kinds" } else { "" };
            page += &format!("\n### `{}`{more}\n", family[0].name);
            page += &family_tables(family);
        }
    }
    page
}

/// A sentence on a single kind, or a table of related kinds.
fn describe_kinds(family: &[&EntryKind], common_names: &[String]) -> String {
    let common_fields = match common_names {
        [] => String::new(),
        names => format!("Common fields: {}.", names.join(", ")),
    };
    if let [kind] = family {
        let text = format!("{} {common_fields}", kind.about);
        return format!("\n{}\n", text.trim_end());
    }
    let mut table = header(&["`do`", "Meaning"]);
    for kind in family {
        table += &row(&[&format!("**`{}`**", kind.name), &kind.about]);
    }
    if common_fields.is_empty() { table } else { format!("{table}\n{common_fields}\n") }
}

/// The description of related kinds, and a table of their fields.
fn family_tables(family: &[&EntryKind]) -> String {
    // Each distinct field, with the kinds that have it.
    let mut fields: Vec<([String; 3], Vec<&str>)> = Vec::new();
    let cells = |field: &Field| {
        [format!("`{}`", field.name), entries::describe_default(field), entries::describe_meaning(field)]
    };
    for kind in family {
        // The introduction covers these two.
        let own = kind.fields.iter().filter(|field| ![REPEAT, REPEAT_EVERY].contains(&field.name.as_str()));
        for field in own.map(cells) {
            match fields.iter_mut().find(|(known, _)| *known == field) {
                Some((_, owners)) => owners.push(&kind.name),
                None => fields.push((field, vec![&kind.name])),
            }
        }
    }
    let common = fields.extract_if(.., |(cells, owners)| {
        owners.len() == family.len() && COMMON_FIELDS.iter().any(|common| cells == common)
    });
    let common_names = Vec::from_iter(common.map(|([name, ..], _)| name));
    let mut tables = describe_kinds(family, &common_names);
    if !fields.is_empty() {
        tables += &header(&["Field", "Default", "Meaning"]);
    }
    for ([name, default, meaning], owners) in fields {
        let others = Vec::from_iter(
            family.iter().map(|kind| kind.name.as_str()).filter(|name| !owners.contains(name)),
        );
        let scope = match others.len() {
            0 => String::new(),
            count if count < owners.len() => format!(" Not for {}.", code_list(&others)),
            _ => format!(" Only for {}.", code_list(&owners)),
        };
        tables += &row(&[&name, &default, &(meaning + &scope)]);
    }
    tables
}

/// Asserts that `docs/reference/FILE` holds `body`. If `UPDATE_DOCS` is set, writes the file first.
fn assert_current(file: &str, body: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/reference").join(file);
    let page = format!("{body}\nThis page is generated from the source by `{UPDATE_COMMAND}`.\n");
    if std::env::var_os("UPDATE_DOCS").is_some() {
        std::fs::write(&path, &page).expect("the page is writable");
    }
    let committed = std::fs::read_to_string(&path).unwrap_or_default();
    assert!(committed == page, "docs/reference/{file} is out of date; run `{UPDATE_COMMAND}`");
}

#[test]
fn the_key_reference_is_current() {
    assert_current("keys.md", &keys_page());
}

#[test]
fn the_invariant_reference_is_current() {
    assert_current("invariants.md", &invariants_page());
}

#[test]
fn the_entry_reference_is_current() {
    assert_current("entries.md", &entries_page());
}
