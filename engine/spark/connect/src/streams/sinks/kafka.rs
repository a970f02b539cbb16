//! A batch that runs again is sent again, as in Spark.

use super::{Sink, as_relation};
use crate::context::StatementContext;
use firesteel_kafka::KafkaWriter;
use firesteel_spark_plans::Rows;
use firesteel_spark_tree::Condition;

pub struct KafkaSink(pub KafkaWriter);

impl Sink for KafkaSink {
    fn description(&self) -> String {
        "KafkaSink".to_owned()
    }

    fn add_batch(&mut self, cx: &StatementContext<'_>, _: u64, rows: Rows) -> Result<Option<u64>, Condition> {
        let fields = rows.fields();
        as_relation(cx, rows, |input| cx.write_kafka(&self.0, input, &fields)).map(|()| None)
    }
}
