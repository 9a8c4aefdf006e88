//! Finds the secrets in the commands of an external program and its servers.
//!
//! A secret is the password of a URL, or a value whose name is usual for secrets. A word can be a script or a
//! connection string, so the search also looks inside words.

mod names;
#[cfg(test)]
mod tests;

use names::{SecretName, is_name_character};
use std::ops::Range;
use std::path::Path;

const SHELLS: [&str; 7] = ["sh", "bash", "dash", "ash", "ksh", "zsh", "su"];

/// A secret within one word of a command.
pub struct Secret {
    pub word_index: usize,
    pub range: Range<usize>,
    pub value: String,
    /// The environment variable that replaces it in a printed command.
    pub variable: String,
}

/// The secrets in Groundhog's arguments, in order. Only `--server` and the words after `--` can have any.
pub fn find(arguments: &[String]) -> Vec<Secret> {
    let separator = arguments.iter().position(|word| word == "--").unwrap_or(arguments.len());
    let mut secrets: Vec<Secret> = Vec::new();
    for (word_index, word) in arguments.iter().enumerate().skip(1) {
        let previous = &arguments[word_index - 1];
        let found = if word_index > separator {
            let syntax = Syntax::of_last(&arguments[separator..=word_index]);
            whole_value(previous, word).map_or_else(|| within(word, syntax), |value| vec![value])
        } else if previous == "--server" || word.starts_with("--server=") {
            let words = shlex::split(word.trim_start_matches("--server=")).unwrap_or_default();
            let has_script =
                (1..=words.len()).any(|length| Syntax::of_last(&words[..length]) == Syntax::Shell);
            within(word, if has_script { Syntax::Shell } else { Syntax::Text })
        } else {
            continue;
        };
        for (name, range) in found {
            let value = word[range.clone()].to_owned();
            // The path of a key's file is no secret, and neither is a script that follows a flag.
            let is_path = Path::new(&value).is_file() || word.starts_with("PWD=/");
            if value.is_empty() || is_path || is_expansion(&value) || !name.hides(&value) {
                continue;
            }
            let name = name.variable;
            let is_free = |variable: &String| {
                secrets.iter().all(|other| other.variable != *variable || other.value == value)
            };
            let mut variables =
                std::iter::once(name.clone()).chain((2..).map(|number| format!("{name}_{number}")));
            let variable = variables.find(is_free).expect("some number is free");
            secrets.push(Secret { word_index, range, value, variable });
        }
    }
    secrets
}

/// The name of a value, and where the value is.
type NamedRange = (SecretName, Range<usize>);

/// How the program reads a word.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Syntax {
    Text,
    /// As a script, in which variables and substitutions stand for values that the command does not contain.
    Shell,
}

impl Syntax {
    fn of_last(words: &[String]) -> Self {
        let is_shell = |word: &String| SHELLS.contains(&word.rsplit('/').next().unwrap_or_default());
        match words {
            [earlier @ .., flag, _] if is_script_flag(flag) && earlier.iter().any(is_shell) => Self::Shell,
            _ => Self::Text,
        }
    }
}

/// Whether the word is `-c`, perhaps with other flags, as in `-euc`.
fn is_script_flag(word: &str) -> bool {
    let flags = word.strip_prefix('-').unwrap_or_default();
    flags.contains('c') && flags.chars().all(|flag| "ceilux".contains(flag))
}

/// A secret that reaches to the end of its word, as in `--token VALUE` and `TOKEN=VALUE`.
fn whole_value(previous: &str, word: &str) -> Option<NamedRange> {
    if previous.starts_with('-')
        && !word.starts_with("--")
        && let Some(name) = SecretName::parse(previous)
    {
        return Some((name, 0..word.len()));
    }
    if is_script_flag(previous) {
        return None;
    }
    let (name, _) = word.split_once('=')?;
    Some((SecretName::parse(name)?, name.len() + 1..word.len()))
}

/// The secrets inside a script, a URL or a connection string.
fn within(text: &str, syntax: Syntax) -> Vec<NamedRange> {
    let mut found = Vec::new();
    let mut position = 0;
    while let Some(offset) = text[position..].find(is_name_character) {
        let start = position + offset;
        position =
            text[start..].find(|next| !is_name_character(next)).map_or(text.len(), |length| start + length);
        let (before, name, rest) = (&text[..start], &text[start..position], &text[position..]);
        let ends = match syntax {
            Syntax::Shell => " \t\n&;\"')|<>",
            // A value in a connection string such as `Uid=a;Pwd=b c;` may have spaces.
            Syntax::Text if before.ends_with(';') => ";\"'",
            Syntax::Text => " \t\r\n&;\"'",
        };
        let Some((name, range)) = login_password(name, rest).or_else(|| named_value(name, rest, ends)) else {
            continue;
        };
        let mut range = position + range.start..position + range.end;
        if syntax == Syntax::Shell && !text[..range.start].ends_with('\'') {
            range.end = range.start + length_until(&text[range.clone()], |next| "$`".contains(next));
        }
        position = range.end;
        found.push((name, range));
    }
    found
}

