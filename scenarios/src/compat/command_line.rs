//! Old command and flag names. They are added only for parsing, so help, manual pages and completions omit
//! them.

use clap::{ArgMatches, Command};
use serde_json::{Map, Value};
use std::ffi::OsString;

/// The old and the new name of each renamed flag.
const RENAMED_FLAGS: [(&str, &str); 3] = [("flaw", "bug"), ("law", "invariant"), ("laws", "invariants")];

/// The old and the new name of each renamed topic of `list`.
const RENAMED_TOPICS: [(&str, &str); 4] =
    [("laws", "invariants"), ("flaws", "bugs"), ("marks", "coverage"), ("limits", "deviations")];

/// Parses the arguments of this process, in their current or old spelling.
pub fn parse(command: Command) -> ArgMatches {
    // `convict` is the old name of `self-test`.
    let command = with_flag_aliases(command).mut_subcommand("self-test", |command| command.alias("convict"));
    command.get_matches_from(rewritten(std::env::args_os().collect()))
}

fn with_flag_aliases(command: Command) -> Command {
    command.mut_subcommands(with_flag_aliases).mut_args(|argument| {
        match RENAMED_FLAGS.iter().find(|(_, new)| argument.get_long() == Some(*new)) {
            Some((old, _)) => argument.alias(*old),
            None => argument,
        }
    })
}

/// Rewrites the forms that a clap alias cannot express.
fn rewritten(mut words: Vec<OsString>) -> Vec<OsString> {
    let subcommand = words.get(1).and_then(|word| word.to_str());
    match subcommand {
        // `keep` is now `corpus add`, and had a default folder.
        Some("keep") => {
            let mut replacement = vec!["corpus", "add"];
            if !words.iter().any(|word| word.to_string_lossy().starts_with("--corpus")) {
                replacement.push("--corpus=scenarios/corpus");
            }
            words.splice(1..2, replacement.into_iter().map(OsString::from));
        }
        // `corpus --list` is now `corpus list`.
        Some("corpus") => {
            if let Some(index) = words.iter().position(|word| word == "--list") {
                words.remove(index);
                words.insert(2, "list".into());
            }
        }
        // `list laws` is now `list invariants`, and so on.
        Some("list") => {
            for word in &mut words[2..] {
                if let Some((_, new)) = RENAMED_TOPICS.iter().find(|(old, _)| *word == *old) {
                    *word = (*new).into();
                }
            }
        }
        _ => {}
    }
    words
}

/// Adds a copy of each renamed topic to the output of `list --json`, under the topic's old name, so that old
/// scripts still find it. A topic is not copied if the command line contains its new name, because such a
/// caller does not need the old one.
pub fn add_old_topics(topics: &mut Map<String, Value>) {
    for (old, new) in RENAMED_TOPICS {
        if let Some(topic) = topics.get(new).cloned()
            && !std::env::args_os().any(|word| word == new)
        {
            topics.insert(old.to_owned(), topic);
        }
    }
}
