//! Changes of tables and views that exist.

use super::clustering::{forget_cluster_by, record_clustering};
use super::{Table, TableName, column_index, columns, not_a_table, not_a_view};
use crate::context::StatementContext;
use firesteel_sources::authorization::Privilege;
use firesteel_sources::catalog::{PARTITION_LIST, Properties, TableKind, TableMetadata};
use firesteel_spark_tree::{
    ColumnChange, ColumnPosition, Condition, DataType, Field, MetadataChange, PartitionTransform,
    TableChange, TableDefinition, ViewDefinition,
};

impl StatementContext<'_> {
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
        if table.is_temporary() {
            return self.alter_temporary(name, &table, change);
        }
        self.check_no_transaction("ALTER")?;
        self.authorize(&table, Privilege::Manage)?;
        if matches!(change, TableChange::Rename(_) | TableChange::Metadata(MetadataChange::SetLocation(_))) {
            self.authorize_removal(&table)?;
        }

        match change {
            TableChange::Rename(to) => {
                self.open(&table).rename(self, &to)?;
                self.forget(&table)
            }
            TableChange::Metadata(MetadataChange::SetLocation(_)) => self.alter_entry(&table, change),
            _ if table.is_view() => self.alter_entry(&table, change),
            TableChange::AddColumns(ref added) => {
                let format = table.files().map_or("parquet", |files| &files.format);
                self.check_collations(
                    self.connectors().of_format(format),
                    added.iter().map(|new| &new.field),
                )?;
                self.open(&table).alter(self, change)
            }
            _ => self.open(&table).alter(self, change),
        }
    }

    pub fn rename_entry(&self, table: &Table, to: &[String]) -> Result<(), Condition> {
        let name = table.stored_name()?;
        let to = self.new_name(&name, to)?;
        self.in_catalog(name.catalog.rename_table(&self.as_stored(table)?, to))?;

        if firesteel_shadow::Shadow::current().is_some()
            && let Some(renamed) = self.in_catalog(name.catalog.load_table(&name.database, to))?
        {
            self.note_changed_table(&renamed)?;
        }
        Ok(())
    }

    /// For a view, or a table of which only the catalog knows the columns and properties.
    pub fn alter_entry(&self, table: &Table, change: TableChange) -> Result<(), Condition> {
        let name = table.stored_name()?;
        if matches!(&change, TableChange::Metadata(change) if crate::hive_tables::makes_external(table, change))
        {
            self.check_marked_external(&name)?;
        }

        match &change {
            TableChange::Rename(to) => self.rename_entry(table, to),
            TableChange::SetQuery { text, .. } => self.set_query(&name, text),
            TableChange::Metadata(MetadataChange::SetLocation(path)) => {
                let path = self.location(path)?;
                self.update(&name, |old| moved(old, &path))
            }
            TableChange::Metadata(change) if crate::hive_tables::changes_serde(table, change) => {
                Err(of_plain_files(table, "changing a property of the SerDe"))
            }
            TableChange::Metadata(change) => self.update(&name, |old| {
                let mut new = old.clone();
                change_properties(change, &mut new.properties, &mut new.comment)?;
                crate::hive_tables::follow_in_options(change, &mut new);
                Ok(new)
            }),
            TableChange::AddColumns(added) => {
                if added.iter().any(|new| !new.parent.is_empty() || new.position != ColumnPosition::Last) {
                    return Err(of_plain_files(
                        table,
                        "ADD COLUMN of a nested field, or with FIRST or AFTER",
                    ));
                }
                self.add_columns(&name, table, &Vec::from_iter(added.iter().map(|new| new.field.clone())))
            }
            TableChange::AlterColumns(changes) => self.alter_columns(&name, table, changes),
            TableChange::ClusterBy(cluster_by) => self.update(&name, |old| {
                let mut new = old.clone();
                forget_cluster_by(&mut new.properties);
                record_clustering(&mut new.properties, &columns(old)?, None, cluster_by).map(|()| new)
            }),
            TableChange::SetSchemaMode(mode) => self.update(&name, |old| {
                let mut new = old.clone();
                if let TableKind::View(view) = &mut new.kind {
                    view.schema_mode.clone_from(mode);
                }
                Ok(new)
            }),
            TableChange::RenameColumn { .. } => Err(of_plain_files(table, "RENAME COLUMN")),
            TableChange::DropColumns { .. } => Err(of_plain_files(table, "DROP COLUMN")),
            TableChange::PartitionField { .. } => Err(of_plain_files(table, "PARTITION FIELD")),
            TableChange::AddConstraint { .. } => Err(of_plain_files(table, "ADD CONSTRAINT")),
            TableChange::DropConstraint { .. } => Err(of_plain_files(table, "DROP CONSTRAINT")),
            TableChange::Unsupported(operation) => Err(of_plain_files(table, operation)),
        }
    }

    /// Files that are there lack the new columns, which read as their defaults.
    fn add_columns(&self, name: &TableName, table: &Table, added: &[Field]) -> Result<(), Condition> {
        let files =
            table.files().ok_or_else(|| not_a_table(&table.name, "ADD COLUMNS", "ALTER VIEW … AS"))?;
        table.check_supported()?;
        if table.is_in_metastore() && added.iter().any(|field| field.default_sql().is_some()) {
            return Err(Condition::unsupported("adding a column with a DEFAULT in a metastore")
                .instead("ADD COLUMN, then SET DEFAULT"));
        }
        let defaults = self.existence_defaults(&files.location, added)?;
        self.update(name, |old| {
            let mut schema = columns(old)?;
            let partitions = schema.len().saturating_sub(files.partition_by.len());
            schema.splice(partitions..partitions, self.declared_columns(added, &[]));
            firesteel_spark_files::check_names(&schema, self.functions.case_sensitive)?;
            let mut new = with_columns(old, schema);
            new.properties.extend(defaults.clone());
            Ok(new)
        })
    }

    fn alter_columns(
        &self,
        name: &TableName,
        table: &Table,
        changes: &[(String, ColumnChange)],
    ) -> Result<(), Condition> {
        let changed = |mut schema: Vec<Field>| {
            for (column, change) in changes {
                let at = column_index(&table.name, &schema, column)?;
                schema[at] = changed_column(table, schema[at].clone(), change)?;
            }
            Ok::<_, Condition>(schema)
        };
        changed(table.schema.clone())?.iter().try_for_each(|field| self.check_default(field).map(drop))?;
        self.update(name, |old| Ok(with_columns(old, changed(columns(old)?)?)))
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
            TableChange::AlterColumns(_)
            | TableChange::AddColumns(_)
            | TableChange::RenameColumn { .. }
            | TableChange::DropColumns { .. }
            | TableChange::Unsupported(_) => Err(not_a_table(&view.name, "ALTER TABLE", "ALTER VIEW … AS")),
            _ => Err(Condition::unsupported("this change of a temporary view")
                .instead("RENAME TO, and ALTER VIEW … AS")),
        }
    }
}

