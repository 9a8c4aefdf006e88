//! Shows the `tracing` events of node code, and the names of messages, in a run's timeline.
//!
//! Log lines go only to the ledger's sink, which prints or collects the timeline. They are not counted,
//! hashed or checked, so adding one never changes a fingerprint. Each line is attributed to the current
//! actor.
//!
//! Node code may log a message under a name of its own. Such an alias is shown in the timeline too.

use super::{Shared, World};
use crate::ledger::alias::Alias;
use crate::ledger::event::{Event, Observation};
use crate::ledger::names::Names;
use crate::ledger::narrator::Annotation;
use crate::ledger::observer::Line;
use crate::units::{Life, NodeId};
use groundhog_engine::host::observe::Reported;
use groundhog_engine::host::observe::encode::Encode;
use groundhog_engine::identity::NodeLookup;
use std::any::Any;
use std::{fmt, io};
use tracing::subscriber::NoSubscriber;
use tracing::{Dispatch, Metadata};
use tracing_subscriber::Layer;
use tracing_subscriber::filter::filter_fn;
use tracing_subscriber::layer::SubscriberExt;

const ENGINE_CRATE: &str = "groundhog_engine";

/// Calls `run` with a subscriber that forwards this thread's events to the timeline.
pub(crate) fn capture<T>(shared: Shared, run: impl FnOnce() -> T) -> T {
    shared.with(|world| world.ledger.enable_aliases());
    // While only one subscriber exists, `tracing` permanently disables a call site that a thread without a
    // subscriber reaches first. A second subscriber prevents that.
    let _second_subscriber = Dispatch::new(NoSubscriber::new());
    let writer = move || TimelineWriter { shared: shared.clone() };
    // The engine's lines are steps of a diagram, whose columns have no room for a level and a module path.
    let engine_layer = tracing_subscriber::fmt::layer()
        .without_time()
        .with_ansi(false)
        .with_level(false)
        .with_target(false)
        .with_writer(writer.clone())
        .with_filter(filter_fn(|metadata| crate_of(metadata) == ENGINE_CRATE));
    let other_crates_layer = tracing_subscriber::fmt::layer()
        .without_time()
        .with_ansi(false)
        .with_writer(writer)
        .with_filter(filter_fn(|metadata| crate_of(metadata) != ENGINE_CRATE));
    let exclude_executor = filter_fn(|metadata| crate_of(metadata) != "madsim");
    tracing::subscriber::with_default(
        tracing_subscriber::registry().with(engine_layer).with(other_crates_layer).with(exclude_executor),
        run,
    )
}

fn crate_of<'a>(metadata: &Metadata<'a>) -> &'a str {
    metadata.target().split("::").next().unwrap_or_default()
}

impl World {
    /// Declares an additional name under which a message appears in the timeline.
    ///
    /// `make_alias` is called only if logs are captured. It receives a function that maps an account's
    /// identifier (DID) to the number of its node.
    pub fn alias(&mut self, make_alias: impl FnOnce(NodeLookup<'_>) -> Alias) {
        if !self.end.has_come {
            let alias_from_names =
                |names: &Names| make_alias(&|did| (names.account_of)(did).map(|node| node.0));
            self.ledger.show_alias(self.timeline.now(), &self.tasks.actor, alias_from_names);
        }
    }

    /// Whether logs are captured.
    pub const fn shows_logs(&self) -> bool {
        self.ledger.shows_logs()
    }

    /// Adds a log line for `node` to the timeline.
    pub fn log(&mut self, node: NodeId, text: String) {
        let event = Event::Seen { event: &Log { node, life: self.life(node), text } };
        self.ledger.emit_log_line(self.timeline.now(), &event, &self.tasks.actor);
    }

    /// Names the message in the next frame, which an attacker replays. `name` is called only if there is a
    /// timeline.
    pub fn name_replayed(&mut self, name: impl FnOnce() -> String) {
        self.ledger.annotate(|| Annotation::Replayed(name()));
    }
}

/// Adds each write to the timeline as one log line. `tracing` formats each event into a single write.
struct TimelineWriter {
    shared: Shared,
}

impl io::Write for TimelineWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let Shared(world_lock) = &self.shared;
        // Drop the lines that belong to no node: those of invariants, which run while the world is locked,
        // and those logged outside a task, when the current actor has no node (`place`).
        if let Ok(mut guard) = world_lock.try_lock()
            && let Some(world) = guard.as_deref_mut()
            && let Some((node, life)) = world.tasks.actor.place()
        {
            let text = String::from_utf8_lossy(bytes).trim().replace('\n', "\\n");
            let event = Event::Seen { event: &Log { node, life, text } };
            world.ledger.emit_log_line(world.timeline.now(), &event, &world.tasks.actor);
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// One log line of a node. The trait implementations below let the timeline print it like any observed event:
/// the word `log`, followed by the text.
#[derive(Debug)]
struct Log {
    node: NodeId,
    life: Life,
    text: String,
}

impl Line<'_> {
    /// Whether this is a log line or an alias from `run_with_logs`. Such a line is not counted as an event,
    /// so its `index` is that of the next event.
    pub fn is_log(&self) -> bool {
        self.alias().is_some()
            || matches!(*self.event, Event::Seen { event } if (event as &dyn Any).is::<Log>())
    }
}

impl Observation for Log {
    fn place(&self) -> (Option<NodeId>, Option<Life>) {
        (Some(self.node), Some(self.life))
    }
}

impl Reported for Log {
    fn say(&self, out: &mut dyn fmt::Write, _node_of: NodeLookup<'_>) -> fmt::Result {
        out.write_str(&self.text)
    }
}

impl groundhog_engine::host::observe::encode::Event for Log {
    fn kind(&self) -> u8 {
        crate::ledger::event::EventKind::Seen as u8
    }

    fn word(&self) -> &'static str {
        "log"
    }
}

impl Encode for Log {
    fn encode(&self, out: &mut Vec<u8>) {
        self.text.as_str().encode(out);
    }
}
