//! What the driver plans and tasks read.

use crate::cluster::{Cluster, positions};
use crate::offsets::{offsets, range};
use crate::options::ReadMode;
use arrow::array::AsArray;
use arrow::datatypes::{Int32Type, TimestampMicrosecondType};
use datafusion::error::DataFusionError;
use firesteel_kafka::is_retryable;
use rdkafka::producer::{BaseRecord, Producer};
use rdkafka::types::{RDKafkaApiKey, RDKafkaRespErr};
use std::time::Duration;

const ACCEPTS_LOSS: (&str, &str) = ("failOnDataLoss", "false");

#[test]
fn messages_become_rows_with_sparks_columns() {
    let cluster = Cluster::with_messages(&[0, 2]);
    let rows = cluster.read(&[]).unwrap();

    let names: Vec<_> = rows.schema_ref().fields().iter().map(|field| field.name()).collect();
    assert_eq!(names, ["key", "value", "topic", "partition", "offset", "timestamp", "timestampType"]);
    assert_eq!(positions(&rows), [(1, 0), (1, 1)]);
    assert!(rows["key"].is_null(1));
    assert_eq!(rows["value"].as_binary::<i32>().value(1), b"1");
    assert_eq!(rows["topic"].as_string::<i32>().value(1), "orders");
    assert_eq!(rows["timestamp"].as_primitive::<TimestampMicrosecondType>().value(1), 1_001_000);
    assert_eq!(rows["timestampType"].as_primitive::<Int32Type>().value(1), 0);

    for projection in [vec![], vec![5, 1]] {
        let expected = rows.project(&projection).unwrap();
        assert_eq!(cluster.scan(&[], None, Some(projection)).unwrap(), expected);
    }
}

#[test]
fn each_message_is_read_once_however_ranges_are_split() {
    let cluster = Cluster::with_messages(&[23, 0, 1]);
    let expected: Vec<_> = (0..23).map(|offset| (0, offset)).chain([(2, 0)]).collect();

    for option in [("minPartitions", "1"), ("minPartitions", "5"), ("maxRecordsPerPartition", "7")] {
        assert_eq!(positions(&cluster.read(&[option]).unwrap()), expected, "{option:?}");
    }
}

