//! When a disk operation completes: its service time, and the queue in front of the disk.
//!
//! A call's *class* is its kind of operation, except that an `O_DSYNC` write counts as a flush. Each node has two
//! FIFO queues, one for flushes and one for all other calls. A queue's *depth* limits how many calls it serves at
//! once. A fault can slow a call, which is then served for longer, or make it stuck, so that it enters no queue.
//!
//! Waiting flushes can be merged and served as one. A flush never joins one that has already started, because
//! that one need not cover its data.

use super::{DiskCall, Storage};
use crate::metrics::CapacityMeter;
use crate::plan::disk_model::{DiskModel, QUANTILES};
use crate::plan::processor_model::MAX_RESUME_WAIT_NS;
use crate::plan::{DiskOperation, Plan, is_default};
use crate::random::{Purpose, RandomSource};
use crate::units::{NodeId, SimTime};
use crate::world::completions::SlotKey;
use crate::world::disk::{Disk, Request};
use crate::world::nodes::processor::Processor;
use crate::world::timeline::{QueueEntry, Timeline};
use groundhog_engine::host::disk::DiskRequest;
use std::collections::VecDeque;

/// The number of bytes whose transfer takes the profile's `transfer_ns`.
const TRANSFER_UNIT_BYTES: u64 = 4096;

/// The service time during a boot, if the protection specifies that booting takes no disk time. It is not 0,
/// because a long boot in which time never advances would count as a livelock.
const INSTANT_LATENCY_NS: u64 = 1;

/// How often a request for a lock checks whether the abandoned calls before it have ended.
const LOCK_RETRY_NS: u64 = 1_000_000;

/// What a disk needs from outside to serve the calls of its node.
pub(in crate::world) struct ServiceContext<'a> {
    pub timeline: &'a mut Timeline,
    pub processor: &'a mut Processor,
    pub capacity: &'a mut CapacityMeter,
    pub is_node_ready: bool,
}

#[derive(Debug, Default)]
pub(super) struct DiskQueues {
    flushes: Queue,
    others: Queue,
    /// The extra time that the next directory flush takes. Each creation, rename or removal adds to it.
    unflushed_names_ns: u64,
    /// The cores that run only disk operations.
    spare_cores: Option<Processor>,
}

impl DiskQueues {
    fn queue_for(&mut self, class: DiskOperation) -> &mut Queue {
        if is_flush(class) { &mut self.flushes } else { &mut self.others }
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
    class: DiskOperation,
}

impl Queue {
    /// Stops serving `key`, if it is being served, and returns the calls to serve instead: the first waiting
    /// call and, if `merge` is set, all waiting calls of the same class.
    fn release(&mut self, key: SlotKey, merge: bool) -> Option<Vec<SlotKey>> {
        let position = self.serving.iter().position(|serving| *serving == key)?;
        self.serving.swap_remove(position);
        let WaitingCall { key: first, class } = self.waiting.pop_front()?;
        self.serving.push(first);
        let mut group = vec![first];
        if merge {
            group.extend(self.waiting.iter().filter(|call| call.class == class).map(|call| call.key));
            self.waiting.retain(|call| call.class != class);
        }
        Some(group)
    }
}

const fn is_flush(class: DiskOperation) -> bool {
    matches!(class, DiskOperation::Flush | DiskOperation::FlushDirectory)
}

impl Storage {
    /// Starts to serve a call, or queues it if the disk is busy. Does nothing if a fault holds it.
    pub fn begin_service(&mut self, key: SlotKey, context: &mut ServiceContext<'_>) {
        let call = self.calls.meta_mut(key).expect("the slot is open");
        if call.effect.held_by_fault.is_some() {
            return;
        }
        let class = call.queue_class();
        // A depth of 0 means that the disk serves any number of calls at once.
        let depth = match self.plan.machine(call.node).disk_model {
            Some(model) if is_flush(class) => model.concurrent_flushes(),
            Some(model) => model.queue_depth,
            None => 0,
        };
        if depth > 0 {
            let queue = self.queues.entry(call.node).or_default().queue_for(class);
            if queue.serving.len() >= depth as usize {
                call.queued = true;
                queue.waiting.push_back(WaitingCall { key, class });
                return;
            }
            queue.serving.push(key);
        }
        self.serve(&[key], context);
    }

    /// Frees the disk of a call that is due, and returns whether the call can execute now. If not, it is due again
    /// later.
    pub fn end_service(&mut self, key: SlotKey, context: &mut ServiceContext<'_>) -> bool {
        if self.awaits_previous_owner(self.call(key)) {
            context.timeline.schedule(context.timeline.now().plus_ns(LOCK_RETRY_NS), QueueEntry::Disk(key));
            return false;
        }
        self.advance_queue(key, context);
        true
    }

