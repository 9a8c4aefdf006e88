//! Sample events of namespaces, delegation references, chunks and mailboxes.
//!
//! Each group varies one field at a time, so that an encoding that omits a field makes two samples equal. The
//! values have no other meaning. A test fixes the fingerprint of all samples, so their order matters.

use super::*;

pub(super) fn link_events() -> Vec<Event<'static>> {
    let observed_at = |node, life, event| Event::Seen(Observed::Link { node, life, event });
    let acted =
        |message, digest_byte, refused| LinkEvent::Acted { message, payload: [digest_byte; 32], refused };
    let chunk = |message, outcome, cost_bytes, pending, expired, overflowed| LinkEvent::Chunk {
        message,
        outcome,
        cost_bytes,
        pending,
        expired,
        overflowed,
    };
    let first_message = Some(message(0));
    let second_message = Some(message(1));
    let events = [
        // A namespace acts on a payload or refuses it: message, byte of the payload's digest, refusal.
        acted(first_message, 1, None),
        acted(None, 1, None),
        acted(first_message, 2, None),
        acted(first_message, 1, Some("already-acted")),
        acted(first_message, 1, Some("other-epoch")),
        // A sender refers to delegations, and the receiver resolves them or reports whether it knows them.
        LinkEvent::Referenced { message: first_message, to: NODE, references: 1 },
        LinkEvent::Referenced { message: second_message, to: NODE, references: 1 },
        LinkEvent::Referenced { message: first_message, to: OTHER_NODE, references: 1 },
        LinkEvent::Referenced { message: first_message, to: NODE, references: 2 },
        LinkEvent::Resolved { frame: FrameNumber(0), references: 1 },
        LinkEvent::Resolved { frame: FrameNumber(1), references: 1 },
        LinkEvent::Resolved { frame: FrameNumber(0), references: 2 },
        LinkEvent::Told { peer: NODE, known: true },
        LinkEvent::Told { peer: OTHER_NODE, known: true },
        LinkEvent::Told { peer: NODE, known: false },
        // A chunk arrives: message, outcome, bytes held, and pending, expired and overflowed messages.
        chunk(first_message, "waits", 1, 1, 0, 0),
        chunk(second_message, "waits", 1, 1, 0, 0),
        chunk(first_message, "complete", 1, 1, 0, 0),
        chunk(first_message, "waits", 2, 1, 0, 0),
        chunk(first_message, "waits", 1, 2, 0, 0),
        chunk(first_message, "waits", 1, 1, 1, 0),
        chunk(first_message, "waits", 1, 1, 0, 1),
        // A full mailbox drops a message.
        LinkEvent::Dropped { message: first_message },
        LinkEvent::Dropped { message: None },
    ];
    let at_other_node_or_boot = [(OTHER_NODE, BOOT), (NODE, OTHER_BOOT)]
        .map(|(node, life)| observed_at(node, life, LinkEvent::Dropped { message: first_message }));
    events.into_iter().map(|event| observed_at(NODE, BOOT, event)).chain(at_other_node_or_boot).collect()
}
