//! Says what the [`Story`] of a message to an HTTP service shows about its verdict. Each piece of advice is given
//! only together with the facts that support it.

use super::acceptances::describe_expired_lock;
use super::evidence::{Diagnosis, Incident, SuspectCall};
use super::overtaking::Overtaking;
use super::record::{Acceptance, Call, Crash, Exit, Record, ServerUse};
use super::shared_key::SharedKey;
use super::story::{Handling, Story};
use crate::boot::event::SIGNATURE_SPELLING;
use crate::command::ExternalProgram;
use crate::command::request_file::NO_RESPONSE;
use crate::node::http::{TIMED_OUT, provider};
use groundhog_core::plan::Death;
use groundhog_core::program::service_events::Fact;
use groundhog_core::sorted::SharedSort;
use groundhog_core::units::{NodeId, REPLAYED};
use groundhog_core::words::{counted, round_time};
use std::cmp::Reverse;

const LOG_ADVICE: &str = "a log line is outside the store, so it cannot appear exactly once if a fault interrupts its \
    request; to judge what was committed, use `acted = { command = \"...\" }`";

const DISK_ERROR_ADVICE: &str =
    "a request met a disk error, so look for an error that is ignored, or a write that it leaves behind";

const FORGERY_ADVICE: &str =
    "a forgery with the same id came first, so look for an id that is stored before its signature is checked";

/// What a story shows, apart from the files that a crash lost.
pub struct Narration {
    pub diagnosis: Diagnosis,
    /// The crash that the diagnosis blames.
    pub crash: Option<Crash>,
    /// What the server wrote for the request whose work that crash should have lost.
    pub server_use: ServerUse,
}

/// The sentences of a cause, and the crash that they blame.
type Cause = (Vec<String>, Option<Crash>);

fn advice(sentence: &str) -> Cause {
    (vec![sentence.to_owned()], None)
}

