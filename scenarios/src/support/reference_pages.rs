//! Generates the manual's reference pages, and checks that the committed copies are current.

use crate::support::registration::documented_protections;
use crate::support::{keys, scenario_file};
use groundhog_sim::invariants::InvariantKind;
use std::collections::BTreeMap;
use std::path::Path;

const UPDATE_COMMAND: &str = "UPDATE_DOCS=1 cargo test --workspace --lib reference_pages";

const KEYS_INTRODUCTION: &str = "\
# Scenario keys

Set these in a [scenario file](scenarios.md) or with `--set SECTION.KEY=VALUE`. A key described as periods, crashes or other events
sets their number per run. `groundhog explain SECTION.KEY` prints one entry.
";

const INVARIANTS_INTRODUCTION: &str = "\
# Invariants and tolerated deviations

An *outcome* invariant uses only what the simulator observes, so it also catches an engine that misreports its state. A *mechanism*
invariant also uses the events that the engine reports. `groundhog explain INVARIANT` lists the injected bugs that one detects.

A *tolerated deviation* would violate an invariant, but is outside the protection's guarantee. It is counted, and
[fails a run](verdicts.md#settings-beyond-a-guarantee) only above the scenario's limit.
";

/// One row of a Markdown table.
fn row(cells: &[&str]) -> String {
    let cells: Vec<String> = cells.iter().map(|cell| cell.replace('|', "\\|")).collect();
    format!("| {} |\n", cells.join(" | "))
}

/// The heading row and the separator row of a Markdown table.
fn header(cells: &[&str]) -> String {
    format!("\n{}{}|\n", row(cells), "|---".repeat(cells.len()))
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
        let is_universal = protections.len() == documented_protections().len();
        let applies_to = if is_universal { "all protections".to_owned() } else { protections.join(", ") };
        let rows = sections.entry(section).or_default().entry(applies_to).or_default();
        *rows +=
            &row(&[&format!("`{name}`"), &key.format(key.default), &keys::describe_range(key), key.about]);
    }
    for (section, tables) in sections {
        page += &format!("\n## `[{section}]`\n");
        for (applies_to, rows) in tables {
            page +=
                &format!("\nFor {applies_to}:\n{}{rows}", header(&["Key", "Default", "Range", "Meaning"]));
        }
    }
    page
}

fn invariants_page() -> String {
    let mut page = INVARIANTS_INTRODUCTION.to_owned();
    for protection in documented_protections() {
        let vocabulary = protection.vocabulary();
        page += &format!("\n## `{}`\n", protection.id());
        page += &header(&["Invariant", "Kind", "Statement"]);
        for invariant in &vocabulary.invariants {
            let kind = match invariant.kind {
                InvariantKind::Outcome => "outcome",
                InvariantKind::Mechanism => "mechanism",
            };
            page += &row(&[&format!("`{}`", invariant.id), kind, invariant.states]);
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

/// Asserts that `docs/FILE` holds `body`. If `UPDATE_DOCS` is set, writes the file first.
fn assert_current(file: &str, body: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs").join(file);
    let page = format!("{body}\nThis page is generated from the source by `{UPDATE_COMMAND}`.\n");
    if std::env::var_os("UPDATE_DOCS").is_some() {
        std::fs::write(&path, &page).expect("the page is writable");
    }
    let committed = std::fs::read_to_string(&path).unwrap_or_default();
    assert!(committed == page, "docs/{file} is out of date; run `{UPDATE_COMMAND}`");
}

#[test]
fn the_key_reference_is_current() {
    assert_current("keys.md", &keys_page());
}

#[test]
fn the_invariant_reference_is_current() {
    assert_current("invariants.md", &invariants_page());
}
