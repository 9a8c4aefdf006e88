//! The one rule for excusing a violation: a fault must really have damaged the record that the violation is about.
//!
//! Each function returns the tolerated deviation that the violation counts as, or `None` if nothing excuses it.

use super::deviations::{
    CHANGED_EXTERNALLY, CLEARED_RECEIVER, CLEARED_SENDER, DAMAGED_RECORD, ROLLED_BACK, STORE_REMOVED,
    TWO_ALLOCATORS, UNAVAILABLE_STREAM, UNREADABLE_RECORD,
};
use super::prelude::*;
use crate::invariants::{Effect, EffectCause, FileId};

pub(super) type Excuse = Option<&'static str>;

/// The disk should show a fact, but a fault has destroyed the version of the record that did. `holds` tests a version.
pub(super) fn lost_evidence(subject: Subject, now: &Now<'_>, holds: impl Fn(&RecordImage) -> bool) -> Excuse {
    let effects = now.view.effects_on(subject.node, FileId::Record(subject.record), subject.since);
    let effect = effects.iter().rfind(|effect| destroyed(effect, subject, &holds))?;
    Some(deviation(effect, subject.node, now))
}

/// The node has forgotten a fact, because it was in a version of the record that was rolled back or cleared. Damage alone is no
/// excuse, since a damaged record must make its stream unavailable.
pub(super) fn forgotten(subject: Subject, now: &Now<'_>, holds: impl Fn(&RecordImage) -> bool) -> Excuse {
    let effects = now.view.effects_on(subject.node, FileId::Record(subject.record), subject.since);
    let loss = effects.iter().position(|effect| destroyed(effect, subject, &holds))?;
    let later = effects[loss..].iter().filter(|effect| effect.life >= subject.since);
    later.rev().find_map(|effect| match effect.cause {
        EffectCause::LyingFlush => Some(ROLLED_BACK),
        EffectCause::Backup => Some(TWO_ALLOCATORS),
        EffectCause::Operator => Some(cleared(subject, now)),
        _ => None,
    })
}

/// A sequence of the event's stream may have been used before, by a second runtime or under a lease that is lost.
pub(super) fn reused_sequence(sent: &Transaction, since: Life, now: &Now<'_>) -> (Option<Subject>, Excuse) {
    let stream = now.numbers.stream();
    let record = record_name_of(Table::Sender, &sent.stream);
    let subject = now.signers.first(stream).map(|node| Subject { node, record, since });
    if now.signers.has_two(stream) {
        return (subject, Some(TWO_ALLOCATORS));
    }
    let covers = |image: &RecordImage| lease_in(image) >= Some(sent.sequence.0);
    (subject, subject.and_then(|subject| forgotten(subject, now, covers)))
}

/// A record and its marker disagree, because a fault has changed one of them at or after `after`.
pub(super) fn marker_or_record_changed(subject: Subject, now: &Now<'_>, after: Life) -> Excuse {
    let files = [FileId::Record(subject.record), FileId::Marker(subject.record)];
    let effects = files.into_iter().flat_map(|file| now.view.effects_on(subject.node, file, subject.since));
    let is_created_or_removed = |effect: &Effect| {
        let is_absent = [&effect.lost, &effect.left].map(|version| version.record() == RecordImage::Absent);
        effect.cause.is_unavoidable() && effect.life >= after && is_absent[0] != is_absent[1]
    };
    let effect = effects.filter(is_created_or_removed).max_by_key(|effect| effect.number)?;
    Some(deviation(&effect, subject.node, now))
}

/// The current boot could not restore the record, and a fault is the reason.
pub(super) fn damaged_at_open(subject: Subject, now: &Now<'_>) -> Excuse {
    let damage = now.bad_record(subject.node, subject.record)?.damage.as_ref()?;
    Some(match damage.cause {
        EffectCause::Operator | EffectCause::Backup => UNAVAILABLE_STREAM,
        _ => deviation(damage, subject.node, now),
    })
}

/// Whether `effect` destroyed a version that satisfies `holds`. A complete record of another stream counts as
/// damaged.
fn destroyed(effect: &Effect, subject: Subject, holds: &impl Fn(&RecordImage) -> bool) -> bool {
    effect.destroyed(|image| {
        let is_usable = *image == RecordImage::Absent || is_in_place(subject.record, image);
        holds(if is_usable { image } else { &RecordImage::Torn })
    })
}

/// The deviation for a fault that has changed a record without the node's knowledge.
fn deviation(effect: &Effect, node: NodeId, now: &Now<'_>) -> &'static str {
    match effect.cause {
        EffectCause::LyingFlush => ROLLED_BACK,
        EffectCause::ReadError => UNREADABLE_RECORD,
        EffectCause::Operator if now.is_store_removed(node, now.view) => STORE_REMOVED,
        EffectCause::Operator | EffectCause::Backup => CHANGED_EXTERNALLY,
        _ => DAMAGED_RECORD,
    }
}

fn cleared(subject: Subject, now: &Now<'_>) -> &'static str {
    let record = now.numbers.of_name(subject.node, subject.record);
    match record.map(|record| now.numbers.identity(record)) {
        Some((Table::Sender, _)) => CLEARED_SENDER,
        Some((Table::Receiver, _)) | None => CLEARED_RECEIVER,
    }
}

#[cfg(test)]
#[path = "excuses_tests.rs"]
mod tests;
