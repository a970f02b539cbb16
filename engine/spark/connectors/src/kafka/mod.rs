//! `format("kafka")` for `spark.read` and `df.write`. Streams have the same reads and writes for their batches.

mod message_fields;
mod recording;
mod stream_sink;
mod stream_source;

pub use stream_source::{CAPS_BY_TIME, CHECKS_TOPIC_ID, GAPS, expired_unread, first_offsets};

pub use message_fields::SampledFields;

use datafusion::datasource::provider_as_source;
use datafusion::logical_expr::LogicalPlanBuilder;
use firesteel_kafka::offsets::OffsetRange;
use firesteel_kafka::{FORMAT, KafkaReadOptions, KafkaTable, KafkaWriter};
use firesteel_sources::split_table::SplitTable;
use firesteel_spark_plans::Rows;
use firesteel_spark_session::catalog::Names;
use firesteel_spark_session::connector::{
    Connector, ReadRequest, Sink, SinkRequest, SinkSupport, SourceDefinition, SourceRequest, WriteMode,
    WriteRequest,
};
use firesteel_spark_session::errors::{internal, of_engine};
use firesteel_spark_session::{Query, StatementContext};
use firesteel_spark_tree::{Condition, DataType, Expression, Field, Node, Options, Relation};
use firesteel_stream::Timeline;
use std::sync::Arc;

const ILLEGAL: &str = "java.lang.IllegalArgumentException";

pub struct KafkaConnector;

impl Connector for KafkaConnector {
    fn name(&self) -> &'static str {
        FORMAT
    }

    fn has_name(&self, format: &str) -> bool {
        firesteel_kafka::is_kafka(format)
    }

    fn read(&self, names: &Names<'_>, request: &ReadRequest<'_>) -> Result<Rows, Condition> {
        if !request.paths.is_empty() {
            return Err(no_path());
        }
        let open = || Topics::new(names.cx, request.schema, request.options.clone(), false);
        names.binding.remember("topics", &format!("{:?}", request.relation.node), open)?.rows(names.cx, None)
    }

    fn save(
        &self,
        cx: &StatementContext<'_>,
        _: &str,
        path: Option<&str>,
        request: WriteRequest,
    ) -> Result<(), Condition> {
        cx.check_no_transaction("a write to Kafka")?;
        if path.is_some() || !request.partition_by.is_empty() {
            return Err(no_path());
        }
        if !matches!(request.mode, WriteMode::Append | WriteMode::ErrorIfExists) {
            let message = "Kafka only appends; leave the mode out, or use append";
            return Err(Condition::new("UNSUPPORTED_SAVE_MODE", "0A000", message));
        }

        let fields = cx.resolve(&request.input)?.fields();
        write_kafka(cx, &kafka_writer(cx, request.options, &fields)?, request.input, &fields)
    }

    fn stream_source(
        &self,
        cx: &StatementContext<'_>,
        request: SourceRequest<'_>,
    ) -> Result<SourceDefinition, Condition> {
        if request.path.is_some() {
            return Err(no_path());
        }
        stream_source::define(cx, request.schema.as_ref(), request.options)
    }

    fn sink_support(&self, _: &str) -> Option<SinkSupport> {
        Some(SinkSupport::WITHOUT_FILES)
    }

    fn stream_sink(
        &self,
        cx: &StatementContext<'_>,
        request: SinkRequest,
        _: &str,
        _: &Timeline,
    ) -> Result<Box<dyn Sink>, Condition> {
        Ok(Box::new(stream_sink::KafkaSink(kafka_writer(cx, request.options.0, &request.schema)?)))
    }

    fn is_unreachable(&self, error: &Condition) -> bool {
        firesteel_kafka::is_retryable(error)
    }
}

/// The topics of one `load()`.
#[derive(Clone)]
pub struct Topics {
    pub options: Arc<KafkaReadOptions>,
    pub fields: Arc<SampledFields>,
}

impl Topics {
    /// `schema` has the types of the fields in the messages' JSON.
    pub fn new(
        cx: &StatementContext<'_>,
        schema: Option<&DataType>,
        mut options: Options,
        is_stream: bool,
    ) -> Result<Self, Condition> {
        check_kafka_options(cx, &options)?;
        let mut notices = Vec::new();
        let read = KafkaReadOptions::take(
            &mut options,
            is_stream,
            &|path| std::fs::read(cx.absolute(path)),
            &mut notices,
        )?;
        tell_ignored(cx, notices, &options);
        recording::check_not_recorded(&read)?;
        let options = Arc::new(read);
        Ok(Self { fields: Arc::new(SampledFields::new(Arc::clone(&options), schema)), options })
    }

