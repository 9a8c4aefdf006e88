//! `groundhog store list`, `check` and `clear`, on a store that the streams engine has written to the real
//! disk.

use crate::common::{command, exit, repeat_command, run_in_shell, stderr, stdout, stdout_json};
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::host::native::NativeMachine;
use groundhog_engine::identity::delegation::{Delegation, Signer};
use groundhog_engine::identity::signing::{Crypto, KeyPair};
use groundhog_engine::identity::{Did, NetworkId};
use groundhog_engine::streams::key::Class;
use groundhog_engine::streams::message::MessageKind;
use groundhog_engine::streams::payload::Payload;
use groundhog_engine::streams::transaction::{Draft, Transaction, TransactionId};
use groundhog_engine::streams::verify::Verifier;
use groundhog_engine::streams::{Arrival, Introducer, Streams, StreamsConfig};
use groundhog_engine::units::{Sequence, WallMs};
use serde_json::Value;
use std::num::NonZeroU64;
use std::path::{Path, PathBuf};
use std::process::Output;
use std::sync::Arc;
use tempfile::TempDir;
use tokio::runtime::Runtime;

pub const NETWORK: NetworkId = NetworkId(7);
pub const CRYPTO: Crypto = Crypto::Ed25519;

/// A deterministic identity: an account, and a key that the account has delegated for all time.
pub fn signer(seed: u8) -> Arc<Signer> {
    let account = KeyPair::from_seed(&[seed; 32]);
    let key = KeyPair::from_seed(&[seed + 100; 32]);
    let validity = (WallMs(0), WallMs(u64::MAX));
    let delegation = Delegation::sign(&account, *key.public(), validity, NETWORK, CRYPTO);
    Arc::new(Signer::new(key, delegation))
}

/// A node's store in a temporary directory, with the runtime and the identities needed to open it.
struct Store {
    data_directory: TempDir,
    runtime: Runtime,
    node: Arc<Signer>,
    peer: Arc<Signer>,
}

impl Store {
    /// The closed store of a node that has reserved one sequence for its peer, and admitted the peer's
    /// sequence 41.
    fn with_two_streams() -> Self {
        let data_directory = tempfile::tempdir().expect("a directory");
        let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().expect("a runtime");
        let store = Self { data_directory, runtime, node: signer(1), peer: signer(2) };
        let streams = store.open();
        let reserved =
            streams.reserve(&store.node, store.peer.account(), Class::Application, NonZeroU64::MIN);
        store.runtime.block_on(reserved).expect("reserved");
        assert_eq!(store.admit(&streams, 41), "first");
        store.close(streams);
        store
    }

    fn open(&self) -> Streams {
        let machine = self
            .runtime
            .block_on(async { NativeMachine::new(self.data_directory.path()).expect("a machine") });
        let config = StreamsConfig { crypto: CRYPTO, ..StreamsConfig::new(NETWORK, self.node.account()) };
        let root = DiskPath::new("transaction-replay");
        self.runtime.block_on(Streams::open(&machine.host(), root, config)).expect("the store opens")
    }

    /// Drops the engine and waits for the store's lock, which a background task releases a little later.
    fn close(&self, streams: Streams) {
        drop(streams);
        for _ in 0..10_000 {
            if self.run("list", &[]).status.code() == Some(exit::SUCCESS) {
                return;
            }
        }
        panic!("the store is still held");
    }

