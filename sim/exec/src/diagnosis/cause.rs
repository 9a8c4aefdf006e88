//! Writes the `cause` lines of a failure report: the crashes behind a violation and what each of them lost.
//!
//! [`history`](super::history) selects the crashes. This module orders them and their losses by how likely
//! they are to be the cause. It puts a short *summary* into [`Diagnosis::crashes`], and every loss into
//! [`Diagnosis::lost`].
//!
//! A [`Loss`] is one kind of change to one file that did not survive. It is *mapped* if the change went
//! through a memory mapping that is never flushed.
//!
//! Many violations are a repeated action, such as accepting a message twice. Of the two requests to the
//! external program that performed it, the earlier one is the *first request*. A lost write of that request
//! is the best evidence.

use super::evidence::Diagnosis;
use crate::files::directory::Directory;
use crate::files::losses::{Loss, RequestWork};
use crate::files::operation::{Operation, is_within};
use groundhog_core::plan::Death;
use groundhog_core::sorted::SharedSort;
use groundhog_core::units::{FaultId, NodeId, SimTime};
use std::cmp::Reverse;
use std::sync::Arc;

const MAX_CRASHES: usize = 2;
const MAX_LOSSES: usize = 4;
const MAX_OPERATIONS: usize = 3;

/// The end of one boot.
pub struct Crash {
    description: String,
    /// `None` if the program ended by itself.
    fault: Option<FaultId>,
    /// The file operations that the program had begun since it last answered a request.
    interrupted: Vec<Operation>,
    pub losses: Arc<[Loss]>,
    /// What the next boot found.
    pub files: Option<Arc<Directory>>,
}

/// The request that first performed an action that the node later repeated.
#[derive(Clone, Default)]
pub struct FirstRequest {
    /// The action in the past tense, such as "accepted the message".
    pub action: &'static str,
    /// The file operations of the request.
    pub work: Arc<RequestWork>,
    /// Whether these are the operations of a shared server.
    pub is_at_server: bool,
    /// The number of the first operation of the next request that was answered.
    pub next_start: Option<u64>,
    /// The number of the node's crashes before it, which is also the index of the next one.
    pub crashes_before: usize,
    /// Its call that failed with a disk error, if any did.
    pub disk_error: Option<String>,
}

/// How a loss is related to a [`FirstRequest`], closest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Relation {
    /// It is unavoidable, and hit a file that the request changed or a directory above one.
    UnavoidableDamage,
    /// It undid an operation of that request.
    OwnOperation,
    /// It hit a file that the request changed, or a directory above one.
    SameFile,
    Other,
}

/// The sort key of a loss. The most relevant loss has the lowest key.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct LossRank {
    /// A mapped file that is never flushed usually holds a cache, so its losses come last.
    is_mapped: bool,
    relation: Relation,
}

/// The sort key of a crash, compared field by field. The likeliest cause has the lowest key, so `Reverse`
/// puts `true` first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct CrashRank {
    closest_loss: Relation,
    /// Set if the crash interrupted a change to a file, and so may have left the files half updated. This
    /// counts only for a repeated action, and only if none of the crash's losses is related to that action.
    is_suspicious: Reverse<bool>,
    has_losses: Reverse<bool>,
}

impl Loss {
    fn relation(&self, first_request: Option<&FirstRequest>) -> Relation {
        let Some(FirstRequest { work, .. }) = first_request else { return Relation::Other };
        // The loss hit a changed path itself, or a directory above it.
        let is_same_file = work.changed.iter().any(|path| is_within(path, &self.path));
        if is_same_file && self.is_unavoidable {
            Relation::UnavoidableDamage
        } else if self.operations.iter().any(|undone| work.operations.contains(undone)) {
            Relation::OwnOperation
        } else if is_same_file {
            Relation::SameFile
        } else {
            Relation::Other
        }
    }

    fn rank(&self, first_request: Option<&FirstRequest>) -> LossRank {
        LossRank { is_mapped: self.is_mapped, relation: self.relation(first_request) }
    }
}

