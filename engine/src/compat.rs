//! Names from earlier releases, kept so that code written for those releases still compiles.
//!
//! Each item forwards to its replacement. Each module here is re-exported at the path that the release had.

use crate::bugs::Bug;
use crate::receipts::{Dropped, Receipts, Received, Sender};
use bytes::Bytes;

/// The former name of [`crate::bugs`].
#[deprecated(note = "use `bugs`, `Bug` and `Bugs`")]
pub mod flaws {
    /// The former name of [`crate::bugs::Bug`].
    pub type Flaw = crate::bugs::Bug;
    /// The former name of [`crate::bugs::Bugs`].
    pub type Flaws = crate::bugs::Bugs;
}

/// Re-exported from `identity`.
pub mod identity {
    /// The former name of [`crate::identity::NodeLookup`].
    #[doc(hidden)]
    pub type Whose<'a> = crate::identity::NodeLookup<'a>;
}

/// Re-exported from `host::observe`.
pub mod observe {
    #[doc(hidden)]
    pub use super::identity::Whose;
    #[doc(hidden)]
    pub use crate::streams::events::{CustodyChange, CustodyStall, Decision};
}

/// Re-exported from `streams`.
pub mod streams {
    #[doc(hidden)]
    #[deprecated(note = "use `RefusedByLimit`")]
    pub type RefusedByBound = crate::streams::RefusedByLimit;
}

/// Re-exported from `streams::slots`.
pub mod slots {
    #[doc(hidden)]
    pub use crate::streams::slots::CapacityLimit as CapacityBound;

    #[doc(hidden)]
    #[deprecated(note = "use `SlotLimits`")]
    pub type SlotBounds = crate::streams::slots::SlotLimits;
}

const STORE_BUGS: &[Bug] = crate::store::bugs::ALL;
const STREAMS_BUGS: &[Bug] = crate::streams::bugs::ALL;

#[doc(hidden)]
impl Bug {
    #[deprecated(note = "use `Bug::LimitPerTableOnly`")]
    #[expect(non_upper_case_globals, reason = "it was an enum variant")]
    pub const BoundPerTableOnly: Self = Self::LimitPerTableOnly;

    #[deprecated(note = "use `store::bugs::ALL` and `streams::bugs::ALL`")]
    pub const ALL: &'static [Self] = &{
        // Concatenates the two lists at compile time. The initial elements are all overwritten.
        let mut all = [STORE_BUGS[0]; STORE_BUGS.len() + STREAMS_BUGS.len()];
        let (store, streams) = all.split_at_mut(STORE_BUGS.len());
        store.copy_from_slice(STORE_BUGS);
        streams.copy_from_slice(STREAMS_BUGS);
        all
    };

    #[deprecated(note = "use `groundhog_sim::protection::bug`")]
    pub fn from_id(id: &str) -> Option<Self> {
        STORE_BUGS.iter().chain(STREAMS_BUGS).copied().find(|bug| bug.id() == id)
    }

    #[deprecated(note = "use the field `entry`")]
    pub const fn entry(self) -> &'static str {
        self.entry
    }

    #[deprecated(note = "use the field `summary`")]
    pub const fn summary(self) -> &'static str {
        self.summary
    }
}

/// The former name of [`crate::store::inspect`].
pub mod look {
    pub use crate::store::inspect::{Cleared, StoreContents as Look, clear, read_contents as look};
}

/// Re-exported from `registry`.
pub mod registry {
    #[doc(hidden)]
    #[deprecated(note = "use `DEFAULT_MAX_ENTRIES`")]
    pub const USUAL_ENTRIES: usize = crate::registry::DEFAULT_MAX_ENTRIES;

    #[doc(hidden)]
    #[deprecated(note = "use `DEFAULT_MAX_LIFETIME_S`")]
    pub const USUAL_LIFETIME_S: u32 = crate::registry::DEFAULT_MAX_LIFETIME_S;
}

/// Declares, for each `Type: NAME;`, the constant `Type::NAME` as a deprecated alias of `Type::DEFAULT`.
macro_rules! former_defaults {
    ($($type:ty: $name:ident;)*) => {$(
        #[doc(hidden)]
        impl $type {
            #[deprecated(note = "use `DEFAULT`")]
            pub const $name: Self = Self::DEFAULT;
        }
    )*};
}

former_defaults! {
    crate::guard::limits::Limits: USUAL;
    crate::receipts::ReceiptsConfig: SEED;
    crate::streams::chunks::ReassemblyLimits: SEED;
    crate::streams::quota::LaneQuota: SEED;
    crate::streams::quota::QuotaConfig: SEED;
}

#[doc(hidden)]
impl crate::streams::message::MessageKind {
    #[deprecated(note = "use `is_lookup`")]
    pub const fn finds_its_end(self) -> bool {
        self.is_lookup()
    }
}

#[doc(hidden)]
impl crate::streams::slots::SlotLimits {
    #[deprecated(note = "use `max_streams`")]
    pub const fn most_streams(&self) -> u64 {
        self.max_streams()
    }
}

#[cfg(unix)]
#[doc(hidden)]
impl crate::host::native::NativeMachine {
    #[deprecated(note = "use `read_only`")]
    pub fn only_looking(
        base: &std::path::Path,
    ) -> Result<std::sync::Arc<Self>, crate::host::native::NativeError> {
        Self::read_only(base)
    }
}

#[doc(hidden)]
impl Receipts {
    /// Receives a frame without limiting the backlog. A limit cannot be added, because the released enum
    /// `Dropped` is exhaustive and has no variant for a busy device.
    #[deprecated(note = "a peer can grow its backlog without limit; use `receive_within`")]
    pub fn receive(&self, from: Sender, frame: &Bytes) -> Result<Received, Dropped> {
        self.take_frame(from, frame)
    }
}
