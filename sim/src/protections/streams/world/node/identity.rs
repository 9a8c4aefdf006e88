//! A simulated node's account and the delegatee that signs for it.

use crate::accounts::key_pair;
use crate::protections::streams::world::prelude::*;
use crate::world::clock::EPOCH_MS;
use groundhog_engine::identity::signing::KeyPair;
use groundhog_engine::units::WallMs;

/// A node's account was set up this long before the run began, so that no clock within tolerance finds its first
/// delegation in the future.
pub const SET_UP_BEFORE_MS: u64 = 60_000;

/// A node's account and its present delegatee.
#[derive(Clone, Debug)]
pub struct Identity {
    account: KeyPair,
    /// The account's DID.
    pub did: Did,
    /// Who signs now.
    pub signer: Arc<Signer>,
    rotations: u64,
}

impl Identity {
    /// The identity of one node, its first delegation issued shortly before the run begins.
    pub fn new(plan: &Plan, node: NodeId) -> Self {
        let account = key_pair(plan.seed, node, 0);
        let did = account.public().did();
        let issued = WallMs(EPOCH_MS - SET_UP_BEFORE_MS);
        let signer = delegate(plan, node, &account, 1, issued);
        Self { account, did, signer, rotations: 0 }
    }
}

impl StreamsWorld<'_> {
    /// The node's account delegates to a fresh key.
    pub(in crate::protections::streams::world) fn rotate_delegatee(&mut self, node: NodeId) {
        let issued = self.wall_now(node);
        let RunState { plan, nodes, .. } = self.streams_mut();
        let identity = &mut nodes[node.index()].identity;
        identity.rotations += 1;
        identity.signer = delegate(plan, node, &identity.account, 1 + identity.rotations, issued);
    }
}

fn delegate(plan: &Plan, node: NodeId, account: &KeyPair, key_number: u64, issued: WallMs) -> Arc<Signer> {
    let delegatee = key_pair(plan.seed, node, key_number);
    let expires = issued.plus_ms(plan.config.delegation_lifetime_ms);
    let network_id = NetworkId(plan.config.network_id);
    let delegation =
        Delegation::sign(account, *delegatee.public(), (issued, expires), network_id, plan.crypto);
    Arc::new(Signer::new(delegatee, delegation))
}
