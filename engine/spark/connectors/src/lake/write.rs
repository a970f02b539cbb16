//! New rows for a lake table, and its transaction as the target of row-level statements.

use super::OpenTables;
use super::any_schema::rows_of_any_schema;
use super::transactions::{check_joinable, check_not_written, commit_or_keep};
use crate::lost_partitions::{self, partition_of};
use crate::output::counts_output;
use crate::row_level::new_rows::{
    above, by_column_names, inserted_rows, mode_with_partition, with_checked_nulls, with_values,
};
use crate::row_level::{
    FileStats, Rewrite, RowLevelWrite, TargetFiles, commit_after, delete_rows, generated, trees,
};
use crate::write_options::flag;
use datafusion::common::ScalarValue;
use datafusion::logical_expr::LogicalPlan;
use firesteel_common::warehouse::UNDROP_DAYS;
use firesteel_lake::definition::index_of;
use firesteel_lake::evolution::{OtherTypes, merged};
use firesteel_lake::row_deletes::{DeleteEncoding, RowDeletes};
use firesteel_lake::two_writers::{ACCEPTED, check_one_writer};
use firesteel_lake::{
    DataFile, Definition, FileEncoding, FileFormat, FileScanTask, LakeError, LakeTable, Location,
    Maintenance, Overwrite, Transaction, keys,
};
use firesteel_operators::Arrangement;
use firesteel_sources::authorization::Privilege;
use firesteel_spark_files::Scan;
use firesteel_spark_lakes::lake::{
    CHANGE_TYPE, FileKind, LakeScanner, MergeRules, OpenTable, RowCheck, WrittenDeletes, delete_write_plan,
    lake_write_plan, set_overwrite,
};
use firesteel_spark_plans::Resolved;
use firesteel_spark_session::catalog::{Names, Table};
use firesteel_spark_session::connector::{WriteMode, WriteRequest};
use firesteel_spark_session::errors::internal;
use firesteel_spark_session::tables::no_collations;
use firesteel_spark_session::{Output, Query, StatementContext};
use firesteel_spark_settings::{Direction, check_overwrite_options};
use firesteel_spark_tree::{Condition, Expression, Field, MetadataChange, Options, TableChange};
use std::collections::HashSet;
use std::sync::Arc;

pub struct LakeWrite {
    pub transaction: Transaction,
    pub open: OpenTable,
    /// Of the version that was read, once a statement has asked for them.
    files: Arc<[FileScanTask]>,
    /// See [`lost_partitions`].
    pub(super) ignores_dynamic_mode: bool,
}

struct LakeFiles {
    definition: Arc<Definition>,
    open: OpenTable,
    scanner: LakeScanner,
    files: Arc<[FileScanTask]>,
    merges_on_read: bool,
}

impl TargetFiles for LakeFiles {
    fn columns(&self) -> Vec<Field> {
        self.scanner.columns()
    }

    fn stored_columns(&self) -> Vec<Field> {
        let with_generation = |(column, stored): (Field, &Field)| {
            stored.generation().iter().fold(column, Field::with_generation)
        };
        self.columns().into_iter().zip(&self.definition.columns).map(with_generation).collect()
    }

    fn facts(&self) -> Vec<FileStats> {
        self.files
            .iter()
            .map(|task| FileStats {
                rows: task.rows(),
                size: task.file.size,
                has_deletes: task.has_deletes(),
                deleted_share: task.deleted_share(),
            })
            .collect()
    }

    fn has_row_lineage(&self) -> bool {
        self.open.table.lineage_columns().is_some()
    }

    fn merges_on_read(&self) -> bool {
        self.merges_on_read
    }

    fn add_row_index(&mut self) -> bool {
        self.scanner.has_row_index |= self.files.iter().all(|task| task.file.format == FileFormat::Parquet);
        self.scanner.has_row_index
    }

    fn partition(&self, file: usize) -> Result<Vec<ScalarValue>, Condition> {
        let file = &self.files[file].file;
        // Files of an earlier partitioning are compacted together, and so get the present one.
        let is_current = *file.partitioning == *self.open.table.definition().partitioning;
        let values = self.scanner.partition(file)?;
        Ok(Vec::from_iter(is_current.then(|| format!("{values:?}").into())))
    }

