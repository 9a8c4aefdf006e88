//! Decides whether a fault excuses a violation. The fault must really have damaged the record that the
//! violation is about. Each function returns the tolerated deviation that the violation then counts as, or
//! `None`.
//!
//! The *evidence* is a fact that the record should hold, such as "sequence 7 was accepted". The caller's
//! `has_evidence` tests for it in one image of the record.

use super::deviations::{
    CHANGED_EXTERNALLY, CLEARED_RECEIVER, CLEARED_SENDER, DAMAGED_RECORD, ROLLED_BACK, STORE_REMOVED,
    TWO_ALLOCATORS, UNAVAILABLE_STREAM, UNREADABLE_RECORD,
};
use super::prelude::*;
use groundhog_core::invariants::Effect;

/// The id of a tolerated deviation, if one applies.
pub(super) type Excuse = Option<&'static str>;

/// Excuses a record that lacks the evidence, if a fault destroyed a version that had it.
pub(super) fn lost_evidence(
    subject: Subject,
    now: &Now<'_>,
    has_evidence: impl Fn(&RecordImage) -> bool,
) -> Excuse {
    let effects = now.view.effects_on(subject.node, FileId::Record(subject.record), subject.since);
    let effect = effects.iter().rfind(|effect| destroyed(effect, subject, &has_evidence))?;
    Some(deviation_for(effect, subject.node, now))
}

/// Excuses a node that acts as if the evidence had never been recorded, if a version that had it was rolled
/// back or cleared. Corruption alone is no excuse: the engine must detect it and refuse the stream, instead
/// of continuing without the evidence.
pub(super) fn rolled_back_or_cleared(
    subject: Subject,
    now: &Now<'_>,
    has_evidence: impl Fn(&RecordImage) -> bool,
) -> Excuse {
    let effects = now.view.effects_on(subject.node, FileId::Record(subject.record), subject.since);
    let loss_index = effects.iter().position(|effect| destroyed(effect, subject, &has_evidence))?;
    // Corruption may have destroyed the evidence before another fault removed or replaced the record. So look
    // for the latest such fault from the loss onwards, but not before boot `since`.
    let mut since_loss = effects[loss_index..].iter().filter(|effect| effect.life >= subject.since);
    Some(match since_loss.rfind(|effect| effect.is_rollback_or_removal())?.cause {
        EffectCause::LyingFlush => ROLLED_BACK,
        // A restored backup has the same deviation as a second runtime: both continue from an old state.
        EffectCause::Backup => TWO_ALLOCATORS,
        _ => clearing_deviation(subject, now),
    })
}

/// Excuses the reuse of a sequence, if a second runtime signs in the stream or a lease that covered the
/// sequence was lost. Also returns the sender's record as the subject, if a node has signed in the stream.
pub(super) fn reused_sequence(sent: &Transaction, since: Life, now: &Now<'_>) -> (Option<Subject>, Excuse) {
    // This is the stream of the current event, which must be about `sent`.
    let stream = now.numbers.stream();
    let record = record_name_of(Table::Sender, &sent.stream);
    let subject = now.signers.first_signer(stream).map(|node| Subject { node, record, since });
    let has_second_runtime = now.signers.has_two_signers(stream);
    if has_second_runtime {
        return (subject, Some(TWO_ALLOCATORS));
    }
    let covers_sequence = |image: &RecordImage| lease_in(image) >= Some(sent.sequence.0);
    (subject, subject.and_then(|subject| rolled_back_or_cleared(subject, now, covers_sequence)))
}

/// Excuses a record without a marker, or a marker without a record. A fault must have created or removed one
/// of the two files in boot `excusable_from` or later.
pub(super) fn marker_or_record_changed(subject: Subject, now: &Now<'_>, excusable_from: Life) -> Excuse {
    let files = [FileId::Record(subject.record), FileId::Marker(subject.record)];
    let effects = files.into_iter().flat_map(|file| now.view.effects_on(subject.node, file, subject.since));
    let is_created_or_removed = |effect: &Effect| {
        let was_absent = effect.lost.record() == RecordImage::Absent;
        let is_absent = effect.left.record() == RecordImage::Absent;
        effect.cause.is_unavoidable() && effect.life >= excusable_from && was_absent != is_absent
    };
    let effect = effects.filter(is_created_or_removed).max_by_key(|effect| effect.number)?;
    Some(deviation_for(&effect, subject.node, now))
}

/// Whether an unavoidable fault has affected a record, its marker or their directory in the current boot, or
/// still affects them. What a power failure would leave of the two files is then not up to the engine.
pub(super) fn are_files_affected(node: NodeId, record: RecordName, now: &Now<'_>) -> bool {
    let files = [FileId::Record(record), FileId::Marker(record), FileId::Store];
    let mut effects = files.into_iter().flat_map(|file| now.view.effects_on(node, file, now.life(node)));
    effects.any(|effect| effect.cause.is_unavoidable())
}

/// Excuses an unavailable stream, if a fault kept the current boot from restoring its record.
pub(super) fn damaged_at_open(subject: Subject, now: &Now<'_>) -> Excuse {
    let damage = now.bad_record(subject.node, subject.record)?.damage.as_ref()?;
    Some(match damage.cause {
        EffectCause::Operator | EffectCause::Backup => UNAVAILABLE_STREAM,
        _ => deviation_for(damage, subject.node, now),
    })
}

/// Whether `effect` was unavoidable, and replaced an image that has the evidence by one that lacks it.
fn destroyed(effect: &Effect, subject: Subject, has_evidence: &impl Fn(&RecordImage) -> bool) -> bool {
    effect.destroyed(|image| {
        // The engine cannot use an invalid record, or a valid one of another stream. Both are tested as
        // `Torn`, which stands for any damage.
        let is_usable = *image == RecordImage::Absent || is_in_place(subject.record, image);
        has_evidence(if is_usable { image } else { &RecordImage::Torn })
    })
}

/// The deviation for a fault that has changed a record without the node's knowledge.
fn deviation_for(effect: &Effect, node: NodeId, now: &Now<'_>) -> &'static str {
    match effect.cause {
        EffectCause::LyingFlush => ROLLED_BACK,
        EffectCause::ReadError => UNREADABLE_RECORD,
        EffectCause::Operator if now.is_store_removed(node, now.view) => STORE_REMOVED,
        EffectCause::Operator | EffectCause::Backup => CHANGED_EXTERNALLY,
        _ => DAMAGED_RECORD,
    }
}

/// The deviation for a record that an operator has cleared.
fn clearing_deviation(subject: Subject, now: &Now<'_>) -> &'static str {
    // The record's table is known only if an event has named its stream.
    let record = now.numbers.of_name(subject.node, subject.record);
    match record.map(|record| now.numbers.identity(record)) {
        Some((Table::Sender, _)) => CLEARED_SENDER,
        Some((Table::Receiver, _)) | None => CLEARED_RECEIVER,
    }
}

#[cfg(test)]
#[path = "excuses_tests.rs"]
mod tests;
