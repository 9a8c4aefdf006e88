//! Calls `Registry::submit` and shows its inputs and results to the invariants.
//!
//! [`submit`] wraps the caller's authentication and handler to see when they run and what they return. It
//! passes a [`Call`] to [`Peer::observe`] when the registry decides, and another when the handler ends. The
//! reference model compares each with its own prediction.

use futures_util::future::{AbortHandle, Abortable, pending};
use groundhog_core::program::Peer;
use groundhog_engine::registry::{Certificate, Message, Registry, Rejection};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

/// The result of a submission or of its handler.
pub(super) type Verdict = Result<(), Rejection<()>>;

/// Identifies one of a node's registries.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RegistryId {
    /// Whether it releases the ids of rejected messages.
    pub releases_rejected: bool,
    /// `None` if it serves the workload, with the limits of the plan.
    pub extra: Option<ExtraRegistry>,
}

/// A registry that only gets random calls. Its limits have the same meaning as the scenario keys of the same names.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ExtraRegistry {
    /// Distinguishes the extra registries of one boot.
    pub number: u32,
    pub max_entries: i64,
    pub max_lifetime_s: u32,
}

/// A step of one submission.
pub(super) struct Call {
    pub registry: RegistryId,
    pub message: Message,
    pub step: Step,
    /// The number of ids in the registry's memory after this step.
    pub stored_ids: usize,
    pub last_evicted_signer: Option<[u8; 32]>,
    /// The time that the submission has spent outside its authentication and its handler.
    pub delay_ns: u64,
}

pub(super) enum Step {
    /// The registry started the handler (`Ok`) or refused the message.
    Decided(Admission, Verdict),
    /// The submission ended after its handler had started. `handler` is the handler's result, and `returned`
    /// is what the registry returned to its caller. Both are `None` if the submission was cancelled.
    Ended { handler: Option<Verdict>, returned: Option<Verdict>, ended_s: u64 },
}

/// The inputs of a decision. Times are seconds on the node's wall clock.
#[derive(Clone, Copy)]
pub(super) struct Admission {
    pub submitted_s: u64,
    pub decided_s: u64,
    pub authentication: Authentication,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Authentication {
    NotRun,
    Failed,
    /// The message is authentic. It may be signed under a numbered certificate, which the registry compares
    /// with the newest that it knows for the signer.
    Passed(Option<Certificate>),
}

/// The node's wall clock in whole seconds.
pub(super) fn wall_s(peer: &Peer) -> u64 {
    peer.host().wall_now().0 / 1_000
}

/// Submits a message. If `handle` returns `None`, the submission is cancelled in its handler and returns
/// `None` as well.
pub(super) async fn submit(
    peer: &Peer,
    registry: &Registry,
    id: RegistryId,
    message: Message,
    authenticate: impl Future<Output = Result<Option<Certificate>, ()>>,
    handle: impl Future<Output = Option<Verdict>>,
) -> Option<Verdict> {
    let now_ns = || peer.host().monotonic_now().0;
    let submitted_ns = now_ns();
    let submitted_s = wall_s(peer);
    // The two callbacks below record their running time and their results here.
    let in_callbacks_ns = AtomicU64::new(0);
    let authentication = OnceLock::new();
    let handler_result = OnceLock::new();
    let observe = |step| {
        let delay_ns = now_ns() - submitted_ns - in_callbacks_ns.load(Ordering::Relaxed);
        let stored_ids = registry.stored_ids();
        let last_evicted_signer = registry.last_evicted_signer();
        peer.observe(&Call { registry: id, message, step, stored_ids, last_evicted_signer, delay_ns });
    };
    let observe_decision = |verdict| {
        let authentication = authentication.get().copied().unwrap_or(Authentication::NotRun);
        observe(Step::Decided(Admission { submitted_s, decided_s: wall_s(peer), authentication }, verdict));
    };
    let authenticate = async {
        let began_ns = now_ns();
        let result = authenticate.await;
        in_callbacks_ns.fetch_add(now_ns() - began_ns, Ordering::Relaxed);
        authentication.get_or_init(|| result.map_or(Authentication::Failed, Authentication::Passed));
        result
    };
    let (cancellation, abort_registration) = AbortHandle::new_pair();
    let handle = async {
        // The registry polls this future only if it has admitted the message.
        observe_decision(Ok(()));
        let began_ns = now_ns();
        let result = handle.await;
        in_callbacks_ns.fetch_add(now_ns() - began_ns, Ordering::Relaxed);
        // Save the result, and act it out. `Panicked` asks for a real panic, and `None` for a cancellation.
        match handler_result.get_or_init(|| result) {
            Some(Ok(())) => Ok(()),
            Some(Err(Rejection::Panicked)) => std::panic::resume_unwind(Box::new("the application panics")),
            Some(Err(_)) => Err(()),
            None => {
                // Never finish, so that the submission is dropped while its handler runs.
                cancellation.abort();
                pending().await
            }
        }
    };
    let returned =
        Abortable::new(registry.submit(message, authenticate, handle), abort_registration).await.ok();
    match handler_result.get() {
        Some(handler) => observe(Step::Ended {
            handler: handler.clone(),
            returned: returned.clone(),
            ended_s: wall_s(peer),
        }),
        // The handler never ran, so the registry has refused the message.
        None => observe_decision(returned.clone().expect("only a running handler is cancelled")),
    }
    returned
}
