//! New rows for a Delta table: appends and overwrites, with the checks of its schema and its constraints.

use super::create::define;
use super::row_level::delete_replaced;
use super::{begin, delta_log, delta_setting, find_delta};
use crate::row_level::commit_after;
use crate::row_level::new_rows::{above, by_column_names, with_checked_nulls};
use crate::row_level::trees::{self, call, case, filter, text};
use crate::write_options::{flag, invalid_option, write_id};
use datafusion::logical_expr::LogicalPlan;
use firesteel_delta::{AddFile, Metadata, Transaction, properties};
use firesteel_operators::Arrangement;
use firesteel_spark_lakes::delta::schema::{self, DeltaSchema, OtherTypes, PhysicalNames};
use firesteel_spark_lakes::delta::{
    CHANGE_TYPE, DeltaScanner, FORMAT, FileKind, Overwrite, condition, delta_write_plan,
};
use firesteel_spark_plans::Resolved;
use firesteel_spark_session::catalog::Names;
use firesteel_spark_session::connector::WriteMode;
use firesteel_spark_session::errors::ANALYSIS;
use firesteel_spark_session::{Query, StatementContext};
use firesteel_spark_settings::Direction;
use firesteel_spark_tree::{Condition, DataType, Expression, Field, Options, SaveMode};

/// Begins the text of the error that a task raises for a row which fails a check. The condition's name follows.
const FAILED_CHECK: &str = "failed check of a Delta table ";

