//! The keys for the limits, the traffic and the topology of streams.

use groundhog_core::plan::keys::properties::prelude::*;

declare! {
    /// The limits of the streams engine.
    CONFIG ConfigKeys config {
        /// Id of the network.
        network_id = 1, 0..=4_294_967_295;
        /// Maximum number of streams in each of the sender and receiver tables.
        stream_capacity = 16_384, 1..=16_384;
        /// Maximum size of the record store, in bytes.
        store_budget_bytes = 41_943_040, 1_024..=1_099_511_627_776;
        /// Lifetime of a delegation in milliseconds. Each node's first one is already a minute old when the run starts.
        delegation_lifetime_ms = 2_592_000_000, 1..=31_536_000_000;
        /// Lifetime of a transaction in milliseconds.
        transaction_lifetime_ms = 600_000, 1..=6_000_000;
        /// If set, random clock faults are reduced so that any two clocks stay within this many milliseconds.
        clock_tolerance_ms = 3_000, groundhog_core::plan::generator::clocks::TOLERANCE_MS;
        /// Messages of each class that an origin may send per second; 0 for no quota at all.
        quota_messages_per_s = 8, COUNT;
        /// Messages that an origin may send at once after a pause.
        quota_message_burst = 32, 1..=1_000_000, needs: &[quota_messages_per_s];
        /// Bytes of data that an origin may send per second.
        quota_bytes_per_s = 4_194_304, 1..=1_099_511_627_776, needs: &[quota_messages_per_s];
        /// Bytes of data that an origin may send at once after a pause.
        quota_byte_burst = 67_108_864, 1..=1_099_511_627_776, needs: &[quota_messages_per_s];
        /// Maximum number of origins per class whose quotas are tracked.
        quota_records = 1_024, 1..=1_000_000, needs: &[quota_messages_per_s];
        /// Number of connection slots of a node. With 0, it is 2 * (161 + config.successors).
        slots = 0, 0..=10_000;
        /// Number of successors that a node has in a Chord ring. It determines the number of slots if config.slots is 0.
        successors = 3, 0..=255;
        /// The floor: the number of streams guaranteed to each slot.
        slot_floor = 32, 0..=16_384;
        /// The pool: the number of streams that all slots together may have above their floors.
        slot_pool = 3_328, 0..=16_384;
        /// Maximum number of streams introduced by mail from the node's relay inbox.
        inbox_share = 768, 0..=16_384;
        /// Maximum number of streams introduced by out-of-band signalling.
        self_share = 1_024, 0..=16_384;
        /// Sequence numbers that a sender reserves with one write, and that one crash may skip.
        lease_length = 64, 1..=1_000_000;
        /// Mails that a node keeps in custody until its application takes them. One stream has at most 64 of them.
        custody_entries = 64, 1..=4_096, needs: &[&super::MAIL.lifetime_ms],
            varying_default: Some("64, and no more mail in an absence");
        /// How long a node keeps a spent stream or mail unless it needs the room, in milliseconds. A clock that is ahead for less than this causes no later refusals.
        retention_ms = 3_600_000, 0..=86_400_000;
        /// Nodes that run without a store, and therefore refuse to send or admit anything.
        nodes_without_store = 0, COUNT;
        /// Maximum number of messages in flight on one lane. A sender also waits if the receiver has not yet handled twice this number of the lane's frames.
        lane_window = 8, 1..=groundhog_engine::streams::lanes::MAX_LANE_WINDOW as i64;
    }
}

declare! {
    /// Bursts of messages.
    LOAD LoadKeys load {
        /// Total number of bursts.
        bursts = 60, COUNT, aim: Burst, lasts: &[Messages(messages, every_us)], sends: true,
            varying_default: Some("60, or 0 with flows or scripted sends");
        /// Share of bursts between a hub and its spokes, per 1,000. The rest are between other linked nodes.
        hub_per_mille = 800, PER_MILLE, needs: &[bursts, after_quiesce_bursts], topology: Hubs;
        /// Share of bursts that go through a relay, per 1,000.
        relayed_per_mille = 0, PER_MILLE, needs: &[bursts, after_quiesce_bursts], topology: Hubs;
        /// Number of streams between each hub and its spokes. Bursts use about half of them at first, and all of them by the last wave.
        streams = 16, 1..=10_000, needs: &[bursts, after_quiesce_bursts], topology: Hubs;
        /// Number of waves per hub. The bursts of a wave start together.
        waves = 6, 1..=10_000, topology: Hubs;
        /// Maximum offset of a burst from the start of its wave, in microseconds.
        wave_spread_us = 2_000, TIME_US, needs: &[bursts], topology: Hubs;
        /// Messages per burst.
        messages = 4, 1..=1_000_000, needs: &[bursts, after_quiesce_bursts];
        /// Interval between the messages of a burst, in microseconds.
        every_us = 500, TIME_US, needs: &[bursts, after_quiesce_bursts];
        /// Payload size of each message, in bytes.
        bytes = 128, 0..=60_000_000, needs: &[bursts, after_quiesce_bursts];
        /// Number of times that each message is sent.
        copies = 1, 1..=100 => "copies" x 2 "Messages that their sender sends more than once.",
            needs: &[bursts];
        /// Interval between the copies of a message, in microseconds.
        copy_every_us = 300_000, TIME_US, needs: &[copies];
        /// Cancel the sequence reservation of every Nth message; 0 cancels none.
        cancel_reserve_every = 0, COUNT
            => "cancelled-reservations" x 2 "Callers that stop waiting for a reservation of sequence numbers.",
            needs: &[bursts];
        /// Cancel the admission of every Nth message; 0 cancels none.
        cancel_admit_every = 0, COUNT
            => "cancelled-admissions" x 2 "Callers that stop waiting for an admission.",
            needs: &[bursts];
        /// Delay before a reservation or admission is cancelled, in microseconds.
        cancel_after_us = 300, TIME_US,
            needs: &[bursts], also_needs: &[cancel_reserve_every, cancel_admit_every];
        /// Bursts after all faults have ended. Each has at most 4 messages, sent once and at most 1 ms apart.
        after_quiesce_bursts = 8, COUNT, sends: true,
            varying_default: Some("8, or 0 with flows or scripted sends");
        /// Time after which each sender changes its delegated key, in milliseconds; 0 for never.
        rotate_every_ms = 0, TIME_MS, needs: &[bursts];
    }
}

