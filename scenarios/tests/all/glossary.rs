//! `groundhog explain` defines every term in real output: labels, verdicts, causes, reasons and names.

use crate::common::{groundhog, groundhog_in, json, out};
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::Path;

/// Summary fields that map terms to counts.
const COUNTS: &[&str] = &["losses", "faults", "coverage", "swarm"];

/// The labels of all labelled lines. A label is the lower-case text in a line's first 18 columns.
fn labels(text: &str) -> impl Iterator<Item = String> {
    let label = |line: &str| {
        let (label, text) = line.split_at_checked(18)?;
        let words =
            label.strip_prefix("  ").filter(|label| label.ends_with(' ') && !label.starts_with(' '))?;
        let is_label = !text.starts_with(' ')
            && words.bytes().all(|letter| letter.is_ascii_lowercase() || letter == b' ');
        is_label.then(|| words.trim().to_owned())
    };
    // The note below a titled table is prose, and can wrap so that a line looks labelled.
    let is_table =
        |block: &str| block.strip_prefix("  ").is_some_and(|title| title.starts_with(char::is_uppercase));
    text.split("\n\n")
        .filter(|block| !is_table(block))
        .flat_map(str::lines)
        .filter_map(label)
        .collect::<Vec<_>>()
        .into_iter()
}

/// The terms that a summary uses as keys, column names and list entries.
fn summary_terms(summary: &Value) -> Vec<String> {
    let keys =
        COUNTS.iter().filter_map(|counts| summary[*counts].as_object()).flat_map(serde_json::Map::keys);
    let mut words: Vec<String> = keys.cloned().collect();
    for (id, figure) in summary["figures"].as_object().expect("figures") {
        let counts = ["counts", "latency"].iter().filter_map(|shape| figure[*shape].as_object());
        words.extend(counts.flat_map(serde_json::Map::keys).cloned());
        let columns = figure["table"]["columns"].as_array().into_iter().flatten();
        words.extend(columns.filter_map(Value::as_str).map(str::to_owned));
        words.push(id.clone());
    }
    for (list, name) in [("deviations", "deviation"), ("invariants_broken", "invariant")] {
        let listed = summary[list].as_array().into_iter().flatten();
        words.extend(listed.filter_map(|one| one[name].as_str()).map(str::to_owned));
    }
    words.extend(summary["verdict"].as_str().map(str::to_owned));
    words
}

/// The column headings of tables with a one-line header, and the reasons why runs ended early.
fn headings_and_early_ends(text: &str) -> Vec<String> {
    let tables = ["  Latency", "  Batches", "  Limits"];
    let is_title = |line: &str| tables.iter().any(|title| line.starts_with(title));
    let heads = text.lines().zip(text.lines().skip(1)).filter(|(title, _)| is_title(title));
    let cuts = text.lines().filter_map(|line| line.trim().strip_prefix("ended early")?.split(':').next());
    heads.map(|(_, heads)| heads).chain(cuts).flat_map(str::split_whitespace).map(str::to_owned).collect()
}

/// The keys of a scenario file that belong to no section.
fn top_level_keys(text: &str) -> impl Iterator<Item = String> {
    let lines = text.lines().take_while(|line| !line.starts_with('['));
    lines.filter_map(|line| Some(line.split_once(" = ")?.0.to_owned()))
}

/// The names of all event kinds declared in the source files below `folder`.
fn event_kinds(folder: &Path) -> Vec<String> {
    let word = |line: &str| {
        let (number, word) = line.split_once(" = ")?.1.split_once(" \"")?;
        number.parse::<u8>().ok().and(word.split('"').next()).map(str::to_owned)
    };
    let of = |path: &Path| match path.is_dir() {
        true => event_kinds(path),
        false => std::fs::read_to_string(path).expect("a source").lines().filter_map(word).collect(),
    };
    let entries = std::fs::read_dir(folder).expect("the folder exists");
    entries.flat_map(|entry| of(&entry.expect("an entry").path())).collect()
}

/// The words that `groundhog explain` does not know.
fn unknown(words: &BTreeSet<String>) -> Vec<&String> {
    words.iter().filter(|word| groundhog(&["explain", word]).status.code() != Some(0)).collect()
}

#[test]
fn every_kind_of_event_is_explained_even_if_no_run_here_shows_it() {
    let crates = Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the repository");
    let mut words: BTreeSet<String> =
        ["engine/src", "sim/src"].iter().flat_map(|sources| event_kinds(&crates.join(sources))).collect();
    // These kinds wrap another event, whose name is printed instead.
    words.retain(|word| !["commit", "engine", "seen"].contains(&word.as_str()));
    assert!(words.len() > 60, "{words:?}");
    assert!(unknown(&words).is_empty(), "glossary.toml lacks {:?}", unknown(&words));
}

#[test]
fn every_word_of_real_outputs_is_explained() {
    let folder = tempfile::tempdir().expect("a folder");
    let run = |arguments: &[&str]| groundhog_in(folder.path(), arguments);
    let mut words = BTreeSet::new();
    let catalogue = Path::new(env!("CARGO_MANIFEST_DIR")).join("catalogue");
    for file in std::fs::read_dir(catalogue).expect("the folder exists") {
        let path = file.expect("an entry").path();
        words.extend(top_level_keys(&std::fs::read_to_string(&path).expect("a scenario")));
        let name = path.file_stem().expect("a name").to_str().expect("the name is UTF-8");
        if !["week-of-churn", "all-faults", "full-batch"].contains(&name) {
            words.extend(summary_terms(&json(&run(&["run", name, "--seed", "3", "--json"]))));
        }
    }
    for arguments in [
        &["run", "mail-flood", "-v"][..],
        &["run", "crash-mid-batch", "--seeds", "4", "-v", "--swarm"],
        &["run", "crash-mid-batch", "--seed", "0", "--bug", "early-release"],
        &["run", "crash-mid-batch", "--seed", "0", "--max-polls", "50"],
        &["run", "crash-mid-batch", "--seed", "0", "--watchdog", "1ms"],
        &["sweep", "group-commit", "--depth", "0"],
    ] {
        let printed = out(&run(arguments));
        words.extend(labels(&printed).chain(headings_and_early_ends(&printed)));
    }
    let replayed = out(&run(&["replay", "out/crash-mid-batch-0/plan.json", "--all", "--json"]));
    for event in replayed.lines().map(|line| serde_json::from_str::<Value>(line).expect("JSON")) {
        // The last line is about the whole run.
        let Some(kind) = event["kind"].as_str() else { continue };
        let step = event["text"].as_str().and_then(|text| text.split(' ').next());
        if kind == "step" {
            words.extend(step.map(str::to_owned));
        }
        words.insert(kind.to_owned());
    }
    let terms = ["slot", "lease", "custody", "quota", "batch", "dispatched", "NOTHING CHECKED", "self-test"];
    let sections = ["deviations", "may_rise_percent"];
    // A metric name in the form that `groundhog history` prints.
    let figure = ["latency control p99"];
    words.extend(terms.iter().chain(&sections).chain(&figure).map(|word| (*word).to_owned()));
    assert!(words.len() > 150, "{words:?}");
    let unknown = unknown(&words);
    assert!(unknown.is_empty(), "no output may use a word that is not explained: {unknown:?}");
}
