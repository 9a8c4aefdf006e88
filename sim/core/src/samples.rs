//! A protection and a valid plan for tests that need any.

use crate::plan::{Draw, Scenario, generate};
use crate::program::prelude::*;
use crate::program::protected;
use crate::protection::Protected;
use crate::protections::InitialList;

struct Idle;

impl Program for Idle {
    const ID: &'static str = "idle";

    fn live(&self, _: Peer) -> BoxFuture<'static, ()> {
        Box::pin(std::future::pending())
    }
}

pub fn protection() -> Protected {
    protected(Idle)
}

inventory::submit!(InitialList(|| vec![protection()]));

/// Nine nodes that only send, without faults.
pub fn plan() -> Plan {
    let mut scenario = Scenario::new("sample", protection(), 9);
    scenario.draws.insert("load.replays", Draw::Fixed(0));
    generate(&scenario, 0)
}