#[test]
fn a_read_includes_its_start_and_not_its_end() {
    let cluster = Cluster::with_messages(&[9, 2]);
    let start = ("startingOffsets", r#"{"orders":{"0":3,"1":-2}}"#);
    let read = |end| cluster.read(&[start, ("endingOffsets", end)]);

    assert_eq!(positions(&read(r#"{"orders":{"0":5,"1":-1}}"#).unwrap()), [(0, 3), (0, 4), (1, 0), (1, 1)]);
    assert_eq!(read(r#"{"orders":{"0":3,"1":0}}"#).unwrap().num_rows(), 0);

    for (end, expected) in [
        (r#"{"orders":{"0":2,"1":-1}}"#, "before the starting offset 3"),
        (r#"{"orders":{"0":10,"1":-1}}"#, "its messages end at 9"),
        (r#"{"orders":{"0":5}}"#, "all of [orders-0, orders-1]"),
    ] {
        let error = read(end).unwrap_err();
        assert!(error.to_string().contains(expected), "{error}");
    }
}

#[test]
fn subscriptions_find_their_partitions_or_say_what_is_missing() {
    let cluster = Cluster::with_messages(&[3, 1]);
    cluster.mock.create_topic("refunds", 1, 1).unwrap();
    cluster.mock.create_topic("__consumer_offsets", 1, 1).unwrap();
    let start = |name, value| cluster.source(ReadMode::Stream, &[(name, value)]).starting_offsets();

    let both = serde_json::json!({"orders": {"0": 3, "1": 1}, "refunds": {"0": 0}});
    assert_eq!(start("subscribe", "orders,refunds").unwrap().to_json(), both);
    assert_eq!(start("subscribePattern", ".*").unwrap().to_json(), both);
    assert_eq!(start("subscribePattern", "ord.*"), Ok(offsets(&[3, 1])));
    assert_eq!(start("assign", r#"{"orders":[0]}"#), Ok(offsets(&[3])));

    assert!(start("subscribe", "order").unwrap_err().message.contains("did you mean orders?"));
    assert!(start("assign", r#"{"orders":[2]}"#).unwrap_err().message.contains("no partition orders-2"));
}

#[test]
fn a_starting_time_after_the_last_message_needs_the_strategy_latest() {
    let cluster = Cluster::with_messages(&[3]);
    let start = |strategy| {
        let pairs = [("startingTimestamp", "5000"), ("startingOffsetsByTimestampStrategy", strategy)];
        cluster.source(ReadMode::Stream, &pairs).starting_offsets()
    };

    assert!(start("error").unwrap_err().message.contains("orders-0 has no message at or after"));
    assert_eq!(start("latest"), Ok(offsets(&[3])));
}

#[test]
fn a_sample_has_the_newest_messages_and_the_backlog_what_is_left() {
    let cluster = Cluster::with_messages(&[9, 4]);
    let source = cluster.source(ReadMode::Stream, &[]);
    assert_eq!(source.sample(4).unwrap(), [b"7", b"8", b"2", b"3"]);

    let backlog = source.backlog(&offsets(&[6])).unwrap();
    assert_eq!(Vec::from_iter(backlog.into_iter().map(|(range, _)| range)), [range(0, 6, 9), range(1, 0, 4)]);
}

#[test]
fn expired_offsets_fail_the_plan_and_the_task_unless_loss_is_accepted() {
    // The mock retains 5 MiB of a partition, which is five of these eight messages.
    let cluster = Cluster::new(1);
    let producer = cluster.producer();
    for _ in 0..8 {
        producer.send(BaseRecord::<str, _>::to("orders").payload(&vec![0u8; 900_000])).unwrap();
    }
    producer.flush(Duration::from_secs(60)).unwrap();
    let lost = "orders-0 no longer has the offsets 1 to 2";

    let plan = |pairs| cluster.source(ReadMode::Stream, pairs).plan(&offsets(&[1]), &offsets(&[5]));
    let error = plan(&[]).err().unwrap();
    assert!(error.name == "KAFKA_DATA_LOSS" && error.message.contains(lost), "{error}");

    let planned = plan(&[ACCEPTS_LOSS]).unwrap();
    assert_eq!(planned.ranges, [range(0, 3, 5)]);
    assert!(planned.notices.concat().contains(lost));

    // As if they had expired between the plan and the task.
    let read = |pairs| cluster.scan(pairs, Some(vec![range(0, 1, 5)]), None);
    assert!(matches!(read(&[]), Err(DataFusionError::Plan(text)) if text.contains(lost)));
    assert_eq!(positions(&read(&[ACCEPTS_LOSS]).unwrap()), [(0, 3), (0, 4)]);
}

#[test]
fn a_partition_that_ends_before_its_range_has_lost_messages() {
    let cluster = Cluster::with_messages(&[3]);
    let read = |pairs| cluster.scan(pairs, Some(vec![range(0, 1, 6)]), None);

    assert!(read(&[]).unwrap_err().to_string().contains("no longer has the offsets 3 to 5"));
    assert_eq!(positions(&read(&[ACCEPTS_LOSS]).unwrap()), [(0, 1), (0, 2)]);
}

#[test]
fn a_change_of_leader_and_a_broken_connection_cost_no_message() {
    let cluster = Cluster::with_messages(&[3]);
    let errors = [
        RDKafkaRespErr::RD_KAFKA_RESP_ERR_NOT_LEADER_FOR_PARTITION,
        RDKafkaRespErr::RD_KAFKA_RESP_ERR__TRANSPORT,
    ];
    cluster.mock.request_errors(RDKafkaApiKey::ListOffsets, &errors);
    cluster.mock.request_errors(RDKafkaApiKey::Fetch, &errors);

    assert_eq!(positions(&cluster.read(&[]).unwrap()), [(0, 0), (0, 1), (0, 2)]);
}

#[test]
fn a_broker_that_is_away_is_retryable() {
    let cluster = Cluster::new(1);
    cluster.mock.broker_down(1).unwrap();
    let pairs = [("kafka.default.api.timeout.ms", "1"), ("kafkaConsumer.pollTimeoutMs", "1")];

    let error = cluster.source(ReadMode::Stream, &pairs).starting_offsets().unwrap_err();
    assert!(is_retryable(&error) && error.message.contains(&cluster.mock.bootstrap_servers()), "{error}");

    let error = cluster.scan(&pairs, Some(vec![range(0, 0, 1)]), None).unwrap_err();
    assert!(
        matches!(&error, DataFusionError::Execution(text) if text.contains("does not answer")),
        "{error}"
    );
}

#[test]
fn denied_access_is_not_retryable() {
    let cluster = Cluster::new(1);
    cluster.mock.topic_error("orders", RDKafkaRespErr::RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED).unwrap();

    let error = cluster.source(ReadMode::Stream, &[]).starting_offsets().unwrap_err();
    assert!(error.name == "KAFKA_ACCESS_DENIED" && !is_retryable(&error), "{error}");
}

#[test]
fn a_key_that_the_client_refuses_is_not_shown() {
    let cluster = Cluster::new(1);
    for key in ["hunter2", "hunter2\0"] {
        let pairs = [("kafka.security.protocol", "SSL"), ("kafka.ssl.keystore.key", key)];
        let error = cluster.source(ReadMode::Stream, &pairs).starting_offsets().unwrap_err();

        assert!(!is_retryable(&error) && !format!("{error:?}").contains("hunter2"), "{error}");
    }
}
