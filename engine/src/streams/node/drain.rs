//! One drain pass.
//!
//! The pass begins with a *group*: it stages its mail without waiting in between, so that the mail shares batches, and
//! it keeps the [gate](super::mail_gate) closed. It dispatches the group's mail once all of it is durable.
//!
//! The group ends early if it could cost mail: if custody needs the application to make room, if the store's budget is
//! tight, or if batches keep failing. The pass then admits and dispatches one mail at a time. So does a pass after
//! several cancelled ones, because the application may never wait as long as a group takes.

use super::mail_gate::ClosedGate;
use super::mail_order::{Backlog, DecodedMail, DueMail, decode_in_order};
use super::{Application, Mail, Node, ReceiveError, Step};
use crate::bugs::Bug;
use crate::commit::CommitError;
use crate::identity::signing::PublicKey;
use crate::streams::inbox::{HeldMail, WitnessError};
use crate::streams::key::Class;
use crate::streams::quota::QuotaError;
use crate::streams::record::{CUSTODY_MAX_ENTRIES, Introducer};
use crate::streams::transaction::DecodeError;
use crate::streams::verify::Verified;
use crate::streams::window::VerdictKind;
use crate::streams::{AdmitError, Admitting, Arrival, Refusal, spent};
use crate::units::{Sequence, WallMs};
use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::Ordering;
use std::time::Duration;

/// How often a group is staged. A full disk may have space for single mails, but never for the group.
const GROUP_ATTEMPTS: u32 = 2;

/// After this many groups were cancelled, passes have no group until one of them dispatches mail and finishes.
const MOST_CANCELLED_GROUPS: u32 = 2;

/// If not all mail fits into custody, the group leaves this many entries free. The application can then take mail
/// before the pass finds custody full.
const CUSTODY_RESERVE: usize = 16;

/// The most time for which one pass gives way in total. Any origin can cause a pause, which delays the mail and the
/// waiting lanes of all other origins.
const PAUSE_BUDGET: Duration = Duration::from_millis(100);

/// What a drain pass does after trying to admit a mail.
enum Disposition {
    /// Dispatches it, and leaves it with its carriers until it is taken.
    Admitted(VerdictKind),
    /// Leaves it with its carriers, until it expires.
    Keep,
    /// Deletes it, because it can never be delivered.
    Discard,
    /// Tries it again at its stream's next turn, because the next batch may succeed.
    Retry,
    /// Leaves it for the next pass, because only this mail is too large.
    SetAside,
    /// Leaves it for the next pass, with the later mail of its stream, which would be refused too.
    PauseStream,
    /// Leaves it for the next pass, with all other new mail, which would be refused too.
    PauseAll,
}

/// A chance for one stream to admit its mail.
enum Turn<Tag> {
    /// This mail joins the stream's backlog first.
    Fetched(Box<DecodedMail<Tag>>),
    /// A mail of this origin has failed in a group.
    Retry(PublicKey),
}

struct Group<'a> {
    gate: ClosedGate<'a>,
    fits_custody: bool,
    attempts_left: u32,
}

pub(super) struct DrainPass<'a, Tag, A, D> {
    node: &'a Node,
    application: &'a A,
    discard: D,
    turns: VecDeque<Turn<Tag>>,
    backlogs: BTreeMap<PublicKey, Backlog<Tag>>,
    are_all_paused: bool,
    group: Option<Group<'a>>,
    /// The admissions that have no result yet.
    staged: Vec<(DueMail<Tag>, Admitting)>,
    /// The node's number of failed batches before the first of those.
    failed_batches: u64,
    /// The admitted mail that is not dispatched yet.
    admitted: VecDeque<(DueMail<Tag>, VerdictKind)>,
    has_dispatched: bool,
    pause_left: Duration,
}

/// After a cancellation, the next pass delivers the mail.
impl<Tag, A, D> Drop for DrainPass<'_, Tag, A, D> {
    fn drop(&mut self) {
        // A group may also have used up the time that its first dispatch needed. A single mail is no faster without one.
        if self.group.is_some() || (!self.has_dispatched && self.admitted.len() > 1) {
            self.node.cancelled_groups.fetch_add(1, Ordering::Relaxed);
        }
        for (mail, _) in &self.admitted {
            self.node.forget_untaken(mail.message.digest());
        }
    }
}

