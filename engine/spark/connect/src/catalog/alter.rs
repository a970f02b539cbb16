//! Changes of tables and views that exist.

use super::answers::Arguments;
use super::{Definition, Table, TableName, columns, not_a_table, not_a_view};
use crate::planner::Planner;
use crate::tables::stored;
use firesteel_sources::catalog::{Properties, TableKind, TableMetadata};
use firesteel_sources::files::hive;
use firesteel_spark_tree::{
    Condition, DataType, Field, MetadataChange, TableChange, TableDefinition, ViewDefinition,
};

impl Planner<'_> {
    /// `says_view`: the statement is `ALTER VIEW`.
    pub fn alter_table(
        &self,
        name: &[String],
        says_view: bool,
        change: TableChange,
    ) -> Result<(), Condition> {
        let table = self.table(name)?;
        if says_view && !table.is_view() {
            return Err(not_a_view(&table.name, "ALTER VIEW", "ALTER TABLE"));
        }
        let Definition::Stored(catalog, metadata) = &table.definition else {
            return self.alter_temporary(name, &table, change);
        };
        let name = self.qualify(name)?;
        match &change {
            TableChange::Rename(to) => {
                let to = self.new_name(&name, to)?;
                self.in_catalog(catalog.rename_table(metadata, to))?;
                self.forget(&table)
            }
            TableChange::SetQuery { text, .. } => self.set_query(&name, text),
            TableChange::Metadata(MetadataChange::SetLocation(path)) => {
                let path = self.location(path)?;
                self.update(&name, |old| moved(old, &path))
            }
            TableChange::Metadata(change) => self.update(&name, |old| {
                let mut new = old.clone();
                change_properties(change, &mut new.properties, &mut new.comment).map(|()| new)
            }),
            // Files that are there lack the new columns, which so are NULL.
            TableChange::AddColumns(added) => self.update(&name, |old| {
                let files =
                    old.files().ok_or_else(|| not_a_table(&old.name, "ADD COLUMNS", "ALTER VIEW … AS"))?;
                let schema = stored(&[columns(old)?, added.clone()].concat(), &files.partition_by);
                firesteel_spark_files::check_names(&schema, self.functions.case_sensitive)?;
                Ok(with_columns(old, schema))
            }),
            TableChange::SetColumnComment { column, comment } => self.update(&name, |old| {
                let mut schema = columns(old)?;
                let at = super::describe::column_index(&old.name, &schema, column)?;
                schema[at] = schema[at].clone().with_comment(comment);
                Ok(with_columns(old, schema))
            }),
        }
    }

    /// The last part of `to`, whose other parts have to be those of `from`.
    fn new_name<'n>(&self, from: &TableName, to: &'n [String]) -> Result<&'n str, Condition> {
        match to {
            [name] => Ok(name),
            [.., name] if self.qualify(to)?.database == from.database => Ok(name),
            _ => Err(other_database(&from.name)),
        }
    }

    fn alter_temporary(&self, name: &[String], view: &Table, change: TableChange) -> Result<(), Condition> {
        match change {
            TableChange::Rename(to) => match to.split_last() {
                Some((to, database))
                    if database.iter().all(|part| Some(part) == view.database.as_ref())
                        && database.len() < 2 =>
                {
                    self.add_temporary(Table { name: to.clone(), ..view.clone() }, false)?;
                    self.drop_temporary(name);
                    Ok(())
                }
                _ => Err(other_database(&view.name)),
            },
            TableChange::SetQuery { query, text } => self.create_view(ViewDefinition {
                name: vec![view.name.clone()],
                columns: Vec::new(),
                query: *query,
                text,
                comment: view.comment.clone(),
                properties: Properties::new(),
                schema_mode: None,
                temporary: true,
                global: view.database.is_some(),
                replace: true,
                if_not_exists: false,
            }),
            _ => Err(Condition::unsupported("this change of a temporary view")
                .instead("RENAME TO, and ALTER VIEW … AS")),
        }
    }
}

