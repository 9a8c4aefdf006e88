//! The order in which a drain pass tries its mail.
//!
//! Admitting a mail makes those that are a window behind it stale. Leaving a mail for the next pass is a risk too,
//! because its origin's direct messages move the same window. So a pass keeps the order of each stream, but never
//! leaves many mails waiting to save fewer.

use super::Mail;
use crate::identity::signing::PublicKey;
use crate::streams::inbox::HeldMail;
use crate::streams::transaction::DecodeError;
use crate::streams::window::{Digest, WINDOW_SLOTS};
use crate::units::Sequence;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// A mail of one pass, decoded but not verified.
pub(super) struct DecodedMail<Tag> {
    pub digest: Digest,
    pub held: Result<HeldMail, DecodeError>,
    pub tag: Tag,
    /// The number of mails that follow it in its stream.
    followers: usize,
}

impl<Tag> DecodedMail<Tag> {
    /// It identifies the stream, because all valid mail has the same destination and class.
    pub fn claimed_origin(&self) -> Option<PublicKey> {
        Some(self.held.as_ref().ok()?.payload.transaction.seal.delegation.delegator)
    }

    fn claimed_sequence(&self) -> Option<Sequence> {
        Some(self.held.as_ref().ok()?.payload.transaction.sequence)
    }

    fn would_make_stale(&self, earlier: Sequence) -> bool {
        self.claimed_sequence().is_some_and(|sequence| sequence.0.saturating_sub(earlier.0) >= WINDOW_SLOTS)
    }
}

/// Sorts the mail of each stream by its sequence, and keeps the turns that the streams have in `inbox`. Carriers
/// can hold different parts of a stream, and the later part would make the earlier one stale.
pub(super) fn decode_in_order<Tag>(inbox: Vec<Mail<Tag>>) -> Vec<DecodedMail<Tag>> {
    let mut mails = Vec::new();
    for Mail { digest, bytes, tag } in inbox {
        mails.push(DecodedMail { digest, held: HeldMail::decode(bytes), tag, followers: 0 });
    }
    let turns: Vec<_> = mails.iter().map(DecodedMail::claimed_origin).collect();
    mails.sort_by_key(DecodedMail::claimed_sequence);
    let mut by_origin: BTreeMap<_, VecDeque<_>> = BTreeMap::new();
    for mail in mails {
        by_origin.entry(mail.claimed_origin()).or_default().push_back(mail);
    }
    let next_of = |origin| {
        let stream = by_origin.get_mut(origin).expect("each origin has mail");
        let mail = stream.pop_front().expect("each mail has a turn");
        DecodedMail { followers: stream.len(), ..mail }
    };
    turns.iter().map(next_of).collect()
}

/// The mail of one stream whose turn has come, and which the pass has not admitted.
pub(super) struct Backlog<Tag> {
    /// In the order in which to try them.
    pub due: VecDeque<DecodedMail<Tag>>,
    /// The sequences that only a later pass can admit.
    set_aside: BTreeSet<Sequence>,
}

impl<Tag> Default for Backlog<Tag> {
    fn default() -> Self {
        Self { due: VecDeque::new(), set_aside: BTreeSet::new() }
    }
}

impl<Tag> Backlog<Tag> {
    pub fn is_empty(&self) -> bool {
        self.due.is_empty() && self.set_aside.is_empty()
    }

    /// The mail to try now. The rest of the stream waits if it would make mail stale that was set aside, unless it
    /// outnumbers that.
    pub fn next(&mut self) -> Option<DecodedMail<Tag>> {
        let mail = self.due.front()?;
        let endangers_mail = self.set_aside.first().is_some_and(|earliest| mail.would_make_stale(*earliest));
        if endangers_mail && mail.followers < self.set_aside.len() {
            return None;
        }
        self.due.pop_front()
    }

    pub fn set_aside(&mut self, mail: &DecodedMail<Tag>) {
        self.set_aside.extend(mail.claimed_sequence());
    }

    pub fn forget_overtaken_by(&mut self, mail: &DecodedMail<Tag>) {
        self.set_aside.retain(|sequence| !mail.would_make_stale(*sequence));
    }
}
