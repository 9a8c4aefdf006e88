//! Keeps printed text from acting as a command to a terminal or a CI runner.
//!
//! Names, paths and file contents reach the output in many places, so the escaping is applied once, just
//! before writing. It never changes the value of a JSON document.

/// The only escape sequences that Groundhog prints: red, green, yellow and reset.
const COLOURS: [&str; 4] = ["\x1b[1;31m", "\x1b[1;32m", "\x1b[1;33m", "\x1b[0m"];

/// GitHub Actions and Azure Pipelines act on these anywhere in a line.
const RUNNER_COMMANDS: [&str; 2] = ["##[", "##vso["];

/// Escapes control characters and CI workflow commands. `keep_colours` lets Groundhog's own [`COLOURS`]
/// through.
pub fn escape(text: &str, keep_colours: bool) -> String {
    if is_plain(text) {
        return text.to_owned();
    }
    let mut escaped = String::with_capacity(text.len());
    let mut is_line_start = true;
    for (index, character) in text.char_indices() {
        let rest = &text[index..];
        // GitHub Actions treats a line that starts with `::`, even after whitespace, as a command.
        if is_line_start && rest.starts_with("::") {
            escaped.push('\\');
        }
        let is_colour = || keep_colours && COLOURS.iter().any(|colour| rest.starts_with(colour));
        if starts_command(rest) && !is_colour() {
            escaped += &format!("\\u{:04x}", u32::from(character));
        } else {
            escaped.push(character);
        }
        is_line_start = character == '\n' || (is_line_start && character.is_whitespace());
    }
    escaped
}

/// Whether `text` has nothing that could need an escape. This is much faster than escaping, and a plan can have
/// hundreds of megabytes.
fn is_plain(text: &str) -> bool {
    let mut previous = 0;
    for &byte in text.as_bytes() {
        match (previous, byte) {
            (b':', b':') | (b'#', b'#') => return false,
            (_, b'\n' | b' '..=b'~') => previous = byte,
            _ => return false,
        }
    }
    true
}

/// Whether the first character of `text` is unsafe to print anywhere in a line.
pub fn starts_command(text: &str) -> bool {
    match text.chars().next() {
        None | Some('\n' | '\t') => false,
        Some('\r') => !text.starts_with("\r\n"),
        Some('#') => RUNNER_COMMANDS.iter().any(|command| text.starts_with(command)),
        // Bidirectional overrides reorder the rest of the line.
        Some('\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}') => true,
        Some(character) => character.is_control(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_are_escaped_and_ordinary_text_is_not() {
        assert_eq!(
            escape("a\n  ::error::b ##[c]\r\x07", false),
            "a\n  \\::error::b \\u0023#[c]\\u000d\\u0007"
        );
        let ordinary = "## шторм\tstd::fs\r\n";
        assert_eq!(escape(ordinary, false), ordinary);
    }

    #[test]
    fn only_our_colours_pass_and_only_if_enabled() {
        // The first sequence is Groundhog's red, and the second would clear the screen.
        assert_eq!(escape("\x1b[1;31m\x1b[2J", true), "\x1b[1;31m\\u001b[2J");
        assert_eq!(escape("\x1b[1;31m", false), "\\u001b[1;31m");
    }

    #[test]
    fn json_keeps_its_value() {
        let value = serde_json::json!({ "::a": ["\n::b", "\\##[c] \u{9b}\u{7f}\u{202e}"] });
        let escaped = escape(&format!("{value:#}"), false);
        assert!(escaped.is_ascii() && !escaped.contains("##["), "{escaped}");
        assert_eq!(serde_json::from_str::<serde_json::Value>(&escaped).unwrap(), value);
    }
}