    fn scan(&self, files: &[(usize, usize)], is_read: bool) -> Result<Scan, Condition> {
        self.scanner.numbered(
            files.iter().map(|(number, at)| (*number, &self.files[*at])),
            is_read.then_some(&self.open),
        )
    }
}

impl LakeWrite {
    /// A commit of ours would hide Spark's from later checks, so only the change that accepts them goes unchecked.
    pub fn check_writers_for(
        &self,
        cx: &StatementContext<'_>,
        change: &TableChange,
    ) -> Result<(), Condition> {
        match change {
            TableChange::Metadata(MetadataChange::SetProperties(new)) if new.contains_key(ACCEPTED) => Ok(()),
            _ => cx.wait(check_one_writer(self.open.table.as_ref()))?,
        }
    }

    /// Takes `txnAppId` and `txnVersion` from the options. False if the table has that write already.
    pub fn claim_write_id(
        &mut self,
        cx: &StatementContext<'_>,
        options: &Options,
    ) -> Result<bool, Condition> {
        let version = options.get("txnversion").map(|version| version.trim().parse());
        self.transaction.write_id = match (options.get("txnappid"), version) {
            (None, None) => None,
            (Some(app_id), Some(Ok(version @ 0..))) => Some((app_id.clone(), version)),
            _ => {
                let message = "an idempotent write needs both txnAppId and txnVersion, a number from 0 on";
                return Err(self.open.format.condition(LakeError::IllegalOption, message.to_owned()));
            }
        };

        let is_repeated = cx.wait(self.transaction.is_repeated_in(self.open.table.as_ref()))??;
        if is_repeated {
            let name = self.open.table.name();
            cx.engine.notify(format!(
                "{name} has a write with this txnAppId and txnVersion already, so it is skipped"
            ));
        }
        Ok(!is_repeated)
    }

    pub fn overwrite(&mut self, cx: &StatementContext<'_>, scope: Overwrite) -> Result<(), Condition> {
        cx.with_files(async |files| set_overwrite(&files, &mut self.transaction, scope))
    }

    /// Writes the rows, whose columns are found by name, deletes those that are `replaced`, and commits.
    pub fn insert(
        mut self,
        cx: &StatementContext<'_>,
        input: &Resolved,
        options: &Options,
        replaced: Option<Expression>,
        checks: Vec<RowCheck<Expression>>,
    ) -> Result<(), Condition> {
        if self.transaction.overwrite.is_some() && self.open.table.exists() {
            check_overwrite_options(self.open.format.name(), options)?;
        }

        let columns = self.open.table.columns(self.transaction.definition())?.logical;
        let given = input.fields();
        let stored = &self.transaction.definition().columns;
        let rows = with_values(
            cx,
            by_column_names(cx, input, &columns)?,
            generated::missing_values(cx, stored, &given)?,
        )?;
        let identities = stored
            .iter()
            .filter(|column| column.identity().is_some() && index_of(&given, &column.name).is_none());
        let identities = Vec::from_iter(identities.map(|column| column.name.clone()));

        cx.report_at_end(&input.observed)?;

        let notice = commit_after(cx, &mut self, |lake| {
            let files = lake.write_rows(cx, rows, FileKind::Data, options, checks)?;
            lake.advance_identities(&identities, files.iter().filter_map(|file| file.rows).sum())?;
            lake.transaction.record_output();
            if let Some(filter) = replaced.filter(|_| lake.open.table.exists()) {
                lake.delete_replaced(cx, filter)?;
            }
            lake.keep_lost_partitions(cx)
        })?;
        notice.into_iter().for_each(|notice| cx.engine.notify(notice));
        Ok(())
    }

