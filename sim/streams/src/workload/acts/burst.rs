//! The action that sends honest traffic: a burst of messages from one node to another.

use super::{ActionContext, DataLimit, FRAME_LIMIT};
use groundhog_core::plan::script::ClassName;
use groundhog_core::plan::traffic::schedule::Schedule;
use groundhog_core::plan::{PlanError, is_default};
use groundhog_core::units::NodeId;
use groundhog_core::words::{apart, counted, nth, time};
use groundhog_engine::streams::key::Class;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The most data in a message that is sent in chunks. It leaves room within the maximum message size for the
/// signatures and delegations.
const CHUNKED_LIMIT: DataLimit = DataLimit { container: "a message sent in chunks", max_bytes: 59_000_000 };
/// Unlike a flood, a burst can be sent in chunks, so its error names the key.
const WHOLE_LIMIT: DataLimit = DataLimit { container: "without `peers.chunk_bytes`, a frame", ..FRAME_LIMIT };

/// A series of messages from the action's node to one destination, in one class.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Burst {
    /// The destination.
    pub to: NodeId,
    /// A fixed relay, if any.
    pub via: Option<NodeId>,
    /// How its messages are routed. On a ring, the default in a script is `ring`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub route: Route,
    /// The class.
    #[schemars(with = "ClassName", extend("default" = "application"))]
    pub class: Class,
    /// The number of messages.
    #[schemars(range(min = 1), extend("default" = 1))]
    pub count: u32,
    /// The interval between intended sends, in microseconds.
    #[schemars(extend("default" = 1_000, "interval_of" = "count"))]
    pub every_us: u64,
    /// Bytes of data in each message.
    #[schemars(extend("default" = 128))]
    pub bytes: u32,
    /// The number of times that each message is sent. Every copy has the same signed bytes, and is sent
    /// regardless of what happened to earlier ones.
    #[schemars(range(min = 1), extend("default" = 1))]
    pub copies: u32,
    /// The interval between copies, in microseconds.
    #[schemars(extend("default" = 300_000, "interval_of" = "copies"))]
    pub copy_every_us: u64,
    /// The caller cancels the reservation of every Nth message; 0 cancels none.
    #[schemars(extend("default" = 0))]
    pub cancel_reserve_every: u32,
    /// The destination cancels the admission of every Nth message; 0 cancels none.
    #[schemars(extend("default" = 0))]
    pub cancel_admit_every: u32,
    /// The delay before a reservation or admission is cancelled, in microseconds.
    #[schemars(extend("default" = 0))]
    pub cancel_after_us: u64,
    /// The number of consecutive messages that carry the same namespace payload. Each of them is a separately
    /// signed envelope for that payload. 0 if the burst does not use the namespace.
    #[serde(default, skip_serializing_if = "is_default")]
    pub envelopes: u32,
    /// When its messages are due, if they are steady traffic.
    #[serde(rename = "options", default, skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub schedule: Option<Schedule>,
}

/// How a burst's messages are routed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Route {
    /// Over the link to the destination, or over its one relay.
    #[default]
    Links,
    /// Over the Chord ring: directly if there is a connection, and otherwise hop by hop, using each member's
    /// own view of the ring.
    Ring,
    /// Over the ring, as lookups. Only routing finds their final node, so the origin signs them with their
    /// first hop as the destination.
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
            schedule: None,
        }
    }

    /// Validates the size of its messages, its use of the namespace, and its route.
    pub(super) fn check(&self, context: &ActionContext<'_>) -> Result<(), PlanError> {
        context.ensure(self.copies > 0, "`copies` must be at least 1")?;
        let limit = if context.plan.config.links.chunks.is_some() { CHUNKED_LIMIT } else { WHOLE_LIMIT };
        context.check_messages(self.count, self.bytes, limit)?;
        let uses_namespace = self.envelopes > 0;
        if uses_namespace {
            let prefix = "it sends payloads of a namespace";
            let is_declared = context.plan.config.links.namespace.is_some();
            context.ensure(is_declared, format_args!("{prefix}, but config.links declares none"))?;
            let problem =
                format_args!("{prefix} in class {}, but they must be of class application", self.class);
            context.ensure(self.class == Class::Application, problem)?;
            let problem = format_args!("{prefix}, so `cancel_admit_every` must be 0");
            context.ensure(self.cancel_admit_every == 0, problem)?;
        }
        let node = context.action.node;
        context.ensure(node != self.to, format_args!("{node} sends to itself"))?;
        if self.route == Route::Links {
            return context.check_path(self.via, self.to);
        }
        // All other routes need a ring.
        context.check_has_ring()?;
        // Only these two classes can take the route `Search`.
        let may_be_lookup = matches!(self.class, Class::Control | Class::Storage);
        let problem = "ring lookups must be of class control or storage, not";
        context
            .ensure(may_be_lookup || self.route != Route::Search, format_args!("{problem} {}", self.class))?;
        context.check_no_relay(self.via)?;
        context.check_node_exists(self.to)
    }

    /// Describes the burst in a sentence. `node` is its sender.
    pub(super) fn describe(&self, node: NodeId) -> String {
        let messages = counted(self.count.into(), &format!("{} message", self.class));
        let mut text = format!("{node} sends {messages} to {}", self.to);
        if let Some(via) = self.via {
            text.push_str(&format!(" through {via}"));
        }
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
        let delay = time(self.cancel_after_us);
        for (every_nth, call) in
            [(self.cancel_reserve_every, "reservation"), (self.cancel_admit_every, "admission")]
        {
            if every_nth == 0 {
                continue;
            }
            let ordinal = if every_nth == 1 { String::new() } else { format!("{} ", nth(every_nth.into())) };
            text.push_str(&format!("; every {ordinal}caller stops waiting for its {call} after {delay}"));
        }
        text
    }
}
