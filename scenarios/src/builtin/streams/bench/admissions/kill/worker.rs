//! The process that is killed: a sender and a receiver on one store. It reports each action to its parent before
//! performing it.

use super::checker::{Digest, Line};
use crate::builtin::streams::bench::admissions::node::{NODE, Node, signed, signer, verified};
use crate::support::{Result, target};
use clap::Args;
use groundhog_engine::bugs::{Bug, Bugs};
use groundhog_engine::host::observe::CommitEvent;
use groundhog_engine::streams::key::Class;
use groundhog_engine::streams::payload::Payload;
use groundhog_reports::Exit;
use std::io::Write;
use std::num::NonZeroU64;
use std::path::PathBuf;
use std::sync::Arc;

/// Four origins, each with one stream per class.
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
    #[arg(long, value_parser = target::bug)]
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

/// Resubmits the payloads on standard input, then sends and admits new transactions until it is killed or
/// done.
pub fn main(arguments: &Arguments) -> Result<Exit> {
    let bugs = arguments.bug.iter().copied().fold(Bugs::NONE, Bugs::with);
    let resubmitted = |line: std::io::Result<String>| -> Result<Payload> {
        Ok(Payload::decode(serde_json::from_str::<Vec<u8>>(&line?)?.into())?)
    };
    let resubmitted = Arc::new(std::io::stdin().lines().map(resubmitted).collect::<Result<Vec<_>, _>>()?);
    let life = (arguments.life, arguments.new);
    tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?.block_on(async {
        let node = Arc::new(Node::open(&arguments.dir, bugs, report_commit_event).await?);
        let spawn_stream = |stream| {
            let (node, resubmitted) = (Arc::clone(&node), Arc::clone(&resubmitted));
            tokio::spawn(async move {
                for payload in resubmitted.iter().skip(stream).step_by(STREAMS) {
                    receive(&node, bugs, payload.clone()).await;
                }
                send(&node, bugs, stream, life).await
            })
        };
        for task in (0..STREAMS).map(spawn_stream).collect::<Vec<_>>() {
            task.await??;
        }
        Ok(Exit::Passed)
    })
}

/// Reserves, signs and submits `new` transactions of one stream, one at a time. Every incarnation uses the
/// same account with a different delegatee key, so no two sign the same transaction.
async fn send(node: &Node, bugs: Bugs, stream: usize, (life, new): (u32, u64)) -> Result<()> {
    let (origin, class) = (stream / Class::ALL.len(), Class::ALL[stream % Class::ALL.len()]);
    let signer = signer(origin as u64, life.into());
    for number in 0..new {
        let reserved = node.streams.reserve(&signer, NODE.account(), class, NonZeroU64::MIN).await?;
        let id = (u128::from(life) << 64) | u128::from(number);
        let payload = signed(&signer, (class, reserved.first), id, node.host.wall_now());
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

/// Verifies and admits a payload. Reporting the admission stands in for dispatching it.
async fn receive(node: &Node, bugs: Bugs, payload: Payload) {
    let digest: Digest = payload.transaction.digest();
    let refused = |reason: &str| report(&Line::Refused(digest, reason.to_owned()));
    match verified(payload, bugs, node.host.wall_now()) {
        Err(error) => refused(error.id()),
        Ok(verified) => match node.admit(&verified).await {
            Ok(_) => report(&Line::Admitted(digest)),
            Err(error) => refused(error.id()),
        },
    }
}
