//! The keys for the faults that every protection has.

use super::properties::{NO_DISK_ERRORS, prelude::*};
use crate::plan::crash_model::MAX_RECENT_REPLAYS;
use crate::plan::generator::clocks::MAX_ERROR_MS;

declare! {
    /// Crashes and power failures of nodes.
    CRASHES CrashKeys crashes {
        /// Crashes and power failures while a batch is committed. They are spread evenly over the steps of a commit, and over commits of sender and receiver records.
        in_commit = 0, COUNT
            => "deaths-in-commit" x 2 "Crashes and power failures while a batch is committed.",
            aim: Node, lasts: &[Us(down_us)],
            topology: Hubs,
            exec: Never("an external program reports no commit steps; use crashes.at_operation");
        /// Share of the in_commit crashes after which the node crashes again while it opens its store, per 1,000. If the first is a process crash just after a record was renamed, the share is at least 700.
        in_open_per_mille = 0, PER_MILLE
            => "deaths-in-open" x 3 "Crashes and power failures while a store is opened, after another one during a commit."
            with in_commit;
        /// Crashes and power failures at a disk operation.
        at_operation = 0, COUNT
            => "deaths-at-operations" x 3 "Crashes and power failures at a disk operation.",
            aim: Node, lasts: &[Us(down_us)], exec: IfTraced;
        /// Crashes and power failures at a poll, which is any point where a task of the node runs.
        at_poll = 0, COUNT
            => "deaths-at-polls" x 3 "Crashes and power failures at any point where a task of a node runs.",
            aim: Node, lasts: &[Us(down_us)];
        /// Crashes and power failures at a random time.
        at_time = 0, COUNT
            => "deaths-at-times" x 3 "Crashes and power failures at a random time.",
            aim: Node, lasts: &[Us(down_us)];
        /// Share of the at_operation, at_poll and at_time crashes that are power failures, per 1,000.
        power_per_mille = 500, PER_MILLE,
            needs: &[at_time, at_operation, at_poll], exec: IfTraced, no_swarm: DETAIL;
        /// Downtime after a crash, in microseconds.
        down_us = 50_000, TIME_US, no_swarm: DETAIL;
        /// Number of packets that an attacker replays to a node when it restarts from a crash: those that it accepted last.
        recent_replays = 4, 0..=MAX_RECENT_REPLAYS as i64, no_swarm: DETAIL;
    }
}

