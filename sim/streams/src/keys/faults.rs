//! The keys for the faults and attacks that only streams has.

use groundhog_core::plan::keys::CRASHES;
use groundhog_core::plan::keys::properties::prelude::*;

declare! {
    /// Stalls of one class or channel, each with traffic that tests its isolation.
    SCENES SceneKeys scenes {
        /// Share of quiet seeds, whose only faults are these stalls, each lasting to the end of the run, per 1,000.
        quiet_per_mille = 0, PER_MILLE, no_swarm: DETAIL;
        /// Length of the period with faults in a quiet seed, in milliseconds.
        quiet_chaos_ms = 4_000, 1..=604_800_000, needs: &[quiet_per_mille], no_swarm: DETAIL;
        /// Stalls of one class's handler until its frames queue up, while the other classes keep sending.
        stalled_classes = 0, COUNT
            => "scenes-stalled-class" x 2 "Stalls of one class's handler while the other classes keep sending.",
            aim: Burst, lasts: &[Ms(lasts_ms)], sends: true;
        /// Stalls of one channel while all classes keep sending.
        stalled_channels = 0, COUNT
            => "scenes-stalled-channel" x 2 "Stalls of one channel while all classes keep sending.",
            aim: Burst, lasts: &[Ms(lasts_ms)], sends: true;
        /// Stalls of one channel's receiver during a long burst.
        stalled_receivers = 0, COUNT
            => "scenes-stalled-receiver" x 2 "Stalls of one channel's receiver during a long burst.",
            aim: Burst, lasts: &[Ms(lasts_ms)], sends: true;
        /// Messages sent in the stalled class.
        behind = 26, 1..=10_000, needs: &[stalled_classes, stalled_channels], no_swarm: DETAIL;
        /// Messages sent in each other class during a stall.
        beside = 20, 1..=10_000,
            needs: &[stalled_classes, stalled_channels, stalled_receivers], no_swarm: DETAIL;
        /// Long bursts of one class, close together.
        floods = 0, COUNT => "floods" x 2 "Long bursts of messages of one class, close together.",
            aim: Burst, lasts: &[Messages(flood, every_us)], sends: true;
        /// Messages per long burst.
        flood = 160, 1..=100_000, needs: &[floods, stalled_receivers], no_swarm: DETAIL;
        /// Interval between messages during a stall or long burst, in microseconds.
        every_us = 100, TIME_US,
            needs: &[floods, stalled_classes, stalled_channels, stalled_receivers], no_swarm: DETAIL;
        /// Duration of a stall, in milliseconds.
        lasts_ms = 400, TIME_MS, needs: &[stalled_classes], no_swarm: DETAIL;
    }
}

declare! {
    /// Faults of handlers and processors.
    HANDLERS HandlerKeys handlers {
        /// Periods in which a node's handler for one class is stalled.
        stalls = 0, COUNT => "stalled-handlers" x 3,
            aim: Node, lasts: &[Ms(lasts_ms)];
        /// Periods in which the processors of a node are slow.
        slow_processors = 0, COUNT => "slow-processors" x 3,
            aim: Node, lasts: &[Ms(lasts_ms)];
        /// Time multiplier of a slow processor.
        slow_factor = 8, 2..=100_000, needs: &[slow_processors], no_swarm: DETAIL;
        /// Duration of a handler or processor fault, in milliseconds.
        lasts_ms = 200, TIME_MS, needs: &[stalls], no_swarm: DETAIL;
    }
}

