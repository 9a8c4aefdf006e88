//! The events that a server records about each submission, for the invariants and the timeline.

use groundhog_core::ledger::event::{MessageSuffix, Observation};
use groundhog_core::units;
use groundhog_core::units::{Life, NodeId};
use groundhog_engine::host::observe::Reported;
use groundhog_engine::identity::NodeLookup;
use groundhog_engine::registry::MessageId;
use std::fmt;

groundhog_engine::events! {
    /// A server's decisions and answers, as observed outside the engine.
    #[expect(missing_docs, reason = "the fields are the subjects that each variant's text names")]
    Observed,
    /// The kind of an [`Observed`] event.
    ObservedKind;

    /// A node is about to handle or refuse a submission. `releases` is true for the registry that releases
    /// rejected ids. `authentic` is true if the author signed the message.
    Checked = 44 "check" {
        node: NodeId,
        life: Life,
        id: MessageId,
        releases: bool,
        expires_at_s: u32,
        now_s: u64,
        author: NodeId,
        certificate: u64,
        authentic: bool,
    };
    /// A node answers a submission, after its handler has ended if one ran.
    Answered = 45 "answer" { message: units::MessageId, node: NodeId, life: Life, releases: bool, answer: &'static str, };
}

impl Observation for Observed {
    fn place(&self) -> (Option<NodeId>, Option<Life>) {
        match *self {
            Self::Checked { node, life, .. } | Self::Answered { node, life, .. } => (Some(node), Some(life)),
        }
    }
}

impl Reported for Observed {
    fn say(&self, out: &mut dyn fmt::Write, _node_of: NodeLookup<'_>) -> fmt::Result {
        match *self {
            Self::Checked { id, expires_at_s, now_s, author, authentic, .. } => {
                let attribution = if authentic { "of" } else { "forged in the name of" };
                let left_s = i128::from(expires_at_s) - i128::from(now_s);
                write!(out, "{id} {attribution} n{}, ", author.0)?;
                match left_s {
                    ..0 => write!(out, "expired {} s ago", -left_s),
                    0 => out.write_str("in its last second"),
                    _ => write!(out, "valid for {left_s} s more"),
                }
            }
            Self::Answered { message, answer, .. } => {
                // The suffix begins with a space.
                write!(out, "{answer} to{}", MessageSuffix(Some(message)))
            }
        }
    }
}