declare! {
    /// Disk faults.
    DISKS DiskKeys disks {
        /// Batches that fail on a slow disk while further changes are waiting for the next batch.
        failing_batches = 0, COUNT
            => "failing-batches" x 3 "Batches that fail on a slow disk while transitions are queued for the next batch.",
            aim: Node, lasts: &[Ms(lasts_ms)], topology: Hubs, exec: Never(NO_DISK_ERRORS);
        /// Share of failing batches whose node also loses power at some time while its disk is slow, per 1,000.
        power_after_failure_per_mille = 0, PER_MILLE
            => "power-after-failing-batches" x 3 "Power failures soon after a batch failed." with failing_batches;
        /// Directory flushes that fail just after marker files were created. Later batches succeed, and then the power fails, which loses any marker that is still not durable.
        lost_markers = 0, COUNT
            => "lost-markers" x 3 "A failed directory flush just after markers were created, then good batches, then a power failure.",
            topology: Hubs, exec: Never(NO_DISK_ERRORS);
        /// Directory flushes that fail, after which the store's attempts to repair the directory fail too. The process then crashes, so the next boot finds files that are visible but not durable.
        failed_repairs = 0, COUNT
            => "failed-repairs" x 3 "A failed directory flush whose repair fails too, then a process crash.",
            topology: Hubs, exec: Never(NO_DISK_ERRORS);
        /// Operations that fail with an input/output error.
        errors = 0, COUNT => "disk-errors" x 3 "Disk operations that fail with an input/output error.",
            aim: Node, lasts: &[Ms(lasts_ms)], exec: IfTraced;
        /// Periods in which a disk is full.
        no_space = 0, COUNT => "no-space" x 3 "Periods in which a disk is full.",
            aim: Node, lasts: &[Ms(lasts_ms)], exec: IfTraced;
        /// File flushes that fail.
        failed_flushes = 0, COUNT => "failed-flushes" x 3 "File flushes that fail.",
            aim: Node, lasts: &[Ms(lasts_ms)], exec: IfTraced;
        /// Directory flushes that fail.
        failed_directory_flushes = 0, COUNT => "failed-directory-flushes" x 3 "Directory flushes that fail.",
            aim: Node, lasts: &[Ms(lasts_ms)], exec: IfTraced;
        /// Directory flushes that fail and turn the file system read-only until the node restarts.
        read_only = 0, COUNT
            => "read-only-disks" x 2 "File systems that turn read-only until their node restarts.",
            aim: Node, lasts: &[Ms(lasts_ms), Us(&CRASHES.down_us)], exec: Never(NO_DISK_ERRORS);
        /// Periods in which a disk is slow.
        slow = 0, COUNT => "slow-disks" x 3 "Periods in which a disk is slow.",
            aim: Node, lasts: &[Ms(lasts_ms)], exec: IfTraced;
        /// Latency multiplier of a slow disk.
        slow_factor = 10, 2..=100_000, needs: &[slow, failing_batches], no_swarm: DETAIL;
        /// Periods in which disk operations hang.
        stuck = 0, COUNT => "stuck-disks" x 3 "Disk operations that hang for a while.",
            aim: Node, lasts: &[Ms(lasts_ms)], exec: Never(NO_DISK_ERRORS);
        /// Times at which the operating system writes cached data to the disk.
        write_backs = 0, COUNT
            => "write-backs" x 3 "Times at which the operating system writes cached data to the disk.",
            aim: Node, lasts: &[Ms(lasts_ms)], exec: IfTraced;
        /// Writes of which one sector lands in another file.
        misdirected = 0, COUNT => "misdirected-writes" x 2 "Writes of which one sector lands in another file.",
            aim: Node, lasts: &[Ms(lasts_ms)], exec: IfTraced;
        /// Share of injected disk errors that are followed by another one in the next few operations, per 1,000.
        second_errors_per_mille = 0, PER_MILLE,
            needs: &[
                errors, failing_batches, lost_markers, failed_repairs, no_space, failed_flushes, failed_directory_flushes, read_only,
                stuck
            ],
            no_swarm: DETAIL, exec: Never(NO_DISK_ERRORS);
        /// Duration of a disk fault, in milliseconds.
        lasts_ms = 200, TIME_MS, needs: &[slow], no_swarm: DETAIL,
            varying_default: Some("200, in which an error fails only a few operations");
    }
}

declare! {
    /// Temporary network faults.
    NETWORK NetworkKeys network {
        /// Periods in which a link is partitioned.
        partitions = 0, COUNT => "partitions" x 3 "Temporary partitions of a link.",
            aim: Link, lasts: &[Ms(lasts_ms)];
        /// Share of partitions, losses and delays that affect only one direction, per 1,000.
        one_way_per_mille = 300, PER_MILLE,
            needs: &[partitions, losses, duplicates, delays, narrow], no_swarm: DETAIL,
            varying_default: Some("300, or 0 with traffic");
        /// Periods in which frames are lost.
        losses = 0, COUNT => "losses" x 3 "Periods in which a link loses frames.",
            aim: Link, lasts: &[Ms(lasts_ms)];
        /// Share of frames lost during a loss period, per 1,000.
        loss_per_mille = 200, PER_MILLE, needs: &[losses], no_swarm: DETAIL;
        /// Periods in which frames are delivered twice.
        duplicates = 0, COUNT => "duplicates" x 3 "Periods in which a link delivers frames twice.",
            aim: Link, lasts: &[Ms(lasts_ms)];
        /// Share of frames duplicated during a duplication period, per 1,000.
        duplicate_per_mille = 300, PER_MILLE, needs: &[duplicates], no_swarm: DETAIL;
        /// Periods in which a link has extra latency.
        delays = 0, COUNT => "delays" x 3 "Periods in which a link has extra latency.",
            aim: Link, lasts: &[Ms(lasts_ms)];
        /// Extra latency during a delay period, in microseconds.
        delay_us = 20_000, TIME_US, needs: &[delays], no_swarm: DETAIL;
        /// Periods in which bandwidth is low.
        narrow = 0, COUNT => "narrow-links" x 3 "Periods in which a link has little bandwidth.",
            aim: Link, lasts: &[Ms(lasts_ms)];
        /// Bandwidth during a low-bandwidth period, in bytes per second.
        narrow_bytes_per_s = 100_000, 1..=1_000_000_000_000, needs: &[narrow], no_swarm: DETAIL;
        /// Periods in which one channel of a connection delivers nothing.
        stalled_channels = 0, COUNT => "stalled-channels" x 3 "Channels that deliver nothing for a while.",
            aim: Link, lasts: &[Ms(lasts_ms)], topology: Hubs;
        /// Duration of a network fault, in milliseconds. When a delay period ends, the frames that it was delaying catch up, even if network.delay_us has not passed.
        lasts_ms = 200, TIME_MS, needs: &[partitions], no_swarm: DETAIL,
            varying_default: Some("200, or with traffic what a delay needs");
    }
}

