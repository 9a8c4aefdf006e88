//! Counts the cryptographic operations of one thread, for simulations. An operation that the
//! [memo](super::memo) answers counts too.

use std::cell::Cell;

/// The numbers of operations.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    /// Signatures made.
    pub signatures: u64,
    /// Signatures verified.
    pub verifications: u64,
    /// SHA-256 digests, apart from those inside a signature or a verification.
    pub digests: u64,
}

thread_local! {
    /// The operations of this thread so far. Its owner may reset it, to leave some out.
    pub static TALLY: Cell<Tally> = const { Cell::new(Tally { signatures: 0, verifications: 0, digests: 0 }) };
}

pub(super) fn count(add: impl FnOnce(&mut Tally)) {
    let mut tally = TALLY.get();
    add(&mut tally);
    TALLY.set(tally);
}
