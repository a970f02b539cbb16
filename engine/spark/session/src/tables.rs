//! The entries of tables: how they are declared, emptied and dropped.

use crate::catalog::{
    Definition, Table, TableName, exists, no_table, not_a_view, of_catalog, record_clustering, reserved,
    same_kind,
};
use crate::connector::Connector;
use crate::context::{StatementContext, invalid_location};
use firesteel_sources::catalog::{HIVE_SERDE, TableFiles, TableKind, TableMetadata};
use firesteel_sources::files::scheme::check_scheme;
use firesteel_sources::warehouse::normalized;
use firesteel_sources::warehouse::{ReplacedTable, says_external};
use firesteel_spark_tree::{Condition, DataType, Field, Node, Options, SaveMode, TableDefinition};

pub const ENFORCE_NOT_NULL: &str = "spark.sql.fileSource.insert.enforceNotNull";

impl StatementContext<'_> {
    /// `CREATE TABLE`, with a query or without.
    pub fn create_table(&self, mut new: TableDefinition) -> Result<(), Condition> {
        if new.temporary_view {
            return self.create_view_of_files(new);
        }
        if let Some((location, path)) = new.location.as_ref().zip(new.options.get("path"))
            && location.trim_end_matches('/') != path.trim_end_matches('/')
        {
            let message =
                "the table has a LOCATION, and the option `path` names another; leave one of them out";
            return Err(Condition::new("_LEGACY_ERROR_TEMP_0032", "42000", message)
                .raised_as("org.apache.spark.sql.catalyst.parser.ParseException"));
        }
        self.apply_hive_default(&mut new)?;
        crate::hive_tables::resolve_format(&mut new)?;
        self.qualify_location(&mut new)?;
        if new.must_exist && self.find_stored(&new.name)?.is_none() {
            let missing = no_table(&new.name);
            let message = format!("{}. CREATE OR REPLACE also creates a table", missing.message);
            return Err(Condition { message, ..missing });
        }
        if new.location.is_none() && !new.options.contains_key("path") && says_external(&new.properties) {
            self.check_marked_external(&self.qualify(&new.name)?)?;
        }

        let connector = self.connector_of_new(&new)?;
        let is_generated = |field: &Field| field.generation().is_some();
        let generates =
            matches!(&new.schema, Some(DataType::Struct(fields)) if fields.iter().any(is_generated));
        if (generates || new.clone_of.is_some()) && connector.name() != "delta" {
            return Err(Condition::unsupported("GENERATED or CLONE in this format").instead("USING delta"));
        }
        if let Some(DataType::Struct(fields)) = &new.schema {
            self.check_collations(connector, fields)?;
        }
        self.authorize_creation(&new)?;
        self.create_or_replace(connector, new, None)
    }

    /// For SQL, where `NOT NULL` is meant; a DataFrame's schema merely has it. Whoever names a format of
    /// plain files gets what Spark gives: a table that takes NULL.
    pub(crate) fn check_written_not_null(&self, new: &TableDefinition) -> Result<(), Condition> {
        if let (None, Some(DataType::Struct(columns)), false) = (&new.format, &new.schema, new.temporary_view)
            && self.connector_of_new(new)?.name() == self.connectors().files.name()
        {
            self.check_not_null(self.format_or_default(None), columns)?;
        }
        Ok(())
    }

    /// Fails for `NOT NULL` in a table of plain files, unless the session has it enforced.
    pub fn check_not_null(&self, format: &str, columns: &[Field]) -> Result<(), Condition> {
        match self.functions.conf.flag(ENFORCE_NOT_NULL, false) {
            true => Ok(()),
            false => firesteel_spark_settings::check_all_nullable(format, columns),
        }
    }

    /// Only tables of plain files have them.
    pub(crate) fn check_collations<'f>(
        &self,
        connector: &dyn Connector,
        columns: impl IntoIterator<Item = &'f Field>,
    ) -> Result<(), Condition> {
        let is_of_files = connector.name() == self.connectors().of_format("parquet").name();
        match columns.into_iter().any(Field::has_collation) && !is_of_files {
            true => Err(no_collations(connector.name())),
            false => Ok(()),
        }
    }

    /// A replacement that changes the format from or to a lake's keeps the old table. `saved` is the mode of `saveAsTable`.
    pub(crate) fn create_or_replace(
        &self,
        connector: &dyn Connector,
        new: TableDefinition,
        saved: Option<SaveMode>,
    ) -> Result<(), Condition> {
        let old = if new.replace { self.find_stored(&new.name)? } else { None };
        let is_versioned = |connector: &dyn Connector| connector.capabilities().is_versioned;
        let own = old.as_ref().and_then(Table::files).map(|files| self.connectors().of_format(&files.format));
        let own = own
            .filter(|own| own.name() != connector.name() && (is_versioned(*own) || is_versioned(connector)));
        let Some((old, own)) = old.zip(own) else {
            return connector.create(self, new, saved);
        };

        let format = self.format_or_default(new.format.as_deref()).to_owned();
        let kept = self.keep_replaced(&old, || connector.create(self, new, saved))?;
        let history = if is_versioned(own) { " and has lost its history" } else { "" };
        let undo = kept.map(|kept| format!(". {}", kept.how_to_undo())).unwrap_or_default();
        self.engine.notify(format!("{} is now a table of {format}{history}{undo}", old.name));
        Ok(())
    }

    /// Runs a replacement. If the old table is managed, it is kept for some days.
    pub fn keep_replaced(
        &self,
        old: &Table,
        replace: impl FnOnce() -> Result<(), Condition>,
    ) -> Result<Option<ReplacedTable>, Condition> {
        let Some(metadata) = old.metadata().filter(|metadata| metadata.managed_location().is_some()) else {
            return replace().map(|()| None);
        };
        let catalog = old.stored_name()?.catalog;
        let runtime = self.engine.context().runtime_env();
        let kept = self.in_catalog(ReplacedTable::keep(catalog.as_ref(), runtime, metadata))?;

        let outcome = replace();
        if outcome.is_err() && matches!(self.in_catalog(kept.is_unchanged()), Ok(true)) {
            let _ = self.in_catalog(kept.forget());
            return outcome.map(|()| None);
        }
        outcome.map(|()| Some(kept))
    }

    /// In Hive the property `EXTERNAL` keeps the files of a dropped table.
    pub(crate) fn check_marked_external(&self, name: &TableName) -> Result<(), Condition> {
        if name.catalog.metastore().is_none() && name.catalog.warehouse().is_none() {
            return Ok(());
        }
        Err(Condition::unsupported("the property EXTERNAL of a managed table")
            .instead("CREATE TABLE … LOCATION"))
    }

    /// `CREATE TEMPORARY VIEW … USING`.
    fn create_view_of_files(&self, new: TableDefinition) -> Result<(), Condition> {
        let name = new.name.last().map_or("", String::as_str);
        let paths: Vec<String> =
            new.location.or_else(|| new.options.get("path").cloned()).into_iter().collect();
        let is_empty = paths.is_empty()
            && new.schema.is_some()
            && new.format.as_deref().is_some_and(firesteel_spark_files::is_built_in);
        let files = match is_empty {
            true => Node::Local { data: None, schema: new.schema.map(DataType::without_lengths) },
            false => Node::Read { format: new.format, schema: new.schema, options: new.options, paths },
        };
        match self.register_view(name, self.bind(files.into())?, false, new.replace) {
            Err(_) if new.if_not_exists => Ok(()),
            added => added,
        }
    }

    /// What the catalog is to store of a new table, checked before any file is touched. Without a schema its files have to say it.
    ///
    /// Fails if `old` has its name, unless it is to be replaced or is the same external table.
    pub fn new_table(
        &self,
        name: &TableName,
        new: &TableDefinition,
        old: Option<&Table>,
    ) -> Result<TableMetadata, Condition> {
        let format = self.format_or_default(new.format.as_deref()).to_owned();
        self.check_format(&format)?;
        reserved(&new.properties)?;
        if new.replace
            && old.is_some_and(|old| {
                old.is_in_metastore() && old.files().is_some_and(|files| files.format == "iceberg")
            })
        {
            return Err(Condition::unsupported("replacing an Iceberg table by another format")
                .instead("USING iceberg, or DROP first"));
        }
        let mut options = new.options.clone();
        let path =
            new.location.clone().or(options.remove("path")).map(|path| self.location(&path)).transpose()?;
        let schema = match &new.schema {
            Some(DataType::Struct(fields)) => Some(self.checked_columns(name, fields, &new.partition_by)?),
            _ => None,
        };
        let mut files = TableFiles {
            format,
            options,
            is_managed: path.is_none(),
            location: path.unwrap_or_default(),
            partition_by: new.partition_by.clone(),
        };
        let mut table = self.new_metadata(name, &[], TableKind::Table(files.clone()));
        (table.comment, table.properties) = (new.comment.clone(), new.properties.clone());
        name.catalog.validate(&table).map_err(of_catalog)?;
        match old.zip(old.and_then(Table::metadata)) {
            Some((_, old)) if new.replace => same_kind(old, &table)?,
            Some((old, _)) if old.is_in_metastore() || !repeats(old, &files, schema.as_deref()) => {
                return Err(exists(&name.name, false));
            }
            Some(_) => {}
            None => drop(self.database(&[name.catalog.name().to_owned(), name.database.clone()])?),
        }
        if files.is_managed {
            files.location = match old.and_then(Table::metadata).and_then(TableMetadata::managed_location) {
                Some(location) => location.to_owned(),
                None => self.in_catalog(name.catalog.new_location(&name.database, &name.name))?,
            };
        }
        self.note_stored_location(&files.location);
        let schema = match schema {
            Some(schema) => schema,
            None if files.is_managed => {
                let message =
                    format!("`{}` has no columns; list them, or give a LOCATION or a query", name.name);
                return Err(
                    Condition::new("UNABLE_TO_INFER_SCHEMA", "42KD9", message).with("format", files.format)
                );
            }
            None => {
                let paths = std::slice::from_ref(&files.location);
                let scan = self.read(Some(&files.format), None, &files.options, paths)?;
                if files.partition_by.is_empty() {
                    files.partition_by = scan.partition_by;
                }
                scan.schema
            }
        };
        if new.is_hive_serde {
            table.properties.insert(HIVE_SERDE.to_owned(), "true".to_owned());
        }
        record_clustering(&mut table.properties, &schema, new.buckets.as_ref(), &new.cluster_by)?;
        let table =
            TableMetadata { schema: DataType::Struct(schema).json(), kind: TableKind::Table(files), ..table };
        name.catalog.validate(&table).map_err(of_catalog).map(|()| table)
    }

    fn checked_columns(
        &self,
        name: &TableName,
        fields: &[Field],
        partition_by: &[String],
    ) -> Result<Vec<Field>, Condition> {
        firesteel_spark_files::check_names(fields, self.functions.case_sensitive)?;
        let is_column =
            |name: &&String| fields.iter().any(|field| field.name.to_lowercase() == name.to_lowercase());
        if let Some(column) = partition_by.iter().find(|name| !is_column(name)) {
            let message = format!("`{}` is partitioned by `{column}`, and has no such column", name.name);
            return Err(Condition::new("COLUMN_NOT_DEFINED_IN_TABLE", "42703", message)
                .with("colName", format!("`{column}`")));
        }
        let is_partition =
            |field: &&Field| partition_by.iter().any(|name| name.eq_ignore_ascii_case(&field.name));
        fields.iter().filter(is_partition).try_for_each(firesteel_spark_files::check_partition_collation)?;
        Ok(self.declared_columns(fields, partition_by))
    }

    /// The columns as a table stores them, under the settings that count when they are declared.
    pub fn declared_columns(&self, fields: &[Field], partition_by: &[String]) -> Vec<Field> {
        let conf = &self.functions.conf;
        let mut columns = stored(fields, partition_by);
        for column in &mut columns {
            if conf.flag(ENFORCE_NOT_NULL, false)
                && let Some(declared) = fields.iter().find(|field| field.name == column.name)
            {
                column.clone_from(declared);
            }
            if conf.flag("spark.sql.charAsVarchar", false) {
                column.data_type = column.data_type.clone().with_char_as_varchar();
            }
        }
        columns
    }

    pub fn new_metadata(&self, name: &TableName, fields: &[Field], kind: TableKind) -> TableMetadata {
        TableMetadata {
            database: name.database.clone(),
            name: name.name.clone(),
            schema: DataType::Struct(fields.to_vec()).json(),
            comment: None,
            properties: Options::new(),
            owner: self.owner(),
            created: Some(self.functions.now),
            kind,
        }
    }

    pub fn owner(&self) -> Option<String> {
        firesteel_sources::authorization::user_name(&self.session.user)
    }

    /// A path that means the same to every application.
    pub fn location(&self, path: &str) -> Result<String, Condition> {
        let path = self.data_path(path)?;
        check_scheme(&path).map_err(invalid_location)?;
        let local = path.strip_prefix("file:").unwrap_or(&path);
        if local.starts_with('/') || path.contains("://") {
            return Ok(path);
        }
        let invalid =
            |error| Condition::new("INVALID_LOCATION", "42K05", format!("'{path}' is no location: {error}"));
        std::path::absolute(local).map(|path| path.display().to_string()).map_err(invalid)
    }

    /// In Spark a table's relative path starts from its database. That of a Delta table starts from the warehouse
    /// up to 3.5.2, and later from the working directory.
    /// Scripts for PySpark 4 have had the working directory since the first release, and keep it.
    pub(crate) fn qualify_location(&self, new: &mut TableDefinition) -> Result<(), Condition> {
        if self.connectors().of_path(&new.name).is_some()
            || !self.functions.conf.is_spark_3() && self.qualify(&new.name)?.catalog.metastore().is_none()
        {
            return Ok(());
        }

        let connector = self.connector_of_new(new)?.name();
        let is_early_delta = connector == "delta"
            && matches!(self.functions.conf.spark_version(), "3.5.0" | "3.5.1" | "3.5.2");
        // Spark infers the columns of plain files from the working directory, too.
        let has_columns = new.schema.is_some() || new.query.is_some();
        let applies =
            is_early_delta || has_columns && connector == self.connectors().of_format("parquet").name();
        let path = new.location.as_mut().or(new.options.get_mut("path"));
        let Some(path) =
            path.filter(|path| applies && !path.is_empty() && !path.starts_with('/') && !path.contains(':'))
        else {
            return Ok(());
        };

        let name = self.qualify(&new.name)?;
        let database = if is_early_delta { "default".to_owned() } else { name.database };
        if let Some(base) = self.database(&[name.catalog.name().to_owned(), database])?.1.location {
            *path = format!("{}/{path}", base.trim_end_matches('/'));
        }
        Ok(())
    }

    /// `DROP TABLE` and `DROP VIEW`.
    pub fn drop_table(
        &self,
        name: &[String],
        if_exists: bool,
        only_view: bool,
        purge: bool,
    ) -> Result<(), Condition> {
        if self.drop_temporary(name) {
            return Ok(());
        }
        let dropped = match self.find(name)? {
            Some(table) if only_view && !table.is_view() => {
                Err(not_a_view(&table.name, "DROP VIEW", "DROP TABLE"))
            }
            Some(table) => self.drop_stored(&table, purge),
            None => Err(no_table(name)),
        };
        dropped.or_else(|error| {
            if if_exists && error.name == "TABLE_OR_VIEW_NOT_FOUND" { Ok(()) } else { Err(error) }
        })
    }

    /// A managed table's files go with it.
    pub fn drop_stored(&self, table: &Table, purge: bool) -> Result<(), Condition> {
        self.check_no_transaction("DROP")?;
        self.authorize_removal(table)?;
        self.open(table).drop_table(self, purge)?;
        self.forget(table)
    }

    pub fn drop_entry(&self, table: &Table, purge: bool) -> Result<(), Condition> {
        let entry = self.as_stored(table)?;
        if entry.managed_location().is_some() {
            self.note_changed_table(&entry)?;
        }
        self.in_catalog(table.stored_name()?.catalog.drop_or_purge(&entry, purge))
    }

    /// Forgets the cached rows of a table, and of what was read from its files.
    pub fn forget(&self, table: &Table) -> Result<(), Condition> {
        self.session.cache().unpersist(&table.subject());
        self.open(table).invalidate_caches(self)
    }

    pub fn truncate(&self, name: &[String]) -> Result<(), Condition> {
        let table = self.table(name)?;
        self.connector_to_write(&table, "TRUNCATE TABLE")?.open(Table::clone(&table)).truncate(self)
    }

    /// Deletes the files of a managed table, or of one of its partitions.
    pub fn delete_rows(&self, table: &Table, partition: Option<&str>) -> Result<(), Condition> {
        self.check_no_transaction("deleting the files of a table")?;
        table.check_supported()?;
        let Definition::Stored(catalog, metadata) = &table.definition else { return Ok(()) };
        self.note_changed_table(metadata)?;
        self.in_catalog(catalog.truncate_table(metadata, partition))?;
        metadata.managed_location().map_or(Ok(()), |location| self.changed(location))
    }

    /// Forgets what is known of the files below a path.
    pub fn changed(&self, path: &str) -> Result<(), Condition> {
        // Lake tables name their local directories without a scheme, whatever `fs.defaultFS` is.
        for path in std::collections::BTreeSet::from([self.absolute(path), self.data_path(path)?]) {
            let address = firesteel_spark_files::address_of(&path)?;
            self.session.shared.for_each_cache(|cache| cache.changed(&address));
        }
        Ok(())
    }
}

