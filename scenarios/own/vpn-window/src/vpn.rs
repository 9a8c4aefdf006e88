//! One life of a node that numbers its packets and keeps a window of each sender.

use super::window::Window;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use groundhog_engine::bugs::Bug;
use groundhog_engine::host::Host;
use groundhog_engine::host::disk::{DiskError, DiskPath};
use groundhog_sim::plan::Section;
use groundhog_sim::program::{Peer, Program, Work};
use groundhog_sim::section;
use serde::Deserialize;
use std::collections::BTreeMap;

section! {
    /// The window that each node keeps of each sender.
    WINDOW Keys window {
        /// The highest number of each sender is saved after so many packets; 0 for never.
        save_every = 1, 0..=1_000_000;
    }
}

/// Mistakes that `--bug` switches on, to see that they are found.
const BUGS: [Bug; 1] =
    Bug::list([["numbers-begin-anew", "After each restart a node numbers its packets from 0 again."]]);

#[derive(Deserialize)]
struct Config {
    save_every: u64,
}

pub struct Vpn;

impl Program for Vpn {
    const ID: &'static str = "vpn-window";
    const SECTIONS: &'static [Section] = &[Keys::SECTION];
    const BUGS: &'static [(Bug, &'static str)] = &[(BUGS[0], "program/accepted")];

    fn live(&self, peer: Peer) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            if live(&peer).await.is_err() {
                peer.exit_and_restart("disk");
            }
        })
    }
}

/// Each packet carries its sender and a number; the numbers of each life are above all earlier ones.
async fn live(peer: &Peer) -> Result<(), DiskError> {
    let Config { save_every } = peer.config();
    let mut windows = load(peer.host()).await?;
    let begins_anew = peer.bugs().has(BUGS[0]);
    let mut sent = if begins_anew { 0 } else { u64::from(peer.life().0) << 32 };
    let mut accepted = 0_u64;
    peer.ready();
    loop {
        match peer.next().await {
            Work::Send(message) => {
                peer.send(&message, bytes_of([u64::from(peer.id().0), sent]));
                sent += 1;
            }
            Work::Packet(packet) => {
                let [sender, number] = words(&packet.bytes)[0];
                if !windows.entry(sender).or_default().accepts(number) {
                    peer.refuse(packet, "replay");
                    continue;
                }
                accepted += 1;
                if save_every > 0 && accepted.is_multiple_of(save_every) {
                    save(peer.host(), &windows).await?;
                }
                peer.act(packet);
            }
        }
    }
}

async fn load(host: &Host) -> Result<BTreeMap<u64, Window>, DiskError> {
    let directory = DiskPath::new("data");
    if !host.list(&directory).await?.iter().any(|entry| entry.name == "windows") {
        return Ok(BTreeMap::new());
    }
    let file = host.open(&directory.join("windows")).await?;
    let bytes = host.read(file).await?;
    host.close(file);
    Ok(words(&bytes).iter().map(|[sender, next]| (*sender, Window::above(*next))).collect())
}

/// Replaces the file whole: whoever reads it after a power failure finds the old one or the new one.
async fn save(host: &Host, windows: &BTreeMap<u64, Window>) -> Result<(), DiskError> {
    let directory = DiskPath::new("data");
    let bytes: Vec<u8> =
        windows.iter().flat_map(|(sender, window)| bytes_of([*sender, window.next()])).collect();
    let file = host.create(&directory.join("fresh")).await?;
    host.write(file, 0, bytes.into()).await?;
    host.flush(file).await?;
    host.close(file);
    host.rename(&directory.join("fresh"), &directory.join("windows")).await?;
    host.flush_directory(&directory).await
}

fn bytes_of(words: [u64; 2]) -> Bytes {
    Bytes::copy_from_slice(words.map(u64::to_be_bytes).as_flattened())
}

fn words(bytes: &[u8]) -> Vec<[u64; 2]> {
    let words: Vec<u64> = bytes.as_chunks().0.iter().map(|word| u64::from_be_bytes(*word)).collect();
    words.as_chunks().0.to_vec()
}