/// Explains the verdict on a message to a service. `is_log` is whether lines of the log are the effects.
pub fn explain_verdict(story: &Story<'_>, fact: Fact, is_log: bool) -> Narration {
    let actors = if let Fact::Repeated(_) = fact { story.actors() } else { story.requests.iter().collect() };
    let is_promise = |handling: &&Handling| matches!(fact, Fact::Lost { status, .. } if handling.request.answer() == Some(status));
    let first = actors.iter().copied().find(is_promise).unwrap_or(actors[0]);
    // The first request that got far enough to matter.
    let interrupted =
        actors.iter().copied().filter(|handling| handling.is_interrupted()).min_by_key(|handling| {
            Reverse((is_promise(handling), handling.may_have_stored(), !handling.calls.is_empty()))
        });
    let mut incident = Incident {
        message: story.message,
        earlier: None,
        violating: interrupted.unwrap_or(first).decision(),
    };
    let mut crash = crash_after(story.record, first, None);
    let (mut sentences, mut blamed) = match fact {
        Fact::Repeated(effects) => {
            let second = second_actor(story, &actors, effects);
            incident = Incident { earlier: Some(first.decision()), violating: second.decision(), ..incident };
            crash = crash_after(story.record, first, Some(second));
            explain_surplus(story, first, second, crash)
        }
        Fact::Lost { status, .. } => explain_loss(story, interrupted, status, crash, is_log),
        Fact::NeverAcknowledged { status, has_effect, .. } => {
            explain_refusals(story, interrupted, status, has_effect)
        }
        Fact::Late { .. } => {
            advice("the effect came in the end, so look for a timeout after which work is resumed")
        }
        _ => Cause::default(),
    };
    if first.request.disk_error.is_some() && !matches!(fact, Fact::Late { .. }) {
        sentences = vec![DISK_ERROR_ADVICE.to_owned()];
    }
    let mut stderr = Vec::new();
    let is_missing = fact.is_missing_effect();
    if is_missing && let Some((sentence, exit)) = describe_exit(story.record, first.request.node) {
        // The other causes of a loss are guesses, and this one is a fact.
        if fact.is_absence() {
            sentences.clear();
            blamed = None;
        }
        sentences.insert(0, sentence);
        stderr.clone_from(&exit.stderr);
    }
    let is_lost = matches!(fact, Fact::Lost { .. });
    // These causes state facts, so no run without the faults has to confirm them.
    let has_evidence = !stderr.is_empty()
        || (is_lost && story.ends_with_lost_reply())
        || matches!(fact, Fact::NeverAcknowledged { has_effect: true, .. });
    let mut overtaking = None;
    let mut suspected_key = None;
    if is_missing && !has_evidence {
        let decisive = if is_lost { first } else { &story.requests[story.requests.len() - 1] };
        let precedes_fault = story.has_struck_work() || crash_after(story.record, decisive, None).is_some();
        overtaking = Overtaking::find(story, decisive, precedes_fault);
        // A fault that struck the message's own request is the likelier cause.
        if interrupted.is_none() && first.request.disk_error.is_none() {
            suspected_key = SharedKey::find(story.record, story.message);
        }
        if let Some(key) = &mut suspected_key {
            let sender = |message| story.record.messages[&message].sender;
            key.explains_overtaking =
                overtaking.as_ref().is_some_and(|found| sender(found.newer.message) != sender(story.message));
            if !precedes_fault {
                key.other_advice.clone_from(&sentences);
            }
        }
    }
    if let Some(overtaking) = &mut overtaking
        && overtaking.follows_struck_request()
        && blamed.is_none()
    {
        overtaking.withheld_advice = std::mem::take(&mut sentences);
    }
    let diagnosis = Diagnosis {
        has_evidence,
        overtaking,
        suspected_key,
        crashes: sentences,
        stderr,
        incident: Some(incident),
        suspect_crash: crash.and_then(|crash| crash.fault),
        was_forged: was_forged(story),
        was_retried_late: late_retry_us(story).is_some(),
        was_work_struck: story.has_struck_work(),
        had_repeated_header: story.requests.iter().any(Handling::repeats_headers),
        was_altered: story.requests.iter().any(|handling| handling.request.altered.is_some()),
        ..Diagnosis::default()
    };
    let server_use = first.request.server_use.clone();
    Narration { diagnosis: with_story(diagnosis, story, interrupted, is_lost), crash: blamed, server_use }
}

/// Describes a process that `receiver` lacks. With a server, the worker of any replica may be the one that is missed.
fn describe_exit(record: &Record, receiver: NodeId) -> Option<(String, &Exit)> {
    let mut exits = record.exits.iter().filter(|(node, _)| record.server.is_some() || **node == receiver);
    let (node, exit) = exits.next()?;
    let others = match exits.count() {
        0 => String::new(),
        others => format!(" and on {}", counted(others as u64, "other node")),
    };
    let Exit { command, at, .. } = exit;
    let advice =
        "if production restarts it, do so in the command. The stderr below is that node's up to the exit";
    Some((format!("the process `{command}` exited on {node} (t={at}){others}; {advice}"), exit))
}

/// The request that probably made the second effect.
fn second_actor<'s>(story: &'s Story<'_>, actors: &[&'s Handling], effects: u64) -> &'s Handling {
    let first = actors[0].decision();
    let mut others = actors[1..].iter().copied();
    let rival = others.clone().find(|other| story.record.may_race(first, other.decision()));
    let later = others.find(|other| !story.record.may_race(first, other.decision()));
    let last = &story.requests[story.requests.len() - 1];
    if actors.len() as u64 <= effects {
        // All of them have acted, and one that needed no race shows the simpler bug.
        later.or(rival).unwrap_or(last)
    } else if crash_after(story.record, actors[0], Some(last)).is_some() && story.calls().next().is_none() {
        last
    } else {
        rival.unwrap_or(last)
    }
}

