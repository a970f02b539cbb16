//! Columns and their fields by their paths, for `ALTER TABLE` of lake tables. Pure.

use firesteel_lake::definition::index_of;
use firesteel_spark_tree::{ColumnPosition, Condition, DataType, Field, NewColumn};

pub fn add(
    columns: &mut Vec<Field>,
    NewColumn { parent, field, position }: &NewColumn,
) -> Result<(), Condition> {
    if !field.nullable || field.default_sql().is_some() {
        let what =
            format!("adding `{}` with NOT NULL or DEFAULT, which the rows that are there lack,", field.name);
        return Err(Condition::unsupported(what));
    }
    let fields = fields_of(columns, parent).ok_or_else(|| no_column(parent))?;
    let at = match position {
        ColumnPosition::First => 0,
        ColumnPosition::After(name) => {
            index_of(fields, name).ok_or_else(|| no_column(std::slice::from_ref(name)))? + 1
        }
        ColumnPosition::Last => fields.len(),
    };
    fields.insert(at, field.clone());
    Ok(())
}

/// The fields among which the named one is, and its index.
pub fn locate<'f>(columns: &'f mut Vec<Field>, path: &[String]) -> Option<(&'f mut Vec<Field>, usize)> {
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

pub fn no_column(path: &[String]) -> Condition {
    Condition::new(
        "UNRESOLVED_COLUMN.WITHOUT_SUGGESTION",
        "42703",
        format!("the table has no column `{}`", path.join(".")),
    )
}
