//! The keys for the length of a run, its machines and links, and its steady traffic.

use super::properties::{NO_CASE_FOLDING, NO_DISK_ERRORS, prelude::*};
use crate::plan::MAX_NODES;
use crate::plan::disk_model::Eviction;
use std::ops::RangeInclusive;

/// The processor time of one step. A microcontroller can need seconds for a signature.
const WORK_NS: RangeInclusive<i64> = 0..=10_000_000_000;

/// The values of an `arrivals` key.
pub(in crate::plan) const ARRIVALS: &[&str] = &["constant", "poisson"];

declare! {
    /// The length of a run in simulated time.
    TIME TimeKeys time {
        /// Length of the period with faults, in milliseconds.
        chaos_ms = 2_000, 1..=604_800_000;
        /// Length of the fault-free period at the end of the run, in milliseconds. An HTTP service gets this long for background work before its effects are counted.
        settle_ms = 5_000, 100..=2_592_000_000;
        /// If 1, the run is lengthened so that no fault is cut short. It defaults to 1 if you give the duration of a fault with --set, unless you also give time.chaos_ms that way.
        fit_faults = 0, 0..=1;
        /// If 1, a run of a built-in protection goes on until every lifetime has passed, and checks recovery/rest. The metrics do not include that time.
        rest = 0, 0..=1;
    }
}