fn explain_surplus(story: &Story<'_>, first: &Handling, second: &Handling, crash: Option<Crash>) -> Cause {
    if let Some(sentence) = describe_expired_lock(story.record, story.message) {
        return advice(&sentence);
    }
    let effect_calls: Vec<&Call> = story.effect_calls().collect();
    let is_own_effect = |call: &&Call| effect_calls.iter().any(|effect| std::ptr::eq(*effect, *call));
    let is_single_actor = story.actors().len() == 1;
    let late_retry_us = late_retry_us(story);
    let has_repeated_header = !is_single_actor && (first.repeats_headers() || second.repeats_headers());
    if has_repeated_header && crash.is_none() {
        let alternative =
            if late_retry_us.is_some() { ", or an id that expires before the retry" } else { "" };
        return advice(&format!(
            "a retry repeated a header line, so look for an id that is joined from both lines{alternative}"
        ));
    }
    // Each copy of a message may queue a job, so a worker's two effects alone do not show that a job ran twice.
    let has_rerun = story.requests.iter().filter(|handling| handling.writes() > 0).count() <= 1;
    let is_workers_effect = story.background.iter().filter(is_own_effect).count() > 1;
    if story.has_struck_work() && (has_rerun || (is_workers_effect && late_retry_us.is_none())) {
        return advice(
            "a fault struck the work after the answer, so look for a job that runs again although its effect is committed",
        );
    }
    if (is_workers_effect && (has_rerun || late_retry_us.is_none()))
        || (story.requests.len() == 1 && !story.background.is_empty())
    {
        return advice("work on the message went on outside its requests, so look for a job that runs twice");
    }
    if !is_single_actor && story.record.may_race(first.decision(), second.decision()) {
        return advice(
            "two requests were in progress at once, so look for a race between the check and the write",
        );
    }
    if let Some(delay_us) = late_retry_us.filter(|_| crash.is_none() || is_workers_effect) {
        let delay = round_time(delay_us);
        return advice(&format!(
            "the sender retried after {delay}, so look for an id that expires while retries can still come"
        ));
    }
    if first.request.answer() == Some(TIMED_OUT) && second.request.asked_at > first.request.asked_at {
        return advice("a request timed out, so look for a handler that goes on while its retry is handled");
    }
    if let Some(effect) = effect_calls.first()
        && effect_calls.iter().all(|call| call.server_index == effect.server_index)
        && story.calls().any(|call| call.server_index != effect.server_index && call.has_written)
        && first.is_interrupted()
    {
        let server = ExternalProgram::describe_server(effect.server_index);
        return advice(&format!(
            "the effect is a call to {server}, which cannot commit together with the id, so pass it an idempotency key"
        ));
    }
    if is_single_actor && story.possible_calls(first).filter(is_own_effect).any(|call| call.is_reply_lost) {
        return advice(
            "a reply was lost and the request repeated its call, so look for a client that retries by itself",
        );
    }
    // Only a request that commits twice has an order, and a node that forgets finished requests has another bug.
    let has_two_commits = second.writes() > 1 || second.notable_calls().count() > 1;
    if first.is_interrupted() && has_two_commits && !forgets_finished_requests(story.record) {
        return advice(
            "a fault interrupted a request, so look for an effect that is committed before its id",
        );
    }
    if let Some(crash) = crash {
        let copy = if second.request.copy == REPLAYED { "replay" } else { "retry" };
        let acceptor =
            if crash.node == second.request.node { "it".to_owned() } else { second.request.node.to_string() };
        let sentence = format!(
            "{} restarted and {acceptor} then accepted the {copy}, so look for an id that is only in memory or not yet durable",
            crash.node
        );
        return (vec![sentence], Some(crash));
    }
    if second.request.altered == Some(SIGNATURE_SPELLING) {
        return advice(
            "a replay spelled its signature in another valid way, so look for an id that is the text of the signature",
        );
    }
    if second.request.altered.is_some() {
        return advice(
            "a replay had another unsigned field, so look for an id that is taken from that field",
        );
    }
    Cause::default()
}

