//! Stores that the released engines wrote still open, and still refuse what they had accepted.
//!
//! The streams store has one sender lease, and sequences 39 and 41 of three incoming streams. The guard store
//! has the node's own lease and the highest sequences of two peers. So has the journal, whose frames also add
//! and remove a third peer.

use super::{
    EIGHTH_RELEASE, FIFTEENTH_RELEASE, FIFTH_RELEASE, FIRST_RELEASE, FOURTH_RELEASE, Fixtures,
    LATER_RELEASES, NINTH_RELEASE, SECOND_RELEASE, SEVENTH_RELEASE, THIRTEENTH_RELEASE, assert_keeps,
};
use crate::common::{exit, stdout, stdout_json};
use crate::store::{CRYPTO, NETWORK, signer};
use futures_util::FutureExt;
use groundhog_engine::bugs::Bugs;
use groundhog_engine::guard::{Guard, GuardConfig, JournalOptions, Message};
use groundhog_engine::host::Host;
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::host::memory::MemoryMachine;
use groundhog_engine::identity::Did;
use groundhog_engine::store::{FileStore, StoreConfig};
use groundhog_engine::streams::inbox::HeldMail;
use groundhog_engine::streams::key::Class;
use groundhog_engine::streams::link_local::next_incarnation;
use groundhog_engine::streams::message::MessageKind;
use groundhog_engine::streams::node::{Application, Mail, Node};
use groundhog_engine::streams::payload::Payload;
use groundhog_engine::streams::transaction::{Draft, Transaction, TransactionId};
use groundhog_engine::streams::verify::{Verified, Verifier};
use groundhog_engine::streams::window::VerdictKind;
use groundhog_engine::streams::{Arrival, Introducer, Streams, StreamsConfig};
use groundhog_engine::units::{Sequence, WallMs};
use std::num::NonZeroU64;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

const WRITTEN_AT: WallMs = WallMs(1_798_164_987_000);

// The key seeds of the node that wrote the stores, and of its peer.
const NODE_SEED: u8 = 1;
const PEER_SEED: u8 = 2;

// The peers in the guard store.
const FIRST_GUARD_PEER: Did = Did([0xaa; 20]);
const SECOND_GUARD_PEER: Did = Did([0xbb; 20]);

/// Runs `test` on an in-memory copy of a store, with the clock set so that no record has expired.
fn with_store<F>(fixtures: &Fixtures, folder: &str, test: impl FnOnce(Host, DiskPath) -> F)
where
    F: Future<Output = ()> + Send + 'static,
{
    let machine = MemoryMachine::new();
    machine.set_wall(WRITTEN_AT);
    let host = machine.host();
    for directory in ["node", folder] {
        host.create_directory(&DiskPath::new(directory)).now_or_never().expect("no wait").expect("created");
    }
    for file in fixtures.files(folder) {
        let content = std::fs::read(fixtures.path(&file)).expect("the file is readable");
        machine.put(&DiskPath::new(&file), Some(content.into()));
    }
    let (finished, mut has_finished) = tokio::sync::oneshot::channel();
    let test = test(host.clone(), DiskPath::new(folder));
    host.spawn("test", test.map(|()| finished.send(()).expect("the receiver exists"))).expect("spawned");
    machine.pass(Duration::from_hours(24));
    assert!(has_finished.try_recv().is_ok(), "the test did not finish");
}

/// A verified transaction from the peer to the node, identical to the stored one with this class and
/// sequence.
fn transaction(class: Class, sequence: u64) -> Verified {
    let peer = signer(PEER_SEED);
    let draft = Draft {
        data: &[MessageKind::plain(class) as u8, 1],
        destination: signer(NODE_SEED).account(),
        id: TransactionId([3; 16]),
        issued: WRITTEN_AT,
        lifetime_ms: 600_000,
        reply_via: None,
        sequence: Sequence(sequence),
    };
    let signed = Transaction::sign(&draft, &peer, NETWORK, CRYPTO).expect("a valid draft");
    let payload = Payload::sign(signed, &peer, NETWORK, CRYPTO);
    Verifier::new(NETWORK, CRYPTO, Bugs::NONE).verify(payload, WRITTEN_AT).expect("valid signatures")
}

