//! The slots, custody and windows of a streams node or store.

use super::page::{Page, number, share};
use crate::builtin::store::introducer_name;
use crate::results::node_state::{Changes, Look};
use groundhog_core::words::{count, counted};
use groundhog_engine::streams::Introducer;
use groundhog_engine::streams::key::StreamKey;
use groundhog_engine::streams::record::{CUSTODY_MAX_ENTRIES, CustodyEntry, Stored};
use groundhog_engine::streams::slots::{DEFAULT_SUCCESSORS, SlotIndex, SlotLimits};
use groundhog_engine::streams::tables::snapshot::Snapshot;
use groundhog_engine::streams::window::Window;
use groundhog_engine::units::WallMs;
use groundhog_sim::units::{NodeId, SimTime};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

struct Receiver<'a> {
    key: &'a StreamKey,
    window: &'a Window,
    custody: &'a [CustodyEntry],
    introducer: Introducer,
    spent: WallMs,
}

/// The streams that are charged to one introducer.
struct Holding {
    introducer: Introducer,
    streams: Vec<StreamKey>,
    first_spent: WallMs,
}

/// A node of a run, of which more is known than of a store.
#[derive(Clone, Copy)]
struct Running<'a> {
    look: &'a Look<'a>,
    snapshot: &'a Snapshot,
}

pub fn describe(page: &mut Page, look: &Look<'_>, snapshot: Option<&Snapshot>) {
    let Some(snapshot) = snapshot else { return page.fact("store", "none, so every message is refused") };
    let receivers = receivers(snapshot.streams.iter());
    let senders = snapshot.streams.len() - receivers.len();
    let mut tables = format!(
        "{} receiver and {} sender streams, of {} each",
        number(receivers.len()),
        number(senders),
        number(snapshot.capacity)
    );
    if snapshot.unrestorable > 0 {
        tables += &format!(", less {}", counted(snapshot.unrestorable as u64, "damaged record"));
    }
    page.fact("tables", &tables);
    let running = Some(Running { look, snapshot });
    add_slots(page, &receivers, snapshot.slots, running);
    add_custody(page, &receivers, snapshot.custody_limit, running);
    add_windows(page, receivers);
    if look.is_verbose {
        add_leases(page, &snapshot.streams);
    }
}

/// The totals of a real store, which does not record the limits of its node.
pub fn store_totals<'a>(streams: impl Iterator<Item = &'a Stored>) -> String {
    let receivers = receivers(streams);
    let mut page = Page::of_store();
    if !receivers.is_empty() {
        page.fact("limits", "are not stored, so the floors, the pool and custody below assume the defaults");
        add_slots(&mut page, &receivers, SlotLimits::for_successors(DEFAULT_SUCCESSORS), None);
        add_custody(&mut page, &receivers, CUSTODY_MAX_ENTRIES, None);
    }
    page.finish()
}

fn receivers<'a>(streams: impl Iterator<Item = &'a Stored>) -> Vec<Receiver<'a>> {
    let receiver = |stored: &'a Stored| match stored {
        Stored::Receiver { key, window, custody, introducer, spent, .. } => {
            Some(Receiver { key, window, custody, introducer: *introducer, spent: *spent })
        }
        Stored::Sender { .. } => None,
    };
    streams.filter_map(receiver).collect()
}

fn stream_name(page: &Page, key: &StreamKey) -> String {
    format!("{}->{}/{}", page.name(key.origin), page.name(key.destination), key.class)
}

/// The latest value before `time`.
fn before<T: Copy>(changes: Option<&Changes<T>>, time: SimTime) -> Option<T> {
    changes?.iter().rfind(|(since, _)| *since < time).map(|(_, value)| *value)
}