    /// Admits a transaction of the peer as mail from the inbox. Returns the verdict, or the id of the error.
    fn admit(&self, streams: &Streams, sequence: u64) -> String {
        let draft = Draft {
            destination: self.node.account(),
            id: TransactionId([3; 16]),
            sequence: Sequence(sequence),
            reply_via: None,
            data: &[MessageKind::plain(Class::Application) as u8, 1],
            issued: WallMs(now_ms()),
            lifetime_ms: 600_000,
        };
        let transaction = Transaction::sign(&draft, &self.peer, NETWORK, CRYPTO).expect("signed");
        let payload = Payload::sign(transaction, &self.peer, NETWORK, CRYPTO);
        let bugs = groundhog_engine::bugs::Bugs::NONE;
        let verified =
            Verifier::new(NETWORK, CRYPTO, bugs).verify(payload, WallMs(now_ms())).expect("it verifies");
        let arrival = Arrival { introducer: Introducer::Inbox, link: None, witness: &self.node };
        let _runtime_guard = self.runtime.enter();
        match self.runtime.block_on(streams.admit(&verified, arrival)) {
            Ok(verdict) => format!("{verdict:?}").to_lowercase(),
            Err(error) => error.id().to_owned(),
        }
    }

    fn directory(&self) -> PathBuf {
        self.data_directory.path().join("transaction-replay")
    }

    /// Runs `groundhog store SUBCOMMAND` on this store.
    fn run(&self, subcommand: &str, arguments: &[&str]) -> Output {
        run_store_command(subcommand, &self.directory(), arguments)
    }

    fn json(&self, subcommand: &str) -> Value {
        stdout_json(&self.run(subcommand, &["--json"]))
    }

    /// The file name of the only record in `table`.
    fn record_name(&self, table: &str) -> String {
        let listed = self.json("list");
        let records = listed["records"].as_array().expect("a list").clone();
        let record = records.iter().find(|record| record["table"] == table).expect("the table has a record");
        record["record"].as_str().expect("a name").to_owned()
    }
}

fn now_ms() -> u64 {
    let since_epoch = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).expect("after 1970");
    u64::try_from(since_epoch.as_millis()).expect("64 bits")
}

fn run_store_command(subcommand: &str, directory: &Path, arguments: &[&str]) -> Output {
    command(&["store", subcommand])
        .arg(directory)
        .args(arguments)
        .env("COLUMNS", "80")
        .output()
        .expect("the command runs")
}

#[test]
fn list_shows_each_stream_within_80_columns_and_as_json() {
    let store = Store::with_two_streams();
    let output = store.run("list", &[]);
    let text = stdout(&output);
    assert_eq!(output.status.code(), Some(exit::SUCCESS), "{}", stderr(&output));
    assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
    for expected in [
        "receiver  application  newest 41, inbox, expires 20",
        "sender    application  sequence numbers reserved up to 63",
        &store.peer.account().to_string(),
        &store.node.account().to_string(),
        "1 sender and 1 receiver streams, 0 unrestorable",
    ] {
        assert!(text.contains(expected), "{expected} in {text}");
    }
    let listed = store.json("list");
    let records = listed["records"].as_array().expect("a list");
    let receiver =
        records.iter().find(|record| record["table"] == "receiver").expect("the table has a record");
    assert_eq!((receiver["high"].as_u64(), receiver["network_id"].as_u64()), (Some(41), Some(7)));
    assert_eq!(receiver["origin"], store.peer.account().to_string());
    assert!(receiver["bytes"].as_u64() > Some(100) && receiver["marked"] == true, "{receiver}");
    assert_eq!(receiver["custody"], 1, "the mail came from the inbox and was never taken");
}

#[test]
fn check_reports_missing_and_damaged_records_and_its_repeat_command_fails_too() {
    let store = Store::with_two_streams();
    let healthy = store.run("check", &[]);
    assert_eq!(healthy.status.code(), Some(exit::SUCCESS), "{}", stdout(&healthy));
    let record = store.record_name("receiver");
    std::fs::remove_file(store.directory().join(&record)).expect("lost");
    std::fs::write(store.directory().join(store.record_name("sender")), b"garbage").expect("damaged");
    let output = store.run("check", &[]);
    let text = stdout(&output);
    assert_eq!(output.status.code(), Some(exit::FAILED), "{text}");
    assert!(text.contains("missing: there is a marker, but no record"), "{text}");
    assert!(text.contains("undecodable: the file has no valid record header"), "{text}");
    assert!(text.contains(&record) && text.contains("FAILED   store check"), "{text}");
    let line = repeat_command(&text);
    assert_eq!(run_in_shell(line).status.code(), Some(exit::FAILED), "{line}");
    let checked = store.json("check");
    assert_eq!(checked["healthy"], false);
    let problems: Vec<_> = checked["bad"].as_array().expect("a list").iter().map(|bad| &bad["bad"]).collect();
    assert!(
        problems.iter().any(|problem| *problem == "missing")
            && problems.iter().any(|problem| *problem == "undecodable")
    );
}

