//! The child process that `groundhog bench admissions --kill` kills: a sender and a receiver on one store.
//!
//! It reads payloads to resubmit from standard input, one JSON array of bytes per line. It reports each
//! action before performing it, and each result afterwards, as a [`Line`] on standard output.

use super::checker::{Digest, Line};
use crate::builtin::streams::bench::admissions::node::{CRYPTO, NODE, Node, sign_payload, signer, verify};
use crate::error::Result;
use crate::input::arguments::parse_bug;
use clap::Args;
use groundhog_engine::bugs::{Bug, Bugs};
use groundhog_engine::host::observe::commit::CommitEvent;
use groundhog_engine::streams::key::Class;
use groundhog_engine::streams::payload::Payload;
use groundhog_reports::Exit;
use std::io::Write;
use std::num::NonZeroU64;
use std::path::PathBuf;
use std::sync::Arc;

/// The number of streams, each with its own task: four origins with one stream for each of four classes.
const STREAMS: usize = 16;

#[derive(Args)]
pub struct Arguments {
    /// The store's directory.
    #[arg(long)]
    dir: PathBuf,
    /// The incarnation number.
    #[arg(long)]
    life: u32,
    /// Number of new transactions per stream.
    #[arg(long)]
    new: u64,
    /// Enable an injected bug (see `groundhog list bugs`); repeatable
    #[arg(long, value_parser = parse_bug)]
    bug: Vec<Bug>,
}

/// Writes a line, or exits if the parent is gone: no action may go unreported.
fn report(line: &Line) {
    let text = serde_json::to_string(line).expect("a line serialises to JSON") + "\n";
    let mut output = std::io::stdout().lock();
    if output.write_all(text.as_bytes()).and_then(|()| output.flush()).is_err() {
        std::process::exit(i32::from(Exit::Incomplete.code()));
    }
}

/// Reports the start and end of each batch, so that the parent knows whether a kill interrupted one.
fn report_commit_event(event: CommitEvent<'_>) {
    match event {
        CommitEvent::BatchClosed { .. } => report(&Line::Begun),
        CommitEvent::BatchDurable { .. } => report(&Line::Durable),
        _ => {}
    }
}

fn parse_payload(line: std::io::Result<String>) -> Result<Payload> {
    let bytes: Vec<u8> = serde_json::from_str(&line?)?;
    Ok(Payload::decode(bytes.into())?)
}

/// Resubmits the payloads on standard input, then sends and admits new transactions until it is killed or
/// done.
pub fn main(arguments: &Arguments) -> Result<Exit> {
    let bugs = arguments.bug.iter().copied().fold(Bugs::NONE, Bugs::with);
    let resubmitted = Arc::new(std::io::stdin().lines().map(parse_payload).collect::<Result<Vec<_>>>()?);
    let Arguments { life: incarnation, new: new_per_stream, .. } = *arguments;
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
    runtime.block_on(async {
        let node = Arc::new(Node::open(&arguments.dir, bugs, report_commit_event).await?);
        let spawn_stream = |stream| {
            let node = Arc::clone(&node);
            let resubmitted = Arc::clone(&resubmitted);
            tokio::spawn(async move {
                // The tasks share the resubmissions round-robin.
                for payload in resubmitted.iter().skip(stream).step_by(STREAMS) {
                    receive(&node, bugs, payload.clone()).await;
                }
                send(&node, bugs, stream, incarnation, new_per_stream).await
            })
        };
        for task in (0..STREAMS).map(spawn_stream).collect::<Vec<_>>() {
            task.await??;
        }
        Ok(Exit::Passed)
    })
}

/// Reserves, signs and submits `count` transactions of one stream, one at a time. Every incarnation uses the
/// same account with a different delegatee key, so no two sign the same transaction.
async fn send(node: &Node, bugs: Bugs, stream: usize, incarnation: u32, count: u64) -> Result<()> {
    let origin = stream / Class::ALL.len();
    let class = Class::ALL[stream % Class::ALL.len()];
    let signer = signer(origin as u64, incarnation.into(), CRYPTO);
    for number in 0..count {
        let one_sequence = NonZeroU64::MIN;
        // Every stream leads to this same node, whose account is `NODE`.
        let reserved = node.streams.reserve(&signer, NODE.account(), class, one_sequence).await?;
        // The id is unique across incarnations.
        let id = (u128::from(incarnation) << 64) | u128::from(number);
        let payload = sign_payload(&signer, class, reserved.first, id, node.host.wall_now(), CRYPTO);
        report(&Line::Exposed {
            digest: payload.transaction.digest(),
            stream: format!("{}/{class}", signer.account()),
            sequence: reserved.first.0,
            payload: payload.encoded().to_vec(),
        });
        receive(node, bugs, payload).await;
    }
    Ok(())
}

/// Verifies and admits a payload. There is no application, so the report counts as the dispatch.
async fn receive(node: &Node, bugs: Bugs, payload: Payload) {
    let digest: Digest = payload.transaction.digest();
    let refused = |reason: &str| report(&Line::Refused(digest, reason.to_owned()));
    match verify(payload, bugs, node.host.wall_now()) {
        Err(error) => refused(error.id()),
        Ok(verified) => match node.admit(&verified).await {
            Ok(_) => report(&Line::Admitted(digest)),
            Err(error) => refused(error.id()),
        },
    }
}
