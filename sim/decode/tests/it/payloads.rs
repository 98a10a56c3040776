//! The values of payloads. The binary ones were written by fastavro and protobuf.

use crate::config;
use hogwash_decode::broker::Content;
use hogwash_decode::payload::values;
use proptest::collection::vec;
use proptest::prelude::*;
use std::io::Write as _;

const ID: &str = "0b2f6c1e-84d2-4a60-9c3e-2d4f6a8b0c1d";
const AVRO: &[u8] =
    b"\nH0b2f6c1e-84d2-4a60-9c3e-2d4f6a8b0c1d\0\0\0\0\0\0\x04\xc0\x02\x12green tea\x80\xa0\xab\xfe\xf9b";
const PROTOBUF: &[u8] =
    b"\n$0b2f6c1e-84d2-4a60-9c3e-2d4f6a8b0c1d\x12\x0e\n\tgreen tea\x18\xf4\x03\x1a\x07\n\x05inner";

fn of(content: &Content) -> String {
    let all = values(content).into_iter().map(|value| format!("{}={}", value.path, value.text));
    Vec::from_iter(all).join("|").replace(ID, "ID")
}

fn of_payload(parts: &[&[u8]]) -> String {
    of(&Content { payload: parts.concat(), ..Content::default() })
}

#[test]
fn json_is_read_within_texts_base64_and_gzip() {
    let json = br#"{"body": "W1sib3JkZXItNyJdXQ==", "inner": "{\"n\": 1.5}", "ok": true, "word": "abcd"}"#;
    let expected = "body[][]=order-7|inner.n=1.5|ok=true|word=abcd";
    assert_eq!(of_payload(&[json]), expected);
    assert_eq!(of_payload(&[b"\0\0\0\0\x07", json]), expected);
    let mut packer = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    packer.write_all(json).unwrap();
    assert_eq!(of_payload(&[&packer.finish().unwrap()]), expected);
}

#[test]
fn protobuf_needs_no_schema() {
    let expected = "field 1=ID|field 2.field 1=green tea|field 2.field 3=500|field 3.field 1=inner";
    assert_eq!(of_payload(&[PROTOBUF]), expected);
    assert_eq!(of_payload(&[b"\0\0\0\0\x07\0", PROTOBUF]), expected);
    assert_eq!(of_payload(&[&PROTOBUF[..38]]), "field 1=ID");
}

#[test]
fn avro_needs_no_schema() {
    for framing in [&b""[..], b"\0\0\0\0\x07", b"\xc3\x0112345678"] {
        let found = of_payload(&[framing, AVRO]);
        assert!(found.starts_with("number 1=5|text 1=ID|"), "{found}");
        assert!(found.ends_with("|text 2=green tea|number 1 after text 2=1700000000000"), "{found}");
        assert_eq!(of_payload(&[framing, &AVRO[1..38], &AVRO[1..38]]), "text 1=ID|text 2=ID");
    }
}

#[test]
fn text_keys_and_headers_have_values_too() {
    assert_eq!(of_payload(&[ID.as_bytes()]), "body=ID");
    assert_eq!(of_payload(&[b"7,tea\n"]), "body=7,tea|word 1=7|word 2=tea");
    let headers = vec![("order".to_owned(), br#"{"id": "a"}"#.into()), ("trace".to_owned(), vec![0x11; 16])];
    let content = Content { key: Some(300_u64.to_be_bytes().into()), headers, payload: Vec::new() };
    assert_eq!(of(&content), "key=300|header.order.id=a|header.trace=11111111-1111-1111-1111-111111111111");
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn any_bytes_have_values(start in 0..AVRO.len(), noise in vec(any::<u8>(), 0..40)) {
        for known in [AVRO, PROTOBUF, b"\0\0\0\0\x01", b"\x1f\x8b"] {
            let payload = [&known[..start.min(known.len())], &noise].concat();
            values(&Content { key: Some(noise.clone()), headers: Vec::new(), payload });
        }
    }

    #[test]
    fn an_id_in_avro_is_found_beside_any_numbers(id in "[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", before in vec(0..128_u8, 0..3), after: f64) {
        let found = of_payload(&[b"\0\0\0\0\x07", &before, b"H", id.as_bytes(), &after.to_le_bytes(), b"\x06tea"]);
        prop_assert!(found.split(['|', '=']).any(|value| value == id), "{}", found);
    }
}