fn other_database(name: &str) -> Condition {
    let message =
        format!("`{name}` can only be renamed within its database; CREATE TABLE … AS copies it to another");
    Condition::new("RENAME_TABLE_SOURCE_DESTINATION_DATABASE_MISMATCH", "3F000", message)
        .raised_as("org.apache.spark.sql.AnalysisException")
}

fn with_columns(table: &TableMetadata, columns: Vec<Field>) -> TableMetadata {
    TableMetadata { schema: DataType::Struct(columns).json(), ..table.clone() }
}

/// A managed table would later delete files that were never its own.
fn moved(table: &TableMetadata, location: &str) -> Result<TableMetadata, Condition> {
    let mut table = table.clone();
    match &mut table.kind {
        TableKind::Table(files) if !files.is_managed => location.clone_into(&mut files.location),
        _ => {
            return Err(Condition::unsupported("SET LOCATION of a view or of a managed table")
                .instead("CREATE TABLE … LOCATION, which declares an external table"));
        }
    }
    Ok(table)
}

/// Leaves a new location to the caller.
pub fn change_properties(
    change: &MetadataChange,
    properties: &mut Properties,
    comment: &mut Option<String>,
) -> Result<(), Condition> {
    match change {
        MetadataChange::SetProperties(new) => {
            reserved(new)?;
            properties.extend(new.clone());
            *comment = properties.remove("comment").or(comment.take());
        }
        MetadataChange::UnsetProperties(keys) => {
            properties.retain(|key, _| !keys.contains(key));
            comment.take_if(|_| keys.iter().any(|key| key == "comment"));
        }
        MetadataChange::SetComment(new) => comment.clone_from(new),
        MetadataChange::SetLocation(_) => {}
    }
    Ok(())
}

/// Refuses properties that look as if they did what clauses do.
pub fn reserved(properties: &Properties) -> Result<(), Condition> {
    match [("location", "LOCATION"), ("provider", "USING")]
        .into_iter()
        .find(|(key, _)| properties.contains_key(*key))
    {
        Some((key, clause)) => {
            Err(Condition::unsupported(format!("the property `{key}`"))
                .instead(&format!("the clause {clause}")))
        }
        None => Ok(()),
    }
}

pub fn drop_partition(planner: &Planner<'_>, table: &Table, arguments: &Arguments) -> Result<(), Condition> {
    if !table.files().is_some_and(|files| files.is_managed) {
        return Err(Condition::unsupported("DROP PARTITION of a view or of an external table")
            .instead("removing the directory"));
    }
    let mut partitions = planner.partitions(table)?;
    for (name, value) in
        arguments.iter().filter_map(|(key, value)| Some((key.strip_prefix("partition.")?, value)))
    {
        let column = table.partition_by().iter().find(|column| column.to_lowercase() == name);
        let column = column.ok_or_else(|| {
            Condition::new(
                "NON_PARTITION_COLUMN",
                "42000",
                format!("`{name}` is no partition of {}", table.name),
            )
        })?;
        let directory = firesteel_spark_files::directory(column, Some(value));
        partitions.retain(|partition| partition.split('/').any(|part| hive::is_same(part, &directory)));
    }
    if partitions.is_empty() && arguments.get("if_exists").is_none_or(|flag| flag != "true") {
        return Err(Condition::new(
            "PARTITIONS_NOT_FOUND",
            "428FT",
            format!("{} has no such partition", table.name),
        ));
    }
    partitions.iter().try_for_each(|partition| planner.delete_rows(table, Some(partition)))
}

/// `CREATE TABLE … LIKE`: `new` with the columns, format and partitions of `like`.
pub fn like(new: TableDefinition, like: &Table) -> TableDefinition {
    TableDefinition {
        schema: Some(DataType::Struct(like.schema.clone())),
        format: new.format.or_else(|| like.files().map(|files| files.format.clone())),
        options: like.files().map(|files| files.options.clone()).unwrap_or_default(),
        partition_by: like.partition_by().to_vec(),
        ..new
    }
}
