//! The process-wide list that maps ids to protections, and queries over all of them.
//!
//! Commands use the list to resolve the ids in plans and scenarios. It starts with the built-in protections.
//! Each version of the list is leaked, so that [`all`] can return it without holding a lock.

mod resolve;

use crate::invariants::{About, Deviation, Point};
use crate::protection::{Detectors, Protected, Vocabulary};
use groundhog_engine::bugs::Bug;
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

static REGISTERED: OnceLock<Mutex<&'static [Protected]>> = OnceLock::new();

/// The id of the protection that makes random calls of the engines.
pub const RANDOM_CALLS: &str = "calls";

/// Returns the protections that the list starts with. `groundhog_sim` submits one when it is linked, so that
/// `Plan::from_json` knows the built-in protections without a call that sets them up.
pub struct InitialList(pub fn() -> Vec<Protected>);

inventory::collect!(InitialList);

fn default_list() -> Vec<Protected> {
    inventory::iter::<InitialList>().flat_map(|InitialList(protections)| protections()).collect()
}

fn lock_list() -> MutexGuard<'static, &'static [Protected]> {
    let list = REGISTERED.get_or_init(|| Mutex::new(default_list().leak()));
    list.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Starts the list with these protections instead of the built-in ones.
///
/// # Panics
/// If `protections` is empty, or the list has already been used. [`register`] works at any time.
pub fn bring(protections: Vec<Protected>) {
    assert!(!protections.is_empty(), "`bring` needs at least one protection");
    let is_first = REGISTERED.set(Mutex::new(protections.leak())).is_ok();
    assert!(is_first, "call `bring` once, before reading any plan or scenario");
}

/// Appends a protection to the list, or replaces the one with the same id. Plans and scenarios that
/// already exist keep the protection that they were created with.
///
/// ```
/// # use groundhog_sim::plan::{Scenario, generate};
/// # use groundhog_sim::program::{prelude::*, protected};
/// # struct Mine;
/// # impl Program for Mine {
/// #     const ID: &'static str = "mine";
/// #     fn live(&self, _: Peer) -> BoxFuture<'static, ()> { Box::pin(async {}) }
/// # }
/// let stored = generate(&Scenario::new("example", protected(Mine), 2), 0).to_json();
/// assert!(Plan::from_json(&stored).is_err());
///
/// groundhog_sim::protections::register(protected(Mine));
/// assert!(Plan::from_json(&stored).is_ok());
/// ```
pub fn register(protection: Protected) {
    let mut current = lock_list();
    let mut list = current.to_vec();
    // Protections are equal if their ids are.
    match list.iter_mut().find(|known| **known == protection) {
        Some(known) => *known = protection,
        None => list.push(protection),
    }
    // Callers of `all` may still hold the previous list.
    *current = list.leak();
}

/// The registered protections. By default these are the built-in ones, and the random calls of their engines.
pub fn all() -> &'static [Protected] {
    *lock_list()
}

/// Concatenates what `select` returns for each protection's [`Vocabulary`], without duplicates.
fn union<T: PartialEq>(select: impl Fn(&Vocabulary) -> Vec<T>) -> Vec<T> {
    let mut items = Vec::new();
    for item in all().iter().flat_map(|protection| select(protection.vocabulary())) {
        if !items.contains(&item) {
            items.push(item);
        }
    }
    items
}

/// The invariants of all registered protections.
pub fn invariants() -> Vec<About> {
    union(Vocabulary::all_invariants)
}

/// The tolerated deviations of all registered protections.
pub fn deviations() -> Vec<Deviation> {
    union(|vocabulary| vocabulary.deviations.clone())
}

/// The coverage points of all registered protections.
pub fn coverage() -> Vec<Point> {
    union(|vocabulary| vocabulary.coverage.clone())
}

/// The injected bugs of all registered protections.
pub fn bugs() -> Vec<Bug> {
    union(|vocabulary| vocabulary.bugs.clone())
}

/// Finds an injected bug by id.
pub fn bug(id: &str) -> Option<Bug> {
    all().iter().find_map(|protection| protection.vocabulary().bug(id))
}

/// The invariants that detect an injected bug.
///
/// # Panics
/// If no registered protection declares them.
pub fn detected_by(bug: Bug) -> Detectors {
    let detectors = all().iter().find_map(|protection| protection.vocabulary().detectors(bug));
    detectors.expect("a protection with injected bugs must set `Vocabulary::detected_by`")
}
