//! The phase of a nightly run that checks that one hostile peer cannot harm the others.

use super::named_checks::{Checked, NamedPhase, Stopped};
use super::phases::Worker;
use groundhog_engine::bugs::Bugs;
use groundhog_reports::{Exit, Failure};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

#[cfg(feature = "builtin")]
pub use crate::builtin::isolation::{PROTECTIONS, harms};

#[cfg(not(feature = "builtin"))]
pub const PROTECTIONS: [&str; 0] = [];

#[cfg(not(feature = "builtin"))]
fn harms(protection: &str, _: Bugs) -> crate::error::Result<Vec<String>> {
    Err(format!("this build does not include {protection}").into())
}

/// The name of the phase in the report, in failures and in the backlog.
pub const ISOLATION: &str = "isolation";

pub const PHASE: NamedPhase = NamedPhase { name: ISOLATION, plural_noun: "protections", check };

const REPEAT_COMMAND: &str = "cargo test --workspace --lib one_peer_harms_no_other";

/// It is too short to need stopping.
fn check(protection: &str, _: &Worker<'_>, _stop: &Arc<AtomicBool>) -> Result<Checked, Stopped> {
    let harms = harms(protection, Bugs::NONE).unwrap_or_else(|error| vec![error.to_string()]);
    let failure = |harm: &String| {
        Failure::new(Exit::Broken, format!("isolation of {protection}"), harm).repeat(REPEAT_COMMAND)
    };
    Ok(Vec::from_iter(harms.first().map(failure)).into())
}
