//! `ALTER TABLE` of an Iceberg or Paimon table. No data file changes: they know columns by their ids.

use super::write::begin_lake;
use crate::nested_columns::{change_columns, follow_in_properties};
use crate::row_level::commit_after;
use firesteel_lake::catalog::check_no_secrets;
use firesteel_lake::definition::{COMMENT, is_widened};
use firesteel_lake::error::invalid;
use firesteel_lake::{Definition, PartitionField, Transform};
use firesteel_spark_lakes::lake::OpenTable;
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::catalog::{change_properties, of_catalog};
use firesteel_spark_tree::{
    ColumnChange, Condition, DataType, Field, MetadataChange, PartitionTransform, TableChange,
};

pub fn alter_lake(cx: &StatementContext<'_>, open: OpenTable, change: &TableChange) -> Result<(), Condition> {
    let mut lake = begin_lake(cx, open, "ALTER")?;
    lake.check_writers_for(cx, change)?;
    let mut definition = Definition::clone(lake.transaction.definition());
    let mut columns = definition.columns.clone();
    match change {
        TableChange::Metadata(change) => {
            if let MetadataChange::SetProperties(new) = change {
                check_no_secrets(new).map_err(of_catalog)?;
            }
            let mut comment = definition.properties.remove(COMMENT);
            change_properties(change, &mut definition.properties, &mut comment)?;
            definition.properties.extend(comment.map(|comment| (COMMENT.to_owned(), comment)));
        }
        TableChange::PartitionField { dropped, added } => {
            dropped.iter().try_for_each(|field| drop_partition_field(&mut definition, field))?;
            if let Some((field, name)) = added {
                // Earlier specs may have the usual name with another width.
                let usual = definition.partition_field(field)?.name;
                definition.add_partition_field(
                    field,
                    name.clone().or(field.width.map(|width| format!("{usual}_{width}"))),
                )?;
            }
        }
        _ => change_columns(lake.open.format, lake.open.table.name(), &mut columns, change, widened)?,
    }
    check_unique(&columns, cx.functions.case_sensitive)?;
    follow_in_properties(&mut definition.properties, change);
    definition.set_columns(columns);
    lake.transaction.set_definition(definition)?;
    commit_after(cx, &mut lake, |_| Ok(()))
}

fn check_unique(fields: &[Field], case_sensitive: bool) -> Result<(), Condition> {
    let repeats = |part: &DataType| matches!(part, DataType::Struct(inner) if firesteel_spark_files::check_names(inner, case_sensitive).is_err());
    match fields.iter().find(|field| field.data_type.contains(&repeats)) {
        Some(field) => Err(Condition::new(
            "FIELD_ALREADY_EXISTS",
            "42710",
            format!("`{}` would have two fields of one name", field.name),
        )),
        None => firesteel_spark_files::check_names(fields, case_sensitive),
    }
}

/// By its name, or by its transform.
fn drop_partition_field(definition: &mut Definition, given: &PartitionTransform) -> Result<(), Condition> {
    let (meant, before) = (definition.partition_field(given).ok(), definition.partitioning.len());
    let is_it = |field: &PartitionField| {
        let by_name = *given == PartitionTransform::identity(vec![field.name.clone()])
            && field.transform != Transform::Void;
        by_name
            || meant.as_ref().is_some_and(|meant| {
                (meant.source_id, &meant.transform) == (field.source_id, &field.transform)
            })
    };
    definition.partitioning.retain(|field| !is_it(field));
    match definition.partitioning.len() < before {
        true => Ok(()),
        false => Err(invalid(format!(
            "the table has no such partition field; it is partitioned by ({})",
            definition.partitioning_sql().join(", ")
        ))),
    }
}

fn widened(column: Field, change: &ColumnChange) -> Result<Field, Condition> {
    if let ColumnChange::Move(_) = change {
        return Err(Condition::unsupported("ALTER COLUMN ... FIRST | AFTER of this table"));
    }
    let ColumnChange::Type(to) = change else {
        return Err(Condition::unsupported("a DEFAULT in an Iceberg or Paimon table"));
    };
    if is_widened(&column.data_type, to) {
        return Ok(Field { data_type: to.clone(), ..column });
    }

    let message = format!(
        "`{}` cannot become {}: a type can only be widened, as from INT to BIGINT",
        column.name,
        to.sql()
    );
    Err(Condition::new("NOT_SUPPORTED_CHANGE_COLUMN", "0A000", message))
}
