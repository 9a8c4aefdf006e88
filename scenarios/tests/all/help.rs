//! `--help` lists every command, and it agrees with the manual about the flags.

use crate::common::{assert_exit, exit, groundhog, stderr, stdout};
use crate::manual::user_pages;
use regex_lite::Regex;
use std::collections::BTreeSet;
use std::fs;
use std::sync::LazyLock;

/// `groundhog` itself and every subcommand that its help lists.
static COMMANDS: LazyLock<Vec<VisibleCommand>> = LazyLock::new(|| visible_commands(&[]));

/// The flags that appear in `text`.
fn flags(text: &str) -> BTreeSet<String> {
    // A long flag at the start of the text, or after white space, a backtick or an opening bracket.
    let flag = Regex::new(r"(?:^|[\s`(\[])(--[a-z][a-z-]*)").expect("the pattern is valid");
    flag.captures_iter(text).map(|captures| captures[1].to_owned()).collect()
}

/// The commands that a help text lists under its headings.
fn listed_commands(help: &str) -> Vec<String> {
    // A row such as `  run  Run a scenario`.
    let row = Regex::new(r"(?m)^  ([a-z][a-z-]*)  ").expect("the pattern is valid");
    let names = row.captures_iter(help).map(|captures| captures[1].to_owned());
    names.filter(|name| name != "help").collect()
}

/// A visible command, such as `corpus add`, and the flags that its help lists.
struct VisibleCommand {
    /// The subcommand's names, which are empty for `groundhog` itself.
    words: Vec<String>,
    flags: BTreeSet<String>,
}

impl VisibleCommand {
    /// Whether the parser knows `flag`, even if the help omits it.
    fn accepts(&self, flag: &str) -> bool {
        let words: Vec<&str> = self.words.iter().map(String::as_str).chain([flag, "-h"]).collect();
        !stderr(&groundhog(&words)).contains(&format!("unexpected argument '{flag}'"))
    }
}

/// The command named by `words`, and all visible commands below it.
fn visible_commands(words: &[&str]) -> Vec<VisibleCommand> {
    let help = assert_exit(&groundhog(&[words, &["-h"]].concat()), exit::SUCCESS, "Usage");
    // A row such as `  -v, --verbose` or `      --seed`.
    let option = Regex::new(r"(?m)^  (?:-\w, |    )(--[a-z-]+)").expect("the pattern is valid");
    let flags = option.captures_iter(&help).map(|captures| captures[1].to_owned()).collect();
    let mut commands =
        vec![VisibleCommand { words: words.iter().map(|word| (*word).to_owned()).collect(), flags }];
    for name in listed_commands(&help) {
        commands.extend(visible_commands(&[words, &[&name]].concat()));
    }
    commands
}

#[test]
fn a_command_that_can_run_an_external_program_mentions_it() {
    for command in ["replay", "shrink", "sweep", "corpus", "nightly", "size"] {
        assert_exit(&groundhog(&[command, "--help"]), exit::SUCCESS, "For an external program");
    }
}

#[test]
fn every_visible_command_is_in_one_group_and_has_a_man_page_and_completions() {
    let help = stdout(&groundhog(&["--help"]));
    let position = |text: &str| help.find(text).unwrap_or_else(|| panic!("no `{text}` in {help}"));
    let order =
        ["Reproduce a bug", "Catch regressions", "Size capacity", "Test your own code", "Maintenance"];
    assert!(order.map(position).is_sorted(), "{help}");

    // The man page is generated from the definitions, so it also has the commands that are in no group.
    let folder = tempfile::tempdir().expect("a folder");
    assert_exit(&groundhog(&["man", folder.path().to_str().expect("the path is UTF-8")]), exit::SUCCESS, "");
    let page = fs::read_to_string(folder.path().join("groundhog.1")).expect("a man page").replace(r"\-", "-");
    let references = page.lines().filter_map(|line| line.strip_prefix("groundhog-")?.strip_suffix("(1)"));
    let mut defined: Vec<&str> = references.filter(|name| *name != "help").collect();
    let mut listed = listed_commands(&help);
    defined.sort_unstable();
    listed.sort_unstable();
    assert_eq!(listed, defined, "add the command to a group in scenarios/src/cli/help.rs");

    let completions = assert_exit(&groundhog(&["completions", "fish"]), exit::SUCCESS, "-l shrink-for");
    for name in listed {
        assert!(folder.path().join(format!("groundhog-{name}.1")).exists(), "{name} has no man page");
        assert!(completions.contains(&format!("-a \"{name}\"")), "{name} is not completed");
    }
}

#[test]
fn every_visible_flag_is_on_a_page_that_names_its_command() {
    let pages: Vec<_> = user_pages().into_iter().map(|page| (flags(&page), page)).collect();
    let mut missing = Vec::new();
    for command in COMMANDS.iter() {
        let name = command.words.join(" ");
        let mention = Regex::new(&format!(r"(`|groundhog ){name}[ `\n]")).expect("the pattern is valid");
        let relevant = pages.iter().filter(|(_, page)| name.is_empty() || mention.is_match(page));
        let documented: BTreeSet<&String> = relevant.flat_map(|(flags, _)| flags).collect();
        for flag in &command.flags {
            if flag != "--help" && !documented.contains(flag) {
                missing.push(format!("{name} {flag}"));
            }
        }
    }
    assert!(missing.is_empty(), "the manual does not describe:\n{}", missing.join("\n"));
}

#[test]
#[ignore = "slow"]
fn the_manual_recommends_no_hidden_flag() {
    // Remove cargo and Python command lines, because probing each of their flags takes time. Any flags of
    // other programs that remain do no harm, since no command accepts them.
    let other_program = Regex::new(r"\b(cargo|python3) [^`\n]*").expect("the pattern is valid");
    let manual = user_pages().join("\n").replace("cargo groundhog", "groundhog");
    let mentioned = flags(&other_program.replace_all(&manual, ""));
    assert!(mentioned.contains("--shrink-for"), "{mentioned:?}");

    let is_hidden = |flag: &str| {
        COMMANDS.iter().all(|command| !command.flags.contains(flag))
            && COMMANDS.iter().any(|command| command.accepts(flag))
    };
    // A known hidden flag shows that the probe works.
    assert!(is_hidden("--plant"));
    let hidden: Vec<_> = mentioned.iter().filter(|flag| is_hidden(flag)).collect();
    assert!(hidden.is_empty(), "--help omits {hidden:?}");
}
