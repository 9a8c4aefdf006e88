//! Converts between the stored and the parsed forms of the actions and faults that streams gained after
//! [`Act`] and [`StoreAct`] were released. Those enums cannot gain variants, so a plan stores:
//!
//! - a [`HostileBurst`] as [`Act::Flood`] with the option `hostile`;
//! - a [`StoreEdit::Rewrite`] as [`StoreAct::WithoutCharge`] with the option `rewrite`;
//! - [`StoreEdit::RemoveNote`] as [`StoreAct::RemoveStore`] with the option `only_note`.
//!
//! The public fields and methods of [`streams::Plan`] show the stored forms, without their options.

use crate::plan::check::ensure;
use crate::plan::{Entry, FaultKind, Plan, PlanError};
use crate::protections::streams::workload::fault::{ParsedFault, StoreEdit};
use crate::protections::streams::workload::hostile::{HostileBurst, Hostility};
use crate::protections::streams::workload::rewrites::Rewrite;
use crate::protections::streams::workload::shutdowns::Shutdown;
use crate::protections::streams::{self, Act, Action, Config, Flood, OwnFault, ParsedAct, StoreAct};
use crate::sorted::SortedMap;
use crate::units::{ActionId, FaultId};
use groundhog_engine::streams::key::Table;
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct FloodOptions {
    hostile: Hostility,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct FaultOptions {
    rewrite: Rewrite,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct RemovalOptions {
    only_note: bool,
}

impl streams::Plan {
    /// What one of the plan's `actions` does.
    pub(crate) fn parsed_act<'a>(&'a self, action: &'a Action) -> ParsedAct<'a> {
        self.hostile_bursts.get(&action.id).map_or(ParsedAct::Plain(&action.act), ParsedAct::Hostile)
    }
}

impl HostileBurst {
    fn stored_flood(&self) -> Flood {
        let &Self { to, party, count, every_us, bytes, .. } = self;
        Flood { count, every_us, bytes, ..Flood::one(to, Self::CLASS, party) }
    }

    /// Returns `None` if the entry holds another action.
    pub(crate) fn read(entry: &Entry) -> Result<Option<Self>, String> {
        let Ok(Act::Flood(flood)) = entry.read_cached() else { return Ok(None) };
        let options = entry.options::<serde_json::Value>().ok().flatten();
        let Some(options) = options.filter(|options| options.get("hostile").is_some()) else {
            return Ok(None);
        };
        let FloodOptions { hostile } = serde_json::from_value(options).map_err(|error| error.to_string())?;
        let Flood { to, keys, count, every_us, bytes, .. } = flood;
        let burst = Self { hostility: hostile, to, party: keys, count, every_us, bytes };
        if flood != burst.stored_flood() {
            let rule = "a hostile flood must have class application and no via, first_key, sequence, stamp_ms or forgery";
            return Err(rule.into());
        }
        Ok(Some(burst))
    }

    pub(crate) fn read_all(plan: &Plan, config: &Config) -> Result<SortedMap<ActionId, Self>, PlanError> {
        let mut bursts = SortedMap::new();
        for action in &plan.actions {
            let location = format_args!("options of action {}", action.id.0);
            let burst = Self::read(&action.act).map_err(|problem| PlanError::wrong(location, problem))?;
            let Some(burst) = burst else { continue };
            ensure(
                burst.hostility.applies_to(config),
                location,
                "hostile payloads need config.links.namespace",
            )?;
            bursts.insert(action.id, burst);
        }
        Ok(bursts)
    }
}

impl From<HostileBurst> for Entry {
    fn from(burst: HostileBurst) -> Self {
        Self::from(Act::Flood(burst.stored_flood())).with_options(&FloodOptions { hostile: burst.hostility })
    }
}

impl ParsedFault {
    pub(crate) fn read(entry: &Entry) -> Result<Self, String> {
        if Shutdown::is_kind_of(entry) {
            // `Entry::read` would ignore options, of which a shutdown has none.
            let shutdown = serde_json::from_value(serde_json::Value::Object(entry.fields()));
            return shutdown.map(Self::Shutdown).map_err(|error| error.to_string());
        }
        let fault = entry.read_cached().map_err(|error| error.to_string())?;
        if let OwnFault::Store { node, act: act @ StoreAct::RemoveStore, stopped_us } = fault
            && let Ok(Some(RemovalOptions { only_note })) = entry.options()
        {
            let edit = if only_note { StoreEdit::RemoveNote } else { StoreEdit::Act(act) };
            return Ok(Self::Store { node, edit, stopped_us });
        }
        let options = entry.options().map_err(|error| format!("options: {error}"))?;
        let Some(FaultOptions { rewrite }) = options else {
            return Ok(match fault {
                OwnFault::StallHandler { node, class } => Self::StallHandler { node, class },
                OwnFault::Store { node, act, stopped_us } => {
                    Self::Store { node, edit: StoreEdit::Act(act), stopped_us }
                }
            });
        };
        let OwnFault::Store { node, act: StoreAct::WithoutCharge { of }, stopped_us: stopped_us @ 1.. } =
            fault
        else {
            return Err("`rewrite` needs the act `without-charge` and a `stopped_us` of at least 1".into());
        };
        if rewrite == Rewrite::ExhaustedLease && of.table != Table::Sender {
            return Err("`exhausted-lease` needs a sender record".into());
        }
        Ok(Self::Store { node, edit: StoreEdit::Rewrite(rewrite, of), stopped_us })
    }

    pub(crate) fn read_all(plan: &Plan) -> Result<SortedMap<FaultId, Self>, PlanError> {
        let faults = plan.faults.iter().filter_map(|fault| {
            let FaultKind::Own(entry) = &fault.kind else { return None };
            let to_plan_error = |problem| PlanError::wrong(format_args!("fault {}", fault.id.0), problem);
            Some(Self::read(entry).map(|parsed| (fault.id, parsed)).map_err(to_plan_error))
        });
        faults.collect()
    }
}

impl From<ParsedFault> for FaultKind {
    fn from(fault: ParsedFault) -> Self {
        match fault {
            ParsedFault::Shutdown(shutdown) => Self::Own(Entry::of(&shutdown)),
            ParsedFault::StallHandler { node, class } => OwnFault::StallHandler { node, class }.into(),
            ParsedFault::Store { node, edit: StoreEdit::Act(act), stopped_us } => {
                OwnFault::Store { node, act, stopped_us }.into()
            }
            ParsedFault::Store { node, edit: StoreEdit::RemoveNote, stopped_us } => {
                let stored = OwnFault::Store { node, act: StoreAct::RemoveStore, stopped_us };
                Self::Own(Entry::of(&stored).with_options(&RemovalOptions { only_note: true }))
            }
            ParsedFault::Store { node, edit: StoreEdit::Rewrite(rewrite, of), stopped_us } => {
                let stored = OwnFault::Store { node, act: StoreAct::WithoutCharge { of }, stopped_us };
                Self::Own(Entry::of(&stored).with_options(&FaultOptions { rewrite }))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protections::streams::RecordOf;
    use crate::units::NodeId;
    use groundhog_engine::streams::key::Class;

    #[test]
    fn a_rewrite_that_cannot_be_applied_is_rejected() {
        let node = NodeId(1);
        let of =
            RecordOf { origin: NodeId(0), destination: node, class: Class::Control, table: Table::Receiver };
        // The invalid cases do not stop the node, use another act, or treat a receiver record as a lease.
        for (rewrite, act, stopped_us, is_valid) in [
            (Rewrite::TrailingByte, StoreAct::WithoutCharge { of }, 1, true),
            (Rewrite::TrailingByte, StoreAct::WithoutCharge { of }, 0, false),
            (Rewrite::TrailingByte, StoreAct::Clear { of }, 1, false),
            (Rewrite::ExhaustedLease, StoreAct::WithoutCharge { of }, 1, false),
        ] {
            let fault =
                Entry::of(&OwnFault::Store { node, act, stopped_us }).with_options(&FaultOptions { rewrite });
            assert_eq!(ParsedFault::read(&fault).is_ok(), is_valid, "{fault:?}");
        }
    }
}
