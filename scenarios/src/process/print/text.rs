//! Writes to standard output and standard error, and detects width and colour support.

pub use groundhog_reports::format::first_of;
pub use groundhog_reports::text::wrapped;

use super::escape::escape;
use crate::process::external::for_terminal;
use clap::ValueEnum;
use groundhog_core::untested;
use groundhog_core::untested::Untested;
use groundhog_reports::Exit;
use serde::Serialize;
use std::fmt::Display;
use std::io::{IsTerminal, Write};
use std::sync::atomic::{AtomicBool, Ordering};

const DEFAULT_WIDTH: usize = 80;

// The range of widths for which output is laid out. A width outside it is replaced with the nearer limit.
const MIN_WIDTH: usize = 40;
const MAX_WIDTH: usize = 200;

/// The output width: the `COLUMNS` variable, or else the width of the terminal.
pub fn width() -> usize {
    let from_variable = std::env::var("COLUMNS").ok().and_then(|columns| columns.parse().ok());
    let terminal = || terminal_size::terminal_size_of(std::io::stdout()).map(|(width, _)| width.0.into());
    from_variable.or_else(terminal).unwrap_or(DEFAULT_WIDTH).clamp(MIN_WIDTH, MAX_WIDTH)
}

/// Whether to use colours: only on a terminal, and only if `NO_COLOR` is unset or empty.
pub fn colour() -> bool {
    let is_disabled = std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
    !is_disabled && std::io::stdout().is_terminal()
}

/// Whether a write to standard output has failed.
static STDOUT_FAILED: AtomicBool = AtomicBool::new(false);

/// Writes text to standard output, with its control characters escaped. A closed pipe is ignored. Other
/// errors are reported once, and change the exit status through [`final_exit`].
pub fn out(text: &str) {
    write_out(&for_terminal(text));
}

fn write_out(text: &str) {
    // Asking for the colour setting costs a system call, and most text has no escape sequence.
    let keeps_colours = text.contains('\x1b') && colour();
    let text = escape(text, keeps_colours);
    let mut output = std::io::stdout().lock();
    if let Err(error) = output.write_all(text.as_bytes()).and_then(|()| output.flush())
        && error.kind() != std::io::ErrorKind::BrokenPipe
        && !STDOUT_FAILED.swap(true, Ordering::Relaxed)
    {
        err(format_args!("error: cannot write to standard output: {error}\n"));
    }
}

/// Writes to standard error. Errors are ignored, because there is nowhere left to report them.
pub fn err(text: impl Display) {
    let _ = write!(std::io::stderr().lock(), "{}", escape(&for_terminal(&text.to_string()), colour()));
}

/// Prints the error that ends the command. An error can quote input of any length, so a very long one loses its
/// middle. Its start names the place, and its end the cause.
pub fn error(error: impl Display) {
    const MAX_BYTES: usize = 10_000;
    const KEPT_BYTES: usize = 300;
    let mut message = error.to_string();
    if message.len() > MAX_BYTES {
        let middle =
            message.ceil_char_boundary(KEPT_BYTES)..message.floor_char_boundary(message.len() - KEPT_BYTES);
        let gap = format!("[... {} bytes left out ...]", middle.len());
        message.replace_range(middle, &gap);
    }
    err(format_args!("error: {message}\n"));
}

/// Wraps text only on a terminal, so that `grep` finds all of it.
fn wrapped_on_terminal(text: &str, indent: usize) -> String {
    if std::io::stdout().is_terminal() { wrapped(text, width(), indent) } else { text.to_owned() }
}

/// Lays out the lines of `text` like those of `not tested`, with a label before the first.
pub fn labelled(mut label: &str, text: &str) -> String {
    let indent = untested::LABEL.len();
    let mut lines = String::new();
    for line in text.lines() {
        lines += &format!("{label:indent$}{}\n", wrapped_on_terminal(line, indent + 2));
        label = "";
    }
    lines
}

/// Prints what the runs did not exercise. Unless `is_verbose`, the less important topics and the fixed limits of
/// `exec` are only counted.
pub fn not_tested(topics: &[Untested], is_verbose: bool) {
    const MAX_LINES: usize = 6;
    let mut shown = topics.to_vec();
    if !is_verbose {
        shown.retain(|topic| !topic.is_fixed_limit);
        if topics.len() > MAX_LINES {
            shown.truncate(MAX_LINES - 1);
        }
    }
    out(&untested::listing(&shown, wrapped_on_terminal));
    if shown.len() < topics.len() {
        out(&labelled("", &format!("and {} more (-v)", topics.len() - shown.len())));
    }
}

/// Writes a value to standard output as JSON.
pub fn json(value: &impl Serialize) {
    write_out(&as_json(value));
}

/// Formats a value as JSON, with the fields of each object sorted by name.
pub fn as_json(value: &impl Serialize) -> String {
    let mut data = serde_json::to_value(value).expect("the value serialises to JSON");
    data.sort_all_objects();
    format!("{data:#}\n")
}

/// The command-line spelling of an enum value.
pub fn id(value: &impl ValueEnum) -> String {
    value.to_possible_value().expect("every value has a name").get_name().to_owned()
}

/// Whether a write to standard output has failed.
pub fn stdout_failed() -> bool {
    STDOUT_FAILED.load(Ordering::Relaxed)
}

/// The final exit status of the command. If standard output failed, it is the worse of `exit` and
/// `Exit::Incomplete`. Statuses are ordered from best to worst.
pub fn final_exit(exit: Exit) -> Exit {
    if stdout_failed() { exit.max(Exit::Incomplete) } else { exit }
}