declare! {
    /// CPU and disk performance of each node.
    MACHINES MachineKeys machines {
        /// Processor cores of a node.
        cores = 2, 1..=255;
        /// Time to create, open, rename, remove, list or lock, in microseconds.
        metadata_us = 15, 1..=1_000_000;
        /// Time to read or write each 4 KiB block, in microseconds.
        transfer_us = 8, 1..=1_000_000;
        /// Time to flush a file, in microseconds.
        flush_us = 300, 1..=10_000_000;
        /// Time to flush a directory, in microseconds.
        flush_directory_us = 350, 1..=10_000_000;
        /// Maximum random extra latency of a disk operation, in thousandths of its base latency.
        disk_jitter_per_mille = 500, 0..=100_000;
        /// Space on each disk in bytes; 0 is unlimited.
        disk_capacity_bytes = 0, SIZE, exec: Never(NO_DISK_ERRORS);
        /// Share of seeds with case-insensitive file systems, per 1,000.
        disk_ignores_case_per_mille = 0, PER_MILLE, exec: Never(NO_CASE_FOLDING);
        /// Time to make a signature, in nanoseconds.
        signature_ns = 20_000, WORK_NS;
        /// Time to verify a signature, in nanoseconds.
        verification_ns = 53_000, WORK_NS;
        /// Time to hash 1,024 bytes, in nanoseconds. Registry and receipts hash no payload, so include that in `handler_ns`.
        hash_kib_ns = 2_500, 0..=100_000_000;
        /// Time to encode or decode 1,024 bytes, in nanoseconds. Among the built-in protections, only streams take that time.
        code_kib_ns = 600, 0..=100_000_000;
        /// Time that the application takes to handle a message, in nanoseconds.
        handler_ns = 20_000, WORK_NS;
        /// Processor time of one admission apart from cryptography and decoding, in nanoseconds.
        admission_ns = 0, WORK_NS;
        /// Processor time of a disk operation other than a flush, in nanoseconds. It occupies a core, which can delay tasks, but the operation itself takes no longer.
        file_cpu_ns = 0, 0..=1_000_000_000;
        /// Processor time of a flush, in nanoseconds. If it is above 0 and all cores are busy, the task that waits for the flush resumes up to 0.5 ms later.
        flush_cpu_ns = 0, 0..=1_000_000_000;
        /// Additional cores that only do the processor work of disk operations. Use them to model a node whose runtime has fewer threads than the machine has cores.
        spare_cores = 0, 0..=255;
        /// The unit in which a disk allocates space to a file, in bytes.
        block_bytes = 4_096, 512..=16_777_216;
        /// Number of disk operations other than flushes that a node serves at once; 0 is unlimited.
        queue_depth = 0, 0..=1_024;
        /// Number of record files that a store writes or reads at once. A larger batch takes several rounds of flushes.
        concurrent_files = 32, 1..=1_024;
        /// Number of flushes that a node serves at once; 0 is unlimited, or one if flushes are merged.
        flush_depth = 0, 0..=1_024;
        /// If 1, all waiting file flushes are served as one flush, and so are all waiting directory flushes.
        merge_flushes = 0, 0..=1;
        /// Time that each further flush adds to a merged flush, in microseconds.
        merged_flush_us = 0, 0..=1_000_000;
        /// Time to create a file, in microseconds; 0 uses machines.metadata_us.
        create_us = 0, 0..=1_000_000;
        /// Time to rename a file, in microseconds; 0 uses machines.metadata_us.
        rename_us = 0, 0..=1_000_000;
        /// Time to rename a file over an existing one, in microseconds; 0 uses the time of any other rename.
        replace_us = 0, 0..=1_000_000;
        /// Time that each file created, renamed or removed on a node adds to its next directory flush, in microseconds.
        flush_name_us = 0, 0..=1_000_000;
        /// Median time to flush a file, in microseconds; 0 is unset. If percentiles are set, flush times follow them and ignore machines.disk_jitter_per_mille, and machines.flush_us is the shortest time.
        flush_p50_us = 0, 0..=10_000_000;
        /// 95th percentile of the time to flush a file, in microseconds; 0 is unset.
        flush_p95_us = 0, 0..=10_000_000;
        /// 99th percentile of the time to flush a file, in microseconds; 0 is unset.
        flush_p99_us = 0, 0..=10_000_000;
        /// Longest time to flush a file, in microseconds; 0 is unset.
        flush_max_us = 0, 0..=10_000_000;
        /// Median time to flush a directory, in microseconds; 0 is unset. If percentiles are set, flush times follow them and ignore machines.disk_jitter_per_mille, and machines.flush_directory_us is the shortest time.
        flush_directory_p50_us = 0, 0..=10_000_000;
        /// 95th percentile of the time to flush a directory, in microseconds; 0 is unset.
        flush_directory_p95_us = 0, 0..=10_000_000;
        /// 99th percentile of the time to flush a directory, in microseconds; 0 is unset.
        flush_directory_p99_us = 0, 0..=10_000_000;
        /// Longest time to flush a directory, in microseconds; 0 is unset.
        flush_directory_max_us = 0, 0..=10_000_000;
        /// The stalls of the disk, as `calibrate` records them: a list of pairs, each with the time since the previous stall and the length of this one, in microseconds. They repeat.
        stalls_us = 0, SIZE, notation: Text, example: Some("LIST");
        /// Time of a flush of a file's data alone (fdatasync), in thousandths of the time of a full flush.
        flush_data_per_mille = 1_000, 1..=1_000;
        /// If 1, a power failure can leave random bytes in an unflushed append, on either disk profile.
        garbage_appends = 0, 0..=1, exec: IfTraced;
        /// When the pages of a failed flush leave the cache, so that reads return the old data: never, at-restart or immediately.
        evict_failed_pages = 0, 0..=2, notation: Words(Eviction::NAMES), exec: Never(NO_DISK_ERRORS);
    }
}

