//! Rows that are written and read back.

use crate::cluster::{Cluster, positions};
use arrow::array::{Array, ArrayRef, AsArray, BinaryArray, Int32Array, ListArray, StringArray, StructArray};
use arrow::buffer::OffsetBuffer;
use arrow::datatypes::{Field as ArrowField, Int32Type};
use datafusion::error::DataFusionError;
use firesteel_kafka::{KafkaFormat, columns};
use firesteel_sources::TableFormat;
use firesteel_sources::write::DataWriter;
use firesteel_types::{DataType, Field};
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use rdkafka::types::{RDKafkaApiKey, RDKafkaRespErr};
use std::collections::BTreeMap;
use std::sync::Arc;

const TOPIC: (&str, &str) = ("topic", "orders");

type Payload = Option<Vec<u8>>;
type Header = (Option<String>, Payload);

fn binary(texts: &[&str]) -> ArrayRef {
    Arc::new(BinaryArray::from_iter_values(texts))
}

/// NULL for a row without headers.
fn headers_column(rows: &[Vec<Header>]) -> ArrayRef {
    let keys: ArrayRef = Arc::new(StringArray::from_iter(rows.concat().into_iter().map(|(key, _)| key)));
    let values: ArrayRef =
        Arc::new(BinaryArray::from_iter(rows.concat().into_iter().map(|(_, value)| value)));
    let field = |name, array: &dyn Array| Arc::new(ArrowField::new(name, array.data_type().clone(), true));
    let pairs = StructArray::from(vec![(field("key", &keys), keys), (field("value", &values), values)]);

    let offsets = OffsetBuffer::from_lengths(rows.iter().map(Vec::len));
    let nulls = rows.iter().map(|headers| !headers.is_empty()).collect();
    Arc::new(ListArray::new(field("item", &pairs), offsets, Arc::new(pairs), Some(nulls)))
}

fn payload() -> impl Strategy<Value = Payload> {
    option::weighted(0.8, vec(any::<u8>(), 0..4))
}

proptest! {
    // Each case connects anew.
    #![proptest_config(ProptestConfig { max_shrink_iters: 0, ..ProptestConfig::with_cases(1) })]

    #[test]
    fn rows_round_trip_in_order_with_each_compression(
        keys in vec(payload(), 200),
        values in vec(payload(), 200),
        headers in vec(vec(("[aé]{0,2}".prop_map(Some), payload()), 0..4), 200),
    ) {
        let columns: [(&str, ArrayRef); _] = [
            ("key", Arc::new(BinaryArray::from_iter(keys))),
            ("value", Arc::new(BinaryArray::from_iter(values))),
            ("headers", headers_column(&headers)),
        ];
        let codecs = ["none", "gzip", "snappy", "lz4", "zstd"];
        let cluster = Cluster::new(1);
        for codec in codecs {
            assert_eq!(cluster.write(&[TOPIC, ("kafka.compression.type", codec)], &columns).unwrap(), 200);
        }

        let rows = cluster.read(&[("includeHeaders", "true")]).unwrap();
        assert_eq!(rows.num_rows(), 200 * codecs.len());
        for (index, codec) in codecs.iter().enumerate() {
            for (name, column) in &columns {
                assert_eq!(&rows[*name].slice(200 * index, 200), column, "{name} with {codec}");
            }
        }
    }
}

/// The partitions are those of `Utils.murmur2` in Java's client 4.4.
#[test]
fn a_key_goes_where_javas_client_sends_it() {
    let expected = [("", 2), ("a", 5), ("ab", 0), ("abc", 4), ("south", 1), ("order-1234", 1), ("grüße", 5)];
    let keys = binary(&expected.map(|(key, _)| key));
    let cluster = Cluster::new(7);
    cluster.write(&[TOPIC], &[("key", keys.clone()), ("value", keys)]).unwrap();

    let rows = cluster.read(&[]).unwrap();
    let keys = rows["key"].as_binary::<i32>().iter().map(|key| str::from_utf8(key.unwrap()).unwrap());
    let partitions = rows["partition"].as_primitive::<Int32Type>().values().iter().copied();
    assert_eq!(BTreeMap::from_iter(keys.zip(partitions)), BTreeMap::from(expected));
}

