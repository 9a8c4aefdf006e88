//! Finds the settings in which the commands of two results differ.

/// A line for each side whose command has settings that the other's lacks.
pub(super) fn changed_settings(before_command: &str, after_command: &str) -> Vec<String> {
    let before = parse_settings(before_command);
    let after = parse_settings(after_command);
    let mut lines = Vec::new();
    for (side, own, other) in [("before", &before, &after), ("after", &after, &before)] {
        let unique: Vec<&str> =
            own.iter().filter(|setting| !other.contains(setting)).map(String::as_str).collect();
        if !unique.is_empty() {
            lines.push(format!("Only {side}: {}", unique.join(" ")));
        }
    }
    lines
}

/// The options of a recorded shell command that change a scenario, with their original quoting.
fn parse_settings(command: &str) -> Vec<String> {
    // The words after `--` are the command line of an external program.
    let mut words = shell_words(command).take_while(|word| *word != "--");
    let mut settings = Vec::new();
    while let Some(word) = words.next() {
        let (option, attached_value) = match word.split_once('=') {
            Some((option, value)) => (option, Some(value)),
            None => (word, None),
        };
        if matches!(option, "--set" | "--profile" | "--bug") {
            let value = attached_value.or_else(|| words.next()).unwrap_or_default();
            settings.push(format!("{option} {value}"));
        } else if word == "--swarm" {
            settings.push(word.to_owned());
        }
    }
    settings
}

/// Splits a command at the spaces outside single quotes. Outside quotes, a backslash escapes the next quote.
fn shell_words(command: &str) -> impl Iterator<Item = &str> {
    let mut is_quoted = false;
    let mut is_escaped = false;
    command.split(move |letter: char| {
        if letter == '\'' && !is_escaped {
            is_quoted = !is_quoted;
        }
        is_escaped = letter == '\\' && !is_quoted;
        letter == ' ' && !is_quoted
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_settings_that_differ_are_named() {
        // The `--swarm` in `before` is part of a quoted path. The last `--set` in `after` belongs to the
        // external program. Neither is a setting.
        let before = r"groundhog run a --set nodes=4 --out 'it'\''s --swarm' --set 'x={ min = 1 }'";
        let after = "groundhog run a --set=nodes=4 --swarm --out b -- program --set y=1";
        assert_eq!(
            changed_settings(before, after),
            ["Only before: --set 'x={ min = 1 }'", "Only after: --swarm"]
        );
    }
}
