//! Explains why a message has no effect at an HTTP service, or several, from its [`Story`].

use super::evidence::Diagnosis;
use super::repetition::{Decision, Incident};
use super::story::{Crash, Ending, Request, Stories, Story, SuspectCall};
use crate::plan::Death;
use crate::program::service_events::Fact;
use crate::units::{MessageId, NodeId, SimTime};
use std::cmp::Reverse;

const LOG_ADVICE: &str = "a log line is outside the store, so it cannot appear exactly once if a fault interrupts its \
    request; to judge what was committed, use `acted = { command = \"...\" }`";

/// What a story shows, apart from the files that a crash lost.
pub struct Account {
    pub diagnosis: Diagnosis,
    /// The crash that may have undone what the service had acknowledged.
    pub crash: Option<Crash>,
}

/// Explains a finding that violates an invariant. `is_log` is whether lines of the log are the effects.
pub fn explain(
    stories: &Stories,
    message: MessageId,
    fact: Fact,
    server: Option<NodeId>,
    is_log: bool,
) -> Option<Account> {
    let story = stories.of(message)?;
    let interrupted =
        story.requests.iter().filter(|request| request.is_interrupted()).min_by_key(|request| {
            // The first request that got far enough to matter.
            Reverse((is_promise(request, fact), request.may_have_stored, !request.calls.is_empty()))
        });
    let first = &story.requests[0];
    let rival = story.requests[1..].iter().find(|later| first.overlaps(later));
    let crash = crash_after(stories, first, server);
    let was_altered = story.requests.iter().any(|request| request.altered.is_some());
    let is_repeated = matches!(fact, Fact::Repeated(_));
    let cause = match (fact, interrupted) {
        (Fact::Repeated(_), _) if !story.background.is_empty() => {
            Some("work on the message went on outside its requests, so look for a job that runs twice")
        }
        (Fact::Repeated(_), _) if rival.is_some() => {
            Some("two requests were in progress at once, so look for a race between the check and the write")
        }
        (Fact::Repeated(_), Some(_)) => {
            Some("a fault interrupted a request, so look for an effect that is committed before its id")
        }
        (Fact::Repeated(_), None) if was_altered && crash.is_none() => {
            Some("a replay had another unsigned field, so look for an id that is taken from that field")
        }
        (Fact::NeverAcknowledged { .. }, Some(_)) => {
            Some("a fault interrupted a request, so look for a claim or an error that outlives it")
        }
        (Fact::Lost { .. }, Some(request)) if is_promise(request, fact) => {
            Some("the service acknowledged the message although it had lost its server")
        }
        (Fact::Lost { .. }, Some(_)) if is_log => Some(LOG_ADVICE),
        (Fact::Lost { .. }, Some(_)) => Some(
            "a fault interrupted a request and the retry had no effect, so look for an id that is claimed before \
             its effect is committed",
        ),
        (Fact::Lost { .. } | Fact::NeverAcknowledged { .. }, _) if story.was_forged => Some(
            "a forgery with the same id came first, so look for an id that is stored before its signature is checked",
        ),
        _ => None,
    };
    let violating = if is_repeated { rival.or(story.requests.last())? } else { interrupted.unwrap_or(first) };
    let earlier = is_repeated.then(|| decision_of(first));
    let diagnosis = Diagnosis {
        crashes: Vec::from_iter(cause.map(str::to_owned)),
        incident: Some(Incident { message, earlier, violating: decision_of(violating) }),
        story: stories.describe(story, server),
        interrupted: interrupted.cloned(),
        calls: suspect_calls(story, interrupted),
        was_forged: story.was_forged,
        was_altered,
        ..Diagnosis::default()
    };
    Some(Account { diagnosis, crash: if cause.is_none() { crash } else { None } })
}

/// Replaces the cause of a second line of the log if its story shows a more direct one.
pub fn explain_second_line(diagnosis: &mut Diagnosis, stories: &Stories, story: &Story, logged_at: SimTime) {
    let first_logged = story.requests.iter().find(|request| request.has_logged);
    let is_overlap = diagnosis.incident.is_some_and(|incident| incident.is_overlap());
    if let Some((node, _)) = story.unrequested_act.filter(|(_, at)| *at == logged_at) {
        let sentence = format!("{node} logged the second act while it had no request for the message");
        // Without a second request, it does not matter what a crash lost.
        if story.requests.len() == 1 {
            diagnosis.crashes = vec![sentence + ", so look for work that it repeats by itself"];
            diagnosis.repetition = None;
        } else {
            diagnosis.repetition = Some(sentence);
        }
    } else if let Some(request) = first_logged.filter(|request| request.is_interrupted() && !is_overlap) {
        diagnosis.crashes = vec![LOG_ADVICE.to_owned()];
        diagnosis.repetition = None;
        diagnosis.story = stories.describe(story, None);
        diagnosis.interrupted = Some(request.clone());
        diagnosis.calls = suspect_calls(story, Some(request));
    }
}

/// The calls for a message after which a fault may have mattered, the likeliest first.
fn suspect_calls(story: &Story, interrupted: Option<&Request>) -> Vec<SuspectCall> {
    let others = story.requests.iter().filter(|request| request.is_interrupted());
    let in_requests = interrupted.into_iter().chain(others).flat_map(Request::notable_calls);
    let mut calls: Vec<SuspectCall> = story
        .background
        .iter()
        .map(|(at, _, call)| SuspectCall { call: call.clone(), outside_request_at: Some(*at) })
        .collect();
    calls.extend(in_requests.map(|call| SuspectCall { call: call.clone(), outside_request_at: None }));
    calls.sort_by_key(|suspect| Reverse((suspect.call.names_message, suspect.call.is_reply_lost)));
    calls
}

/// Whether this request ended with the status that acknowledged a lost message.
fn is_promise(request: &Request, fact: Fact) -> bool {
    matches!((request.end, fact), (Some((_, Ending::Responded { status, .. })), Fact::Lost { status: promised, .. }) if status == promised)
}

/// The crash after a request that is most likely to have lost its work: a power failure if there is one.
fn crash_after(stories: &Stories, request: &Request, server: Option<NodeId>) -> Option<Crash> {
    let is_suspect = |crash: &&Crash| {
        crash.at >= request.asked_at && (crash.node == request.node || Some(crash.node) == server)
    };
    let loses_files =
        |crash: &Crash| crash.death == Death::Power && crash.node == server.unwrap_or(request.node);
    stories.crashes.iter().filter(is_suspect).min_by_key(|crash| !loses_files(crash)).copied()
}

fn decision_of(request: &Request) -> Decision {
    let at = request.end.map_or(request.asked_at, |(at, _)| at);
    Decision { node: request.node, asked_at: request.asked_at, at }
}
