//! What Groundhog's other crates and its tests use beside the documented API. Any release can change it.

pub mod accounts {
    pub use crate::accounts::account;
}

pub mod executor {
    pub use crate::executor::{INTERCEPTS_STD, NAME};

    pub mod progress {
        pub use crate::executor::progress::of_this_thread;
    }
}

pub mod explore {
    pub use crate::explore::{SCHEDULE_SEEDS, schedule_seeds};

    pub mod shrink {
        pub use crate::explore::shrink::{
            CandidateResult, Flaky, Hints, OutOfTime, Plans, Runner, ShrinkError, Shrunk, Size, Stage,
            shrink, shrink_with_hints,
        };
    }

    pub mod sweep {
        pub use crate::explore::sweep::{
            Job, JobResult, Level, MOST_DEPTH, MOST_IMAGES, Probe, ProbedIncarnation, Runner, Settings,
            Survey, SweepError, Tally, exemptions, explore,
        };

        pub mod errors {
            pub use crate::explore::sweep::errors::{ErrorJob, ErrorSweep, ErrorTally};
        }

        pub mod history {
            pub use crate::explore::sweep::history::{Example, Findings};
        }
    }
}

#[cfg(feature = "external")]
pub mod external {
    pub use crate::external::{
        Diagnosis, ExternalProgram, Investigation, NOT_TESTED_WITHOUT_TRACE, OperationLog, ProcessNamespace,
        RefusedContact, SetupError, SmallCases, allowed_write_warning, describe_progress, diagnose,
        explain_aliases, has_never_matched, has_retrying_senders, outside_server_warning, protection,
        shut_down, spawn_in_own_group, split_abort_reason, try_first_contact, with_short_wait, write_disk,
    };
    pub use crate::secrets::hide_in_output;
}

pub mod latency {
    pub use crate::latency::{
        LADDER, Latency, MAXIMUM, Percentile, SAMPLES_ABOVE, allowed, nearest_rank, percentile,
    };
}

pub mod ledger {
    pub mod alias {
        pub use crate::ledger::alias::AliasKind;
    }

    pub mod compare {
        pub use crate::ledger::compare::{Divergence, Lockstep, RecordedEvent, first_differing_interval};
    }

    pub mod event {
        pub use crate::ledger::event::text::Copy;
    }

    pub mod names {
        pub use crate::ledger::names::without_time_and_place;
    }

    pub mod observer {
        pub use crate::ledger::observer::{Line, Sink, Subject};
    }
}

pub mod metrics {
    pub use crate::ledger::causes::FULL_DISK;
    pub use crate::ledger::totals::{BYTES, CRYPTOGRAPHY, DISK_OPERATIONS};
    pub use crate::metrics::by_node::{ClassLoad, End, NodeLoads};
    pub use crate::metrics::capacity::fault_size::FaultSize;
    pub use crate::metrics::capacity::tolerance::Tolerance;
    pub use crate::metrics::capacity::{RECOVERY, UTILISATION};
    pub use crate::metrics::effects::delays::Delays;
    pub use crate::metrics::effects::experiment::{ConfirmedKinds, Removal, confirm_costs};
    pub use crate::metrics::effects::outages::LONG_OUTAGE_NS;
    pub use crate::metrics::effects::recoveries::LOCKOUT;
    pub use crate::metrics::effects::summary::{EFFECT_PREFIX, FaultEffect, OTHER_CAUSES};
    pub use crate::metrics::effects::unmet_entries::unmet_entries;
    pub use crate::metrics::estimate::{Estimate, TimeRange};
    pub use crate::metrics::gauge::FULL_BY_DESIGN;
    pub use crate::metrics::journey::Failure;
    pub use crate::metrics::measurements::{
        Bottleneck, Counts, Floods, Footprint, KindEffect, Measurements, Throughput, TimeSeries,
    };
    pub use crate::metrics::record::{MessageLog, MessageRecord};
    pub use crate::metrics::slices::MAX_SLICES;
    pub use crate::metrics::stages::{Stage, StageTimes, TimeSpent};
    pub use crate::outcome::account::{FailureKind, Loss, MessageAccount, Period, Share};

    pub mod stored {
        pub use crate::metrics::stored::account::{OLDER_FIGURES, WARMUP};
        pub use crate::metrics::stored::{
            LOWER_BOUNDS, RANGE_PREFIX, REMOVAL_PREFIX, STAGES_PREFIX, is_cost, is_internal,
        };
    }
}

pub mod outcome {
    pub use crate::outcome::values::flatten;
}

pub mod plan {
    pub use crate::plan::crash_model::CrashModel;
    pub use crate::plan::dice::Dice;
    pub use crate::plan::fault::clock::ClockFault;
    pub use crate::plan::fault::disk::{DiskFault, DiskOperation};
    pub use crate::plan::fault::link::LinkFault;
    pub use crate::plan::fault::{Death, Fault, FaultKind, Phase, Survivors, When};
    pub use crate::plan::hardware::{ClockPlan, Costs, DiskLatency, LinkPlan, NodePlan, NodeRole, Profile};
    pub use crate::plan::notation::Notation;
    pub use crate::plan::resource::Resource;

    pub mod cycles {
        pub use crate::plan::cycles::{Cycle, Load, Reach};
    }

