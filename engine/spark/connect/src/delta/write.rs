//! New rows for a Delta table: appends and overwrites, with the checks of its schema and its constraints.

use super::ANALYSIS;
use crate::catalog::Names;
use crate::context::StatementContext;
use crate::engine::Query;
use crate::row_level::trees::{self, call, case, filter, text};
use crate::write_options::{flag, invalid_option, write_id};
use datafusion::logical_expr::LogicalPlan;
use firesteel_delta::{AddFile, Metadata, Transaction, properties};
use firesteel_operators::Arrangement;
use firesteel_spark_files::delta::schema::{self, DeltaSchema, OtherTypes, PhysicalNames};
use firesteel_spark_files::delta::{CHANGE_TYPE, DeltaScanner, FORMAT, FileKind, Overwrite, condition};
use firesteel_spark_plans::Resolved;
use firesteel_spark_settings::Direction;
use firesteel_spark_tree::{Condition, DataType, Expression, Field, Options, SaveMode};

/// Begins the text of the error that a task raises for a row which fails a check. The condition's name follows.
const FAILED_CHECK: &str = "failed check of a Delta table ";

/// What a statement says of its write.
pub struct DeltaWrite<'a> {
    pub operation: &'static str,
    pub mode: SaveMode,
    pub partition_by: &'a [String],
    pub options: &'a Options,
    /// An overwrite replaces only the rows for which this holds, and all new rows have to be such.
    pub replace_where: Option<Expression>,
    /// For a table that is created or replaced.
    pub properties: Options,
    pub comment: Option<String>,
    /// Whether the columns and properties of a table that exists go, as in `CREATE OR REPLACE TABLE`.
    pub replaces_table: bool,
}

impl<'a> DeltaWrite<'a> {
    pub fn new(mode: SaveMode, partition_by: &'a [String], options: &'a Options) -> Self {
        let (replace_where, properties, comment) = Default::default();
        Self {
            operation: "WRITE",
            mode,
            partition_by,
            options,
            replace_where,
            properties,
            comment,
            replaces_table: false,
        }
    }
}

/// A condition that each new row has to meet.
pub(super) struct Check {
    holds: Expression,
    condition: &'static str,
    message: String,
}