impl<'a, Tag, A: Application<Tag>, D: FnMut(Tag)> DrainPass<'a, Tag, A, D> {
    pub fn new(node: &'a Node, inbox: Vec<Mail<Tag>>, application: &'a A, discard: D) -> Self {
        let mails = decode_in_order(inbox);
        Self {
            node,
            application,
            discard,
            group: node.begin_group(&mails),
            turns: mails.into_iter().map(|mail| Turn::Fetched(Box::new(mail))).collect(),
            backlogs: BTreeMap::new(),
            are_all_paused: false,
            staged: Vec::new(),
            failed_batches: 0,
            admitted: VecDeque::new(),
            has_dispatched: false,
            pause_left: PAUSE_BUDGET,
        }
    }

    pub async fn run(mut self) {
        loop {
            match self.turns.pop_front() {
                Some(Turn::Fetched(mail)) => self.offer(*mail).await,
                Some(Turn::Retry(origin)) => self.take_turn(origin, None).await,
                None if self.staged.is_empty() => break,
                None => _ = self.settle().await,
            }
        }
        self.end_group().await;
        if self.has_dispatched {
            self.node.cancelled_groups.store(0, Ordering::Relaxed);
        }
    }

    /// Verifies a mail, and gives its stream a turn.
    async fn offer(&mut self, mail: DecodedMail<Tag>) {
        let node = self.node;
        let origin = mail.claimed_origin();
        let is_paused = self.are_all_paused || origin.is_some_and(|origin| self.backlog(origin).is_paused);
        if node.is_untaken(&mail.digest) || (is_paused && mail.claim().is_none_or(|claim| node.is_new(claim)))
        {
            return;
        }
        let DecodedMail { held, mut tag, .. } = mail;
        let mut fetched = None;
        match node.verify_mail(held.clone(), node.streams.host.wall_now()).await {
            Ok(message) => fetched = Some(DueMail { message, tag }),
            // The holder's clock is ahead of ours, so a later pass may succeed. Only mail that can be admitted
            // then may hold up its stream, because anyone can claim an origin, or wrap a message that it has seen.
            Err(ReceiveError::Mail(WitnessError::HeldAhead { held: held_at, .. })) => {
                if let Ok(message) = node.verify_mail(held, held_at).await
                    && node.streams.fits_window(&message)
                {
                    let transaction = message.transaction();
                    self.backlog(transaction.seal.delegation.delegator)
                        .set_aside
                        .insert(transaction.sequence);
                }
            }
            Err(error) => {
                self.application.observe(&mut tag, Step::Rejected(&error));
                (self.discard)(tag);
            }
        }
        if let Some(origin) = origin {
            self.take_turn(origin, fetched).await;
        }
    }

    fn backlog(&mut self, origin: PublicKey) -> &mut Backlog<Tag> {
        self.backlogs.entry(origin).or_default()
    }

    /// Adds `fetched` to the origin's backlog, and tries the mail there until the rest must wait.
    async fn take_turn(&mut self, origin: PublicKey, mut fetched: Option<DueMail<Tag>>) {
        loop {
            let upcoming = fetched.as_ref().or_else(|| self.backlogs.get(&origin)?.due.front());
            let Some(DueMail { message, .. }) = upcoming else { return };
            let ends_group = self.group.as_ref().is_some_and(|group| !self.node.can_join(group, message));
            // Mail that has failed must get back into the backlog before a later one is chosen.
            if ends_group || self.failed_batches != self.node.streams.failed_batches() {
                self.settle().await;
            }
            if ends_group {
                self.end_group().await;
            }
            let Some(mail) = self.next_mail(origin, fetched.take()) else { return };
            if self.must_give_way(&mail) {
                self.postpone(mail).await;
                continue;
            }
            // A limit decides which mail comes next, and is certain only once it is durable.
            let meets_limit = self.stage(mail);
            if (meets_limit || self.group.is_none()) && !self.settle().await {
                return;
            }
        }
    }

    /// Mail that cannot move the window need not wait in the backlog. That includes mail in custody, which must be
    /// taken to make room for the rest.
    fn next_mail(&mut self, origin: PublicKey, fetched: Option<DueMail<Tag>>) -> Option<DueMail<Tag>> {
        if let Some(mail) = fetched {
            if !self.node.can_move_window(&mail.message) {
                return Some(mail);
            }
            self.backlog(origin).insert(mail);
        }
        if self.are_all_paused { None } else { self.backlog(origin).next() }
    }

