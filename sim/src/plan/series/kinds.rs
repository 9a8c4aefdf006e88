//! Lists every kind of fault and burst that a scenario counts, with its target and duration.

/// The type of target that one occurrence needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Subject {
    Node,
    Link,
    /// Extra messages from a sender to the receiver.
    Burst,
    /// An attack on the receiver. Only its time is chosen here.
    Attack,
    /// Its generator chooses both place and time.
    Unplaced,
}

/// The keys that set one part of an occurrence's duration.
#[derive(Clone, Copy, Debug)]
pub(super) enum Length {
    Ms(&'static str),
    Us(&'static str),
    /// A number of messages, and their interval in microseconds.
    Messages(&'static str, &'static str),
}

/// Kinds that have the same subject and duration.
pub(super) struct Kinds {
    /// The keys that count them.
    pub counts: &'static [&'static str],
    pub subject: Subject,
    pub lengths: &'static [Length],
}

/// Flood waves have a default count of 1, and exist only if this key is set.
pub(super) const FLOOD_WAVES: (&str, &str) = ("adversaries.flood_waves", "adversaries.parties");

pub(super) const DOWN: &str = "crashes.down_us";

const fn kinds(counts: &'static [&'static str], subject: Subject, lengths: &'static [Length]) -> Kinds {
    Kinds { counts, subject, lengths }
}

pub(super) const KINDS: &[Kinds] = {
    use Length::{Messages, Ms, Us};
    use Subject::{Attack, Burst, Link, Node};
    &[
        kinds(
            &[
                "crashes.at_time",
                "crashes.at_operation",
                "crashes.at_poll",
                "crashes.in_commit",
                "clocks.snapshots",
                "adversaries.put_backs",
            ],
            Node,
            &[Us(DOWN)],
        ),
        kinds(
            &[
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
            Node,
            &[Ms("disks.lasts_ms")],
        ),
        kinds(&["disks.read_only"], Node, &[Ms("disks.lasts_ms"), Us(DOWN)]),
        kinds(&["stores.bit_rot", "stores.lying_flushes"], Node, &[Ms("stores.lasts_ms"), Us(DOWN)]),
        kinds(&["stores.put_backs", "clocks.steps"], Node, &[]),
        kinds(&["clocks.drifts", "clocks.freezes", "clocks.pauses"], Node, &[Ms("clocks.lasts_ms")]),
        kinds(&["handlers.stalls", "handlers.slow_processors"], Node, &[Ms("handlers.lasts_ms")]),
        kinds(
            &[
                "network.partitions",
                "network.losses",
                "network.duplicates",
                "network.delays",
                "network.narrow",
                "network.stalled_channels",
            ],
            Link,
            &[Ms("network.lasts_ms")],
        ),
        kinds(&["peers.dropped_connections"], Link, &[Ms("peers.dropped_ms")]),
        kinds(&["adversaries.reconnects"], Link, &[Us("adversaries.away_us")]),
        kinds(&["load.bursts"], Burst, &[Messages("load.messages", "load.every_us")]),
        kinds(&["scenes.floods"], Burst, &[Messages("scenes.flood", "scenes.every_us")]),
        kinds(
            &["scenes.stalled_classes", "scenes.stalled_channels", "scenes.stalled_receivers"],
            Burst,
            &[Ms("scenes.lasts_ms")],
        ),
        kinds(
            &["peers.namespace_bursts"],
            Burst,
            &[Messages("peers.namespace_messages", "peers.namespace_every_us")],
        ),
        kinds(&["peers.long_bursts"], Burst, &[Messages("peers.long_messages", "peers.long_every_us")]),
        kinds(
            &[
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
            Burst,
            &[Messages("peers.hostile_messages", "peers.hostile_every_us")],
        ),
        kinds(&[FLOOD_WAVES.0], Attack, &[Messages("adversaries.flood_keys", "adversaries.flood_every_us")]),
        kinds(&["load.replays", "adversaries.replays"], Attack, &[]),
    ]
};

/// Any other key that counts faults, such as `store.records_removed`.
pub(super) const OTHERS: Kinds = kinds(&[], Subject::Unplaced, &[]);
