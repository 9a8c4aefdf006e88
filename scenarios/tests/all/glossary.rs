//! `groundhog explain` defines every term in real output: labels, verdicts, causes, reasons and names.
//!
//! The tests collect words from terminal output, JSON summaries, scenario files and the declarations of
//! events, and ask `explain` for each of them.

use crate::common::{exit, groundhog, groundhog_in, stdout};
use crate::golden;
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::Path;

/// Summary fields that map terms to counts.
const COUNTS: &[&str] = &["losses", "faults", "coverage", "swarm"];

/// The width of a label, with its indentation and padding.
const LABEL_COLUMNS: usize = 18;

/// The label of a line such as `  minimal case    2 actions`: indented lower-case words, padded to the width.
fn label_of(line: &str) -> Option<String> {
    let (label_columns, value) = line.split_at_checked(LABEL_COLUMNS)?;
    let label = label_columns.strip_prefix("  ")?;
    let is_aligned = !label.starts_with(' ') && label.ends_with(' ') && !value.starts_with(' ');
    let is_lower_case = label.bytes().all(|letter| letter.is_ascii_lowercase() || letter == b' ');
    (is_aligned && is_lower_case).then(|| label.trim().to_owned())
}

/// The labels of all labelled lines.
fn labels(text: &str) -> impl Iterator<Item = String> {
    // The note below a titled table is prose, and can wrap so that a line looks labelled.
    let is_table =
        |block: &str| block.strip_prefix("  ").is_some_and(|title| title.starts_with(char::is_uppercase));
    text.split("\n\n").filter(move |block| !is_table(block)).flat_map(str::lines).filter_map(label_of)
}

/// The terms that a summary uses as keys, column names and list entries.
fn summary_terms(summary: &Value) -> Vec<String> {
    let keys =
        COUNTS.iter().filter_map(|counts| summary[*counts].as_object()).flat_map(serde_json::Map::keys);
    let mut words: Vec<String> = keys.cloned().collect();
    for (id, metric) in summary["figures"].as_object().expect("figures") {
        let counts = ["counts", "latency"].iter().filter_map(|shape| metric[*shape].as_object());
        // The scenario's author chooses the names of flows.
        if !id.starts_with("flow-") {
            words.extend(counts.flat_map(serde_json::Map::keys).cloned());
        }
        let columns = metric["table"]["columns"].as_array().into_iter().flatten();
        words.extend(columns.filter_map(Value::as_str).map(str::to_owned));
        words.push(id.clone());
    }
    for (list, name_field) in [("deviations", "deviation"), ("invariants_broken", "invariant")] {
        let listed = summary[list].as_array().into_iter().flatten();
        words.extend(listed.filter_map(|entry| entry[name_field].as_str()).map(str::to_owned));
    }
    words.extend(summary["verdict"].as_str().map(str::to_owned));
    words
}

/// The column headings of tables with a one-line header, and the reasons why runs ended early.
fn headings_and_early_ends(text: &str) -> Vec<String> {
    let tables = ["  Latency", "  Batches", "  Limits"];
    let is_title = |line: &str| tables.iter().any(|title| line.starts_with(title));
    let line_pairs = text.lines().zip(text.lines().skip(1));
    let headers = line_pairs.filter(|(title, _)| is_title(title)).map(|(_, header)| header);
    let reasons = text.lines().filter_map(|line| line.trim().strip_prefix("ended early")?.split(':').next());
    headers.chain(reasons).flat_map(str::split_whitespace).map(str::to_owned).collect()
}

/// The keys of a scenario file that belong to no section.
fn top_level_keys(text: &str) -> impl Iterator<Item = String> {
    let lines = text.lines().take_while(|line| !line.starts_with('['));
    // An indented line continues a value.
    lines.filter(|line| !line.starts_with(' ')).filter_map(|line| Some(line.split_once(" = ")?.0.to_owned()))
}

/// The name in the declaration of an event kind, which has the form `Variant = NUMBER "name"`.
fn declared_event_kind(line: &str) -> Option<String> {
    let (_variant, declaration) = line.split_once(" = ")?;
    let (number, quoted) = declaration.split_once(" \"")?;
    number.parse::<u8>().ok()?;
    quoted.split('"').next().map(str::to_owned)
}

/// The names of all event kinds declared in the source files below `folder`.
fn event_kinds(folder: &Path) -> Vec<String> {
    let mut kinds = Vec::new();
    for entry in std::fs::read_dir(folder).expect("the folder exists") {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            kinds.extend(event_kinds(&path));
        } else {
            let source = std::fs::read_to_string(&path).expect("a source");
            kinds.extend(source.lines().filter_map(declared_event_kind));
        }
    }
    kinds
}

/// The words that `groundhog explain` does not know.
fn unknown_words(words: &BTreeSet<String>) -> Vec<&String> {
    // Some phrases are explained only word by word. Keep them from splitting the batch of single words.
    let (phrases, single_words): (Vec<_>, Vec<_>) = words.iter().partition(|word| word.contains(' '));
    [unknown_among(&single_words), unknown_among(&phrases)].concat()
}

