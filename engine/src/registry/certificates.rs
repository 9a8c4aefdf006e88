//! The newest certificate number of each signer, in bounded memory.

use super::Certificate;
use rustc_hash::FxHashMap;
use std::collections::BTreeSet;

type Signer = [u8; 32];

#[derive(Clone, Copy, Debug, Default)]
struct Known {
    newest: u64,
    /// The latest expiry among the signer's reserved messages.
    expires_at_s: u32,
}

#[derive(Debug, Default)]
pub(super) struct Certificates {
    signers: FxHashMap<Signer, Known>,
    by_expiry: BTreeSet<(u32, Signer)>,
}

impl Certificates {
    pub fn len(&self) -> usize {
        self.signers.len()
    }

    pub fn newest(&self, signer: &Signer) -> Option<u64> {
        self.signers.get(signer).map(|known| known.newest)
    }

    /// Advances the signer's newest number. At `capacity`, a new signer replaces the one whose messages expire
    /// first.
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
        }
        let known = self.signers.entry(signer).or_default();
        self.by_expiry.remove(&(known.expires_at_s, signer));
        known.newest = known.newest.max(number);
        known.expires_at_s = known.expires_at_s.max(expires_at_s);
        self.by_expiry.insert((known.expires_at_s, signer));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_signer_replaces_the_one_whose_messages_expire_first() {
        let mut certificates = Certificates::default();
        for (signer, number, expires_at_s) in [(1, 5, 90), (2, 6, 20), (1, 7, 10), (3, 8, 5)] {
            certificates.record(Certificate { signer: [signer; 32], number }, expires_at_s, 2);
        }
        assert_eq!([1, 2, 3].map(|signer| certificates.newest(&[signer; 32])), [Some(7), None, Some(8)]);
        assert_eq!(certificates.by_expiry.len(), 2);
    }
}
