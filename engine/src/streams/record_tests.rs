//! Checks the constants for the maximum record sizes, and the encoder against the declared layout.
//!
//! Numbers are encoded as varints, so the widest value, the one with the longest encoding, has every number
//! at its maximum. The size constants allow for 128-bit times, as the disk format does, but the encoder
//! writes 64-bit times.
//!
//! The declared layout is the enum `Layout`, as postcard serializes it. The encoder is separate code, and
//! must produce the same bytes.

use super::*;
use crate::identity::Did;
use crate::streams::key::{Class, NetworkId};
use proptest::prelude::*;

/// A key with the longest possible encoding.
fn widest_key() -> StreamKey {
    StreamKey {
        network_id: NetworkId(u32::MAX),
        origin: Did([0xff; 20]),
        destination: Did([0xee; 20]),
        class: Class::Application,
    }
}

/// The widest window: it ends at the highest sequence, and each of its 32 slots holds a digest.
fn full_window() -> Window {
    let high = u64::MAX;
    let mut window = Window::first(Sequence(high), [1; 32]);
    for below in 1..32 {
        window.observe(Sequence(high - below), &[2; 32]);
    }
    window
}

const TAG_BYTES: usize = 1;
const DIGEST_BYTES: usize = 32;

/// The longest varint of a 64-bit number, such as a sequence or a time that the encoder writes.
const U64_BYTES: usize = 10;

/// The longest varint of a 128-bit time, which the format allows.
const FORMAT_TIME_BYTES: usize = 19;

/// The bytes that the size constants allow for the time of a custody entry, but that the encoder never uses.
const TIME_SLACK_BYTES: usize = FORMAT_TIME_BYTES - U64_BYTES;

/// The length of a receiver record whose other fields have their longest encodings.
fn widest_receiver_bytes(window: &Window, custody_entries: usize) -> usize {
    let entry = CustodyEntry { sequence: Sequence(u64::MAX), digest: [3; 32], spent: WallMs(u64::MAX) };
    let custody = vec![entry; custody_entries];
    let introducer = Introducer::Slot(SlotIndex::new(u16::MAX));
    encode_receiver(&widest_key(), window, &custody, introducer, WallMs(u64::MAX), WallMs(u64::MAX)).len()
}

#[test]
fn the_longest_time_of_the_format_takes_19_bytes() {
    assert_eq!(postcard::to_vec(&u128::MAX).unwrap().len(), FORMAT_TIME_BYTES);
}

#[test]
fn the_widest_key_matches_its_constant() {
    // The longest varint of a 32-bit number.
    let network_bytes = 5;
    // An account is encoded as a length byte, `0x` and 40 hex digits.
    let account_bytes = 43;
    let class_bytes = 1;
    let mut key = Vec::new();
    put_key(&mut key, &widest_key());
    assert_eq!(key.len(), network_bytes + 2 * account_bytes + class_bytes);
    assert_eq!(KEY_MAX_BYTES, key.len());
}

#[test]
fn the_widest_sender_record_matches_its_constant() {
    let expected = TAG_BYTES + KEY_MAX_BYTES + U64_BYTES;
    assert_eq!(encode_sender(&widest_key(), Sequence(u64::MAX)).len(), expected);
    assert_eq!(SENDER_RECORD_MAX_BYTES, expected);
}

#[test]
fn the_widest_charge_matches_its_constant() {
    // The longest varint of a 16-bit number.
    let slot_index_bytes = 3;
    assert_eq!(CHARGE_MAX_BYTES, TAG_BYTES + slot_index_bytes + 2 * U64_BYTES);
}

#[test]
fn the_widest_window_matches_its_constant() {
    let record_bytes = widest_receiver_bytes(&full_window(), 0);
    let one_digest = Window::first(Sequence(u64::MAX), [1; 32]);
    assert_eq!(record_bytes - widest_receiver_bytes(&one_digest, 0), 31 * DIGEST_BYTES);

    // A window is its highest sequence, and 32 slots of a presence byte and a digest.
    let window_bytes = U64_BYTES + 32 * (1 + DIGEST_BYTES);
    let custody_count_bytes = 1;
    assert_eq!(
        record_bytes,
        TAG_BYTES + KEY_MAX_BYTES + window_bytes + custody_count_bytes + CHARGE_MAX_BYTES
    );
    assert_eq!(WINDOW_MAX_BYTES, window_bytes);
}

#[test]
fn the_widest_custody_entry_matches_its_constant() {
    // An entry is a sequence, a digest and a time.
    assert_eq!(CUSTODY_ENTRY_MAX_BYTES, U64_BYTES + DIGEST_BYTES + FORMAT_TIME_BYTES);
    let encoded_bytes = widest_receiver_bytes(&full_window(), 1) - widest_receiver_bytes(&full_window(), 0);
    assert_eq!(encoded_bytes + TIME_SLACK_BYTES, CUSTODY_ENTRY_MAX_BYTES);
}

