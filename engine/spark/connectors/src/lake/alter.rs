//! `ALTER TABLE` of an Iceberg or Paimon table. No data file changes: they know columns by their ids.

use super::write::begin_lake;
use crate::nested_columns::{add, locate, no_column};
use crate::row_level::commit_after;
use firesteel_lake::catalog::check_no_secrets;
use firesteel_lake::definition::{COMMENT, is_widened};
use firesteel_lake::error::invalid;
use firesteel_lake::{Definition, PartitionField, Transform};
use firesteel_spark_lakes::lake::OpenTable;
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::catalog::{change_properties, column_index, of_catalog};
use firesteel_spark_tree::{
    ColumnChange, Condition, DataType, Field, MetadataChange, NewColumn, PartitionTransform, TableChange,
};

pub fn alter_lake(cx: &StatementContext<'_>, open: OpenTable, change: &TableChange) -> Result<(), Condition> {
    let (name, format) = (open.table.name().to_owned(), open.format.name());
    let mut lake = begin_lake(cx, open, "ALTER")?;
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
        TableChange::AddColumns(added) => {
            for new in added {
                // `add` refuses a default, which the stored field would lose.
                let stored = lake
                    .open
                    .format
                    .new_columns(std::slice::from_ref(&new.field))
                    .pop()
                    .filter(|_| new.field.default_sql().is_none());
                add(&mut columns, &NewColumn { field: stored.unwrap_or(new.field.clone()), ..new.clone() })?;
            }
        }
        TableChange::AlterColumns(changes) => {
            for (column, change) in changes {
                let at = column_index(&name, &columns, column)?;
                columns[at] = changed(columns[at].clone(), change)?;
            }
        }
        TableChange::RenameColumn { column, to } => {
            let (fields, at) = locate(&mut columns, column).ok_or_else(|| no_column(column))?;
            fields[at].name.clone_from(to);
        }
        TableChange::DropColumns { columns: dropped, if_exists } => {
            for column in dropped {
                match locate(&mut columns, column) {
                    Some((fields, _)) if fields.len() == 1 => {
                        return Err(invalid(format!(
                            "`{}` is the last of its table or struct",
                            column.join(".")
                        )));
                    }
                    Some((fields, at)) => drop(fields.remove(at)),
                    None if *if_exists => {}
                    None => return Err(no_column(column)),
                }
            }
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
        TableChange::Unsupported(operation) => {
            return Err(Condition::unsupported(format!("{operation} of this {format} table")));
        }
        _ => return Err(Condition::unsupported(format!("this change of the {format} table {name}"))),
    }
    check_unique(&columns, cx.functions.case_sensitive)?;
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

fn changed(column: Field, change: &ColumnChange) -> Result<Field, Condition> {
    match change {
        ColumnChange::Comment(comment) => Ok(column.with_comment(comment)),
        ColumnChange::DropNotNull => Ok(Field { nullable: true, ..column }),
        ColumnChange::Default(_) => Err(Condition::unsupported("a DEFAULT in an Iceberg or Paimon table")),
        ColumnChange::Type(to) if to.simple_string() == column.data_type.simple_string() => Ok(column),
        ColumnChange::Type(to) if is_widened(&column.data_type, to) => {
            Ok(Field { data_type: to.clone(), ..column })
        }
        ColumnChange::Type(to) => {
            let message = format!(
                "`{}` cannot become {}: a type can only be widened, as from INT to BIGINT",
                column.name,
                to.sql()
            );
            Err(Condition::new("NOT_SUPPORTED_CHANGE_COLUMN", "0A000", message))
        }
    }
}
