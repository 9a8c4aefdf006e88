//! Fuzz targets for the engine's wire and storage formats.

use crate::input::fuzz::{check, check_text};
use bytes::Bytes;
use groundhog_engine::bugs::Bugs;
use groundhog_engine::identity::delegation::{Delegation, Signer};
use groundhog_engine::identity::signing::{Crypto, KeyPair};
use groundhog_engine::identity::{Did, NetworkId};
use groundhog_engine::receipts::{self, frame::Frame as ReceiptsFrame};
use groundhog_engine::store::frame as record_file;
use groundhog_engine::store::name::FileName;
use groundhog_engine::streams::chunks::{Chunk, Envelope};
use groundhog_engine::streams::evidence::ForkEvidence;
use groundhog_engine::streams::inbox::HeldMail;
use groundhog_engine::streams::key::Class;
use groundhog_engine::streams::message::MessageKind;
use groundhog_engine::streams::payload::Payload;
use groundhog_engine::streams::references::{ReceivedReferences, SentReferences};
use groundhog_engine::streams::transaction::{Draft, Transaction, TransactionId};
use groundhog_engine::streams::verify::Verifier;
use groundhog_engine::units::{MonotonicNs, Sequence, WallMs};
use std::fs;
use std::path::Path;

const NETWORK: NetworkId = NetworkId(1);
const CRYPTO: Crypto = Crypto::KeyedHash;
const NOW: WallMs = WallMs(1_000);

/// The capacity of a connection's reference tables. Any small number will do.
const REFERENCE_CAPACITY: usize = 4;

/// A signer with fixed keys and a delegation that never expires.
fn signer() -> Signer {
    let key = KeyPair::from_seed(&[1; 32]);
    let account_key = KeyPair::from_seed(&[2; 32]);
    let validity = (WallMs(0), WallMs(u64::MAX));
    let delegation = Delegation::sign(&account_key, *key.public(), validity, NETWORK, CRYPTO);
    Signer::new(key, delegation)
}

/// Signs `data` in a transaction with arbitrary fixed fields. `None` if `data` is not a valid message.
fn signed_payload(signer: &Signer, data: &[u8]) -> Option<Payload> {
    let draft = Draft {
        destination: signer.account(),
        id: TransactionId([3; 16]),
        sequence: Sequence(300),
        reply_via: None,
        data,
        issued: NOW,
        lifetime_ms: 60_000,
    };
    let transaction = Transaction::sign(&draft, signer, NETWORK, CRYPTO).ok()?;
    Some(Payload::sign(transaction, signer, NETWORK, CRYPTO))
}

/// No mutation of a signed message verifies as a different transaction.
#[test]
fn fuzz_signed_messages() {
    let signer = signer();
    // A message is a byte for its kind, followed by any content.
    let message = [MessageKind::plain(Class::Application) as u8, 7];
    let original = signed_payload(&signer, &message).unwrap();
    // Evidence of a fork includes the digest of the transaction that was accepted earlier.
    let earlier_digest = [4; 32];
    // The same transaction as a bare payload, as a link frame, as mail, and inside evidence of a fork.
    let samples = [
        original.encoded().clone(),
        SentReferences::new(REFERENCE_CAPACITY).frame(&original, MonotonicNs(0)),
        HeldMail::sign(original.clone(), NOW, &signer, NETWORK, CRYPTO).encoded().clone(),
        ForkEvidence::sign(earlier_digest, original.transaction.clone(), NOW, &signer, NETWORK, CRYPTO)
            .encode(),
    ];
    check(&samples, |bytes| {
        let bytes = Bytes::copy_from_slice(bytes);
        if let Ok(evidence) = ForkEvidence::decode(&bytes) {
            assert_eq!(evidence.encode(), bytes);
            return true;
        }
        // Try the input as a frame from a link, which includes a bare payload, and then as mail.
        let (from_link, _) =
            ReceivedReferences::new(REFERENCE_CAPACITY, Bugs::NONE).receive(bytes.clone(), MonotonicNs(0));
        let Ok(payload) = from_link.or_else(|_| HeldMail::decode(bytes).map(|mail| mail.payload)) else {
            return false;
        };
        if let Ok(verified) = Verifier::new(NETWORK, CRYPTO, Bugs::NONE).verify(payload, NOW) {
            assert_eq!(verified.transaction().signed_hash(), original.transaction.signed_hash());
        }
        true
    });
}