declare! {
    /// Clock errors.
    CLOCKS ClockKeys clocks {
        /// Share of nodes whose clocks are skewed from the start, per 1,000.
        skewed_per_mille = 0, PER_MILLE, needs: &[offset_ms, drift_ppm], no_swarm: DETAIL;
        /// Wall clock offset of a skewed node, in milliseconds.
        offset_ms = 0, -MAX_ERROR_MS..=MAX_ERROR_MS
            => "clock-offsets" x 2 "Wall clocks that are wrong from the start." with skewed_per_mille;
        /// Clock rate error of a skewed node, in parts per million; positive is fast.
        drift_ppm = 0, -500_000..=500_000
            => "clock-drift" x 3 "Clocks that run too fast or too slow from the start." with skewed_per_mille;
        /// Share of nodes whose wall clock is wrong after each boot until it is corrected, per 1,000.
        wrong_at_boot_per_mille = 0, PER_MILLE
            => "clocks-wrong-at-boot" x 3 "Wall clocks that are wrong after each boot until they are corrected.",
            needs: &[wrong_at_boot_ms];
        /// Error of a clock that is wrong at boot, in milliseconds; negative is behind. The lowest allowed value sets the clock to 1970.
        wrong_at_boot_ms = 0, -MAX_ERROR_MS..=MAX_ERROR_MS,
            needs: &[wrong_at_boot_per_mille], no_swarm: DETAIL;
        /// Time from a boot until a wrong clock is corrected, in microseconds.
        corrected_after_us = 200_000, TIME_US, needs: &[wrong_at_boot_per_mille], no_swarm: DETAIL;
        /// Number of wall clock steps.
        steps = 0, COUNT => "clock-steps" x 3 "Wall clocks that jump forward or back.",
            aim: Node, needs: &[step_ms];
        /// Size of a wall clock step, in milliseconds; negative is backwards.
        step_ms = 0, -MAX_ERROR_MS..=MAX_ERROR_MS, needs: &[steps], no_swarm: DETAIL;
        /// Periods in which a clock runs too fast or too slow.
        drifts = 0, COUNT => "clock-drift-times" x 3 "Periods in which a clock runs too fast or too slow.",
            aim: Node, lasts: &[Ms(lasts_ms)];
        /// Clock rate error during a drift period, in parts per million; positive is fast.
        drifts_ppm = 50_000, -500_000..=500_000, needs: &[drifts], no_swarm: DETAIL;
        /// Periods in which a wall clock is frozen.
        freezes = 0, COUNT => "clock-freezes" x 3 "Periods in which a wall clock is frozen.",
            aim: Node, lasts: &[Ms(lasts_ms)];
        /// Periods in which a machine is paused.
        pauses = 0, COUNT => "clock-pauses" x 3 "Periods in which a machine is paused.",
            aim: Node, lasts: &[Ms(lasts_ms)];
        /// Restarts from a snapshot: the wall clock is behind when the node boots again.
        snapshots = 0, COUNT => "snapshots" x 3 "Restarts from a snapshot, with a wall clock that is behind.",
            aim: Node, lasts: &[Us(&CRASHES.down_us)];
        /// Wall clock lag after a restart from a snapshot, in milliseconds.
        snapshot_behind_ms = 500, 0..=MAX_ERROR_MS, needs: &[snapshots], no_swarm: DETAIL;
        /// How long a drift, freeze or pause lasts, in milliseconds.
        lasts_ms = 300, TIME_MS, needs: &[drifts], no_swarm: DETAIL;
    }
}
