//! The drain passes of a streams node, and the check of the order in which they admit mail.

use super::reasons::{CLOCK_TOLERANCE_MS, Tracked, WINDOW, is_valid_at};
use super::{Receiver, held_at};
use crate::calls::call::Input;
use crate::calls::caller::{Case, Repeatable, Rule, locked};
use crate::calls::circumstances::ClockMark;
use bytes::Bytes;
use groundhog_engine::streams::node::{Application, Mail, Step};
use groundhog_engine::streams::verify::Verified;
use groundhog_engine::streams::window::{Digest, VerdictKind};
use groundhog_engine::units::Sequence;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

pub type CarriedMail = (Digest, Bytes, Input);

pub(super) struct Inbox {
    receiver: Arc<Receiver>,
    untaken: Mutex<Vec<(Verified, Input)>>,
}

struct Tag {
    message: Tracked,
    /// The violation that it would be to admit this mail.
    wrong_order: Option<String>,
}

impl Inbox {
    pub fn new(receiver: Arc<Receiver>) -> Self {
        Self { receiver, untaken: Mutex::default() }
    }

    pub async fn drain(&self, takes_mail: bool) {
        let Receiver { caller, node, .. } = &*self.receiver;
        let carried = locked(&caller.history).mail.clone();
        let pass = Pass::new(self, &carried);
        let fetch = |(digest, bytes, input): CarriedMail| {
            Mail::new(digest, bytes, Tag { message: Tracked::new(input), wrong_order: None })
        };
        let key = |input: &Input| (input.id, input.step.action);
        let discard = |discarded: &Input| {
            locked(&caller.history).mail.retain(|(.., input)| key(input) != key(discarded))
        };
        node.drain_inbox(carried.into_iter().map(fetch).collect(), &pass, |tag| discard(&tag.message.input))
            .await;
        while takes_mail && let Some((mail, input)) = { locked(&self.untaken).pop() } {
            locked(&caller.history).streams.add_take(&input);
            match node.take_mail(mail.stream(), Sequence(input.sequence), mail.digest()).await {
                Ok(()) => {
                    caller.acted(&input, Repeatable::Never);
                    discard(&input);
                }
                Err(error) => self.receiver.justify_take(&input, &error),
            }
        }
    }
}

struct Pass<'a> {
    inbox: &'a Inbox,
    began: ClockMark,
    /// The fetched mail that the node can admit once its hold time has come.
    valid: Vec<Input>,
    /// Whether some of that was not due when the pass began.
    has_mail_ahead: bool,
}

impl<'a> Pass<'a> {
    fn new(inbox: &'a Inbox, carried: &[CarriedMail]) -> Self {
        let caller = &inbox.receiver.caller;
        let is_valid = |mail: &&Input| {
            let step = &mail.step;
            !step.is_forged()
                && step.with.kind == 0
                && !step.with.for_other_node
                && is_valid_at(mail, held_at(mail))
        };
        let valid = Vec::from_iter(carried.iter().map(|(.., mail)| mail).filter(is_valid).cloned());
        let now = caller.peer.host().wall_now();
        let has_mail_ahead = valid.iter().any(|mail| held_at(mail) > now.plus_ms(CLOCK_TOLERANCE_MS));
        Self { inbox, began: caller.mark_clock(), valid, has_mail_ahead }
    }

    /// Why the pass must not admit `mail`, if that would make mail stale without saving more.
    fn wrong_order(&self, mail: &Input) -> Option<String> {
        let caller = &self.inbox.receiver.caller;
        let latest_due = caller.clock_since(self.began).end().plus_ms(CLOCK_TOLERANCE_MS);
        let history = locked(&caller.history);
        let mut waiting = BTreeSet::new();
        let mut due = BTreeSet::new();
        for other in self.valid.iter().filter(|other| other.account == mail.account) {
            let is_ahead = held_at(other) > latest_due;
            if !is_ahead && other.sequence >= mail.sequence {
                due.insert(other.sequence);
            } else if is_ahead
                && other.sequence < mail.sequence
                && history.streams.certainly_fits_window(other)
            {
                waiting.insert(other.sequence);
            }
        }
        let earliest = *waiting.first()?;
        (earliest + WINDOW <= mail.sequence && due.len() <= waiting.len()).then(|| {
            let counts = format!("{} due and {} waiting", due.len(), waiting.len());
            format!("admitted mail {} and so made mail {earliest} stale, with {counts}", mail.sequence)
        })
    }
}

impl Application<Tag> for Pass<'_> {
    async fn dispatch(&self, tag: &Tag, mail: &Verified, _: VerdictKind) {
        let input = &tag.message.input;
        locked(&self.inbox.untaken).push((mail.clone(), input.clone()));
        self.inbox.receiver.caller.stall(input.step.with.handler_ms).await;
    }

    fn observe(&self, tag: &mut Tag, step: Step<'_>) {
        let receiver = &self.inbox.receiver;
        match step {
            Step::Admitting { .. } if self.has_mail_ahead => {
                tag.wrong_order = self.wrong_order(&tag.message.input)
            }
            Step::Answered { result: Ok(_), .. } => {
                receiver.caller.peer.observe(&Case(Rule::MailOrder, tag.wrong_order.take()))
            }
            _ => {}
        }
        receiver.note(&mut tag.message, step);
    }
}
