//! Texts of more than 20 characters as ids: each comes back as it was.

use exchange_messages::{AccountName, ClOrdId, LongTextError};
use proptest::prelude::*;
use std::hash::Hasher;
use zerocopy::{FromBytes, IntoBytes};

fn encode(text: &str) -> ClOrdId {
    ClOrdId::encode(text.as_bytes()).unwrap_or_else(|error| panic!("\"{text}\" {error}"))
}

/// What programs generate.
const GENERATED: [&str; 40] = [
    // UUIDs in every spelling, and with what brokers' systems add for slices of an order.
    "3f0e6f0a-2d57-4f7b-9c54-0a1b2c3d4e5f",
    "3F0E6F0A-2D57-4F7B-9C54-0A1B2C3D4E5F",
    "3f0e6f0a2d574f7b9c540a1b2c3d4e5f",
    "3F0E6F0A2D574F7B9C540A1B2C3D4E5F",
    "00000000-0000-0000-0000-000000000000",
    "ffffffff-ffff-ffff-ffff-ffffffffffff",
    "3f0e6f0a-2d57-4f7b-9c54-0a1b2c3d4e5f-001",
    "ORD-3f0e6f0a-2d57-4f7b-9c54-0a1b2c3d4e5f",
    "3f0e6f0a-2d57-4f7b-9c54-0a1b2c3d4e5f:TP1",
    "web_3f0e6f0a2d574f7b9c540a1b2c3d4e5f",
    "3f0e6f0a2d574f7b9c540a1b2c3d4e5f/2",
    // ULIDs in both cases, and with a prefix.
    "01ARZ3NDEKTSV4RRFFQ69G5FAV",
    "01arz3ndektsv4rrffq69g5fav",
    "ord_01arz3ndektsv4rrffq69g5fav",
    "ord-01ARZ3NDEKTSV4RRFFQ69G5FAV",
    // KSUIDs of 2017 and 2026.
    "0ujtsYcgvSTl8PAuAdqWYSMnLOv",
    "3CXzBC9fLDzdEUG1hyLdIQRPCsS",
    // nanoid, cuid, cuid2, ObjectId, xid, Firebase.
    "V1StGXR8_Z5jdHi6B-myT",
    "cjld2cjxh0000qzrmn831i7rn",
    "tz4a98xxat96iws9zmbrgj3a",
    "507f1f77bcf86cd799439011",
    "9m4e2mr0ui3e8a215n4g-0001",
    "-N4qJ0vJ0bq3nQb7cT9Z_-a",
    // Base64 of 16 bytes, with and without padding.
    "Pw5vCi1XT3ucVAobLD1OXw==",
    "Pw5vCi1XT3ucVAobLD1OXw",
    // Times with counters.
    "20261224-05:29:48.123456-000017",
    "2026-12-24T05:29:48.123456789Z-0001",
    "2026-12-24 05:29:48.123456 0001",
    "1798090188123456789000000000000000017",
    "123456789012345678901234567890123456789012345",
    // Trading systems and their libraries.
    "O-20261224-052948-001-001-17",
    "x-TKT5PX2F3f0e6f0a2d574f7b9c540a",
    "x-R4BD3S823f0e6f0a2d574f7b9c540a",
    "e847386590ce4dBC3f0e6f0a2d574f7b",
    "buy-btc-usdt-179809018812",
    "DESK7_STRAT12_20261224_00017",
    // Hashes, cut to what fits.
    "da39a3ee5e6b4b0d3255bfef95601890afd807",
    "DA39A3EE5E6B4B0D3255BFEF95601890AFD807",
    // Anything else.
    "a \"quoted\" \\ text: 100%",
    "~~~~~~~~~~~~~~~~~~~~~~~",
];

#[test]
fn generated_ids_come_back_as_they_were() {
    for text in GENERATED {
        let id = encode(text);
        assert!(id.is_encoded(), "{text}");
        assert_eq!(id.text().as_str(), text);
        assert_eq!(id.to_string(), text);
        assert_eq!(AccountName::encode(text.as_bytes()).unwrap().text().as_str(), text);
    }
}

/// Logs and snapshots hold these bytes.
#[test]
fn the_encoding_never_changes() {
    let mut hash = twox_hash::XxHash3_64::new();
    for text in GENERATED {
        hash.write(IntoBytes::as_bytes(&encode(text)));
    }
    assert_eq!(hash.finish(), 8_408_791_237_129_511_254, "the encoding has changed");
}