/// A chunk that is accepted encodes to the same bytes.
#[test]
fn fuzz_chunks() {
    let signer = signer();
    let sample = Chunk { position: 200, total: 300, data: Bytes::from_static(b"part of a message") };
    check(&[sample.encode()], |bytes| {
        let Some(payload) = signed_payload(&signer, bytes) else { return false };
        let verified = Verifier::new(NETWORK, CRYPTO, Bugs::NONE).verify(payload, NOW).unwrap();
        let Ok(envelope) = Envelope::of(&verified) else { return false };
        assert_eq!(envelope.chunk.encode(), bytes);
        true
    });
}

/// A frame that is accepted survives a round trip.
#[test]
fn fuzz_receipt_frames() {
    let id = receipts::MessageId(std::array::from_fn(|_| 0x80));
    let message = receipts::Message { kind: receipts::Kind::Ordinary, id, body: "hello".into() };
    let samples = [
        ReceiptsFrame::Message { message, attempt: 1 }.encode(),
        ReceiptsFrame::Receipt { id, attempt: 2 }.encode(),
    ];
    check(&samples, |bytes| {
        let Ok(frame) = ReceiptsFrame::decode(&Bytes::copy_from_slice(bytes)) else { return false };
        // postcard accepts padded varints, so the value round-trips but the bytes may not.
        assert_eq!(ReceiptsFrame::decode(&frame.encode()).as_ref(), Ok(&frame));
        true
    });
}

/// The valid record files in the guard and streams stores that an earlier release wrote.
fn record_files() -> Vec<Bytes> {
    let node = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released/90409bd/node");
    let entries =
        ["guard", "transaction-replay"].into_iter().flat_map(|store| fs::read_dir(node.join(store)).unwrap());
    let files = entries.map(|entry| Bytes::from(fs::read(entry.unwrap().path()).unwrap()));
    let mut files: Vec<Bytes> = files.filter(|file| record_file::decode(file).is_ok()).collect();
    files.sort();
    files
}

/// Only an unchanged record file decodes, and no input makes a decoder panic.
///
/// The checksum of a file rejects every mutation before the value inside is decoded. The bare values are
/// therefore samples too.
#[test]
fn fuzz_store_records() {
    let files = record_files();
    let values = files.iter().map(|file| record_file::decode(file).unwrap().record.value);
    let samples: Vec<Bytes> = values.chain(files.clone()).collect();
    check(&samples, |bytes| {
        let bytes = Bytes::copy_from_slice(bytes);
        let is_valid_file = record_file::decode(&bytes).is_ok();
        assert_eq!(is_valid_file, files.contains(&bytes));
        // Every valid file begins with a readable storage key.
        assert!(record_file::prefix_key(&bytes).is_some() || !is_valid_file);
        // The values must not make any decoder panic.
        let accepted = [
            is_valid_file,
            groundhog_engine::streams::record::decode(&bytes).is_ok(),
            groundhog_engine::guard::record::decode(
                &bytes,
                groundhog_engine::guard::record::SEMANTICS,
                Bugs::NONE,
            )
            .is_some(),
            groundhog_engine::guard::record::decode_own(&bytes, groundhog_engine::guard::record::SEMANTICS)
                .is_some(),
        ];
        accepted.contains(&true)
    });
}

/// Storage keys and account ids that parse survive a round trip, and no file name makes its parser panic.
#[test]
fn fuzz_store_names() {
    let files = record_files();
    let mut keys = files.iter().filter_map(|file| record_file::prefix_key(file));
    let key = keys.find(|key| groundhog_engine::streams::record::parse_storage_key(key).is_some()).unwrap();
    // This is the file name of a record. With the suffix `.p`, it names the marker of that record.
    let record_name = "ae515e0474d95205185eff6f197d2aa6175f591a";
    check_text(&[key, &Did([0xab; 20]).to_string(), record_name, &format!("{record_name}.p")], |text| {
        let key = groundhog_engine::streams::record::parse_storage_key(text);
        if let Some((table, stream)) = &key {
            assert_eq!(
                groundhog_engine::streams::record::parse_storage_key(
                    &groundhog_engine::streams::record::storage_key(*table, stream)
                ),
                key
            );
        }
        let did = Did::parse(text).inspect(|did| assert_eq!(Did::parse(&did.to_string()), Some(*did)));
        let foreign_file = FileName::parse("unrelated");
        let is_store_file = FileName::parse(text) != foreign_file;
        is_store_file || key.is_some() || did.is_some()
    });
}
