//! Lists every kind of fault and burst that a scenario counts, with the type of its target and the keys that
//! set its duration. A kind is identified by the path of the key that counts it, such as `crashes.at_time`.
//!
//! The generator uses this table to aim faults at steady traffic, and to make a run long enough for them. The
//! section `[scenes]` holds stalls and floods that test whether one class or channel is isolated from the
//! others.

/// The type of target that one fault or burst needs: what the generator must choose for it to act on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Subject {
    Node,
    Link,
    /// Extra messages from a sender to the receiver.
    Burst,
    /// An attack on the receiver. Only its time is chosen in advance.
    Attack,
    /// Not aimed at steady traffic: its generator chooses both target and time.
    Unplaced,
}

/// One part of the duration of a fault or burst. Each string is the path of a scenario key.
#[derive(Clone, Copy, Debug)]
pub(super) enum DurationPart {
    /// A time in milliseconds.
    Ms(&'static str),
    /// A time in microseconds.
    Us(&'static str),
    /// A number of messages times their interval in microseconds.
    Messages { count: &'static str, interval_us: &'static str },
}

/// Kinds that have the same subject and duration.
pub(super) struct KindGroup {
    /// For each kind, the key that counts it.
    pub count_keys: &'static [&'static str],
    pub subject: Subject,
    /// The parts that add up to the duration. Empty for an instantaneous fault.
    pub duration: &'static [DurationPart],
}

/// The key that counts the waves of a flood. Its default is 1, but there is no flood without
/// [`FLOOD_PARTIES_KEY`].
pub(super) const FLOOD_WAVES_KEY: &str = "adversaries.flood_waves";

/// The key that counts the attackers that flood, and so enables floods.
pub(super) const FLOOD_PARTIES_KEY: &str = "adversaries.parties";

/// The key of the downtime after a crash. It is part of the duration of every fault that restarts its node.
pub(super) const DOWNTIME_KEY: &str = "crashes.down_us";

pub(super) const KIND_GROUPS: &[KindGroup] = {
    use DurationPart::{Messages, Ms, Us};
    use Subject::{Attack, Burst, Link, Node};
    &[
        KindGroup {
            count_keys: &[
                "crashes.at_time",
                "crashes.at_operation",
                "crashes.at_poll",
                "crashes.in_commit",
                "clocks.snapshots",
                "adversaries.put_backs",
            ],
            subject: Node,
            duration: &[Us(DOWNTIME_KEY)],
        },
        KindGroup {
            count_keys: &[
                "disks.failing_batches",
                "disks.errors",
                "disks.no_space",
                "disks.failed_flushes",
                "disks.failed_directory_flushes",
                "disks.slow",
                "disks.stuck",
                "disks.write_backs",
                "disks.misdirected",
            ],
            subject: Node,
            duration: &[Ms("disks.lasts_ms")],
        },
        KindGroup {
            count_keys: &["disks.read_only"],
            subject: Node,
            duration: &[Ms("disks.lasts_ms"), Us(DOWNTIME_KEY)],
        },
        KindGroup {
            count_keys: &["stores.bit_rot", "stores.lying_flushes"],
            subject: Node,
            duration: &[Ms("stores.lasts_ms"), Us(DOWNTIME_KEY)],
        },
        KindGroup { count_keys: &["stores.put_backs", "clocks.steps"], subject: Node, duration: &[] },
        KindGroup {
            count_keys: &["clocks.drifts", "clocks.freezes", "clocks.pauses"],
            subject: Node,
            duration: &[Ms("clocks.lasts_ms")],
        },
        KindGroup {
            count_keys: &["handlers.stalls", "handlers.slow_processors"],
            subject: Node,
            duration: &[Ms("handlers.lasts_ms")],
        },
        KindGroup {
            count_keys: &[
                "network.partitions",
                "network.losses",
                "network.duplicates",
                "network.delays",
                "network.narrow",
                "network.stalled_channels",
            ],
            subject: Link,
            duration: &[Ms("network.lasts_ms")],
        },
        KindGroup {
            count_keys: &["peers.dropped_connections"],
            subject: Link,
            duration: &[Ms("peers.dropped_ms")],
        },
        KindGroup {
            count_keys: &["adversaries.reconnects"],
            subject: Link,
            duration: &[Us("adversaries.away_us")],
        },
        KindGroup {
            count_keys: &["load.bursts"],
            subject: Burst,
            duration: &[Messages { count: "load.messages", interval_us: "load.every_us" }],
        },
        KindGroup {
            count_keys: &["scenes.floods"],
            subject: Burst,
            duration: &[Messages { count: "scenes.flood", interval_us: "scenes.every_us" }],
        },
        KindGroup {
            count_keys: &["scenes.stalled_classes", "scenes.stalled_channels", "scenes.stalled_receivers"],
            subject: Burst,
            duration: &[Ms("scenes.lasts_ms")],
        },
        KindGroup {
            count_keys: &["peers.namespace_bursts"],
            subject: Burst,
            duration: &[Messages {
                count: "peers.namespace_messages",
                interval_us: "peers.namespace_every_us",
            }],
        },
        KindGroup {
            count_keys: &["peers.long_bursts"],
            subject: Burst,
            duration: &[Messages { count: "peers.long_messages", interval_us: "peers.long_every_us" }],
        },
        KindGroup {
            count_keys: &[
                "peers.hostile_frames",
                "peers.hostile_batches",
                "peers.hostile_chunks",
                "peers.hostile_payloads",
                "peers.hostile_mail",
                "peers.hostile_signals",
                "peers.hostile_fields",
                "peers.hostile_mail_fields",
                "peers.hostile_sequences",
                "peers.hostile_envelopes",
            ],
            subject: Burst,
            duration: &[Messages { count: "peers.hostile_messages", interval_us: "peers.hostile_every_us" }],
        },
        KindGroup {
            count_keys: &[FLOOD_WAVES_KEY],
            subject: Attack,
            duration: &[Messages {
                count: "adversaries.flood_keys",
                interval_us: "adversaries.flood_every_us",
            }],
        },
        KindGroup { count_keys: &["load.replays", "adversaries.replays"], subject: Attack, duration: &[] },
    ]
};

/// The group of any other key that counts faults, such as `store.records_removed`.
pub(super) const UNLISTED_KINDS: KindGroup =
    KindGroup { count_keys: &[], subject: Subject::Unplaced, duration: &[] };
