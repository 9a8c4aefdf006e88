//! The invariants that the world checks itself: `recovery/ready` for every protection, and the others for those that
//! list them.

use super::{About, InvariantKind};

pub const READY: About = About {
    id: "recovery/ready",
    kind: InvariantKind::Outcome,
    states: "Once all faults have ended, every node becomes ready, unless it lacks disk space or a fault has corrupted \
             data that it needs.",
};

pub const DELIVERS: About = About {
    id: "recovery/delivers",
    kind: InvariantKind::Outcome,
    states: "Once all faults have ended, each sender gets a new message through to each of its receivers, or the \
             verdict gives a reason that is still true after every lifetime, or for your own program after about ten \
             minutes. A replica of a shared server must accept a new message within server.recovery_ms, even if it \
             has declared its refusal as expected.",
};

pub const RESOURCES: About = About {
    id: "engine/resources",
    kind: InvariantKind::Mechanism,
    states: "An idle node has no file open except one lock for each directory and a guard's journal, and its engine has no more tasks than when it became ready, apart from those in a handler that hangs. After a failed open or a clean shutdown, a streams engine holds no file, lock or task. An engine holds its store's lock from the open until its last batch.",
};

pub const RESTART: About = About {
    id: "store/restart",
    kind: InvariantKind::Mechanism,
    states: "If an idle node crashed or lost power, it would open its store and find everything that it still relies on. \
             No table would exceed its limit, apart from spent streams. Unless a disk error or a power failure has left work undone, nothing \
             that it has removed would come back, and a newcomer would find the same room.",
};

pub const REST: About = About {
    id: "recovery/rest",
    kind: InvariantKind::Outcome,
    states: "Once all faults have ended and every lifetime has passed, a node serves a new sender, unless what never \
             expires leaves no room for one. Its tables, buffers and disk then hold nothing that has expired. Only runs \
             with time.rest=1 check this.",
};

/// The invariants whose checkers also read what follows the work of a run: its retries, probes and rest.
pub(crate) const LASTING: &[&str] = &[
    DELIVERS.id,
    "recovery/space",
    "engine/no-panic",
    "engine/no-thread",
    "streams/at-most-once",
    "guard/acted-once",
    "registry/handled-once",
    "receipts/each-attempt-once",
    "program/acted-once",
];