/// The time from a lost acknowledgement to its retry, if that was late.
fn late_retry_us(story: &Story<'_>) -> Option<u64> {
    let mut requests = story.requests.iter().map(|handling| &handling.request);
    let lost = requests.find(|request| request.is_acknowledgement_lost)?;
    let retry = requests.find(|request| request.copy != REPLAYED && request.copy > lost.copy)?;
    let delay_us = retry.asked_at.as_us().saturating_sub(lost.end?.0.as_us());
    provider::is_late(delay_us).then_some(delay_us)
}

/// Whether a node has written for a message again although it had finished an earlier request that did.
fn forgets_finished_requests(record: &Record) -> bool {
    record.messages.values().any(|message| {
        let requests = message.requests.iter().map(|index| &record.requests[*index]);
        let mut writers = requests.filter(|request| request.own_file_writes() > 0);
        writers.any(|request| request.answer().is_some()) && writers.next().is_some()
    })
}

fn explain_loss(
    story: &Story<'_>,
    interrupted: Option<&Handling>,
    status: &str,
    crash: Option<Crash>,
    is_log: bool,
) -> Cause {
    let promise = story.requests.iter().find(|handling| handling.request.answer() == Some(status));
    if promise.is_some_and(|promise| {
        promise.request.failed_server.is_some() && !promise.request.server_use.failed_servers.is_empty()
    }) {
        return advice("the service acknowledged the message although it had lost its server");
    }
    if (story.ends_with_lost_reply() || story.fault_after_work().is_some()) && !is_log {
        return advice(
            "a fault followed the work of a worker, so look for a job that leaves its queue before its effect is committed",
        );
    }
    if let Some(interrupted) = interrupted.filter(|handling| {
        handling.may_have_stored()
            || (handling.request.has_overlapped && handling.request.failed_server.is_some())
            || !story.unowned.is_empty()
            || is_log
    }) {
        if is_log {
            return advice(LOG_ADVICE);
        }
        // A retry that writes more than the interrupted request did has not been taken for a duplicate.
        if promise.is_none_or(|promise| {
            std::ptr::eq(promise, interrupted) || promise.writes() < interrupted.writes().max(1)
        }) {
            return advice(
                "a fault interrupted a request and the retry had no effect, so look for an id that is claimed before \
                 its effect is committed",
            );
        }
    }
    if story.has_struck_work() {
        let sentence = "a fault struck the work after the answer, so look for a job that is only in memory, or leaves its \
             queue before its effect is committed";
        return (vec![sentence.to_owned()], story.work_crash());
    }
    if was_forged(story) {
        return advice(FORGERY_ADVICE);
    }
    let sentence =
        "a crash followed the request, so look for an acknowledgement before the effect is durable";
    if crash.is_some() { (vec![sentence.to_owned()], crash) } else { Cause::default() }
}

fn explain_refusals(
    story: &Story<'_>,
    interrupted: Option<&Handling>,
    status: &str,
    has_effect: bool,
) -> Cause {
    if status == TIMED_OUT {
        return advice(
            "the sender closes its connection at the timeout, so store the event, answer, and work on it later",
        );
    }
    let mut sentences = Vec::new();
    // After an interrupted request, the status more likely means that the message is still marked as in progress.
    let is_cut_short = story.requests.iter().any(|handling| {
        handling.is_interrupted()
            || handling.request.disk_error.is_some()
            || handling.request.answer() == Some(TIMED_OUT)
    });
    let may_mean_done = has_effect && (!is_cut_short || answers_duplicates_with(story.record, status));
    if has_effect && status == NO_RESPONSE {
        return advice(
            "the message had its effect, but its retries got no response; a duplicate must be acknowledged again, \
             because the first acknowledgement can be lost",
        );
    }
    if may_mean_done {
        sentences.push(format!(
            "the message had its effect, but {status} is not in `acknowledged`; add it if it means that the message is done"
        ));
    }
    if !may_mean_done && (has_effect || interrupted.is_some_and(Handling::may_have_stored)) {
        sentences.push(
            "a fault interrupted a request, so look for a claim or an error that outlives it".to_owned(),
        );
    } else if was_forged(story) && !has_effect {
        sentences.push(FORGERY_ADVICE.to_owned());
    }
    (sentences, None)
}