impl Crash {
    pub fn new(
        node: NodeId,
        at: SimTime,
        death: Death,
        fault: Option<FaultId>,
        interrupted: Vec<Operation>,
    ) -> Self {
        let description = match death {
            Death::Power => format!("{node} lost power (t={at})"),
            Death::Process if fault.is_some() => format!("the process of {node} crashed (t={at})"),
            Death::Process => format!("the process of {node} ended (t={at})"),
        };
        Self { description, fault, interrupted, losses: Arc::default(), files: None }
    }

    pub const fn is_planned(&self) -> bool {
        self.fault.is_some()
    }

    fn rank(&self, first_request: Option<&FirstRequest>) -> CrashRank {
        let unmapped_losses = self.losses.iter().filter(|loss| !loss.is_mapped);
        let closest_loss =
            unmapped_losses.map(|loss| loss.relation(first_request)).min().unwrap_or(Relation::Other);
        let interrupted_change =
            self.interrupted.iter().any(|operation| !operation.changed_paths().is_empty());
        let is_suspicious = interrupted_change && closest_loss == Relation::Other && first_request.is_some();
        CrashRank {
            closest_loss,
            is_suspicious: Reverse(is_suspicious),
            has_losses: Reverse(!self.losses.is_empty()),
        }
    }

    /// Describes the crash and the last operations that it interrupted.
    fn headline(&self) -> String {
        let latest = &self.interrupted[self.interrupted.len().saturating_sub(MAX_OPERATIONS)..];
        if latest.is_empty() || self.fault.is_none() {
            return self.description.clone();
        }
        let latest: Vec<String> = latest.iter().map(|operation| format!("`{operation}`")).collect();
        format!("{} during {}", self.description, latest.join(", "))
    }

    /// Describes the losses that satisfy `is_wanted`, the most relevant first.
    fn ordered_losses(
        &self,
        first_request: Option<&FirstRequest>,
        is_wanted: impl Fn(&Loss) -> bool,
    ) -> Vec<String> {
        let mut losses: Vec<&Loss> = self.losses.iter().filter(|loss| is_wanted(loss)).collect();
        losses.order_by_key(|loss| loss.rank(first_request));
        let describe = |loss: &Loss| match first_request {
            Some(FirstRequest { action, work, .. })
                if !loss.is_mapped
                    && !work.is_shared
                    && loss.relation(first_request) == Relation::OwnOperation =>
            {
                format!("{} (in the request that first {action})", loss.description)
            }
            _ => loss.description.clone(),
        };
        losses.into_iter().map(describe).collect()
    }
}

/// A sentence saying that the first request wrote nothing, or lost none of its writes. Returns `None` if a
/// loss is related to the request.
fn describe_unrelated_request(crashes: &[Crash], first_request: &FirstRequest) -> Option<String> {
    let FirstRequest { action, work, is_at_server, .. } = first_request;
    if work.changed.is_empty() && *is_at_server {
        return Some(format!(
            "the server replied before it wrote anything for the request that first {action}"
        ));
    }
    if work.changed.is_empty() {
        return Some(format!("the request that first {action} wrote nothing before its answer"));
    }
    let mut losses = crashes.iter().flat_map(|crash| &*crash.losses);
    let is_intact = losses.all(|loss| loss.relation(Some(first_request)) == Relation::Other);
    is_intact.then(|| format!("no write of the request that first {action} was lost"))
}

/// Whether the first request wrote something, and no crash undid or damaged it.
pub fn has_request_survived(crashes: &[Crash], first_request: &FirstRequest) -> bool {
    let mut losses = crashes.iter().flat_map(|crash| &*crash.losses);
    let harms_request = |loss: &Loss| {
        matches!(loss.relation(Some(first_request)), Relation::UnavoidableDamage | Relation::OwnOperation)
    };
    !first_request.work.changed.is_empty() && !losses.any(harms_request)
}

