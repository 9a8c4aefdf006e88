//! Process-wide state for testing an external program, as in `groundhog exec -- COMMAND`.
//!
//! Child processes and printed repeat commands need the same program, so its arguments are kept here. They
//! come only from the command line, never from a plan or a scenario.

use super::invocation::{quote, without_secrets};
use super::print::text;
use super::secrets;
use groundhog_sim::external::hide_in_output;
use std::ffi::OsString;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

static ARGUMENTS: OnceLock<Vec<OsString>> = OnceLock::new();

static STOPS_AT_FIRST_VIOLATION: AtomicBool = AtomicBool::new(false);

/// Stores the program's options, `--` and its command, and keeps their secrets out of reports.
pub fn record(arguments: Vec<OsString>) {
    ARGUMENTS.get_or_init(|| arguments);
    hide_in_output(&Vec::from_iter(secrets::find(&words()).into_iter().map(|secret| secret.value)));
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
            "note: secrets are hidden; to run a printed or stored command, export {}\n",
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

/// Appends the program's quoted [`arguments`] to a command that is printed to be pasted into a shell.
pub fn with_program(command: String) -> String {
    command + &without_secrets(&words())
}

/// Whether a command that an earlier release has stored shows a secret of this program.
pub fn reveals_secrets(command: &str) -> bool {
    let clear = shlex::split(command).unwrap_or_default().join(" ");
    let shows_secret = secrets::find(&words()).iter().any(|secret| clear.contains(&secret.value));
    shows_secret && !command.ends_with(&with_program(String::new()))
}

/// Whether these stored [`arguments`] are those of this program. An earlier release may have hidden other parts.
pub fn is_program_of(command: &str) -> bool {
    let words = words();
    let in_clear = words.iter().fold(String::new(), |line, word| line + " " + &quote(word));
    let stored = shlex::split(command).unwrap_or_default();
    command == in_clear
        || command == with_program(String::new())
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