declare! {
    /// How steady traffic reaches its receiver.
    RELAYS RelayKeys traffic {
        /// Number of relays that the senders share. Each has one connection to the receiver. With 0, relays are added only if the receiver has too few slots for all senders.
        relays = 0, 0..=10_000, topology: NoRing;
        /// If 1, the senders or their relays connect to the receiver just before the traffic starts instead of at boot. They may then get slots that an earlier flood has filled with streams.
        newcomers = 0, 0..=1;
    }
}

declare! {
    /// How the lanes of a connection share its link.
    LANES LaneKeys links {
        /// A sender takes its next frame only while at most this many bytes wait for the link's bandwidth, so control can overtake the rest; 0 is unlimited.
        send_buffer_bytes = 0, 0..=1_073_741_824
            => "small-send-buffers" x 8 "Send buffers that make lanes compete for a link.";
    }
}

declare! {
    /// Link-local namespaces, delegation references, chunking and dropped connections.
    PEERS PeerKeys peers {
        /// Bursts of a namespace with its own replay protection; with 0 there is no such namespace.
        namespace_bursts = 0, COUNT, aim: Burst, lasts: &[Messages(namespace_messages, namespace_every_us)];
        /// Messages per namespace burst.
        namespace_messages = 6, 1..=1_000_000, needs: &[namespace_bursts];
        /// Interval between the messages of a namespace burst, in microseconds.
        namespace_every_us = 500, TIME_US, needs: &[namespace_bursts];
        /// Share of namespace bursts that go through a relay, if one exists, per 1,000.
        namespace_relayed_per_mille = 0, PER_MILLE, needs: &[namespace_bursts], topology: NoRing;
        /// Number of times that each namespace message is sent.
        namespace_copies = 1, 1..=100, needs: &[namespace_bursts];
        /// Interval between the copies of a namespace message, in microseconds.
        namespace_copy_every_us = 300_000, TIME_US, needs: &[namespace_bursts];
        /// How many messages carry the same payload of the namespace.
        envelopes = 1, 1..=1_000, needs: &[namespace_bursts];
        /// Share of seeds in which the namespace enforces its own message rate limit, per 1,000.
        message_limit_per_mille = 0, PER_MILLE, needs: &[namespace_bursts];
        /// Connections that are dropped and opened again while both nodes are up.
        dropped_connections = 0, COUNT => "dropped-connections" x 3,
            aim: Link, lasts: &[Ms(dropped_ms)];
        /// Time until a dropped connection reopens, in milliseconds.
        dropped_ms = 50, TIME_MS, needs: &[dropped_connections];
        /// Delegations that a sender can refer to on one connection; with 0 every frame carries its own.
        references_sent = 0, 0..=65_536;
        /// Delegations that a receiver keeps for one connection.
        references_received = 128, 1..=65_536, needs: &[references_sent];
        /// Chunk size for long messages, in bytes: at least 1,024, or 0 to disable chunking.
        chunk_bytes = 0, 0..=62_464, varying_default: Some("0, or 62464 if a message exceeds a frame");
        /// Messages of one peer that may wait for missing chunks.
        pending_messages = 512, 1..=65_536, needs: &[chunk_bytes];
        /// Maximum memory for all incomplete chunked messages, in bytes.
        reassembly_bytes = 240_000_000, 1..=1_000_000_000, needs: &[chunk_bytes];
        /// Maximum memory for one peer's incomplete chunked messages, in bytes.
        peer_reassembly_bytes = 67_500_032, 1..=1_000_000_000, needs: &[chunk_bytes];
        /// Messages of one peer that are remembered as complete.
        tombstones = 1_024, 0..=65_536, needs: &[chunk_bytes];
        /// Bursts of messages that are sent in chunks.
        long_bursts = 0, COUNT, aim: Burst, lasts: &[Messages(long_messages, long_every_us)];
        /// Messages per chunked burst.
        long_messages = 2, 1..=1_000_000, needs: &[long_bursts];
        /// Interval between the messages of a chunked burst, in microseconds.
        long_every_us = 5_000, TIME_US, needs: &[long_bursts];
        /// Payload size of each chunked message, in bytes.
        long_bytes = 100_000, 0..=59_000_000, needs: &[long_bursts];
        /// Number of times that each chunked message is sent.
        long_copies = 1, 1..=100, needs: &[long_bursts];
        /// Interval between the copies of a chunked message, in microseconds.
        long_copy_every_us = 300_000, TIME_US, needs: &[long_bursts];
        /// Messages of a class that may wait for the application; 0 for no limit.
        mailbox_messages = 0, COUNT;
        /// Bursts of truncated, padded and non-canonical frames, mixed with valid ones.
        hostile_frames = 0, COUNT, aim: Burst, lasts: &[Messages(hostile_messages, hostile_every_us)];
        /// Bursts of malformed and valid frames that are queued in all four lanes at once, so that the lanes compete.
        hostile_batches = 0, COUNT, aim: Burst, lasts: &[Messages(hostile_messages, hostile_every_us)];
        /// Bursts of reordered, repeated, incomplete and malformed chunks.
        hostile_chunks = 0, COUNT, aim: Burst, lasts: &[Messages(hostile_messages, hostile_every_us)];
        /// Bursts of namespace payloads with repeated and outdated numbers, incarnations and epochs.
        hostile_payloads = 0, COUNT,
            aim: Burst, lasts: &[Messages(hostile_messages, hostile_every_us)], needs: &[namespace_bursts];
        /// Bursts of malformed, misaddressed, forged and postdated mail from a carrier.
        hostile_mail = 0, COUNT, aim: Burst, lasts: &[Messages(hostile_messages, hostile_every_us)];
        /// Bursts of false acknowledgements, excess credit, empty transfers and false answers about delegations.
        hostile_signals = 0, COUNT, aim: Burst, lasts: &[Messages(hostile_messages, hostile_every_us)];
        /// Bursts of frames with a field that was altered after signing, a wrong marker, or a time at the edge of validity.
        hostile_fields = 0, COUNT, aim: Burst, lasts: &[Messages(hostile_messages, hostile_every_us)];
        /// Bursts of mail with the same defects, in the payload or in the holder's proof.
        hostile_mail_fields = 0, COUNT, aim: Burst, lasts: &[Messages(hostile_messages, hostile_every_us)];
        /// Bursts of valid transactions, replays and forks at the edges of the window and of integer widths.
        hostile_sequences = 0, COUNT, aim: Burst, lasts: &[Messages(hostile_messages, hostile_every_us)];
        /// Bursts of chunked messages whose ids nearly collide, or whose envelopes differ from the message in one field.
        hostile_envelopes = 0, COUNT, aim: Burst, lasts: &[Messages(hostile_messages, hostile_every_us)];
        /// Messages per hostile burst.
        hostile_messages = 50, 1..=1_000_000, needs: &[hostile_frames];
        /// Interval between the messages of a hostile burst, in microseconds.
        hostile_every_us = 2_000, TIME_US, needs: &[hostile_frames];
    }
}