#[test]
fn columns_choose_the_topic_and_the_partition() {
    let cluster = Cluster::new(3);
    cluster.mock.create_topic("refunds", 1, 1).unwrap();
    let topics = Arc::new(StringArray::from(vec!["orders", "refunds", "orders"]));
    let partitions = Arc::new(Int32Array::from(vec![Some(2), None, Some(2)]));
    cluster
        .write(&[], &[("value", binary(&["x"; 3])), ("topic", topics), ("partition", partitions)])
        .unwrap();

    assert_eq!(positions(&cluster.read(&[]).unwrap()), [(2, 0), (2, 1)]);
    assert_eq!(positions(&cluster.read(&[("subscribe", "refunds")]).unwrap()), [(0, 0)]);
}

#[test]
fn a_plan_takes_the_columns_that_kafka_knows_and_checks_their_types() {
    let cluster = Cluster::new(1);
    let schema = cluster.writer(&[TOPIC]).plan(&columns(true).0).unwrap().schema;
    let names: Vec<_> = schema.fields().iter().map(|field| field.name()).collect();
    assert_eq!(names, ["value", "key", "partition", "headers"]);

    let writer = cluster.writer(&[]);
    for name in ["value", "key", "partition", "headers", "topic"] {
        let mut fields = columns(true).0;
        fields.retain(|field| field.name != name);
        assert_eq!(writer.plan(&fields).is_err(), ["value", "topic"].contains(&name));

        fields.push(Field::new(name, DataType::Long, true));
        assert!(writer.plan(&fields).unwrap_err().message.contains(&format!("{name} is BIGINT")));
    }
}

#[test]
fn a_row_that_cannot_be_sent_fails_its_task_for_good() {
    let cases: [(&str, ArrayRef, &str); _] = [
        ("topic", Arc::new(StringArray::new_null(1)), "topic is NULL"),
        ("topic", Arc::new(StringArray::from(vec!["a\0b"])), "no topic's name"),
        ("partition", Arc::new(Int32Array::from(vec![-1])), "partition is negative"),
        ("partition", Arc::new(Int32Array::from(vec![1])), "correct the column partition"),
        ("headers", headers_column(&[vec![(None, None)]]), "its key is NULL"),
        ("key", binary(&[&"x".repeat(2 << 20)]), "raise kafka.max.request.size"),
    ];

    let cluster = Cluster::new(1);
    for (name, column, expected) in cases {
        let pairs = Vec::from_iter((name != "topic").then_some(TOPIC));
        let error = cluster.write(&pairs, &[("value", binary(&["x"])), (name, column)]).unwrap_err();
        assert!(matches!(&error, DataFusionError::Plan(text) if text.contains(expected)), "{error}");
    }
    assert_eq!(cluster.read(&[]).unwrap().num_rows(), 0);
}

#[test]
fn a_refused_delivery_fails_one_write_and_a_retryable_one_none() {
    let cluster = Cluster::new(1);
    let write_after = |error, values| {
        cluster.mock.request_errors(RDKafkaApiKey::Produce, &[error]);
        cluster.write(&[TOPIC], &[("value", binary(values))])
    };

    let refused = write_after(RDKafkaRespErr::RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED, &["a"]);
    assert!(refused.unwrap_err().to_string().contains("denies access"));

    write_after(RDKafkaRespErr::RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS, &["b"]).unwrap();
    assert_eq!(&cluster.read(&[]).unwrap()["value"], &binary(&["b"]));
}

#[test]
fn a_write_to_a_broker_that_is_away_may_run_again() {
    let cluster = Cluster::new(1);
    cluster.mock.broker_down(1).unwrap();
    let written = cluster.write(&[TOPIC, ("kafka.delivery.timeout.ms", "50")], &[("value", binary(&["a"]))]);

    assert!(matches!(written, Err(DataFusionError::Execution(text)) if text.contains("does not answer")));
}

#[test]
fn a_cut_writer_is_refused_without_its_secrets() {
    let bytes = Cluster::new(1).writer(&[("kafka.ssl.key.password", "hunter2")]).encode().unwrap();
    for end in 0..bytes.len() {
        assert!(!KafkaFormat.decode_writer(&bytes[..end]).unwrap_err().to_string().contains("hunter2"));
    }
    assert!(KafkaFormat.decode_reader(&bytes).is_err());
}
