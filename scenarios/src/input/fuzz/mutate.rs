//! Random edits of a parser's input, for the fuzz tests. Each edit replaces one range of bytes.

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

/// Characters and escapes that are special to some parser, separated by spaces.
const TOKENS: &str = "{ } [ ] \" ' \\ , : = . .. - / # % < > \n \r \0 é 𝄞 \u{feff} \\ud800";

/// Applies a few edits to `sample`. Some of them copy bytes from `donors`, which are other inputs. There must
/// be at least one donor.
pub fn mutate(sample: &[u8], donors: &[&[u8]], rng: &mut ChaCha8Rng) -> Vec<u8> {
    let mut input = sample.to_vec();
    for _ in 0..rng.random_range(1..=MAX_EDITS) {
        let donor = *donors.choose(rng).expect("there is a donor");
        let position = rng.random_range(0..=input.len());
        let one_byte = position..input.len().min(position + 1);
        let is_word = |byte: &u8| byte.is_ascii_alphabetic() || b"_-".contains(byte);
        let is_in_line = |byte: &u8| *byte != b'\n';
        // Half of the edits (the values 8 to 15) replace a number. That keeps the syntax valid, so the input
        // reaches the parser's later checks.
        let (range, replacement) = match rng.random_range(0..16) {
            // Overwrite a byte.
            0 => (one_byte, vec![rng.random()]),
            // Write a run of 0xff, which is a huge length or varint in a binary format.
            1 => (one_byte, vec![0xff; rng.random_range(1..=10)]),
            // Delete a span.
            2 => (random_span(&input, rng), Vec::new()),
            // Truncate.
            3 => (position..input.len(), Vec::new()),
            // Insert a token, or a span of the donor.
            4 => (position..position, random_word(TOKENS, rng)),
            5 => (position..position, donor[random_span(donor, rng)].to_vec()),
            // Replace a word, or a line, with one of the donor's.
            6 => (random_run(&input, is_word, rng), donor[random_run(donor, is_word, rng)].to_vec()),
            7 => (random_run(&input, is_in_line, rng), donor[random_run(donor, is_in_line, rng)].to_vec()),
            // Binary input has no decimal numbers, so overwrite a byte instead.
            _ if str::from_utf8(sample).is_err() => (one_byte, vec![rng.random()]),
            _ => (random_run(&input, u8::is_ascii_digit, rng), random_word(VALUES, rng)),
        };
        input.splice(range, replacement);
    }
    input
}

/// One of the space-separated `words`.
fn random_word(words: &str, rng: &mut ChaCha8Rng) -> Vec<u8> {
    let words: Vec<&str> = words.split(' ').collect();
    words.choose(rng).expect("there is a word").as_bytes().to_vec()
}

fn random_span(bytes: &[u8], rng: &mut ChaCha8Rng) -> Range<usize> {
    let start = rng.random_range(0..=bytes.len());
    start..bytes.len().min(start + rng.random_range(1..=MAX_SPAN_BYTES))
}

/// A random maximal run of matching bytes. It may be empty.
fn random_run(bytes: &[u8], matches: fn(&u8) -> bool, rng: &mut ChaCha8Rng) -> Range<usize> {
    let start = rng.random_range(0..=bytes.len());
    // Find the next matching byte, wrapping around at the end, and extend the run in both directions.
    let inside = (start..bytes.len()).chain(0..start).find(|index| matches(&bytes[*index])).unwrap_or(start);
    let before = bytes[..inside].iter().rev().take_while(|byte| matches(byte)).count();
    let after = bytes[inside..].iter().take_while(|byte| matches(byte)).count();
    inside - before..inside + after
}
