//! New rows for an Iceberg or Paimon table, and its transaction as the target of row-level statements.

use super::without_delta;
use crate::catalog::{Names, Table, exists};
use crate::context::StatementContext;
use crate::engine::Query;
use crate::row_level::{FileFacts, Rewrite, RowLevelWrite, TargetFiles, delete_rows};
use crate::statements::Output;
use crate::write_options::{flag, write_id};
use datafusion::common::ScalarValue;
use datafusion::logical_expr::LogicalPlan;
use firesteel_lake::definition::without_ids;
use firesteel_lake::{Definition, FileScanTask, LakeFormat, Overwrite, Transaction};
use firesteel_operators::Arrangement;
use firesteel_spark_files::Scan;
use firesteel_spark_files::delta::FileKind;
use firesteel_spark_files::delta::schema::{OtherTypes, merged};
use firesteel_spark_files::lake::{LakeScanner, OpenTable, format_named};
use firesteel_spark_plans::Resolved;
use firesteel_spark_settings::Direction;
use firesteel_spark_tree::{
    Condition, Expression, Field, InsertTarget, Node, Options, SaveMode, TableDefinition, Write,
};
use std::sync::Arc;

pub struct LakeWrite {
    pub transaction: Transaction,
    open: OpenTable,
    /// Of the version that was read, once a statement has asked for them.
    files: Arc<[FileScanTask]>,
}

struct LakeFiles {
    open: OpenTable,
    scanner: LakeScanner,
    files: Arc<[FileScanTask]>,
}

impl TargetFiles for LakeFiles {
    fn columns(&self) -> Vec<Field> {
        self.scanner.columns()
    }

    fn facts(&self) -> Vec<FileFacts> {
        self.files
            .iter()
            .map(|task| FileFacts {
                rows: task.rows(),
                size: task.file.size,
                has_deletes: !task.deletes.is_empty(),
            })
            .collect()
    }

    fn partition(&self, file: usize) -> Result<Vec<ScalarValue>, Condition> {
        let file = &self.files[file].file;
        // Files of an earlier partitioning are compacted together, and so get the present one.
        let is_current = *file.partitioning == *self.open.table.definition().partitioning;
        Ok(Vec::from_iter(is_current.then(|| format!("{:?}", file.partition).into())))
    }

    fn scan(&self, files: &[(usize, usize)], is_read: bool) -> Result<Scan, Condition> {
        self.scanner.numbered(
            files.iter().map(|(number, at)| (*number, &self.files[*at])),
            is_read.then_some(&self.open),
        )
    }
}

impl LakeWrite {
    /// New columns as the table's format stores them, without the ids of any other table.
    pub fn new_columns(&self, columns: &[Field]) -> Vec<Field> {
        format_named(self.open.table.format())
            .map(|format| format.stored_columns(without_ids(columns)))
            .unwrap_or_default()
    }

    fn add_columns(&mut self, columns: &[Field], other_types: OtherTypes) -> Result<(), Condition> {
        let mut definition = Definition::clone(self.transaction.definition());
        let all =
            merged(&definition.columns, &self.new_columns(columns), other_types).map_err(without_delta)?;
        if all == definition.columns {
            return Ok(());
        }
        definition.set_columns(all);
        self.transaction.set_definition(definition)
    }

    /// The rows have the table's columns, in its order.
    fn write_rows(
        &mut self,
        cx: &StatementContext<'_>,
        rows: Resolved,
        options: &Options,
    ) -> Result<Vec<FileFacts>, Condition> {
        let rows = cx.with_checked_nulls(
            rows,
            self.open.table.name(),
            &without_ids(&self.transaction.definition().columns),
        )?;
        let (plan, arrangement) = rows.arranged(&Names::of(cx), &cx.functions)?;
        self.write_plan(cx, plan, arrangement, options)
    }

    fn write_plan(
        &mut self,
        cx: &StatementContext<'_>,
        plan: LogicalPlan,
        arrangement: Arrangement,
        options: &Options,
    ) -> Result<Vec<FileFacts>, Condition> {
        let in_order = firesteel_spark_plans::is_small(&plan, &cx.functions.conf);
        let (plan, written) =
            cx.with_files(async |files| files.write_lake(&self.transaction, options, plan, arrangement))?;
        cx.run(Query { plan, in_order })?.try_for_each(|batch| batch.map(drop))?;
        let files = written.take();
        let facts = files
            .iter()
            .map(|file| FileFacts { rows: Some(file.rows), size: file.size, has_deletes: false })
            .collect();
        self.transaction.add(files);
        Ok(facts)
    }
}