    /// Serves the next call in the queue of a completed one. A completed creation, rename or removal also
    /// adds to the time of the next directory flush.
    fn advance_queue(&mut self, completed: SlotKey, context: &mut ServiceContext<'_>) {
        let call = self.call(completed);
        let node = call.node;
        let class = call.queue_class();
        if let Some(model) = self.plan.machine(node).disk_model
            && model.flush_name_ns > 0
            && matches!(class, DiskOperation::Create | DiskOperation::Rename | DiskOperation::Remove)
        {
            let queues = self.queues.entry(node).or_default();
            queues.unflushed_names_ns = queues.unflushed_names_ns.saturating_add(model.flush_name_ns);
        }
        let Some(queues) = self.queues.get_mut(&node) else { return };
        let merge =
            is_flush(class) && self.plan.machine(node).disk_model.is_some_and(|model| model.merge_flushes);
        if let Some(group) = queues.queue_for(class).release(completed, merge) {
            self.serve(&group, context);
        }
    }

    /// Schedules the completion of calls that are served as one. A fault that slows one of them slows them
    /// all.
    fn serve(&mut self, group: &[SlotKey], context: &mut ServiceContext<'_>) {
        let factors = group.iter().filter_map(|key| Some(self.calls.meta(*key)?.effect.slow_factor));
        let slow_factor = factors.max().unwrap_or(1);
        let node = self.call(group[0]).node;
        let service_ns = self.take_group_latency_ns(group);
        let is_instant = self.has_instant_boots && !context.is_node_ready;
        let now = context.timeline.now();
        let latency_ns =
            if is_instant { INSTANT_LATENCY_NS } else { self.with_stalls(node, now, service_ns) };
        let served_at = now.plus_ns(latency_ns.saturating_mul(slow_factor));
        context.capacity.use_disk(node, now..served_at);
        let completes_at = served_at.plus_ns(self.spend_processor_time(group, context));
        for key in group {
            let call = self.call_mut(*key);
            call.queued = false;
            // Every call records the group's factor, so that it is rescheduled when the faults end.
            call.effect.slow_factor = slow_factor;
            context.timeline.schedule(completes_at, QueueEntry::Disk(*key));
        }
    }

    /// The time that a service takes if it starts now, with the machine's stalls.
    fn with_stalls(&self, node: NodeId, now: SimTime, service_ns: u64) -> u64 {
        let Some(model) = self.plan.machine(node).disk_model.filter(|model| !is_default(&model.stalls))
        else {
            return service_ns;
        };
        let phase =
            RandomSource::new(self.plan.seed).identity([node.0.into()]).draw(Purpose::DiskLatency).bits();
        service_ns.saturating_add(model.stalls.delay_ns(now.0, service_ns, phase))
    }

    /// Occupies cores with the system calls of a group, and returns how much later its result is seen.
    ///
    /// The kernel prefers a thread that has slept, so the calls delay the node's tasks rather than wait for them.
    /// But a flush ends a request of a real store, whose task then needs a core.
    fn spend_processor_time(&mut self, group: &[SlotKey], context: &mut ServiceContext<'_>) -> u64 {
        let call = self.call(group[0]);
        let node = call.node;
        let model = self.plan.machine(node).processor_model();
        let is_flush = is_flush(call.queue_class());
        let cost_ns = model.disk_cost_ns(call.queue_class());
        if cost_ns == 0 {
            return 0;
        }
        let now = context.timeline.now();
        let cores = &mut *context.processor;
        let queued_ns = cores.free_at().0.saturating_sub(now.0);
        let spare_cores = &mut self.queues.entry(node).or_default().spare_cores;
        if model.spare_cores > 0 {
            spare_cores.get_or_insert_with(|| Processor::new(model.spare_cores));
        }
        for _ in group {
            match spare_cores {
                Some(spare) if spare.free_at() <= cores.free_at().max(now) => {
                    spare.occupy_unawaited(now, cost_ns);
                }
                _ => context.capacity.use_core(node, cores.occupy_unawaited(now, cost_ns)),
            }
        }
        if is_flush { queued_ns.min(MAX_RESUME_WAIT_NS) } else { 0 }
    }

