//! Identifies the cause of an event: a node's task, or the world (the simulator itself).
//!
//! Timelines and reports of nondeterminism name the [`Actor`] of an event. Tasks are identified by their
//! role, so their names are the same in every run of a plan.

use crate::units::{Life, NodeId};
use groundhog_engine::host::observe::encode::Encode;
use std::fmt;

/// Identifies a task within one incarnation (boot) of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Task {
    /// The first task of an incarnation, which runs `Protection::live`. In streams, it opens the engine and
    /// then starts a reader for each lane that opens.
    Open,
    /// A task that the protection's node code started.
    Program {
        /// The task's role, such as `reader`.
        does: &'static str,
        /// The traffic that it handles, such as `application`. Empty if there is only one kind.
        of: &'static str,
        /// The peer that it serves, if that distinguishes it from other tasks.
        peer: Option<NodeId>,
    },
    /// A task that an engine started, with the engine's name for it, such as `commit-writer`.
    Engine(&'static str),
}

impl fmt::Display for Task {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Open => f.write_str("open (opens the engine, starts the readers)"),
            Self::Program { does: role, of: traffic, peer } => {
                f.write_str(role)?;
                if !traffic.is_empty() {
                    write!(f, " of {traffic}")?;
                }
                if let Some(peer) = peer {
                    write!(f, " from {peer}")?;
                }
                Ok(())
            }
            Self::Engine(name) => write!(f, "{name} (of the engine)"),
        }
    }
}

impl Encode for Task {
    fn encode(&self, out: &mut Vec<u8>) {
        self.to_string().as_str().encode(out);
    }
}

/// The cause of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Actor {
    /// A task of a node.
    Task {
        /// The node.
        node: NodeId,
        /// Its incarnation.
        life: Life,
        /// The task.
        task: Task,
    },
    /// The world itself, with a description of what it was handling.
    World(&'static str),
}

impl Actor {
    /// The node and incarnation, if this is a task.
    pub const fn place(&self) -> Option<(NodeId, Life)> {
        match self {
            Self::Task { node, life, .. } => Some((*node, *life)),
            Self::World(_) => None,
        }
    }

    /// The name in reports: the task without its node, or what the world was handling.
    pub fn task(&self) -> String {
        match self {
            Self::Task { task, .. } => task.to_string(),
            Self::World(activity) => format!("none: {activity}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tasks_and_world_steps_have_readable_names() {
        let node = NodeId(3);
        let life = Life(1);
        let names = [
            (Task::Open, "open (opens the engine, starts the readers)"),
            (Task::Program { does: "connections", of: "", peer: None }, "connections"),
            (Task::Program { does: "sender", of: "storage", peer: None }, "sender of storage"),
            (
                Task::Program { does: "reader", of: "control", peer: Some(NodeId(7)) },
                "reader of control from node 7",
            ),
            (Task::Engine("commit-writer"), "commit-writer (of the engine)"),
        ];
        for (task, name) in names {
            let actor = Actor::Task { node, life, task };
            assert_eq!(actor.task(), name);
            assert_eq!(actor.place(), Some((node, life)));
        }
        let world = Actor::World("a frame arrives");
        assert_eq!(world.task(), "none: a frame arrives");
        assert_eq!(world.place(), None);
    }
}