    /// Tags the version that was read, before an expiry can follow the commit. Returns what to tell the user.
    fn keep_lost_partitions(&self, cx: &StatementContext<'_>) -> Result<Option<String>, Condition> {
        let table = &self.open.table;
        let Some(snapshot_id) = table.snapshot_id().filter(|_| self.ignores_dynamic_mode) else {
            return Ok(None);
        };

        let old = cx.wait(table.files())??;
        let mut seen: HashSet<_> = self.transaction.added.iter().map(DataFile::partition_key).collect();
        let old = old.iter().map(|task| &task.file).filter(|file| file.is_partitioned());
        let lost = Vec::from_iter(old.filter(|file| seen.insert(file.partition_key())));
        if lost.is_empty() {
            return Ok(None);
        }

        let tag = format!("before-overwrite-{snapshot_id}");
        let retention_ms = UNDROP_DAYS.cast_signed() * 86_400_000;
        cx.wait(table.maintain(&Maintenance::CreateTag { name: tag.clone(), retention_ms }))??;

        let in_table =
            |path: &str| partition_of(path.split_once(table.location()).map_or(path, |(_, rest)| rest));
        let names = lost.iter().map(|file| in_table(&file.path)).collect();
        let undo = format!("For {UNDROP_DAYS} days, VERSION AS OF '{tag}' reads the old rows");
        Ok(Some(lost_partitions::notice(table.name(), lost.len(), &names, &undo)))
    }

    fn merge_schema(&mut self, columns: &[Field], other_types: OtherTypes) -> Result<(), Condition> {
        let format = self.open.format;
        let old = self.transaction.definition();
        if columns.iter().any(|new| new.has_collation() && index_of(&old.columns, &new.name).is_none()) {
            return Err(no_collations(format.name()));
        }

        let all = merged(&old.columns, &format.new_columns(columns), other_types)
            .map_err(|message| format.condition(LakeError::IncompatibleTypes, message))?;

        if all == old.columns {
            return Ok(());
        }
        self.transaction.set_definition(format.with_columns(old, all, &[])?)
    }

    /// Once the rows that take their place are written.
    fn delete_replaced(&mut self, cx: &StatementContext<'_>, filter: Expression) -> Result<(), Condition> {
        let new = Vec::from_iter(self.transaction.added.iter().cloned().map(FileScanTask::new));
        let mut rewrite =
            Rewrite::new(cx, trees::plain_target(), vec![self.open.table.name().to_owned()], self)?;
        delete_rows(&mut rewrite, self, filter)?;
        if self.transaction.change_files.is_empty() {
            return Ok(());
        }

        // A commit with change files has to have all its changes in them.
        let rows = rewrite.over(self.scanner(cx)?.numbered(new.iter().enumerate(), None)?)?;
        let columns = rewrite.columns.iter().map(|field| rewrite.old(&field.name));
        let columns = columns.chain([trees::named(trees::text("insert"), CHANGE_TYPE)]).collect();
        self.write(cx, cx.resolve(&trees::project(rows, columns))?, FileKind::Changes).map(drop)
    }

    /// `None` for copy-on-write. That also serves files without a count of their rows, and those in another
    /// store than new files, for which no deletes could be read.
    fn delete_encoding(&self) -> Result<Option<DeleteEncoding>, Condition> {
        let table = &self.open.table;
        let Some(encoding) = table.delete_encoding(self.transaction.operation) else { return Ok(None) };

        let store_of = |address: &str| Location::parse(address).ok().map(|location| location.store);
        let store = store_of(&table.layout(self.transaction.definition())?.directory);
        let takes_deletes =
            |task: &FileScanTask| task.file.stored_rows().is_some() && store_of(&task.file.path) == store;
        Ok(self.files.iter().all(takes_deletes).then_some(encoding))
    }

    /// For files of the version that was read, with the columns that will be committed.
    fn scanner(&self, cx: &StatementContext<'_>) -> Result<LakeScanner, Condition> {
        cx.with_files(async |files| {
            LakeScanner::new(&files, &self.open.table, self.transaction.definition(), &Options::new())
        })
    }

