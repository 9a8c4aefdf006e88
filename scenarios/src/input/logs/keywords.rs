//! Matches the field names and keywords in a log, ignoring letter case and word separators, and detects
//! likely misspellings.

/// Endings of a field name that give its unit or mark it as a time, as in `ttl_ms` and `expires_at`.
const UNIT_SUFFIXES: [&str; 9] = ["ns", "us", "ms", "millis", "s", "sec", "secs", "seconds", "at"];

/// Names of at least this length may contain two typos.
const LONG_NAME: usize = 8;

/// The bytes of `word` in lower case, without separators.
fn letters(word: &str) -> impl Iterator<Item = u8> {
    word.bytes().filter(|byte| !matches!(byte, b'-' | b'_' | b' ')).map(|byte| byte.to_ascii_lowercase())
}

/// Whether two words are equal apart from letter case and separators, like `power-loss` and `PowerLoss`.
pub fn is_same(word: &str, keyword: &str) -> bool {
    word == keyword || letters(word).eq(letters(keyword))
}

/// The canonical spelling of `word`, if it is one of `keywords`.
pub fn find(word: &str, keywords: &[&'static str]) -> Option<&'static str> {
    keywords.iter().copied().find(|keyword| is_same(word, keyword))
}

/// Whether `name` is `field` with a typo, or with a different or missing unit suffix.
pub fn is_near_miss(name: &str, field: &str) -> bool {
    if differs_only_in_unit(name, field) {
        return true;
    }
    let max_typos = if field.len() >= LONG_NAME { 2 } else { 1 };
    // A typo is an inserted, deleted or replaced letter, or a swap of two neighbours.
    name.len().abs_diff(field.len()) <= max_typos
        && strsim::osa_distance(&name.to_ascii_lowercase(), field) <= max_typos
}

/// Whether `name` is `field` with any unit suffix or none, like `ttl_s` or `ttl` for `ttl_ms`.
fn differs_only_in_unit(name: &str, field: &str) -> bool {
    let stem = match field.rsplit_once('_') {
        Some((stem, suffix)) if UNIT_SUFFIXES.contains(&suffix) => stem,
        _ => field,
    };
    let mut name_letters = letters(name);
    let starts_with_stem = letters(stem).all(|letter| name_letters.next() == Some(letter));
    if !starts_with_stem {
        return false;
    }
    let ending: Vec<u8> = name_letters.collect();
    ending.is_empty() || UNIT_SUFFIXES.iter().any(|suffix| suffix.as_bytes() == ending)
}
