//! The order in which a drain pass tries its mail.
//!
//! Admitting a mail makes those that are a window behind it stale. Leaving a mail for the next pass is a risk too,
//! because its origin's direct messages move the same window. So a pass keeps the order of each stream, but never
//! leaves many mails waiting to save fewer. Only verified mail that the window would admit counts on either side.

use super::Mail;
use crate::identity::signing::PublicKey;
use crate::streams::inbox::HeldMail;
use crate::streams::transaction::DecodeError;
use crate::streams::verify::Verified;
use crate::streams::window::{Digest, WINDOW_SLOTS};
use crate::units::Sequence;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// A mail of one pass, decoded but not verified.
pub(super) struct DecodedMail<Tag> {
    pub digest: Digest,
    pub held: Result<HeldMail, DecodeError>,
    pub tag: Tag,
}

impl<Tag> DecodedMail<Tag> {
    /// It identifies the stream, because all valid mail has the same destination and class.
    pub fn claimed_origin(&self) -> Option<PublicKey> {
        Some(self.held.as_ref().ok()?.payload.transaction.seal.delegation.delegator)
    }

    pub fn claimed_sequence(&self) -> Option<Sequence> {
        Some(self.held.as_ref().ok()?.payload.transaction.sequence)
    }

    pub fn claim(&self) -> Option<(PublicKey, Sequence)> {
        self.claimed_origin().zip(self.claimed_sequence())
    }
}

/// A mail that is valid and due.
pub(super) struct DueMail<Tag> {
    pub message: Verified,
    pub tag: Tag,
}

impl<Tag> DueMail<Tag> {
    pub fn sequence(&self) -> Sequence {
        self.message.transaction().sequence
    }

    pub const fn origin(&self) -> PublicKey {
        self.message.transaction().seal.delegation.delegator
    }

    fn would_make_stale(&self, earlier: Sequence) -> bool {
        self.sequence().0.saturating_sub(earlier.0) >= WINDOW_SLOTS
    }
}

/// Sorts the mail of each stream by its sequence, and keeps the turns that the streams have in `inbox`. Carriers
/// can hold different parts of a stream, and the later part would make the earlier one stale.
pub(super) fn decode_in_order<Tag>(inbox: Vec<Mail<Tag>>) -> Vec<DecodedMail<Tag>> {
    let mut mails = Vec::new();
    for Mail { digest, bytes, tag } in inbox {
        mails.push(DecodedMail { digest, held: HeldMail::decode(bytes), tag });
    }
    let turns: Vec<_> = mails.iter().map(DecodedMail::claimed_origin).collect();
    mails.sort_by_key(DecodedMail::claimed_sequence);
    let mut by_origin: BTreeMap<_, VecDeque<_>> = BTreeMap::new();
    for mail in mails {
        by_origin.entry(mail.claimed_origin()).or_default().push_back(mail);
    }
    let next_of =
        |origin| by_origin.get_mut(origin).and_then(VecDeque::pop_front).expect("each mail has a turn");
    turns.iter().map(next_of).collect()
}

/// The mail of one stream whose turn has come, and which the pass has not admitted.
pub(super) struct Backlog<Tag> {
    /// In the order of their sequences.
    pub due: VecDeque<DueMail<Tag>>,
    /// The sequences that only a later pass can admit.
    pub set_aside: BTreeSet<Sequence>,
    /// Whether a limit refuses all new mail of the stream.
    pub is_paused: bool,
}

impl<Tag> Default for Backlog<Tag> {
    fn default() -> Self {
        Self { due: VecDeque::new(), set_aside: BTreeSet::new(), is_paused: false }
    }
}

impl<Tag> Backlog<Tag> {
    pub fn insert(&mut self, mail: DueMail<Tag>) {
        let index = self.due.partition_point(|other| other.sequence() <= mail.sequence());
        self.due.insert(index, mail);
    }

    /// The mail to try now. Due mail that would make mail stale that was set aside waits until it outnumbers that.
    pub fn next(&mut self) -> Option<DueMail<Tag>> {
        let mail = self.due.front()?;
        let endangers_mail = self.set_aside.first().is_some_and(|earliest| mail.would_make_stale(*earliest));
        let must_wait =
            endangers_mail && self.due_sequences() <= self.set_aside.range(..mail.sequence()).count();
        if self.is_paused || must_wait { None } else { self.due.pop_front() }
    }

    /// Anyone can wrap a message that it has seen as mail many times, so copies count once.
    fn due_sequences(&self) -> usize {
        let mut sequences = Vec::from_iter(self.due.iter().map(DueMail::sequence));
        sequences.dedup();
        sequences.len()
    }

    pub fn note_admitted(&mut self, mail: &DueMail<Tag>) {
        self.set_aside.retain(|sequence| *sequence != mail.sequence() && !mail.would_make_stale(*sequence));
    }
}