#[test]
fn clear_needs_confirmation_and_resets_only_one_stream() {
    let store = Store::with_two_streams();
    let receiver = store.record_name("receiver");
    let sender = store.record_name("sender");
    let unconfirmed = store.run("clear", &[&receiver]);
    assert_eq!(unconfirmed.status.code(), Some(exit::ERROR));
    assert!(stderr(&unconfirmed).contains("pass --yes"), "{}", stderr(&unconfirmed));
    assert!(
        stdout(&unconfirmed).replace('\n', " ").contains("may be admitted once more"),
        "{}",
        stdout(&unconfirmed)
    );
    assert!(store.directory().join(&receiver).exists(), "nothing was changed");

    let cleared = store.run("clear", &[&receiver, "--yes"]);
    assert_eq!(cleared.status.code(), Some(exit::SUCCESS), "{}", stderr(&cleared));
    assert!(stdout(&cleared).contains("removed the record and its marker"));
    // A marker has its record's name with the extension `.p`.
    for removed_file in [receiver.clone(), format!("{receiver}.p")] {
        assert!(!store.directory().join(removed_file).exists());
    }
    assert!(store.directory().join(&sender).exists(), "no other stream changes");
    let streams = store.open();
    assert_eq!(store.admit(&streams, 41), "first", "the stream has forgotten sequence 41");
    store.close(streams);

    let unknown_record = store.run("clear", &[&"0".repeat(40), "--yes"]);
    assert_eq!((unknown_record.status.code(), stdout(&unknown_record).as_str()), (Some(exit::ERROR), ""));
    assert!(stderr(&unknown_record).contains("has no record"));
}

#[test]
fn a_stream_without_a_record_is_cleared_by_its_origin_destination_class_and_table() {
    let store = Store::with_two_streams();
    std::fs::remove_file(store.directory().join(store.record_name("receiver"))).expect("lost");
    let streams = store.open();
    assert_eq!(store.admit(&streams, 42), "stream-unavailable");
    store.close(streams);
    let origin = store.peer.account().to_string();
    let destination = store.node.account().to_string();
    let cleared = store.run("clear", &[&origin, &destination, "application", "receiver", "--yes"]);
    assert_eq!(cleared.status.code(), Some(exit::SUCCESS), "{}", stderr(&cleared));
    assert!(stdout(&cleared).contains("the marker; the record was already missing"), "{}", stdout(&cleared));
    assert_eq!(store.run("check", &[]).status.code(), Some(exit::SUCCESS));
    let streams = store.open();
    assert_eq!(store.admit(&streams, 42), "first");
    store.close(streams);
}

#[test]
fn a_store_that_a_running_node_has_locked_is_rejected() {
    let store = Store::with_two_streams();
    let record = store.record_name("receiver");
    let streams = store.open();
    for (subcommand, arguments) in
        [("list", vec![]), ("check", vec![]), ("clear", vec![record.as_str(), "--yes"])]
    {
        let refused = store.run(subcommand, &arguments);
        assert_eq!(refused.status.code(), Some(exit::ERROR), "{subcommand}");
        assert!(
            stderr(&refused).contains("is locked by a running node; stop it first"),
            "{}",
            stderr(&refused)
        );
    }
    assert!(store.directory().join(&record).exists());
    store.close(streams);
}

