//! `rate` and `rate-micro-batch`: numbered rows, which are a function of the offsets.

use firesteel_spark_plans::Rows;
use firesteel_spark_session::connector::stream_options::StreamOptions;
use firesteel_spark_session::connector::{
    Connector, Source, SourceDefinition, SourceFormat, SourceRequest, part_of,
};
use firesteel_spark_session::directory::Directory;
use firesteel_spark_session::errors::invalid_stream;
use firesteel_spark_session::{StatementContext, now_ms};
use firesteel_spark_tree::{Condition, DataType, Field, Node};
use firesteel_stream::Offset;
use serde_json::{Value, json};
use std::ops::Range;

#[derive(Clone, Copy)]
enum Pace {
    /// An offset is a number of seconds since the query's first start.
    PerSecond { rows: i64 },
    /// An offset is the next value and the next timestamp.
    PerBatch { rows: i64, start_ms: i64, advance_ms: i64 },
}

#[derive(Clone, Copy)]
struct Rate {
    pace: Pace,
    partitions: Option<u32>,
}

pub struct RateConnector;

impl Connector for RateConnector {
    fn name(&self) -> &'static str {
        "rate"
    }

    fn has_name(&self, format: &str) -> bool {
        ["rate", "rate-micro-batch"].iter().any(|name| name.eq_ignore_ascii_case(format))
    }

    fn stream_source(
        &self,
        cx: &StatementContext<'_>,
        request: SourceRequest<'_>,
    ) -> Result<SourceDefinition, Condition> {
        request.check_no_schema()?;
        request.check_no_path()?;
        define(cx, &request.format, request.options)
    }
}

fn define(
    cx: &StatementContext<'_>,
    format: &str,
    mut options: StreamOptions,
) -> Result<SourceDefinition, Condition> {
    let pace = match format {
        "rate" if options.milliseconds("rampUpTime")?.is_some_and(|ms| ms > 0) => {
            return Err(Condition::unsupported("rampUpTime").instead("a constant rowsPerSecond"));
        }
        "rate" => Pace::PerSecond { rows: options.number("rowsPerSecond", 1)?.unwrap_or(1) },
        _ => Pace::PerBatch {
            rows: options.number("rowsPerBatch", 1)?.ok_or_else(|| {
                invalid_stream("INVALID_OPTIONS", "rate-micro-batch needs the option rowsPerBatch")
            })?,
            start_ms: options.number("startTimestamp", 0)?.unwrap_or(0),
            advance_ms: options.number("advanceMillisPerBatch", 0)?.unwrap_or(1000),
        },
    };
    let rate = Rate {
        pace,
        partitions: options.number("numPartitions", 1)?.map(|count| count.try_into().unwrap_or(u32::MAX)),
    };
    options.finish(cx, format);
    SourceDefinition::like_rows(rate.rows(cx, 0..0, "0")?, rate)
}

impl Rate {
    /// `milliseconds` is the timestamp, in SQL over `id`.
    fn rows(
        &self,
        cx: &StatementContext<'_>,
        values: Range<i64>,
        milliseconds: &str,
    ) -> Result<Rows, Condition> {
        let range =
            Node::Range { start: values.start, end: values.end, step: 1, partitions: self.partitions };
        let columns = [format!("timestamp_millis({milliseconds})"), "id".to_owned()];
        let expressions = columns.iter().map(|sql| cx.parse_sql(sql)).collect::<Result<_, _>>()?;
        let rows = cx.resolve(&Node::Project { input: Box::new(range.into()), expressions }.into())?;
        Rows::of(
            rows.plan()?,
            &[Field::new("timestamp", DataType::Timestamp, true), Field::new("value", DataType::Long, true)],
        )
    }
}

impl SourceFormat for Rate {
    fn name(&self) -> String {
        match self.pace {
            Pace::PerSecond { rows } => format!("RateStreamV2[rowsPerSecond={rows}]"),
            Pace::PerBatch { rows, .. } => format!("RatePerMicroBatchStream[rowsPerBatch={rows}]"),
        }
    }

    fn open(&self, _: &StatementContext<'_>, directory: Directory) -> Result<Box<dyn Source>, Condition> {
        let text = directory.pinned("0", || Ok(format!("v1\n{}", now_ms())))?;
        let created_ms = text.lines().nth(1).and_then(|line| line.trim().parse().ok());
        let created_ms = created_ms.ok_or_else(|| directory.unusable("it is not of a rate source"))?;
        Ok(Box::new(RateSource { rate: *self, created_ms, pinned_ms: None, has_planned: false }))
    }
}

struct RateSource {
    rate: Rate,
    created_ms: i64,
    pinned_ms: Option<i64>,
    has_planned: bool,
}

fn value_and_time(offset: &Offset) -> Result<Option<(i64, i64)>, Condition> {
    part_of(offset, |offset| offset["offset"].as_i64().zip(offset["timestamp"].as_i64()))
}

impl Source for RateSource {
    fn pin(&mut self, _: &StatementContext<'_>) -> Result<(), Condition> {
        self.pinned_ms = Some(now_ms());
        Ok(())
    }

    fn next_offset(
        &mut self,
        _: &StatementContext<'_>,
        start: &Offset,
        _: bool,
    ) -> Result<Offset, Condition> {
        let has_planned = std::mem::replace(&mut self.has_planned, true);
        Ok(match self.rate.pace {
            Pace::PerSecond { .. } => {
                let seconds = self.pinned_ms.unwrap_or_else(now_ms).saturating_sub(self.created_ms) / 1000;
                // A clock may be set back.
                Some(seconds.max(part_of(start, Value::as_i64)?.unwrap_or(0)).into())
            }
            Pace::PerBatch { .. } if has_planned && self.pinned_ms.is_some() => None,
            Pace::PerBatch { rows, start_ms, advance_ms } => {
                let (value, time_ms) = value_and_time(start)?.unwrap_or((0, start_ms));
                Some(
                    json!({"offset": value.saturating_add(rows), "timestamp": time_ms.saturating_add(advance_ms)}),
                )
            }
        })
    }

    fn read(
        &mut self,
        cx: &StatementContext<'_>,
        start: &Offset,
        end: &Offset,
    ) -> Result<(Rows, Option<u64>), Condition> {
        let (values, milliseconds) = match self.rate.pace {
            Pace::PerSecond { rows } => {
                let value = |offset| {
                    Ok::<_, Condition>(part_of(offset, Value::as_i64)?.unwrap_or(0).saturating_mul(rows))
                };
                (
                    value(start)?..value(end)?,
                    format!("{}L + CAST(round(id * 1000D / {rows}L) AS BIGINT)", self.created_ms),
                )
            }
            Pace::PerBatch { start_ms, .. } => {
                let (first, time_ms) = value_and_time(start)?.unwrap_or((0, start_ms));
                (first..value_and_time(end)?.map_or(first, |(value, _)| value), format!("{time_ms}L"))
            }
        };
        let count = values.end.saturating_sub(values.start).try_into().unwrap_or(0);
        Ok((self.rate.rows(cx, values, &milliseconds)?, Some(count)))
    }
}