    /// The service time of calls that are served as one, without faults. A directory flush also takes over
    /// the time that has accumulated in `unflushed_names_ns`, and resets that sum.
    fn take_group_latency_ns(&mut self, group: &[SlotKey]) -> u64 {
        let first = self.call(group[0]);
        let node = first.node;
        let first_ns = first.latency_ns(&self.plan, self.disk(node));
        let ns_per_merged_flush = self.plan.machine(node).disk_model.map_or(0, |model| model.merged_flush_ns);
        let merged_flushes = group.len() as u64 - 1;
        let mut latency_ns = first_ns + ns_per_merged_flush * merged_flushes;
        if first.queue_class() == DiskOperation::FlushDirectory
            && let Some(queues) = self.queues.get_mut(&node)
        {
            latency_ns = latency_ns.saturating_add(std::mem::take(&mut queues.unflushed_names_ns));
        }
        latency_ns
    }
}

impl DiskCall {
    /// The class that selects the queue and the latency. An `O_DSYNC` write waits like a flush.
    pub fn queue_class(&self) -> DiskOperation {
        if self.dsync { DiskOperation::Flush } else { self.request.operation() }
    }

    /// Shortens the time of a full flush if this call flushes only data.
    fn scale_flush_ns(&self, plan: &Plan, ns: u64) -> u64 {
        let per_mille = plan.machine(self.node).disk_model.and_then(|model| model.flush_data_per_mille);
        match (&self.request, per_mille) {
            (Request::Basic(DiskRequest::FlushData { .. }), Some(per_mille)) => {
                ns * u64::from(per_mille.get()) / 1_000
            }
            _ => ns,
        }
    }

    /// The number of bytes transferred, if this is a read or a write.
    fn transferred_bytes(&self, disk: &Disk) -> Option<u64> {
        let file_length = |file| disk.length(file).unwrap_or(0);
        match self.request {
            Request::Basic(DiskRequest::Read { file }) => Some(file_length(file)),
            Request::Basic(DiskRequest::ReadAt { file, offset, length }) => {
                Some(file_length(file).saturating_sub(offset).min(length as u64))
            }
            _ => self.request.payload().map(|(_, bytes)| bytes.len() as u64),
        }
    }

    /// The service time, without faults or queueing.
    pub(super) fn latency_ns(&self, plan: &Plan, disk: &Disk) -> u64 {
        let machine = plan.machine(self.node);
        let latency = machine.disk_latency;
        let default_model = DiskModel::default();
        let model = machine.disk_model.unwrap_or(&default_model);
        let transferred_bytes = self.transferred_bytes(disk);
        let transfer_ns = transferred_bytes
            .map_or(0, |bytes| latency.transfer_ns * bytes.div_ceil(TRANSFER_UNIT_BYTES).max(1));
        let (fixed_ns, flush_distribution) = match self.queue_class() {
            DiskOperation::Flush => (latency.flush_ns, Some(&model.flush)),
            DiskOperation::FlushDirectory => (latency.flush_directory_ns, Some(&model.flush_directory)),
            // A read or a write costs only its transfer.
            _ if transferred_bytes.is_some() => (0, None),
            _ => (self.modelled_metadata_ns(model, disk).unwrap_or(latency.metadata_ns), None),
        };
        // The random value is derived from the seed and from this call's identity.
        let random = self.identity(plan.seed).draw(Purpose::DiskLatency);
        // A flush samples the model's distribution, with `fixed_ns` as its minimum. A distribution that the
        // model leaves unspecified has no highest value.
        if let Some(distribution) = flush_distribution
            && distribution.highest_ns().is_some()
        {
            // Quantiles are scaled to integers, with `QUANTILES` as 100 %.
            let quantile = random.between(0, QUANTILES);
            return transfer_ns + self.scale_flush_ns(plan, distribution.latency_ns(fixed_ns, quantile));
        }
        // Any other latency gets uniform jitter.
        let base_ns = self.scale_flush_ns(plan, fixed_ns) + transfer_ns;
        let max_jitter_ns = u128::from(base_ns) * u128::from(latency.jitter_per_mille) / 1_000;
        let max_jitter_ns = u64::try_from(max_jitter_ns).expect("a latency in nanoseconds is below 2^64");
        base_ns + random.below(max_jitter_ns + 1)
    }

    /// The latency that the disk model sets for a creation or a rename. In the model, 0 means "not set".
    fn modelled_metadata_ns(&self, model: &DiskModel, disk: &Disk) -> Option<u64> {
        match self.queue_class() {
            DiskOperation::Create if model.create_ns > 0 => Some(model.create_ns),
            _ if model.replace_ns > 0 && self.replaces_a_file(disk) => Some(model.replace_ns),
            DiskOperation::Rename if model.rename_ns > 0 => Some(model.rename_ns),
            _ => None,
        }
    }

    /// Whether this is a rename to a name that exists.
    fn replaces_a_file(&self, disk: &Disk) -> bool {
        matches!(&self.request, Request::Basic(DiskRequest::Rename { to, .. }) if disk.inode_at(to).is_some())
    }
}
