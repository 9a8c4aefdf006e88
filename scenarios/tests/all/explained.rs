//! `groundhog explain` knows every word of real outputs: labels, verdicts, causes, reasons and names.

use crate::common::{groundhog, groundhog_in, json, out};
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::Path;

/// Keys of a summary whose own keys are words.
const COUNTS: &[&str] = &["losses", "faults", "coverage", "swarm"];

/// Labels of lines: what stands before the column at which their text begins.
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

/// The words that a summary counts by, and names in its lists.
fn of_summary(summary: &Value) -> Vec<String> {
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

/// What stands over the columns of tables that have one line of it, and why a run ended early.
fn columns_and_cuts(text: &str) -> Vec<String> {
    let tables = ["  Latency", "  Batches", "  Limits"];
    let is_title = |line: &str| tables.iter().any(|title| line.starts_with(title));
    let heads = text.lines().zip(text.lines().skip(1)).filter(|(title, _)| is_title(title));
    let cuts = text.lines().filter_map(|line| line.trim().strip_prefix("ended early")?.split(':').next());
    heads.map(|(_, heads)| heads).chain(cuts).flat_map(str::split_whitespace).map(str::to_owned).collect()
}

/// The keys of a scenario file that belong to no section.
fn head(text: &str) -> impl Iterator<Item = String> {
    let lines = text.lines().take_while(|line| !line.starts_with('['));
    lines.filter_map(|line| Some(line.split_once(" = ")?.0.to_owned()))
}

/// The words for all kinds of events that the sources in a folder list.
fn events(folder: &Path) -> Vec<String> {
    let word = |line: &str| {
        let (number, word) = line.split_once(" = ")?.1.split_once(" \"")?;
        number.parse::<u8>().ok().and(word.split('"').next()).map(str::to_owned)
    };
    let of = |path: &Path| match path.is_dir() {
        true => events(path),
        false => std::fs::read_to_string(path).expect("a source").lines().filter_map(word).collect(),
    };
    let entries = std::fs::read_dir(folder).expect("it is there");
    entries.flat_map(|entry| of(&entry.expect("an entry").path())).collect()
}

/// Those that nobody explains.
fn unknown(words: &BTreeSet<String>) -> Vec<&String> {
    words.iter().filter(|word| groundhog(&["explain", word]).status.code() != Some(0)).collect()
}

#[test]
fn every_kind_of_event_is_explained_even_if_no_run_here_shows_it() {
    let crates = Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the repository");
    let mut words: BTreeSet<String> =
        ["engine/src", "sim/src"].iter().flat_map(|sources| events(&crates.join(sources))).collect();
    // These hold an event of somebody else, whose word is printed.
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
    for file in std::fs::read_dir(catalogue).expect("it is there") {
        let path = file.expect("an entry").path();
        words.extend(head(&std::fs::read_to_string(&path).expect("a scenario")));
        let name = path.file_stem().expect("a name").to_str().expect("it is plain");
        if !["week-of-churn", "all-faults", "full-batch"].contains(&name) {
            words.extend(of_summary(&json(&run(&["run", name, "--seed", "3", "--json"]))));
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
        words.extend(labels(&printed).chain(columns_and_cuts(&printed)));
    }
    let replayed = out(&run(&["replay", "out/crash-mid-batch-0/plan.json", "--all", "--json"]));
    for event in replayed.lines().map(|line| serde_json::from_str::<Value>(line).expect("JSON")) {
        // The last line is about the whole run.
        let Some(kind) = event["kind"].as_str() else { continue };
        let step = event["text"].as_str().and_then(|text| text.split(' ').next());
        words.extend((kind == "step").then_some(step).flatten().map(str::to_owned));
        words.insert(kind.to_owned());
    }
    let terms = ["slot", "lease", "custody", "quota", "batch", "dispatched", "NOTHING CHECKED", "self-test"];
    let sections = ["deviations", "may_rise_percent"];
    // As `groundhog history` names it.
    let figure = ["latency control p99"];
    words.extend(terms.iter().chain(&sections).chain(&figure).map(|word| (*word).to_owned()));
    assert!(words.len() > 150, "{words:?}");
    let unknown = unknown(&words);
    assert!(unknown.is_empty(), "no output may use a word that is not explained: {unknown:?}");
}
