//! What Groundhog's other crates and its tests use beside the documented API. Any release can change it.

pub mod commit {
    pub use crate::commit::BATCH_LIMIT;
}

pub mod guard {
    pub mod bugs {
        pub use crate::guard::bugs::ALL;
    }

    pub mod events {
        pub use crate::guard::events::{Decision, GuardEvent, Hold};
    }

    pub mod inspect {
        pub use crate::guard::inspect::{Content, Defect, Inspected, inspect, is_guard_store};
    }

    pub mod recent {
        pub use crate::guard::recent::{ROTATION, bit_indexes};
    }

    pub mod record {
        pub use crate::guard::record::{
            OWN_KEY, SEMANTICS, decode, decode_own, encode, encode_own, journal_schema, peer_key,
        };
    }

    pub mod snapshot {
        pub use crate::guard::snapshot::{PeerSnapshot, Snapshot};
    }
}

pub mod host {
    pub mod observe {
        pub use crate::host::observe::commit::{CommitEvent, CommitKind};
        pub use crate::host::observe::encode::{Encode, Event, number};
    }
}

#[cfg(feature = "signature-memo")]
pub mod identity {
    pub mod memo {
        pub use crate::identity::memo::enable_on_this_thread;
    }

    pub mod tally {
        pub use crate::identity::tally::{TALLY, Tally};
    }
}

pub mod receipts {
    pub mod bugs {
        pub use crate::receipts::bugs::ALL;
    }

    pub mod events {
        pub use crate::receipts::events::ReceiptEvent;
    }

    pub mod snapshot {
        pub use crate::receipts::snapshot::{Snapshot, Wait};
    }

    pub mod waits {
        pub use crate::receipts::waits::{MAX_JITTER, RETRY_DELAYS};
    }
}

pub mod registry {
    pub use crate::registry::memory::max_memory_bytes;
    pub use crate::registry::reservations::Snapshot;

    pub mod bugs {
        pub use crate::registry::bugs::ALL;
    }

    pub mod events {
        pub use crate::registry::events::RegistryEvent;
    }
}

pub mod store {
    pub use crate::store::watermark::{WATERMARK_PREFIX, Watermark};

    pub mod bugs {
        pub use crate::store::bugs::ALL;
    }

    pub mod frame {
        pub use crate::store::frame::{Frame, FrameError, check, decode, encode, length, prefix_key};
    }

    pub mod inspect {
        pub use crate::store::inspect::{Cleared, StoreContents, clear, clear_watermark, read_contents};
    }

    pub mod journal {
        pub use crate::store::journal::{JournalContents, clear, read_contents};
    }

    pub mod name {
        pub use crate::store::name::{
            EXCESS_NOTE, EXCESS_NOTE_TEMPORARY, FileName, JOURNAL, JOURNAL_FENCE, JOURNAL_MARKER,
            JOURNAL_TEMPORARY, is_note, marker_path, record_name, record_path, with_record_path,
        };
    }
}

pub mod streams {
    pub use crate::streams::tables::counters::TableUse;
    pub use crate::streams::tables::snapshot::Snapshot;

    pub mod bugs {
        pub use crate::streams::bugs::ALL;
    }

    pub mod events {
        pub use crate::streams::events::{CustodyChange, CustodyStall, Decision, EngineEvent, EngineKind};
    }

    pub mod inspect {
        pub use crate::streams::inspect::{Inspected, Inspection, inspect};
    }

    pub mod quota {
        pub use crate::streams::quota::lane::QuotaEviction;
    }

    pub mod record {
        pub use crate::streams::record::{
            CUSTODY_MAX_ENTRIES, CustodyEntry, KEY_MAX_BYTES, RecordError, SHARED_SNAPSHOT_KEY, Stored,
            decode, encode_receiver, encode_sender, parse_storage_key, storage_key,
        };
    }
}