    /// Without `ranges`, the offsets are looked up when a query runs.
    pub fn rows(
        &self,
        cx: &StatementContext<'_>,
        ranges: Option<Vec<OffsetRange>>,
    ) -> Result<Rows, Condition> {
        let engine = Arc::clone(&cx.engine);
        let split_count = ranges.as_ref().map(Vec::len);
        let table = KafkaTable {
            options: Arc::clone(&self.options),
            ranges,
            notify: Box::new(move |notice| engine.notify(notice)),
        };
        let table = SplitTable::new(Arc::new(table), split_count);
        let plan = LogicalPlanBuilder::scan(FORMAT, provider_as_source(Arc::new(table)), None)
            .and_then(LogicalPlanBuilder::build);
        let rows = Rows::of(
            plan.map_err(|error| of_engine(&error))?,
            &firesteel_kafka::columns(self.options.includes_headers).0,
        )?;
        Ok(rows.with_message_fields(Arc::clone(&self.fields) as _))
    }
}

pub fn no_path() -> Condition {
    Condition::unsupported("a path, a table, partitionBy or sortBy for Kafka")
        .instead("the options subscribe and topic, and a column partition")
}

/// Waits for a call of Kafka's client, unless the plan is cancelled.
pub fn ask_kafka<T: Send + 'static>(
    cx: &StatementContext<'_>,
    call: impl FnOnce() -> Result<T, Condition> + Send + 'static,
) -> Result<T, Condition> {
    cx.wait(async { tokio::task::spawn_blocking(call).await })?
        .map_err(|error| internal(error.to_string()))?
}

fn check_kafka_options(cx: &StatementContext<'_>, options: &Options) -> Result<(), Condition> {
    let key = "spark.sql.kafka.disallowedOptions";
    for name in cx.setting(key).unwrap_or_default().split(',').map(|name| name.trim().to_lowercase()) {
        if name.starts_with("kafka.") {
            let message = format!("{key} lists {name}; list each option without `kafka.`");
            return Err(Condition::new("INVALID_CONF_VALUE.REQUIREMENT", "22022", message).raised_as(ILLEGAL));
        }
        if options.contains_key(&format!("kafka.{name}")) {
            let message = format!("{key} does not allow the option kafka.{name}; leave the option out");
            let error = Condition::new("KAFKA_DISALLOWED_OPTION", "42616", message).raised_as(ILLEGAL);
            return Err(error.with("option", name).with("config", key));
        }
    }
    Ok(())
}

fn tell_ignored(cx: &StatementContext<'_>, notices: Vec<String>, unread: &Options) {
    let unread = unread.keys().map(|name| format!("kafka has no option {name} here, so it is ignored"));
    notices.into_iter().chain(unread).for_each(|notice| cx.engine.notify(notice));
}

/// Fails now if rows with these fields cannot be sent.
pub fn kafka_writer(
    cx: &StatementContext<'_>,
    mut options: Options,
    fields: &[Field],
) -> Result<KafkaWriter, Condition> {
    check_kafka_options(cx, &options)?;
    let mut notices = Vec::new();
    let writer = KafkaWriter::take(&mut options, &|path| std::fs::read(cx.absolute(path)), &mut notices)?;
    tell_ignored(cx, notices, &options);
    writer.plan(fields)?;
    ask_kafka(cx, move || writer.connect().map(|()| writer))
}

/// `fields` are those of `input`.
pub fn write_kafka(
    cx: &StatementContext<'_>,
    writer: &KafkaWriter,
    input: Relation,
    fields: &[Field],
) -> Result<(), Condition> {
    let mut write = writer.plan(fields)?;
    let columns = write
        .schema
        .fields()
        .iter()
        .map(|field| Expression::Column { parts: vec![field.name().clone()], plan_id: None });
    let input =
        cx.resolve(&Node::Project { input: Box::new(input), expressions: columns.collect() }.into())?;
    if let Some(shadow) = firesteel_shadow::Shadow::current() {
        return recording::record_messages(cx, shadow, writer, &input);
    }

    cx.report_at_end(&input.observed)?;
    let plan;
    (plan, write.arrangement) = input.arranged(&Names::of(cx), &cx.functions)?;
    let in_order = firesteel_spark_plans::is_small(&plan, &cx.functions.conf);
    cx.run(Query { plan: write.logical(plan), in_order })?.try_for_each(|batch| batch.map(drop))
}