    /// Without a group the gate is open, so a pause would let direct messages overtake the remaining mail.
    fn must_give_way(&self, mail: &DueMail<Tag>) -> bool {
        self.group.is_some()
            && !self.pause_left.is_zero()
            && self.node.mail_gate.endangers_lane((mail.origin(), mail.sequence()))
            && self.node.can_move_window(&mail.message)
    }

    /// Returns `mail` to the backlog, and either settles the staged mail or, if there is none, gives way. Staged mail comes
    /// first, because a direct message could make it stale if its batch failed.
    async fn postpone(&mut self, mail: DueMail<Tag>) {
        let position = (mail.origin(), mail.sequence());
        self.backlog(mail.origin()).due.push_front(mail);
        if self.staged.is_empty() {
            let group = self.group.as_ref().expect("only a group gives way");
            self.pause_left = group.gate.give_way(&self.node.streams.host, position, self.pause_left).await;
        } else {
            self.settle().await;
        }
    }

    /// Starts the admission of a mail, and returns whether it meets a limit.
    fn stage(&mut self, mut mail: DueMail<Tag>) -> bool {
        let Node { streams, signer, .. } = self.node;
        let introducer = Introducer::Inbox;
        // `connected` is false because mail comes from the inbox, and not over an open connection.
        let step = Step::Admitting { message: &mail.message, introducer, connected: false };
        self.application.observe(&mut mail.tag, step);
        if self.staged.is_empty() {
            self.failed_batches = streams.failed_batches();
        }
        // The witness key signs the evidence if the mail is a fork.
        let arrival = Arrival { introducer, link: None, witness: &signer() };
        // If this mail outlived the failure of earlier ones, it could make them stale.
        let admission = streams.admit_in_series(Some(self.failed_batches), &mail.message, arrival);
        let meets_limit = admission.meets_limit;
        if admission.dispatches {
            self.backlog(mail.origin()).note_admitted(&mail);
        }
        self.staged.push((mail, admission));
        meets_limit
    }

    /// Waits for the staged admissions, and dispatches their mail unless the group goes on. Returns `false` if mail
    /// must be tried again.
    async fn settle(&mut self) -> bool {
        let mut failed = Vec::new();
        for (mut mail, admission) in std::mem::take(&mut self.staged) {
            // The name of the stream's record, which is needed only to report the result.
            let record = admission.record();
            let result = admission.await;
            let step = Step::Answered { message: &mail.message, record, result: &result };
            self.application.observe(&mut mail.tag, step);
            let origin = mail.origin();
            match self.node.disposition(&mail.message, result) {
                // `offer` checked for untaken mail by the carrier's digest, which may be wrong, so check again by the
                // verified one.
                Disposition::Admitted(verdict) if self.node.record_untaken(&mail.message) => {
                    self.admitted.push_back((mail, verdict));
                }
                Disposition::Admitted(_) | Disposition::Keep => {}
                Disposition::Discard => (self.discard)(mail.tag),
                Disposition::Retry | Disposition::SetAside | Disposition::PauseStream
                    if self.node.is_injected(Bug::DrainPassesRefusedMail) => {}
                Disposition::Retry => {
                    self.backlog(origin).insert(mail);
                    failed.push(origin);
                }
                Disposition::SetAside => _ = self.backlog(origin).set_aside.insert(mail.sequence()),
                Disposition::PauseStream => self.backlog(origin).is_paused = true,
                Disposition::PauseAll => self.are_all_paused = true,
            }
        }
        if let Some(group) = &mut self.group
            && !failed.is_empty()
        {
            group.attempts_left -= 1;
            for origin in failed.iter().rev() {
                self.turns.push_front(Turn::Retry(*origin));
            }
        }
        if self.group.as_ref().is_none_or(|group| group.attempts_left == 0) {
            self.end_group().await;
        }
        failed.is_empty()
    }

    /// Opens the gate, and dispatches the admitted mail.
    async fn end_group(&mut self) {
        self.group = None;
        while let Some((DueMail { message, tag }, verdict)) = self.admitted.front_mut() {
            self.application.dispatch(tag, message, *verdict).await;
            self.admitted.pop_front();
            self.has_dispatched = true;
        }
    }
}