/// Whether a crash lost a write of the first request, or an earlier one to the same files. A request that wrote nothing
/// may have left its write for later, so any crash can have lost that.
pub fn has_lost_write_of(crashes: &[Crash], first_request: &FirstRequest) -> bool {
    let work = &first_request.work;
    let concerns_request = |loss: &Loss| {
        let is_later = loss.operations.iter().min().is_some_and(|first| *first >= work.operations.end);
        loss.relation(Some(first_request)) != Relation::Other && !is_later
    };
    work.changed.is_empty() || crashes.iter().flat_map(|crash| &*crash.losses).any(concerns_request)
}

/// Describes the crashes since the node was last known to be correct. `first_request` is `None` if the
/// violation is not a repeated action, or if tracing is off.
pub fn describe_crashes(crashes: &[Crash], first_request: Option<&FirstRequest>) -> Diagnosis {
    let suspects = ranked_suspects(crashes, first_request);
    let opening_line =
        first_request.and_then(|first_request| describe_unrelated_request(crashes, first_request));
    let mut summary = Vec::from_iter(opening_line);
    let mut lost = summary.clone();
    for crash in suspects.iter().take(MAX_CRASHES) {
        let is_evidence =
            |loss: &Loss| first_request.is_none_or(|request| is_evidence(loss, crashes, request));
        let losses = crash.ordered_losses(first_request, is_evidence);
        summary.push(crash.headline());
        summary.extend(losses.iter().take(MAX_LOSSES).cloned());
        summary.extend(omission_line(losses.len(), MAX_LOSSES, "loss", "losses"));
    }
    let others =
        crashes.iter().filter(|crash| !suspects.iter().any(|suspect| std::ptr::eq(*suspect, *crash)));
    for crash in suspects.iter().copied().chain(others) {
        for loss in crash.ordered_losses(first_request, |_| true) {
            if !lost.contains(&loss) {
                lost.push(loss);
            }
        }
    }
    summary.extend(omission_line(suspects.len(), MAX_CRASHES, "crash", "crashes"));
    let files = suspects.first().and_then(|crash| crash.files.clone());
    let blamed_crashes = suspects.iter().take(MAX_CRASHES).filter_map(|crash| crash.fault).collect();
    let has_evidence = first_request.is_some_and(|request| !has_request_survived(crashes, request));
    Diagnosis { lost, crashes: summary, files, blamed_crashes, has_evidence, ..Diagnosis::default() }
}

/// Whether a loss in one of `crashes` can explain why the action of the first request was forgotten. Only
/// such losses appear in the summary.
fn is_evidence(loss: &Loss, crashes: &[Crash], first_request: &FirstRequest) -> bool {
    let is_related = |loss: &Loss| !loss.is_mapped && loss.relation(Some(first_request)) != Relation::Other;
    if crashes.iter().flat_map(|crash| &*crash.losses).any(is_related) {
        return is_related(loss);
    }
    let work = &first_request.work;
    if !work.changed.is_empty() {
        // Its writes are intact, but they may be useless without some other file, such as an index.
        return true;
    }
    // The action can have been stored only after the answer, and only in the same boot.
    let has_undone = |loss: &Loss, end: u64| {
        loss.operations.iter().any(|number| (work.operations.end..=end).contains(number))
    };
    // If none of its own late work was lost, the owner of a later loss is unknown, so all of them are listed.
    let own_end = first_request.next_start.map(|start| start.saturating_sub(1));
    let end = own_end.filter(|end| crashes[0].losses.iter().any(|loss| has_undone(loss, *end)));
    let is_in_same_boot = crashes[0].losses.iter().any(|other| std::ptr::eq(other, loss));
    loss.is_unavoidable || (is_in_same_boot && has_undone(loss, end.unwrap_or(u64::MAX)))
}

