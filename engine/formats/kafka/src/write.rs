//! Rows as messages. A task ends when the brokers have all of its messages; one that runs again sends them again.

use crate::FORMAT;
use crate::client::{PRODUCERS, Producer, check_producer};
use crate::config::{ClientConfig, Role};
use crate::error::{Result, failure, in_task, invalid, other};
use crate::options::check_topic;
use crate::read::headers_type;
use arrow::array::{Array, ArrayRef, AsArray, BinaryArray, RecordBatch};
use arrow::datatypes::{DataType as Arrow, Field as ArrowField, Int32Type, Schema};
use async_trait::async_trait;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use firesteel_sources::invalid_utf8;
use firesteel_sources::write::{Attempt, CommitMessage, CommitProtocol, DataWriter, WritePlan};
use firesteel_types::{Condition, DataType, Field, Options};
use futures::StreamExt;
use rdkafka::error::{KafkaError, RDKafkaErrorCode as Code};
use rdkafka::message::{Header, OwnedHeaders};
use rdkafka::producer::{BaseRecord, Producer as _};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct KafkaWriter {
    client: ClientConfig,
    /// It counts before the column `topic`.
    topic: Option<String>,
}

impl KafkaWriter {
    /// Takes those that it knows out of `options`, whose names are in lower case.
    pub fn take(
        options: &mut Options,
        read_file: &dyn Fn(&str) -> std::io::Result<Vec<u8>>,
        notices: &mut Vec<String>,
    ) -> Result<Self> {
        let topic = options.remove("topic").map(|topic| topic.trim().to_owned());
        topic.as_deref().map_or(Ok(()), check_topic)?;
        Ok(Self { client: ClientConfig::take(options, Role::Producer, read_file, notices)?, topic })
    }

    pub fn servers(&self) -> &str {
        self.client.servers()
    }

    /// `None` if each row names its own.
    pub fn topic(&self) -> Option<&str> {
        self.topic.as_deref()
    }

    /// Blocks until a broker has taken the login.
    pub fn connect(&self) -> Result<()> {
        check_producer(&self.client)
    }

    /// The write of rows with these fields, of which it takes those in its schema. Others are not sent, as in Spark.
    pub fn plan(&self, fields: &[Field]) -> Result<WritePlan> {
        let (bytes, (_, headers)) = ("STRING or BINARY", headers_type());
        let wanted = [
            ("value", Arrow::Binary, bytes),
            ("key", Arrow::Binary, bytes),
            ("partition", Arrow::Int32, "INT"),
            ("headers", headers, "ARRAY<STRUCT<key: STRING, value: BINARY>>"),
            ("topic", Arrow::Utf8, "STRING"),
        ];
        let mut columns = Vec::new();
        for (name, arrow, spelled) in
            wanted.into_iter().filter(|(name, ..)| *name != "topic" || self.topic.is_none())
        {
            let wrong = |message: String| Err(Condition::new("KAFKA_WRITE_SCHEMA", "42K09", message));
            match (fields.iter().position(|field| field.name == name), name) {
                (Some(at), _) if fits(name, &fields[at].data_type) => {
                    // Arrow's cast would not restore a string's invalid bytes.
                    let arrow = if fields[at].data_type == DataType::String { Arrow::Utf8 } else { arrow };
                    columns.push(ArrowField::new(name, arrow, true))
                }
                (Some(at), _) => {
                    return wrong(format!(
                        "the column {name} is {}, and Kafka takes {spelled}",
                        fields[at].data_type.sql()
                    ));
                }
                (None, "value") => {
                    return wrong(
                        "Kafka needs a column value, such as to_json(struct(\"*\")).alias(\"value\")"
                            .to_owned(),
                    );
                }
                (None, "topic") => {
                    return wrong("Kafka needs the option topic, or a column topic".to_owned());
                }
                (None, _) => {}
            }
        }
        let (schema, writer) = (Arc::new(Schema::new(columns)), Arc::new(self.clone()));
        Ok(WritePlan { schema, writer, commit: CommitProtocol::ByWriter, arrangement: Default::default() })
    }

