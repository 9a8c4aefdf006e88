//! When a disk operation completes: its service time, and the queue in front of the disk.
//!
//! A *call* is an operation in flight, identified by the key of its slot in `World::disk_calls`. Each node
//! has two FIFO queues, one for flushes and one for all other calls. A queue's *depth* limits how many calls
//! it serves at once. A slowed call is served for longer, and a stuck one does not enter a queue.
//!
//! Waiting flushes can be merged and served as one. A flush never joins one that has already started, because
//! that one need not cover its data.

use super::World;
use super::completions::SlotKey;
use super::disk::{Disk, Request};
use super::disk_calls::DiskCallMeta;
use super::timeline::QueueEntry;
use crate::plan::disk_model::{DiskModel, QUANTILES};
use crate::plan::{DiskOperation, Plan};
use crate::random::Purpose;
use crate::units::NodeId;
use groundhog_engine::host::disk::{DiskRequest, FileRequest};
use std::collections::VecDeque;

/// The number of bytes whose transfer takes the profile's `transfer_ns`.
const TRANSFER_UNIT_BYTES: u64 = 4096;

/// The queues of one node's disk.
#[derive(Debug, Default)]
pub(super) struct DiskQueues {
    flushes: Queue,
    others: Queue,
    /// The extra time that the next directory flush takes. Each creation, rename or removal adds to it.
    unflushed_names_ns: u64,
}

impl DiskQueues {
    fn queue_for(&mut self, operation: DiskOperation) -> &mut Queue {
        if is_flush(operation) { &mut self.flushes } else { &mut self.others }
    }
}

#[derive(Debug, Default)]
struct Queue {
    /// The calls that are being served. A merged flush is represented by its first call.
    serving: Vec<SlotKey>,
    waiting: VecDeque<WaitingCall>,
}

#[derive(Debug)]
struct WaitingCall {
    key: SlotKey,
    operation: DiskOperation,
}

impl Queue {
    /// Stops serving `key`, if it is being served, and returns the calls to serve instead: the first waiting
    /// call and, if `merge` is set, all waiting calls of the same class.
    fn release(&mut self, key: SlotKey, merge: bool) -> Option<Vec<SlotKey>> {
        let position = self.serving.iter().position(|serving| *serving == key)?;
        self.serving.swap_remove(position);
        let WaitingCall { key: first, operation } = self.waiting.pop_front()?;
        self.serving.push(first);
        let mut group = vec![first];
        if merge {
            group.extend(self.waiting.iter().filter(|call| call.operation == operation).map(|call| call.key));
            self.waiting.retain(|call| call.operation != operation);
        }
        Some(group)
    }
}

const fn is_flush(operation: DiskOperation) -> bool {
    matches!(operation, DiskOperation::Flush | DiskOperation::FlushDirectory)
}

impl World {
    /// Starts to serve a call, or queues it if the disk is busy.
    pub(super) fn schedule_disk_call(&mut self, key: SlotKey) {
        let call = self.disk_calls.meta(key).expect("the slot is open");
        let operation = call.queue_class();
        // A depth of 0 means that the disk serves any number of calls at once.
        let depth = match self.plan.disk_model() {
            Some(model) if is_flush(operation) => model.concurrent_flushes(),
            Some(model) => model.queue_depth,
            None => 0,
        };
        if depth > 0 {
            let queue = self.disk_queues.entry(call.node).or_default().queue_for(operation);
            if queue.serving.len() >= depth as usize {
                call.queued = true;
                queue.waiting.push_back(WaitingCall { key, operation });
                return;
            }
            queue.serving.push(key);
        }
        self.serve_disk_calls(&[key]);
    }

    /// Serves the next call in the queue of a completed one. A completed creation, rename or removal also
    /// adds to the time of the next directory flush.
    pub(super) fn advance_disk_queue(&mut self, node: NodeId, operation: DiskOperation, completed: SlotKey) {
        if let Some(model) = self.plan.disk_model()
            && model.flush_name_ns > 0
            && matches!(operation, DiskOperation::Create | DiskOperation::Rename | DiskOperation::Remove)
        {
            let queues = self.disk_queues.entry(node).or_default();
            queues.unflushed_names_ns = queues.unflushed_names_ns.saturating_add(model.flush_name_ns);
        }
        let Some(queues) = self.disk_queues.get_mut(&node) else { return };
        let merge = is_flush(operation) && self.plan.disk_model().is_some_and(|model| model.merge_flushes);
        if let Some(group) = queues.queue_for(operation).release(completed, merge) {
            self.serve_disk_calls(&group);
        }
    }

