//! What the modes and options of a write mean for a Delta table and its schema.

use super::begin;
use super::create::define;
use crate::lake::find_by_path;
use crate::row_level::trees::call;
use crate::write_options::flag;
use firesteel_delta::properties::TYPE_WIDENING;
use firesteel_delta::schema::DeltaSchema;
use firesteel_delta::{Delta, DeltaTable, FORMAT, Metadata, clustering};
use firesteel_lake::evolution::{OtherTypes, merged, of_query};
use firesteel_lake::{ColumnPath, LakeError, LakeFormat, LakeTable, Overwrite, Transaction};
use firesteel_spark_lakes::delta::schema::{self, PhysicalNames};
use firesteel_spark_lakes::lake::{RowCheck, SparkFormat};
use firesteel_spark_plans::Resolved;
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::connector::WriteMode;
use firesteel_spark_session::errors::ANALYSIS;
use firesteel_spark_settings::Direction;
use firesteel_spark_tree::{CLUSTER_BY, Condition, Expression, Field, Options, SaveMode};
use std::collections::BTreeSet;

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
    pub cluster_by: Vec<ColumnPath>,
    pub comment: Option<String>,
    /// Whether the columns and properties of a table that exists go, as in `CREATE OR REPLACE TABLE`.
    pub replaces_table: bool,
    /// What becomes of a column that has another type in the rows than in the table.
    pub other_types: OtherTypes,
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
            cluster_by: Vec::new(),
            replaces_table: false,
            other_types: OtherTypes::Refused,
        }
    }
}

pub(super) fn write_delta(
    cx: &StatementContext<'_>,
    input: &Resolved,
    path: &str,
    mut write: DeltaWrite<'_>,
) -> Result<(), Condition> {
    let options = write.options;
    cx.check_files(Direction::Write, Some(FORMAT), options)?;
    if let Some(names) = options.get(CLUSTER_BY) {
        write.cluster_by = names.lines().map(firesteel_spark_sql::parse_name).collect::<Result<_, _>>()?;
    }

    match (write.mode.save_mode(), find_by_path(cx, &Delta, path)?) {
        (SaveMode::Ignore, Some(_)) => return Ok(()),
        (SaveMode::ErrorIfExists, Some(open)) => {
            let message = format!(
                "{} exists; mode(\"overwrite\") replaces its rows, mode(\"append\") adds to them",
                open.table.name()
            );
            return Err(Condition::new("DELTA_PATH_EXISTS", "42K04", message));
        }
        _ => {}
    }

    let mut lake = begin(cx, path, write.operation)?;
    if !lake.claim_write_id(cx, options)? {
        return Ok(());
    }

    let info = &mut lake.transaction.info;
    info.user_metadata = options.get("usermetadata").cloned().or(info.user_metadata.take());
    info.parameters.insert("mode", format!("{:?}", write.mode.save_mode()));
    info.parameters.insert("partitionBy", serde_json::json!(write.partition_by).to_string());
    if let Some(sql) = options.get("replacewhere") {
        info.parameters.insert("predicate", sql.clone());
        write.replace_where =
            write.replace_where.into_iter().chain([cx.parse_sql(sql)?]).reduce(|a, b| call("and", [a, b]));
    }

    if !lake.open.table.exists() && write.replace_where.is_some() {
        // There is nothing to replace, and the condition only checks the rows.
        write.mode = WriteMode::Overwrite;
    }
    let overwrite = overwrite_scope(&write, &*DeltaTable::of(&lake.open.table)?)?;
    fit_metadata(cx, &mut lake.transaction, &input.fields(), &write, overwrite)?;
    check_has_data_column(&lake.transaction, &input.fields())?;
    if let Some(scope) = overwrite {
        lake.overwrite(cx, scope)?;
    }

    let check = write.replace_where.clone().map(|holds| {
        let message = "a row to be written does not meet the condition of replaceWhere";
        RowCheck {
            holds,
            error: Condition::new("DELTA_REPLACE_WHERE_MISMATCH", "44000", message).raised_as(ANALYSIS),
        }
    });
    lake.insert(cx, input, options, write.replace_where, Vec::from_iter(check))
}

