//! Checks `program/authentic`.

use crate::program::attacks::forgeries::{Forgery, ForgeryStep};
use crate::program::prelude::*;

/// Applies only to a program that declares that it authenticates packets.
pub(in crate::program) struct Authentic;

impl Judge for Authentic {
    const ID: &'static str = "program/authentic";
    const STATES: &'static str =
        "A node that declares that it authenticates packets never acts on a forged one.";

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let Some(Forgery { from, to, step }) = event.seen() else { return };
        match step {
            ForgeryStep::Sent { .. } => {}
            ForgeryStep::Refused(_) => found.checked(),
            ForgeryStep::Accepted => {
                found.checked();
                let subject = ViolationSubject::new(to, "the forged packet".to_owned());
                found.violated(subject, format!("acted on a packet that was forged in the name of {from}"));
            }
        }
    }
}
