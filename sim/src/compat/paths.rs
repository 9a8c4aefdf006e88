//! Keeps the released paths of moved items compiling.
//!
//! Each top-level module here is named after a real module, which re-exports its contents; `root` is the
//! crate root. For example, `crate::plan` re-exports `plan` below, so the old path `plan::Burst` still
//! resolves. In every `x as y`, `x` is the current name and `y` is the released one.
//!
//! An item that kept its name is re-exported, not aliased. A type alias would be ambiguous for a client that
//! glob-imports both paths, and does not allow importing an enum's variants. `#[deprecated]` has no effect on
//! a re-export, so only modules, aliases and constants carry it.

pub mod root {
    #[deprecated(note = "use `invariants` and `streams::invariants`")]
    pub mod laws {
        pub use crate::invariants::{InvariantKind as LawKind, RecordImage, StoreUse, View};
        pub use crate::protections::streams::invariants::deviations as excuses;
        pub use crate::protections::streams::invariants::*;

        pub mod catalogue {
            pub use crate::protections::streams::invariants::catalogue::{
                Entry, INVARIANTS as LAWS, detected_by as convicted_by,
            };
        }
        pub mod no_panic {
            pub use crate::invariants::NoPanic;
        }
        pub mod no_thread {
            pub use crate::invariants::NoThread;
        }
        pub mod store_bounds {
            pub use crate::protections::streams::invariants::store_limits::{
                MOST_RECORDS, StoreLimits as StoreBounds,
            };
        }
    }
}

pub mod explore {
    #[deprecated(note = "import these from `explore`")]
    pub mod schedules {
        pub use crate::explore::{SCHEDULE_SEEDS, schedule_seeds};
    }
}

pub mod ledger {
    pub use crate::invariants::InvariantSelection as LawSelection;
    pub use crate::protections::streams::event::link as link_event;
    pub use crate::protections::streams::metrics as collector;
    pub use crate::protections::streams::metrics::lanes;
    pub use crate::protections::streams::model::{batches, deliveries as fates};
    pub use crate::words;

    #[deprecated(note = "use `invariants::MOST_VIOLATIONS_PER_INVARIANT`")]
    pub const MOST_VIOLATIONS_PER_LAW: usize = crate::invariants::MOST_VIOLATIONS_PER_INVARIANT;

    #[deprecated(note = "use `ledger::mask`")]
    pub mod kind {
        pub use crate::ledger::mask::{EventMask, KIND_NUMBERS};
    }

    #[deprecated(note = "use `streams::coverage`")]
    pub mod marks {
        pub use crate::protections::streams::coverage::{
            COVERAGE_POINTS as MARKS, CoveragePoint as Mark, DELEGATION_EXPIRED,
        };

        pub type MarkText = crate::invariants::Point;
    }

    #[deprecated(note = "use `ledger::names`")]
    pub mod timeline {
        pub use crate::ledger::names::{AccountOf, HEAD_COLUMNS, without_time_and_place};
    }
}

pub mod event {
    pub use crate::protections::streams::event::transaction::{
        Answer, MailGone, MailStep, Passage, Transaction,
    };
}

pub mod plan {
    pub use crate::protections::streams::workload::benchmark_plans as yardstick;
    pub use crate::protections::streams::{
        Accounts, Act, Burst, ChunksPlan, Flood, Forgery, FrameName, HOP_BUDGET, LinkTemplate, LinksPlan,
        MailAct, MailPlan, NamespacePlan, Quota, RecordOf, ReferencesPlan, RingPlan, Route, StoreAct,
    };

    #[deprecated(note = "use `streams::Config`")]
    pub type Engines = crate::protections::streams::Config;

    #[deprecated(note = "use `groundhog_engine::streams::slots::SlotLimits`")]
    pub type Slots = groundhog_engine::streams::slots::SlotLimits;

    #[deprecated(note = "import these from `streams`")]
    pub mod mail {
        pub use crate::protections::streams::{MailAct, MailPlan};
    }
}

pub mod run {
    pub use crate::protections::streams::run_transport_alone;
}

pub mod world {
    pub use crate::accounts::account;
}
