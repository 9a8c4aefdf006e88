//! The keys that the simulator adds to a program's own, and those of an external program.

use super::CRASHES;
use super::properties::prelude::*;
use crate::plan::Notation;
use crate::plan::generator::clocks::TOLERANCE_MS;

/// 100 % in millionths of a percent, which is how a decimal key stores it.
pub(crate) const HUNDRED_PERCENT: i64 = 100 * Notation::ONE;

/// The limit of a stall or a recovery. A run that makes no progress for twice as long counts as stuck.
pub(crate) const MAX_DRILL_MS: i64 = 300_000;

/// The highest value of `attacks.long_run_messages`.
pub(crate) const MAX_LONG_RUN_MESSAGES: u32 = 50_000;

declare! {
    /// Messages and replays.
    LOAD LoadKeys load {
        /// Total number of bursts. Each goes from one node to a linked node.
        bursts = 20, COUNT, aim: Burst, lasts: &[Messages(messages, every_us)], sends: true,
            varying_default: Some("20, or 0 with flows or scripted sends");
        /// Number of messages in a burst.
        messages = 50, 1..=1_000_000, needs: &[bursts, after_quiesce_bursts];
        /// Interval between the messages of a burst, in microseconds.
        every_us = 1_000, TIME_US, needs: &[bursts, after_quiesce_bursts];
        /// Payload size of a message, in bytes.
        bytes = 128, MESSAGE_BYTES, needs: &[bursts, after_quiesce_bursts];
        /// Number of bursts after all faults have ended.
        after_quiesce_bursts = 4, COUNT, sends: true,
            varying_default: Some("4, or 0 with flows or scripted sends");
        /// Recorded packets that an attacker replays.
        replays = 20, COUNT => "replays" x 3,
            aim: Attack, varying_default: Some("20, or 0 with flows or scripted sends");
        /// Delay between a packet and its replay, in milliseconds; 0 picks any time.
        replay_after_ms = 0, TIME_MS, needs: &[replays];
        /// Replays per 1,000 in which the attacker alters unsigned parts of the packet. With an `[attacks]` section, at least as many altered copies arrive just before or after their originals.
        altered_per_mille = 0, PER_MILLE, needs: &[replays];
        /// Replays per 1,000 that are reflected to the packet's sender.
        returned_per_mille = 0, PER_MILLE, needs: &[replays];
    }
}

declare! {
    /// Faults that corrupt or roll back stored data.
    STORES StoreKeys stores {
        /// Periods in which every write has one bit flipped. Each ends with a crash.
        bit_rot = 0, COUNT => "bit-rot" x 3,
            aim: Node, lasts: &[Ms(lasts_ms), Us(&CRASHES.down_us)], exec: IfTraced;
        /// Periods in which flushes (fsync) report success but do nothing. Each ends with a power failure.
        lying_flushes = 0, COUNT => "lying-flushes" x 3,
            aim: Node, lasts: &[Ms(lasts_ms), Us(&CRASHES.down_us)], exec: IfTraced;
        /// Length of a period of bit rot or lying flushes, in milliseconds.
        lasts_ms = 200, TIME_MS, needs: &[bit_rot];
        /// Disks that are restored from an earlier snapshot.
        put_backs = 0, COUNT => "restored-snapshots" x 3,
            aim: Node, exec: IfTraced;
        /// Age of a restored snapshot, in milliseconds.
        put_back_ms = 1_000, TIME_MS, needs: &[put_backs];
    }
}

declare! {
    /// What the protection guarantees. By default, no node ever acts on a message twice or refuses a new one that is in order.
    GUARANTEE GuaranteeKeys guarantee {
        /// With `node`, each node may act on a message once. With `group`, only one of all nodes may act on it, and packets are also replayed to nodes other than their receiver.
        scope = 0, 0..=1, notation: Words(&["node", "group"]), needs: &[&LOAD.replays];
        /// How long replays must be refused, in milliseconds; 0 is forever. Packets are also replayed shortly before this time is up.
        horizon_ms = 0, TIME_MS, needs: &[&LOAD.replays];
        /// When guarantee.horizon_ms starts to count. With `accept`, it counts from the acceptance of a message. With `last-seen`, it starts again whenever a duplicate is refused.
        horizon_from = 0, 0..=1, notation: Words(&["accept", "last-seen"]), needs: &[horizon_ms];
        /// What a node may do with a new packet that arrives in order. With `accept`, it must accept it. With `challenge`, it may ask the sender to retry with a fresh token after a boot, and with `always-challenge` at any time. With `may-refuse`, it may refuse it.
        new_packets = 0, 0..=3, notation: Words(&["accept", "challenge", "may-refuse", "always-challenge"]);
        /// Maximum percentage of new messages that may be refused in one run, including reordered ones. Fractions are allowed.
        max_refused_percent = 100_000_000, 0..=HUNDRED_PERCENT, notation: Decimal;
        /// With `remember`, replays must be refused across restarts. With `forget`, a node may act on a message again once it or its server has restarted.
        restarts = 0, 0..=1, notation: Words(&["remember", "forget"]);
    }
}

