//! Describes a plan in sentences that include every parameter of its actions and faults.

use super::crash_model::{Point, Trigger};
use super::{Action, ClockFault, Fault, FaultKind, NodePlan, Phase, Plan, Table, When};
use crate::sorted::SharedSort;
use crate::units::{Life, NodeId};
use crate::words::{nth, time};
use groundhog_engine::host::observe::Step;

/// The parts of a fault's description, from which two texts are built:
///
/// - a label, `{kind}{detail}, {whom}`, such as `slow processor x4, node 3`;
/// - a sentence, `{what} TIME{more}`, such as `power failure at node 0 at 2 ms, down 50 ms`.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(hidden)]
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

    /// Describes a protection-specific fault of which only the fields are known.
    pub(crate) fn of_fields(fields: &super::Entry) -> Self {
        let node = fields.common().node;
        Self::lasting("fault", node, format!("a fault ({})", fields.describe_fields()))
    }

    /// A short label with its kind and target, such as `slow processor x4, node 3`.
    pub fn label(&self) -> String {
        format!("{}{}, {}", self.kind.replace('-', " "), self.detail, self.whom)
    }
}

impl NodePlan {
    /// The errors that its clocks have from the start.
    pub(crate) fn clock_faults(&self) -> Vec<FaultDescription> {
        let Self { id, clock, .. } = *self;
        let mut faults = Vec::new();
        if clock.offset_ms != 0 {
            let sentence = format!("the wall clock of {id} starts {:+} ms off", clock.offset_ms);
            faults.push(FaultDescription::lasting("clock-offset", id, sentence));
        }
        if clock.drift_ppm != 0 {
            let sentence = format!("the clocks of {id} always run {:+} ppm off", clock.drift_ppm);
            faults.push(FaultDescription::lasting("clock-rate", id, sentence));
        }
        if clock.wrong_at_boot_ms != 0 && clock.corrected_after_us != 0 {
            let duration = time(clock.corrected_after_us);
            let sentence = format!(
                "the wall clock of {id} is {:+} ms off for {duration} after each boot",
                clock.wrong_at_boot_ms
            );
            faults.push(FaultDescription::lasting("clock-wrong-at-boot", id, sentence));
        }
        faults
    }
}

impl Plan {
    /// Describes the plan: clock errors, then actions and then faults in order of time. Faults without a time
    /// come last.
    pub fn sentences(&self) -> Vec<String> {
        self.sentences_with(|_| String::new())
    }

    /// Like [`sentences`](Self::sentences), with a suffix after each action's sentence.
    pub fn sentences_with(&self, suffix: impl Fn(&Action) -> String) -> Vec<String> {
        let mut actions: Vec<_> = self.actions.iter().collect();
        actions.order_by_key(|action| (action.at_us, action.id));
        let action_sentences = actions.into_iter().map(|action| {
            // Only the protection can describe the content of its actions.
            let description = self.protection.describe_action(action.node, &action.act);
            format!("at {} {description}{}", time(action.at_us), suffix(action))
        });
        let clock_sentences = self.initial_clock_faults().into_iter().map(|fault| fault.what);
        let mut faults: Vec<_> = self.faults.iter().collect();
        faults.order_by_key(|fault| if let When::Time { us } = fault.at { us } else { u64::MAX });
        let fault_sentences = faults.into_iter().map(|fault| self.fault_sentence(fault));
        clock_sentences.chain(action_sentences).chain(fault_sentences).collect()
    }

    /// The clock faults that are properties of nodes, and therefore not in [`Plan::faults`].
    pub fn initial_clock_faults(&self) -> Vec<FaultDescription> {
        self.nodes.iter().flat_map(NodePlan::clock_faults).collect()
    }

