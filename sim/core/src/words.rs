//! Formats numbers, times and names consistently for all output.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

/// The one stored copy of a name. Ids must be `'static`, so each distinct name is leaked once.
#[doc(hidden)]
pub fn interned(name: &str) -> &'static str {
    static NAMES: Mutex<BTreeSet<&str>> = Mutex::new(BTreeSet::new());
    let mut names = NAMES.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(known) = names.get(name) {
        return known;
    }
    let name = name.to_owned().leak();
    names.insert(name);
    name
}

/// Formats a number with thousands separators: `12,345`.
pub fn count(number: u64) -> String {
    match number {
        0..1_000 => number.to_string(),
        _ => format!("{},{:03}", count(number / 1_000), number % 1_000),
    }
}

/// Formats a number with a noun in the singular or plural: `1 node`, `2 nodes`.
pub fn counted(number: u64, singular: &str) -> String {
    format!("{} {singular}{}", count(number), if number == 1 { "" } else { "s" })
}

/// The name of a kind of fault in a sentence or a table: `clock step` for `clock-step`.
pub fn fault_name(id: &str) -> String {
    // That id is also the action of a script, and says nothing of what goes wrong.
    if id == "mail-taking" { "untaken mail".to_owned() } else { id.replace('-', " ") }
}

/// Formats an ordinal: `1st`, `2nd`, `3rd`, `4th`.
pub fn nth(number: u64) -> String {
    let ending = match (number % 10, number % 100) {
        (_, 11..=13) => "th",
        (1, _) => "st",
        (2, _) => "nd",
        (3, _) => "rd",
        _ => "th",
    };
    format!("{number}{ending}")
}

/// Formats a long time in whole hours or minutes, rounded down, and a short one like [`time`].
pub fn round_time(us: u64) -> String {
    match us / 60_000_000 {
        0..5 => time(us / 1_000 * 1_000),
        minutes @ 5..180 => format!("{minutes} min"),
        minutes => format!("{} h", minutes / 60),
    }
}

/// Formats microseconds of simulated time without rounding: `50 ms`, `1.5 s`, `48.213 ms`, `320 us`.
pub fn time(us: u64) -> String {
    let (unit_us, decimal_places, unit) = match us {
        0..1_000 => return format!("{us} us"),
        // Seconds are used only for whole milliseconds, so that at most three decimals remain.
        1_000_000.. if us.is_multiple_of(1_000) => (1_000_000, 6, "s"),
        _ => (1_000, 3, "ms"),
    };
    let decimals = format!("{:0width$}", us % unit_us, width = decimal_places);
    let text = format!("{}.{decimals}", us / unit_us);
    format!("{} {unit}", text.trim_end_matches('0').trim_end_matches('.'))
}

/// Describes the spacing of a burst, such as `, 5 ms apart`. Empty for fewer than two items.
pub fn apart(count: u32, every_us: u64) -> String {
    match (count, every_us) {
        (0 | 1, _) => String::new(),
        (_, 0) => ", all at once".to_owned(),
        (_, every_us) => format!(", {} apart", time(every_us)),
    }
}

/// Formats a value that has no wording of its own, such as `Some(Usage { open_files: 2 })`, without Rust's
/// syntax: `usage (open files 2)`.
pub fn plain(value: &dyn std::fmt::Debug) -> String {
    let mut text = String::new();
    // For each open parenthesis, whether it is kept.
    let mut parentheses = Vec::new();
    let debug = format!("{value:?}").replace("{ ", "(").replace(" }", ")");
    for piece in debug.split_inclusive(|letter: char| !letter.is_alphanumeric()) {
        if matches!(piece, "Some(" | "Ok(") {
            parentheses.push(false);
            continue;
        }
        let piece = if piece == "Err(" { "error(" } else { piece };
        let mut previous = ' ';
        for letter in piece.chars() {
            if previous.is_lowercase() && letter.is_uppercase() || previous.is_alphanumeric() && letter == '('
            {
                text.push(' ');
            }
            previous = letter;
            match letter {
                '(' | '[' => {
                    parentheses.push(true);
                    text.push('(');
                }
                ')' | ']' if parentheses.pop() == Some(true) => text.push(')'),
                ')' | ']' | ':' | '"' => {}
                '_' => text.push(' '),
                _ => text.push(letter.to_ascii_lowercase()),
            }
        }
    }
    text.replace("()", "(none)")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plain_value_has_no_rust_syntax() {
        let cut = crate::outcome::Cut::Memory { limit_bytes: 5 };
        assert_eq!(plain(&Some(cut)), "memory (limit bytes 5)");
        let results = [Ok(None), Ok(Some("a")), Err(std::io::ErrorKind::NotFound)];
        assert_eq!(plain(&results), "(none, a, error (not found))");
    }

    #[test]
    fn times_are_exact_and_short() {
        for (us, text) in [
            (0, "0 us"),
            (320, "320 us"),
            (50_000, "50 ms"),
            (48_213, "48.213 ms"),
            (1_500_000, "1.5 s"),
            (1_234_567, "1234.567 ms"),
            (90_000_000, "90 s"),
        ] {
            assert_eq!(time(us), text);
        }
    }
}
