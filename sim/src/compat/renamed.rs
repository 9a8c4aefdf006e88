//! Keeps the released names of renamed items compiling. In every `x as y`, `x` is the current name and `y` is
//! the released one.
//!
//! Each module here is named after a real module, which re-exports its contents; `root` is the crate root.
//! For example, `crate::random` re-exports `random` below, so the old name `random::Draws` still resolves.
//!
//! Types are re-exported rather than aliased, because a type alias cannot construct a tuple struct or import
//! the variants of an enum.

pub mod root {
    pub use crate::random as draw;
}

pub mod random {
    pub use crate::random::{RandomSource as Draws, RandomValue as Draw};
}

pub mod figures {
    pub use crate::figures::{Difference as Unlike, first_difference as first_unlike};
}

pub mod plan {
    pub use crate::plan::{FaultDescription as Told, generator as draw};
}

pub mod actor {
    pub use crate::ledger::actor::Actor as Doer;
}

pub mod compare {
    pub use crate::ledger::compare::first_differing_interval as first_unlike_interval;
}

pub mod event {
    pub use crate::ledger::event::{MessageSuffix as OfMessage, Observation as Seen};
}

pub mod world {
    pub use crate::world::{StateProvider as Asked, nondeterminism as plants, stop_all_nodes as bury};
}

pub mod disk {
    pub use crate::world::disk::{CrashStates as Ends, IsDeletedUnread as Unread, RecordContent as Found};
}

pub mod network {
    pub use crate::world::network::{FrameMetadata as Carried, UnnoticedClose as Unnoticed};
}

pub mod nondeterminism {
    pub use crate::world::nondeterminism::{InjectedNondeterminism as Planted, Nondeterminism as Plant};
}

pub mod probe {
    pub use crate::world::probe::{
        CrashImages as Left, ObservedCrash as DeathSeen, ProbedIncarnation as ProbedLife,
    };
}

pub mod run {
    pub use crate::run::{Nondeterminism as Plant, ProbedRun as Ran};
}

pub mod shrink {
    pub use crate::explore::shrink::{CandidateResult as Seen, OutOfTime as Over};
}

pub mod sweep {
    pub use crate::explore::sweep::{
        JobResult as Done, ProbedIncarnation as ProbedLife, SweepError as Stopped, SweepFinding as Broken,
        SweptCrash as SweptDeath,
    };
}

pub mod program {
    pub use crate::program::{
        ControlMessage as Told, DiskRollback as PutBack, NodeEvent as Seen, RecordedPacket as Recorded,
        ReplayMode as Manner,
    };
}

pub mod prelude {
    pub use crate::program::NodeEvent as Seen;
}

#[cfg(feature = "streams")]
pub mod streams {
    pub mod checkers {
        pub use crate::protections::streams::checkers::StreamsMonitor as Book;
    }

    pub mod event {
        pub use crate::protections::streams::event::{Observed as Seen, ObservedKind as SeenKind};
    }

    pub mod workload {
        pub use crate::protections::streams::workload::benchmark_plans as yardstick;
    }

    pub mod deviations {
        pub use crate::protections::streams::invariants::deviations::DeviationCause as Licence;
    }

    pub mod universal {
        pub use crate::protections::streams::invariants::universal::UniversalMonitor as OfAll;
    }

    pub mod model {
        pub use crate::protections::streams::model::SharedModel as Known;
    }

    pub mod deliveries {
        pub use crate::protections::streams::model::deliveries::{
            Deliveries as Fates, DeliveryStatus as Ending,
        };
    }

    pub mod interning {
        pub use crate::protections::streams::model::interning::{DenseMap as Each, Interner as Numbers};
    }

    pub mod names {
        pub use crate::protections::streams::model::names::StreamEndpoints as Ends;
    }

    pub mod reference_custody {
        pub use crate::protections::streams::model::reference_custody::{
            RecordState as Memory, ReferenceCustody as CustodyBook,
        };
    }

    pub mod reference_slots {
        pub use crate::protections::streams::model::reference_slots::SlotFinding as Told;
    }

    pub mod store_acts {
        pub use crate::protections::streams::model::store_acts::StoreChange as Touch;
    }
}
