//! Rows that become plain files.

use super::metastore;
use firesteel_common::hadoop;
use firesteel_sources::SaveMode as DirectoryMode;
use firesteel_sources::authorization::PathAccess;
use firesteel_sources::catalog::TableFiles;
use firesteel_sources::files::hive::NULL_NAME;
use firesteel_sources::write::CatalogChange;
use firesteel_spark_files::FileWrite;
use firesteel_spark_plans::{Assignment, Resolved};
use firesteel_spark_session::catalog::{Names, Table, column_index, not_a_table, partition_column};
use firesteel_spark_session::connector::{ColumnMatch, WriteMode, WriteRequest};
use firesteel_spark_session::directory::Directory;
use firesteel_spark_session::inserts::arity;
use firesteel_spark_session::{Query, StatementContext};
use firesteel_spark_settings::{Direction, check_no_lake_options, check_overwrite_options};
use firesteel_spark_tree::{Condition, Expression, Field, Literal, SaveMode};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub struct Destination<'a> {
    pub path: &'a str,
    /// The values of the partitions that an overwrite is limited to, as the names of directories have them.
    pub replaced: Vec<(String, String)>,
    /// See [`FileWrite`] for these three.
    pub change: Option<Arc<dyn CatalogChange>>,
    pub is_one_partition: bool,
    pub is_undoable: bool,
}

impl<'a> Destination<'a> {
    pub fn directory(path: &'a str) -> Self {
        Self { path, replaced: Vec::new(), change: None, is_one_partition: false, is_undoable: false }
    }
}

/// Checks the options that the statement itself gives, and not those that its table has stored.
pub fn check_given_options(format: &str, request: &WriteRequest) -> Result<(), Condition> {
    check_no_lake_options(format, &request.options)?;
    match request.mode.save_mode() {
        SaveMode::Overwrite => {
            check_overwrite_options(&firesteel_spark_files::format_name(format), &request.options)
        }
        _ => Ok(()),
    }
}

/// `input` stands for that of the request.
pub fn write_files(
    cx: &StatementContext<'_>,
    input: &Resolved,
    format: &str,
    destination: Destination<'_>,
    request: &WriteRequest,
) -> Result<(), Condition> {
    let Destination { path, replaced, change, is_one_partition, is_undoable } = destination;
    let WriteRequest { partition_by, options, .. } = request;
    cx.check_no_transaction("a write of plain files")?;
    cx.authorize_path(path, PathAccess::PlainWrite)?;
    cx.check_files(Direction::Write, Some(format), options)?;

    let is_in_s3 = path.starts_with("s3://") || path.starts_with("s3a://");
    if is_in_s3 && request.mode == WriteMode::Append && hadoop::replaces_by_committer(cx.functions.conf.all())
    {
        return Err(Condition::unsupported("fs.s3a.committer.staging.conflict-mode=replace")
            .instead("mode(\"overwrite\") with partitionOverwriteMode=dynamic"));
    }

    let mode = match request.mode {
        WriteMode::ErrorIfExists => DirectoryMode::ErrorIfExists,
        WriteMode::Ignore => DirectoryMode::Ignore,
        WriteMode::Append => DirectoryMode::Append,
        _ if is_one_partition => DirectoryMode::Overwrite,
        // With a value for each partition column Spark overwrites statically, also without rows.
        WriteMode::OverwritePartitions { .. } if replaced.len() < partition_by.len() => {
            DirectoryMode::OverwritePartitions
        }
        _ if replaced.is_empty() => DirectoryMode::Overwrite,
        _ => DirectoryMode::OverwriteWhere(replaced),
    };

    // The write may replace the files that the metrics are of.
    cx.report_at_end(&input.observed)?;
    let (plan, arrangement) = match firesteel_spark_files::write::numbers_files(format) {
        true => input.arranged_in_files(&Names::of(cx), &cx.functions)?,
        false => input.arranged(&Names::of(cx), &cx.functions)?,
    };
    let in_order = firesteel_spark_plans::is_small(&plan, &cx.functions.conf);
    let options = &cx.hive_write_options(format).into_iter().chain(options.clone()).collect();
    cx.note_files(path, format, options)?;
    let write = FileWrite {
        path,
        mode: &mode,
        partition_by,
        options,
        columns: &input.fields(),
        arrangement,
        change,
        is_one_partition,
        is_undoable,
    };

    let Some(plan) = cx.with_files(async |files| files.write(format, plan, write).await)? else {
        // The write is ignored, so caches hold.
        return Ok(());
    };
    cx.run(Query { plan, in_order })?.try_for_each(|batch| batch.map(drop))?;
    cx.changed(path)
}

/// What a dynamic overwrite of a path removes because it has no `partitionBy`. The write itself reports a path that cannot be listed.
pub fn partitions_at_risk(cx: &StatementContext<'_>, path: &str, request: &WriteRequest) -> BTreeSet<String> {
    if !matches!(request.mode, WriteMode::OverwritePartitions { .. }) || !request.partition_by.is_empty() {
        return BTreeSet::new();
    }
    let Ok(directory) = Directory::open(cx, path) else { return BTreeSet::new() };
    let relative = |file: &str| file.strip_prefix(directory.location.root.as_ref()).map(str::to_owned);
    let files =
        directory.files().unwrap_or_default().into_iter().filter_map(|file| relative(file.location.as_ref()));
    let mut partitions = crate::lost_partitions::between(&files.collect(), &BTreeSet::new());
    partitions.remove("");
    partitions
}