#[test]
fn a_directory_that_is_not_a_store_is_rejected() {
    let store = Store::with_two_streams();
    for subcommand in ["list", "check"] {
        let refused = run_store_command(subcommand, store.data_directory.path(), &[]);
        assert_eq!(refused.status.code(), Some(exit::ERROR), "{subcommand}");
        let advice = format!("is not a store; pass {}", store.directory().display());
        assert!(stderr(&refused).contains(&advice), "{}", stderr(&refused));
    }
    assert!(!store.data_directory.path().join(".lock").exists(), "nothing is created");
    let empty = tempfile::tempdir().expect("a directory");
    let refused = run_store_command("check", empty.path(), &[]);
    assert!(refused.status.code() == Some(exit::ERROR) && stderr(&refused).contains("`transaction-replay`"));
}

#[test]
fn check_reports_a_directory_in_place_of_a_record_and_a_renamed_record() {
    let store = Store::with_two_streams();
    let receiver = store.record_name("receiver");
    let upper_case_name = store.record_name("sender").to_uppercase();
    let path_of = |name: &str| store.directory().join(name);
    std::fs::rename(path_of(&upper_case_name.to_lowercase()), path_of(&upper_case_name)).expect("renamed");
    std::fs::remove_file(path_of(&receiver)).expect("removed");
    std::fs::create_dir(path_of(&receiver)).expect("a directory");
    let output = store.run("check", &[]);
    let text = stdout(&output);
    assert_eq!(output.status.code(), Some(exit::FAILED), "{text}");
    assert!(text.contains("BAD       unreadable: wrong file type"), "{text}");
    assert!(text.contains("BAD       missing"), "{text}");
    assert!(text.contains(&format!("1 with unknown names, such as \"{upper_case_name}\"")), "{text}");
    assert_eq!(store.json("check")["foreign"], serde_json::json!([upper_case_name]));
    // The repeat command is never wrapped, so that it can be copied.
    let fits = |line: &str| line.chars().count() <= 80 || line.starts_with("  repeat");
    assert!(text.lines().all(fits), "{text}");
}

#[test]
fn invalid_arguments_are_rejected_with_advice() {
    let store = Store::with_two_streams();
    let nowhere = store.data_directory.path().join("nowhere");
    let missing = run_store_command("check", &nowhere, &[]);
    assert!(
        missing.status.code() == Some(exit::ERROR)
            && stderr(&missing).contains("pass the `transaction-replay` directory")
    );
    assert!(!nowhere.exists(), "nothing is created");
    let did = Did([0xab; 20]).to_string();
    for (arguments, expected) in [
        (vec!["abc"], "40 lower-case hex digits"),
        (vec![did.as_str(), "0xyz", "control", "sender"], "invalid account"),
        (vec![did.as_str(), did.as_str(), "control", "sender", "--yes"], "has no record"),
        (vec![did.as_str(), did.as_str(), "control"], "TABLE"),
    ] {
        let refused = store.run("clear", &arguments);
        assert_eq!(refused.status.code(), Some(exit::ERROR), "{arguments:?}");
        assert!(stderr(&refused).contains(expected), "{arguments:?}: {}", stderr(&refused));
    }
}

#[test]
fn running_out_of_file_descriptors_is_an_error_and_not_a_verdict() {
    let store = Store::with_two_streams();
    let folder = tempfile::tempdir().unwrap();
    for command in ["store check \"$1\"", "run registry-full --seed 1 --jobs 1"] {
        let exit_code = |limit: u32| {
            let script = format!("ulimit -n {limit}; exec \"$0\" {command}");
            let mut shell = std::process::Command::new("bash");
            shell.args(["-c", &script, env!("CARGO_BIN_EXE_groundhog")]).arg(store.directory());
            shell.current_dir(folder.path()).output().unwrap().status.code().unwrap()
        };
        // The lowest limits fail at different points, and the highest is enough.
        let codes: Vec<i32> = (5..=16).map(exit_code).collect();
        assert!(codes.iter().all(|code| [exit::SUCCESS, exit::ERROR].contains(code)), "{command}: {codes:?}");
        assert_eq!(codes.last(), Some(&exit::SUCCESS), "{command}");
    }
}
