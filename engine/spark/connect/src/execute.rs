//! `ExecutePlan`: the schema, batches, metrics, the end; in this order.

use crate::client_session::ClientSession;
use crate::convert::{self, Plan, Reader};
use crate::observed::report_accumulators;
use crate::operation::Answering;
use crate::protocol::command::CommandType;
use crate::protocol::execute_plan_response::{ArrowBatch, Metrics, ResponseType};
use crate::protocol::{self as wire, ExecutePlanResponse};
use crate::{commands, stream_commands};
use arrow::array::RecordBatch;
use firesteel_spark_plans::{Finish, Resolved};
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::batches::Encoder;
use firesteel_spark_tree::{Condition, Field, Node, Relation};

/// Well below the 128 MiB that a client takes in one message.
const CHUNK_BYTES: usize = 32 << 20;

/// How a client takes rows.
#[derive(Clone, Copy)]
struct Delivery {
    bytes_max: Option<u64>,
    /// Whether it puts a batch together from several messages.
    takes_chunks: bool,
}

pub fn execute(
    cx: &mut StatementContext<'_>,
    session: &ClientSession,
    plan: Option<wire::Plan>,
    answers: &Answering<'_>,
    takes_chunks: bool,
) -> Result<(), Condition> {
    // An iterator holds one batch at a time. A plain client does not say whether it is one.
    let is_collected = !(cx.label.is_empty() || cx.label.contains("toLocalIterator"));
    let delivery = Delivery { bytes_max: cx.engine.result_max().filter(|_| is_collected), takes_chunks };
    let mut reader = Reader::new(cx.session);
    let plan = reader.plan(plan)?;
    if cx.label.is_empty() {
        // A plain client says only where it has made its expressions.
        let site = reader.call_site.take().and_then(|site| Some(format!(" at {}", site.lines().next()?)));
        cx.label = format!("{}{}", action(&plan), site.unwrap_or_default());
    }
    let outcome = match plan {
        Plan::Rows(relation) => cx.resolve(&relation).and_then(|query| rows(cx, &query, answers, delivery)),
        Plan::Command(command) if stream_commands::is_command(&command) => {
            stream_commands::execute(cx, session, reader, *command, answers)
        }
        Plan::Command(command) => commands::execute(cx, reader, *command, answers),
        Plan::Change(statement) => cx.execute(*statement).and_then(|output| {
            let mut sender = Sender::begin(cx, &output.schema, answers, delivery)?;
            output.batches.iter().try_for_each(|batch| sender.send(batch))?;
            sender.end()
        }),
    };
    let outcome = outcome.and_then(|()| cx.send_observed_metrics());

    // The tasks that have succeeded count, even if their query has not.
    outcome.and(report_accumulators(cx, answers))
}

fn action(plan: &Plan) -> &'static str {
    match plan {
        Plan::Rows(Relation { node: Node::ShowString { .. } | Node::HtmlString { .. }, .. }) => "show",
        Plan::Rows(_) => "collect",
        Plan::Change(_) => "write",
        Plan::Command(command) => match **command {
            CommandType::SqlCommand(_) => "sql",
            CommandType::CheckpointCommand(_) => "checkpoint",
            CommandType::MlCommand(_) => "pyspark.ml",
            _ => "write",
        },
    }
}

/// For a client that holds one batch at a time.
pub fn stream_rows(
    cx: &StatementContext<'_>,
    query: &Resolved,
    answers: &Answering<'_>,
) -> Result<(), Condition> {
    rows(cx, query, answers, Delivery { bytes_max: None, takes_chunks: false })
}

fn rows(
    cx: &StatementContext<'_>,
    query: &Resolved,
    answers: &Answering<'_>,
    delivery: Delivery,
) -> Result<(), Condition> {
    let mut sender = Sender::begin(cx, &query.fields(), answers, delivery)?;
    match &query.finish {
        Finish::Stream => cx.run(cx.query(query.plan()?))?.try_for_each(|batch| sender.send(&batch?))?,
        _ => cx.collect(query)?.iter().try_for_each(|batch| sender.send(batch))?,
    }
    cx.report_at_end(&query.observed)?;
    sender.end()
}

/// Rows on their way to a client.
struct Sender<'a> {
    answers: &'a Answering<'a>,
    encoder: Encoder,
    rows: i64,
    bytes: u64,
    delivery: Delivery,
    is_begun: bool,
}

impl<'a> Sender<'a> {
    fn begin(
        cx: &StatementContext<'_>,
        schema: &[Field],
        answers: &'a Answering<'a>,
        delivery: Delivery,
    ) -> Result<Self, Condition> {
        let schema_answer = ExecutePlanResponse {
            schema: Some(convert::schema_to_wire(schema)),
            ..ExecutePlanResponse::default()
        };
        answers.send(schema_answer)?;
        Ok(Self {
            answers,
            encoder: Encoder::new(schema, &cx.functions.time_zone),
            rows: 0,
            bytes: 0,
            delivery,
            is_begun: false,
        })
    }

    fn send(&mut self, batch: &RecordBatch) -> Result<(), Condition> {
        match batch.num_rows() {
            0 => Ok(()),
            _ => self.answer(self.encoder.encode(batch)?),
        }
    }

    fn answer(&mut self, parts: Vec<(usize, Vec<u8>)>) -> Result<(), Condition> {
        for (rows, data) in parts {
            self.bytes += data.len() as u64;
            if let Some(most) = self.delivery.bytes_max.filter(|most| self.bytes > *most) {
                let message = format!(
                    "the result has more than the {} MiB of spark.driver.maxResultSize; write it to files, read it with toLocalIterator(), or raise that",
                    most >> 20
                );
                return Err(Condition::new("RESULT_TOO_LARGE", "54000", message)
                    .raised_as("org.apache.spark.SparkException"));
            }
            let rows = i64::try_from(rows).unwrap_or(i64::MAX);
            let data = prost::bytes::Bytes::from(data);
            let chunks: Vec<_> =
                data.chunks(if self.delivery.takes_chunks { CHUNK_BYTES } else { usize::MAX }).collect();
            let count = i64::try_from(chunks.len()).ok().filter(|count| *count > 1);
            for (index, chunk) in (0..).zip(chunks) {
                self.answers.send(ResponseType::ArrowBatch(ArrowBatch {
                    row_count: rows,
                    data: data.slice_ref(chunk),
                    start_offset: Some(self.rows),
                    chunk_index: count.map(|_| index),
                    num_chunks_in_batch: count,
                }))?;
            }
            self.rows += rows;
            self.is_begun = true;
        }
        Ok(())
    }

    /// At least one batch is sent, also without rows: clients want a table.
    fn end(mut self) -> Result<(), Condition> {
        if !self.is_begun {
            self.answer(self.encoder.empty()?)?;
        }
        let metrics =
            ExecutePlanResponse { metrics: Some(Metrics::default()), ..ExecutePlanResponse::default() };
        self.answers.send(metrics)
    }
}
