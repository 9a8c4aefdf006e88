//! Checks `program/authentic`: a node never acts on a forged packet. Each forgery that a node decides is one
//! case.

use crate::program::attacks::forgeries::{Forgery, ForgeryStage};
use crate::program::prelude::*;

/// Applies only to a program that declares that it authenticates packets.
#[doc(hidden)]
pub struct Authentic;

impl Judge for Authentic {
    const ID: &'static str = "program/authentic";
    const STATES: &'static str =
        "A node that declares that it authenticates packets never acts on a forged one.";

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let Some(Forgery { from, to, stage }) = event.seen() else { return };
        match stage {
            ForgeryStage::Sent { .. } => {}
            ForgeryStage::Refused(_) => found.checked(),
            ForgeryStage::Accepted => {
                found.checked();
                let subject = ViolationSubject::new(to, "the forged packet".to_owned());
                found.violation_about(
                    subject,
                    format!("acted on a packet that was forged in the name of {from}"),
                );
            }
        }
    }
}
