//! Names the reasons of refusals in events, metrics and reports.
//!
//! A program may pass the text of an exception as its reason, and reports must not quote its output. Any reason other
//! than a few plain words therefore gets an *alias*, which only the terminal explains.

use crate::process::stderr::printable;
use groundhog_core::secrets::masked;
use sha2::{Digest, Sha256};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};

const MAX_PLAIN_BYTES: usize = 40;

/// Too short to confirm a guess at a secret.
const CHECKSUM_BYTES: usize = 3;

const MAX_EXPLAINED_ALIASES: usize = 8;

static ALIASES: Mutex<BTreeMap<&'static str, String>> = Mutex::new(BTreeMap::new());

/// Parallel runs share these tables, so one may have to wait for another.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Events and metrics need static names, so each distinct one is leaked once.
pub fn intern(name: String) -> &'static str {
    static NAMES: Mutex<BTreeSet<&'static str>> = Mutex::new(BTreeSet::new());
    let mut names = lock(&NAMES);
    let name = names.get(name.as_str()).copied().unwrap_or_else(|| name.leak());
    names.insert(name);
    name
}

/// The name of a reason that a program has given.
pub fn name_of(reason: String) -> &'static str {
    let shown = masked(reason.as_bytes());
    let is_plain = |byte: &u8| byte.is_ascii_alphanumeric() || b" -_.,:".contains(byte);
    if shown.len() <= MAX_PLAIN_BYTES && shown.iter().all(is_plain) {
        return intern(reason);
    }
    let alias = intern(format!("reason-{}", const_hex::encode(&Sha256::digest(&reason)[..CHECKSUM_BYTES])));
    let mut aliases = lock(&ALIASES);
    if aliases.len() < MAX_EXPLAINED_ALIASES {
        aliases.insert(alias, printable(&shown));
    }
    alias
}

/// A sentence for each of the first reasons that have got an alias.
pub fn explain_aliases() -> Vec<String> {
    lock(&ALIASES)
        .iter()
        .map(|(alias, reason)| format!("{alias} stands for the reason `{reason:.200}`"))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    #[expect(clippy::disallowed_methods, reason = "parallel runs have a thread each")]
    fn a_run_waits_for_another_that_is_naming_a_reason() {
        let other_run = lock(&ALIASES);
        let run = std::thread::spawn(|| name_of("not plain!".to_owned()));
        std::thread::sleep(Duration::from_millis(50));
        drop(other_run);
        assert!(run.join().unwrap().starts_with("reason-"));
    }
}
