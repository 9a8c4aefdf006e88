//! Says what the [`Record`] shows about two acceptances of one message, for any kind of program.

use super::record::{Acceptance, Crash, Decision, Record};
use crate::boot::event::Timeout;
use crate::command::ExternalProgram;
use groundhog_core::plan::keys::program::SERVER;
use groundhog_core::units::{MessageId, REPLAYED};
use groundhog_core::words::{count, counted, time};

/// A lock that is taken again sooner than this was released.
const SHORTEST_LOCK_US: u64 = 250_000;

/// Quotes two calls that took the same lock, if the request that can have made the first was still in progress.
pub fn describe_expired_lock(record: &Record, message: MessageId) -> Option<String> {
    let locks: Vec<_> = record
        .calls_for(message)
        .filter_map(|(call, requests)| Some((call.lock()?, call, requests)))
        .collect();
    for (index, (key, second, rivals)) in locks.iter().enumerate() {
        let Some((_, first, holders)) = locks[..index].iter().rfind(|(other, ..)| other == key) else {
            continue;
        };
        let apart_us = (second.at.as_us() - first.at.as_us()) / 1_000 * 1_000;
        let is_holding = |holder: &usize| record.requests[*holder].may_run_at(second.at);
        let is_server_crash =
            |crash: &Crash| Some(crash.node) == record.server && (first.at..second.at).contains(&crash.at);
        if apart_us >= SHORTEST_LOCK_US
            && holders.iter().any(is_holding)
            && rivals != holders
            && !record.crashes.iter().any(is_server_crash)
        {
            let [first, second] =
                [first, second].map(|call| format!("{} (t={})", call.describe(message), call.at));
            return Some(format!(
                "{first} and {second} both succeeded, {} apart, so look for a lock that expires while its request is \
                 in progress",
                time(apart_us)
            ));
        }
    }
    None
}

/// The explanations for two acceptances by replicas that need no crash of the server. There may be none.
pub fn causes_without_server_crash(record: &Record, first: &Acceptance, second: &Acceptance) -> Vec<String> {
    let server_use =
        |acceptance: &Acceptance| acceptance.request.map(|index| &record.requests[index].server_use);
    let mut causes = Vec::from_iter(describe_expired_lock(record, second.message));
    for acceptance in [first, second] {
        let Decision { node, at, .. } = acceptance.decision;
        let Some(server_use) = server_use(acceptance) else { continue };
        if let Some(&server_index) = server_use.failed_servers.first() {
            let server = ExternalProgram::describe_server(server_index);
            causes.push(format!(
                "{node} accepted the message (t={at}) although its connection to {server} had failed"
            ));
        } else if server_use.first_call_at.is_none() {
            causes
                .push(format!("{node} accepted the message (t={at}) before any call had reached the server"));
        }
    }
    let called_at = server_use(second).and_then(|server_use| server_use.first_call_at);
    let is_race = called_at.is_some_and(|at| at <= first.decision.at)
        && record.may_race(first.decision, second.decision);
    let [one, other] = [first, second].map(|acceptance| acceptance.decision.node);
    if causes.is_empty() && is_race && one == other {
        causes.push(format!(
            "{one} handled both requests at once, and the server had run its calls before it accepted the message, so \
             look for a race between the check and the write"
        ));
    } else if causes.is_empty() && is_race {
        // The calls are opaque bytes, so an overlap does not prove that they touched the same record.
        causes.push(format!(
            "the server had run calls of both {one} and {other} before either accepted the message, so look for a \
             race, or for calls that use different keys"
        ));
    }
    causes
}

/// Describes the second packet that one node accepted for a message, and how much it had accepted in between. That
/// shows, for example, whether the replay had fallen out of a window. The arguments are indices of acceptances.
pub fn describe_repetition(record: &Record, first_index: usize, second_index: usize) -> Option<String> {
    let first = &record.acceptances[first_index];
    let second = &record.acceptances[second_index];
    let node = second.decision.node;
    let message = &record.messages[&second.message];
    let sender = message.sender?;
    let mut packet = match second.copy {
        REPLAYED if message.was_retried => "a replay of the message or of its retry",
        REPLAYED => "a replay",
        // The sender sends each numbered copy once, so only the network can have repeated this one.
        copy if copy == first.copy => "a duplicate from the network",
        0 => "the original, which another copy had overtaken",
        _ => "a retry by the sender",
    }
    .to_owned();
    let requests =
        message.requests.iter().map(|index| &record.requests[*index]).filter(|request| request.node == node);
    if let Some(field) = requests.clone().find_map(|request| request.altered) {
        // The log of a service does not show which of several requests has acted.
        let mut candidates =
            requests.filter(|request| request.end.is_none_or(|(at, _)| at == second.decision.at));
        let is_certain = second.request.map(|index| &record.requests[index]).is_some_and(|own| {
            own.altered.is_some() && (!own.has_logged || candidates.all(|request| request.altered.is_some()))
        });
        packet += &if is_certain {
            format!(" with {field} changed")
        } else {
            format!(" (one of the copies had {field} changed)")
        };
    }
    let between =
        record.acceptances[first_index + 1..second_index].iter().filter(|other| other.decision.node == node);
    let from_sender =
        between.clone().filter(|other| record.messages[&other.message].sender == Some(sender)).count() as u64;
    let from_others = between.count() as u64 - from_sender;
    let newer = counted(from_sender, "newer packet");
    let mut sentence =
        format!("the second acceptance was of {packet}, after {node} had accepted {newer} from {sender}");
    if from_others > 0 {
        sentence += &format!(" and {} from other senders", count(from_others));
    }
    Some(sentence)
}

/// Describes a timeout during a request for the message that no fault explains.
pub fn describe_own_timeout(record: &Record, message: MessageId) -> Option<String> {
    let (replica, server_index, Timeout { waited_us, latency_us, .. }, at) =
        record.messages.get(&message)?.own_timeout?;
    let server = ExternalProgram::describe_server(server_index);
    let mut sentence = format!(
        "{replica} gave up on a call to {server} after {} (t={at}), although no fault had delayed it",
        time(waited_us)
    );
    let round_trip_us = 2 * latency_us;
    if waited_us <= round_trip_us {
        sentence += &format!(
            "; its timeout is shorter than a call, which takes up to {} with {}={latency_us}, plus the server's work",
            time(round_trip_us),
            SERVER.latency_us.path
        );
    }
    Some(sentence)
}
