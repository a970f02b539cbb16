//! Delta, Iceberg and Paimon tables. The query's id and the batch are the id of the write, so a table takes each batch once.

use firesteel_sources::authorization::Privilege;
use firesteel_spark_plans::Rows;
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::connector::stream_options::StreamOptions;
use firesteel_spark_session::connector::{
    Connector, Sink, SinkRequest, SinkSupport, WriteMode, WriteRequest, as_relation,
};
use firesteel_spark_session::errors::invalid_stream;
use firesteel_spark_settings::Direction;
use firesteel_spark_tree::{Condition, Options};
use firesteel_state::OutputMode;

pub enum SinkTarget {
    /// The first batch creates the table, if there is none.
    Directory {
        connector: &'static dyn Connector,
        path: String,
        description: String,
    },
    Table(Vec<String>),
}

pub struct LakeSink {
    target: SinkTarget,
    mode: WriteMode,
    partition_by: Vec<String>,
    options: Options,
}

impl LakeSink {
    pub const SUPPORT: SinkSupport =
        SinkSupport { output_modes: &[OutputMode::Append, OutputMode::Complete], writes_files: true };

    /// For a lake table that exists.
    pub fn appending(cx: &StatementContext<'_>, name: &[String], query_id: &str) -> Result<Self, Condition> {
        cx.table(name)?;
        let options = Options::from([("txnappid".to_owned(), query_id.to_owned())]);
        Ok(Self {
            target: SinkTarget::Table(name.to_vec()),
            mode: WriteMode::Append,
            partition_by: Vec::new(),
            options,
        })
    }

    /// `target` is called once the options are checked, and may create the table.
    pub(crate) fn open(
        cx: &StatementContext<'_>,
        request: SinkRequest,
        query_id: &str,
        target: impl FnOnce(&SinkRequest) -> Result<SinkTarget, Condition>,
    ) -> Result<Box<dyn Sink>, Condition> {
        let own = ["txnAppId", "txnVersion", "replaceWhere", "partitionOverwriteMode"];
        if let Some(name) = own.iter().find(|name| request.options.0.contains_key(&name.to_lowercase())) {
            return Err(invalid_stream(
                "INVALID_OPTIONS",
                format!("a streaming sink takes no option {name}; df.write in foreachBatch does"),
            ));
        }
        cx.check_files(Direction::Write, Some(&request.format), &request.options.0)?;

        let target = target(&request)?;
        let SinkRequest { partition_by, options: StreamOptions(mut options), mode, .. } = request;
        options.insert("txnappid".to_owned(), query_id.to_owned());

        let mode = if mode == OutputMode::Complete { WriteMode::Overwrite } else { WriteMode::Append };
        Ok(Box::new(Self { target, mode, partition_by, options }))
    }
}

impl Sink for LakeSink {
    fn description(&self) -> String {
        match &self.target {
            SinkTarget::Directory { description, .. } => description.clone(),
            SinkTarget::Table(name) => name.join("."),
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
                SinkTarget::Directory { connector, path, .. } => {
                    connector.save(cx, connector.name(), Some(path), request)
                }
                SinkTarget::Table(name) => cx.open_named(name, Privilege::Modify)?.write(cx, request),
            }
        });
        written.map(|()| None)
    }
}
