//! Seeded property tests for parsers: mutates valid samples, and checks a property on each result.
//!
//! The same tests serve as a fuzzer, without coverage guidance. `docs/development/testing.md` describes the
//! settings.

mod file_formats;
mod mutate;

use rand::SeedableRng;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;
use rustix::time::{ClockId, clock_gettime};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Instant;

const DEFAULT_CASES: u64 = 300;

fn env_number(name: &str) -> Option<u64> {
    let value = std::env::var(name).ok()?;
    Some(value.parse().unwrap_or_else(|error| panic!("{name}={value}: {error}")))
}

/// Runs `target` on mutations of `samples`.
///
/// `target` must panic if a property is violated, and return whether the parser accepted the input. The
/// parser must accept the samples themselves. A failure prints the settings that repeat it.
pub fn check(samples: &[impl AsRef<[u8]>], target: impl Fn(&[u8]) -> bool) {
    let samples: Vec<&[u8]> = samples.iter().map(AsRef::as_ref).collect();
    for sample in &samples {
        assert!(target(sample), "the parser rejects the sample {}", sample.escape_ascii());
    }
    let first_seed = env_number("GROUNDHOG_FUZZ_SEED").unwrap_or(0);
    let seconds = env_number("GROUNDHOG_FUZZ_SECONDS");
    let default_cases = if seconds.is_some() { u64::MAX } else { DEFAULT_CASES };
    let cases = env_number("GROUNDHOG_FUZZ_CASES").unwrap_or(default_cases);
    let start = Instant::now();
    let mut executed = 0;
    let mut accepted = 0;
    while executed < cases && seconds.is_none_or(|limit| start.elapsed().as_secs() < limit) {
        let seed = first_seed.wrapping_add(executed);
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let sample = samples.choose(&mut rng).expect("there is a sample");
        let input = mutate::mutate(sample, &samples, &mut rng);
        let Ok(is_accepted) = catch_unwind(AssertUnwindSafe(|| target(&input))) else {
            panic!("GROUNDHOG_FUZZ_SEED={seed} GROUNDHOG_FUZZ_CASES=1 fails on {}", input.escape_ascii());
        };
        executed += 1;
        accepted += u64::from(is_accepted);
    }
    let cpu = clock_gettime(ClockId::ThreadCPUTime);
    let cpu_seconds = cpu.tv_sec as f64 + cpu.tv_nsec as f64 / 1e9;
    println!("{executed} cases, {accepted} accepted, {cpu_seconds:.1} CPU seconds");
}

/// [`check`] for a parser that takes text.
pub fn check_text(samples: &[impl AsRef<[u8]>], target: impl Fn(&str) -> bool) {
    check(samples, |bytes| target(&String::from_utf8_lossy(bytes)));
}