/// What a statement says of its write.
pub struct DeltaWrite<'a> {
    pub operation: &'static str,
    pub mode: WriteMode,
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
    pub fn new(mode: WriteMode, partition_by: &'a [String], options: &'a Options) -> Self {
        let replace_where = match &mode {
            WriteMode::OverwriteWhere(condition) => Some(condition.clone()),
            _ => None,
        };
        let (properties, comment) = Default::default();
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

pub(super) fn write_delta(
    cx: &StatementContext<'_>,
    input: &Resolved,
    path: &str,
    mut write: DeltaWrite<'_>,
) -> Result<(), Condition> {
    let (log, options) = (delta_log(cx, path)?, write.options);
    cx.check_files(Direction::Write, Some(FORMAT), options)?;
    match (write.mode.save_mode(), find_delta(cx, &log)?) {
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
    let mut transaction = begin(cx, &log, write.operation)?;
    transaction.user_metadata = options.get("usermetadata").cloned().or(transaction.user_metadata);
    transaction.write_id = write_id(options)?;
    if transaction.is_repeated() {
        cx.engine.notify(format!(
            "{} has a write with this txnAppId and txnVersion already, so it is skipped",
            log.shown()
        ));
        return Ok(());
    }
    if let Some(sql) = options.get("replacewhere") {
        transaction.parameters.insert("predicate", sql.clone());
        write.replace_where =
            write.replace_where.into_iter().chain([cx.parse_sql(sql)?]).reduce(|a, b| call("and", [a, b]));
    }
    let overwrite = overwrite_scope(&write, &transaction)?;
    fit_metadata(cx, &mut transaction, &input.fields(), &write, overwrite)?;
    transaction.parameters.insert("mode", format!("{:?}", write.mode.save_mode()));
    transaction.parameters.insert("partitionBy", serde_json::json!(write.partition_by).to_string());
    let replace_where = write.replace_where.filter(|_| write.mode.save_mode() == SaveMode::Overwrite);
    let checks = replace_where.iter().map(|holds| Check {
        holds: holds.clone(),
        condition: "DELTA_REPLACE_WHERE_MISMATCH",
        message: "a row to be written does not meet the condition of replaceWhere".to_owned(),
    });
    let rows = in_column_order(cx, input, transaction.metadata())?;
    cx.report(&input.observed)?;
    let checks = checks.collect();
    commit_after(cx, &mut transaction, |transaction| {
        let new = write_rows(cx, transaction, rows, (FileKind::Data, options), checks)?;
        transaction.metrics.extend([
            ("numFiles", new.len() as u64),
            ("numOutputRows", new.iter().filter_map(AddFile::rows).sum()),
            ("numOutputBytes", new.iter().map(|file| file.size).sum()),
        ]);
        match (replace_where, overwrite) {
            (Some(condition), _) => delete_replaced(cx, transaction, condition, new),
            (None, Some(scope)) => scanner(cx, transaction)?.overwrite(transaction, scope),
            (None, None) => Ok(()),
        }
    })
}

/// `None` for an append, and with `replaceWhere`.
fn overwrite_scope(
    write: &DeltaWrite<'_>,
    transaction: &Transaction,
) -> Result<Option<Overwrite>, Condition> {
    let is_dynamic = matches!(write.mode, WriteMode::OverwritePartitions { .. });
    if write.mode.save_mode() != SaveMode::Overwrite {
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
        (Some(_), true) if write.mode == (WriteMode::OverwritePartitions { is_explicit: true }) => {
            Err(invalid_option("give replaceWhere or partitionOverwriteMode=dynamic, not both"))
        }
        (Some(_), _) => Ok(None),
        (None, true) => Ok(Some(Overwrite::Partitions)),
        (None, false) => Ok(Some(Overwrite::All)),
    }
}

/// Creates, replaces or extends the table's columns for rows with these, as far as the write allows it.
fn fit_metadata(
    cx: &StatementContext<'_>,
    transaction: &mut Transaction,
    given: &[Field],
    write: &DeltaWrite<'_>,
    overwrite: Option<Overwrite>,
) -> Result<(), Condition> {
    firesteel_spark_files::check_names(given, false)?;
    let overwrites_schema = flag(write.options, "overwriteschema")? == Some(true)
        && write.mode.save_mode() == SaveMode::Overwrite;
    if transaction.base().is_none() || write.replaces_table {
        return define(cx, transaction, &schema::of_query(given), write);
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
        if !flag(write.options, "mergeschema")?.unwrap_or(merges_schemas(cx)) {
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

pub fn merges_schemas(cx: &StatementContext<'_>) -> bool {
    delta_setting(cx, "schema.autoMerge.enabled").is_some_and(|on| on.eq_ignore_ascii_case("true"))
}

/// The rows with a column for each of the table's, found by its name.
fn in_column_order(
    cx: &StatementContext<'_>,
    input: &Resolved,
    metadata: &Metadata,
) -> Result<Resolved, Condition> {
    let given = input.fields();
    let is_partition =
        |field: &Field| metadata.partition_columns.iter().any(|name| name.eq_ignore_ascii_case(&field.name));
    if given.iter().all(is_partition) {
        let message = "the rows need a column that the table is not partitioned by";
        return Err(Condition::new("DELTA_NON_PARTITION_COLUMN_ABSENT", "KD005", message).raised_as(ANALYSIS));
    }
    by_column_names(cx, input, &DeltaSchema::of(metadata)?.columns())
}

/// Writes files for the transaction, and returns them. The rows have the table's columns, in its order.
pub(super) fn write_rows(
    cx: &StatementContext<'_>,
    transaction: &mut Transaction,
    rows: Resolved,
    (kind, options): (FileKind, &Options),
    mut checks: Vec<Check>,
) -> Result<Vec<AddFile>, Condition> {
    let mut columns = DeltaSchema::of(transaction.metadata())?.declared();
    columns.extend((kind == FileKind::Changes).then(|| Field::new(CHANGE_TYPE, DataType::String, true)));
    let mut rows = with_checked_nulls(cx, rows, &transaction.log().shown(), &columns)?;
    checks.extend(constraints(cx, transaction.metadata())?);
    if let Some(first) = columns.first().filter(|_| !checks.is_empty()) {
        // In a filter the optimizer could move a check below a join, to rows that are never written.
        let failure = |check: Check| {
            let message = text(&format!("{FAILED_CHECK}{} {}", check.condition, check.message));
            (trees::is_not_true(check.holds), call("raise_error", [message]))
        };
        let checked = case(checks.into_iter().map(failure), Expression::column(&first.name));
        rows = above(cx, rows, |input| trees::with_column(input, &first.name, checked))?;
    }
    let (plan, arrangement) = rows.arranged(&Names::of(cx), &cx.functions)?;
    write_plan(cx, transaction, plan, arrangement, (kind, options)).map_err(of_check)
}

pub(super) fn write_plan(
    cx: &StatementContext<'_>,
    transaction: &mut Transaction,
    plan: LogicalPlan,
    arrangement: Arrangement,
    (kind, options): (FileKind, &Options),
) -> Result<Vec<AddFile>, Condition> {
    let in_order = firesteel_spark_plans::is_small(&plan, &cx.functions.conf);
    let (plan, written) = cx.with_files(async |files| {
        delta_write_plan(&files, transaction, (kind, options), plan, arrangement)
    })?;
    cx.run(Query { plan, in_order })?.try_for_each(|batch| batch.map(drop))?;
    let files = written.take();
    let all = if kind == FileKind::Data { &mut transaction.added } else { &mut transaction.change_files };
    all.extend(files.iter().cloned());
    Ok(files)
}

pub(super) fn constraints(cx: &StatementContext<'_>, metadata: &Metadata) -> Result<Vec<Check>, Condition> {
    let invariants = DeltaSchema::of(metadata)?.invariants();
    let all =
        properties::constraints(metadata).chain(invariants.iter().map(|sql| ("of a column", sql.as_str())));
    let check = |(name, sql): (&str, &str)| {
        let message = format!("a row violates the CHECK constraint {name} ({sql})");
        Ok(Check { holds: cx.parse_sql(sql)?, condition: "DELTA_VIOLATE_CONSTRAINT_WITH_VALUES", message })
    };
    all.map(check).collect()
}

/// Fails if a constraint names a column that the table would no longer have.
pub(super) fn check_constraints_resolve(
    cx: &StatementContext<'_>,
    metadata: &Metadata,
) -> Result<(), Condition> {
    let columns = DeltaSchema::of(metadata)?.columns();
    for (name, sql) in properties::constraints(metadata) {
        cx.resolve(&filter(trees::without_rows(columns.clone()), cx.parse_sql(sql)?)).map_err(|error| {
            let message = format!(
                "the constraint {name} ({sql}) depends on this column; drop it first. {}",
                error.message
            );
            Condition::new("DELTA_CONSTRAINT_DEPENDENT_COLUMN_CHANGE", "42K09", message)
        })?;
    }
    Ok(())
}

/// For files of the version that the transaction has read, with the columns that it will commit.
pub(super) fn scanner(
    cx: &StatementContext<'_>,
    transaction: &Transaction,
) -> Result<DeltaScanner, Condition> {
    cx.with_files(async |files| {
        DeltaScanner::new(&files, transaction.log(), transaction.metadata(), &Options::new())
    })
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