    /// The rows have the table's columns, in its order. They get the table's own checks, too.
    fn write_rows(
        &mut self,
        cx: &StatementContext<'_>,
        rows: Resolved,
        kind: FileKind,
        options: &Options,
        mut checks: Vec<RowCheck<Expression>>,
    ) -> Result<Vec<FileStats>, Condition> {
        let format = self.open.format;
        let mut columns = self.open.table.columns(self.transaction.definition())?.declared;
        // Other engines would need a feature of the table to know of it.
        if columns.iter().any(Field::has_collation) {
            return Err(no_collations(format.name()));
        }
        columns.extend(kind.extra_columns(self.open.table.as_ref()));
        let mut rows = with_checked_nulls(cx, rows, self.open.table.name(), &columns)?;

        for RowCheck { holds, error } in format.row_checks(self.transaction.definition())? {
            checks.push(RowCheck { holds: cx.parse_sql(&holds)?, error });
        }
        checks.extend(generated::checks(cx, &self.transaction.definition().columns)?);
        if let Some(first) = columns.first().filter(|_| !checks.is_empty()) {
            // In a filter the optimizer could move a check below a join, to rows that are never written.
            let failures = checks
                .iter()
                .map(|check| (trees::is_not_true(check.holds.clone()), trees::failed_check(&check.error)));
            let checked = trees::case(failures, Expression::column(&first.name));
            rows = above(cx, rows, |input| trees::with_column(input, &first.name, checked))?;
        }

        let failed_check = |error: &Condition| {
            let message = error.parameters.get("errorMessage")?.strip_prefix(trees::FAILED_CHECK)?;
            checks.iter().map(|check| &check.error).find(|own| own.message == message).cloned()
        };
        let (plan, arrangement) = rows.arranged_in_files(&Names::of(cx), &cx.functions)?;
        self.write_plan(cx, plan, arrangement, kind, options)
            .map_err(|error| failed_check(&error).unwrap_or_else(|| format.write_error(error)))
    }

    fn write_plan(
        &mut self,
        cx: &StatementContext<'_>,
        plan: LogicalPlan,
        arrangement: Arrangement,
        kind: FileKind,
        options: &Options,
    ) -> Result<Vec<FileStats>, Condition> {
        // The commit checks this, too, but only after all files are written.
        keys::check_properties(self.open.table.as_ref(), self.transaction.definition())?;

        let in_order = firesteel_spark_plans::is_small(&plan, &cx.functions.conf);
        let (plan, written) = cx.with_files(async |files| {
            lake_write_plan(&files, &self.transaction, kind, options, plan, arrangement)
        })?;
        cx.run(Query { plan, in_order })?.try_for_each(|batch| batch.map(drop))?;

        let files = written.take();
        let stats = files
            .iter()
            .map(|file| FileStats {
                rows: Some(file.rows),
                size: file.size,
                has_deletes: false,
                deleted_share: 0.0,
            })
            .collect();
        match kind {
            FileKind::Data | FileKind::Rewritten => self.transaction.add(files),
            FileKind::Changes => self.transaction.change_files.extend(files),
        }
        Ok(stats)
    }
}

impl RowLevelWrite for LakeWrite {
    fn target_files(&mut self, cx: &StatementContext<'_>) -> Result<Box<dyn TargetFiles>, Condition> {
        let (table, definition) = (&self.open.table, self.transaction.definition());
        check_not_written(cx, table.as_ref())?;
        table.check_change(definition, false)?;

        self.files = cx.wait(table.files())??;
        if table.format().rules().has_plain_files
            && definition.partitioning != table.definition().partitioning
        {
            self.files = with_moved_partitions(table.as_ref(), definition, &self.files)?;
        }

        let merges_on_read = self.delete_encoding()?.is_some();
        let mut scanner = self.scanner(cx)?;
        scanner.has_row_index = merges_on_read;
        Ok(Box::new(LakeFiles {
            definition: Arc::clone(definition),
            open: self.open.clone(),
            scanner,
            files: Arc::clone(&self.files),
            merges_on_read,
        }))
    }