    /// The sentence of one fault: its effect, its start, and its end or the replays that follow it.
    #[doc(hidden)]
    pub fn fault_sentence(&self, fault: &Fault) -> String {
        let FaultDescription { what: effect, more: details, lasts: has_duration, .. } =
            self.describe_fault(fault);
        let start = self.describe_start(fault, has_duration);
        let replays = self.crashes.recent_replays;
        let ending = if has_duration {
            format!(", until {}", time(fault.until_us.unwrap_or(self.quiesce_us)))
        } else if replays > 0 && matches!(fault.kind, FaultKind::Crash { .. }) {
            let messages = if replays == 1 { "message".to_owned() } else { format!("{replays} messages") };
            format!(", then a replay of the last {messages} that it accepted")
        } else {
            String::new()
        };
        format!("{effect} {start}{details}{ending}")
    }

    /// A phrase for the start of a fault, such as `from 2 ms` or `at poll 7 after its 1st restart`.
    fn describe_start(&self, fault: &Fault, has_duration: bool) -> String {
        let waits_for_boot =
            matches!(fault.kind, FaultKind::Clock { fault: ClockFault::BehindAtBoot { .. }, .. });
        match fault.at {
            When::Time { us } if has_duration => format!("from {}", time(us)),
            // This fault takes effect at the node's next boot, so `us` is only its earliest time.
            When::Time { us } if waits_for_boot => format!("after {}", time(us)),
            // A crash may wait from `us` for a trigger. Its `until_us` is then the deadline.
            When::Time { us } => match (self.trigger(fault), fault.until_us) {
                (Some(trigger), Some(deadline_us)) => describe_trigger(trigger, us, deadline_us),
                _ => format!("at {}", time(us)),
            },
            When::Operation { life: boot, operation, phase, .. } => {
                format!("{} disk operation {operation}{}", describe_phase(phase), describe_boot(boot))
            }
            When::Step { life: boot, step, table, count, .. } => {
                let table = describe_table(table);
                format!("at its {} {}{table}{}", nth(count.into()), describe_step(step), describe_boot(boot))
            }
            When::Result { life: boot, number, .. } => {
                format!("after its {} result{}", nth(number + 1), describe_boot(boot))
            }
            When::Poll { life: boot, poll, .. } => format!("at poll {poll}{}", describe_boot(boot)),
        }
    }
}

/// Empty for a node's first boot, which has the number 0.
fn describe_boot(boot: Life) -> String {
    let restarts = boot.0;
    if restarts == 0 { String::new() } else { format!(" after its {} restart", nth(restarts.into())) }
}

/// A phrase for a crash that waits for its trigger from `start_us`, and strikes at `deadline_us` at the
/// latest.
fn describe_trigger(trigger: Trigger, start_us: u64, deadline_us: u64) -> String {
    let ordinal = nth(trigger.count.into());
    let point = match trigger.on {
        Point::Operation(phase) => format!("{} its {ordinal} disk update", describe_phase(phase)),
        Point::OperationKind(phase) => {
            format!("{} its {ordinal} switch to another kind of disk update", describe_phase(phase))
        }
        Point::Step { step, table } => {
            format!("at its {ordinal} {}{}", describe_step(step), describe_table(table))
        }
        Point::Poll => format!("at its {ordinal} poll"),
    };
    match trigger.after {
        Some(earlier_crash) => {
            format!("{point} in the recovery from fault {} (or else at its end)", earlier_crash.0)
        }
        None => {
            let group = trigger
                .group
                .map_or_else(String::new, |group| format!("with another crash of group {group}, or "));
            format!("{point} after {} (or {group}else at {})", time(start_us), time(deadline_us))
        }
    }
}

/// A noun phrase that follows an ordinal.
const fn describe_step(step: Step) -> &'static str {
    match step {
        Step::Gathering => "addition to a batch",
        Step::TemporaryFlushed => "flush of a temporary file",
        Step::Renamed => "rename of a temporary file",
        Step::DirectoryFlushed => "flush of the store's directory",
        Step::BeforeRelease => "durable but unanswered batch",
        Step::Marked => "creation of a marker",
        Step::OpenDirectoryFlushed => "flush of a directory while opening its store",
        Step::OpenTemporaryRemoved => "removal of a temporary file while opening its store",
        Step::OpenRewritten => "rewrite of a record while opening its store",
        Step::OpenMarked => "creation of a marker while opening its store",
        Step::Opened => "completed opening of its store",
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