/// Whether a declaration says nothing else than the stored external table does. That may have gained columns since.
fn repeats(old: &Table, new: &TableFiles, columns: Option<&[Field]>) -> bool {
    let has =
        |new: &Field| old.schema.iter().any(|old| old.name == new.name && old.data_type == new.data_type);
    old.files().is_some_and(|old| {
        !(old.is_managed || new.is_managed)
            && old.format.eq_ignore_ascii_case(&new.format)
            && old.options == new.options
            && normalized(&old.location) == normalized(&new.location)
            && columns.is_none_or(|columns| columns.iter().all(has) && old.partition_by == new.partition_by)
    })
}

/// A table's columns: those that are directories come last, and any may be missing in a file.
pub fn stored(schema: &[Field], partition_by: &[String]) -> Vec<Field> {
    let is_partition = |field: &Field| partition_by.iter().any(|name| name.eq_ignore_ascii_case(&field.name));
    let (mut partitions, columns): (Vec<_>, Vec<_>) = schema.iter().cloned().partition(is_partition);
    partitions
        .sort_by_key(|field| partition_by.iter().position(|name| name.eq_ignore_ascii_case(&field.name)));
    let mut all: Vec<Field> = columns.into_iter().chain(partitions).collect();
    for field in &mut all {
        field.nullable = true;
        field.data_type = loosened(&field.data_type);
    }
    all
}

pub fn loosened(data_type: &DataType) -> DataType {
    match data_type {
        DataType::Array { element, .. } => {
            DataType::Array { element: Box::new(loosened(element)), contains_null: true }
        }
        DataType::Map { key, value, .. } => DataType::Map {
            key: Box::new(loosened(key)),
            value: Box::new(loosened(value)),
            value_contains_null: true,
        },
        DataType::Struct(fields) => {
            let field = |field: &Field| Field {
                nullable: true,
                data_type: loosened(&field.data_type),
                ..field.clone()
            };
            DataType::Struct(fields.iter().map(field).collect())
        }
        other => other.clone(),
    }
}

pub fn no_collations(format: &str) -> Condition {
    Condition::unsupported(format!("a column with a collation in a table of {format}"))
        .instead("a view with COLLATE, or a table of Parquet files")
}
