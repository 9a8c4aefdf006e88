//! Makes calls of extra engines, which a node opens beside the one that serves its workload. The keys `probes` and
//! `probe_floods` of the registry and of receipts enable them.

use super::arguments::Argument;
use super::call::{Call, StepReader, Verb};
use super::caller::Caller;
use super::engine::Engine;
use super::generate::Timeline;
use crate::edge_calls::boot_dice;
use groundhog_core::plan::{Action, Entry};
use groundhog_core::program::Peer;
use groundhog_core::units::{ActionId, Life};
use std::sync::Arc;
use std::time::Duration;

/// If a call makes an engine panic, its node restarts. Without this pause, it would do so many times a second.
const PAUSE_AFTER_RESTART_MS: u64 = 60_000;

/// Calls that are too rare or too large to leave to chance.
pub struct FixedCalls {
    pub settings: &'static [(&'static str, i64)],
    pub calls: &'static [FixedCall],
}

/// The time in milliseconds, the verb, the name and the arguments of a call.
type FixedCall = (u64, Verb, &'static str, &'static [(Argument, i64)]);

impl FixedCalls {
    fn timed_calls(&self, engine: &Engine) -> Vec<(u64, Call)> {
        let mut calls =
            vec![(0, Call::new(engine.opening, String::new(), self.settings.iter().copied().collect()))];
        for &(at_ms, verb, name, arguments) in self.calls {
            let values = arguments.iter().map(|(argument, value)| (argument.name, *value));
            calls.push((at_ms * 1_000, Call::new(verb, name.to_owned(), values.collect())));
        }
        calls
    }
}

/// Starts an engine for each of `fixed`, and further ones for at least `random_calls` calls.
pub fn start(peer: &Peer, engine: &'static Engine, fixed: &[&FixedCalls], random_calls: u32) {
    let mut lists = Vec::new();
    let mut calls_left = random_calls as usize;
    while calls_left > 0 {
        let dice = boot_dice(peer, &format!("extra engine {}", lists.len()));
        let calls = Timeline::generate(engine, dice, /* faulty_node */ None).calls;
        calls_left = calls_left.saturating_sub(calls.len() - 1);
        lists.push(calls);
    }
    lists.extend(fixed.iter().map(|fixed| fixed.timed_calls(engine)));
    for (number, calls) in (0..).zip(lists) {
        peer.start(
            "prober",
            make_calls(Caller::new(peer.clone(), Arc::default(), Some(number)), engine, calls),
        );
    }
}

async fn make_calls(caller: Caller, engine: &'static Engine, calls: Vec<(u64, Call)>) {
    if caller.peer.life() > Life(0) {
        caller.stall(PAUSE_AFTER_RESTART_MS).await;
    }
    let mut reader = StepReader::new(engine);
    let mut target = None;
    let mut now_us = 0;
    for (id, (at_us, call)) in (0..).zip(calls) {
        caller.stall_for(Duration::from_micros(at_us - now_us)).await;
        now_us = at_us;
        let action = Action { id: ActionId(id), at_us, node: caller.peer.id(), act: Entry::of(&call) };
        let step = reader.read(&action, caller.peer.host().wall_now()).expect("the call is valid");
        match &target {
            Some(target) => caller.start(target, step),
            None => target = Some(caller.open(engine, &step).await.expect("it has no store that could fail")),
        }
    }
}
