//! The *fault record* of what faults really did to each node, which invariants read through their `View`.
//!
//! Each disk reports its effects, and this module collects them by node. The submodules record clock errors,
//! delays, and what each boot read.
//!
//! The record is independent of the protection and emits no events, so it does not affect a run or its
//! fingerprint.

mod clocks;
mod delays;
mod reads;

use crate::ledger::effects::Effect;
use crate::ledger::effects::journal_reader::JournalReader;
use crate::plan::Death;
use crate::sorted::SortedMap;
use crate::units::{FaultId, Life, NodeId, SimTime};
use crate::world::World;
use crate::world::clock::Clock;
use crate::world::disk::{Disk, EffectOrigin};
use crate::world::meters::Meters;
use clocks::ClockHistory;
use delays::NodeDelays;
use groundhog_engine::host::disk::DiskPath;
use reads::Reads;
use std::cell::RefCell;

#[derive(Debug)]
struct LoggedEffect {
    effect: Effect,
    /// The last boot that the effect concerns. A query for the effects since a later boot omits it.
    ///
    /// Normally it is the boot in which the effect happened. Suppose instead that a file is damaged in boot 1
    /// and replaced by another fault in boot 3. The damage lasted until boot 3, so that is the value.
    last_relevant_boot: Life,
}

#[derive(Debug)]
pub(in crate::world) struct NodeRecord {
    /// By file, oldest first. Unlike the disk's own state, this survives the restore of a backup.
    effects: SortedMap<DiskPath, Vec<LoggedEffect>>,
    pub reads: Reads,
    pub journal_reader: RefCell<JournalReader>,
    pub clocks: ClockHistory,
    pub delays: NodeDelays,
    /// The time and kind of the latest crash that the plan caused.
    pub last_crash: Option<(SimTime, Death)>,
}

impl NodeRecord {
    pub fn new(clock: &Clock) -> Self {
        let mut clocks = ClockHistory::default();
        clocks.push(SimTime(0), clock);
        Self {
            effects: SortedMap::new(),
            reads: Reads::default(),
            journal_reader: RefCell::default(),
            clocks,
            delays: NodeDelays::default(),
            last_crash: None,
        }
    }

    /// Logs an effect in the order of `Effect::number`, which is the order in which effects happen. An effect
    /// that is already logged keeps the later of its two values of `last_relevant_boot`.
    fn add(&mut self, effect: Effect, last_relevant_boot: Life) {
        let logged = self.effects.entry(effect.path.clone()).or_default();
        match logged.binary_search_by_key(&effect.number, |known| known.effect.number) {
            Ok(index) => {
                logged[index].last_relevant_boot = last_relevant_boot.max(logged[index].last_relevant_boot)
            }
            Err(index) => logged.insert(index, LoggedEffect { effect, last_relevant_boot }),
        }
    }

    /// Takes the effects that the node's disk has just recorded with `origin`.
    pub fn collect(&mut self, node: NodeId, disk: &mut Disk, origin: EffectOrigin, meters: &mut Meters) {
        for effect in disk.take_effects() {
            if let Some(causes) = meters.causes(origin.at) {
                causes.add_effect(node, &effect);
            }
            self.add(effect, origin.life);
        }
    }

    /// The effects on one file since a boot.
    pub fn effects_on(&self, path: &DiskPath, since: Life) -> impl Iterator<Item = &Effect> {
        self.effects.get(path).into_iter().flat_map(move |effects| relevant_since(effects, since))
    }

    /// The effects on all files since a boot, ordered by file.
    pub fn effects(&self, since: Life) -> impl Iterator<Item = &Effect> {
        self.effects.values().flat_map(move |effects| relevant_since(effects, since))
    }
}

fn relevant_since(logged: &[LoggedEffect], since: Life) -> impl Iterator<Item = &Effect> {
    logged.iter().filter(move |logged| logged.last_relevant_boot >= since).map(|logged| &logged.effect)
}

impl World {
    /// The effects on a node's files that followed the one with this number, oldest first.
    pub fn effects_after(&self, node: NodeId, number: u64) -> Vec<Effect> {
        let all = self.nodes[node.index()].fault_record.effects(Life(0));
        let mut effects: Vec<Effect> = all.filter(|effect| effect.number > number).cloned().collect();
        effects.sort_by_key(|effect| effect.number);
        effects
    }

    /// Runs `change` on the node's disk and collects the effects that the disk records meanwhile.
    pub(in crate::world) fn with_effects<T>(
        &mut self,
        node: NodeId,
        origin: EffectOrigin,
        change: impl FnOnce(&mut Disk) -> T,
    ) -> T {
        let disk = self.storage.disk_mut(node);
        disk.set_effect_origin(origin);
        let result = change(disk);
        self.nodes[node.index()].fault_record.collect(node, disk, origin, &mut self.meters);
        result
    }

    /// Modifies a node's disk as an operator would, and records the effects for the invariants. Changes take
    /// no simulated time and record no events.
    pub fn tamper_with_disk<T>(
        &mut self,
        node: NodeId,
        fault: Option<FaultId>,
        edit: impl FnOnce(&mut Disk) -> T,
    ) -> T {
        // The world caches the disk images that a crash could leave. The edit makes them out of date.
        self.invalidate_crash_states();
        let origin = self.nodes[node.index()].effect_origin(self.now(), fault);
        self.with_effects(node, origin, |disk| disk.record_tampering(edit))
    }

    /// Gives a node that is down a copy of another node's durable data. Damaged content is copied too, but
    /// bad sectors are readable in the copy.
    pub fn copy_durable_data(&mut self, from: NodeId, to: NodeId) {
        *self.disk_mut(to) = self.disk(from).clone();
        // The copy inherits the logged effects too. An invalid value that a fault wrote can still be in the
        // data, even if the file that first held it has been replaced.
        let inherited: Vec<Effect> =
            self.nodes[from.index()].fault_record.effects(Life(0)).cloned().collect();
        // The boot numbers of `from` mean nothing at `to`. There the effects precede every boot, so they are
        // logged under the first one.
        let first_boot = Life(0);
        for effect in inherited {
            self.nodes[to.index()].fault_record.add(effect, first_boot);
        }
        // Answering `false` for each unflushed change loses it, which leaves exactly the durable data. `heal`
        // then makes the bad sectors readable.
        let origin = self.nodes[to.index()].effect_origin(self.now(), None);
        self.with_effects(to, origin, |disk| {
            disk.record_power_failure(|disk| disk.power_failure(&mut |_| false));
            disk.heal();
        });
    }
}