impl StatementContext<'_> {
    /// `df.write.format("delta")`. The columns are matched by name.
    pub fn save_delta(
        &self,
        input: &Resolved,
        path: &str,
        write: &firesteel_spark_tree::Write,
        replace_where: Option<Expression>,
    ) -> Result<(), Condition> {
        if !write.sort_by.is_empty() {
            return Err(Condition::unsupported("sortBy for a Delta table").instead("sortWithinPartitions"));
        }
        self.write_delta(
            input,
            path,
            DeltaWrite { replace_where, ..DeltaWrite::new(write.mode, &write.partition_by, &write.options) },
        )
    }

    pub(super) fn write_delta(
        &self,
        input: &Resolved,
        path: &str,
        mut write: DeltaWrite<'_>,
    ) -> Result<(), Condition> {
        let (log, options) = (self.delta_log(path)?, write.options);
        self.check_files(Direction::Write, Some(FORMAT), options)?;
        match (write.mode, self.find_delta(&log)?) {
            (SaveMode::Ignore, Some(_)) => return Ok(()),
            (SaveMode::ErrorIfExists, Some(_)) => {
                let message = format!(
                    "{} exists; mode(\"overwrite\") replaces its rows, mode(\"append\") adds to them",
                    log.shown()
                );
                return Err(Condition::new("DELTA_PATH_EXISTS", "42K04", message));
            }
            _ => {}
        }
        let mut transaction = self.begin(&log, write.operation)?;
        transaction.user_metadata = options.get("usermetadata").cloned().or(transaction.user_metadata);
        transaction.write_id = write_id(options)?;
        if transaction.is_repeated() {
            self.engine.notify(format!(
                "{} has a write with this txnAppId and txnVersion already, so it is skipped",
                log.shown()
            ));
            return Ok(());
        }
        if let Some(sql) = options.get("replacewhere") {
            transaction.parameters.insert("predicate", sql.clone());
            write.replace_where = write
                .replace_where
                .into_iter()
                .chain([self.parse_sql(sql)?])
                .reduce(|a, b| call("and", [a, b]));
        }
        let overwrite = self.overwrite_scope(&write, &transaction)?;
        self.fit_metadata(&mut transaction, &input.fields(), &write, overwrite)?;
        transaction.parameters.insert("mode", format!("{:?}", write.mode));
        transaction.parameters.insert("partitionBy", serde_json::json!(write.partition_by).to_string());
        let replace_where = write.replace_where.filter(|_| write.mode == SaveMode::Overwrite);
        let checks = replace_where.iter().map(|holds| Check {
            holds: holds.clone(),
            condition: "DELTA_REPLACE_WHERE_MISMATCH",
            message: "a row to be written does not meet the condition of replaceWhere".to_owned(),
        });
        let rows = self.in_column_order(input, transaction.metadata())?;
        self.report(&input.observed)?;
        let checks = checks.collect();
        self.commit_after(&mut transaction, |transaction| {
            let new = self.write_rows(transaction, rows, (FileKind::Data, options), checks)?;
            transaction.metrics.extend([
                ("numFiles", new.len() as u64),
                ("numOutputRows", new.iter().filter_map(AddFile::rows).sum()),
                ("numOutputBytes", new.iter().map(|file| file.size).sum()),
            ]);
            match (replace_where, overwrite) {
                (Some(condition), _) => self.delete_replaced(transaction, condition, new),
                (None, Some(scope)) => self.scanner(transaction)?.overwrite(transaction, scope),
                (None, None) => Ok(()),
            }
        })
    }

    /// `None` for an append, and with `replaceWhere`.
    fn overwrite_scope(
        &self,
        write: &DeltaWrite<'_>,
        transaction: &Transaction,
    ) -> Result<Option<Overwrite>, Condition> {
        let is_dynamic = self.with_files(async |files| files.overwrites_dynamically(write.options))?;
        if write.mode != SaveMode::Overwrite {
            return match write.options.contains_key("replacewhere") {
                true => Err(invalid_option("replaceWhere needs mode(\"overwrite\")")),
                false => Ok(None),
            };
        }
        if transaction.base().is_some_and(|base| base.files().len() > 0) {
            transaction.check_removable().map_err(condition)?;
        }
        let is_partitioned = !transaction.metadata().partition_columns.is_empty();
        match (&write.replace_where, is_dynamic && is_partitioned && !write.replaces_table) {
            (Some(_), true) if write.options.contains_key("partitionoverwritemode") => {
                Err(invalid_option("give replaceWhere or partitionOverwriteMode=dynamic, not both"))
            }
            (Some(_), _) => Ok(None),
            (None, true) => Ok(Some(Overwrite::Partitions)),
            (None, false) => Ok(Some(Overwrite::All)),
        }
    }

    /// Creates, replaces or extends the table's columns for rows with these, as far as the write allows it.
    fn fit_metadata(
        &self,
        transaction: &mut Transaction,
        given: &[Field],
        write: &DeltaWrite<'_>,
        overwrite: Option<Overwrite>,
    ) -> Result<(), Condition> {
        firesteel_spark_files::check_names(given, false)?;
        let overwrites_schema =
            flag(write.options, "overwriteschema")? == Some(true) && write.mode == SaveMode::Overwrite;
        if transaction.base().is_none() || write.replaces_table {
            return self.define(transaction, &schema::of_query(given), write);
        }
        let (mut metadata, old) =
            (Metadata::clone(transaction.metadata()), DeltaSchema::of(transaction.metadata())?);
        let columns = if overwrites_schema {
            if overwrite != Some(Overwrite::All) {
                return Err(invalid_option(
                    "overwriteSchema replaces all rows; leave out replaceWhere and dynamic partitions",
                ));
            }
            metadata.partition_columns = write.partition_by.to_vec();
            schema::of_query(given)
        } else {
            let partition_by = old.partition_names().join(", ");
            if !write.partition_by.is_empty()
                && write.partition_by.join(", ").to_lowercase() != partition_by.to_lowercase()
            {
                let message = format!(
                    "the table is partitioned by ({partition_by}); an overwrite with overwriteSchema=true changes that"
                );
                return Err(Condition::new("DELTA_METADATA_MISMATCH", "42KDG", message));
            }
            let merged = schema::merged(&old.stored, given, OtherTypes::Refused)?;
            if merged == old.stored {
                return Ok(());
            }
            if !flag(write.options, "mergeschema")?.unwrap_or(self.merges_schemas()) {
                let changed = merged.iter().filter(|field| !old.stored.contains(field));
                let changed: Vec<String> =
                    changed.map(|field| format!("`{}` {}", field.name, field.data_type.sql())).collect();
                let message = format!(
                    "the rows have columns that the table lacks: {}; option(\"mergeSchema\", True) adds them",
                    changed.join(", ")
                );
                return Err(Condition::new("DELTA_METADATA_MISMATCH", "42KDG", message));
            }
            merged
        };
        schema::set_columns(&mut metadata, &columns, PhysicalNames::Random)?;
        transaction.set_metadata(metadata).map_err(condition)
    }

    pub fn merges_schemas(&self) -> bool {
        self.delta_setting("schema.autoMerge.enabled").is_some_and(|on| on.eq_ignore_ascii_case("true"))
    }

    /// The rows with a column for each of the table's, found by its name.
    fn in_column_order(&self, input: &Resolved, metadata: &Metadata) -> Result<Resolved, Condition> {
        let given = input.fields();
        let is_partition = |field: &Field| {
            metadata.partition_columns.iter().any(|name| name.eq_ignore_ascii_case(&field.name))
        };
        if given.iter().all(is_partition) {
            let message = "the rows need a column that the table is not partitioned by";
            return Err(Condition::new("DELTA_NON_PARTITION_COLUMN_ABSENT", "KD005", message)
                .raised_as(super::ANALYSIS));
        }
        self.by_column_names(input, &DeltaSchema::of(metadata)?.columns())
    }

    /// Writes files for the transaction, and returns them. The rows have the table's columns, in its order.
    pub(super) fn write_rows(
        &self,
        transaction: &mut Transaction,
        rows: Resolved,
        (kind, options): (FileKind, &Options),
        mut checks: Vec<Check>,
    ) -> Result<Vec<AddFile>, Condition> {
        let mut columns = DeltaSchema::of(transaction.metadata())?.declared();
        columns.extend((kind == FileKind::Changes).then(|| Field::new(CHANGE_TYPE, DataType::String, true)));
        let mut rows = self.with_checked_nulls(rows, &transaction.log().shown(), &columns)?;
        checks.extend(self.constraints(transaction.metadata())?);
        if let Some(first) = columns.first().filter(|_| !checks.is_empty()) {
            // In a filter the optimizer could move a check below a join, to rows that are never written.
            let failure = |check: Check| {
                let message = text(&format!("{FAILED_CHECK}{} {}", check.condition, check.message));
                (trees::is_not_true(check.holds), call("raise_error", [message]))
            };
            let checked = case(checks.into_iter().map(failure), Expression::column(&first.name));
            rows = self.above(rows, |input| trees::with_column(input, &first.name, checked))?;
        }
        let (plan, arrangement) = rows.arranged(&Names::of(self), &self.functions)?;
        self.write_plan(transaction, plan, arrangement, (kind, options)).map_err(of_check)
    }

    pub(super) fn write_plan(
        &self,
        transaction: &mut Transaction,
        plan: LogicalPlan,
        arrangement: Arrangement,
        (kind, options): (FileKind, &Options),
    ) -> Result<Vec<AddFile>, Condition> {
        let in_order = firesteel_spark_plans::is_small(&plan, &self.functions.conf);
        let (plan, written) = self
            .with_files(async |files| files.write_delta(transaction, (kind, options), plan, arrangement))?;
        self.run(Query { plan, in_order })?.try_for_each(|batch| batch.map(drop))?;
        let files = written.take();
        let all = if kind == FileKind::Data { &mut transaction.added } else { &mut transaction.change_files };
        all.extend(files.iter().cloned());
        Ok(files)
    }

    pub(super) fn constraints(&self, metadata: &Metadata) -> Result<Vec<Check>, Condition> {
        let invariants = DeltaSchema::of(metadata)?.invariants();
        let all = properties::constraints(metadata)
            .chain(invariants.iter().map(|sql| ("of a column", sql.as_str())));
        let check = |(name, sql): (&str, &str)| {
            let message = format!("a row violates the CHECK constraint {name} ({sql})");
            Ok(Check {
                holds: self.parse_sql(sql)?,
                condition: "DELTA_VIOLATE_CONSTRAINT_WITH_VALUES",
                message,
            })
        };
        all.map(check).collect()
    }

    /// Fails if a constraint names a column that the table would no longer have.
    pub(super) fn check_constraints_resolve(&self, metadata: &Metadata) -> Result<(), Condition> {
        let columns = DeltaSchema::of(metadata)?.columns();
        for (name, sql) in properties::constraints(metadata) {
            self.resolve(&filter(trees::without_rows(columns.clone()), self.parse_sql(sql)?)).map_err(
                |error| {
                    let message = format!(
                        "the constraint {name} ({sql}) depends on this column; drop it first. {}",
                        error.message
                    );
                    Condition::new("DELTA_CONSTRAINT_DEPENDENT_COLUMN_CHANGE", "42K09", message)
                },
            )?;
        }
        Ok(())
    }

    /// For files of the version that the transaction has read, with the columns that it will commit.
    pub(super) fn scanner(&self, transaction: &Transaction) -> Result<DeltaScanner, Condition> {
        self.with_files(async |files| {
            DeltaScanner::new(&files, transaction.log(), transaction.metadata(), &Options::new())
        })
    }
}

fn of_check(error: Condition) -> Condition {
    let failed = error
        .parameters
        .get("errorMessage")
        .and_then(|text| text.strip_prefix(FAILED_CHECK)?.split_once(' '));
    match failed {
        Some((name @ "DELTA_REPLACE_WHERE_MISMATCH", message)) => {
            Condition::new(name, "44000", message).raised_as(ANALYSIS)
        }
        Some((name, message)) => Condition::new(name, "23001", message),
        None if error.name == "NOT_NULL_ASSERT_VIOLATION" => {
            Condition::new("DELTA_NOT_NULL_CONSTRAINT_VIOLATED", "23502", error.message)
        }
        None => error,
    }
}
