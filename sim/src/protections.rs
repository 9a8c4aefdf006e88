//! The built-in protections, each behind the Cargo feature of the same name, and the list that resolves their ids.
//!
//! A scenario or plan holds its protection as a value, and a run uses only that value. Tests can therefore run different
//! protections in parallel without registering them. The process-wide list is for commands, which read ids from files.

#[doc(inline)]
pub use groundhog_core::protections::{RANDOM_CALLS, all, register};

use crate::protection::Protected;
use groundhog_core::protections::InitialList;

/// The streams protection.
#[cfg(feature = "streams")]
pub mod streams {
    #[doc(inline)]
    pub use groundhog_streams::{Action, Own, Plan, Streams, benchmark_plans};
}

/// The protections enabled in this build.
pub fn built_in() -> Vec<Protected> {
    vec![
        #[cfg(feature = "streams")]
        streams::Streams.into(),
        #[cfg(feature = "guard")]
        crate::program::protected(groundhog_programs::guard::Guard),
        #[cfg(feature = "registry")]
        crate::program::protected(groundhog_programs::registry::Registry),
        #[cfg(feature = "receipts")]
        crate::program::protected(groundhog_programs::receipts::Receipts),
    ]
}

fn initial_list() -> Vec<Protected> {
    let calls = [
        #[cfg(all(feature = "streams", feature = "guard", feature = "registry", feature = "receipts"))]
        groundhog_programs::calls::protection::Calls::new(&built_in()).into(),
    ];
    built_in().into_iter().chain(calls).collect()
}

inventory::submit!(InitialList(initial_list));
