//! Process-wide state for testing an external program, as in `groundhog exec -- COMMAND`.
//!
//! Child processes and printed repeat commands need the same program, so its arguments are kept here. They
//! come only from the command line, never from a plan or a scenario.
//!
//! Any argument of a program or a server can be a secret. Commands therefore have variables in their place, and only
//! text for the terminal gets the arguments back.

use super::invocation::{quote, without_secrets};
use super::print::text;
use super::secrets;
use groundhog_core::secrets::hide_in_output;
use groundhog_reports::format::hex;
use sha2::{Digest, Sha256};
use std::ffi::OsString;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

/// A shell splits it into the program and its arguments.
const COMMAND_VARIABLE: &str = "${COMMAND:?}";

static ARGUMENTS: OnceLock<Vec<OsString>> = OnceLock::new();

/// Each variable of a command, and what the terminal shows in its place.
static SHOWN: OnceLock<Vec<(String, String)>> = OnceLock::new();

static STOPS_AT_FIRST_VIOLATION: AtomicBool = AtomicBool::new(false);

/// Stores the program's options, `--` and its command, and keeps their secrets and those of the environment out of
/// reports.
pub fn record(arguments: Vec<OsString>) {
    ARGUMENTS.get_or_init(|| arguments);
    SHOWN.get_or_init(values_of_variables);
    let mut searched = words();
    for (name, value) in std::env::vars_os() {
        searched.extend(["env".to_owned(), format!("{}={}", name.display(), value.display())]);
    }
    hide_found(&searched);
}

/// Keeps the secrets of another command out of reports.
pub fn hide_secrets_of(command: &[String]) {
    hide_found(&[&["--".to_owned()], command].concat());
}

fn hide_found(arguments: &[String]) {
    hide_in_output(&Vec::from_iter(secrets::find(arguments).into_iter().map(|secret| secret.value)));
}

/// The variable for the command of the server at this index.
fn server_variable(index: usize) -> String {
    let number = if index == 0 { String::new() } else { (index + 1).to_string() };
    format!(r#""${{SERVER{number}:?}}""#)
}

/// Quotes each of Groundhog's arguments after a space, with variables for the commands of a program and its servers.
pub fn with_variables(arguments: &[String]) -> String {
    let mut line = String::new();
    let mut server_count = 0;
    let mut words = arguments.iter();
    while let Some(word) = words.next() {
        if is_active() && word == "--" {
            return format!("{line} -- {COMMAND_VARIABLE}");
        } else if word == "--server" || word.starts_with("--server=") {
            if word == "--server" {
                words.next();
            }
            line += &format!(" --server {}", server_variable(server_count));
            server_count += 1;
        } else {
            line += &format!(" {}", quote(word));
        }
    }
    line
}

/// Each variable of [`with_variables`], and the words that it stands for.
fn values_of_variables() -> Vec<(String, String)> {
    let shown = without_secrets(&words());
    let separator = shown.iter().position(|word| word == "--").expect("the options end with a command");
    let servers = shown[..separator].windows(2).filter(|pair| pair[0] == "--server");
    let servers = servers.enumerate().map(|(index, pair)| (server_variable(index), pair[1].clone()));
    servers.chain([(COMMAND_VARIABLE.to_owned(), shown[separator + 1..].join(" "))]).collect()
}

/// Puts the commands of the program and its servers back into text for the terminal.
pub fn for_terminal(text: &str) -> String {
    let shown = SHOWN.get().into_iter().flatten();
    shown.fold(text.to_owned(), |text, (variable, words)| text.replace(variable, words))
}

/// Names the variables that the user must set before pasting a printed command.
pub fn note_missing_variables() {
    let mut missing = Vec::new();
    for secret in secrets::find(&words()) {
        if std::env::var(&secret.variable) != Ok(secret.value) && !missing.contains(&secret.variable) {
            missing.push(secret.variable);
        }
    }
    if !missing.is_empty() {
        text::err(format_args!(
            "note: secrets are hidden; to run a printed command, export {}\n",
            missing.join(", ")
        ));
    }
}

fn words() -> Vec<String> {
    arguments().iter().map(|word| word.to_string_lossy().into_owned()).collect()
}

/// The final arguments of any command that is to test the same program. Empty if there is none.
pub fn arguments() -> &'static [OsString] {
    ARGUMENTS.get().map_or(&[], Vec::as_slice)
}

/// Makes a campaign end as soon as a seed has violated an invariant.
pub fn stop_at_first_violation() {
    STOPS_AT_FIRST_VIOLATION.store(true, Ordering::Relaxed);
}

pub fn stops_at_first_violation() -> bool {
    STOPS_AT_FIRST_VIOLATION.load(Ordering::Relaxed)
}

/// Whether this invocation tests an external program.
pub fn is_active() -> bool {
    ARGUMENTS.get().is_some()
}

/// Appends the program's [`arguments`] to a command that is to be pasted into a shell.
pub fn with_program(command: String) -> String {
    command + &with_variables(&words())
}

/// Whether a command that an earlier release has stored shows the arguments of an external program.
pub fn reveals_arguments(command: &str) -> bool {
    is_active() && !command.ends_with(COMMAND_VARIABLE)
}

/// Tells programs apart in stored results. Its checksum is too short to confirm a guess at a secret.
pub fn identity() -> String {
    if !is_active() {
        return String::new();
    }
    let checksum = Sha256::digest(without_secrets(&words()).join(" "));
    format!("{} # {}", with_program(String::new()), hex(&checksum[..2]))
}

/// Whether this is the program's [`identity`], or its [`arguments`] as an earlier release stored them.
pub fn is_program_of(command: &str) -> bool {
    let words = words();
    let in_clear = words.iter().fold(String::new(), |line, word| line + " " + &quote(word));
    let stored = shlex::split(command).unwrap_or_default();
    if command.contains(COMMAND_VARIABLE) {
        return command == identity();
    }
    command == in_clear
        || (stored.len() == words.len()
            && stored.iter().zip(&words).all(|(stored, word)| can_expand_to(stored, word)))
}

/// Whether some values for the variables of the form `${NAME:?}` turn `stored` into `word`.
fn can_expand_to(stored: &str, word: &str) -> bool {
    let Some((before, after)) = stored.split_once(":?}") else { return stored == word };
    let Some(rest) = before.rsplit_once("${").and_then(|(literal, _)| word.strip_prefix(literal)) else {
        return false;
    };
    (1..=rest.len()).filter_map(|length| rest.get(length..)).any(|tail| can_expand_to(after, tail))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_word_matches_however_much_of_it_was_hidden() {
        assert!(can_expand_to("${KEY:?}", "id") && can_expand_to("A=${A:?} B=${B:?} app", "A=1 B=2 app"));
        assert!(!can_expand_to("A=${A:?} app", "A=1 other") && !can_expand_to("id", "name"));
    }
}