#[test]
fn the_widest_receiver_record_matches_its_constant() {
    let custody_entries = 64;
    let widest = widest_receiver_bytes(&full_window(), custody_entries) + custody_entries * TIME_SLACK_BYTES;
    // The constant also counts the length that precedes the value, which the encoder does not write.
    let length_prefix_bytes = 2;
    assert_eq!(RECEIVER_RECORD_MAX_BYTES, widest + length_prefix_bytes);
    assert_eq!(RECEIVER_RECORD_MAX_BYTES, 5_090);
}

#[test]
fn a_full_store_has_the_expected_size() {
    assert_eq!(STORAGE_KEY_PREFIX.len(), 36);
    let sender_key = storage_key(Table::Sender, &widest_key()).len();
    let receiver_key = storage_key(Table::Receiver, &widest_key()).len();
    // A storage key is the prefix (36), `:sender:` (8) or `:receiver:` (10), and the key in hex (2 x 92).
    assert_eq!((sender_key, receiver_key), (228, 230));

    // `RECEIVER_RECORD_MAX_BYTES` allows for the maximum number of custody entries. That limit applies to the
    // whole store, so custody is subtracted from each record here and added once to the total.
    let custody = CUSTODY_MAX_ENTRIES * CUSTODY_ENTRY_MAX_BYTES;
    let receiver_value_with_prefix = RECEIVER_RECORD_MAX_BYTES - custody;

    // A pair is a storage key and a value, each after its length. A length takes one byte if it is below 128,
    // and two bytes otherwise.
    let sender_pair = 2 + sender_key + 1 + SENDER_RECORD_MAX_BYTES;
    let receiver_pair = 2 + receiver_key + receiver_value_with_prefix;
    assert_eq!((sender_pair, receiver_pair), (334, 1_418));

    // The total is pinned because a test in `store/frame.rs` uses the same number to check that a full store
    // fits its budget. If the total changes, update that test too.
    let streams_per_table = 16_384;
    assert_eq!(streams_per_table * (sender_pair + receiver_pair) + custody, 28_708_672);
}

#[test]
fn a_storage_key_is_prefix_table_and_hex() {
    let key = StreamKey {
        network_id: NetworkId(1),
        origin: Did([0xab; 20]),
        destination: Did([0; 20]),
        class: Class::E2e,
    };
    // The hex digits encode the network (01), the two accounts and the class (02). An account is encoded as
    // the text of its `Did`, after its length of 42 (2a).
    let hex_of_did =
        |did: &str| format!("2a{}", did.bytes().map(|byte| format!("{byte:02x}")).collect::<String>());
    let expected = format!(
        "groundhog:transaction-replay:streams:receiver:01{}{}02",
        hex_of_did(&format!("0x{}", "ab".repeat(20))),
        hex_of_did(&format!("0x{}", "00".repeat(20))),
    );
    assert_eq!(&*storage_key(Table::Receiver, &key), expected);
}

#[test]
fn a_wrong_length_or_tag_is_undecodable() {
    let good =
        encode_receiver(&widest_key(), &full_window(), &[], Introducer::Inbox, WallMs(500), WallMs(400));
    assert!(decode(&good).is_ok());
    assert_eq!(decode(&good[..good.len() - 1]), Err(RecordError::Undecodable));
    assert_eq!(decode(&[&good[..], &[0]].concat()), Err(RecordError::Undecodable));
    assert_eq!(decode(&[]), Err(RecordError::Undecodable));
    let unknown_tag = 2;
    assert_eq!(decode(&[unknown_tag]), Err(RecordError::Undecodable));
}

#[test]
fn an_invalid_window_custody_list_or_time_gives_its_own_error() {
    // Build records with postcard, because the encoder cannot produce invalid ones.
    let high = Sequence(7);
    let build_record = |slots, custody, spent_ms: u128| {
        let layout = (RECEIVER_TAG, widest_key(), (high, slots), custody, Introducer::Own, spent_ms);
        postcard::to_vec(&layout).unwrap()
    };
    let entry = CustodyEntry { sequence: Sequence(1), digest: [0; 32], spent: WallMs(1) };
    let spent_ms = 1;

    // The last slot belongs to the highest sequence, and must be filled.
    let mut slots = [None; 32];
    let highest_empty = RecordError::InvalidWindow(InvalidWindow::HighestEmpty { high });
    assert_eq!(decode(&build_record(slots, vec![], spent_ms)), Err(highest_empty));
    slots[31] = Some([1; 32]);

    // A record holds at most 64 custody entries.
    assert!(decode(&build_record(slots, vec![entry; 64], spent_ms)).is_ok());
    let too_long = RecordError::CustodyTooLong { entries: 65 };
    assert_eq!(decode(&build_record(slots, vec![entry; 65], spent_ms)), Err(too_long));

    // A time must fit in 64 bits.
    let latest_ms = u128::from(u64::MAX);
    assert!(decode(&build_record(slots, vec![], latest_ms)).is_ok());
    assert_eq!(decode(&build_record(slots, vec![], latest_ms + 1)), Err(RecordError::Undecodable));
}

