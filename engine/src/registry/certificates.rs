//! The newest certificate number of each signer, in bounded memory.
//!
//! Once the registry has reserved the id of a message with a newer certificate, it refuses that signer's
//! older ones. This table remembers the numbers for that check.

use super::Certificate;
use rustc_hash::FxHashMap;
use std::collections::BTreeSet;

/// A signer's long-lived key.
type Signer = [u8; 32];

#[derive(Clone, Copy, Debug, Default)]
struct SignerState {
    newest_number: u64,
    /// The latest expiry among the signer's reserved messages.
    expires_at_s: u32,
}

#[derive(Debug, Default)]
pub(super) struct Certificates {
    signers: FxHashMap<Signer, SignerState>,
    /// Every signer with its `expires_at_s`, so that the first entry is the one to evict.
    by_expiry: BTreeSet<(u32, Signer)>,
    pub last_evicted: Option<Signer>,
}

impl Certificates {
    pub fn len(&self) -> usize {
        self.signers.len()
    }

    pub fn newest_number(&self, signer: &Signer) -> Option<u64> {
        self.signers.get(signer).map(|state| state.newest_number)
    }

    /// Advances the signer's newest number. At `capacity`, a new signer replaces the one whose messages
    /// expire first. The evicted signer's older certificates are accepted again, so this picks the signer
    /// that is least likely to have a valid message left.
    pub fn record(
        &mut self,
        Certificate { signer, number }: Certificate,
        expires_at_s: u32,
        capacity: usize,
    ) {
        if self.len() >= capacity
            && !self.signers.contains_key(&signer)
            && let Some((_, evicted)) = self.by_expiry.pop_first()
        {
            self.signers.remove(&evicted);
            self.last_evicted = Some(evicted);
        }
        let state = self.signers.entry(signer).or_default();
        self.by_expiry.remove(&(state.expires_at_s, signer));
        state.newest_number = state.newest_number.max(number);
        state.expires_at_s = state.expires_at_s.max(expires_at_s);
        self.by_expiry.insert((state.expires_at_s, signer));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_signer_replaces_the_one_whose_messages_expire_first() {
        let mut certificates = Certificates::default();
        let capacity = 2;
        // Signer 1 keeps its later expiry of 90, so signer 3 replaces signer 2.
        for (signer, number, expires_at_s) in [(1, 5, 90), (2, 6, 20), (1, 7, 10), (3, 8, 5)] {
            certificates.record(Certificate { signer: [signer; 32], number }, expires_at_s, capacity);
        }
        assert_eq!(
            [1, 2, 3].map(|signer| certificates.newest_number(&[signer; 32])),
            [Some(7), None, Some(8)]
        );
        assert_eq!(certificates.by_expiry.len(), capacity);
    }
}
