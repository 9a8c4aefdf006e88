//! Unique names for the output files of scenarios.
//!
//! [`file_stem`] reduces a scenario's name to characters that are safe in a file name, so two scenarios can
//! get the same stem. A hash of the name then tells them apart.

use groundhog_reports::format::{file_stem, hex};
use sha2::{Digest, Sha256};

/// The file stem followed by a hash of the exact name.
pub fn hashed_stem(scenario: &str) -> String {
    format!("{}-{}", file_stem(scenario), hex(&Sha256::digest(scenario)[..4]))
}

/// The file stem, hashed if it is shared with another of these scenarios. Case is ignored, as some file
/// systems do.
pub fn stem_among<'a>(scenario: &str, mut scenarios: impl Iterator<Item = &'a str>) -> String {
    let stem = file_stem(scenario);
    let is_shared = scenarios.any(|other| other != scenario && file_stem(other).eq_ignore_ascii_case(&stem));
    if is_shared { hashed_stem(scenario) } else { stem }
}