declare! {
    /// Attackers, who record every frame.
    ADVERSARIES AdversaryKeys adversaries {
        /// Number of recorded frames that an attacker replays.
        replays = 0, COUNT => "replays" x 3 "Recorded frames that an attacker sends again.",
            aim: Attack;
        /// Share of replays that use another lane, per 1,000.
        other_lane_per_mille = 200, PER_MILLE, needs: &[replays], no_swarm: DETAIL;
        /// Chance, per 1,000 for each other neighbour of the attacker, that a replay goes to that neighbour instead. The attacker changes only the frame's routing header, which is not signed.
        readdressed_per_mille = 0, PER_MILLE, needs: &[replays], topology: NoRing, no_swarm: DETAIL;
        /// Attackers that each flood one node with transactions from new accounts.
        parties = 0, 0..=64, no_swarm: DETAIL;
        /// Nodes of the first attacker, each with a connection to its victim.
        party_slots = 1, 1..=1_000, needs: &[parties], no_swarm: DETAIL;
        /// Each attacker after the first has this many times as many nodes as the previous one.
        party_factor = 8, 1..=64, needs: &[parties], no_swarm: DETAIL;
        /// New accounts per attacker node.
        flood_keys = 100, 0..=100_000
            => "origin-floods" x 3 "New accounts with which an attacker floods a node." with parties,
            needs: &[parties];
        /// Interval between the transactions of one attacker node, in microseconds.
        flood_every_us = 1_000, TIME_US, needs: &[parties], no_swarm: DETAIL;
        /// Number of waves in a flood.
        flood_waves = 1, 1..=100,
            aim: Attack, lasts: &[Messages(flood_keys, flood_every_us)], needs: &[parties], no_swarm: DETAIL,
            flooders: Some(parties);
        /// Interval between flood waves, in milliseconds.
        flood_wave_ms = 5_000, TIME_MS, needs: &[parties], also_needs: &[flood_waves], no_swarm: DETAIL,
            varying_default: Some("5000, or with traffic an even spacing");
        /// Share of attacker nodes that send through an honest neighbour of their victim, per 1,000.
        flood_relayed_per_mille = 0, PER_MILLE, needs: &[parties], no_swarm: DETAIL;
        /// Share of flood accounts that send a second transaction through an honest neighbour of their victim, per 1,000.
        flood_again_per_mille = 0, PER_MILLE, needs: &[parties], topology: NoRing, no_swarm: DETAIL;
        /// Share of floods in the application class, whose streams expire only after seven days, per 1,000.
        flood_application_per_mille = 0, PER_MILLE, needs: &[parties], no_swarm: DETAIL;
        /// How far ahead of its clock an attacker dates its transactions, in milliseconds.
        flood_stamp_ms = 0, -86_400_000..=86_400_000, needs: &[parties], no_swarm: DETAIL;
        /// Share of floods with a forged signature or delegation, per 1,000.
        forged_per_mille = 0, PER_MILLE
            => "forged-floods" x 3 "Floods with a forged signature or delegation." with flood_keys,
            needs: &[parties];
        /// Number of times that an attacker closes all connections to its victim and reopens them, so that it can get other slots.
        rotations = 0, COUNT
            => "rotations" x 3 "Times at which an attacker closes its connections and opens them again." with parties,
            topology: NoRing;
        /// Connections between honest nodes that are closed and opened again.
        reconnects = 0, COUNT => "reconnects" x 3,
            aim: Link, lasts: &[Us(away_us)], topology: NoRing;
        /// How long a connection stays closed, in microseconds.
        away_us = 20_000, TIME_US, needs: &[reconnects, rotations], no_swarm: DETAIL;
        /// Control messages that each attacker sends to its victim from new accounts, outside any connection. Their streams count against config.self_share.
        signals = 0, COUNT
            => "signals" x 3 "Out-of-band signals that an attacker sends to its victim." with parties;
        /// Sending nodes whose disk is restored from an earlier backup.
        put_backs = 0, COUNT => "put-backs" x 2 "Nodes whose disk is restored from an earlier backup.",
            aim: Node, lasts: &[Us(&CRASHES.down_us)], topology: NoRing;
        /// Sending nodes of which a second copy is started, with a copy of its disk and the same account.
        second_runtimes = 0, COUNT
            => "second-runtimes" x 2 "Nodes of which a second copy runs under the same account.";
        /// Periods into which each flood wave is divided. In each, honest nodes send to the victim in all classes, one of its handlers or channels stalls, and it crashes.
        flood_episodes = 0, 0..=64,
            needs: &[parties],
            topology: NoRing,
            no_swarm: "an episode adds honest traffic, which swarm does not scale";
    }
}