/// Whether the value is a variable or a substitution, even if it is not known to be part of a script.
fn is_expansion(value: &str) -> bool {
    let Some(rest) = value.strip_prefix('$') else { return false };
    let is_variable = rest.starts_with(|first: char| first.is_ascii_uppercase())
        && rest.chars().all(|next| next.is_ascii_uppercase() || next.is_ascii_digit() || next == '_');
    is_variable || rest.starts_with(['(', '{'])
}

/// The password of a URL whose scheme is `name`, or of a data source name whose user is `name`.
fn login_password(name: &str, rest: &str) -> Option<NamedRange> {
    if rest.starts_with("://") {
        return Some((SecretName::password_of(name)?, url_token(rest).or_else(|| url_password(rest))?));
    }
    // As in `user:password@tcp(host)/database` and `user:password@host:5432`.
    let (password, address) = rest.strip_prefix(':')?.split(char::is_whitespace).next()?.rsplit_once('@')?;
    let port = address.split(['/', '"', '\'']).next()?.split_once(':').map(|(_, port)| port);
    let is_address =
        ["tcp(", "tcp4(", "tcp6(", "unix(", "(", "/"].iter().any(|start| address.starts_with(start))
            || port.is_some_and(is_port) && !password.contains([',', '/']);
    if is_address { Some((SecretName::password_of("DB")?, 1..1 + password.len())) } else { None }
}

fn is_port(text: &str) -> bool {
    text.starts_with("{port") || text.parse::<u16>().is_ok()
}

/// The secret that `name` introduces in the text that follows it. Unless it is quoted, it reaches to one of `ends`.
fn named_value(name: &str, rest: &str, ends: &str) -> Option<NamedRange> {
    let secret_name = SecretName::parse(name)?;
    let assigned = rest
        .strip_prefix('=')
        .or_else(|| ["\":", ": "].iter().find_map(|colon| rest.strip_prefix(colon)).map(str::trim_start));
    let is_option_value = name.starts_with('-')
        && rest.starts_with(char::is_whitespace)
        && !rest.trim_start().starts_with("--");
    let value = if is_option_value { rest.trim_start() } else { assigned? };
    let value = ["Bearer ", "Basic "].iter().find_map(|scheme| value.strip_prefix(scheme)).unwrap_or(value);
    let start = rest.len() - value.len();
    let quoted = |end| start + 1..start + 1 + length_until(&value[1..], |next| next == end);
    let range = match value.chars().next()? {
        quote @ ('"' | '\'') => quoted(quote),
        '{' if rest.starts_with('=') => quoted('}'),
        _ => start..start + length_until(value, |next| ends.contains(next)),
    };
    Some((secret_name, range))
}

/// The length of `text` up to the first end that no backslash escapes.
fn length_until(text: &str, is_end: impl Fn(char) -> bool) -> usize {
    let mut ends = text.match_indices(is_end).map(|(index, _)| index);
    ends.find(|index| !text[..*index].ends_with('\\')).unwrap_or(text.len())
}

/// A token that takes the place of the user in a URL without its scheme, such as `://token@host`.
fn url_token(text: &str) -> Option<Range<usize>> {
    const MIN_TOKEN_BYTES: usize = 16;
    let start = "://".len();
    let (login, _) = text[start..].split(['/', '?', ' ']).next()?.rsplit_once('@')?;
    // Some services want a colon, or a fixed word as the password.
    let token = login.trim_end_matches("x-oauth-basic").trim_end_matches(':');
    (token.len() >= MIN_TOKEN_BYTES && !token.contains(':')).then_some(start..start + token.len())
}

/// The password in a URL without its scheme, such as `://user:password@host`.
fn url_password(text: &str) -> Option<Range<usize>> {
    let start = "://".len();
    let url = text[start..].split(char::is_whitespace).next()?.split("://").next()?;
    let (user, rest) = url.split_once(':').filter(|(user, _)| !user.contains(['/', '[']))?;
    let before_path = rest.split(['/', '?']).next()?;
    // Passwords are often not percent-encoded, so they may have a slash.
    let length = if is_port(before_path) {
        before_path.rfind('@')?
    } else {
        before_path.rfind('@').or_else(|| rest.rfind('@'))?
    };
    let start = start + user.len() + 1;
    Some(start..start + length)
}
