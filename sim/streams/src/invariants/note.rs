//! The part of `store/directory` that checks the store's note when a batch flushes the directory.
//!
//! A missing line matters only if a failed flush and two crashes follow, and a needless one only slows an open, so
//! other invariants rarely notice either.

use super::prelude::*;

/// The names of the files that the note of one batch must list, and of those that it may list too.
pub(super) struct NoteCheck {
    required: SortedSet<String>,
    /// `None` while the store repairs the effects of an error.
    allowed: Option<SortedSet<String>>,
}

fn marker_name(record: RecordName) -> String {
    format!("{record}.p")
}

impl NoteCheck {
    pub(super) fn new(is_settled: bool, unflushed_markers: &[RecordName]) -> Self {
        let allowed = is_settled.then(|| unflushed_markers.iter().copied().map(marker_name).collect());
        Self { required: SortedSet::new(), allowed }
    }

    pub(super) fn add_change(&mut self, record: RecordName, existed: bool, exists: bool) {
        if exists {
            self.required.insert(record.to_string());
        }
        if exists != existed {
            self.required.insert(marker_name(record));
        }
    }

    /// Adds a change to a record that may or may not have existed.
    pub(super) fn add_unknown_change(&mut self, record: RecordName, exists: bool) {
        self.add_change(record, exists, exists);
        if let Some(allowed) = &mut self.allowed {
            allowed.insert(marker_name(record));
        }
    }

    pub(super) fn run(self, node: NodeId, now: &Now<'_>, findings: &mut Found) {
        let Some((path, content)) = now.view.visible_note(node) else { return findings.skipped() };
        let effects = now.view.effects_on(node, FileId::Path(&path), now.life(node));
        if !findings.checked_if(!effects.iter().any(|effect| effect.cause.is_unavoidable())) {
            return;
        }
        let text = String::from_utf8_lossy(&content);
        // A line has a name, padding and a checksum.
        let listed: SortedSet<String> =
            text.lines().filter_map(|line| line.split(' ').next()).map(str::to_owned).collect();
        if let Some(name) = self.required.iter().find(|name| !listed.contains(*name)) {
            return findings.did_wrong(node, format!("changed {name} without listing it in its note"));
        }
        let Some(mut allowed) = self.allowed else { return };
        allowed.extend(self.required);
        // An unreadable record stays listed.
        allowed.extend(
            now.store(node).into_iter().flat_map(|store| store.bad.keys()).map(RecordName::to_string),
        );
        if let Some(name) = listed.iter().find(|name| !name.is_empty() && !allowed.contains(*name)) {
            findings.did_wrong(node, format!("still lists {name} in its note, although it is durable"));
        }
    }
}