impl RowLevelWrite for LakeWrite {
    fn target_files(&mut self, cx: &StatementContext<'_>) -> Result<Box<dyn TargetFiles>, Condition> {
        let (table, definition) = (&self.open.table, self.transaction.definition());
        cx.check_not_written(table.as_ref())?;
        table.check_change(definition, false)?;
        self.files = cx.wait(table.files())??;
        let scanner =
            cx.with_files(async |files| LakeScanner::new(&files, table, definition, &Options::new()))?;
        Ok(Box::new(LakeFiles { open: self.open.clone(), scanner, files: Arc::clone(&self.files) }))
    }

    fn evolve(&mut self, columns: &[Field]) -> Result<(), Condition> {
        self.add_columns(columns, OtherTypes::Cast)
    }

    fn evolves_by_default(&self, _: &StatementContext<'_>) -> bool {
        false
    }

    fn check_removal(&self) -> Result<(), Condition> {
        Ok(())
    }

    fn has_change_feed(&self) -> bool {
        false
    }

    fn target_file_bytes(&self, _: &StatementContext<'_>) -> Result<u64, Condition> {
        Ok(self.open.table.layout(self.transaction.definition())?.target_bytes)
    }

    fn remove(&mut self, files: &[usize]) {
        self.transaction.removed.extend(files.iter().map(|at| self.files[*at].clone()));
    }

    fn write(&mut self, cx: &StatementContext<'_>, rows: Resolved, _: FileKind) -> Result<u64, Condition> {
        Ok(self.write_rows(cx, rows, &Options::new())?.iter().filter_map(|file| file.rows).sum())
    }

    fn write_compacted(
        &mut self,
        cx: &StatementContext<'_>,
        plan: LogicalPlan,
        arrangement: Arrangement,
    ) -> Result<Vec<FileFacts>, Condition> {
        self.write_plan(cx, plan, arrangement, &Options::new())
    }

    fn file_counts(&self) -> (u64, u64) {
        (self.transaction.added.len() as u64, self.transaction.removed.len() as u64)
    }

