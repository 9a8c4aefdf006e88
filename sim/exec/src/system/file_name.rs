//! Converts between real paths and the names that the simulated disk and all reports use.
//!
//! A real name can hold any byte. Each byte of a control character, of a backslash or of invalid UTF-8
//! becomes `\xNN`, so a name is always one line of plain text.

use std::ffi::OsString;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::{Path, PathBuf};

/// Whether a character would end a line, command a terminal or reorder the text around it.
pub fn is_unprintable(character: char) -> bool {
    // The ranges are Unicode's line and paragraph separators and its bidirectional controls.
    character.is_control() || matches!(character, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Converts bytes to text, with `\xNN` for invalid UTF-8 and for the characters that `must_escape` selects.
pub fn escape(bytes: &[u8], must_escape: impl Fn(char) -> bool) -> String {
    let escaped = |bytes: &[u8]| bytes.iter().map(|byte| format!("\\x{byte:02x}")).collect::<String>();
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        for character in chunk.valid().chars() {
            if must_escape(character) {
                text += &escaped(character.to_string().as_bytes());
            } else {
                text.push(character);
            }
        }
        text += &escaped(chunk.invalid());
    }
    text
}

/// Converts a real path to its printable name.
pub fn encode(path: &Path) -> String {
    escape(path.as_os_str().as_bytes(), |character| character == '\\' || is_unprintable(character))
}

/// The inverse of [`encode`].
pub fn decode(name: &str) -> PathBuf {
    let mut parts = name.split("\\x");
    let mut bytes = Vec::from(parts.next().unwrap_or_default());
    // Each further part starts with the two hexadecimal digits of an escaped byte.
    for part in parts {
        let (digits, rest) = part.split_at_checked(2).unwrap_or((part, ""));
        bytes.extend(u8::from_str_radix(digits, 16));
        bytes.extend(rest.as_bytes());
    }
    OsString::from_vec(bytes).into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn only_unprintable_characters_and_backslashes_are_escaped() {
        assert_eq!(encode(Path::new("a b/шторм.db")), "a b/шторм.db");
        assert_eq!(encode(Path::new("a\n\x1b[\u{202e}\\x41")), r"a\x0a\x1b[\xe2\x80\xae\x5cx41");
    }

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn any_name_becomes_printable_and_is_restored(bytes: Vec<u8>) {
            let path = OsString::from_vec(bytes);
            let name = encode(path.as_ref());
            prop_assert!(!name.contains(is_unprintable));
            prop_assert_eq!(decode(&name).into_os_string(), path);
        }
    }
}
