//! Writes to a database, and the commit of a transaction's.

use super::jdbc_catalog;
use super::transactions::{invalidate_caches, joins_transaction, keep_staged};
use super::{address_of, jdbc_options_of, parse_jdbc, through_driver};
use crate::row_level::trees::without_rows;
use firesteel_jdbc::error::condition;
use firesteel_jdbc::write::WriteIds;
use firesteel_jdbc::write::{JdbcCommitter, JdbcWrite, Mode, Planned, Published, Spool, Staged};
use firesteel_sources::write::WritePlan;
use firesteel_spark_plans::Resolved;
use firesteel_spark_session::catalog::{Names, Table};
use firesteel_spark_session::connector::unsupported_operation;
use firesteel_spark_session::connector::{ColumnMatch, WriteMode, WriteRequest};
use firesteel_spark_session::{Query, StatementContext};
use firesteel_spark_settings::{Direction, check_no_lake_options};
use firesteel_spark_tree::{Condition, DataType, Field, Options, SaveMode};
use std::sync::Arc;

pub fn mode(mode: SaveMode) -> Mode {
    match mode {
        SaveMode::Append => Mode::Append,
        SaveMode::Overwrite => Mode::Overwrite,
        SaveMode::ErrorIfExists => Mode::ErrorIfExists,
        SaveMode::Ignore => Mode::Ignore,
    }
}

/// `df.write.format("jdbc").save()`. As in Spark, DataFrames that are cached from the table keep their rows.
pub fn save_jdbc(cx: &StatementContext<'_>, write: &WriteRequest) -> Result<(), Condition> {
    let input = cx.resolve(&write.input)?;
    // The lengths of a source's `VARCHAR` stay in the metadata: a union may have added longer strings.
    write_rows(cx, &input, input.fields(), &write.options, mode(write.mode.save_mode()), &write.partition_by)
        .map(drop)
}

/// `INSERT` and its relatives. Columns that it leaves out get the database's defaults.
pub fn insert_into_jdbc(
    cx: &StatementContext<'_>,
    write: &WriteRequest,
    table: &Table,
    own: &Options,
) -> Result<(), Condition> {
    // Spark applies the session's setting only to the tables of a database's catalog.
    let is_of_catalog = table.catalog_name().is_some_and(|name| jdbc_catalog(cx, name).is_some());
    let is_partial = match write.mode {
        WriteMode::OverwritePartitions { is_explicit } => is_explicit || is_of_catalog,
        WriteMode::OverwriteWhere(_) => true,
        _ => false,
    };
    if is_partial {
        let message = format!(
            "`{}` is a database's table, which is overwritten whole; use MERGE, or an overwrite without a \
             condition and with partitionOverwriteMode=static",
            table.name
        );
        return Err(Condition { message, ..unsupported_operation(table, "overwriting a part") });
    }

    let named: Vec<String> = match &write.columns {
        ColumnMatch::ByPosition(listed) => listed.clone(),
        _ => cx.resolve(&write.input)?.fields().into_iter().map(|field| field.name).collect(),
    };
    let is_named =
        |field: &&Field| named.is_empty() || named.iter().any(|name| cx.is_same_name(name, &field.name));
    let written = Table {
        schema: table.schema.iter().filter(is_named).cloned().map(Field::with_lengths_in_type).collect(),
        ..table.clone()
    };
    let input = cx.assigned_rows(write, &written)?;
    let mut options = jdbc_options_of(cx, own, &write.options);
    // It replaces the rows, and never the table.
    options.insert("truncate".to_owned(), "true".to_owned());
    write_jdbc(cx, &input, written.schema, &options, mode(write.mode.save_mode()), &[]).map(drop)
}

/// `TRUNCATE`, and a `DELETE` of all rows.
pub fn truncate_jdbc(
    cx: &StatementContext<'_>,
    table: &Table,
    own: &Options,
    given: &Options,
) -> Result<(), Condition> {
    let mut options = jdbc_options_of(cx, own, given);
    options.insert("truncate".to_owned(), "true".to_owned());
    let fields: Vec<Field> = table.schema.iter().cloned().map(Field::with_lengths_in_type).collect();
    write_jdbc(cx, &cx.resolve(&without_rows(fields.clone()))?, fields, &options, Mode::Overwrite, &[])
        .map(drop)
}