    fn evolve(&mut self, columns: &[Field], copied: &[Field]) -> Result<(), Condition> {
        let switch = self.transaction.definition().property("write.spark.auto-schema-evolution.enabled");
        if switch.is_some_and(|value| value.eq_ignore_ascii_case("false")) {
            return Ok(());
        }

        self.merge_schema(columns, OtherTypes::Cast)?;
        if self.merge_rules().widens_columns {
            self.merge_schema(copied, OtherTypes::Widened)?;
        } else if self.transaction.definition().is_on(firesteel_delta::properties::TYPE_WIDENING) {
            // Spark would widen the column, so a cast must not round.
            self.merge_schema(copied, OtherTypes::Unrounded)?;
        }
        Ok(())
    }

    fn evolves_by_default(&self, cx: &StatementContext<'_>) -> bool {
        self.open.format.evolves_by_default(&cx.functions.conf)
    }

    fn merge_rules(&self) -> MergeRules {
        self.open.format.merge_rules()
    }

    fn check_removal(&self) -> Result<(), Condition> {
        self.open.table.check_removal()
    }

    fn has_change_feed(&self) -> bool {
        self.open.format.change_directory(self.transaction.definition()).is_some()
    }

    fn target_file_bytes(&self, cx: &StatementContext<'_>) -> Result<u64, Condition> {
        self.open.format.compaction_bytes(&self.transaction, &cx.functions.conf)
    }

    fn remove(&mut self, files: &[usize]) {
        self.transaction.removed.extend(files.iter().map(|at| self.files[*at].clone()));
    }

    fn mark_deleted(
        &mut self,
        cx: &StatementContext<'_>,
        files: &[usize],
        positions: Resolved,
    ) -> Result<u64, Condition> {
        let encoding = self
            .open
            .table
            .delete_encoding(self.transaction.operation)
            .ok_or_else(|| internal("the table takes no deletes"))?;
        let plan = positions.plan()?;
        let in_order = firesteel_spark_plans::is_small(&plan, &cx.functions.conf);
        let (plan, written) = delete_write_plan(
            &self.transaction,
            encoding,
            files.iter().map(|at| (*at, &self.files[*at])),
            plan,
        )?;
        cx.run(Query { plan, in_order })?.try_for_each(|batch| batch.map(drop))?;

        let mut deleted = 0;
        let mut seen = HashSet::new();
        for WrittenDeletes { number, rows, file } in written.take() {
            if !seen.insert(number) {
                return Err(internal("two tasks have deleted rows of one file"));
            }
            match file {
                Some((file, kind)) => self.transaction.row_deletes.push(RowDeletes {
                    of: self.files[number].clone(),
                    file,
                    kind,
                }),
                None => self.remove(&[number]),
            }
            deleted += rows;
        }

        let metric = if self.transaction.operation == "MERGE" {
            "numTargetDeletionVectorsAdded"
        } else {
            "numDeletionVectorsAdded"
        };
        self.record(&[(metric, self.transaction.row_deletes.len() as u64)]);
        Ok(deleted)
    }

    fn write(&mut self, cx: &StatementContext<'_>, rows: Resolved, kind: FileKind) -> Result<u64, Condition> {
        let rows =
            with_values(cx, rows, generated::in_place_of_nulls(cx, &self.transaction.definition().columns)?)?;
        Ok(self
            .write_rows(cx, rows, kind, &Options::new(), Vec::new())?
            .iter()
            .filter_map(|file| file.rows)
            .sum())
    }

    fn takes_several_writes(&self) -> Result<bool, Condition> {
        // A shuffle by partition gives each partition one file for each write.
        let definition = self.transaction.definition();
        let encoding = self.open.table.layout(definition)?.encoding;
        let shuffles = matches!(encoding, FileEncoding::Specified(spec) if spec.shuffles);
        Ok(!shuffles || definition.partitioning.is_empty())
    }

    fn advance_identities(&mut self, names: &[String], rows: u64) -> Result<(), Condition> {
        if names.is_empty() || rows == 0 {
            return Ok(());
        }

        // As a change of the metadata, it conflicts with any other write that has taken the same values.
        let mut definition = Definition::clone(self.transaction.definition());
        generated::advance(&mut definition.columns, names, rows)?;
        self.transaction.set_definition(definition)
    }

