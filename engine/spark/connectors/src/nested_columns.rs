//! Columns and their fields by their paths, for `ALTER TABLE` of lake tables. Pure.

use firesteel_lake::LakeError;
use firesteel_lake::Properties;
use firesteel_lake::definition::index_of;
use firesteel_lake::evolution::rename_in_properties;
use firesteel_spark_lakes::lake::SparkFormat;
use firesteel_spark_session::catalog::column_index;
use firesteel_spark_tree::{
    ColumnChange, ColumnPosition, Condition, DataType, Field, NewColumn, TableChange,
};

/// Adds, alters, renames or drops columns, and refuses any other change. `alter` gets what formats differ
/// in: another type, place or default.
pub fn change_columns(
    format: &dyn SparkFormat,
    table: &str,
    columns: &mut Vec<Field>,
    change: &TableChange,
    alter: impl Fn(Field, &ColumnChange) -> Result<Field, Condition>,
) -> Result<(), Condition> {
    match change {
        TableChange::AddColumns(added) => added.iter().try_for_each(|new| add(format, columns, new))?,
        TableChange::AlterColumns(changes) => {
            for (name, change) in changes {
                let at = column_index(table, columns, name)?;
                let column = columns[at].clone();
                let declared = column.clone().with_lengths_in_type().data_type;
                columns[at] = match change {
                    ColumnChange::Comment(comment) => column.with_comment(comment),
                    ColumnChange::Move(position) => {
                        let moved = alter(columns.remove(at), change)?;
                        columns.insert(index_at(columns, position)?, moved);
                        continue;
                    }
                    ColumnChange::DropNotNull => Field { nullable: true, ..column },
                    ColumnChange::Type(to) if to.simple_string() == declared.simple_string() => column,
                    ColumnChange::Type(_) | ColumnChange::Default(_) => alter(column, change)?,
                };
            }
        }
        TableChange::RenameColumn { column, to } => {
            let (fields, at) = locate(columns, column).ok_or_else(|| no_column(column))?;
            fields[at].name.clone_from(to);
        }
        TableChange::DropColumns { columns: dropped, if_exists } => {
            for column in dropped {
                match locate(columns, column) {
                    Some((fields, _)) if fields.len() == 1 => {
                        let message = format!("`{}` is the last of its table or struct", column.join("."));
                        return Err(format.condition(LakeError::NoColumns, message));
                    }
                    Some((fields, at)) => drop(fields.remove(at)),
                    None if *if_exists => {}
                    None => return Err(no_column(column)),
                }
            }
        }
        TableChange::Unsupported(operation) => {
            return Err(Condition::unsupported(format!("{operation} of this {} table", format.name())));
        }
        _ => {
            return Err(Condition::unsupported(format!(
                "this change of the {} table {table}",
                format.name()
            )));
        }
    }
    Ok(())
}

fn add(
    format: &dyn SparkFormat,
    columns: &mut Vec<Field>,
    NewColumn { parent, field, position }: &NewColumn,
) -> Result<(), Condition> {
    if !field.nullable || field.default_sql().is_some() {
        let what =
            format!("adding `{}` with NOT NULL or DEFAULT, which the rows that are there lack,", field.name);
        return Err(Condition::unsupported(what));
    }
    let fields = fields_of(columns, parent).ok_or_else(|| no_column(parent))?;
    let at = index_at(fields, position)?;
    fields.splice(at..at, format.new_columns(std::slice::from_ref(field)));
    Ok(())
}

fn index_at(fields: &[Field], position: &ColumnPosition) -> Result<usize, Condition> {
    Ok(match position {
        ColumnPosition::First => 0,
        ColumnPosition::After(name) => {
            index_of(fields, name).ok_or_else(|| no_column(std::slice::from_ref(name)))? + 1
        }
        ColumnPosition::Last => fields.len(),
    })
}

/// The fields among which the named one is, and its index.
fn locate<'f>(columns: &'f mut Vec<Field>, path: &[String]) -> Option<(&'f mut Vec<Field>, usize)> {
    let (name, parent) = path.split_last()?;
    let fields = fields_of(columns, parent)?;
    let at = index_of(fields, name)?;
    Some((fields, at))
}

/// The fields of the struct at this path, which may lead through arrays and maps.
fn fields_of<'f>(columns: &'f mut Vec<Field>, path: &[String]) -> Option<&'f mut Vec<Field>> {
    let Some((name, mut rest)) = path.split_first() else { return Some(columns) };
    let at = index_of(columns, name)?;
    let mut inner = &mut columns[at].data_type;
    loop {
        inner = match (inner, rest.first().map(|part| part.to_lowercase()).as_deref()) {
            (DataType::Struct(fields), _) => return fields_of(fields, rest),
            (DataType::Array { element: part, .. }, Some("element"))
            | (DataType::Map { key: part, .. }, Some("key"))
            | (DataType::Map { value: part, .. }, Some("value")) => part,
            _ => return None,
        };
        rest = &rest[1..];
    }
}

fn no_column(path: &[String]) -> Condition {
    Condition::new(
        "UNRESOLVED_COLUMN.WITHOUT_SUGGESTION",
        "42703",
        format!("the table has no column `{}`", path.join(".")),
    )
}

/// Applies a change of columns to the table properties that name them.
pub fn follow_in_properties(properties: &mut Properties, change: &TableChange) {
    match change {
        TableChange::RenameColumn { column, to } => rename_in_properties(properties, column, Some(to)),
        TableChange::DropColumns { columns, .. } => {
            columns.iter().for_each(|column| rename_in_properties(properties, column, None))
        }
        _ => {}
    }
}
