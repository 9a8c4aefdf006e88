//! Checks `guard/durable-first` against every disk state that a power failure could leave.
//!
//! In all those states, a node's lease must cover each sequence that it signs, and its record of a sender
//! must cover each sequence that it accepts from that sender. Otherwise a power failure could make it reuse
//! the sequence or accept it again. The same holds for the files that an open has restored.

use super::records::{GuardRecord, PeerRecordNames, peer_record_names};
use crate::guard::{Config, Observed};
use groundhog_core::accounts::SigningAccount;
use groundhog_core::invariants::{Effect, EffectKind, FileId, FileVersion, RecordImage, View};
use groundhog_core::ledger::paged_map::PagedMap;
use groundhog_core::plan::traffic::ExtraAccounts;
use groundhog_core::program::prelude::*;
use groundhog_engine::RecordName;
use groundhog_engine::host::disk::DiskErrorKind;
use groundhog_engine::units::WallMs;

#[derive(Clone, Copy, Debug)]
struct SignedMessage {
    sender: SigningAccount,
    sequence: u64,
    /// The timestamp in the message, from the sender's wall clock.
    stamped: WallMs,
    /// The true time of the signature.
    signed_at: SimTime,
}

#[derive(Debug, Default)]
pub(super) struct DurableFirst {
    record_names: PeerRecordNames,
    extra_accounts: ExtraAccounts,
    config: Config,
    signed: PagedMap<MessageId, SignedMessage>,
    /// The boots that have found their disk full.
    lacking_space: SortedSet<(NodeId, Life)>,
    /// Those that did so in their open, and have not accepted a message yet.
    unfinished_opens: SortedSet<(NodeId, Life)>,
}

impl DurableFirst {
    /// Counts one case, and returns whether a power failure now could leave a record that does not cover the
    /// sequence. If an unavoidable fault, such as a lying flush, has destroyed a version that covered it, the
    /// case is skipped and the result is false.
    fn is_at_risk(&self, found: &mut Found<'_>, record: GuardRecord, life: Life, sequence: u64) -> bool {
        let record_version = self.config.record_version(record.node, life);
        let covers_sequence =
            |image: &RecordImage| record.covers(image, sequence, record_version) == Some(true);
        // A torn record is safe too: the guard then quarantines the peer, or does not send.
        let is_safe = |image: &RecordImage| *image == RecordImage::Torn || covers_sequence(image);
        if found.view.surviving_images(record.node, record.name).iter().all(is_safe) {
            found.checked();
            return false;
        }
        let excuses = |effect: &Effect| match effect.kind {
            // A lying flush or a restored backup. Had it kept its promise, the version `lost` would survive, so
            // that version must pass the same test as a surviving one.
            EffectKind::NotDurable(_) => is_safe(&effect.lost.record()),
            _ => effect.destroyed(covers_sequence),
        };
        let is_excused = record.effects(found.view, life).iter().any(excuses);
        found.checked_if(!is_excused);
        !is_excused
    }

    /// Checks the files of a store that has just opened. If a full disk has postponed that, batches have changed
    /// some files since, and those are left out.
    fn check_open(&self, node: NodeId, life: Life, found: &mut Found<'_>) {
        let was_postponed = self.lacking_space.contains(&(node, life));
        for (name, has_marker) in found.view.visible_records(node) {
            let is_changed = || {
                !has_marker
                    || found.view.visible_image(node, name) != found.view.loaded_record(node, name).image
            };
            if was_postponed && is_changed() {
                continue;
            }
            let Some(consequence) = possible_change(found.view, node, name, has_marker) else {
                found.checked();
                continue;
            };
            let files = [FileId::Record(name), FileId::Marker(name), FileId::Store];
            let mut effects = files.into_iter().flat_map(|file| found.view.effects_on(node, file, life));
            // A failed read changes no file. If the record was read, such an effect is a bad sector.
            let was_read = matches!(found.view.loaded_record(node, name).image, RecordImage::Whole { .. });
            let is_excused = effects.any(|effect| {
                effect.cause.is_unavoidable() && (was_read || effect.kind != EffectKind::Unreadable)
            });
            if found.checked_if(!is_excused) {
                let peer = self.record_names.iter().find(|(_, other)| **other == name);
                let subject = match peer {
                    Some((&peer, _)) => {
                        GuardRecord::of_peer(node, peer, name).subject(found.view, SimTime(0))
                    }
                    None => ViolationSubject::new(node, format!("the store of {node}")),
                };
                let did =
                    format!("opened its store, but a power failure now could {consequence} record {name}");
                found.violation_about(subject, did);
            }
        }
    }
}