    fn record(&mut self, _: &[(&'static str, u64)]) {}

    fn commit_now(&mut self, cx: &StatementContext<'_>) -> Result<(), Condition> {
        cx.lake_tables.all().remove(self.open.table.name());
        let operation = self.transaction.operation.to_lowercase();
        let level = self.transaction.definition().property(&format!("write.{operation}.isolation-level"));
        // As in Spark, an append conflicts with nothing, even if it has read its table.
        let is_checked = operation != "write" || self.transaction.overwrite.is_some();
        if is_checked && !level.is_some_and(|level| level.eq_ignore_ascii_case("snapshot")) {
            let reads = cx.with_files(async |files| self.open.read_set(&files));
            self.transaction.reads.extend(reads.inspect_err(|_| self.abort_now(cx))?);
        }
        cx.commit_or_keep(self.transaction.clone())
    }

    fn abort_now(&self, cx: &StatementContext<'_>) {
        let _ = cx.wait(self.transaction.abort());
    }

    fn output(&self, _: &[(&str, u64)]) -> Result<Output, Condition> {
        Ok(Output::default())
    }
}

impl StatementContext<'_> {
    /// A transaction on the version that this statement reads.
    pub fn begin_lake(&self, open: OpenTable, operation: &'static str) -> Result<LakeWrite, Condition> {
        self.check_joinable(open.table.as_ref())?;
        let mut transaction = Transaction::begin(Arc::clone(&open.table), operation);
        transaction
            .summary
            .extend(self.setting("spark.app.id").map(|id| ("app-id".to_owned(), id.to_owned())));
        Ok(LakeWrite { transaction, open, files: Arc::default() })
    }

    /// `df.write.format("iceberg").save(…)`, of a directory or a name.
    pub fn save_lake(&self, format: &dyn LakeFormat, path: &str, mut write: Write) -> Result<(), Condition> {
        let name = super::named_by_path(format, path)?;
        write.options.remove("path");
        if !write.sort_by.is_empty() {
            return Err(Condition::unsupported(format!("sortBy for {} tables", format.name()))
                .instead("sortWithinPartitions"));
        }
        match (self.find(&name)?, write.mode) {
            (Some(_), SaveMode::Ignore) => Ok(()),
            (Some(table), SaveMode::ErrorIfExists) => Err(exists(&table.name, false)),
            (Some(table), _) => self.append_by_name(write, &table, name),
            (None, mode) => {
                let Write { input, format, partition_by, options, .. } = write;
                let new = TableDefinition {
                    name,
                    format,
                    partition_by,
                    options,
                    query: Some(input),
                    ..TableDefinition::default()
                };
                self.create_table(TableDefinition { if_not_exists: mode == SaveMode::Ignore, ..new })
            }
        }
    }

    /// `save` and `saveAsTable` into a table that exists.
    pub fn append_by_name(&self, write: Write, table: &Table, name: Vec<String>) -> Result<(), Condition> {
        let own = table.partition_by().join(", ");
        if !write.partition_by.is_empty() && !write.partition_by.join(", ").eq_ignore_ascii_case(&own) {
            return Err(firesteel_lake::error::invalid(format!(
                "`{}` is partitioned by ({own}); leave partitionBy out",
                table.name
            )));
        }
        self.insert(
            write,
            table,
            &InsertTarget { table: name, columns: Vec::new(), partition: Vec::new(), by_name: true },
            &[],
        )
    }

    /// Rows for a table that exists, with columns of its names. An overwrite replaces the rows for which `replaced` holds, if not all.
    pub fn insert_into_lake(
        &self,
        open: OpenTable,
        input: &Resolved,
        write: &Write,
        replaced: Option<Expression>,
    ) -> Result<(), Condition> {
        let mut lake = self.begin_lake(open, "WRITE")?;
        if write.mode == SaveMode::Overwrite && replaced.is_none() {
            let is_dynamic = self.with_files(async |files| files.overwrites_dynamically(&write.options))?;
            lake.transaction.overwrite =
                Some(if is_dynamic { Overwrite::Partitions } else { Overwrite::All });
        }
        if merges_schema(&write.options)? {
            firesteel_spark_files::check_names(&input.fields(), false)?;
            lake.add_columns(&input.fields(), OtherTypes::Cast)?;
        }
        self.write_lake(lake, input, &write.options, replaced).map_err(without_delta)
    }

    /// Writes the rows, whose columns are found by name, and commits.
    pub(super) fn write_lake(
        &self,
        mut lake: LakeWrite,
        input: &Resolved,
        options: &Options,
        replaced: Option<Expression>,
    ) -> Result<(), Condition> {
        let table = Arc::clone(lake.transaction.base());
        self.check_files(Direction::Write, Some(table.format()), options)?;
        lake.transaction.write_id =
            write_id(options).map_err(|error| firesteel_lake::error::invalid(error.message))?;
        if self.wait(lake.transaction.is_repeated_in(table.as_ref()))?? {
            self.engine.notify(format!(
                "{} has a write with this txnAppId and txnVersion already, so it is skipped",
                table.name()
            ));
            return Ok(());
        }
        let own = options.iter().filter_map(|(key, value)| {
            Some((key.strip_prefix("snapshot-property.")?.to_owned(), value.clone()))
        });
        lake.transaction.summary.extend(own);
        let rows = self.by_column_names(input, &without_ids(&lake.transaction.definition().columns))?;
        self.report(&input.observed)?;
        self.commit_after(&mut lake, |lake| {
            lake.write_rows(self, rows, options)?;
            let Some(condition) = replaced else { return Ok(()) };
            lake.transaction.operation = "OVERWRITE";
            let target = Node::Table { name: Vec::new(), options: Options::new() }.into();
            delete_rows(&Rewrite::new(self, target, vec![table.name().to_owned()], lake)?, lake, condition)
                .map(drop)
        })
    }
}

/// Whether a write asks for the columns that its table lacks.
pub fn merges_schema(options: &Options) -> Result<bool, Condition> {
    ["mergeschema", "merge-schema", "write.merge-schema"]
        .iter()
        .try_fold(false, |any, name| Ok(any || flag(options, name)? == Some(true)))
}
