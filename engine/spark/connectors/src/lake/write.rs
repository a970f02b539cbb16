//! New rows for an Iceberg or Paimon table, and its transaction as the target of row-level statements.

use super::OpenTables;
use super::transactions::{check_joinable, check_not_written, commit_or_keep};
use crate::row_level::new_rows::{by_column_names, inserted_rows, mode_with_partition, with_checked_nulls};
use crate::row_level::{FileStats, Rewrite, RowLevelWrite, TargetFiles, commit_after, delete_rows, trees};
use crate::write_options::{flag, write_id};
use datafusion::common::ScalarValue;
use datafusion::logical_expr::LogicalPlan;
use firesteel_lake::definition::without_ids;
use firesteel_lake::{Definition, FileScanTask, Overwrite, Transaction};
use firesteel_operators::Arrangement;
use firesteel_spark_files::Scan;
use firesteel_spark_lakes::delta::FileKind;
use firesteel_spark_lakes::delta::schema::{OtherTypes, merged};
use firesteel_spark_lakes::lake::{LakeScanner, OpenTable, format_named, lake_write_plan};
use firesteel_spark_plans::Resolved;
use firesteel_spark_session::catalog::{Names, Table};
use firesteel_spark_session::connector::{ColumnMatch, WriteMode, WriteRequest};
use firesteel_spark_session::errors::ANALYSIS;
use firesteel_spark_session::{Query, StatementContext};
use firesteel_spark_settings::Direction;
use firesteel_spark_tree::{Condition, Expression, Field, Options};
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

    fn facts(&self) -> Vec<FileStats> {
        self.files
            .iter()
            .map(|task| FileStats {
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
        let all = merged(&definition.columns, &self.new_columns(columns), other_types).map_err(|error| {
            Condition::new("INCOMPATIBLE_DATA_FOR_TABLE.CANNOT_SAFELY_CAST", "KD000", error.message)
                .raised_as(ANALYSIS)
        })?;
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
    ) -> Result<Vec<FileStats>, Condition> {
        let rows = with_checked_nulls(
            cx,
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
    ) -> Result<Vec<FileStats>, Condition> {
        let in_order = firesteel_spark_plans::is_small(&plan, &cx.functions.conf);
        let (plan, written) = cx.with_files(async |files| {
            lake_write_plan(&files, &self.transaction, options, plan, arrangement)
        })?;
        cx.run(Query { plan, in_order })?.try_for_each(|batch| batch.map(drop))?;
        let files = written.take();
        let facts = files
            .iter()
            .map(|file| FileStats { rows: Some(file.rows), size: file.size, has_deletes: false })
            .collect();
        self.transaction.add(files);
        Ok(facts)
    }
}

impl RowLevelWrite for LakeWrite {
    fn target_files(&mut self, cx: &StatementContext<'_>) -> Result<Box<dyn TargetFiles>, Condition> {
        let (table, definition) = (&self.open.table, self.transaction.definition());
        check_not_written(cx, table.as_ref())?;
        table.check_change(definition, false)?;
        self.files = cx.wait(table.files())??;
        let scanner =
            cx.with_files(async |files| LakeScanner::new(&files, table, definition, &Options::new()))?;
        Ok(Box::new(LakeFiles { open: self.open.clone(), scanner, files: Arc::clone(&self.files) }))
    }

    fn evolve(&mut self, columns: &[Field]) -> Result<(), Condition> {
        self.add_columns(columns, OtherTypes::Cast)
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
    ) -> Result<Vec<FileStats>, Condition> {
        self.write_plan(cx, plan, arrangement, &Options::new())
    }

    fn file_counts(&self) -> (u64, u64) {
        (self.transaction.added.len() as u64, self.transaction.removed.len() as u64)
    }

    fn commit_now(&mut self, cx: &StatementContext<'_>) -> Result<(), Condition> {
        OpenTables::<OpenTable>::of(cx).all().remove(self.open.table.name());
        let operation = self.transaction.operation.to_lowercase();
        let level = self.transaction.definition().property(&format!("write.{operation}.isolation-level"));
        // As in Spark, an append conflicts with nothing, even if it has read its table.
        let is_checked = operation != "write" || self.transaction.overwrite.is_some();
        if is_checked && !level.is_some_and(|level| level.eq_ignore_ascii_case("snapshot")) {
            let reads = cx.with_files(async |files| self.open.read_set(&files));
            self.transaction.reads.extend(reads.inspect_err(|_| self.abort_now(cx))?);
        }
        commit_or_keep(cx, self.transaction.clone())
    }

    fn abort_now(&self, cx: &StatementContext<'_>) {
        let _ = cx.wait(self.transaction.abort());
    }
}

/// A transaction on the version that this statement reads.
pub fn begin_lake(
    cx: &StatementContext<'_>,
    open: OpenTable,
    operation: &'static str,
) -> Result<LakeWrite, Condition> {
    check_joinable(cx, open.table.as_ref())?;
    let mut transaction = Transaction::begin(Arc::clone(&open.table), operation);
    transaction.summary.extend(cx.setting("spark.app.id").map(|id| ("app-id".to_owned(), id.to_owned())));
    Ok(LakeWrite { transaction, open, files: Arc::default() })
}

/// Rows for a table that exists.
pub fn insert_into_lake(
    cx: &StatementContext<'_>,
    table: &Table,
    open: OpenTable,
    request: &WriteRequest,
) -> Result<(), Condition> {
    let evolves = merges_schema(&request.options)?;
    let input = inserted_rows(cx, table, request, evolves)?;
    // Without rows, a dynamic overwrite empties a table without partitions. Only Iceberg's insert does not.
    let is_one_partition = table.partition_by().is_empty()
        && (open.table.format() != "iceberg" || request.columns == ColumnMatch::Saved);

    let mut lake = begin_lake(cx, open, "WRITE")?;
    let mut replaced = None;
    match mode_with_partition(cx, table, request)? {
        WriteMode::OverwritePartitions { .. } if !is_one_partition => {
            lake.transaction.overwrite = Some(Overwrite::Partitions)
        }
        WriteMode::Overwrite | WriteMode::OverwritePartitions { .. } => {
            lake.transaction.overwrite = Some(Overwrite::All)
        }
        WriteMode::OverwriteWhere(condition) => replaced = Some(condition),
        WriteMode::Append | WriteMode::ErrorIfExists | WriteMode::Ignore => {}
    }

    if evolves {
        firesteel_spark_files::check_names(&input.fields(), false)?;
        lake.add_columns(&input.fields(), OtherTypes::Cast)?;
    }
    write_lake(cx, lake, &input, &request.options, replaced)
}

/// Writes the rows, whose columns are found by name, and commits.
pub(super) fn write_lake(
    cx: &StatementContext<'_>,
    mut lake: LakeWrite,
    input: &Resolved,
    options: &Options,
    replaced: Option<Expression>,
) -> Result<(), Condition> {
    let table = Arc::clone(lake.transaction.base());
    cx.check_files(Direction::Write, Some(table.format()), options)?;
    lake.transaction.write_id =
        write_id(options).map_err(|error| firesteel_lake::error::invalid(error.message))?;
    if cx.wait(lake.transaction.is_repeated_in(table.as_ref()))?? {
        cx.engine.notify(format!(
            "{} has a write with this txnAppId and txnVersion already, so it is skipped",
            table.name()
        ));
        return Ok(());
    }
    let own = options
        .iter()
        .filter_map(|(key, value)| Some((key.strip_prefix("snapshot-property.")?.to_owned(), value.clone())));
    lake.transaction.summary.extend(own);
    let rows = by_column_names(cx, input, &without_ids(&lake.transaction.definition().columns))?;
    cx.report(&input.observed)?;
    commit_after(cx, &mut lake, |lake| {
        lake.write_rows(cx, rows, options)?;
        let Some(condition) = replaced else { return Ok(()) };
        lake.transaction.operation = "OVERWRITE";
        let target = trees::plain_target();
        delete_rows(&Rewrite::new(cx, target, vec![table.name().to_owned()], lake)?, lake, condition)
            .map(drop)
    })
}

/// Whether a write asks for the columns that its table lacks.
pub fn merges_schema(options: &Options) -> Result<bool, Condition> {
    ["mergeschema", "merge-schema", "write.merge-schema"]
        .iter()
        .try_fold(false, |any, name| Ok(any || flag(options, name)? == Some(true)))
}
