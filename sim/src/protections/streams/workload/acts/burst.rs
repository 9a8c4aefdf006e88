//! A burst of messages from one node to another.

use super::{At, IN_A_FRAME, is_zero};
use crate::plan::PlanError;
use crate::units::NodeId;
use crate::words::{apart, counted, nth, time};
use groundhog_engine::streams::key::Class;
use serde::{Deserialize, Serialize};

/// The most data in one message that is cut: with its proofs it stays within what a message may be.
const IN_CHUNKS: (&str, u32) = ("a message sent in chunks", 59_000_000);

/// See the module.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Burst {
    /// The destination.
    pub to: NodeId,
    /// A fixed relay on the way; `None` when the two are linked.
    pub via: Option<NodeId>,
    /// How its messages find their way.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub route: Route,
    /// The class.
    pub class: Class,
    /// Messages.
    pub count: u32,
    /// Time between two intended sends.
    pub every_us: u64,
    /// Bytes of data in each.
    pub bytes: u32,
    /// Sent in all this many times, the same signed bytes each time, whatever became of the earlier copies.
    pub copies: u32,
    /// Time between two copies.
    pub copy_every_us: u64,
    /// Every this-many-th message's caller gives up waiting for its reservation; 0 for never.
    pub cancel_reserve_every: u32,
    /// Every this-many-th message's admission at the destination is abandoned by its caller; 0 for never.
    pub cancel_admit_every: u32,
    /// How long a caller that gives up has waited.
    pub cancel_after_us: u64,
    /// How many messages carry each payload of the plan's namespace, one after another; 0 where these are no messages of it.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub envelopes: u32,
}

/// How a burst's messages find their way.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Route {
    /// Over the link to the destination, or over its one relay.
    #[default]
    Links,
    /// By the ring: straight where a connection stands, else from member to member, each by its own view.
    Ring,
    /// The same, as requests that look for their end on the way: they are signed for their first hop.
    Search,
    /// Out of band, as a handshake comes that opens a connection: what it opens at its receiver is charged to that node
    /// itself.
    OutOfBand,
}

impl Burst {
    /// Whether others send its messages on: the plan's relay, or members of the ring.
    pub fn is_relayed(&self) -> bool {
        self.via.is_some() || self.route != Route::Links
    }

    /// One small message of a class to a linked node, sent once, whose callers wait for it. What is different is said beside
    /// it: `Burst { count: 3, ..Burst::one(to, class) }`.
    pub const fn one(to: NodeId, class: Class) -> Self {
        Self {
            to,
            via: None,
            route: Route::Links,
            class,
            count: 1,
            every_us: 0,
            bytes: 64,
            copies: 1,
            copy_every_us: 0,
            cancel_reserve_every: 0,
            cancel_admit_every: 0,
            cancel_after_us: 0,
            envelopes: 0,
        }
    }

    pub(super) fn check(&self, at: &At<'_>) -> Result<(), PlanError> {
        at.ensure(self.copies > 0, "`copies` must be at least 1")?;
        let most = at.plan.config.links.chunks.map_or(IN_A_FRAME, |_| IN_CHUNKS);
        at.has_messages(self.count, self.bytes, most)?;
        if self.envelopes > 0 {
            let sends = "it sends payloads of a namespace";
            let is_declared = at.plan.config.links.namespace.is_some();
            at.ensure(is_declared, format_args!("{sends}, but config.links declares none"))?;
            let what = format_args!("{sends} in class {}, but they must be of class application", self.class);
            at.ensure(self.class == Class::Application, what)?;
            let what = format_args!("{sends}, so `cancel_admit_every` must be 0");
            at.ensure(self.cancel_admit_every == 0, what)?;
        }
        let node = at.action.node;
        at.ensure(node != self.to, format_args!("{node} sends to itself"))?;
        if self.route == Route::Links {
            return at.linked_by(self.via, self.to);
        }
        at.on_ring()?;
        let may_search = matches!(self.class, Class::Control | Class::Storage);
        let what = "ring lookups must be of class control or storage, not";
        at.ensure(may_search || self.route != Route::Search, format_args!("{what} {}", self.class))?;
        at.by_ring(self.via)?;
        at.exists(self.to)
    }

    pub(super) fn words(&self, node: NodeId) -> String {
        let messages = counted(self.count.into(), &format!("{} message", self.class));
        let mut text = format!("{node} sends {messages} to {}", self.to);
        text.extend(self.via.map(|via| format!(" through {via}")));
        text.push_str(match self.route {
            Route::Links => "",
            Route::Ring => " over the ring",
            Route::Search => " over the ring, as lookups",
            Route::OutOfBand => " out of band",
        });
        let each = if self.count > 1 { " each" } else { "" };
        text.extend((self.bytes > 0).then(|| format!(", {}{each}", counted(self.bytes.into(), "byte"))));
        text.push_str(&apart(self.count, self.every_us));
        if self.copies > 1 {
            let every = match self.copy_every_us {
                0 => "at once".to_owned(),
                every_us => format!("every {}", time(every_us)),
            };
            text.push_str(&format!(", {} copies {every}", self.copies));
        }
        let after = time(self.cancel_after_us);
        let cancelled = [(self.cancel_reserve_every, "reservation"), (self.cancel_admit_every, "admission")];
        for (every, what) in cancelled.into_iter().filter(|(every, _)| *every > 0) {
            let which = if every == 1 { String::new() } else { format!("{} ", nth(every.into())) };
            text.push_str(&format!("; every {which}caller stops waiting for its {what} after {after}"));
        }
        text
    }
}
