//! Changes of tables that are there.

use super::answers::Arguments;
use super::{Rows, Table};
use crate::planner::Planner;
use crate::tables::stored;
use firesteel_spark_tree::{Condition, DataType};

/// Files that are there lack the new columns, which so are NULL.
pub fn add_columns(planner: &Planner<'_>, table: &Table, columns: &str) -> Result<(), Condition> {
    let (Rows::Files { partition_by, .. }, DataType::Struct(columns)) =
        (&table.rows, DataType::from_json(columns)?)
    else {
        return Err(Condition::unsupported("ADD COLUMNS of a view").instead("CREATE OR REPLACE VIEW"));
    };
    let schema = stored(&[table.schema.clone(), columns].concat(), partition_by);
    firesteel_spark_files::check_names(&schema, planner.functions.case_sensitive)?;
    planner.add_table(Table { schema, ..table.clone() })
}

pub fn drop_partition(
    planner: &Planner<'_>,
    name: &[String],
    table: &Table,
    arguments: &Arguments,
) -> Result<(), Condition> {
    let Rows::Files { path, partition_by, is_managed: true, .. } = &table.rows else {
        return Err(Condition::unsupported("DROP PARTITION of a table whose files are its user's")
            .instead("removing the directory"));
    };
    let mut partitions = planner.partitions(name)?;
    for (name, value) in
        arguments.iter().filter_map(|(key, value)| Some((key.strip_prefix("partition.")?, value)))
    {
        let column = partition_by.iter().find(|column| column.to_lowercase() == name);
        let column = column.ok_or_else(|| {
            Condition::new(
                "NON_PARTITION_COLUMN",
                "42000",
                format!("`{name}` is no partition of {}", table.name),
            )
        })?;
        let directory = firesteel_spark_files::directory(column, Some(value));
        partitions.retain(|partition| partition.split('/').any(|part| part == directory));
    }
    if partitions.is_empty() && arguments.get("if_exists").is_none_or(|flag| flag != "true") {
        return Err(Condition::new(
            "PARTITIONS_NOT_FOUND",
            "428FT",
            format!("{} has no such partition", table.name),
        ));
    }
    partitions.iter().try_for_each(|partition| planner.remove(&format!("{path}/{partition}")))
}

pub fn create_like(
    planner: &Planner<'_>,
    name: &[String],
    like: &Table,
    arguments: &Arguments,
) -> Result<(), Condition> {
    let (format, options, partitions) = match like.rows.clone() {
        Rows::Files { format, options, partition_by, .. } => (Some(format), options, partition_by),
        Rows::View(_) => Default::default(),
    };
    let (format, path) = (arguments.get("format").cloned().or(format), arguments.get("path").cloned());
    let mut table =
        planner.new_table(name, Some(stored(&like.schema, &partitions)), format, options, path, None)?;
    if let Rows::Files { partition_by, .. } = &mut table.rows {
        *partition_by = partitions;
    }
    planner.add_table(table)
}
