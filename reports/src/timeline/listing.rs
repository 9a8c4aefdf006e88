//! Formats events and violations as lines of text.

use crate::text::wrapped;
use groundhog_core::outcome::Violation;

/// From this width up, continuation lines are aligned with the description.
const MIN_ALIGNED_WIDTH: usize = 72;

/// The length to which a digest is shortened.
const SHORT_DIGEST_DIGITS: usize = 6;

/// A word with fewer hex digits than this is not taken for a digest.
const MIN_DIGEST_DIGITS: usize = 16;

/// Starts each line of a violation.
const VIOLATION_PREFIX: &str = "!!! ";

/// The indent of an event's continuation lines on a narrow terminal.
const NARROW_INDENT: usize = 4;

/// Shortens the hexadecimal digests in a text.
pub fn shorten_digests(text: &str) -> String {
    text.split_inclusive(|letter: char| !letter.is_ascii_alphanumeric()).map(shorten_if_digest).collect()
}

/// Shortens `word` if it is a digest. The word includes the separator after it, if there is one. A long
/// decimal number is not a digest.
fn shorten_if_digest(word: &str) -> String {
    let hex_length = word.bytes().take_while(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f')).count();
    let (hex_digits, rest) = word.split_at(hex_length);
    let is_whole_word = rest.chars().all(|letter| !letter.is_ascii_alphanumeric());
    let is_decimal = !hex_digits.starts_with('0') && hex_digits.bytes().all(|byte| byte.is_ascii_digit());
    if hex_length >= MIN_DIGEST_DIGITS && is_whole_word && !is_decimal {
        format!("{}{rest}", &hex_digits[..SHORT_DIGEST_DIGITS])
    } else {
        word.to_owned()
    }
}

/// A violation, wrapped and highlighted.
pub fn violation_lines(violation: &Violation, width: usize, colour: bool) -> String {
    let (bold_red, reset) = if colour { ("\x1b[1;31m", "\x1b[0m") } else { ("", "") };
    let description = format!("{}: {}", violation.invariant, shorten_digests(&violation.saw));
    let lines = wrapped(&description, width.saturating_sub(VIOLATION_PREFIX.len()), 0);
    lines.lines().map(|line| format!("{bold_red}{VIOLATION_PREFIX}{line}{reset}\n")).collect()
}

/// An event, wrapped to `width` columns. `head` holds its time, node and kind, padded to columns.
pub fn event_line(head: &str, description: &str, width: usize) -> String {
    let line = format!("{head}{description}");
    if line.chars().count() <= width {
        line.trim_end().to_owned()
    } else if width >= MIN_ALIGNED_WIDTH {
        format!("{head}{}", wrapped(description, width, head.len()))
    } else {
        wrapped(&line, width, NARROW_INDENT)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use groundhog_core::units::{NodeId, SimTime};

    #[test]
    fn a_line_fits_any_width_and_loses_no_word() {
        const HEAD_WIDTH: usize = 35;
        let text =
            "   0.616381 s n5.1    arrive       n4->n5/application#1 honest wall 1767225600616 ms copy 12";
        let (head, description) = text.split_at(HEAD_WIDTH);
        let words = |text: &str| text.split_whitespace().map(str::to_owned).collect::<Vec<_>>();
        for width in 40..=200 {
            let lines = event_line(head, description, width);
            assert!(lines.lines().all(|line| line.chars().count() <= width), "{width}\n{lines}");
            assert_eq!(words(&lines), words(text), "{width}");
        }
        let expected = "   0.616381 s n5.1    arrive       n4->n5/application#1 honest wall\n\
                        \x20                                  1767225600616 ms copy 12";
        assert_eq!(event_line(head, description, 80), expected);
    }

    #[test]
    fn a_violation_is_marked_on_every_line_and_its_digests_are_short() {
        let saw = "node 3 returned the result of transition 0 computed from batch 1 of record \
                   26077901945eea56cb884075f689debe8900d5cd; a power failure then could leave nothing whole";
        let violation = Violation {
            invariant: "commit/release",
            at: SimTime(0),
            node: Some(NodeId(3)),
            saw: saw.to_owned(),
        };
        let expected = "!!! commit/release: node 3 returned the result of transition 0 computed from\n\
                        !!! batch 1 of record 260779; a power failure then could leave nothing whole\n";
        assert_eq!(violation_lines(&violation, 80, false), expected);
        assert_eq!(violation_lines(&violation, 80, true).matches("\x1b[1;31m!!! ").count(), 2);
    }

    #[test]
    fn a_long_head_stays_separate_from_its_description() {
        let head = "604800.000000 s n5.1    custody-stall ";
        assert!(event_line(head, &"full ".repeat(20), 80).starts_with(&format!("{head}full full")));
    }

    #[test]
    fn digests_are_cut_short_and_numbers_are_not() {
        for (saw, short) in [
            ("of record 888392bba05886073c16e6215515fd5fa486aac8; a", "of record 888392; a"),
            ("at 1767225600205 ms", "at 1767225600205 ms"),
            ("#18446744073709551615", "#18446744073709551615"),
            ("(0123456789abcdef)", "(012345)"),
            ("deadbeefdeadbeefx \u{2026}\u{e9}", "deadbeefdeadbeefx \u{2026}\u{e9}"),
            ("", ""),
        ] {
            assert_eq!(shorten_digests(saw), short);
        }
    }
}