/// Whether a copy got this status after its message had been accepted.
fn answers_duplicates_with(record: &Record, status: &str) -> bool {
    let duplicates = record.acceptances.iter().flat_map(|acceptance| {
        let requests =
            record.messages[&acceptance.message].requests.iter().map(|index| &record.requests[*index]);
        requests.filter(|request| acceptance.request.is_some() && request.asked_at > acceptance.decision.at)
    });
    duplicates.filter_map(|request| request.answer()).any(|answer| answer == status)
}

fn was_forged(story: &Story<'_>) -> bool {
    story.record.messages[&story.message].was_forged
}

/// The crash after a request that is most likely to have lost its work: a power failure if there is one.
fn crash_after(record: &Record, first: &Handling, before: Option<&Handling>) -> Option<Crash> {
    let node = first.request.node;
    let is_suspect = |crash: &&Crash| {
        crash.at >= first.request.asked_at
            && before.is_none_or(|second| crash.at <= second.request.asked_at)
            && (crash.node == node || Some(crash.node) == record.server)
    };
    let loses_files =
        |crash: &Crash| crash.death == Death::Power && crash.node == record.server.unwrap_or(node);
    record.crashes.iter().filter(is_suspect).min_by_key(|crash| !loses_files(crash)).copied()
}

/// Adds the story, and the calls after which a fault may have mattered, the likeliest first.
fn with_story(
    diagnosis: Diagnosis,
    story: &Story<'_>,
    interrupted: Option<&Handling>,
    is_lost: bool,
) -> Diagnosis {
    let others = story.requests.iter().filter(|handling| handling.is_interrupted());
    let in_requests =
        interrupted.into_iter().chain(others).flat_map(Handling::notable_calls).chain(&story.unowned);
    let suspect = |is_background| move |call: &Call| SuspectCall { call: call.clone(), is_background };
    let mut calls: Vec<SuspectCall> =
        story.background.iter().map(suspect(true)).chain(in_requests.map(suspect(false))).collect();
    calls.order_by_key(|suspect| Reverse((suspect.call.names(story.message), suspect.call.is_reply_lost)));
    Diagnosis {
        story: story.describe(
            interrupted,
            is_lost,
            diagnosis.overtaking.as_ref().map(|overtaking| &overtaking.newer),
        ),
        interrupted: interrupted.cloned(),
        calls,
        ..diagnosis
    }
}

/// Replaces the cause of a second line of the log if its story shows a more direct one.
pub fn explain_second_line(mut diagnosis: Diagnosis, story: &Story<'_>, second: &Acceptance) -> Diagnosis {
    let first_logged = story.requests.iter().find(|handling| handling.request.has_logged);
    let is_overlap = diagnosis.incident.is_some_and(|incident| incident.is_overlap());
    if second.request.is_none() {
        let sentence =
            format!("{} logged the second act while it had no request for the message", second.decision.node);
        // Without a second request, it does not matter what a crash lost.
        if story.requests.len() == 1 {
            diagnosis.crashes = vec![sentence + ", so look for work that it repeats by itself"];
            diagnosis.repetition = None;
        } else {
            diagnosis.repetition = Some(sentence);
        }
    } else if let Some(handling) = first_logged.filter(|handling| handling.is_interrupted() && !is_overlap) {
        diagnosis = Diagnosis { crashes: vec![LOG_ADVICE.to_owned()], repetition: None, ..diagnosis };
        return with_story(diagnosis, story, Some(handling), /* is_lost */ false);
    }
    diagnosis
}
