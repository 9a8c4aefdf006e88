//! A simulated node's account and its delegatee.

use crate::world::prelude::*;
use groundhog_core::accounts::key_pair;
use groundhog_core::world::clock::EPOCH_MS;
use groundhog_engine::identity::signing::KeyPair;

/// How long before the run each account is created, so that its first delegation is not in the future on any
/// clock within the tolerance.
pub const SET_UP_BEFORE_MS: u64 = 60_000;

/// The number of a node's account key, among the keys derived for it from the seed.
const ACCOUNT_KEY: u64 = 0;

/// The number of a node's first delegatee key. Each rotation uses the next number.
const FIRST_DELEGATEE_KEY: u64 = 1;

/// A node's account and its current delegatee.
#[derive(Clone, Debug)]
pub struct Identity {
    account: KeyPair,
    /// The account's DID.
    pub did: Did,
    /// The current delegated key.
    pub signer: Arc<Signer>,
    /// How often the delegatee has been replaced.
    rotations: u64,
    issued: WallMs,
}

impl Identity {
    /// Creates a node's identity. Its first delegation is issued shortly before the run begins.
    pub fn new(plan: &Plan, node: NodeId) -> Self {
        let account = key_pair(plan.seed, node, ACCOUNT_KEY);
        let did = account.public().did();
        let issued = WallMs(EPOCH_MS - SET_UP_BEFORE_MS);
        let signer = delegate(plan, node, &account, FIRST_DELEGATEE_KEY, issued);
        Self { account, did, signer, rotations: 0, issued }
    }
}

impl StreamsWorld<'_> {
    /// Replaces each delegation that has used half of its lifetime, as an application would.
    pub(in crate::world) fn renew_old_delegations(&mut self) {
        let half_ms = self.streams().plan.config.delegation_lifetime_ms / 2;
        let now = WallMs(EPOCH_MS + self.now().as_us() / 1_000);
        for node in (0..).map(NodeId).take(self.streams().nodes.len()) {
            if self.streams().nodes[node.index()].identity.issued.plus_ms(half_ms) <= now {
                self.rotate_delegatee(node);
            }
        }
    }

    /// The account with which `node` signs a message.
    pub(in crate::world) fn origin_of(&self, message: MessageId, node: NodeId) -> Did {
        let plan = &self.streams().plan;
        plan.extra_accounts
            .get(message)
            .map_or_else(|| self.account_of(node), |account| account.did(plan.seed))
    }

    /// The signer of a message from an extra account. Such an account delegates to its node's current key.
    pub(super) fn extra_signer(&self, message: MessageId) -> Option<Arc<Signer>> {
        let RunState { plan, nodes, .. } = self.streams();
        let account = plan.extra_accounts.get(message)?;
        let Identity { rotations, issued, .. } = nodes[account.node.index()].identity;
        Some(delegate(
            plan,
            account.node,
            &account.key_pair(plan.seed),
            FIRST_DELEGATEE_KEY + rotations,
            issued,
        ))
    }

    /// Delegates the node's account to a new key.
    pub(in crate::world) fn rotate_delegatee(&mut self, node: NodeId) {
        let issued = self.wall_now(node);
        let RunState { plan, nodes, .. } = self.streams_mut();
        let identity = &mut nodes[node.index()].identity;
        identity.rotations += 1;
        identity.issued = issued;
        identity.signer =
            delegate(plan, node, &identity.account, FIRST_DELEGATEE_KEY + identity.rotations, issued);
    }
}

/// Derives the node's key with this number, and delegates `account` to it from `issued` on.
fn delegate(plan: &Plan, node: NodeId, account: &KeyPair, key_number: u64, issued: WallMs) -> Arc<Signer> {
    let delegatee = key_pair(plan.seed, node, key_number);
    let expires = issued.plus_ms(plan.config.delegation_lifetime_ms);
    let network_id = NetworkId(plan.config.network_id);
    let delegation =
        Delegation::sign(account, *delegatee.public(), (issued, expires), network_id, plan.crypto);
    Arc::new(Signer::new(delegatee, delegation))
}
