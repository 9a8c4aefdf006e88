use groundhog_engine::host::disk::{DiskError, DiskPath};
use groundhog_scenarios::SimTest;
use groundhog_sim::program::prelude::*;

/// Remembers each accepted nonce as an empty file.
pub struct NonceFiles {
    pub fsync: bool,
}

impl Program for NonceFiles {
    const ID: &'static str = "nonce-files";

    fn live(&self, peer: Peer) -> BoxFuture<'static, ()> {
        let fsync = self.fsync;
        Box::pin(async move {
            if serve(&peer, fsync).await.is_err() {
                peer.exit_and_restart("disk-error");
            }
        })
    }
}

async fn serve(peer: &Peer, fsync: bool) -> Result<(), DiskError> {
    let host = peer.host();
    let directory = DiskPath::new("data");
    let files = host.list(&directory).await?;
    let mut seen: BTreeSet<String> = files.into_iter().map(|file| file.name).collect();
    tracing::info!(nonces = seen.len(), "loaded");
    peer.ready();

    let mut sent = 0;
    loop {
        match peer.next().await {
            Work::Send(message) => {
                sent += 1;
                peer.send(&message, format!("{:x}", peer.random(sent)).into());
            }
            Work::Packet(packet) => {
                let nonce = String::from_utf8_lossy(&packet.bytes).into_owned();
                if !seen.insert(nonce.clone()) {
                    peer.refuse(packet, "replay");
                    continue;
                }
                host.close(host.create(&directory.join(&nonce)).await?);
                if fsync {
                    host.flush_directory(&directory).await?;
                }
                peer.act(packet);
            }
        }
    }
}

#[test]
fn survives_power_failures() {
    SimTest::new(NonceFiles { fsync: true }).seeds(20).run();
}
