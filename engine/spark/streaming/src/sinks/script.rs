//! The sinks that end in the script's own process: `console` and `foreachBatch`.

use super::super::callbacks::Script;
use crate::batch::typed_rows;
use arrow::array::AsArray;
use firesteel_spark_plans::{Resolved, Rows, in_memory};
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::catalog::CachedRelation;
use firesteel_spark_session::connector::stream_options::StreamOptions;
use firesteel_spark_session::connector::{Sink, as_relation};
use firesteel_spark_session::errors::internal;
use firesteel_spark_tree::{Condition, Node};
use serde_json::json;
use std::io::Write;
use std::sync::Arc;

const RULE: &str = "-------------------------------------------";

pub struct ConsoleSink {
    rows: i32,
    truncates: bool,
    /// Without one, the driver prints.
    script: Option<Script>,
}

impl ConsoleSink {
    pub fn open(
        cx: &StatementContext<'_>,
        mut options: StreamOptions,
        script: Option<Script>,
    ) -> Result<Self, Condition> {
        let rows = options.number("numRows", 0)?.map_or(20, |rows| rows.try_into().unwrap_or(i32::MAX - 1));
        let truncates = options.flag("truncate", true)?;
        options.finish(cx, "console");
        Ok(Self { rows, truncates, script })
    }
}

impl Sink for ConsoleSink {
    fn description(&self) -> String {
        format!("ConsoleTable[numRows={}, truncate={}]", self.rows, self.truncates)
    }

    fn add_batch(
        &mut self,
        cx: &StatementContext<'_>,
        id: u64,
        rows: Rows,
    ) -> Result<Option<u64>, Condition> {
        let rows = Resolved::from(rows);
        let (schema, all) = typed_rows(cx, cx.query(rows.plan()?))?;
        // One more than is shown tells that there are more.
        let (mut first, mut count) = (Vec::new(), 0);
        for batch in all {
            let batch = batch?;
            let room = (self.rows as usize + 1).saturating_sub(count);
            count += batch.num_rows();
            first.extend((room > 0).then(|| batch.slice(0, room.min(batch.num_rows()))));
        }
        let first =
            arrow::compute::concat_batches(&schema, &first).map_err(|error| internal(error.to_string()))?;
        let drawn = as_relation(cx, in_memory(first, &rows.fields())?, |input| {
            let truncate = if self.truncates { 20 } else { 0 };
            let show =
                Node::ShowString { input: Box::new(input), rows: self.rows, truncate, vertical: false };
            cx.collect(&cx.resolve(&show.into())?)
        })?;
        let table = drawn
            .first()
            .and_then(|drawn| drawn.column(0).as_string_opt::<i32>())
            .map_or("", |text| text.value(0));
        let text = format!("{RULE}\nBatch: {id}\n{RULE}\n{table}");
        match &self.script {
            Some(script) => script.call(cx, json!({"text": text}))?,
            // A closed standard output is no reason for a query to fail.
            None => drop(writeln!(std::io::stdout(), "{text}")),
        }
        Ok(Some(count as u64))
    }
}

pub struct ForeachBatchSink(pub Script);

impl Sink for ForeachBatchSink {
    fn description(&self) -> String {
        "ForeachBatchSink".to_owned()
    }

    fn add_batch(
        &mut self,
        cx: &StatementContext<'_>,
        id: u64,
        rows: Rows,
    ) -> Result<Option<u64>, Condition> {
        // The script releases it when it drops the DataFrame.
        let relation_id = uuid::Uuid::new_v4().to_string();
        cx.session.keep(&relation_id, CachedRelation::Checkpoint(Arc::new(rows)));
        self.0.call(cx, json!({"batchId": id, "relationId": relation_id})).map(|()| None)
    }
}
