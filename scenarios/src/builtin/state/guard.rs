//! The peers and quarantines of a guard.

use super::page::{Page, number, share};
use crate::builtin::store::regime_name;
use groundhog_engine::guard::record::peer_key;
use groundhog_engine::guard::snapshot::{PeerSnapshot, Snapshot};
use groundhog_engine::identity::Did;
use groundhog_engine::store::name::record_name;

pub fn describe(page: &mut Page, snapshot: &Snapshot) {
    let lease = match snapshot.lease {
        None => "unusable, so the node sends nothing".to_owned(),
        Some(0) => "none, because the node has not sent anything".to_owned(),
        Some(end) => format!("sequence numbers reserved up to #{end}"),
    };
    page.fact("lease", &lease);
    if let Some(left_ms) = snapshot.quarantine_of_all_left_ms {
        let until = page.after_ms(left_ms);
        page.fact("journal", &format!("has lost data, so every sender is quarantined until {until}"));
    }
    let mut peers = Vec::from_iter(&snapshot.peers);
    let dormant = peers.iter().filter(|peer| peer.is_dormant).count();
    let quarantined = peers.iter().filter(|peer| peer.quarantine_left_ms.is_some()).count();
    let active = share(peers.len() - dormant, snapshot.max_peers);
    page.fact(
        "peers",
        &format!("{active} active, {} dormant, {} quarantined", number(dormant), number(quarantined)),
    );

    peers.sort_by_cached_key(|peer| {
        let is_served = !peer.is_unsupported && peer.quarantine_left_ms.is_none();
        let node = account_of(page, peer).and_then(|account| page.node_of(account));
        (is_served, peer.is_dormant, node.is_none(), node)
    });
    let rows: Vec<Vec<String>> = peers.into_iter().map(|peer| row(page, peer)).collect();
    page.table(&["peer", "counter", "floor", "highest", "state"], &rows);
}

/// A damaged record may not name its peer, but the name of a node's record is known.
fn account_of(page: &Page, peer: &PeerSnapshot) -> Option<Did> {
    peer.account.or_else(|| page.accounts().find(|account| record_name(&peer_key(account)) == peer.record))
}

fn row(page: &Page, peer: &PeerSnapshot) -> Vec<String> {
    let name = account_of(page, peer)
        .map_or_else(|| format!("record {}", peer.record.short()), |account| page.name(account));
    let state = match peer.quarantine_left_ms {
        _ if peer.is_unsupported => "unsupported record".to_owned(),
        Some(left_ms) => format!("quarantined until {}", page.after_ms(left_ms)),
        None if peer.is_dormant => "dormant".to_owned(),
        None => "active".to_owned(),
    };
    vec![
        name,
        regime_name(peer.regime).to_owned(),
        format!("#{}", peer.floor),
        format!("#{}", peer.highest),
        state,
    ]
}