/// One call with many terms succeeds only if it explains each, and is much quicker than a call for each. If it
/// fails, the terms are bisected.
fn unknown_among<'t>(terms: &[&'t String]) -> Vec<&'t String> {
    let explains = |query: &str| groundhog(&["explain", query]).status.code() == Some(exit::SUCCESS);
    match terms {
        [] => Vec::new(),
        [term] if explains(term) => Vec::new(),
        [term] => vec![term],
        _ => {
            // Spaces separate the terms of a query, and a hyphen matches a space within a term.
            let hyphenated = Vec::from_iter(terms.iter().map(|term| term.replace(' ', "-")));
            if explains(&hyphenated.join(" ")) {
                return Vec::new();
            }
            let (first_half, second_half) = terms.split_at(terms.len() / 2);
            [unknown_among(first_half), unknown_among(second_half)].concat()
        }
    }
}

#[test]
fn every_term_in_the_manuals_glossary_is_explained() {
    let glossary = include_str!("../../../docs/concepts.md");
    // The first two rows are the table's head and its rule.
    let rows = glossary.lines().filter_map(|line| line.strip_prefix('|')).skip(2);
    let terms: BTreeSet<String> =
        rows.filter_map(|row| Some(row.split_once('|')?.0.trim().to_owned())).collect();
    assert!(terms.contains("Regression case"), "{terms:?}");
    assert!(unknown_words(&terms).is_empty(), "glossary.toml lacks {:?}", unknown_words(&terms));
}

#[test]
fn a_metric_of_the_survey_is_explained() {
    assert!(stdout(&groundhog(&["explain", "remembers.time"])).contains("survey"));
}

#[test]
fn the_deviations_of_exec_are_explained_without_a_program() {
    assert!(stdout(&groundhog(&["explain", "refuses-after-disk-error"])).contains("tolerated deviation"));
}

#[test]
fn every_kind_of_event_is_explained_even_if_no_run_here_shows_it() {
    let crates = Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the repository");
    let mut words: BTreeSet<String> =
        ["engine/src", "sim/core/src", "sim/exec/src", "sim/programs/src", "sim/streams/src"]
            .iter()
            .flat_map(|sources| event_kinds(&crates.join(sources)))
            .collect();
    // These kinds wrap another event, whose name is printed instead.
    words.retain(|word| !["commit", "engine", "seen"].contains(&word.as_str()));
    assert!(words.len() > 60, "{words:?}");
    assert!(unknown_words(&words).is_empty(), "glossary.toml lacks {:?}", unknown_words(&words));
}

#[test]
#[ignore = "slow"]
fn every_word_of_real_outputs_is_explained() {
    let folder = tempfile::tempdir().expect("a folder");
    let run = |arguments: &[&str]| groundhog_in(folder.path(), arguments);
    let mut words = BTreeSet::new();

    // The keys of every scenario, and the summary of each that runs quickly.
    let catalogue = Path::new(env!("CARGO_MANIFEST_DIR")).join("catalogue");
    for file in std::fs::read_dir(catalogue).expect("the folder exists") {
        let path = file.expect("an entry").path();
        words.extend(top_level_keys(&std::fs::read_to_string(&path).expect("a scenario")));
    }
    words.extend(golden::QUICK_RUNS.iter().flat_map(|run| summary_terms(&run.summary)));

    // Terminal output: passing runs, a small failure that is shrunk, a large one, runs that end early, and a
    // sweep.
    let failing =
        ["run", "crash-mid-batch", "--seed", "0", "--bug", "early-release", "--set", "crypto=keyed-hash"];
    for arguments in [
        &["run", "mail-flood", "-v"][..],
        &["run", "crash-mid-batch", "--seeds", "4", "-v", "--swarm"],
        &[&failing[..], &["--set", "nodes=8", "--set", "load.bursts=40"]].concat(),
        &[&failing[..], &["--no-shrink"]].concat(),
        &["run", "crash-mid-batch", "--seed", "0", "--max-polls", "50"],
        &["run", "crash-mid-batch", "--seed", "0", "--watchdog", "1ms"],
        &["sweep", "group-commit", "--depth", "0", "--until", "0.001"],
    ] {
        let printed = stdout(&run(arguments));
        words.extend(labels(&printed).chain(headings_and_early_ends(&printed)));
    }

    // The events of the large failure. The text of a `step` event starts with the step's name.
    let replayed = stdout(&run(&["replay", "out/crash-mid-batch-0/plan.json", "--all", "--json"]));
    for event in replayed.lines().map(|line| serde_json::from_str::<Value>(line).expect("JSON")) {
        // The last line is about the whole run.
        let Some(kind) = event["kind"].as_str() else { continue };
        let step = event["text"].as_str().and_then(|text| text.split(' ').next());
        if kind == "step" {
            words.extend(step.map(str::to_owned));
        }
        words.insert(kind.to_owned());
    }

    // Terms that the sources above do not yield.
    let terms = ["slot", "lease", "custody", "quota", "batch", "dispatched", "NOTHING CHECKED", "self-test"];
    let sections = ["deviations", "may_rise_percent"];
    // A metric name in the form that `groundhog history` prints.
    let metric_names = ["latency control p99"];
    words.extend(terms.iter().chain(&sections).chain(&metric_names).map(|word| (*word).to_owned()));
    assert!(words.len() > 150, "{words:?}");
    let unknown = unknown_words(&words);
    assert!(unknown.is_empty(), "no output may use a word that is not explained: {unknown:?}");
}