/// `fields` are those of `input`, as the table is to have them. In a transaction, the rows are only staged.
pub fn write_jdbc(
    cx: &StatementContext<'_>,
    input: &Resolved,
    fields: Vec<Field>,
    options: &Options,
    mode: Mode,
    partition_by: &[String],
) -> Result<Published, Condition> {
    let address = address_of(cx, Direction::Write, options)?;
    let published = write_rows(cx, input, fields, options, mode, partition_by)?;
    invalidate_caches(cx, address)?;
    Ok(published)
}

fn write_rows(
    cx: &StatementContext<'_>,
    input: &Resolved,
    fields: Vec<Field>,
    given: &Options,
    mode: Mode,
    partition_by: &[String],
) -> Result<Published, Condition> {
    // With these, an overwrite is meant to keep most rows.
    let narrowing = given.clone().into_iter().filter(|(name, _)| name.starts_with("replace"));
    check_no_lake_options("jdbc", &narrowing.collect())?;

    if let Some(options) = through_driver::parse(cx, given)? {
        return through_driver::write(cx, input, fields, options, &mode).map(|()| Published::default());
    }
    let options = &parse_jdbc(cx, Direction::Write, given)?;
    firesteel_spark_files::check_names(&fields, cx.functions.case_sensitive)?;
    if let Some(shadow) = firesteel_shadow::Shadow::current().filter(|_| options.is_recorded(&mode)) {
        return super::recording::record_rows(cx, shadow, input, given, options, mode)
            .map(|()| Published::default());
    }

    let ids = cx.session.settings(|settings| settings.write_ids.get::<WriteIds>());
    let planned = JdbcWrite::plan(options, fields, mode, partition_by, (cx.functions.conf.all(), &ids));
    let Planned { write, notices } = cx.wait(planned)?.map_err(condition)?;
    notices.into_iter().for_each(|notice| cx.engine.notify(notice));
    let Some(write) = write else { return Ok(Published::default()) };
    let defers = joins_transaction(cx, &write)?;
    cx.report_at_end(&input.observed)?;
    if write.needs_spool(defers) {
        let staged = vec![spool_rows(cx, input, write)?];
        if defers {
            keep_staged(cx, staged)?;
        } else {
            publish_jdbc(cx, staged)?;
        }
        return Ok(Published::default());
    }

    let (plan, committer) = JdbcCommitter::of_write(write, defers).map_err(condition)?;
    let published = run_jdbc(cx, input, plan, &committer)?;
    keep_staged(cx, committer.take_staged())?;
    Ok(published)
}

fn spool_rows(cx: &StatementContext<'_>, input: &Resolved, write: JdbcWrite) -> Result<Staged, Condition> {
    let mut spool = Spool::new(&write).map_err(condition)?;
    for batch in cx.run(cx.query(input.plan()?))? {
        spool.push(&batch?).map_err(condition)?;
    }
    Ok(Staged::spooled(write, spool))
}

/// `COMMIT`. It is a job, so that its progress is shown and it can be cancelled.
pub fn publish_jdbc(cx: &StatementContext<'_>, staged: Vec<Staged>) -> Result<(), Condition> {
    let nothing = cx.resolve(&without_rows(vec![Field::new("nothing", DataType::Integer, true)]))?;
    let (plan, committer) =
        JdbcCommitter::of_transaction(staged, Arc::clone(nothing.plan()?.schema().inner()));
    run_jdbc(cx, &nothing, plan, &committer).map(drop)
}

fn run_jdbc(
    cx: &StatementContext<'_>,
    input: &Resolved,
    write: WritePlan,
    committer: &JdbcCommitter,
) -> Result<Published, Condition> {
    let (plan, arrangement) = input.arranged(&Names::of(cx), &cx.functions)?;
    let in_order = firesteel_spark_plans::is_small(&plan, &cx.functions.conf);
    let plan = WritePlan { arrangement, ..write }.logical(plan);
    let ran = cx
        .run(Query { plan, in_order })
        .and_then(|mut batches| batches.try_for_each(|batch| batch.map(drop)));
    let published = committer.take_outcome().transpose().map_err(condition)?.unwrap_or_default();
    published.notices.iter().for_each(|notice| cx.engine.notify(notice.clone()));
    ran.map(|()| published)
}
