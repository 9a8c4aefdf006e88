//! Finds the crash behind a violation, what it lost, and the files that it left.

use super::directory::Directory;
use super::event::{ProgramEvent, Step};
use super::settings::is_traced;
use crate::ledger::LedgerOptions;
use crate::ledger::observer::Line;
use crate::program::prelude::*;
use crate::recovery::READY;
use crate::run::{RunOptions, run};
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

/// The evidence for one violation.
#[derive(Clone, Debug, Default)]
pub struct Diagnosis {
    /// Descriptions of the file operations that the crash lost.
    pub lost: Vec<String>,
    /// The last lines of standard error, if the program exited.
    pub stderr: Vec<String>,
    files: Option<Arc<Directory>>,
}

impl Diagnosis {
    /// Creates `folder` with the files that the crash left. Returns false if no traced crash preceded the violation.
    ///
    /// # Errors
    /// If `folder` exists or cannot be written.
    pub fn write_files(&self, folder: &Path) -> std::io::Result<bool> {
        self.files.as_ref().map_or(Ok(false), |files| files.write_to(folder).map(|()| true))
    }
}

/// Something that a node must do at most once.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Unique {
    Acceptance(MessageId),
    Number(NodeId, u64),
}

/// One node's history up to the violation.
#[derive(Default)]
struct History {
    boots: Vec<Diagnosis>,
    /// The number of boots at the last occurrence of each action.
    done: BTreeMap<Unique, usize>,
    /// If the node's latest event repeats an action, the number of boots at the earlier occurrence.
    repeats: Option<usize>,
    /// The number of boots when the node last became ready.
    ready: usize,
    stderr: Vec<String>,
}

impl History {
    fn follow(&mut self, event: &Event<'_>) {
        let boots = self.boots.len();
        self.repeats = None;
        if let Event::Ready { .. } = event {
            self.ready = boots;
            self.stderr.clear();
        } else if let Some(Seen::Acted { message, .. }) = event.seen() {
            self.repeats = self.done.insert(Unique::Acceptance(message), boots);
        }
        match ProgramEvent::of(event).map(|(_, step)| step) {
            Some(Step::Started(files)) if boots > 0 && is_traced() => {
                self.boots.push(Diagnosis { files: Some(files), ..Diagnosis::default() });
            }
            Some(Step::Started(_)) => self.boots.push(Diagnosis::default()),
            Some(Step::Lost(loss)) => self.boots[boots - 1].lost.push(loss),
            Some(Step::Numbered { to, number }) => {
                self.repeats = self.done.insert(Unique::Number(to, number), boots)
            }
            Some(Step::Exited { stderr, .. }) => self.stderr = stderr,
            Some(Step::File(_)) | None => {}
        }
    }

    /// Blames the first loss since the node was last known to be correct. If that time is unknown, blames the latest loss.
    fn diagnosis(self, invariant: &str) -> Diagnosis {
        let since = if invariant == READY.id { Some(self.ready) } else { self.repeats };
        let suspects: Vec<&Diagnosis> = match since {
            Some(since) => self.boots[since..].iter().collect(),
            None => self.boots.iter().rev().collect(),
        };
        let culprit = suspects.iter().find(|boot| !boot.lost.is_empty()).or(suspects.first());
        Diagnosis { stderr: self.stderr, ..culprit.copied().cloned().unwrap_or_default() }
    }
}

/// Runs the plan again and explains its first violation of `invariant`. Returns `None` if the violation does not recur.
pub fn diagnose(plan: &Plan, invariant: &str) -> Option<Diagnosis> {
    let histories = Arc::new(Mutex::new(BTreeMap::<NodeId, History>::new()));
    let shared = Arc::clone(&histories);
    let wanted = invariant.to_owned();
    let mut is_violated = false;
    let sink = Box::new(move |line: &Line<'_>| {
        if !is_violated && let Some(node) = line.node {
            shared.lock().unwrap_or_else(PoisonError::into_inner).entry(node).or_default().follow(line.event);
        }
        is_violated |= line.broken.iter().any(|violation| violation.invariant == wanted);
    });
    let ledger = LedgerOptions { sink: Some(sink), ..LedgerOptions::default() };
    let outcome = run(plan, RunOptions { ledger, ..RunOptions::default() }).ok()?;
    let violation = outcome.violations.iter().find(|violation| violation.invariant == invariant)?;
    let mut histories = histories.lock().unwrap_or_else(PoisonError::into_inner);
    Some(violation.node.and_then(|node| histories.remove(&node)).unwrap_or_default().diagnosis(invariant))
}
