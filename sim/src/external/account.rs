//! Orders the crashes behind a violation, and their losses, by how likely they are to be its cause.

use super::diagnosis::Diagnosis;
use super::directory::Directory;
use super::losses::{Loss, RequestWork, is_within};
use super::operation::Operation;
use crate::plan::Death;
use crate::units::{NodeId, SimTime};
use std::sync::Arc;

/// The limits of the short account. [`Diagnosis::lost`] has none.
const MAX_CRASHES: usize = 2;
const MAX_LOSSES: usize = 4;
const MAX_OPERATIONS: usize = 3;

/// The end of one boot.
pub struct Crash {
    description: String,
    /// False if the program ended by itself.
    is_fault: bool,
    /// The operations that had begun since the last answer.
    interrupted: Vec<Operation>,
    pub losses: Arc<[Loss]>,
    /// What the next boot found.
    pub files: Option<Arc<Directory>>,
}

/// The request that first did what the node later repeated.
pub struct FirstTime {
    /// The action, as a predicate.
    pub did: &'static str,
    pub request: Arc<RequestWork>,
}

/// How a loss is related to a [`FirstTime`], closest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Relation {
    /// It is damage to a file of that request which no fsync would have prevented.
    UnavoidableDamage,
    /// It undid an operation of that request.
    OwnOperation,
    /// It hit a file that the request changed, or a directory above one.
    SameFile,
    Other,
}

impl Loss {
    fn relation(&self, first_time: Option<&FirstTime>) -> Relation {
        let Some(FirstTime { request, .. }) = first_time else { return Relation::Other };
        let is_same_file = request.changed.iter().any(|path| is_within(path, &self.path));
        if is_same_file && self.is_unavoidable {
            Relation::UnavoidableDamage
        } else if self.operations.iter().any(|number| request.operations.contains(number)) {
            Relation::OwnOperation
        } else if is_same_file {
            Relation::SameFile
        } else {
            Relation::Other
        }
    }

    /// Lower values come first.
    fn rank(&self, first_time: Option<&FirstTime>) -> (bool, Relation) {
        (self.is_mapped, self.relation(first_time))
    }
}

impl Crash {
    pub fn new(node: NodeId, at: SimTime, death: Death, is_fault: bool, interrupted: Vec<Operation>) -> Self {
        let description = match death {
            Death::Power => format!("{node} lost power (t={at})"),
            Death::Process if is_fault => format!("the process of {node} crashed (t={at})"),
            Death::Process => format!("the process of {node} ended (t={at})"),
        };
        Self { description, is_fault, interrupted, losses: Arc::default(), files: None }
    }

    /// Lower values come first: a crash that lost something relevant, then one that interrupted a change, then one that lost anything.
    fn rank(&self, first_time: Option<&FirstTime>) -> (Relation, bool, bool) {
        let durable = self.losses.iter().filter(|loss| !loss.is_mapped);
        let closest = durable.map(|loss| loss.relation(first_time)).min().unwrap_or(Relation::Other);
        let has_interrupted = self.interrupted.iter().any(|operation| !operation.changed_paths().is_empty());
        let is_suspect = has_interrupted && closest == Relation::Other && first_time.is_some();
        (closest, !is_suspect, self.losses.is_empty())
    }

    fn headline(&self) -> String {
        let latest = &self.interrupted[self.interrupted.len().saturating_sub(MAX_OPERATIONS)..];
        if latest.is_empty() || !self.is_fault {
            return self.description.clone();
        }
        let latest: Vec<String> = latest.iter().map(|operation| format!("`{operation}`")).collect();
        format!("{} during {}", self.description, latest.join(", "))
    }

    fn ordered_losses(&self, first_time: Option<&FirstTime>) -> Vec<String> {
        let mut losses: Vec<&Loss> = self.losses.iter().collect();
        losses.sort_by_key(|loss| loss.rank(first_time));
        let describe = |loss: &Loss| match first_time {
            Some(FirstTime { did, .. }) if loss.rank(first_time) == (false, Relation::OwnOperation) => {
                format!("{} (in the request that first {did})", loss.description)
            }
            _ => loss.description.clone(),
        };
        losses.into_iter().map(describe).collect()
    }
}