    /// Schedules the completion of calls that are served as one. A fault that slows one of them slows them
    /// all.
    fn serve_disk_calls(&mut self, group: &[SlotKey]) {
        let factors = group.iter().filter_map(|key| Some(self.disk_calls.meta(*key)?.effect.slow_factor));
        let slow_factor = factors.max().unwrap_or(1);
        let first = self.disk_calls.meta(group[0]).expect("the slot is open");
        let node = first.node;
        let first_ns = first.latency_ns(&self.plan, &self.disks[node.index()]);
        let ns_per_merged_flush = self.plan.disk_model().map_or(0, |model| model.merged_flush_ns);
        let merged_flushes = group.len() as u64 - 1;
        let mut latency_ns = first_ns + ns_per_merged_flush * merged_flushes;
        if first.queue_class() == DiskOperation::FlushDirectory
            && let Some(queues) = self.disk_queues.get_mut(&first.node)
        {
            latency_ns = latency_ns.saturating_add(std::mem::take(&mut queues.unflushed_names_ns));
        }
        // Some protections specify that booting takes no disk time.
        if self.has_instant_boots && !self.is_ready(node) {
            // Time must still advance, or a long boot would count as a livelock.
            latency_ns = 1;
        }
        let completes_at = self.now().plus_ns(latency_ns.saturating_mul(slow_factor));
        // Record the busy time of the disk for the metrics.
        self.capacity.use_disk(node, self.timeline.now()..completes_at);
        for key in group {
            let call = self.disk_calls.meta(*key).expect("the slot is open");
            call.queued = false;
            call.effect.slow_factor = slow_factor;
            self.timeline.schedule(completes_at, QueueEntry::Disk(*key));
        }
    }
}

impl DiskCallMeta {
    /// The class that selects the queue and the latency. An `O_DSYNC` write waits like a flush.
    pub(super) fn queue_class(&self) -> DiskOperation {
        if self.dsync { DiskOperation::Flush } else { self.request.operation() }
    }

    /// The number of bytes transferred, if this is a read or a write.
    fn transferred_bytes(&self, disk: &Disk) -> Option<u64> {
        let file_length = |file| disk.length(file).unwrap_or(0);
        match self.request {
            Request::Basic(DiskRequest::Read { file }) => Some(file_length(file)),
            Request::File(FileRequest::ReadAt { file, offset, length }) => {
                Some(file_length(file).saturating_sub(offset).min(length as u64))
            }
            _ => self.request.payload().map(|(_, bytes)| bytes.len() as u64),
        }
    }

    /// The service time, without faults or queueing.
    pub(super) fn latency_ns(&self, plan: &Plan, disk: &Disk) -> u64 {
        // The machine profile has the basic latencies. The plan's optional disk model refines them.
        let latency = &plan.profile.disk_latency;
        let default_model = DiskModel::default();
        let model = plan.disk_model().unwrap_or(&default_model);
        let transfer_ns = self
            .transferred_bytes(disk)
            .map(|bytes| latency.transfer_ns * bytes.div_ceil(TRANSFER_UNIT_BYTES).max(1));
        let operation = self.queue_class();
        // A latency of 0 in the model means that it is not set, so the profile applies.
        let fixed_ns = match (operation, &self.request) {
            (DiskOperation::Flush, _) => latency.flush_ns,
            (DiskOperation::FlushDirectory, _) => latency.flush_directory_ns,
            (DiskOperation::Create, _) if model.create_ns > 0 => model.create_ns,
            // This rename replaces an existing file.
            (_, Request::Basic(DiskRequest::Rename { to, .. }))
                if model.replace_ns > 0 && disk.inode_at(to).is_some() =>
            {
                model.replace_ns
            }
            (DiskOperation::Rename, _) if model.rename_ns > 0 => model.rename_ns,
            // A read or a write costs only its transfer.
            _ if transfer_ns.is_some() => 0,
            _ => latency.metadata_ns,
        };
        let transfer_ns = transfer_ns.unwrap_or(0);
        let percentiles = match operation {
            DiskOperation::Flush => Some(&model.flush),
            DiskOperation::FlushDirectory => Some(&model.flush_directory),
            _ => None,
        };
        let random = self.identity(plan.seed).draw(Purpose::DiskLatency);
        // If the model specifies a distribution for this kind of flush, sample it. Otherwise add uniform
        // jitter.
        if let Some(percentiles) = percentiles.filter(|percentiles| percentiles.highest_ns().is_some()) {
            let quantile = random.between(0, QUANTILES);
            // `fixed_ns` is the minimum of the distribution.
            return transfer_ns + percentiles.latency_ns(fixed_ns, quantile);
        }
        let base_ns = fixed_ns + transfer_ns;
        let max_jitter_ns = u128::from(base_ns) * u128::from(latency.jitter_per_mille) / 1_000;
        let max_jitter_ns = u64::try_from(max_jitter_ns).expect("a latency in nanoseconds is below 2^64");
        base_ns + random.below(max_jitter_ns + 1)
    }
}