fn assert_streams_are_restored(release: &str) {
    let fixtures = Fixtures::copy_of(release);
    let listed = stdout_json(&fixtures.run("store list node/transaction-replay --json", exit::SUCCESS));
    assert_keeps(&listed, &fixtures.json("store-list.json"), release);

    with_store(&fixtures, "node/transaction-replay", |host, root| async move {
        let node = signer(NODE_SEED);
        let streams =
            Streams::open(&host, root, StreamsConfig::new(NETWORK, node.account())).await.expect("it opens");
        // Stored sequences are replays, and the gap at 40 is still open. Mail from the inbox is still in
        // custody, so it is delivered again.
        for (class, sequence, introducer, expected) in [
            (Class::Control, 39, Introducer::Own, "replay"),
            (Class::Control, 40, Introducer::Own, "late"),
            (Class::Storage, 41, Introducer::Own, "replay"),
            (Class::Storage, 42, Introducer::Own, "advance"),
            (Class::Application, 41, Introducer::Inbox, "redelivered"),
        ] {
            let arrival = Arrival { introducer, link: None, witness: &node };
            let verdict = streams.admit(&transaction(class, sequence), arrival).await;
            assert_eq!(
                verdict.map_or_else(|error| error.id(), |kind| kind.id()),
                expected,
                "{class} {sequence}"
            );
        }
        // The stored lease covers sequences 0 to 63.
        let reserved =
            streams.reserve(&node, signer(PEER_SEED).account(), Class::Application, NonZeroU64::MIN).await;
        assert_eq!(reserved.expect("reserved").first, Sequence(64));
    });
}

#[test]
fn streams_keep_their_windows_custody_and_leases() {
    assert_streams_are_restored(FIRST_RELEASE);
    LATER_RELEASES.into_iter().for_each(assert_streams_are_restored);
    assert_streams_are_restored(SEVENTH_RELEASE);
    assert_streams_are_restored(EIGHTH_RELEASE);
    // Its last open was killed while the note listed a range.
    assert_streams_are_restored(NINTH_RELEASE);
    assert_streams_are_restored(FIFTEENTH_RELEASE);
}

/// Takes each mail as it is dispatched, and counts it.
struct Taker(Node, AtomicUsize);

impl Application<()> for Taker {
    async fn dispatch(&self, (): &(), mail: &Verified, _: VerdictKind) {
        self.0
            .take_mail(mail.stream(), mail.transaction().sequence, mail.digest())
            .await
            .expect("it is in custody");
        self.1.fetch_add(1, Ordering::Relaxed);
    }
}

#[test]
fn mail_in_custody_is_taken_once_although_it_has_an_older_digest() {
    with_store(&Fixtures::copy_of(FIFTEENTH_RELEASE), "node/transaction-replay", |host, root| async move {
        let config = StreamsConfig::new(NETWORK, signer(NODE_SEED).account());
        let streams = Streams::open(&host, root, config).await.expect("it opens");
        let taker = Taker(Node::new(streams, || signer(NODE_SEED)), AtomicUsize::new(0));
        let message = transaction(Class::Application, 41);
        let held = HeldMail::sign(message.payload().clone(), WRITTEN_AT, &signer(PEER_SEED), NETWORK, CRYPTO);
        for _ in 0..2 {
            taker
                .0
                .drain_inbox(vec![Mail::new(*message.digest(), held.encoded().clone(), ())], &taker, drop)
                .await;
        }
        assert_eq!(taker.1.into_inner(), 1);
    });
}

/// Each store has forgotten a message that was issued a minute before [`WRITTEN_AT`].
#[test]
fn a_watermark_still_refuses_what_was_forgotten() {
    let fixtures = Fixtures::copy_of(FIFTEENTH_RELEASE);
    let stamped = WallMs(WRITTEN_AT.0 - 60_000);
    for store in ["node/transaction-replay", "node/guard", "node/journal"] {
        let listed = stdout_json(&fixtures.run(&format!("store list {store} --json"), exit::SUCCESS));
        assert_eq!(listed["watermark"]["issued_ms"], stamped.0 + 1, "{store}");
    }
    for store in ["node/guard", "node/journal"] {
        with_store(&fixtures, store, |host, root| async move {
            let guard = open_guard(&host, root).await;
            let message = Message { from: Did([0xcc; 20]), sequence: Sequence(1), stamped, shown: None };
            assert_eq!(guard.judge(message).await.expect_err("a replay").reason.id(), "forgotten");
            assert_guard_is_restored(guard).await;
        });
    }
}

