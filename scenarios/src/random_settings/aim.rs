//! Records where and when a random script gives its nodes work, so that its faults strike there.

use super::sizes::around;
use groundhog_core::plan::dice::Dice;

/// The share of the entries after a crash that strike the recovery from it, in which a node has most to do.
const RECOVERY_PER_MILLE: u64 = 650;

/// Long enough for a few batches.
pub const MIN_LENGTH_US: u64 = 10_000;

/// The messages of one `send`, or of one of its repetitions.
#[derive(Clone, Copy)]
pub struct Flow {
    pub from: u64,
    pub to: u64,
    pub at_us: u64,
    pub count: u64,
    pub every_us: u64,
}

impl Flow {
    pub const fn length_us(&self) -> u64 {
        self.count * self.every_us
    }
}

/// The time in which the receiver of a flow is down.
#[derive(Clone, Copy)]
struct Outage {
    flow: Flow,
    from_us: u64,
    until_us: u64,
}

/// What one entry strikes.
#[derive(Clone, Copy)]
pub struct Aim {
    pub flow: Flow,
    /// The end of the flow that a fault of either would strike.
    pub node: u64,
    pub at_us: u64,
    /// If the entry lasts this long, some messages of the flow still follow it.
    pub lasts_us: u64,
    /// A number of messages near a limit.
    pub amount: u64,
}

impl Aim {
    /// The messages of the flow that were due before the entry.
    pub fn sent_messages(&self) -> u64 {
        (self.at_us.saturating_sub(self.flow.at_us) / self.flow.every_us).clamp(1, self.flow.count)
    }
}

pub struct Work {
    /// The first one gets most faults.
    flows: Vec<Flow>,
    outages: Vec<Outage>,
    /// The sizes of the limits on messages.
    limits: Vec<u64>,
    /// The times after a restart at which a node catches up.
    catch_up_us: Vec<u64>,
}

impl Work {
    pub const fn new(flows: Vec<Flow>, limits: Vec<u64>, catch_up_us: Vec<u64>) -> Self {
        Self { flows, outages: Vec::new(), limits, catch_up_us }
    }

    pub fn add_crash(&mut self, &Aim { flow, node, at_us, lasts_us, .. }: &Aim) {
        if node == flow.to {
            self.outages.push(Outage { flow, from_us: at_us, until_us: at_us + lasts_us });
        }
    }

    /// A time in a flow at which its receiver is probably up, or at which it recovers from an outage.
    pub fn aim_at_running_node(&self, dice: &mut Dice) -> Aim {
        if let Some(outage) = dice.pick(&self.outages)
            && dice.per_mille(RECOVERY_PER_MILLE)
        {
            let delay_us = dice.pick(&self.catch_up_us).expect("a node catches up when it boots");
            return self.aim(outage.flow, outage.until_us + delay_us, dice);
        }
        let flow =
            if dice.per_mille(800) { self.flows[0] } else { *dice.pick(&self.flows).expect("there is one") };
        // The receiver has a record of the sender once the first message is through.
        let mut at_us = flow.at_us + flow.every_us.max(MIN_LENGTH_US) + dice.below(flow.length_us() / 3 + 1);
        for outage in self.outages.iter().filter(|outage| outage.flow.to == flow.to) {
            if (outage.from_us..outage.until_us).contains(&at_us) {
                at_us = outage.until_us + dice.below(flow.length_us() / 8 + 1);
            }
        }
        self.aim(flow, at_us, dice)
    }

    /// A time at which messages wait for a node that is down, if there is one.
    pub fn aim_at_outage(&self, dice: &mut Dice) -> Option<Aim> {
        let Outage { flow, from_us, until_us } = *dice.pick(&self.outages)?;
        Some(self.aim(flow, dice.between(from_us.midpoint(until_us), until_us), dice))
    }

    fn aim(&self, flow: Flow, at_us: u64, dice: &mut Dice) -> Aim {
        let amount = around(*dice.pick(&self.limits).expect("there is one"), dice);
        let messages = if dice.per_mille(150) { dice.between(1, 4) } else { amount };
        let remaining_us = (flow.at_us + flow.length_us()).saturating_sub(at_us);
        let lasts_us = (messages * flow.every_us).min(remaining_us / 2).max(flow.every_us).max(MIN_LENGTH_US);
        let node = if dice.per_mille(850) { flow.to } else { flow.from };
        Aim { flow, node, at_us, lasts_us, amount }
    }
}