declare! {
    /// The ring of nodes. Any two members can be linked, with links sampled uniformly between the bounds in `links`.
    RING RingKeys ring {
        /// Length of a successor list; 0 for no ring.
        successors = 0, 0..=15, no_swarm: DETAIL;
        /// Time between two maintenance passes of a member, in milliseconds.
        maintenance_ms = 60_000, 1..=86_400_000, no_swarm: DETAIL;
        /// Maximum number of hops per message.
        hop_budget = 64, 1..=64, no_swarm: DETAIL;
        /// Share of control and storage bursts that are lookups, whose final node is found by routing, per 1,000.
        searches_per_mille = 0, PER_MILLE, no_swarm: DETAIL;
        /// Nodes that join the ring only after the run has begun.
        outside = 0, COUNT
            => "late-joins" x 2 "Nodes that join the ring after the run has begun." with successors;
        /// Number of times that a member leaves the ring.
        leaves = 0, COUNT => "leaves" x 3 "Nodes that leave the ring." with successors;
        /// Share of leaving members that notify the others and hand off their mail, per 1,000.
        hand_off_per_mille = 500, PER_MILLE, needs: &[leaves], no_swarm: DETAIL;
        /// Duration of a hand-off, in milliseconds.
        hand_off_ms = 20, 0..=86_400_000, no_swarm: DETAIL;
        /// How long a node that left stays away, in milliseconds. It does not return after the faults have ended.
        away_ms = 600_000, TIME_MS, needs: &[leaves], no_swarm: DETAIL;
    }
}
