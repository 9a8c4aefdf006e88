//! Encodes the field types of events, for the fingerprint. `number` appends an integer in LEB128.
//!
//! The encodings of `LastStep` and `MessageId` add 1 to their first number. That leaves the byte 0 for
//! `None`, so an `Option` of either needs no presence byte.

use super::LastStep;
use crate::plan::{Death, DiskOperation};
use crate::units::{FaultId, FrameNumber, Lane, Life, MessageId, NodeId};
use groundhog_engine::host::observe::encode::{Encode, number};

impl Encode for LastStep {
    fn encode(&self, out: &mut Vec<u8>) {
        let Self(step, batch, roles) = self;
        out.push(1 + *step as u8);
        (batch, roles).encode(out);
    }

    fn encode_option(option: &Option<Self>, out: &mut Vec<u8>) {
        let Some(step) = option else { return out.push(0) };
        step.encode(out);
    }
}

impl Encode for MessageId {
    #[inline]
    fn encode(&self, out: &mut Vec<u8>) {
        number(1 + u64::from(self.action.0), out);
        number(u64::from(self.ordinal), out);
    }

    #[inline]
    fn encode_option(option: &Option<Self>, out: &mut Vec<u8>) {
        let Some(message) = option else { return out.push(0) };
        message.encode(out);
    }
}

// Implements `Encode` for each type, as one `byte` or as a LEB128 `number`.
groundhog_engine::encoded! {
    byte Death: |death| *death as u8;
    byte DiskOperation: |operation| *operation as u8;
    byte Lane: |lane| lane.0;
    number NodeId: |node| node.0.into();
    number Life: |life| life.0.into();
    number FaultId: |fault| fault.0.into();
    number FrameNumber: |frame| frame.0;
}
