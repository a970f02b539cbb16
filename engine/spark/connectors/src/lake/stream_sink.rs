//! Delta, Iceberg and Paimon tables. The query's id and the batch are the id of the write, so a table takes each batch once.

use crate::DeltaConnector;
use firesteel_spark_lakes::delta::is_delta;
use firesteel_spark_lakes::lake::format_named;
use firesteel_spark_plans::Rows;
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::catalog::Table;
use firesteel_spark_session::connector::stream_options::StreamOptions;
use firesteel_spark_session::connector::{
    Connector, Sink, SinkRequest, SinkSupport, WriteMode, WriteRequest, as_relation,
};
use firesteel_spark_session::errors::invalid_stream;
use firesteel_spark_settings::Direction;
use firesteel_spark_tree::{Condition, Options};
use firesteel_state::OutputMode;

enum Target {
    Delta(String),
    Table(Vec<String>),
}

impl Target {
    fn of(table: &Table, name: &[String]) -> Self {
        match table.files() {
            Some(files) if is_delta(&files.format) => Self::Delta(files.location.clone()),
            _ => Self::Table(name.to_vec()),
        }
    }
}

pub struct LakeSink {
    target: Target,
    format: String,
    mode: WriteMode,
    partition_by: Vec<String>,
    options: Options,
}

impl LakeSink {
    pub const SUPPORT: SinkSupport =
        SinkSupport { output_modes: &[OutputMode::Append, OutputMode::Complete], writes_files: true };

    /// For a lake table that exists.
    pub fn appending(cx: &StatementContext<'_>, name: &[String], query_id: &str) -> Result<Self, Condition> {
        let table = cx.table(name)?;
        let format = table.files().map(|files| files.format.clone()).unwrap_or_default();
        let options = Options::from([("txnappid".to_owned(), query_id.to_owned())]);
        Ok(Self {
            target: Target::of(&table, name),
            format,
            mode: WriteMode::Append,
            partition_by: Vec::new(),
            options,
        })
    }

    pub fn open(cx: &StatementContext<'_>, request: SinkRequest, query_id: &str) -> Result<Self, Condition> {
        let own = ["txnAppId", "txnVersion", "replaceWhere", "partitionOverwriteMode"];
        if let Some(name) = own.iter().find(|name| request.options.0.contains_key(&name.to_lowercase())) {
            return Err(invalid_stream(
                "INVALID_OPTIONS",
                format!("a streaming sink takes no option {name}; df.write in foreachBatch does"),
            ));
        }
        cx.check_files(Direction::Write, Some(&request.format), &request.options.0)?;
        let path = request.path.as_deref();
        let target = match (&request.table, format_named(&request.format)) {
            (Some(name), _) => Target::of(&*request.open_table(cx, name, path, Options::new())?, name),
            (None, Some(format)) => {
                let name = crate::lake::named_by_path(format, path.unwrap_or_default())?;
                request.open_table(cx, &name, None, Options::new())?;
                Target::Table(name)
            }
            (None, None) => Target::Delta(cx.absolute(path.unwrap_or_default())),
        };
        let SinkRequest { format, partition_by, options: StreamOptions(mut options), mode, .. } = request;
        options.insert("txnappid".to_owned(), query_id.to_owned());

        let mode = if mode == OutputMode::Complete { WriteMode::Overwrite } else { WriteMode::Append };
        Ok(Self { target, format, mode, partition_by, options })
    }
}

impl Sink for LakeSink {
    fn description(&self) -> String {
        match &self.target {
            Target::Delta(path) => format!("DeltaSink[{path}]"),
            Target::Table(name) => name.join("."),
        }
    }

    fn add_batch(
        &mut self,
        cx: &StatementContext<'_>,
        id: u64,
        rows: Rows,
    ) -> Result<Option<u64>, Condition> {
        let mut options = self.options.clone();
        options.insert("txnversion".to_owned(), id.to_string());
        let written = as_relation(cx, rows, |input| {
            let request = WriteRequest::saved(input, self.mode.clone(), self.partition_by.clone(), options);
            match &self.target {
                Target::Delta(path) => DeltaConnector.save(cx, &self.format, Some(path), request),
                Target::Table(name) => cx.open_named(name)?.write(cx, request),
            }
        });
        written.map(|()| None)
    }
}
