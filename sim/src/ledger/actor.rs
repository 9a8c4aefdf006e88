//! Identifies the cause of an event: a node's task or the world. Names are the same in every run of a plan.

use crate::units::{Life, NodeId};
use groundhog_engine::host::observe::Encode;
use std::fmt;

/// One of the tasks of a life.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Task {
    /// The first of a life: it opens the engines, then starts a reader for each lane that opens.
    Open,
    /// One that a protection's program of the node started: what it does, of which traffic, such as `application`, and for
    /// which peer, where that tells it from others.
    Program {
        /// What it does, such as `reader`.
        does: &'static str,
        /// Of what; empty where it does one thing alone.
        of: &'static str,
        /// For whom.
        peer: Option<NodeId>,
    },
    /// Started by an engine, by the engine's name for it, such as `commit-writer`.
    Engine(&'static str),
}

impl fmt::Display for Task {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Open => f.write_str("open (opens the engine, starts the readers)"),
            Self::Program { does, of, peer } => {
                f.write_str(does)?;
                if !of.is_empty() {
                    write!(f, " of {of}")?;
                }
                peer.map_or(Ok(()), |peer| write!(f, " from {peer}"))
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

/// Who was at work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Doer {
    /// A task of one life.
    Task {
        /// Whose.
        node: NodeId,
        /// In which life.
        life: Life,
        /// Which of its tasks.
        task: Task,
    },
    /// No task: the world, because this was due.
    World(&'static str),
}

impl Doer {
    /// The node and the life of a task.
    pub const fn place(&self) -> Option<(NodeId, Life)> {
        match self {
            Self::Task { node, life, .. } => Some((*node, *life)),
            Self::World(_) => None,
        }
    }

    /// The task without its node, as a report names it; for the world, what was due.
    pub fn task(&self) -> String {
        match self {
            Self::Task { task, .. } => task.to_string(),
            Self::World(due) => format!("none: {due}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_task_is_named_with_its_node_and_the_world_with_what_was_due() {
        let (node, life) = (NodeId(3), Life(1));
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
            let doer = Doer::Task { node, life, task };
            assert_eq!(doer.task(), name);
            assert_eq!(doer.place(), Some((node, life)));
        }
        let world = Doer::World("a frame arrives");
        assert_eq!((world.task().as_str(), world.place()), ("none: a frame arrives", None));
    }
}