impl Running<'_> {
    /// The peer through which most of these streams came, and the one that has the slot now.
    fn filler_and_occupant(self, page: &Page, slot: SlotIndex, streams: &[StreamKey]) -> [Option<String>; 2] {
        let Look { history, node, time, .. } = *self.look;
        let mut by_peer: BTreeMap<NodeId, usize> = BTreeMap::new();
        for stream in streams {
            let opened_at = before(history.stream_openings.get(&(node, *stream)), time);
            // A connection and its first stream can begin at the same instant.
            let peer =
                opened_at.and_then(|at| before(history.slot_holders.get(&(node, slot.get())), at.plus_ns(1)));
            if let Some(peer) = peer {
                *by_peer.entry(peer).or_default() += 1;
            }
        }
        let filler = by_peer.iter().min_by_key(|(_, streams)| Reverse(**streams)).map(|(peer, _)| {
            let qualifier = if by_peer.len() > 1 { "mostly " } else { "" };
            format!("{qualifier}n{}", peer.0)
        });
        let connection = self.snapshot.connections.iter().find(|(_, taken)| *taken == slot);
        [filler, connection.map(|(peer, _)| page.name(*peer))]
    }

    fn is_lost(self, entry: &CustodyEntry) -> bool {
        let Look { history, node, time, .. } = *self.look;
        before(history.mail_losses.get(&(node, entry.digest)), time) == Some(true)
    }
}