impl Node {
    fn begin_group<Tag>(&self, mails: &[DecodedMail<Tag>]) -> Option<Group<'_>> {
        if self.is_injected(Bug::DrainWaitsForEachMail) || self.is_injected(Bug::DrainPassesRefusedMail) {
            return None;
        }
        if self.cancelled_groups.load(Ordering::Relaxed) >= MOST_CANCELLED_GROUPS {
            return None;
        }
        let claims = mails.iter().filter_map(DecodedMail::claim);
        let claims = Vec::from_iter(claims.filter(|claim| self.is_new(*claim)));
        let now = self.streams.host.wall_now();
        // Each record has a limit too, which no stream can reach if all mail together does not.
        let limit = self.streams.config.custody_entries.get().min(CUSTODY_MAX_ENTRIES);
        let held = self.streams.read(|tables| tables.custody().unspent_len(now))?;
        Some(Group {
            fits_custody: held + claims.len() <= limit,
            gate: self.mail_gate.close(claims.into_iter()),
            attempts_left: GROUP_ATTEMPTS,
        })
    }

    /// Whether custody lacks this mail. The carrier's digest cannot tell, because an older release computed another.
    fn is_new(&self, (origin, sequence): (PublicKey, Sequence)) -> bool {
        !self
            .streams
            .has_in_custody(|held| held.entry.sequence == sequence && held.stream.origin == origin.did())
    }

    fn can_join(&self, group: &Group<'_>, mail: &Verified) -> bool {
        let now = self.streams.host.wall_now();
        let is_new = !self.streams.has_in_custody(|held| held.entry.digest == *mail.digest());
        // If a crash interrupts the group and the carriers lose its mail, the last entry keeps other mail flowing.
        let reserve = if group.fits_custody { 1 } else { CUSTODY_RESERVE };
        let has_room = self.streams.read(|tables| {
            let room = || tables.custody_room(now).min(tables.custody_room_in_record(mail.stream(), now));
            !tables.is_budget_tight() && (!is_new || room() > reserve)
        });
        has_room == Some(true)
    }

    fn can_move_window(&self, mail: &Verified) -> bool {
        let is_spent = self.streams.host.wall_now() > spent(mail.transaction());
        !is_spent && !self.exceeds_byte_burst(mail) && self.streams.fits_window(mail)
    }

    fn disposition(&self, mail: &Verified, result: Result<VerdictKind, AdmitError>) -> Disposition {
        match result {
            Ok(verdict) => Disposition::Admitted(verdict),
            Err(AdmitError::Replay { .. } | AdmitError::Fork { .. } | AdmitError::Stale { .. }) => {
                Disposition::Discard
            }
            // A stream's own limit on custody does not concern the others.
            Err(AdmitError::Refused(Refusal::RelayCustodyFull { limit, .. }))
                if self.streams.is_custody_limit(limit) =>
            {
                Disposition::PauseAll
            }
            Err(AdmitError::Refused(Refusal::Unscheduled(_) | Refusal::Commit(CommitError::Unscheduled))) => {
                Disposition::PauseAll
            }
            // Waiting would not help these, so they must not hold up their stream.
            Err(AdmitError::Spent { .. } | AdmitError::Forgotten { .. }) => Disposition::Keep,
            Err(_) if self.exceeds_byte_burst(mail) => Disposition::Keep,
            Err(AdmitError::Refused(Refusal::Quota(QuotaError::ByteRateExhausted { .. }))) => {
                Disposition::SetAside
            }
            Err(AdmitError::Refused(Refusal::Commit(_))) => Disposition::Retry,
            Err(_) => Disposition::PauseStream,
        }
    }

    fn exceeds_byte_burst(&self, mail: &Verified) -> bool {
        let data_bytes = mail.transaction().data().len() as u64;
        self.streams.config.quota.is_some_and(|quota| !quota.can_ever_admit(Class::Application, data_bytes))
    }

    /// Verifies held mail as of the time at which its holder accepted it.
    async fn verify_mail(
        &self,
        held: Result<HeldMail, DecodeError>,
        now: WallMs,
    ) -> Result<Verified, ReceiveError> {
        let held = held?;
        let account = self.streams.config.account;
        // The processor time to charge. The argument is the number of signatures to create.
        let decoding_work = held.work(0);
        let mail = self.with_verifier(decoding_work, |verifier| held.witness(account, now, verifier)).await?;
        // The application takes mail by the digest under which it is in custody, which an older release may have stored.
        let sequence = mail.transaction().sequence;
        let older_digest =
            self.streams.read(|tables| mail.older_digest_among(tables.digests_at(mail.stream(), sequence)));
        Ok(match older_digest.flatten() {
            Some(digest) => mail.with_recorded_digest(digest),
            None => mail,
        })
    }
}