fn of_plain_files(table: &Table, operation: &str) -> Condition {
    let message = format!(
        "`{}` is a table of plain files, which does not support {operation}; CREATE OR REPLACE TABLE … AS SELECT rewrites it",
        table.name
    );
    Condition::new("UNSUPPORTED_FEATURE.TABLE_OPERATION", "0A000", message)
        .raised_as("org.apache.spark.sql.AnalysisException")
        .with("tableName", format!("`{}`", table.name))
        .with("operation", operation)
}

fn changed_column(table: &Table, field: Field, change: &ColumnChange) -> Result<Field, Condition> {
    match change {
        ColumnChange::Comment(comment) => Ok(field.with_comment(comment)),
        _ if table.is_view() => Err(not_a_table(&table.name, "ALTER COLUMN", "ALTER VIEW … AS")),
        ColumnChange::Move(_) => Err(of_plain_files(table, "ALTER COLUMN ... FIRST | AFTER")),
        ColumnChange::DropNotNull => Err(of_plain_files(table, "ALTER COLUMN ... DROP NOT NULL")),
        ColumnChange::Default(sql) => Ok(field.with_default(sql.as_deref())),
        ColumnChange::Type(to) if to.simple_string() == field.data_type.simple_string() => Ok(field),
        ColumnChange::Type(to) => {
            let message = format!(
                "the files of `{}` have `{}` as {}, not as {}; CREATE OR REPLACE TABLE … AS SELECT rewrites them",
                table.name,
                field.name,
                field.data_type.sql(),
                to.sql()
            );
            Err(Condition::new("NOT_SUPPORTED_CHANGE_COLUMN", "0A000", message))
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
    // In Spark they would stay where they are, and here they can only lie below the table.
    if table.properties.get(PARTITION_LIST).is_some_and(|list| !list.is_empty()) {
        return Err(Condition::unsupported("SET LOCATION of a table that has partitions")
            .instead("CREATE OR REPLACE TABLE … LOCATION, followed by MSCK REPAIR TABLE"));
    }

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

/// `CREATE TABLE … LIKE`: `new` with the columns, format and partitions of `like`.
pub fn like(
    cx: &StatementContext<'_>,
    mut new: TableDefinition,
    like: &Table,
) -> Result<TableDefinition, Condition> {
    let is_own =
        |format: &String| like.files().is_some_and(|files| files.format.eq_ignore_ascii_case(format));
    let mut columns = like.schema.clone();
    if new.format.as_ref().is_none_or(is_own) && !new.is_hive_serde {
        let declaration = cx.open(like).declaration(cx)?;
        columns = declaration.columns;
        for (key, value) in declaration.properties {
            new.properties.entry(key).or_insert(value);
        }
    }

    // That a view's column has no NULL is no constraint that anybody has declared.
    if like.is_view() {
        columns = crate::tables::stored(&columns, &[]);
    }

    let mut new = TableDefinition {
        schema: Some(DataType::Struct(columns)),
        is_hive_serde: new.is_hive_serde || new.format.is_none() && like.is_hive_serde(),
        format: new.format.or_else(|| like.files().map(|files| files.format.clone())),
        options: like.files().map(|files| files.options.clone()).unwrap_or_default(),
        buckets: like.buckets(),
        ..new
    };
    let field = |part: &String| match column_index(&like.name, &like.schema, part) {
        Ok(_) => Ok(PartitionTransform::identity(vec![part.clone()])),
        Err(_) => PartitionTransform::try_from(firesteel_spark_sql::parse_expression(part)?),
    };
    new.set_partitioning(like.partition_by().iter().map(field).collect::<Result<_, _>>()?);
    Ok(new)
}
