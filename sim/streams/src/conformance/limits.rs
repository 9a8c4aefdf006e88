//! Drives components of their own across the limits that a node's traffic cannot reach cheaply, such as a message of
//! 64 MB. Their usual models judge each call, and no event is recorded.

use super::Auditor;
use super::namespace::{MAX_ORIGINS, NAME, NamespaceModel, NamespacePayload};
use super::reassembly::ReassemblyModel;
use super::scheduler::CheckedOutbound;
use crate::model::lifespan::CLOCK_TOLERANCE_MS;
use crate::model::specified::{MAX_LIFETIME_MS, REASSEMBLY};
use bytes::Bytes;
use groundhog_engine::bugs::Bugs;
use groundhog_engine::identity::Did;
use groundhog_engine::streams::chunks::{Chunk, Envelope, Reassembled, Reassembly, ReassemblyLimits};
use groundhog_engine::streams::key::Class;
use groundhog_engine::streams::lanes::LanesConfig;
use groundhog_engine::streams::link_local::{Epoch, ReferenceNamespace};
use groundhog_engine::streams::transaction::TransactionId;
use groundhog_engine::units::{Sequence, WallMs};
use smallvec::SmallVec;

/// Sends chunks of one byte that are at and just beyond each limit on time and length. In a node, the verifier
/// refuses such times first.
pub fn of_reassembly(now: WallMs, auditor: Auditor) {
    let limits = ReassemblyLimits { message_bytes: 2, ..REASSEMBLY };
    let mut reassembly = Reassembly::new(limits);
    let mut model = ReassemblyModel::new(limits, auditor);
    let peer = numbered_account(0);
    for (id, ahead_ms, lifetime_ms) in [
        (0, CLOCK_TOLERANCE_MS, MAX_LIFETIME_MS),
        (1, CLOCK_TOLERANCE_MS + 1, MAX_LIFETIME_MS),
        (2, CLOCK_TOLERANCE_MS, MAX_LIFETIME_MS + 1),
    ] {
        let total = 4;
        for position in 0..total {
            let envelope = Envelope {
                origin: peer,
                id: TransactionId([id; 16]),
                sequence: Sequence(0),
                issued: now.plus_ms(ahead_ms),
                lifetime_ms,
                chunk: Chunk { position, total, data: Bytes::from_static(&[0]) },
            };
            let outcome = match reassembly.take(peer, &envelope, now) {
                Ok(Reassembled::Waits) => "waits",
                Ok(_) => "ended",
                Err(rejected) => rejected.id(),
            };
            model.check(peer, &envelope, now, outcome, &reassembly);
        }
    }
}

/// Fills a namespace with origins, offers it one more, and then checks that it still serves the first.
pub fn of_namespace(auditor: Auditor) {
    let epoch = Epoch([1; 16]);
    let mut namespace = ReferenceNamespace::open(NAME, epoch).expect("the name is valid");
    let mut model = NamespaceModel::new(epoch, 1, auditor);
    let payload =
        |number| Bytes::from(NamespacePayload { epoch, incarnation: 1, number, content: b"" }.encode());
    let first = payload(0);
    let second = payload(1);
    let new_origins = (0..=MAX_ORIGINS).map(|origin| (origin, &first));
    for (origin, data) in new_origins.chain([(0, &first), (0, &second)]) {
        let origin = numbered_account(origin as u16);
        model.check_received(origin, data, &namespace.act(origin, data));
    }
}

/// Offers each lane a transfer that does not fit, one that fills its queue, and one more after a frame has left.
pub fn of_lane_queues(auditor: Auditor) {
    let config = LanesConfig { pool_channels: 1, queue_max_frames: 3, bugs: Bugs::NONE };
    let mut outbound = CheckedOutbound::new(config, /* window */ 1, auditor);
    for class in Class::ALL {
        for frames in [2, 2, 1, 1] {
            outbound.push(class, std::iter::repeat_n((), frames).collect());
        }
        outbound.next_frame();
        outbound.push(class, SmallVec::from([()]));
    }
}

fn numbered_account(number: u16) -> Did {
    let mut account = [0; 20];
    account[..2].copy_from_slice(&number.to_be_bytes());
    Did(account)
}