/// What to say of the first request if no loss concerns it.
fn acquittal(crashes: &[Crash], first_time: &FirstTime) -> Option<String> {
    let FirstTime { did, request } = first_time;
    if request.changed.is_empty() {
        return Some(format!("the request that first {did} wrote nothing before its answer"));
    }
    let mut losses = crashes.iter().flat_map(|crash| &*crash.losses);
    let is_intact = losses.all(|loss| loss.relation(Some(first_time)) == Relation::Other);
    is_intact.then(|| format!("no write of the request that first {did} was lost"))
}

/// Whether the first request wrote something, and no crash undid or damaged it.
pub fn has_survived(crashes: &[Crash], first_time: &FirstTime) -> bool {
    let mut losses = crashes.iter().flat_map(|crash| &*crash.losses);
    !first_time.request.changed.is_empty()
        && losses.all(|loss| loss.relation(Some(first_time)) > Relation::OwnOperation)
}

/// Describes the crashes since the node was last known to be correct.
pub fn of_crashes(crashes: &[Crash], first_time: Option<&FirstTime>) -> Diagnosis {
    let mut suspects: Vec<&Crash> = crashes.iter().collect();
    // A program that cannot start exits again and again.
    suspects.retain(|crash| crash.is_fault || first_time.is_some() || !crash.losses.is_empty());
    suspects.sort_by_key(|crash| crash.rank(first_time));
    let mut account = Vec::from_iter(first_time.and_then(|first_time| acquittal(crashes, first_time)));
    let mut lost = account.clone();
    for (index, crash) in suspects.iter().enumerate() {
        let losses = crash.ordered_losses(first_time);
        if index < MAX_CRASHES {
            account.push(crash.headline());
            account.extend(losses.iter().take(MAX_LOSSES).cloned());
            account.extend(more(losses.len(), MAX_LOSSES, "loss", "losses"));
        }
        for loss in losses {
            if !lost.contains(&loss) {
                lost.push(loss);
            }
        }
    }
    account.extend(more(suspects.len(), MAX_CRASHES, "crash", "crashes"));
    let files = suspects.first().and_then(|crash| crash.files.clone());
    Diagnosis { lost, crashes: account, files, ..Diagnosis::default() }
}

fn more(total: usize, shown: usize, singular: &str, plural: &str) -> Option<String> {
    match total.saturating_sub(shown) {
        0 => None,
        1 => Some(format!("and 1 more {singular}")),
        omitted => Some(format!("and {omitted} more {plural}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A power failure that undid one operation on each of these files.
    fn power_failure(undone: &[(u64, &str)]) -> Crash {
        let loss = |&(number, path): &(u64, &str)| Loss {
            description: format!("lost {path}"),
            path: path.to_owned(),
            operations: vec![number],
            is_mapped: false,
            is_unavoidable: false,
        };
        let crash = Crash::new(NodeId(1), SimTime(0), Death::Power, true, Vec::new());
        Crash { losses: undone.iter().map(loss).collect(), ..crash }
    }

    /// A request whose operations have the numbers 10 to 19.
    fn request(changed: &[&str]) -> FirstTime {
        let changed = changed.iter().map(|path| (*path).to_owned()).collect();
        FirstTime { did: "acted", request: Arc::new(RequestWork { operations: 10..20, changed }) }
    }

    #[test]
    fn the_losses_of_the_repeated_request_come_first_and_none_is_dropped() {
        let noise = power_failure(&[(21, "log")]);
        let culprit = power_failure(&[(1, "a"), (2, "b"), (3, "c"), (4, "d"), (5, "db"), (12, "db/ids")]);
        let diagnosis = of_crashes(&[noise, culprit], Some(&request(&["db/ids"])));
        let own = "lost db/ids (in the request that first acted)";
        assert_eq!(diagnosis.lost, [own, "lost db", "lost a", "lost b", "lost c", "lost d", "lost log"]);
        assert_eq!(diagnosis.crashes[1..6], [own, "lost db", "lost a", "lost b", "and 2 more losses"]);
    }

    #[test]
    fn a_request_that_lost_nothing_is_not_blamed_for_other_losses() {
        let crashes = [power_failure(&[(1, "log")])];
        let first_line = |changed| of_crashes(&crashes, Some(&request(changed))).crashes.remove(0);
        assert_eq!(first_line(&[]), "the request that first acted wrote nothing before its answer");
        assert_eq!(first_line(&["logs"]), "no write of the request that first acted was lost");
    }
}