    async fn send(&self, producer: &Producer, rows: &RecordBatch) -> Result<()> {
        let bytes = |name| rows.column_by_name(name).map(invalid_utf8::to_bytes).transpose().map_err(other);
        let columns = [bytes("key")?, bytes("value")?];
        let [keys, values] = columns.each_ref().map(|column| column.as_ref().map(AsArray::as_binary::<i32>));
        let partitions = rows.column_by_name("partition").map(AsArray::as_primitive::<Int32Type>);
        let topics = rows.column_by_name("topic").map(AsArray::as_string::<i32>);
        let headers = rows.column_by_name("headers").map(AsArray::as_list::<i32>);
        for row in 0..rows.num_rows() {
            let topic = match topics.map(|topics| topics.is_valid(row).then(|| topics.value(row))) {
                Some(Some(topic)) => check_topic(topic).map(|()| topic)?,
                _ => self.topic.as_deref().ok_or_else(|| {
                    invalid("a row's topic is NULL; the option topic names one for all rows")
                })?,
            };
            let mut record = BaseRecord::<[u8], [u8]>::to(topic);
            (record.key, record.payload) = (cell(keys, row), cell(values, row));
            record.partition = partitions.filter(|all| all.is_valid(row)).map(|all| all.value(row));
            record.headers = headers
                .filter(|all| all.is_valid(row))
                .map(|all| owned_headers(&all.value(row)))
                .transpose()?;
            if record.partition.is_some_and(|partition| partition < 0) {
                return Err(invalid("a row's partition is negative; NULL leaves the choice to the producer"));
            }
            while let Err((error, unsent)) = producer.send(record) {
                record = match error {
                    KafkaError::MessageProduction(Code::QueueFull) => unsent,
                    error => return Err(not_sent(topic, &error)),
                };
                deliveries(producer).await?;
            }
        }
        producer.poll(Duration::ZERO);
        producer.context().check()
    }
}

fn fits(name: &str, data_type: &DataType) -> bool {
    let is_text = |data_type: &DataType| {
        matches!(data_type, DataType::String | DataType::Char(_) | DataType::VarChar(_))
    };
    match (name, data_type) {
        ("headers", DataType::Array { element, .. }) => match &**element {
            DataType::Struct(pair) => pair
                .iter()
                .map(|field| (field.name.as_str(), &field.data_type))
                .eq([("key", &DataType::String), ("value", &DataType::Binary)]),
            _ => false,
        },
        ("headers", _) => false,
        ("partition", _) => *data_type == DataType::Integer,
        ("topic", _) => is_text(data_type),
        _ => is_text(data_type) || *data_type == DataType::Binary,
    }
}

fn cell(column: Option<&BinaryArray>, row: usize) -> Option<&[u8]> {
    column.filter(|column| column.is_valid(row)).map(|column| column.value(row))
}

fn owned_headers(pairs: &ArrayRef) -> Result<OwnedHeaders> {
    let pairs = pairs.as_struct();
    let (keys, values) = (pairs.column(0).as_string::<i32>(), pairs.column(1).as_binary::<i32>());
    keys.iter().zip(values).enumerate().try_fold(OwnedHeaders::new(), |all, (at, (key, value))| {
        let key = key.filter(|_| pairs.is_valid(at)).ok_or_else(|| invalid("a header or its key is NULL"))?;
        Ok(all.insert(Header { key, value }))
    })
}

fn not_sent(topic: &str, error: &KafkaError) -> Condition {
    let hint = match error.rdkafka_error_code() {
        Some(Code::MessageSizeTooLarge) => "raise kafka.max.request.size, and the topic's max.message.bytes",
        Some(Code::UnknownPartition | Code::UnknownTopic) => {
            "create the topic, or correct the column partition"
        }
        _ => return other(error),
    };
    failure("KAFKA_FAILED", "39000", format!("a message to {topic} was not sent: {error}; {hint}"))
}

/// Takes the brokers' answers, or waits a moment for one. A message that has no answer within `delivery.timeout.ms` fails.
async fn deliveries(producer: &Producer) -> Result<()> {
    let before = producer.in_flight_count();
    // It only ends the lingering of what is queued; `in_flight_count` tells when all is sent.
    let _ = producer.flush(Duration::ZERO);
    producer.poll(Duration::ZERO);
    if producer.in_flight_count() >= before {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    producer.context().check()
}

#[async_trait]
impl DataWriter for KafkaWriter {
    fn format(&self) -> &str {
        FORMAT
    }

    fn encode(&self) -> datafusion::error::Result<Vec<u8>> {
        firesteel_sources::codec::to_json(self)
    }

    async fn write(
        &self,
        _: &Attempt,
        mut rows: SendableRecordBatchStream,
        _: &Arc<TaskContext>,
    ) -> datafusion::error::Result<CommitMessage> {
        // A shadow run records the messages instead, and must not come here.
        firesteel_sources::shadow::refuse(
            || "this write to Kafka".to_owned(),
            "use a DataFrame's format(\"kafka\")",
        )?;

        let (producer, mut count) = (PRODUCERS.take(&self.client).map_err(in_task)?, 0);
        while let Some(batch) = rows.next().await.transpose()? {
            self.send(&producer, &batch).await.map_err(in_task)?;
            count += batch.num_rows() as u64;
        }
        while producer.in_flight_count() > 0 {
            deliveries(&producer).await.map_err(in_task)?;
        }
        producer.context().check().map_err(in_task)?;
        PRODUCERS.put(&self.client, producer);
        Ok(CommitMessage::new(count, Vec::new()))
    }
}
