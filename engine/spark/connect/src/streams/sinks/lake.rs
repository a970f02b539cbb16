//! Delta, Iceberg and Paimon tables. The query's id and the batch are the id of the write, so a table takes each batch once.

use super::super::invalid;
use super::{Sink, SinkRequest, as_relation};
use crate::catalog::Table;
use crate::context::StatementContext;
use firesteel_spark_files::lake::format_named;
use firesteel_spark_plans::Rows;
use firesteel_spark_settings::Direction;
use firesteel_spark_tree::{Condition, Options, SaveMode, Write, WriteTarget};
use firesteel_state::OutputMode;

enum Target {
    Delta(String),
    Table(Vec<String>),
}

impl Target {
    fn of(table: &Table, name: &[String]) -> Self {
        table.delta_location().map_or_else(|| Self::Table(name.to_vec()), |path| Self::Delta(path.to_owned()))
    }
}

pub struct LakeSink {
    target: Target,
    format: String,
    mode: SaveMode,
    partition_by: Vec<String>,
    options: Options,
}

impl LakeSink {
    /// For a lake table that exists.
    pub fn appending(cx: &StatementContext<'_>, name: &[String], query_id: &str) -> Result<Self, Condition> {
        let table = cx.table(name)?;
        let format = table.files().map(|files| files.format.clone()).unwrap_or_default();
        let options = Options::from([("txnappid".to_owned(), query_id.to_owned())]);
        Ok(Self {
            target: Target::of(&table, name),
            format,
            mode: SaveMode::Append,
            partition_by: Vec::new(),
            options,
        })
    }

    pub fn open(cx: &StatementContext<'_>, request: SinkRequest, query_id: &str) -> Result<Self, Condition> {
        let own = ["txnAppId", "txnVersion", "replaceWhere", "partitionOverwriteMode"];
        if let Some(name) = own.iter().find(|name| request.options.0.contains_key(&name.to_lowercase())) {
            return Err(invalid(
                "INVALID_OPTIONS",
                format!("a streaming sink takes no option {name}; df.write in foreachBatch does"),
            ));
        }
        cx.check_files(Direction::Write, Some(&request.format), &request.options.0)?;
        let path = request.path.as_deref();
        let target = match (&request.table, format_named(&request.format)) {
            (Some(name), _) => Target::of(&*request.table(cx, name, path)?, name),
            (None, Some(format)) => {
                let name = crate::lake::named_by_path(format, path.unwrap_or_default())?;
                request.table(cx, &name, None)?;
                Target::Table(name)
            }
            (None, None) => Target::Delta(cx.absolute(path.unwrap_or_default())),
        };
        let SinkRequest { format, partition_by, options: super::StreamOptions(mut options), mode, .. } =
            request;
        options.insert("txnappid".to_owned(), query_id.to_owned());
        if mode == OutputMode::Complete {
            options.insert("partitionoverwritemode".to_owned(), "static".to_owned());
        }
        let mode = if mode == OutputMode::Complete { SaveMode::Overwrite } else { SaveMode::Append };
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
            let (format, partition_by) = (Some(self.format.clone()), self.partition_by.clone());
            let write = Write {
                input,
                target: WriteTarget::None,
                format,
                mode: self.mode,
                partition_by,
                sort_by: Vec::new(),
                options,
            };
            match &self.target {
                Target::Delta(path) => cx.save(Write { target: WriteTarget::Path(path.clone()), ..write }),
                Target::Table(name) => cx.append_by_name(write, &*cx.table(name)?, name.clone()),
            }
        });
        written.map(|()| None)
    }
}
