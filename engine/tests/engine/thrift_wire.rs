//! The decoder of the Thrift gateway, which reads what anybody sends.

use firesteel_spark_thrift::wire::{CALL_BYTES_MAX, Call, DecodeError, kind};
use proptest::prelude::*;

const HEADER: &[u8] = b"\x80\x01\x00\x01\0\0\0\x03Ask\0\0\0\x07";

/// A value's type and its bytes.
fn value() -> impl Strategy<Value = (u8, Vec<u8>)> {
    let length = |count: usize| (count as u32).to_be_bytes().to_vec();
    let plain = prop_oneof![
        any::<u8>().prop_map(|byte| (kind::BOOL, vec![byte])),
        any::<[u8; 4]>().prop_map(|bytes| (kind::I32, bytes.to_vec())),
        any::<[u8; 8]>().prop_map(|bytes| (kind::DOUBLE, bytes.to_vec())),
        prop::collection::vec(any::<u8>(), 0..9)
            .prop_map(move |text| (kind::STRING, [length(text.len()), text].concat())),
    ];
    plain.prop_recursive(4, 40, 4, move |inner| {
        prop_oneof![
            (inner.clone(), 0..4usize).prop_map(move |((item, bytes), count)| (
                kind::LIST,
                [vec![item], length(count), bytes.repeat(count)].concat()
            )),
            (inner.clone(), inner.clone()).prop_map(move |((key, left), (item, right))| {
                (kind::MAP, [vec![key, item], length(1), left, right].concat())
            }),
            prop::collection::vec(inner, 0..4).prop_map(|fields| {
                let fields =
                    (1..).zip(fields).flat_map(|(id, (field, bytes))| [vec![field, 0, id], bytes].concat());
                (kind::STRUCT, fields.chain([kind::STOP]).collect())
            }),
        ]
    })
}

/// Its request has the text `sql` as field 2, behind any value.
fn call() -> impl Strategy<Value = Vec<u8>> {
    value().prop_map(|(first, bytes)| {
        [HEADER, &[kind::STRUCT, 0, 1, first, 0, 1], &bytes, b"\x0b\0\x02\0\0\0\x03sql\0\0"].concat()
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn a_call_is_unfinished_until_its_last_byte(bytes in call(), cut in any::<prop::sample::Index>()) {
        let followed = [&bytes[..], HEADER].concat();
        let call = Call::decode(&followed, CALL_BYTES_MAX).unwrap();
        prop_assert_eq!((call.method, call.sequence, call.request.text(2)), ("Ask", 7, Some("sql")));
        prop_assert_eq!(call.length, bytes.len());

        let cut = cut.index(bytes.len());
        prop_assert_eq!(Call::decode(&bytes[..cut], CALL_BYTES_MAX), Err(DecodeError::Unfinished));
        prop_assert_eq!(Call::decode(&bytes, cut), Err(DecodeError::TooLarge));
    }

    #[test]
    fn a_damaged_call_is_read_within_its_bytes_or_refused(
        mut bytes in call(),
        damages in prop::collection::vec(any::<(prop::sample::Index, u8)>(), 1..5),
    ) {
        for (at, byte) in damages {
            *at.get_mut(&mut bytes) = byte;
        }
        // With the limit at its end, no more bytes could help it.
        match Call::decode(&bytes, bytes.len()) {
            Ok(call) => prop_assert!(call.length <= bytes.len()),
            Err(error) => prop_assert_ne!(error, DecodeError::Unfinished),
        }
    }
}

#[test]
fn what_is_announced_as_huge_or_nested_without_end_is_refused_at_once() {
    let refusal = |fields: &[u8]| Call::decode(&[HEADER, fields].concat(), CALL_BYTES_MAX).unwrap_err();

    assert_eq!(refusal(b"\x0b\0\x01\x7f\xff\xff\xff"), DecodeError::TooLarge);
    assert_eq!(refusal(b"\x0f\0\x01\x0c\x7f\xff\xff\xff"), DecodeError::TooLarge);
    assert_eq!(refusal(&b"\x02\0\x01\0".repeat(20_000)), DecodeError::TooLarge);
    assert!(matches!(refusal(b"\x0b\0\x01\xff\xff\xff\xff"), DecodeError::Malformed(_)));
    assert!(matches!(refusal(&b"\x0c\0\x01".repeat(100_000)), DecodeError::Malformed(_)));
}
