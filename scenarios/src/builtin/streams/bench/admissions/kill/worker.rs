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

/// Streams: four origins have one of every class.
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
fn tell(line: &Line) {
    let text = serde_json::to_string(line).expect("it has a form in JSON") + "\n";
    let mut output = std::io::stdout().lock();
    if output.write_all(text.as_bytes()).and_then(|()| output.flush()).is_err() {
        std::process::exit(i32::from(Exit::Incomplete.code()));
    }
}

/// Tells of the batches, so that it is seen where a kill strikes.
fn tell_of(event: CommitEvent<'_>) {
    match event {
        CommitEvent::BatchClosed { .. } => tell(&Line::Begun),
        CommitEvent::BatchDurable { .. } => tell(&Line::Durable),
        _ => {}
    }
}

/// Hands in again what it reads on its standard input, and then sends and admits until it is killed or done.
pub fn main(arguments: &Arguments) -> Result<Exit> {
    let bugs = arguments.bug.iter().copied().fold(Bugs::NONE, Bugs::with);
    let again = |line: std::io::Result<String>| -> Result<Payload> {
        Ok(Payload::decode(serde_json::from_str::<Vec<u8>>(&line?)?.into())?)
    };
    let again = Arc::new(std::io::stdin().lines().map(again).collect::<Result<Vec<_>, _>>()?);
    let life = (arguments.life, arguments.new);
    tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?.block_on(async {
        let node = Arc::new(Node::open(&arguments.dir, bugs, tell_of).await?);
        let live = |stream| {
            let (node, again) = (Arc::clone(&node), Arc::clone(&again));
            tokio::spawn(async move {
                for payload in again.iter().skip(stream).step_by(STREAMS) {
                    receive(&node, bugs, payload.clone()).await;
                }
                send(&node, bugs, stream, life).await
            })
        };
        for task in (0..STREAMS).map(live).collect::<Vec<_>>() {
            task.await??;
        }
        Ok(Exit::Passed)
    })
}

/// Sends `new` transactions of one stream, one after the other: reserves, signs, and hands in. The account is the same in
/// every life, its delegatee another, and no two lives sign the same.
async fn send(node: &Node, bugs: Bugs, stream: usize, (life, new): (u32, u64)) -> Result<()> {
    let (origin, class) = (stream / Class::ALL.len(), Class::ALL[stream % Class::ALL.len()]);
    let signer = signer(origin as u64, life.into());
    for number in 0..new {
        let reserved = node.streams.reserve(&signer, NODE.account(), class, NonZeroU64::MIN).await?;
        let id = (u128::from(life) << 64) | u128::from(number);
        let payload = signed(&signer, (class, reserved.first), id, node.host.wall_now());
        tell(&Line::Exposed {
            digest: payload.transaction.digest(),
            stream: format!("{}/{class}", signer.account()),
            sequence: reserved.first.0,
            payload: payload.encoded().to_vec(),
        });
        receive(node, bugs, payload).await;
    }
    Ok(())
}

/// Verifies and admits; dispatching is telling of it.
async fn receive(node: &Node, bugs: Bugs, payload: Payload) {
    let digest: Digest = payload.transaction.digest();
    let refused = |reason: &str| tell(&Line::Refused(digest, reason.to_owned()));
    match verified(payload, bugs, node.host.wall_now()) {
        Err(error) => refused(error.id()),
        Ok(verified) => match node.admit(&verified).await {
            Ok(_) => tell(&Line::Admitted(digest)),
            Err(error) => refused(error.id()),
        },
    }
}