/// Describes how a power failure could change a record or its marker, if it could.
fn possible_change(
    view: &dyn View,
    node: NodeId,
    name: RecordName,
    has_marker: bool,
) -> Option<&'static str> {
    let survivors = view.surviving_images(node, name);
    let loaded = view.loaded_record(node, name).image;
    let is_served = matches!(loaded, RecordImage::Whole { .. });
    if has_marker && survivors.contains(&RecordImage::Absent) {
        Some("keep the marker and lose")
    } else if is_served && survivors.iter().any(|survivor| *survivor != loaded) {
        Some("roll back")
    } else if is_served && view.surviving_versions(node, FileId::Marker(name)).contains(&FileVersion::Absent)
    {
        Some("lose the marker of")
    } else {
        None
    }
}

impl Judge for DurableFirst {
    const ID: &'static str = "guard/durable-first";
    const EVENT_KINDS: EventMask = event_kinds![Seen, Ready, DiskAnswered];
    const READS_OBSERVATIONS: bool = false;
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "A node sends a sequence number only after the lease that contains it is durable. It accepts one only after its record of the sender durably holds that number or a higher one. Once it has opened a store of files, or on a full disk once it accepts a message, a power failure can change no record that it has read, and separate none from its marker.";

    fn begin(&mut self, plan: &Plan) {
        self.record_names = peer_record_names(plan);
        self.extra_accounts = ExtraAccounts::of(plan);
        self.config = plan.config.read_validated();
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        if let Event::DiskAnswered { node, life, error, .. } = *event {
            if error == Some(DiskErrorKind::NoSpace) {
                self.lacking_space.insert((node, life));
            }
            return;
        }
        if let Event::Ready { node, life } = *event
            && !self.config.has_journal(node, life)
        {
            if self.lacking_space.contains(&(node, life)) {
                self.unfinished_opens.insert((node, life));
                return;
            }
            return self.check_open(node, life, found);
        }
        if let Some(Observed::Signed { message, node, life, sequence, stamped }) = event.seen::<Observed>() {
            let sender = self.extra_accounts.signer(message, node);
            let signed = SignedMessage { sender, sequence: sequence.0, stamped, signed_at: found.at };
            self.signed.insert(message, signed);
            let lease = GuardRecord::lease(node);
            // The legacy release has no lease to check.
            if !self.config.is_legacy(node, life) && self.is_at_risk(found, lease, life, sequence.0) {
                let did = format!("signed #{sequence}, which it could use again after a power failure");
                found.violation_about(lease.subject(found.view, SimTime(0)), did);
            }
        }
        let Some(NodeEvent::Acted { message, node, life, .. }) = event.seen::<NodeEvent>() else { return };
        if self.unfinished_opens.remove(&(node, life)) {
            self.check_open(node, life, found);
        }
        let SignedMessage { sender, sequence, stamped, signed_at } =
            *self.signed.get(message).expect("a message is signed before it arrives");
        // A stale message needs no record. If the commit took so long that the message is stale now, the same
        // batch may already have dropped its sequence.
        let stale_after = WallMs(stamped.0 + self.config.limits.max_age_ms);
        if found.view.wall_clock(node, found.at).is_some_and(|now| now > stale_after) {
            return found.skipped();
        }
        let record = GuardRecord::of_peer(node, sender, self.record_names[&sender]);
        if self.is_at_risk(found, record, life, sequence) {
            let did = format!("acted on #{sequence} of {sender} before its record was durable");
            found.violation_about(record.subject(found.view, signed_at), did);
        }
    }
}