    fn write_compacted(
        &mut self,
        cx: &StatementContext<'_>,
        plan: LogicalPlan,
        arrangement: Arrangement,
    ) -> Result<Vec<FileStats>, Condition> {
        self.write_plan(cx, plan, arrangement, FileKind::Rewritten, &Options::new())
    }

    fn file_counts(&self) -> (u64, u64) {
        (self.transaction.added.len() as u64, self.transaction.removed.len() as u64)
    }

    fn record(&mut self, metrics: &[(&'static str, u64)]) {
        self.transaction.info.metrics.extend(metrics.iter().copied());
    }

    fn output(&self, counts: &[(&str, u64)]) -> Result<Output, Condition> {
        if self.open.format.rules().reports_row_counts {
            counts_output(counts)
        } else {
            Ok(Output::default())
        }
    }

    fn commit_now(&mut self, cx: &StatementContext<'_>) -> Result<(), Condition> {
        OpenTables::of(cx).forget(self.open.table.as_ref());

        let operation = self.transaction.operation.to_lowercase();
        let level = self.transaction.definition().property(&format!("write.{operation}.isolation-level"));
        // As in Spark, an append that has read its table conflicts only where all commits are serializable.
        let is_checked = operation != "write" || self.transaction.overwrite.is_some();
        let is_relaxed = level.is_some_and(|level| level.eq_ignore_ascii_case("snapshot"));
        if self.open.format.rules().is_serializable || is_checked && !is_relaxed {
            let reads = cx.with_files(async |files| self.open.read_set(&files));
            self.transaction.reads.extend(reads.inspect_err(|_| self.abort_now(cx))?);
        }
        commit_or_keep(cx, self.transaction.clone())
    }

    fn abort_now(&self, cx: &StatementContext<'_>) {
        let _ = cx.wait(self.transaction.abort());
    }
}

/// Plain files know a partition column by its position, which a new definition may change.
fn with_moved_partitions(
    table: &dyn LakeTable,
    new: &Definition,
    tasks: &[FileScanTask],
) -> Result<Arc<[FileScanTask]>, Condition> {
    let partition_columns = |definition: &Definition| {
        let physical = table.columns(definition)?.physical;
        let columns = definition.partitioning.iter().map(|field| physical.get(field.source_id as usize));
        Ok::<Vec<_>, Condition>(
            columns.flatten().map(|column| (column.name.clone(), column.data_type.clone())).collect(),
        )
    };
    if partition_columns(new)? != partition_columns(table.definition())? {
        return Err(Condition::unsupported("keeping rows of a table whose partition columns are replaced"));
    }

    let partitioning: Arc<[_]> = new.partitioning.clone().into();
    let moved = |task: &FileScanTask| {
        let file = DataFile { partitioning: Arc::clone(&partitioning), ..DataFile::clone(&task.file) };
        FileScanTask { file: Arc::new(file), ..task.clone() }
    };
    Ok(tasks.iter().map(moved).collect())
}

/// A transaction on the version that this statement reads.
pub fn begin_lake(
    cx: &StatementContext<'_>,
    open: OpenTable,
    operation: &'static str,
) -> Result<LakeWrite, Condition> {
    cx.authorize_path(open.table.location(), Privilege::Modify)?;
    let log = format!("{}/{}", open.table.location(), open.table.format().commit_directory());
    firesteel_sources::warehouse::require_writable(&log)
        .map_err(firesteel_spark_session::catalog::of_catalog)?;
    cx.note_output(|| {
        let table = &open.table;
        let format = table.format().name();
        // Only its catalog knows the current version of an Iceberg table.
        let name = Some(table.name().to_owned()).filter(|name| format == "iceberg" && !name.contains('/'));
        firesteel_shadow::Output {
            format: Some(format.to_owned()),
            table: name,
            is_append: ["MERGE", "UPDATE", "DELETE"].contains(&operation),
            ..firesteel_shadow::Output::files(table.location())
        }
    })?;
    check_joinable(cx, open.table.as_ref())?;
    // The way out of that refusal is a property: see `check_writers_for`.
    if !["ALTER", "SET TBLPROPERTIES"].contains(&operation) {
        cx.wait(check_one_writer(open.table.as_ref()))??;
    }
    keys::check_settings(open.table.as_ref(), Direction::Write.name(), cx.functions.conf.all())?;

    let mut transaction = Transaction::begin(Arc::clone(&open.table), operation);
    transaction.info.user = cx.owner();
    transaction
        .info
        .summary
        .extend(cx.setting("spark.app.id").map(|id| ("app-id".to_owned(), id.to_owned())));
    Ok(LakeWrite { transaction, open, files: Arc::default(), ignores_dynamic_mode: false })
}

/// Rows for a table that exists.
pub fn insert_into_lake(
    cx: &StatementContext<'_>,
    table: &Table,
    open: OpenTable,
    request: &WriteRequest,
) -> Result<(), Condition> {
    let evolves =
        merges_schema(&request.options)?.or(merges_schema(&session_options(cx, &open))?) == Some(true);
    let property = open.table.definition().property("write.spark.accept-any-schema");
    let accepts_any = property.is_some_and(|value| value.eq_ignore_ascii_case("true"));
    let input = match accepts_any {
        true => rows_of_any_schema(cx, table, &open, request, evolves)?,
        false => inserted_rows(cx, table, request, evolves)?,
    };

    // Without rows, a dynamic overwrite empties a table without partitions. Only Iceberg's does not.
    let is_one_partition =
        open.table.definition().partitioning.is_empty() && !open.format.rules().ignores_empty_overwrite;

    let mut lake = begin_lake(cx, open, "WRITE")?;
    lake.ignores_dynamic_mode = request.ignores_dynamic_mode;
    let mut replaced = None;
    match mode_with_partition(cx, table, request)? {
        WriteMode::OverwritePartitions { .. } if !is_one_partition => {
            lake.overwrite(cx, Overwrite::Partitions)?
        }
        WriteMode::Overwrite | WriteMode::OverwritePartitions { .. } => lake.overwrite(cx, Overwrite::All)?,
        WriteMode::OverwriteWhere(condition) => {
            lake.transaction.operation = "OVERWRITE";
            replaced = Some(condition);
        }
        WriteMode::Append | WriteMode::ErrorIfExists | WriteMode::Ignore => {}
    }

    if evolves {
        firesteel_spark_files::check_names(&input.fields(), false)?;
        lake.merge_schema(&input.fields(), if accepts_any { OtherTypes::Widened } else { OtherTypes::Cast })?;
    }
    write_lake(cx, lake, &input, &request.options, replaced)
}

/// [`LakeWrite::insert`] with the options of Iceberg's and Paimon's connectors.
pub(super) fn write_lake(
    cx: &StatementContext<'_>,
    mut lake: LakeWrite,
    input: &Resolved,
    options: &Options,
    replaced: Option<Expression>,
) -> Result<(), Condition> {
    super::check_options(cx, &lake.open, Direction::Write, options)?;
    if !lake.claim_write_id(cx, options)? {
        return Ok(());
    }

    let defaults = session_options(cx, &lake.open);
    let own = defaults
        .iter()
        .chain(options)
        .filter_map(|(key, value)| Some((key.strip_prefix("snapshot-property.")?.to_owned(), value.clone())));
    lake.transaction.info.summary.extend(own);
    lake.insert(cx, input, options, replaced, Vec::new())
}

/// The connector's session settings, which are defaults for the options of the same names.
fn session_options(cx: &StatementContext<'_>, open: &OpenTable) -> Options {
    let settings = keys::settings_of(open.table.as_ref(), cx.functions.conf.all());
    settings.iter().map(|setting| (setting.name.to_owned(), setting.value.to_owned())).collect()
}

/// Whether a write asks for the columns that its table lacks.
fn merges_schema(options: &Options) -> Result<Option<bool>, Condition> {
    ["mergeschema", "merge-schema", "write.merge-schema"]
        .iter()
        .try_fold(None, |any, name| Ok(flag(options, name)?.max(any)))
}
