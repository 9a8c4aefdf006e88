//! A burst of messages from one node to another.

use super::{ActionContext, FRAME_LIMIT, is_zero};
use crate::plan::PlanError;
use crate::units::NodeId;
use crate::words::{apart, counted, nth, time};
use groundhog_engine::streams::key::Class;
use serde::{Deserialize, Serialize};

/// The name and the data limit of a chunked message. With its proofs, it stays within the maximum message
/// size.
const CHUNKED_LIMIT: (&str, u32) = ("a message sent in chunks", 59_000_000);

/// A series of messages from the action's node to one destination, in one class.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Burst {
    /// The destination.
    pub to: NodeId,
    /// A fixed relay, if any.
    pub via: Option<NodeId>,
    /// How its messages are routed.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub route: Route,
    /// The class.
    pub class: Class,
    /// The number of messages.
    pub count: u32,
    /// The interval between intended sends, in microseconds.
    pub every_us: u64,
    /// Bytes of data in each message.
    pub bytes: u32,
    /// The number of times that each message is sent. Every copy has the same signed bytes, and is sent
    /// regardless of what happened to earlier ones.
    pub copies: u32,
    /// The interval between copies, in microseconds.
    pub copy_every_us: u64,
    /// The caller cancels the reservation of every Nth message; 0 cancels none.
    pub cancel_reserve_every: u32,
    /// The destination cancels the admission of every Nth message; 0 cancels none.
    pub cancel_admit_every: u32,
    /// The delay before a reservation or admission is cancelled, in microseconds.
    pub cancel_after_us: u64,
    /// The number of consecutive messages that carry the same namespace payload; 0 if the burst does not use
    /// the namespace.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub envelopes: u32,
}

/// How a burst's messages are routed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Route {
    /// Over the link to the destination, or over its one relay.
    #[default]
    Links,
    /// Over the ring: directly if there is a connection, and otherwise hop by hop, using each member's own
    /// view.
    Ring,
    /// Over the ring, as lookups whose final node is found by routing. They are signed for their first hop.
    Search,
    /// Out of band, like the handshake that opens a connection. New streams are charged to the receiver's own
    /// share.
    OutOfBand,
}

impl Burst {
    /// Whether its messages may pass through a fixed relay or through members of the ring.
    pub fn is_relayed(&self) -> bool {
        self.via.is_some() || self.route != Route::Links
    }

    /// One small message to a linked node, sent once and never cancelled. Override fields as needed:
    /// `Burst { count: 3, ..Burst::one(to, class) }`.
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

    pub(super) fn check(&self, at: &ActionContext<'_>) -> Result<(), PlanError> {
        at.ensure(self.copies > 0, "`copies` must be at least 1")?;
        let most = at.plan.config.links.chunks.map_or(FRAME_LIMIT, |_| CHUNKED_LIMIT);
        at.check_messages(self.count, self.bytes, most)?;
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
            return at.check_path(self.via, self.to);
        }
        at.on_ring()?;
        let may_search = matches!(self.class, Class::Control | Class::Storage);
        let what = "ring lookups must be of class control or storage, not";
        at.ensure(may_search || self.route != Route::Search, format_args!("{what} {}", self.class))?;
        at.check_no_relay(self.via)?;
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
        if self.bytes > 0 {
            text.push_str(&format!(", {}{each}", counted(self.bytes.into(), "byte")));
        }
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
