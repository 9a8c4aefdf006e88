//! Placeholders that give the invariants of the `conformance` module an entry in the catalogue.
//!
//! That module runs reference models beside the real components and reports their differences itself. The
//! monitors here therefore read no events and do nothing.

use super::prelude::*;

/// Declares an empty monitor for each name.
macro_rules! audited {
    ($($name:ident)*) => {$(
        #[derive(Default)]
        pub struct $name;

        impl Monitor for $name {
            reads!();

            fn event(&mut self, _: &Event<'_>, _: &Now<'_>, _: &mut Found) {}
        }
    )*};
}

audited!(Scheduler References Reassembly Framing Namespace RelayInbox Verification Evidence Pipeline MailDrain Defaults);
