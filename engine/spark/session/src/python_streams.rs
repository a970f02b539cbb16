//! Streaming sources in Python. Their methods run as those of [`crate::python_sources`] do, and the driver keeps the pickled reader
//! between the calls (`firesteel/worker/stream_sources.py`).

use crate::connector::{Source, SourceDefinition, SourceFormat};
use crate::context::StatementContext;
use crate::directory::Directory;
use crate::errors::internal;
use crate::python_sources::{once, read_partitions, with_paths};
use firesteel_spark_plans::Rows;
use firesteel_spark_tree::{Condition, DataType, Node, Options, PythonFunction};
use firesteel_stream::Offset;
use serde_json::{Value, json};
use std::sync::Arc;

/// The file that says where batch 0 begins.
const ORIGIN: &str = "origin";

#[derive(Clone)]
struct PythonStream {
    source: Arc<PythonFunction>,
    schema: DataType,
    /// What a reader is made of.
    notes: Value,
}

pub(crate) fn define(
    cx: &StatementContext<'_>,
    source: Arc<PythonFunction>,
    schema: Option<&DataType>,
    options: &Options,
    paths: &[String],
) -> Result<SourceDefinition, Condition> {
    let (schema, notes) = cx.schema_of_python_source(&source, schema, &with_paths(options, paths))?;
    let no_rows = cx.resolve(&Node::Local { data: None, schema: Some(schema.clone()) }.into())?.rows;
    SourceDefinition::like_rows(no_rows, PythonStream { source, schema, notes })
}

impl SourceFormat for PythonStream {
    fn name(&self) -> String {
        format!("PythonMicroBatchStream[{}]", self.source.name)
    }

    fn open(&self, cx: &StatementContext<'_>, directory: Directory) -> Result<Box<dyn Source>, Condition> {
        let mut open = OpenStream { stream: self.clone(), origin: Value::Null, end: None };
        let origin =
            directory.pinned(ORIGIN, || Ok(open.call(cx, "initialOffset", &None, &None)?.to_string()))?;
        open.origin = serde_json::from_str(&origin).map_err(|error| directory.unusable(error))?;
        Ok(Box::new(open))
    }
}

struct OpenStream {
    /// Its notes have the reader, too.
    stream: PythonStream,
    origin: Value,
    /// For `availableNow` of a reader that does not stop by itself.
    end: Option<End>,
}

enum End {
    AtNextOffset,
    Reached,
}

impl OpenStream {
    fn call(
        &mut self,
        cx: &StatementContext<'_>,
        method: &str,
        start: &Offset,
        end: &Offset,
    ) -> Result<Value, Condition> {
        let mut notes = self.stream.notes.clone();
        notes["call"] = json!([method, start.as_ref().unwrap_or(&self.origin), end]);

        let answer = cx.ask(&self.stream.source, PythonFunction::STREAM_CALL, &notes, once())?.concat();
        let (reader, answer): (String, Value) =
            serde_json::from_str(&answer).map_err(|error| internal(error.to_string()))?;
        self.stream.notes["state"] = reader.into();
        Ok(answer)
    }
}

impl Source for OpenStream {
    fn pin(&mut self, cx: &StatementContext<'_>) -> Result<(), Condition> {
        let stops = self.call(cx, "prepareForTriggerAvailableNow", &None, &None)? == true;
        self.end = (!stops).then_some(End::AtNextOffset);
        Ok(())
    }

    fn next_offset(
        &mut self,
        cx: &StatementContext<'_>,
        start: &Offset,
        is_capped: bool,
    ) -> Result<Offset, Condition> {
        match self.end {
            Some(End::Reached) => return Ok(start.clone()),
            Some(End::AtNextOffset) => self.end = Some(End::Reached),
            None => {}
        }

        // The only batch of a run has to take all that there is.
        let method = if is_capped && self.end.is_none() { "latestOffset" } else { "latestOffsetOfAll" };
        let latest = self.call(cx, method, start, &None)?;
        let is_new = !latest.is_null() && latest != *start.as_ref().unwrap_or(&self.origin);
        Ok(if is_new { Some(latest) } else { start.clone() })
    }

    fn read(
        &mut self,
        cx: &StatementContext<'_>,
        start: &Offset,
        end: &Offset,
    ) -> Result<(Rows, Option<u64>), Condition> {
        let schema = self.stream.schema.clone();
        if start == end {
            return Ok((cx.resolve(&Node::Local { data: None, schema: Some(schema) }.into())?.rows, Some(0)));
        }

        self.call(cx, "partitions", start, end)?;
        let PythonStream { source, notes, .. } = &self.stream;
        let rows = cx.resolve(&read_partitions(source, PythonFunction::STREAM_PARTITIONS, notes, schema))?;
        Ok((Rows::of(rows.plan()?, &rows.fields())?, None))
    }

    fn is_counted_while_read(&self) -> bool {
        true
    }

    fn commit(&mut self, cx: &StatementContext<'_>, end: &Offset) {
        if end.is_some()
            && let Err(error) = self.call(cx, "commit", &None, end)
        {
            cx.engine.notify(format!(
                "commit() of the source {} has failed: {}",
                self.stream.source.name, error.message
            ));
        }
    }
}