declare! {
    /// Network topology and link properties.
    LINKS LinkKeys links {
        /// Number of hubs, the nodes that get most of the traffic and faults.
        hubs = 4, COUNT, topology: NoRing, varying_default: Some("4, or the receivers of a script");
        /// Nodes linked to each hub.
        spokes = 5, 1..=MAX_NODES as i64 - 1, needs: &[hubs], topology: NoRing,
            varying_default: Some("5, or with flows an equal share of all");
        /// Each node is also linked to this many on either side, in a circle by number. A node without a hub or a spoke always has one on either side.
        neighbours = 0, 0..=16, topology: NoRing;
        /// Random pairs of nodes to link. A pair that is already linked adds nothing.
        chords = 0, COUNT, topology: NoRing;
        /// Minimum one-way latency of a link, in microseconds.
        latency_us = 1_000, WAIT_US;
        /// Maximum random extra latency of a frame, in microseconds.
        jitter_us = 500, WAIT_US;
        /// Bandwidth of each direction in bytes a second; 0 is unlimited.
        bandwidth_bytes_per_s = 0, SIZE, example: Some("100000");
        /// Number of channels per connection.
        channels = 4, 1..=4;
        /// Share of links whose channels deliver in order, per 1,000.
        ordered_per_mille = 1_000, PER_MILLE
            => "unordered-channels" x 3 "Channels that deliver in any order.";
        /// Share of frames lost throughout the run, per 1,000.
        loss_per_mille = 0, PER_MILLE => "steady-loss" x 3 "Frame loss throughout the run.";
        /// Share of frames duplicated throughout the run, per 1,000.
        duplicate_per_mille = 0, PER_MILLE
            => "steady-duplicates" x 3 "Frame duplication throughout the run.";
    }
}

declare! {
    /// A steady load: flows between the nodes, or one flow from additional sender nodes to the first hub.
    TRAFFIC TrafficKeys traffic {
        /// Messages per second from all senders together. Fractions are allowed.
        rate_per_s = 0, 0..=1_000_000_000_000, notation: Decimal, example: Some("100"), sends: true;
        /// Messages per second from each sender, instead of a total rate. Fractions are allowed.
        sender_rate_per_s = 0, 0..=1_000_000_000_000, notation: Decimal, sends: true;
        /// Messages kept in flight by all senders together (a closed loop), instead of a rate.
        in_flight = 0, 0..=100_000, sends: true;
        /// A list of flows, instead of one rate. Each has `from`, `to`, and `rate_per_s` or `sender_rate_per_s`, and can have `name`, `via`, `class`, `bytes`, `accounts`, `new_accounts_per_s`, `arrivals` and `jitter_us`.
        flows = 0, SIZE, notation: Text, example: Some("LIST"), sends: true;
        /// Number of senders. They are added to the scenario's nodes.
        senders = 1, 1..=10_000;
        /// Whether messages are evenly spaced, which is the best case, or come at random times, as those of independent senders do.
        arrivals = 1, 0..=1, notation: Words(ARRIVALS);
        /// Maximum random delay of each send, in microseconds.
        jitter_us = 0, WAIT_US;
        /// When the traffic starts, in milliseconds. Nodes need some time to boot.
        start_ms = 1_000, TIME_MS;
        /// How long the traffic runs before it is measured, in milliseconds.
        warmup_ms = 0, TIME_MS, varying_default: Some("0, or what a log needs");
        /// How long the traffic is measured after the warm-up, in milliseconds.
        duration_ms = 10_000, 1..=2_592_000_000;
        /// Bytes of data in each message.
        bytes = 128, MESSAGE_BYTES;
        /// A file of recorded arrivals, which replaces the rate and the duration. A path in a scenario file is relative to that file.
        log = 0, SIZE, notation: Text, example: Some("FILE");
        /// The columns of the log that hold the time, sender, size, class, and count or rate, such as `time=received,sender=user.id`. A number is a position, from 1. Usual names need not be given. `size=` reads no size.
        columns = 0, SIZE, notation: Text;
        /// A regular expression for the lines of the log, with the named group `time` and optionally `sender`, `size`, `class`, `count` and `rate`. Lines that do not match are skipped.
        pattern = 0, SIZE, notation: Text;
        /// The format of the log's times: `strftime` directives such as `%d/%m/%Y %H:%M:%S`, or the unit of a number, such as `ms`.
        time_format = 0, SIZE, notation: Text;
        /// The part of the log to use, such as `2026-01-31..2026-02-01`. The end is excluded, and either time may be left out.
        period = 0, SIZE, notation: Text;
        /// Multiplies the rate of every flow, the messages in flight, or the messages and senders of a log. Fractions are allowed.
        scale = 1_000_000, 1..=10_000_000_000, notation: Decimal;
    }
}