/// The crashes that are worth reporting, the likeliest cause first.
fn ranked_suspects<'a>(crashes: &'a [Crash], first_request: Option<&FirstRequest>) -> Vec<&'a Crash> {
    let mut suspects: Vec<&Crash> = crashes.iter().collect();
    // A program that cannot start exits repeatedly. Omit such exits unless they may explain something.
    suspects.retain(|crash| crash.fault.is_some() || first_request.is_some() || !crash.losses.is_empty());
    // If a crash lost the record of a repeated action, the crashes that lost nothing of it are innocent.
    let has_related_loss = |crash: &&Crash| crash.rank(first_request).closest_loss != Relation::Other;
    if suspects.iter().any(has_related_loss) {
        suspects.retain(has_related_loss);
    }
    suspects.order_by_key(|crash| crash.rank(first_request));
    suspects
}

/// A line such as "and 2 more losses", if `total` exceeds `shown`.
fn omission_line(total: usize, shown: usize, singular: &str, plural: &str) -> Option<String> {
    match total.saturating_sub(shown) {
        0 => None,
        1 => Some(format!("and 1 more {singular}")),
        omitted => Some(format!("and {omitted} more {plural}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A power failure that undid these operations, each given by its number and its file.
    fn power_failure(undone: &[(u64, &str)]) -> Crash {
        let loss = |&(number, path): &(u64, &str)| Loss {
            description: format!("lost {path}"),
            path: path.to_owned(),
            operations: vec![number],
            is_mapped: false,
            is_unavoidable: false,
        };
        let crash = Crash::new(NodeId(1), SimTime(0), Death::Power, Some(FaultId(0)), Vec::new());
        Crash { losses: undone.iter().map(loss).collect(), ..crash }
    }

    /// A first request that changed these paths, with the operations numbered 10 to 19.
    fn first_request(changed: &[&str]) -> FirstRequest {
        let changed = changed.iter().map(|path| (*path).to_owned()).collect();
        let work = Arc::new(RequestWork { operations: 10..20, changed, is_shared: false });
        FirstRequest { action: "acted", work, ..FirstRequest::default() }
    }

    #[test]
    fn the_losses_of_the_repeated_request_come_first_and_none_is_dropped() {
        // Only operation 12 belongs to the request, and `db` is the directory of its file.
        let noise = power_failure(&[(21, "log")]);
        let culprit = power_failure(&[(1, "a"), (2, "b"), (3, "c"), (4, "d"), (5, "db"), (12, "db/ids")]);
        let diagnosis = describe_crashes(&[noise, culprit], Some(&first_request(&["db/ids"])));
        let own_loss = "lost db/ids (in the request that first acted)";
        assert_eq!(diagnosis.lost, [own_loss, "lost db", "lost a", "lost b", "lost c", "lost d", "lost log"]);
        // The summary has only the related losses, after the headline of their crash.
        let headline = "node 1 lost power (t=0.000000 s)";
        assert_eq!(diagnosis.crashes, [headline, own_loss, "lost db"]);
    }

    #[test]
    fn only_later_writes_of_the_same_boot_can_explain_a_request_that_wrote_nothing() {
        let crashes = [power_failure(&[(1, "pid"), (25, "log")]), power_failure(&[(30, "pid")])];
        let request = FirstRequest { is_at_server: true, ..first_request(&[]) };
        let summary = describe_crashes(&crashes, Some(&request)).crashes;
        assert!(summary[0].starts_with("the server replied before it wrote"), "{summary:?}");
        assert_eq!(summary.iter().filter(|line| line.starts_with("lost")).collect::<Vec<_>>(), ["lost log"]);
    }

    #[test]
    fn a_request_that_lost_nothing_is_not_blamed_for_other_losses() {
        let crashes = [power_failure(&[(1, "log")])];
        let first_line =
            |changed| describe_crashes(&crashes, Some(&first_request(changed))).crashes.remove(0);
        assert_eq!(first_line(&[]), "the request that first acted wrote nothing before its answer");
        // Paths are compared by whole components, so the loss of `log` is unrelated to a change of `logs`.
        assert_eq!(first_line(&["logs"]), "no write of the request that first acted was lost");
    }
}
