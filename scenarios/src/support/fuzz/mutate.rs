//! Random edits of a parser's input.

use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;
use std::ops::Range;

const MAX_EDITS: u32 = 4;

const MAX_SPAN_BYTES: usize = 32;

/// Values at the boundaries of integer types, and values of unexpected types.
const VALUES: &str = "0 1 2 -1 255 256 1000 65535 65536 1000000 2147483647 4294967295 4294967296 9007199254740993 \
    9223372036854775807 -9223372036854775808 18446744073709551615 18446744073709551616 0.5 1e30 1e-30 1e999 0x2a \
    1_000 nan null true [] {} \"\" \"2G\" \"10ms\" \"10%\"";

const TOKENS: &str = "{ } [ ] \" ' \\ , : = . .. - / # % < > \n \r \0 é 𝄞 \u{feff} \\ud800";

/// Applies a few edits to `sample`. Some of them copy material from `donors`.
pub fn mutate(sample: &[u8], donors: &[&[u8]], rng: &mut ChaCha8Rng) -> Vec<u8> {
    let mut input = sample.to_vec();
    for _ in 0..rng.random_range(1..=MAX_EDITS) {
        let donor = *donors.choose(rng).expect("there is a donor");
        let at = rng.random_range(0..=input.len());
        let one_byte = at..input.len().min(at + 1);
        let is_word = |byte: &u8| byte.is_ascii_alphabetic() || b"_-".contains(byte);
        let is_in_line = |byte: &u8| *byte != b'\n';
        // Half of the edits replace a number, which keeps the syntax valid and so reaches the later checks.
        let (range, replacement) = match rng.random_range(0..16) {
            0 => (one_byte, vec![rng.random()]),
            1 => (one_byte, vec![0xff; rng.random_range(1..=10)]),
            2 => (span(&input, rng), Vec::new()),
            3 => (at..input.len(), Vec::new()),
            4 => (at..at, one_of(TOKENS, rng)),
            5 => (at..at, donor[span(donor, rng)].to_vec()),
            6 => (run(&input, is_word, rng), donor[run(donor, is_word, rng)].to_vec()),
            7 => (run(&input, is_in_line, rng), donor[run(donor, is_in_line, rng)].to_vec()),
            _ if str::from_utf8(sample).is_err() => (one_byte, vec![rng.random()]),
            _ => (run(&input, u8::is_ascii_digit, rng), one_of(VALUES, rng)),
        };
        input.splice(range, replacement);
    }
    input
}

fn one_of(words: &str, rng: &mut ChaCha8Rng) -> Vec<u8> {
    let words: Vec<&str> = words.split(' ').collect();
    words.choose(rng).expect("there is a word").as_bytes().to_vec()
}

fn span(bytes: &[u8], rng: &mut ChaCha8Rng) -> Range<usize> {
    let start = rng.random_range(0..=bytes.len());
    start..bytes.len().min(start + rng.random_range(1..=MAX_SPAN_BYTES))
}

/// A random maximal run of matching bytes. It may be empty.
fn run(bytes: &[u8], matches: fn(&u8) -> bool, rng: &mut ChaCha8Rng) -> Range<usize> {
    let from = rng.random_range(0..=bytes.len());
    let inside = (from..bytes.len()).chain(0..from).find(|index| matches(&bytes[*index])).unwrap_or(from);
    let before = bytes[..inside].iter().rev().take_while(|byte| matches(byte)).count();
    let after = bytes[inside..].iter().take_while(|byte| matches(byte)).count();
    inside - before..inside + after
}