declare! {
    /// Attacks that wait for an event, or that need the program's cooperation.
    ATTACKS AttackKeys attacks {
        /// Number of each sender's latest accepted packets that are replayed when the faults have ended, together with some older ones.
        final_replays = 0, 0..=4_000;
        /// In every Nth seed, one node sends a burst of attacks.long_run_messages messages to another; 0 disables this. The period with faults is extended by the length of the burst. If guarantee.restarts is `forget`, the burst follows the faults instead.
        long_run_every = 0, COUNT;
        /// Number of messages in the burst that attacks.long_run_every adds.
        long_run_messages = 1_100, 1..=MAX_LONG_RUN_MESSAGES as i64;
        /// Forged packets, if the program declares that it authenticates packets.
        forgeries = 4, COUNT;
        /// Messages that their sender sends again although they were accepted, if the program declares retries. If the request file of an HTTP service sets `acknowledged`, this many acknowledgements are lost, which causes the retries.
        retries = 4, COUNT;
        /// In every Nth seed, one sender's packet numbers jump from one power of two to the next, to expose truncation and overflow; 0 disables this. The program must declare `number_bits`. The period with faults is extended to fit these packets.
        number_gaps_every = 4, COUNT, varying_default: Some("4, or 0 with flows or scripted sends");
    }
}

declare! {
    /// The external program.
    EXEC ExecKeys exec {
        /// Number of each sender's latest accepted packets that are replayed to a node when it restarts from a crash at a planned time, such as those of crashes.at_time. They are also replayed when the faults end. For other crashes, see crashes.recent_replays.
        recent_replays = 4, 0..=1_000;
        /// If set, random clock faults are reduced so that any two clocks stay within this many milliseconds.
        clock_tolerance_ms = 5_000, TOLERANCE_MS;
        /// A number that the program receives in its `open` request, such as a window size for `groundhog size` to vary.
        parameter = 0, 0..=(1 << 53) - 1;

        // A plan omits the keys from here on if they have their defaults.
        /// The program's own CPU time for each send and packet request, in microseconds. Its real CPU time is not measured.
        cpu_us = 0, WAIT_US;
        /// If 1, the file operations and server calls of a starting program take simulated time. If 0, they take none, so no message or fault reaches a node while it starts.
        timed_boots = 0, 0..=1;
        /// Packets that a concurrent program or an HTTP service gets twice at the same time.
        overlaps = 0, COUNT;
        /// If 1, about half of the seeds have a failed write or flush, and a crash after it. This applies only if the scenario has other crashes, and only to those of disks.errors, disks.no_space and disks.failed_flushes that it does not set.
        disk_errors = 0, 0..=1, exec: IfTraced;
        /// If 1, half of the replies that reach a retrying sender are lost until the faults end. Unless the program declares lossy_replies, this applies only to acknowledged messages, and only if the scenario has crashes.
        lost_replies = 0, 0..=1;
        /// After the faults, a new sender whose clock is this far ahead sends one message, in milliseconds; 0 disables it. The program may refuse that message, but must then treat those of the other senders as before. It does not apply to HTTP services.
        sender_ahead_ms = 0, TIME_MS;
        /// Date on which the clocks of the program and its server start, at midnight UTC.
        start_date = 20_454, 10_957..=47_482, notation: Date;
    }
}

declare! {
    /// The server that the replicas of an external program share, if `--server` is given.
    SERVER ServerKeys server {
        /// Longest time that a call or a reply takes between a replica and the server, in microseconds. The shortest is a fifth of it.
        latency_us = 500, WAIT_US;
        /// Packets that are also sent to a second replica while the first is deciding them. Either one copy arrives together with the original, or copies arrive after the first replica's calls to the server. Unless this is 0, odd seeds also hold a request at each of its calls, and seeds 2, 6, 10 and so on let one finish between two calls of a waiting copy.
        races = 0, COUNT;
        /// Periods in which one replica or all of them lose their connections to the server and cannot make new ones.
        outages = 0, COUNT;
        /// Replies that are lost together with their connection, after the server has run the call.
        lost_replies = 0, COUNT;
        /// Periods in which the calls of one replica are delayed.
        slow_calls = 0, COUNT;
        /// Delay of a slow call, in microseconds. From one second on, it also replaces the sender's timeout as the limit for holding a request.
        delay_us = 3_000, TIME_US;
        /// Length of an outage or of a period with slow calls, in milliseconds.
        lasts_ms = 20, TIME_MS;
        /// After the other faults, one replica is cut off from the server while it decides a packet. This is the longest time for which that lasts, in milliseconds; 0 disables it. It ends earlier if the replica answers the packet.
        stall_ms = 0, 0..=MAX_DRILL_MS;
        /// Time within which every replica must accept a new packet after the faults have ended, in milliseconds. With 0, a replica gets no time to recover: it may refuse a new packet only if a server call for that packet failed. An HTTP service has this long to acknowledge each message, and this long to commit its effect; for a service, 0 means 60 s. If you do not set this key, an effect that is up to server.redelivery_ms later is reported as late, but does not fail the run.
        recovery_ms = 60_000, TIME_MS;
        /// Time within which the queue of an HTTP service redelivers an interrupted job, in milliseconds. A missing effect is awaited for this long after server.recovery_ms. Seeds 1, 5, 9 and so on also watch a worker for this long, in case it repeats an effect.
        redelivery_ms = 7_200_000, TIME_MS;
    }
}