fn holdings(receivers: &[Receiver<'_>]) -> Vec<Holding> {
    let mut by_introducer = BTreeMap::new();
    for &Receiver { key, introducer, spent, .. } in receivers {
        let empty = Holding { introducer, streams: Vec::new(), first_spent: spent };
        let holding = by_introducer.entry(introducer).or_insert(empty);
        holding.streams.push(*key);
        holding.first_spent = holding.first_spent.min(spent);
    }
    let mut holdings: Vec<Holding> = by_introducer.into_values().collect();
    holdings.sort_by_key(|holding| Reverse(holding.streams.len()));
    holdings
}

impl Holding {
    /// The streams that it may have without the pool, and the number that it has in the pool.
    fn floor_and_pooled(&self, limits: SlotLimits) -> (usize, usize) {
        let with_pool = |floor: u32| (floor as usize, self.streams.len().saturating_sub(floor as usize));
        match self.introducer {
            Introducer::Slot(slot) if slot.get() < limits.slots => with_pool(limits.floor),
            // A slot that no longer exists counts only against the table.
            Introducer::Slot(_) => (0, 0),
            Introducer::Slotless => with_pool(0),
            Introducer::Inbox => (limits.inbox as usize, 0),
            Introducer::Own => (limits.self_share as usize, 0),
        }
    }
}

fn add_slots(page: &mut Page, receivers: &[Receiver<'_>], limits: SlotLimits, running: Option<Running<'_>>) {
    let holdings = holdings(receivers);
    let in_pool = || holdings.iter().map(|holding| holding.floor_and_pooled(limits).1);
    let used = holdings.iter().filter(|holding| matches!(holding.introducer, Introducer::Slot(_))).count();
    let mut summary = format!(
        "{} have streams; the pool holds {}",
        share(used, limits.slots.into()),
        share(in_pool().sum(), limits.pool as usize)
    );
    if let above_floor @ 2.. = in_pool().filter(|pooled| *pooled > 0).count() {
        let claim = count(limits.fair_claim(above_floor as u32).into());
        summary +=
            &format!(". {} slots use it, so each is refused once it has {claim} there", number(above_floor));
    }
    page.fact("slots", &summary);

    let row = |holding: &Holding| {
        let (floor, pooled) = holding.floor_and_pooled(limits);
        let mut row = vec![introducer_name(holding.introducer)];
        if let Some(running) = running {
            let peers = match holding.introducer {
                Introducer::Slot(slot) => running.filler_and_occupant(page, slot, &holding.streams),
                _ => [None, None],
            };
            row.extend(peers.map(|peer| peer.unwrap_or_else(|| "-".to_owned())));
        }
        let origins: BTreeSet<_> = holding.streams.iter().map(|stream| stream.origin).collect();
        row.extend([share(holding.streams.len() - pooled, floor), number(pooled), number(origins.len())]);
        row.push(page.wall_time(holding.first_spent));
        row
    };
    let rows: Vec<Vec<String>> = holdings.iter().map(row).collect();
    let peer_headings: &[&str] = if running.is_some() { &["filler", "occupant"] } else { &[] };
    let headings = [&["introducer"], peer_headings, &["floor", "pool", "origins", "frees"]].concat();
    page.table(&headings, &rows);
}

fn add_custody(page: &mut Page, receivers: &[Receiver<'_>], limit: usize, running: Option<Running<'_>>) {
    let mut by_stream = Vec::new();
    for receiver in receivers {
        // The next admission removes spent entries before it looks for room.
        let live = Vec::from_iter(receiver.custody.iter().filter(|entry| !page.has_passed(entry.spent)));
        if let Some(first_spent) = live.iter().map(|entry| entry.spent).min() {
            by_stream.push((first_spent, receiver.key, live));
        }
    }
    by_stream.sort_by_key(|(first_spent, key, _)| (*first_spent, **key));
    let held: usize = by_stream.iter().map(|(_, _, entries)| entries.len()).sum();
    let mut summary = format!("{} mails are admitted, but not taken by the application", share(held, limit));
    let entries = by_stream.iter().flat_map(|(_, _, entries)| entries);
    if let lost @ 1.. = entries.filter(|entry| running.is_some_and(|running| running.is_lost(entry))).count()
    {
        summary +=
            &format!(". Every carrier has lost {}, which cannot be taken after a restart", number(lost));
    }
    if let Some((first_spent, ..)) = by_stream.first()
        && held >= limit
    {
        let until = page.wall_time(*first_spent);
        summary +=
            &format!(". Custody is full: new mail is refused until one is taken, or expires at {until}");
    }
    page.fact("custody", &summary);

    let row = |(first_spent, key, entries): &(WallMs, &StreamKey, Vec<&CustodyEntry>)| {
        let sequences: BTreeSet<_> = entries.iter().map(|entry| entry.sequence).collect();
        let sequences = match Vec::from_iter(sequences)[..] {
            [first, .., last] => format!("#{first} to #{last}"),
            ref only => format!("#{}", only[0]),
        };
        vec![stream_name(page, key), number(entries.len()), sequences, page.wall_time(*first_spent)]
    };
    let rows: Vec<Vec<String>> = by_stream.iter().map(row).collect();
    page.table(&["stream", "mails", "sequences", "expires"], &rows);
}

fn add_windows(page: &mut Page, mut receivers: Vec<Receiver<'_>>) {
    let spent = receivers.iter().filter(|receiver| page.has_passed(receiver.spent)).count();
    page.fact("windows", &format!("{}, of which {} spent", number(receivers.len()), number(spent)));
    // The streams of nodes come before those of a flood.
    receivers.sort_by_key(|receiver| {
        let origin = page.node_of(receiver.key.origin);
        (origin.is_none(), Reverse(receiver.spent), origin, *receiver.key)
    });
    let row = |Receiver { key, window, introducer, spent, .. }: &Receiver<'_>| {
        vec![
            stream_name(page, key),
            introducer_name(*introducer),
            format!("#{} to #{}", window.retained_min(), window.high()),
            number(window.slots().iter().flatten().count()),
            page.wall_time(*spent),
        ]
    };
    let rows: Vec<Vec<String>> = receivers.iter().map(row).collect();
    page.table(&["stream", "introducer", "window", "accepted", "spent"], &rows);
}

fn add_leases(page: &mut Page, streams: &[Stored]) {
    let row = |stored: &Stored| match stored {
        Stored::Sender { key, leased } => Some(vec![stream_name(page, key), format!("#{leased}")]),
        Stored::Receiver { .. } => None,
    };
    let rows: Vec<Vec<String>> = streams.iter().filter_map(row).collect();
    page.fact("leases", &number(rows.len()));
    page.table(&["stream", "reserved"], &rows);
}
