//! A batch that runs again is sent again, as in Spark.

use super::write_kafka;
use firesteel_kafka::KafkaWriter;
use firesteel_spark_plans::Rows;
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::connector::{Sink, as_relation};
use firesteel_spark_tree::Condition;

pub struct KafkaSink(pub KafkaWriter);

impl Sink for KafkaSink {
    fn description(&self) -> String {
        "KafkaSink".to_owned()
    }

    fn add_batch(&mut self, cx: &StatementContext<'_>, _: u64, rows: Rows) -> Result<Option<u64>, Condition> {
        let fields = rows.fields();
        as_relation(cx, rows, |input| write_kafka(cx, &self.0, input, &fields)).map(|()| None)
    }
}
