//! Describes a plan in sentences that include every parameter of its actions and faults.

use super::crash_model::{Point, Trigger};
use super::{Action, ClockFault, Fault, FaultKind, NodePlan, Phase, Plan, Table, When};
use crate::units::NodeId;
use crate::words::{nth, time};

/// The parts of a fault's description.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FaultDescription {
    /// The id under which it is counted, such as `power-failure`.
    pub kind: &'static str,
    /// A suffix of its label that distinguishes it from others of its kind, such as ` x4`.
    pub detail: String,
    /// The affected node or link.
    pub whom: String,
    /// The start of its sentence, such as `the wall clock of node 3 is frozen`.
    pub what: String,
    /// The text that follows the time in its sentence.
    pub more: String,
    /// Whether it has a duration, so that its sentence gives a start and an end.
    pub lasts: bool,
}

impl FaultDescription {
    /// Describes a fault with a duration at one node.
    pub fn lasting(kind: &'static str, node: NodeId, what: String) -> Self {
        Self { kind, detail: String::new(), whom: node.to_string(), what, more: String::new(), lasts: true }
    }

    /// A short label with its kind and target, such as `slow processor x4, node 3`.
    pub fn label(&self) -> String {
        format!("{}{}, {}", self.kind.replace('-', " "), self.detail, self.whom)
    }
}

impl Plan {
    /// Describes the plan: clock errors, then actions and then faults in order of time. Faults without a time come last.
    pub fn sentences(&self) -> Vec<String> {
        self.sentences_with(|_| String::new())
    }

    /// Like [`sentences`](Self::sentences), with a suffix after each action's sentence.
    #[doc(hidden)]
    pub fn sentences_with(&self, suffix: impl Fn(&Action) -> String) -> Vec<String> {
        let mut actions: Vec<_> = self.actions.iter().collect();
        actions.sort_by_key(|action| (action.at_us, action.id));
        let act = |action: &&Action| {
            let what = self.protection.told(action.node, &action.act);
            format!("at {} {what}{}", time(action.at_us), suffix(action))
        };
        let clocks = self.initial_clock_faults().into_iter().map(|fault| fault.what);
        let mut faults: Vec<_> = self.faults.iter().collect();
        faults.sort_by_key(|fault| if let When::Time { us } = fault.at { us } else { u64::MAX });
        let faults = faults.into_iter().map(|fault| self.sentence(fault));
        clocks.chain(actions.iter().map(act)).chain(faults).collect()
    }

    /// The clock faults that are properties of nodes, and therefore not in [`Plan::faults`].
    #[doc(hidden)]
    pub fn initial_clock_faults(&self) -> Vec<FaultDescription> {
        let mut faults = Vec::new();
        for &NodePlan { id, clock, .. } in &self.nodes {
            if clock.offset_ms != 0 {
                let what = format!("the wall clock of {id} starts {:+} ms off", clock.offset_ms);
                faults.push(FaultDescription::lasting("clock-offset", id, what));
            }
            if clock.drift_ppm != 0 {
                let what = format!("the clocks of {id} always run {:+} ppm off", clock.drift_ppm);
                faults.push(FaultDescription::lasting("clock-rate", id, what));
            }
            if clock.wrong_at_boot_ms != 0 && clock.corrected_after_us != 0 {
                let lasts = time(clock.corrected_after_us);
                let what = format!(
                    "the wall clock of {id} is {:+} ms off for {lasts} after each boot",
                    clock.wrong_at_boot_ms
                );
                faults.push(FaultDescription::lasting("clock-wrong-at-boot", id, what));
            }
        }
        faults
    }

    fn sentence(&self, fault: &Fault) -> String {
        let FaultDescription { what, more, lasts, .. } = self.describe_fault(fault);
        let until = || format!(", until {}", time(fault.until_us.unwrap_or(self.quiesce_us)));
        let waits_for_boot =
            matches!(fault.kind, FaultKind::Clock { fault: ClockFault::BehindAtBoot { .. }, .. });
        let when = match fault.at {
            When::Time { us } if lasts => format!("from {}", time(us)),
            When::Time { us } if waits_for_boot => format!("after {}", time(us)),
            When::Time { us } => match self.trigger(fault).zip(fault.until_us) {
                Some((trigger, deadline_us)) => describe_trigger(trigger, us, deadline_us),
                None => format!("at {}", time(us)),
            },
            When::Operation { life, operation, phase, .. } => {
                format!(
                    "{} disk operation {operation}{}",
                    describe_phase(phase),
                    describe_incarnation(life.0)
                )
            }
            When::Step { life, step, table, count, .. } => {
                let table = describe_table(table);
                format!(
                    "at its {} step {}{table}{}",
                    nth(count.into()),
                    step.id(),
                    describe_incarnation(life.0)
                )
            }
            When::Poll { life, poll, .. } => format!("at poll {poll}{}", describe_incarnation(life.0)),
        };
        let replays = self.crash_model().recent_replays;
        let ending = if lasts {
            until()
        } else if replays > 0 && matches!(fault.kind, FaultKind::Crash { .. }) {
            let messages = if replays == 1 { "message".to_owned() } else { format!("{replays} messages") };
            format!(", then a replay of the last {messages} that it accepted")
        } else {
            String::new()
        };
        format!("{what} {when}{more}{ending}")
    }
}

fn describe_incarnation(life: u32) -> String {
    if life == 0 { String::new() } else { format!(" after its {} restart", nth(life.into())) }
}

fn describe_trigger(Trigger { on, count, after, .. }: Trigger, start_us: u64, deadline_us: u64) -> String {
    let nth = nth(count.into());
    let point = match on {
        Point::Operation(phase) => format!("{} its {nth} disk update", describe_phase(phase)),
        Point::OperationKind(phase) => {
            format!("{} its {nth} switch to another kind of disk update", describe_phase(phase))
        }
        Point::Step { step, table } => format!("at its {nth} step {}{}", step.id(), describe_table(table)),
        Point::Poll => format!("at its {nth} poll"),
    };
    match after {
        Some(earlier) => format!("{point} in the recovery from fault {} (or else at its end)", earlier.0),
        None => format!("{point} after {} (or else at {})", time(start_us), time(deadline_us)),
    }
}

const fn describe_phase(phase: Phase) -> &'static str {
    match phase {
        Phase::Before => "before",
        Phase::Partly => "in the middle of",
        Phase::After => "just after",
    }
}

const fn describe_table(table: Option<Table>) -> &'static str {
    match table {
        None => "",
        Some(Table::Sender) => " for sender records",
        Some(Table::Receiver) => " for receiver records",
    }
}
