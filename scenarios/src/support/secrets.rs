//! Finds the secrets in the commands of an external program and its servers.
//!
//! A secret is the password of a URL, or a value whose name is usual for secrets. A word can be a script or a
//! connection string, so the search also looks inside words.

use std::ops::Range;
use std::path::Path;

/// A name with one of these endings names a secret, as `PGPASSWORD` and `--clientSecret` do.
const ENDINGS: &str = "PASSWORD PASSWD PASSPHRASE SECRET SECRETS TOKEN CREDENTIALS AUTHORIZATION \
    APIKEY SECRETKEY ACCESSKEY PRIVATEKEY SECRET_KEY_BASE REQUIREPASS MASTERAUTH _PWD";

/// These also end harmless words, so they must be the whole last word of a name.
const LAST_WORDS: [&str; 4] = ["PASS", "PW", "AUTH", "KEY"];

/// The kinds of key that are no secret, as in `--idempotency-key`.
const HARMLESS_KEYS: [&str; 6] = ["IDEMPOTENCY", "DEDUP", "CACHE", "PRIMARY", "PARTITION", "ROUTING"];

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
            whole_value(previous, word).map_or_else(|| within(word), |value| vec![value])
        } else if previous == "--server" || word.starts_with("--server=") {
            within(word)
        } else {
            continue;
        };
        for (name, range) in found {
            let value = word[range.clone()].to_owned();
            // The path of a key's file is no secret, and neither is a script that follows a flag.
            if value.is_empty() || Path::new(&value).is_file() {
                continue;
            }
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

/// The name of a variable, and where its value is.
type NamedRange = (String, Range<usize>);

fn is_name_character(character: char) -> bool {
    character.is_ascii_alphanumeric() || "_-.".contains(character)
}

/// Converts the name of an option or a variable to that of an environment variable, if it names a secret.
fn variable_for(name: &str) -> Option<String> {
    let variable = name
        .trim_start_matches(|first: char| !first.is_ascii_alphabetic())
        .replace(['-', '.'], "_")
        .to_ascii_uppercase();
    let stem = variable.trim_end_matches(|last: char| !last.is_ascii_alphabetic());
    let mut words = stem.rsplit('_');
    let is_usual =
        LAST_WORDS.contains(&words.next()?) || ENDINGS.split(' ').any(|ending| stem.ends_with(ending));
    let is_harmless = words
        .next()
        .is_some_and(|word| word == "NO" || (stem.ends_with("_KEY") && HARMLESS_KEYS.contains(&word)));
    (is_usual && !is_harmless && name.chars().all(is_name_character)).then_some(variable)
}

/// A secret that reaches to the end of its word, as in `--token VALUE` and `TOKEN=VALUE`.
fn whole_value(previous: &str, word: &str) -> Option<NamedRange> {
    if previous.starts_with('-')
        && !word.starts_with("--")
        && let Some(variable) = variable_for(previous)
    {
        return Some((variable, 0..word.len()));
    }
    let is_script = matches!(previous, "-c" | "-ec" | "-lc");
    if is_script {
        return None;
    }
    let (name, _) = word.split_once('=')?;
    Some((variable_for(name)?, name.len() + 1..word.len()))
}

/// The secrets inside a script, a URL or a connection string.
fn within(text: &str) -> Vec<NamedRange> {
    let mut found = Vec::new();
    let mut position = 0;
    while let Some(offset) = text[position..].find(is_name_character) {
        let start = position + offset;
        position =
            text[start..].find(|next| !is_name_character(next)).map_or(text.len(), |length| start + length);
        if let Some((variable, range)) = after_name(&text[start..position], &text[position..]) {
            let range = position + range.start..position + range.end;
            position = range.end;
            if !is_variable_reference(&text[range.clone()]) {
                found.push((variable, range));
            }
        }
    }
    found
}

/// Whether a script already reads this value from the environment.
fn is_variable_reference(value: &str) -> bool {
    let is_name = |name: &str| name.chars().all(|letter| letter.is_ascii_uppercase() || letter == '_');
    value.strip_prefix('$').is_some_and(|name| is_name(name.trim_matches(['{', '}'])))
}

/// The secret that `name` introduces in the text that follows it.
fn after_name(name: &str, rest: &str) -> Option<NamedRange> {
    if rest.starts_with("://") {
        return Some((variable_for(&format!("{name}_PASSWORD"))?, url_password(rest)?));
    }
    let variable = variable_for(name)?;
    let assigned = rest
        .strip_prefix('=')
        .or_else(|| ["\":", ": "].iter().find_map(|colon| rest.strip_prefix(colon)).map(str::trim_start));
    let is_option_value = name.starts_with('-')
        && rest.starts_with(char::is_whitespace)
        && !rest.trim_start().starts_with("--");
    let value = if is_option_value { rest.trim_start() } else { assigned? };
    let value = ["Bearer ", "Basic "].iter().find_map(|scheme| value.strip_prefix(scheme)).unwrap_or(value);
    let start = rest.len() - value.len();
    let range = match value.chars().next()? {
        quote @ ('"' | '\'') => start + 1..start + 1 + length_until(&value[1..], |next| next == quote),
        _ => start..start + length_until(value, |next| next.is_whitespace() || "&;\"'".contains(next)),
    };
    Some((variable, range))
}

/// The length of `text` up to the first end that no backslash escapes.
fn length_until(text: &str, is_end: impl Fn(char) -> bool) -> usize {
    let mut ends = text.match_indices(is_end).map(|(index, _)| index);
    ends.find(|index| !text[..*index].ends_with('\\')).unwrap_or(text.len())
}

/// The password in a URL without its scheme, such as `://user:password@host`.
fn url_password(text: &str) -> Option<Range<usize>> {
    let start = "://".len();
    let url = text[start..].split(char::is_whitespace).next()?.split("://").next()?;
    let (user, rest) = url.split_once(':').filter(|(user, _)| !user.contains(['/', '[']))?;
    let before_path = rest.split(['/', '?']).next()?;
    let is_port = before_path.starts_with("{port") || before_path.parse::<u16>().is_ok();
    // Passwords are often not percent-encoded, so they may have a slash.
    let length =
        if is_port { before_path.rfind('@')? } else { before_path.rfind('@').or_else(|| rest.rfind('@'))? };
    let start = start + user.len() + 1;
    Some(start..start + length)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_found_in_every_usual_form_and_nowhere_else() {
        for (line, expected) in [
            ("-- env 'TOKEN=a b' PGPASSWORD=é STRIPE_KEY_2=c", "TOKEN=a b,PGPASSWORD=é,STRIPE_KEY_2=c"),
            ("-- app --api-key a --clientSecret=b --token --verbose", "API_KEY=a,CLIENTSECRET=b"),
            ("-- app redis://:a@h:1,redis://u:b@h/0", "REDIS_PASSWORD=a,REDIS_PASSWORD_2=b"),
            ("-- app amqp://u:a@b@h pg://u:c/d@h", "AMQP_PASSWORD=a@b,PG_PASSWORD=c/d"),
            ("-- app 'pg://h:{port}/d?password=a&x=1' 'host=h password=a user=u'", "PASSWORD=a,PASSWORD=a"),
            (r#"--server 'redis --requirepass "a b" --port {port}' -- app"#, "REQUIREPASS=a b"),
            ("-- sh -c 'TOKEN=a SECRET=$SECRET exec app --pass b; true'", "TOKEN=a,PASS=b"),
            (r#"-- app '{"secret": "a"}' 'Authorization: Bearer b'"#, "SECRET=a,AUTHORIZATION=b"),
            ("-- app --no-auth a --idempotency-key id --bypass b --key Cargo.toml TOKEN= TOKEN_TTL=5", ""),
            ("--reason token=a -- app http://h:80/a@b pg://user@h:{port}/d", ""),
        ] {
            let found = find(&shlex::split(line).unwrap());
            let found =
                Vec::from_iter(found.iter().map(|secret| format!("{}={}", secret.variable, secret.value)));
            assert_eq!(found.join(","), expected, "{line}");
        }
    }
}