pub fn insert(cx: &StatementContext<'_>, table: &Table, mut request: WriteRequest) -> Result<(), Condition> {
    let TableFiles { format, location, options, .. } =
        table.files().ok_or_else(|| not_a_table(&table.name, "INSERT", "the table that it reads"))?;
    // Unlike `INSERT … BY NAME`, `saveAsTable` fills in no defaults.
    if request.columns == ColumnMatch::Saved {
        let given = cx.resolve(&request.input)?.fields();
        if given.len() != table.schema.len() {
            return Err(arity(table, &given, &Vec::from_iter(&table.schema)));
        }
    }

    let columns = cx.written_columns(table)?;
    let replaced = replaced_partitions(cx, table, &columns, &request)?;
    let input = cx.resolve(&cx.in_table_order(&request, table)?)?;
    let casts: Vec<(String, String)> = input
        .fields()
        .iter()
        .zip(&columns)
        .map(|(from, to)| (from.data_type.sql(), to.data_type.sql()))
        .collect();
    let assignment = Assignment {
        table: &table.name,
        columns: &columns,
        by_name: request.is_by_name(),
        casts_any_type: false,
    };
    let input = input.assigned(assignment, &Names::of(cx), &cx.functions)?;

    request.partition_by = table.directory_columns();
    request.options.extend(options.clone());
    let cx = &metastore::for_hive(cx, table, &mut request.options);
    let write = |destination: Destination<'_>| write_files(cx, &input, format, destination, &request);
    metastore::insert(
        cx,
        table,
        &request,
        Destination { replaced, ..Destination::directory(location) },
        write,
    )
    .map_err(|error| overflow_of_column(error, &columns, &casts))?;

    // The rows are committed, so a catalog that does not answer now is no reason to have them written again.
    if cx.load(&table.stored_name()?).is_ok_and(|now| now.is_none_or(|now| now.location() != location)) {
        let message = format!(
            "`{}` was dropped or renamed during the write; the new rows are in {location}",
            table.name
        );
        return Err(Condition::new("CONCURRENT_CATALOG_CHANGE", "40001", message));
    }
    Ok(())
}

/// From the outermost directory. Whole partitions are the least that can be replaced.
fn replaced_partitions(
    cx: &StatementContext<'_>,
    table: &Table,
    columns: &[Field],
    request: &WriteRequest,
) -> Result<Vec<(String, String)>, Condition> {
    let refused = || {
        Condition::unsupported("writeTo(…).overwrite with this condition")
            .instead("lit(True), or partition columns that equal constants")
    };
    let mut values: BTreeMap<String, Expression> = request.static_partition.iter().cloned().collect();
    if let WriteMode::OverwriteWhere(condition) = &request.mode {
        for (name, value) in equalities(condition.clone()).ok_or_else(refused)? {
            let column = partition_column(table, &name).map_err(|_| refused())?;
            if values.insert(column.name.clone(), value).is_some() {
                return Err(refused());
            }
        }
    }

    let mut replaced = Vec::new();
    for name in table.partition_by() {
        let column = &partition_column(table, name)?.name;
        let Some(value) = values.get(column) else { continue };
        let text = cx.partition_value(&columns[column_index(&table.name, columns, column)?], value)?;
        let text = text.filter(|text| !text.is_empty()).unwrap_or_else(|| NULL_NAME.to_owned());
        replaced.push((name.clone(), text));
    }
    Ok(replaced)
}

/// `a = 1 AND b = 2` as pairs; `true` has none.
fn equalities(condition: Expression) -> Option<Vec<(String, Expression)>> {
    let Expression::Function { name, arguments, .. } = condition else {
        return (condition == Expression::Literal(Literal::Boolean(true))).then(Vec::new);
    };
    match (name.as_str(), <[Expression; 2]>::try_from(arguments).ok()?) {
        ("and", [one, other]) => Some([equalities(one)?, equalities(other)?].concat()),
        ("==" | "=", [Expression::Column { parts, .. }, Expression::Literal(value)])
        | ("==" | "=", [Expression::Literal(value), Expression::Column { parts, .. }])
            if !matches!(value, Literal::Null(_)) =>
        {
            Some(vec![(parts.join("."), Expression::Literal(value))])
        }
        _ => None,
    }
}

/// Names the column if the overflow is that of a cast which the write has added. `casts` has the types of each column's.
fn overflow_of_column(error: Condition, columns: &[Field], casts: &[(String, String)]) -> Condition {
    let parameter = |name: &str| error.parameters.get(name).map(|text| text.trim_matches('"').to_owned());
    let decimal = || Some(format!("DECIMAL({},{})", parameter("precision")?, parameter("scale")?));
    let target = match error.name.split('.').next() {
        Some("CAST_OVERFLOW") => parameter("targetType"),
        Some("NUMERIC_VALUE_OUT_OF_RANGE") => decimal(),
        _ => None,
    };
    let is_it = |(from, to): &(String, String)| {
        from != to
            && target.as_ref() == Some(to)
            && parameter("sourceType").is_none_or(|source| source == *from)
    };
    let Some((at, (from, to))) = casts.iter().enumerate().find(|(_, cast)| is_it(cast)) else { return error };
    let message =
        format!("a {from} value does not fit the {to} column `{}`; try_cast makes it NULL", columns[at].name);
    Condition::new("CAST_OVERFLOW_IN_TABLE_INSERT", "22003", message)
        .raised_as("org.apache.spark.SparkArithmeticException")
        .with("sourceType", format!("\"{from}\""))
        .with("targetType", format!("\"{to}\""))
        .with("columnName", format!("`{}`", columns[at].name))
}