/// `None` for an append, and with `replaceWhere`.
fn overwrite_scope(write: &DeltaWrite<'_>, table: &DeltaTable) -> Result<Option<Overwrite>, Condition> {
    let is_dynamic = matches!(write.mode, WriteMode::OverwritePartitions { .. });
    if write.mode.save_mode() != SaveMode::Overwrite {
        return match write.options.contains_key("replacewhere") {
            true => Err(invalid_option("replaceWhere needs mode(\"overwrite\")")),
            false => Ok(None),
        };
    }
    if table.snapshot.files().len() > 0 {
        table.check_removal()?;
    }
    let is_partitioned = !table.definition().partitioning.is_empty();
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
    if !transaction.base().exists() || write.replaces_table {
        return define(cx, transaction, &of_query(given), write);
    }

    let mut metadata = Metadata::clone(&DeltaTable::of(transaction.base())?.snapshot.metadata);
    let old = DeltaSchema::of(&metadata)?;
    let spelt = |fields: &[Field]| {
        BTreeSet::from_iter(fields.iter().map(|field| (field.name.clone(), field.data_type.simple_string())))
    };
    let overwrites_schema =
        overwrites_schema && (write.replace_where.is_none() || spelt(given) != spelt(&old.stored));
    let columns = if overwrites_schema {
        cx.authorize_path(
            transaction.base().location(),
            firesteel_sources::authorization::PathAccess::Removal,
        )?;
        if overwrite != Some(Overwrite::All) {
            return Err(invalid_option(
                "overwriteSchema replaces all rows; leave out replaceWhere and dynamic partitions",
            ));
        }
        metadata.partition_columns = write.partition_by.to_vec();
        schema::with_mapping_of(&old.stored, &of_query(given))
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

        let evolves =
            flag(write.options, "mergeschema")?.unwrap_or(Delta.evolves_by_default(&cx.functions.conf));
        // An evolution may widen a small integer, unless the write casts every value.
        let other_types = match write.other_types {
            // Spark would widen the column, so a cast must not round.
            OtherTypes::Cast if evolves && transaction.definition().is_on(TYPE_WIDENING) => {
                OtherTypes::Unrounded
            }
            other => other,
        };
        let merged = match merged(&old.stored, given, OtherTypes::Refused) {
            Ok(all) if evolves && other_types != OtherTypes::Cast => Ok(all),
            _ => merged(&old.stored, given, other_types),
        };
        let merged = merged.map_err(|message| Delta.condition(LakeError::IncompatibleTypes, message))?;
        if merged == old.stored {
            return Ok(());
        }
        if !evolves {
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
    transaction.set_definition(metadata.definition()?)?;

    if overwrites_schema {
        // The columns may have new physical names.
        let mut kept = DeltaTable::of(transaction.base())?.snapshot.clustering_columns()?;
        let is_there = |name: &String| columns.iter().any(|column| column.name.eq_ignore_ascii_case(name));
        if !metadata.partition_columns.is_empty()
            || !kept.iter().all(|path| path.first().is_some_and(is_there))
        {
            kept.clear();
        }
        clustering::cluster_by(
            transaction,
            if write.cluster_by.is_empty() { kept } else { write.cluster_by.clone() },
        )?;
    }
    Ok(())
}

fn check_has_data_column(transaction: &Transaction, given: &[Field]) -> Result<(), Condition> {
    let partitioning = &transaction.definition().partitioning;
    if given
        .iter()
        .all(|column| partitioning.iter().any(|field| field.name.eq_ignore_ascii_case(&column.name)))
    {
        let message = "the rows need a column that the table is not partitioned by";
        return Err(Condition::new("DELTA_NON_PARTITION_COLUMN_ABSENT", "KD005", message).raised_as(ANALYSIS));
    }
    Ok(())
}

fn invalid_option(message: &str) -> Condition {
    Delta.condition(LakeError::IllegalOption, message.to_owned())
}