#[test]
fn a_text_that_does_not_fit_is_refused_with_what_would() {
    for text in ["x".repeat(30), "7".repeat(46), "a b".repeat(8), format!("{}x", "f".repeat(38))] {
        let error = ClOrdId::encode(text.as_bytes()).unwrap_err();
        assert_eq!(error, LongTextError::DoesNotFit { have: text.len() }, "{text}");
        assert!(error.to_string().contains("UUIDs"));
    }
    assert_eq!(ClOrdId::encode(b""), Err(LongTextError::Empty));
    assert_eq!(ClOrdId::encode("ä".repeat(12).as_bytes()), Err(LongTextError::NotPrintable));
    assert_eq!(ClOrdId::encode(b"a\x01"), Err(LongTextError::NotPrintable));
}

#[test]
fn a_short_text_keeps_its_bytes() {
    for text in ["a", "order-1", "12345678901234567890"] {
        let id = ClOrdId::encode(text.as_bytes()).unwrap();
        assert_eq!((Ok(id), id.is_encoded()), (ClOrdId::new(text.as_bytes()), false));
        assert_eq!((id.text().as_str(), id.to_string().as_str()), (text, text));
    }
    assert_eq!(ClOrdId::default().text().as_bytes(), b"");
}

/// UUIDs of version 1 end with the number of a machine.
#[test]
fn the_last_bytes_of_uuids_differ() {
    let last =
        |n: u32| IntoBytes::as_bytes(&encode(&format!("{n:08x}-9c3f-11f0-8de9-0242ac120002")))[19] & 15;
    let mut counts = [0; 16];
    (0..16_000).for_each(|n| counts[usize::from(last(n * 10))] += 1);
    assert!(counts.iter().all(|count| (500..2_000).contains(count)), "{counts:?}");
}

fn long_text() -> impl Strategy<Value = String> {
    prop_oneof![
        "[ -~]{21,23}",
        "[0-9A-Za-z_.:/+=#-]{24,25}",
        "[0-9A-Za-z_-]{26}",
        "[0-9][0-9A-Za-z]{26}",
        "[0-9A-Z_-]{27,29}",
        "[0-9a-z_-]{27,29}",
        "[0-9 :._/+TZ-]{24,36}",
        "[0-9]{21,45}",
        "[0-9a-f]{21,38}",
        "[0-9A-F]{21,38}",
        "[0-9A-Fa-f]{21,34}",
        "[0-9A-Za-z_.:/+=#-]{0,4}[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}",
        "[0-9A-F]{8}(-[0-9A-F]{4}){3}-[0-9A-F]{12}[0-9A-Za-z_.:/+=#-]{0,4}",
        "[0-9A-Za-z_-]{0,4}[0-7][0-9a-hjkmnp-tv-z]{25}",
        "[0-9A-Za-z_-]{4}[0-9a-f]{32}",
        "[0-9A-Za-z_-]{10}[0-9a-f]{22}",
        "[0-9a-f]{32}[0-9A-Za-z_.:/+=#-]{0,4}",
    ]
}

proptest! {
    #[test]
    fn every_text_of_a_form_comes_back(text in long_text()) {
        let id = encode(&text);
        prop_assert_eq!(id.text().to_string(), text.clone());
        prop_assert_eq!(id.is_encoded(), text.len() > 20);
    }

    /// Equal bytes would have the same text.
    #[test]
    fn an_accepted_text_comes_back(text in "[ -~]{1,48}") {
        if let Ok(id) = ClOrdId::encode(text.as_bytes()) {
            prop_assert_eq!(id.text().to_string(), text.clone());
            prop_assert_eq!(id.is_encoded(), text.len() > 20);
        }
    }

    /// Bytes that no text has are shown escaped; all others stand for exactly one text.
    #[test]
    fn damaged_bytes_are_escaped(mut bytes in any::<[u8; 20]>()) {
        for first in [bytes[0] | 0x80, bytes[0] & 0x7f] {
            bytes[0] = first;
            let id = ClOrdId::read_from_bytes(&bytes).unwrap();
            let text = id.text();
            prop_assert!(text.as_bytes().iter().all(|byte| matches!(byte, b' '..=b'~')));
            prop_assert!(!id.to_string().contains(char::is_control));
            if text.as_bytes().len() > 20 && !text.as_str().contains('\\') {
                prop_assert_eq!(ClOrdId::encode(text.as_bytes()), Ok(id));
            }
        }
    }
}
