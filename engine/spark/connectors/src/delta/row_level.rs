//! A Delta transaction as the target of row-level statements.

use super::write::{merges_schemas, scanner, write_plan, write_rows};
use super::{SETTINGS, find_delta};
use crate::lake::OpenTables;
use crate::output::counts_output;
use crate::row_level::{FileStats, Rewrite, RowLevelWrite, TargetFiles, delete_rows, trees};
use datafusion::common::ScalarValue;
use datafusion::logical_expr::LogicalPlan;
use firesteel_delta::{AddFile, Metadata, Transaction, properties};
use firesteel_operators::Arrangement;
use firesteel_sources::file_counts::CommittedFiles;
use firesteel_spark_files::Scan;
use firesteel_spark_lakes::delta::schema::{self, DeltaSchema, OtherTypes, PhysicalNames};
use firesteel_spark_lakes::delta::{CHANGE_TYPE, DeltaScanner, DeltaTable, FileKind, condition};
use firesteel_spark_plans::Resolved;
use firesteel_spark_session::{Output, StatementContext};
use firesteel_spark_tree::{Condition, Expression, Field, Options, SqlConf};
use std::sync::Arc;

struct DeltaFiles {
    table: Option<DeltaTable>,
    scanner: DeltaScanner,
    files: Vec<Arc<AddFile>>,
}

fn facts(file: &AddFile) -> FileStats {
    FileStats { rows: file.rows(), size: file.size, has_deletes: file.deletion_vector.is_some() }
}

fn base_files(transaction: &Transaction) -> Vec<Arc<AddFile>> {
    transaction.base().into_iter().flat_map(|base| base.files()).cloned().collect()
}

impl TargetFiles for DeltaFiles {
    fn columns(&self) -> Vec<Field> {
        self.scanner.schema.columns()
    }

    fn facts(&self) -> Vec<FileStats> {
        self.files.iter().map(|file| facts(file)).collect()
    }

    fn partition(&self, file: usize) -> Result<Vec<ScalarValue>, Condition> {
        self.scanner.partition_values(&self.files[file])
    }

    fn scan(&self, files: &[(usize, usize)], is_read: bool) -> Result<Scan, Condition> {
        self.scanner.numbered(
            files.iter().map(|(number, at)| (*number, &self.files[*at])),
            self.table.as_ref().filter(|_| is_read),
        )
    }
}

impl RowLevelWrite for Transaction {
    fn target_files(&mut self, cx: &StatementContext<'_>) -> Result<Box<dyn TargetFiles>, Condition> {
        Ok(Box::new(DeltaFiles {
            table: find_delta(cx, self.log())?,
            scanner: scanner(cx, self)?,
            files: base_files(self),
        }))
    }

    fn evolve(&mut self, columns: &[Field]) -> Result<(), Condition> {
        let old = DeltaSchema::of(self.metadata())?.stored;
        let merged = schema::merged(&old, columns, OtherTypes::Cast)?;
        if merged == old {
            return Ok(());
        }
        let mut metadata = Metadata::clone(self.metadata());
        schema::set_columns(&mut metadata, &merged, PhysicalNames::Random)?;
        self.set_metadata(metadata).map_err(condition)
    }

    fn evolves_by_default(&self, cx: &StatementContext<'_>) -> bool {
        merges_schemas(cx)
    }

    fn check_removal(&self) -> Result<(), Condition> {
        self.check_removable().map_err(condition)
    }

    fn has_change_feed(&self) -> bool {
        properties::is_on(self.metadata(), properties::CHANGE_DATA_FEED)
    }

    fn target_file_bytes(&self, cx: &StatementContext<'_>) -> Result<u64, Condition> {
        let of_session = cx.functions.conf.bytes(&format!("{SETTINGS}optimize.maxFileSize"), 1 << 30);
        Ok(SqlConf::new(self.metadata().configuration.clone())
            .bytes(properties::TARGET_FILE_SIZE, of_session))
    }

    fn remove(&mut self, files: &[usize]) {
        let all = base_files(self);
        self.removed.extend(files.iter().map(|at| Arc::clone(&all[*at])));
    }

    fn write(&mut self, cx: &StatementContext<'_>, rows: Resolved, kind: FileKind) -> Result<u64, Condition> {
        Ok(write_rows(cx, self, rows, (kind, &Options::new()), Vec::new())?
            .iter()
            .filter_map(AddFile::rows)
            .sum())
    }

    fn write_compacted(
        &mut self,
        cx: &StatementContext<'_>,
        plan: LogicalPlan,
        arrangement: Arrangement,
    ) -> Result<Vec<FileStats>, Condition> {
        self.changes_data = false;
        Ok(write_plan(cx, self, plan, arrangement, (FileKind::Data, &Options::new()))?
            .iter()
            .map(facts)
            .collect())
    }

    fn file_counts(&self) -> (u64, u64) {
        ((self.added.len() + self.restored.len()) as u64, self.removed.len() as u64)
    }

    fn record(&mut self, metrics: &[(&'static str, u64)]) {
        self.metrics.extend(metrics.iter().copied());
    }

    fn commit_now(&mut self, cx: &StatementContext<'_>) -> Result<(), Condition> {
        let table = self.log().shown();
        let read = OpenTables::<DeltaTable>::of(cx).all().remove(&table);
        let reads = read.map(|read| cx.with_files(async |files| read.read_set(&files))).transpose();
        self.reads.extend(reads.inspect_err(|_| self.abort_now(cx))?.flatten());
        let version = cx.wait(self.commit())?.map_err(condition)?;
        cx.session.cache().changed(&format!("{}{}", self.log().url, self.log().root));
        let (added, removed) = self.file_counts();
        if added + removed > 0 {
            let files = CommittedFiles { table: &table, version: version.cast_signed(), added, removed };
            cx.engine.committed(files, &cx.label, &cx.source_line);
        }
        Ok(())
    }

    fn abort_now(&self, cx: &StatementContext<'_>) {
        let _ = cx.wait(self.abort());
    }

    fn output(&self, counts: &[(&str, u64)]) -> Result<Output, Condition> {
        counts_output(counts)
    }
}

/// For `replaceWhere`. `new` are the files of the rows that take their place.
pub(super) fn delete_replaced(
    cx: &StatementContext<'_>,
    transaction: &mut Transaction,
    filter: Expression,
    new: Vec<AddFile>,
) -> Result<(), Condition> {
    if transaction.base().is_none() {
        return Ok(());
    }
    let target = trees::plain_target();
    let rewrite = Rewrite::new(cx, target, vec![transaction.log().shown()], transaction)?;
    delete_rows(&rewrite, transaction, filter)?;
    if transaction.change_files.is_empty() {
        return Ok(());
    }
    // A commit with change files has to have all its changes in them.
    let new: Vec<_> = new.into_iter().map(Arc::new).collect();
    let rows = rewrite.over(scanner(cx, transaction)?.numbered(new.iter().enumerate(), None)?)?;
    let columns = rewrite.columns.iter().map(|field| rewrite.old(&field.name));
    let columns = columns.chain([trees::named(trees::text("insert"), CHANGE_TYPE)]).collect();
    transaction.write(cx, cx.resolve(&trees::project(rows, columns))?, FileKind::Changes).map(drop)
}
