//! Matching of field names and keywords.

const UNIT_SUFFIXES: [&str; 9] = ["ns", "us", "ms", "millis", "s", "sec", "secs", "seconds", "at"];

/// Names of at least this length may contain two typos.
const LONG_NAME: usize = 8;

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
    let stem = match field.rsplit_once('_') {
        Some((stem, suffix)) if UNIT_SUFFIXES.contains(&suffix) => stem,
        _ => field,
    };
    let mut rest = letters(name);
    if letters(stem).all(|letter| rest.next() == Some(letter)) {
        let rest: Vec<u8> = rest.collect();
        if rest.is_empty() || UNIT_SUFFIXES.iter().any(|suffix| suffix.as_bytes() == rest) {
            return true;
        }
    }
    let typos = if field.len() >= LONG_NAME { 2 } else { 1 };
    name.len().abs_diff(field.len()) <= typos
        && strsim::osa_distance(&name.to_ascii_lowercase(), field) <= typos
}