/// The watermark of each store is in the year 2100, and so is the timestamp of one record.
#[test]
fn one_command_lifts_a_watermark_that_lies_ahead_for_good() {
    let fixtures = Fixtures::copy_of(FIFTEENTH_RELEASE);
    for store in ["node/guard-ahead", "node/journal-ahead"] {
        let listed = stdout(&fixtures.run(&format!("store list {store}"), exit::SUCCESS)).replace('\n', " ");
        assert!(listed.contains("new messages are refused until 2100-01-01"), "{listed}");
        assert!(listed.contains("1 record with timestamps ahead"), "{listed}");
        let assert_verdicts = |expected: Result<(), &'static str>| {
            with_store(&fixtures, store, |host, root| async move {
                let guard = open_guard(&host, root).await;
                for hour in 1..=3 {
                    let message = Message {
                        from: FIRST_GUARD_PEER,
                        sequence: Sequence(hour),
                        stamped: host.wall_now(),
                        shown: None,
                    };
                    assert_eq!(
                        guard.judge(message).await.map(drop).map_err(|refused| refused.reason.id()),
                        expected
                    );
                    host.sleep(Duration::from_hours(2)).await;
                }
            });
        };
        fixtures.run(&format!("store clear {store} watermark"), exit::ERROR);
        assert_verdicts(Err("forgotten"));
        fixtures.run(&format!("store clear {store} watermark --yes"), exit::SUCCESS);
        assert_verdicts(Ok(()));
        fixtures.run(&format!("store clear {store} watermark --yes"), exit::ERROR);
    }
}

async fn open_guard(host: &Host, root: DiskPath) -> Guard {
    let opened = if root.as_str().contains("journal") {
        Guard::open_journal(host, root, guard_config(), JournalOptions::default()).await
    } else {
        Guard::open(host, root, guard_config()).await
    };
    opened.expect("it opens")
}

#[test]
fn a_store_with_a_repair_note_keeps_opening_beyond_its_budget() {
    with_store(&Fixtures::copy_of(SEVENTH_RELEASE), "node/transaction-replay", |host, root| async move {
        // The four records take one byte more.
        let config = StoreConfig { capacity_bytes: 1_763, ..StoreConfig::default() };
        for _ in 0..2 {
            let (store, scan) = FileStore::open(&host, root.clone(), config).await.expect("it opens");
            assert_eq!((scan.records.len(), scan.bad.len()), (4, 0));
            store.close();
        }
    });
}

#[test]
fn a_store_beyond_its_budget_opens_after_a_failed_rollback() {
    let fixtures = Fixtures::copy_of(EIGHTH_RELEASE);
    // 0.1.6 removes the note, which is the first file, and then refuses the budget.
    std::fs::remove_file(fixtures.path(&fixtures.files("node/transaction-replay")[0])).unwrap();
    with_store(&fixtures, "node/transaction-replay", |host, root| async move {
        let config = StoreConfig { capacity_bytes: 1_500, ..StoreConfig::default() };
        let (_, scan) = FileStore::open(&host, root, config).await.expect("it opens");
        assert_eq!((scan.records.len(), scan.bad.len()), (4, 0));
    });
}

#[test]
fn a_boot_counter_with_a_checksum_resumes() {
    with_store(&Fixtures::copy_of(FOURTH_RELEASE), "node/namespace", |host, root| async move {
        assert_eq!(next_incarnation(&host, &root, Bugs::NONE).await, Ok(4));
    });
}

#[test]
fn a_guard_keeps_its_floors_and_lease() {
    for fixtures in LATER_RELEASES.map(Fixtures::copy_of) {
        with_store(&fixtures, "node/guard", |host, root| async move {
            assert_guard_is_restored(Guard::open(&host, root, guard_config()).await.expect("it opens")).await;
        });
    }
}

#[test]
fn a_journal_keeps_its_floors_and_lease() {
    let fixtures = Fixtures::copy_of(FIFTH_RELEASE);
    let listed = stdout_json(&fixtures.run("store list node/journal --json", exit::SUCCESS));
    assert_keeps(&listed, &fixtures.json("store-list.json"), "journal");
    fixtures.run("store check node/journal", exit::SUCCESS);

    with_store(&fixtures, "node/journal", |host, root| async move {
        let guard = Guard::open_journal(&host, root, guard_config(), JournalOptions::default()).await;
        assert_guard_is_restored(guard.expect("it opens")).await;
    });
}