declare! {
    /// Mail that carriers hold for offline nodes.
    MAIL MailKeys mail {
        /// How long a carrier keeps mail, in milliseconds; with 0 no mail is held.
        lifetime_ms = 0, TIME_MS, example: Some("7d"), no_swarm: DETAIL,
            varying_default: Some("0, or 7d with scripted mail");
        /// Maximum total size of the mail at one carrier, in bytes.
        carrier_bytes = 1_048_576, 1..=1_099_511_627_776, needs: &[lifetime_ms], no_swarm: DETAIL;
        /// How often a node fetches its mail, in milliseconds.
        drain_every_ms = 60_000, 1..=604_800_000, needs: &[lifetime_ms], no_swarm: DETAIL,
            varying_default: Some("60000, or 1000 with scripted mail");
        /// How long an application waits before it takes mail, in microseconds.
        take_after_us = 20_000, TIME_US, needs: &[lifetime_ms], no_swarm: DETAIL;
        /// Share of the admissions, dispatches and takes of mail that the application cancels until the faults end, per 1,000.
        cancel_per_mille = 0, PER_MILLE, needs: &[lifetime_ms], no_swarm: DETAIL;
        /// Periods in which a hub is offline while mail is sent to it. It fetches the mail when it returns.
        absences = 0, COUNT
            => "mail-absences" x 2 "Periods in which a node is away while mail for it arrives." with lifetime_ms,
            topology: Hubs, sends: true, absence: Some(Absence { away_ms, fetch_every_ms: drain_every_ms });
        /// Number of origins that send mail during an absence.
        origins = 3, 1..=64, needs: &[absences, stalls, resets], no_swarm: DETAIL;
        /// Mails per origin during an absence. An inbox holds 64 mails of all origins, and further ones evict the oldest.
        mails = 8, 1..=64, needs: &[absences, stalls, resets], no_swarm: DETAIL;
        /// Bytes of data in each mail of an origin. Signatures and headers add to them at a carrier.
        bytes = 64, 0..=60_000, needs: &[absences, stalls, resets], no_swarm: DETAIL;
        /// Duration of an absence, in milliseconds.
        away_ms = 400, 1..=604_800_000, needs: &[absences, stalls, resets], no_swarm: DETAIL;
        /// Share of absences followed by a crash after the mail is admitted and before it is taken, per 1,000.
        dies_per_mille = 0, PER_MILLE
            => "mail-deaths" x 3 "Nodes that crash again after mail was admitted and before it is taken." with absences;
        /// Number of new messages that one origin sends to the hub after a crash from mail.dies_per_mille. They advance the stream's replay window before the mail is delivered again.
        overtaking = 0, 0..=1_000, needs: &[dies_per_mille], no_swarm: DETAIL;
        /// Share of absences in which one carrier loses the mail, per 1,000.
        carrier_lost_per_mille = 0, PER_MILLE
            => "lost-carriers" x 3 "Absences in which one carrier loses the mail." with absences;
        /// Share of absences after which the hub temporarily cannot reach any carrier, per 1,000.
        unreachable_per_mille = 0, PER_MILLE
            => "unreachable-carriers" x 3 "Absences after which no carrier can be reached for a while." with absences;
        /// Share of absences after which the application takes no mail until the hub has crashed, per 1,000.
        refusing_per_mille = 0, PER_MILLE
            => "refusing-applications" x 3 "Absences after which the application takes no mail for a while." with absences;
        /// Share of absences in which every carrier loses the mail, per 1,000.
        lost_per_mille = 0, PER_MILLE
            => "lost-mail" x 3 "Absences in which every carrier loses the mail." with absences resets;
        /// Periods in which a hub's custody fills with 64 mails that can never be taken, because the hub crashes and every carrier loses them. More mail is then sent to the hub.
        stalls = 0, COUNT
            => "custody-stalls" x 2 "Periods in which custody fills up, its mail is lost at every carrier, and more mail arrives."
            with lifetime_ms,
            topology: Hubs;
        /// Periods in which 64 mails fill custody and an operator removes the hub's store.
        resets = 0, COUNT
            => "custody-resets" x 2 "Periods in which custody fills up and an operator removes the store." with lifetime_ms,
            topology: Hubs;
        /// Periods in which an attacker sends mail to a hub from new accounts.
        floods = 0, COUNT
            => "mail-floods" x 3 "Periods in which an attacker sends mail to a node from new accounts." with lifetime_ms,
            topology: Hubs;
        /// Mails per flood.
        flood_mails = 64, 1..=10_000, needs: &[floods], no_swarm: DETAIL;
        /// Mails per day that enter the first hub's custody and are then lost by every carrier. Fractions are allowed.
        lost_per_day = 0, 0..=1_000_000_000,
            notation: Decimal, sends: true, no_swarm: "a steady rate, like that of traffic";
        /// For how many days mail is lost at that rate. The run is extended to cover them.
        lost_for_days = 10, 1..=28, needs: &[lost_per_day], no_swarm: DETAIL;
    }
}

