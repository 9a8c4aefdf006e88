//! Catalogue entries for the invariants that the models in `conformance` check. They read no events: their
//! checkers receive the results of the comparisons as observations.

use super::prelude::*;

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