/// The first peer has a durable counter, and its last message came over a connection that was not asked.
#[test]
fn a_record_with_the_mark_of_an_unasked_message_keeps_its_floor() {
    let fixtures = Fixtures::copy_of(THIRTEENTH_RELEASE);
    with_store(&fixtures, "node/guard", |host, root| async move {
        assert_guard_is_restored(Guard::open(&host, root, guard_config()).await.expect("it opens")).await;
    });
    with_store(&fixtures, "node/journal", |host, root| async move {
        let guard = Guard::open_journal(&host, root, guard_config(), JournalOptions::default()).await;
        assert_guard_is_restored(guard.expect("it opens")).await;
    });
}

fn guard_config() -> GuardConfig {
    GuardConfig::new(NETWORK, signer(NODE_SEED).account())
}

async fn assert_guard_is_restored(guard: Guard) {
    for (from, highest) in [(FIRST_GUARD_PEER, 41), (SECOND_GUARD_PEER, 300)] {
        let message =
            |sequence| Message { from, sequence: Sequence(sequence), stamped: WRITTEN_AT, shown: None };
        assert_eq!(guard.judge(message(highest)).await.expect_err("a replay").reason.id(), "floor");
        guard.judge(message(highest + 1)).await.expect("a new message");
    }
    // The stored lease ends at 1,000.
    assert_eq!(guard.issue(NonZeroU64::MIN).await.expect("issued").first, Sequence(1_001));
}

#[test]
fn a_guard_store_is_listed_checked_and_cleared() {
    for release in LATER_RELEASES {
        let fixtures = Fixtures::copy_of(release);
        let list = || {
            stdout_json(&fixtures.run("store list node/guard --json", exit::SUCCESS))["records"]
                .as_array()
                .unwrap()
                .clone()
        };
        let peer = FIRST_GUARD_PEER.to_string();
        let records = list();
        let record = records.iter().find(|record| record["peer"] == peer).expect("the peer is listed");
        assert_eq!(record["high"], 41);
        assert!(records.iter().any(|record| record["leased"] == 1_000), "{records:?}");
        fixtures.run("store check node/guard", exit::SUCCESS);

        // Damage the peer's record. `check` finds it, and `clear` removes it only with `--yes`.
        let name = record["record"].as_str().unwrap();
        std::fs::write(fixtures.path(&format!("node/guard/{name}")), "damaged").unwrap();
        assert_eq!(
            stdout_json(&fixtures.run("store check node/guard --json", exit::FAILED))["bad"][0]["record"],
            name
        );
        fixtures.run(&format!("store clear node/guard {peer}"), exit::ERROR);
        assert_eq!(list().len(), 3);
        fixtures.run(&format!("store clear node/guard {peer} --yes"), exit::SUCCESS);
        assert_eq!(list().len(), 2);
        fixtures.run("store check node/guard", exit::SUCCESS);
    }
}

#[test]
fn a_guard_store_without_an_intact_record_gets_the_advice_for_a_guard() {
    let fixtures = Fixtures::copy_of(SECOND_RELEASE);
    let listed = stdout_json(&fixtures.run("store list node/guard --json", exit::SUCCESS));
    // Remove the node's own record, and damage those of its peers.
    for record in listed["records"].as_array().unwrap() {
        let path = fixtures.path(&format!("node/guard/{}", record["record"].as_str().unwrap()));
        if record["table"] == "sender" {
            fixtures.run(
                &format!("store clear node/guard {} --yes", record["record"].as_str().unwrap()),
                exit::SUCCESS,
            );
        } else {
            std::fs::write(path, "damaged").unwrap();
        }
    }
    let checked = fixtures.run("store check node/guard", exit::FAILED);
    assert!(String::from_utf8_lossy(&checked.stderr).contains("no record shows whose store this is"));
    let cleared = fixtures.run(&format!("store clear node/guard {FIRST_GUARD_PEER} --yes"), exit::SUCCESS);
    assert!(String::from_utf8_lossy(&cleared.stdout).contains("The guard forgets this peer"));
}