    pub mod generator {
        pub use crate::plan::generator::{generate_checked, generate_within};
    }

    pub mod keys {
        pub use crate::plan::keys::{
            CLOCKS, LINKS, MACHINES, MachineKeys, NETWORK, TIME, TRAFFIC, too_many_bursts,
        };

        pub mod program {
            pub use crate::plan::keys::program::{GUARANTEE, LOAD};
        }

        pub mod streams {
            pub use crate::plan::keys::streams::{ADVERSARIES, HANDLERS, LANES, LOAD, MAIL, RELAYS, RING};
        }
    }

    pub mod script {
        pub use crate::plan::script::{
            EntryKind, Field, FieldType, KIND_FIELD, NodeChoice, NodeName, Omitted, REPEAT, REPEAT_EVERY,
            Role, SECTION, Script, ScriptEntry, is_available, kinds, path,
        };
    }

    pub mod series {
        pub use crate::plan::series::{Series, fit_given_durations, fitted_duration_us, is_fault_key};
    }

    pub mod stalls {
        pub use crate::plan::stalls::{MAX_STALLS, MIN_GAP_US, Stalls};
    }

    pub mod swarm {
        pub use crate::plan::swarm::{Level, Levels, PerKind};
    }

    pub mod traffic {
        pub use crate::plan::traffic::{
            AMOUNT_KEYS, FLOW_KEYS, Flow, FlowKeys, MAX_MESSAGES, SECTION, conflict, has_traffic_section,
            is_used, receiver, warmup,
        };

        pub mod log {
            pub use crate::plan::traffic::log::{
                Log, MAX_SENDERS, Resolution, Row, SENDING_NODES, scaled, sender_nodes,
            };
        }
    }
}

pub mod program {
    pub use crate::program::survey::Survey;
    pub use crate::program::survey::direct::{DirectTest, DirectVerdict, RequiredMemory};
    pub use crate::program::workload::act::{Act, Burst};
}

pub mod protection {
    pub use crate::protection::limit::{Content, Driver, Facts, Filler, LimitRefusal, Tokens, Zero};
    pub use crate::protection::vocabulary::Vocabulary;
}

pub mod protections {
    pub use crate::protections::registered::{
        bring, bug, bugs, coverage, detected_by, deviations, invariants,
    };

    #[cfg(feature = "registry")]
    pub mod registry {
        pub use crate::protections::registry::Observed;
    }

    #[cfg(feature = "streams")]
    pub mod streams {
        pub use crate::protections::streams::config::{Config, Quota};
        pub use crate::protections::streams::workload::acts::burst::{Burst, Route};
        pub use crate::protections::streams::workload::acts::flood::{Flood, Forgery};
        pub use crate::protections::streams::workload::acts::{Act, FrameName, Replay};
        pub use crate::protections::streams::workload::fault::OwnFault;
        pub use crate::protections::streams::workload::mail::{MailAct, MailPlan};
        pub use crate::protections::streams::workload::ring::{LinkTemplate, RingPlan};
        pub use crate::protections::streams::workload::store_acts::{RecordOf, StoreAct};
        pub use crate::protections::streams::world::transport_benchmark::run_transport_alone;

        pub mod event {
            pub use crate::protections::streams::event::{Event, Observed, Report};

            pub mod transaction {
                pub use crate::protections::streams::event::transaction::{
                    Answer, MailGone, MailStep, Transaction,
                };
            }
        }

        pub mod invariants {
            pub mod at_most_once {
                pub use crate::protections::streams::invariants::at_most_once::AtMostOnce;
            }

            pub mod honest {
                pub use crate::protections::streams::invariants::honest::Honest;
            }

            pub mod lease {
                pub use crate::protections::streams::invariants::lease::Lease;
            }

            pub mod one_digest {
                pub use crate::protections::streams::invariants::one_digest::OneDigest;
            }

            pub mod stall_ends {
                pub use crate::protections::streams::invariants::stall_ends::CUSTODY_FULL;
            }
        }

        pub mod ring {
            pub use crate::protections::streams::ring::{Order, View};
        }
    }
}

pub mod quantity {
    pub use crate::quantity::{Number, QuantityError, Unit, parse_duration};
}

pub mod random {
    pub use crate::random::{Purpose, RandomSource};
}

pub mod run {
    pub use crate::world::checks::liveness::experiment::plan_without_excuses;
    pub use crate::world::nodes::node_copy::{DiskCopy, Memory};
    pub use crate::world::nondeterminism::Nondeterminism;
    pub use crate::world::options::POLL_BUDGET;
}

pub mod untested {
    pub use crate::untested::{Caller, LABEL, Tested, Untested, listing, sentence};
}

pub mod words {
    pub use crate::words::{count, counted, fault_name, time};
}

pub mod world {
    pub use crate::world::{DATA_DIRECTORY, Node, World};

    pub mod clock {
        pub use crate::world::clock::Clock;
    }

    pub mod disk {
        pub use crate::world::disk::{Disk, DiskConfig, RecordContent, SECTOR_BYTES, file_space_bytes};
    }

    pub mod network {
        pub use crate::world::network::{Connection, Frame};
    }

    pub mod probe {
        pub use crate::world::probe::Point;
    }
}
