//! Signs the transactions of a real node's log, for `groundhog judge streams`.
//!
//! The engine needs signed transactions, but a log has only names. [`Signers`] derives keys from each name
//! and signs on its behalf.

use super::line::Arriving;
use super::{CRYPTO, NETWORK};
use crate::judge::id_from_name;
use groundhog_engine::identity::delegation::{Delegation, Signer};
use groundhog_engine::identity::signing::KeyPair;
use groundhog_engine::streams::message::MessageKind;
use groundhog_engine::streams::payload::Payload;
use groundhog_engine::streams::transaction::{DATA_MAX_BYTES, Draft, DraftError, Transaction, TransactionId};
use groundhog_engine::units::{Sequence, WallMs};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A signer for each name that has appeared in the log.
#[derive(Default)]
pub struct Signers {
    by_name: BTreeMap<String, Arc<Signer>>,
}

impl Signers {
    /// The signer of this name, which is created on first use.
    pub fn signer(&mut self, name: &str) -> Arc<Signer> {
        if let Some(signer) = self.by_name.get(name) {
            return Arc::clone(signer);
        }
        let key = |role: &str| KeyPair::from_seed(&id_from_name(&format!("{role} {name}")));
        let account = key("account");
        let delegated = key("delegated");
        let always_valid = (WallMs(0), WallMs(u64::MAX));
        let delegation = Delegation::sign(&account, *delegated.public(), always_valid, NETWORK, CRYPTO);
        let signer = Arc::new(Signer::new(delegated, delegation));
        self.by_name.insert(name.to_owned(), Arc::clone(&signer));
        signer
    }

    /// Builds the signed payload. `prefix` identifies its namespace, if it has one.
    ///
    /// # Errors
    /// Returns the reason, in kebab case, if the transaction cannot be signed.
    pub fn sign_payload(
        &mut self,
        arriving: &Arriving,
        prefix: Option<&[u8]>,
    ) -> Result<Payload, &'static str> {
        let from = self.signer(&arriving.origin);
        // The data starts with the namespace's prefix, or else with one byte for the kind of message.
        let kind = [MessageKind::plain(arriving.class) as u8];
        let mut data = prefix.unwrap_or(&kind).to_vec();
        // Pad to the logged length. One byte over the limit is enough to be refused, so allocate no more.
        let padded_length = (arriving.bytes as usize).min(DATA_MAX_BYTES + 1);
        data.resize(data.len().max(padded_length), 0);
        let draft = Draft {
            destination: self.signer(&arriving.destination).account(),
            // The logged digest becomes the id, so that different digests give different transactions.
            id: TransactionId(id_from_name(&arriving.digest)),
            sequence: Sequence(arriving.sequence),
            reply_via: None,
            data: &data,
            issued: WallMs(arriving.stamp_ms),
            lifetime_ms: arriving.ttl_ms,
        };
        let transaction = Transaction::sign(&draft, &from, NETWORK, CRYPTO).map_err(|error| match error {
            DraftError::LifetimeTooLong { .. } => "lifetime-too-long",
            DraftError::DataTooLong { .. } => "data-too-long",
            DraftError::InvalidMessage(_) => "invalid-message",
        })?;
        // A payload adds the signature of the node that sends it over the last hop, here the origin itself.
        Ok(Payload::sign(transaction, &from, NETWORK, CRYPTO))
    }
}