#[test]
fn a_record_from_a_build_without_charges_is_recognised_and_refused() {
    let full = encode_receiver(&widest_key(), &full_window(), &[], Introducer::Own, WallMs(9), WallMs(8));
    // This introducer and these times take one byte each. So does the empty custody list before them.
    let charge_bytes = 1 + 2;
    let custody_end = full.len() - charge_bytes;
    let window_end = custody_end - 1;

    // Earlier builds ended a record after its window or after its custody list.
    assert_eq!(decode(&full[..custody_end]), Err(RecordError::WithoutCharge));
    assert_eq!(decode(&full[..window_end]), Err(RecordError::WithoutCharge));

    // A record that ends inside a field is damaged, and must not be mistaken for an old one.
    assert_eq!(decode(&full[..window_end - 1]), Err(RecordError::Undecodable), "ends inside the window");
    assert_eq!(decode(&full[..custody_end + 1]), Err(RecordError::Undecodable), "ends inside the charge");
}

#[test]
fn storage_keys_round_trip_and_other_text_is_rejected() {
    let key = widest_key();
    for table in [Table::Sender, Table::Receiver] {
        let text = storage_key(table, &key);
        assert_eq!(parse_storage_key(&text), Some((table, key)));
        for wrong in [
            text.to_uppercase(),
            text[..text.len() - 1].to_owned(),
            text[..text.len() - 2].to_owned(),
            format!("{text}00"),
            // A wrong separator after `sender` or `receiver`.
            text.replace("er:", "er;"),
            // The key under which earlier builds stored all streams together.
            SHARED_SNAPSHOT_KEY.to_owned(),
            String::new(),
        ] {
            assert_eq!(parse_storage_key(&wrong), None, "{wrong}");
        }
    }
}

fn keys() -> impl Strategy<Value = StreamKey> {
    (any::<u32>(), any::<[u8; 20]>(), any::<[u8; 20]>(), proptest::sample::select(&Class::ALL[..])).prop_map(
        |(network, origin, destination, class)| StreamKey {
            network_id: NetworkId(network),
            origin: Did(origin),
            destination: Did(destination),
            class,
        },
    )
}

fn introducers() -> impl Strategy<Value = Introducer> {
    prop_oneof![
        any::<u16>().prop_map(|slot| Introducer::Slot(SlotIndex::new(slot))),
        Just(Introducer::Inbox),
        Just(Introducer::Own),
        Just(Introducer::Slotless)
    ]
}

proptest! {
    #[test]
    fn records_match_the_postcard_layout_and_round_trip(
        key in keys(),
        leased in any::<u64>(),
        // Pairs of a sequence and a digest seed, which fill the window.
        arrivals in proptest::collection::vec((0u64..80, any::<u8>()), 1..60),
        // The sequence, digest seed and spent time of each entry.
        custody in proptest::collection::vec((any::<u64>(), any::<u8>(), any::<u64>()), 0..5),
        introducer in introducers(),
        spent in any::<u64>(),
    ) {
        let sender = encode_sender(&key, Sequence(leased));
        prop_assert_eq!(&sender, &postcard::to_vec(&Layout::Sender(key, Sequence(leased))).unwrap());
        prop_assert_eq!(decode(&sender), Ok(Stored::Sender { key, leased: Sequence(leased) }));

        let (first_sequence, _) = arrivals[0];
        let mut window = Window::first(Sequence(first_sequence), [0; 32]);
        for (sequence, seed) in arrivals {
            window.observe(Sequence(sequence), &[seed; 32]);
        }
        let entry = |(sequence, seed, spent)| CustodyEntry {
            sequence: Sequence(sequence), digest: [seed; 32], spent: WallMs(spent),
        };
        let custody: Vec<_> = custody.into_iter().map(entry).collect();
        let issued = WallMs(spent / 2);
        let receiver = encode_receiver(&key, &window, &custody, introducer, WallMs(spent), issued);
        let accepted = window.slots().map(|slot| slot.copied());
        let layout = LayoutWindow { high: window.high(), accepted };
        let layout = Layout::Receiver(key, Box::new(layout), custody.clone(), introducer, WallMs(spent));
        prop_assert_eq!(&receiver, &postcard::to_vec(&(layout, issued)).unwrap());
        let expected = Stored::Receiver { key, window, custody, introducer, spent: WallMs(spent), issued };
        prop_assert_eq!(decode(&receiver), Ok(expected));
    }
}
