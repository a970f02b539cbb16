//! `format("kafka")` for `spark.read` and `df.write`. Streams have the same reads and writes for their batches.

mod message_fields;

pub use message_fields::SampledFields;

use crate::catalog::Names;
use crate::context::StatementContext;
use crate::engine::Query;
use crate::faults::{internal, of_engine};
use datafusion::datasource::provider_as_source;
use datafusion::logical_expr::LogicalPlanBuilder;
use firesteel_kafka::offsets::OffsetRange;
use firesteel_kafka::{FORMAT, KafkaReadOptions, KafkaTable, KafkaWriter};
use firesteel_spark_plans::Rows;
use firesteel_spark_tree::{
    Condition, DataType, Expression, Field, Node, Options, Relation, SaveMode, Write, WriteTarget,
};
use std::sync::Arc;

const ILLEGAL: &str = "java.lang.IllegalArgumentException";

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
        cx.check_kafka_options(&options)?;
        let mut notices = Vec::new();
        let read = KafkaReadOptions::take(
            &mut options,
            is_stream,
            &|path| std::fs::read(cx.absolute(path)),
            &mut notices,
        )?;
        cx.tell_ignored(notices, &options);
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
        let table = KafkaTable {
            options: Arc::clone(&self.options),
            ranges,
            notify: Box::new(move |notice| engine.notify(notice)),
        };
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

impl StatementContext<'_> {
    /// Waits for a call of Kafka's client, unless the plan is cancelled.
    pub fn ask_kafka<T: Send + 'static>(
        &self,
        call: impl FnOnce() -> Result<T, Condition> + Send + 'static,
    ) -> Result<T, Condition> {
        self.wait(async { tokio::task::spawn_blocking(call).await })?
            .map_err(|error| internal(error.to_string()))?
    }

    fn check_kafka_options(&self, options: &Options) -> Result<(), Condition> {
        let key = "spark.sql.kafka.disallowedOptions";
        for name in self.setting(key).unwrap_or_default().split(',').map(|name| name.trim().to_lowercase()) {
            if name.starts_with("kafka.") {
                let message = format!("{key} lists {name}; list each option without `kafka.`");
                return Err(
                    Condition::new("INVALID_CONF_VALUE.REQUIREMENT", "22022", message).raised_as(ILLEGAL)
                );
            }
            if options.contains_key(&format!("kafka.{name}")) {
                let message = format!("{key} does not allow the option kafka.{name}; leave the option out");
                let error = Condition::new("KAFKA_DISALLOWED_OPTION", "42616", message).raised_as(ILLEGAL);
                return Err(error.with("option", name).with("config", key));
            }
        }
        Ok(())
    }

    fn tell_ignored(&self, notices: Vec<String>, unread: &Options) {
        let unread = unread.keys().map(|name| format!("kafka has no option {name} here, so it is ignored"));
        notices.into_iter().chain(unread).for_each(|notice| self.engine.notify(notice));
    }

    pub fn open_kafka(
        &self,
        schema: Option<&DataType>,
        options: &Options,
        paths: &[String],
    ) -> Result<Topics, Condition> {
        if paths.is_empty() { Topics::new(self, schema, options.clone(), false) } else { Err(no_path()) }
    }

    /// Fails now if rows with these fields cannot be sent.
    pub fn kafka_writer(&self, mut options: Options, fields: &[Field]) -> Result<KafkaWriter, Condition> {
        self.check_kafka_options(&options)?;
        let mut notices = Vec::new();
        let writer =
            KafkaWriter::take(&mut options, &|path| std::fs::read(self.absolute(path)), &mut notices)?;
        self.tell_ignored(notices, &options);
        writer.plan(fields)?;
        self.ask_kafka(move || writer.connect().map(|()| writer))
    }

    /// `df.write.format("kafka").save()`
    pub fn save_kafka(&self, write: &Write) -> Result<(), Condition> {
        self.check_no_transaction("a write to Kafka")?;
        if !matches!(write.target, WriteTarget::None)
            || !write.partition_by.is_empty()
            || !write.sort_by.is_empty()
        {
            return Err(no_path());
        }
        if matches!(write.mode, SaveMode::Overwrite | SaveMode::Ignore) {
            return Err(Condition::new(
                "UNSUPPORTED_SAVE_MODE",
                "0A000",
                "Kafka only appends; leave the mode out, or use append",
            ));
        }
        let fields = self.resolve(&write.input)?.fields();
        self.write_kafka(&self.kafka_writer(write.options.clone(), &fields)?, write.input.clone(), &fields)
    }

    /// `fields` are those of `input`.
    pub fn write_kafka(
        &self,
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
            self.resolve(&Node::Project { input: Box::new(input), expressions: columns.collect() }.into())?;
        self.report(&input.observed)?;
        let plan;
        (plan, write.arrangement) = input.arranged(&Names::of(self), &self.functions)?;
        let in_order = firesteel_spark_plans::is_small(&plan, &self.functions.conf);
        self.run(Query { plan: write.logical(plan), in_order })?.try_for_each(|batch| batch.map(drop))
    }
}
