//! Topics in a shadow run.

use crate::recording::record;
use firesteel_kafka::{FORMAT, KafkaReadOptions, KafkaWriter};
use firesteel_shadow::{Output, OutputKind, Shadow};
use firesteel_spark_plans::Resolved;
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::shadow::refusal;
use firesteel_spark_tree::Condition;

const SERVERS: &str = "kafka.bootstrap.servers";
const TOPIC: &str = "subscribe";

pub fn record_messages(
    cx: &StatementContext<'_>,
    shadow: &Shadow,
    writer: &KafkaWriter,
    input: &Resolved,
) -> Result<(), Condition> {
    let options = [(SERVERS, Some(writer.servers())), (TOPIC, writer.topic())];
    let output = Output {
        kind: OutputKind::Topic,
        location: format!("kafka://{}/{}", writer.servers(), writer.topic().unwrap_or("*")),
        format: Some(FORMAT.to_owned()),
        options: options
            .into_iter()
            .filter_map(|(name, value)| Some((name.to_owned(), value?.to_owned())))
            .collect(),
        is_append: true,
        ..Output::default()
    };
    record(cx, shadow, input, output)
}

/// The real topic lacks the messages that the shadow has recorded for it, so a read would give wrong rows.
pub fn check_not_recorded(read: &KafkaReadOptions) -> Result<(), Condition> {
    let Some(shadow) = Shadow::current() else { return Ok(()) };
    // Where each row has named its topic, it may be any.
    let is_read =
        |output: &Output| output.options.get(TOPIC).is_none_or(|topic| read.subscription.includes(topic));

    match shadow.outputs().into_iter().find(|output| output.kind == OutputKind::Topic && is_read(output)) {
        Some(output) => Err(refusal(
            shadow,
            &format!("a read of Kafka after a write to {}", output.location),
            "the topic lacks the recorded messages; run the reading job in another shadow",
        )),
        None => Ok(()),
    }
}
