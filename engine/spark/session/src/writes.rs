//! `df.write`, `writeTo` and `INSERT`: each becomes one [`WriteRequest`] for a connector.

use crate::Registered;
use crate::catalog::{Names, Table, partition_column};
use crate::connector::{
    ColumnMatch, Connector, OVERWRITE_MODE, WriteMode, WriteRequest, without_static_mode,
};
use crate::context::StatementContext;
use crate::engine::Query;
use crate::errors::{invalid_plan, of_engine};
use crate::hive_tables::{names_hive, resolve_format};
use crate::ml::InSession;
use crate::write_target::ClaimedLayout;
use firesteel_sources::authorization::Privilege;
use firesteel_spark_files::discarded;
use firesteel_spark_ml::{is_libsvm, libsvm_lines};
use firesteel_spark_settings::Direction;
use firesteel_spark_tree::{Condition, Expression, Literal, SaveMode, TableDefinition, Write, WriteTarget};

/// The ways to write into an existing table. In Spark each has its own rule for the rows that are replaced.
pub(crate) enum InsertKind {
    Sql,
    InsertInto,
    /// `writeTo(table).overwrite(condition)`, `INSERT … REPLACE WHERE`
    OverwriteWhere(Expression),
    OverwritePartitions,
}

impl StatementContext<'_> {
    /// Runs a write to its end.
    pub fn save(&self, write: Write) -> Result<(), Condition> {
        self.note_mode(write.mode);
        let path = match &write.target {
            WriteTarget::Insert(_) => return self.insert(write, InsertKind::Sql),
            WriteTarget::Path(path) => Some(path.clone()),
            WriteTarget::None => write.options.get("path").cloned(),
        };

        let format = self.format_or_default(write.format.as_deref());
        if let Some(source) = self.session.registered(Registered::Source, format) {
            self.check_no_transaction("a write to a data source in Python")?;
            return self.write_to_python(&source, write);
        }

        if format == "noop" {
            return self.discard(&write);
        }
        if is_libsvm(Some(format)) {
            let input = libsvm_lines(&InSession { cx: self, names: None }, &write.input)?.as_table();
            return self.save(Write { input, format: Some("text".to_owned()), ..write });
        }
        if !write.sort_by.is_empty() {
            return Err(Condition::unsupported("sortBy without a table").instead("sortWithinPartitions"));
        }

        let connector = self.connectors().of_format(format);
        let mode = self.write_mode(connector, write.mode, &write.options)?;
        let request = WriteRequest::saved(write.input, mode, write.partition_by, write.options);
        connector.save(self, format, path.as_deref(), request)
    }

    /// `format("noop")`: computes the rows, and writes none.
    fn discard(&self, write: &Write) -> Result<(), Condition> {
        self.check_files(Direction::Write, Some("noop"), &write.options)?;
        let input = self.resolve(&write.input)?;
        self.report_at_end(&input.observed)?;

        let (plan, _) = input.arranged(&Names::of(self), &self.functions)?;
        let in_order = firesteel_spark_plans::is_small(&plan, &self.functions.conf);
        let plan = discarded(plan).map_err(|error| of_engine(&error))?;
        self.run(Query { plan, in_order })?.try_for_each(|batch| batch.map(drop))
    }

    /// `saveAsTable`. A temporary view of the same name is in nobody's way.
    pub(crate) fn save_table(&self, mut new: TableDefinition, mode: SaveMode) -> Result<(), Condition> {
        self.note_mode(mode);
        let old = self.find_stored(&new.name)?;
        if mode == SaveMode::Append && names_hive(&new) && old.as_ref().is_some_and(Table::is_hive_serde) {
            new.format = None;
        }
        if mode != SaveMode::Append || old.is_none() {
            resolve_format(&mut new)?;
        }
        self.qualify_location(&mut new)?;

        if mode == SaveMode::Append
            && let Some(table) = &old
        {
            return self.save_into(table, new, WriteMode::Append);
        }

        new.if_not_exists = mode == SaveMode::Ignore;
        new.replace = mode == SaveMode::Overwrite;
        // A table with a history is not replaced by plain files unasked.
        if new.format.is_none()
            && let Some(old) = old.as_ref().filter(|old| self.is_versioned(old))
        {
            new.format = old.files().map(|files| files.format.clone());
            // Spark would replace the table, and with it the columns.
            if new.replace
                && new.format.as_deref() == Some("delta")
                && !new.options.contains_key("replacewhere")
                && !new.options.contains_key("mergeschema")
                && new.partition_by == old.partition_by()
                && self.write_mode(self.connector_of_new(&new)?, mode, &new.options)? == WriteMode::Overwrite
            {
                new.options.entry("overwriteschema".to_owned()).or_insert_with(|| "true".to_owned());
            }
        }

        let connector = self.connector_of_new(&new)?;
        let keeps_table = new.replace
            && connector.name() == "delta"
            && (new.options.contains_key("replacewhere")
                || matches!(
                    self.write_mode(connector, mode, &new.options),
                    Ok(WriteMode::OverwritePartitions { .. })
                ));
        match old
            .filter(|old| keeps_table && old.files().is_some_and(|files| connector.has_name(&files.format)))
        {
            Some(old) => self.authorize(&old, Privilege::Modify)?,
            None => self.authorize_creation(&new)?,
        }
        self.create_or_replace(connector, new, Some(mode))
    }

    /// A `saveAsTable` that keeps the definition of its table.
    pub fn save_into(
        &self,
        table: &Table,
        mut new: TableDefinition,
        mode: WriteMode,
    ) -> Result<(), Condition> {
        let input = new.query.ok_or_else(|| invalid_plan("saveAsTable needs rows"))?;
        let table = self.connector_to_write(table, "INSERT")?.open(table.clone());
        let path = new.options.remove("path");
        let layout = ClaimedLayout {
            format: new.format.as_deref(),
            path: path.as_deref(),
            partition_by: &new.partition_by,
            buckets: new.buckets.as_ref(),
        };
        layout.check(self, table.as_ref())?;

        table.write(self, WriteRequest::saved(input, mode, new.partition_by, new.options))
    }

    pub(crate) fn insert(&self, write: Write, kind: InsertKind) -> Result<(), Condition> {
        let WriteTarget::Insert(target) = write.target.clone() else {
            return Err(invalid_plan("an insert needs a table"));
        };
        self.note_mode(write.mode);
        let entry = self.table(&target.table)?;
        let connector = self.connector_to_write(&entry, "INSERT")?;
        let table = connector.open(Table::clone(&entry));
        ClaimedLayout { partition_by: &write.partition_by, ..ClaimedLayout::default() }
            .check(self, table.as_ref())?;

        let mut static_partition = Vec::new();
        for (name, value) in target.partition {
            let column = partition_column(&entry, &name)?;
            static_partition.extend(value.map(|value| (column.name.clone(), value)));
        }

        let is_by_partition_in_hive = matches!(kind, InsertKind::Sql | InsertKind::InsertInto)
            && static_partition.len() < entry.partition_by().len();
        let mode = self.insert_mode(connector, &entry, &write, kind)?;
        if is_by_partition_in_hive && mode == WriteMode::Overwrite {
            self.check_not_of_unknown_kind(&entry, &write.options)?;
        }
        let columns =
            if target.by_name { ColumnMatch::ByName } else { ColumnMatch::ByPosition(target.columns) };

        let request = WriteRequest {
            input: write.input,
            mode,
            columns,
            static_partition,
            partition_by: Vec::new(),
            options: write.options,
            ignores_dynamic_mode: false,
        };
        table.write(self, request)
    }

    fn insert_mode(
        &self,
        connector: &dyn Connector,
        table: &Table,
        write: &Write,
        kind: InsertKind,
    ) -> Result<WriteMode, Condition> {
        const BY_OPTION: WriteMode = WriteMode::OverwritePartitions { is_explicit: true };
        const BY_SETTING: WriteMode = WriteMode::OverwritePartitions { is_explicit: false };
        if write.mode != SaveMode::Overwrite {
            return Ok(WriteMode::Append);
        }

        let mut options = table.files().map(|files| files.options.clone()).unwrap_or_default();
        let mut given = write.options.clone();
        match kind {
            InsertKind::OverwritePartitions => Ok(BY_OPTION),
            InsertKind::OverwriteWhere(Expression::Literal(Literal::Boolean(true))) => {
                if connector.capabilities().truncates_dynamically {
                    return self.write_mode(connector, write.mode, &given);
                }
                // Only the format's own option narrows it.
                given.remove(OVERWRITE_MODE);
                let mode = self.write_mode(connector, write.mode, &given)?;
                Ok(if mode == BY_OPTION { mode } else { WriteMode::Overwrite })
            }
            InsertKind::OverwriteWhere(condition) => Ok(WriteMode::OverwriteWhere(condition)),
            // As in Hive, whatever the setting says.
            InsertKind::Sql | InsertKind::InsertInto if table.is_hive_serde() => Ok(BY_SETTING),
            InsertKind::Sql if connector.capabilities().is_versioned => {
                self.write_mode(connector, write.mode, &without_static_mode(connector, &given))
            }
            InsertKind::Sql => {
                options.extend(given);
                self.write_mode(connector, write.mode, &options)
            }
            InsertKind::InsertInto => {
                options.extend(without_static_mode(connector, &given));
                let mode = self.write_mode(connector, write.mode, &options)?;

                // The lookup hides a failed read of the metadata, and the table then seems to have no partitions.
                if mode == BY_SETTING && self.open(table).metadata(self)?.partition_by().is_empty() {
                    return Ok(WriteMode::Overwrite);
                }
                Ok(mode)
            }
        }
    }
}
