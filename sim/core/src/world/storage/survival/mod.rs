//! Decides which unflushed changes to a disk survive a crash.
//!
//! A plan can fix the outcome of a crash by listing its survivors. The choices are then numbered in the order
//! in which they come up, and the listed ones survive. Otherwise random values decide, keyed by the seed, the
//! node, its boot and the choice.
//!
//! There are two random methods. `surviving_versions` picks one version of each sector and length. It decides
//! the power failures of a plan that sets the crash rule `sector_versions`, as every generated plan does.
//! `survives` decides each change independently. It is used for interrupted operations, early write-backs,
//! and the power failures of stored plans that lack the rule.

mod versions;

use self::versions::surviving_versions;
use super::DiskCall;
use crate::plan::{Fault, FaultKind, Plan, Survivors};
use crate::random::{Purpose, RandomSource, RandomValue};
use crate::units::{FaultId, Life, NodeId};
use crate::world::disk::{Choice, Disk, PowerLossReport, Request};

/// The share of changes that [`survives`] keeps, per 1,000. Each crash picks one entry.
///
/// On an `ordered` disk, a name change survives only if all earlier ones do. With a fixed share of one half,
/// only the first few would ever survive. The other entries make some crashes lose little, and some nearly
/// everything.
const INDEPENDENTLY_KEPT_PER_MILLE: [u16; 4] = [500, 500, 900, 100];

#[derive(Clone, Debug)]
pub(in crate::world) struct Survival {
    seed: u64,
    /// Whether a power failure picks one version of each sector.
    sector_versions: bool,
    pub node: NodeId,
    pub life: Life,
    /// The fault that caused the crash, if any.
    pub fault: Option<FaultId>,
    /// The surviving changes, if the plan lists them.
    survivors: Option<Survivors>,
    decided: usize,
}

impl Survival {
    /// For a crash that no fault caused.
    pub fn without_fault(plan: &Plan, node: NodeId, life: Life) -> Self {
        let sector_versions = !plan.crashes.legacy.independent_writes;
        Self { seed: plan.seed, sector_versions, node, life, fault: None, survivors: None, decided: 0 }
    }

    /// For the crash at `index` in the plan.
    pub fn of_fault(plan: &Plan, index: usize, node: NodeId, life: Life) -> Self {
        let Fault { id, kind, .. } = &plan.faults[index];
        let survivors = if let FaultKind::Crash { survivors, .. } = kind { survivors.clone() } else { None };
        Self { fault: Some(*id), survivors, ..Self::without_fault(plan, node, life) }
    }

    /// The number of changes decided so far, if the plan lists the survivors.
    pub fn decided_count(&self) -> Option<usize> {
        self.survivors.as_ref().map(|_| self.decided)
    }

    /// Numbers `choices` after those decided so far, and returns a function that decides whether each
    /// survives. `purpose` selects the random stream, which is used only if the plan lists no survivors.
    fn decider(&mut self, purpose: Purpose, choices: Vec<Choice>) -> impl FnMut(Choice) -> bool + use<'_> {
        let first_number = self.decided;
        self.decided += choices.len();
        let Self { seed, node, life, survivors, .. } = self;
        move |choice| match survivors {
            Some(survivors) => {
                let Some(position) = choices.iter().position(|other| *other == choice) else { return false };
                let number = (first_number + position) as u32;
                survivors.kept.binary_search(&number).is_ok()
            }
            None => survives(*seed, purpose, *node, *life, choice),
        }
    }

    /// Applies part of the operation that the crash interrupts.
    pub fn interrupt(&mut self, disk: &mut Disk, request: &Request) {
        disk.interrupt(request, &mut self.decider(Purpose::DiskPartly, disk.interruption_choices(request)));
    }

    /// Applies none, part or all of an operation that happens to be in flight at the crash. In contrast,
    /// `interrupt` always treats its operation as partly done.
    pub(super) fn resolve_in_flight(&mut self, disk: &mut Disk, call: &DiskCall) {
        // Listed survivors leave nothing to chance: they decide each part of the operation.
        if self.survivors.is_some() {
            return self.interrupt(disk, &call.request);
        }
        // Not applied, partly applied and fully applied are equally likely. The random value is keyed by the
        // call's identity.
        match call.identity(self.seed).draw(Purpose::DiskUnderWay).below(3) {
            0 => {}
            1 => self.interrupt(disk, &call.request),
            _ => drop(disk.execute(&call.request, call.effect.fault.as_ref())),
        }
    }

    /// Cuts the disk's power, and decides which of its unflushed changes survive.
    pub fn power_failure(&mut self, disk: &mut Disk) -> PowerLossReport {
        // Closing the handles frees unlinked files, so that they need no decisions.
        disk.process_crash();
        if self.sector_versions && self.survivors.is_none() {
            let kept = surviving_versions(self.seed, self.node, self.life, disk.pending_choices());
            return disk.power_failure(&mut |choice| kept.contains(&choice));
        }
        disk.power_failure(&mut self.decider(Purpose::DiskSurvival, disk.pending_choices()))
    }
}

/// Whether one pending change survives. The random value is keyed by the change's identity.
pub(super) fn survives(seed: u64, purpose: Purpose, node: NodeId, life: Life, choice: Choice) -> bool {
    // Flatten the choice into words for the key. `kind` distinguishes the variants.
    let (kind, operation, inode, sector) = match choice {
        Choice::Name { operation } => (0, operation, 0, 0),
        Choice::Size { inode, operation } => (1, operation, inode, 0),
        Choice::Sector { inode, operation, sector } => (2, operation, inode, sector),
        Choice::Effect { operation } => (3, operation, 0, 0),
    };
    // Packs the node and its 32-bit boot number to identify the crash. The low byte is left for `kind`.
    let crash_key = (u64::from(node.0) << 40) | (u64::from(life.0) << 8);
    let random = RandomSource::new(seed);
    let kept_per_mille = pick_share(&INDEPENDENTLY_KEPT_PER_MILLE, random.draw(purpose, [crash_key]));
    random
        .draw(purpose, [crash_key | kind, operation, inode, u64::from(sector)])
        .chance_per_mille(kept_per_mille)
}

/// Picks one of `shares`, each with the same probability.
fn pick_share(shares: &[u16], random: RandomValue) -> u16 {
    shares[random.below(shares.len() as u64) as usize]
}