declare! {
    /// Operator actions and damage to stored records. Each affects a different node.
    STORE StoreKeys store {
        /// Records that are removed while their markers stay.
        records_removed = 0, COUNT => "records-removed" x 2;
        /// Markers that are removed while their records stay.
        markers_removed = 0, COUNT => "markers-removed" x 2;
        /// Records that take the file name of another.
        records_renamed = 0, COUNT => "records-renamed" x 2;
        /// Records whose file names are changed to upper case.
        upper_case = 0, COUNT => "upper-case" x 2;
        /// Pairs of records that swap their file names.
        records_swapped = 0, COUNT => "records-swapped" x 2;
        /// Records that are truncated.
        records_truncated = 0, COUNT => "records-truncated" x 2;
        /// Records with a flipped bit.
        bits_flipped = 0, COUNT => "bits-flipped" x 2;
        /// Records with a sector that cannot be read.
        unreadable = 0, COUNT => "unreadable-records" x 2;
        /// Stores whose directory cannot be listed when they are next opened.
        unlisted = 0, COUNT => "unlisted-stores" x 2 "Stores whose directory cannot be listed.";
        /// Stores that are removed while their node runs, some time before it restarts.
        roots_removed = 0, COUNT => "roots-removed" x 2 "Stores that are removed while their node runs.";
        /// Stores that are opened with a budget smaller than what they hold.
        budgets_lowered = 0, COUNT => "budgets-lowered" x 2;
        /// Stores that are removed while their node is stopped.
        stores_removed = 0, COUNT => "stores-removed" x 2;
        /// Receivers' records that an operator clears.
        cleared_receivers = 0, COUNT => "cleared-receivers" x 2;
        /// Senders' records that an operator clears.
        cleared_senders = 0, COUNT => "cleared-senders" x 2;
        /// Receiver records in a legacy format without a slot charge.
        without_charge = 0, COUNT => "records-without-charge" x 2;
        /// Snapshots of all streams, written by an older build.
        shared_snapshots = 0, COUNT => "shared-snapshots" x 2;
        /// Records that are rewritten with a valid checksum and an invalid value or header, if the store's budget has room for it.
        records_malformed = 0, COUNT => "records-malformed" x 2 "Records with a valid checksum and an invalid value.";
        /// Sender records whose lease is moved to the last sequence number.
        leases_exhausted = 0, COUNT => "leases-exhausted" x 2;
        /// Clean shutdowns of a node while it receives messages.
        shutdowns = 0, COUNT => "shutdowns" x 3;
        /// Downtime of a node after a shutdown or while its store is modified, in microseconds.
        stopped_us = 20_000, 1..=3_600_000_000, no_swarm: DETAIL;
    }
}
