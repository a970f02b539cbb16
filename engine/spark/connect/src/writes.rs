//! `df.write` and `CREATE TABLE … AS`: rows that become files.

use crate::catalog::{Names, Table, exists};
use crate::context::StatementContext;
use crate::engine::Query;
use crate::inserts::arity;
use crate::ml::InSession;
use firesteel_jdbc::is_jdbc;
use firesteel_sources::catalog::TableFiles;
use firesteel_sources::replacement::{FILE_TAG, file_tag};
use firesteel_sources::warehouse::normalized;
use firesteel_spark_files::lake::format_named;
use firesteel_spark_ml::{is_libsvm, libsvm_lines};
use firesteel_spark_plans::Resolved;
use firesteel_spark_settings::Direction;
use firesteel_spark_tree::{
    Condition, DataType, Field, InsertTarget, SaveMode, TableDefinition, Write, WriteTarget,
};

impl StatementContext<'_> {
    /// Runs a write to its end.
    pub fn save(&self, write: Write) -> Result<(), Condition> {
        let format = write.format.as_deref().unwrap_or_default();
        if let Some(source) = self.session.registered(crate::session::Registered::Source, format) {
            self.check_no_transaction("a write to a data source in Python")?;
            return self.write_to_python(&source, write);
        }
        match &write.target {
            WriteTarget::None | WriteTarget::Path(_) if is_libsvm(Some(format)) => {
                let input = libsvm_lines(&InSession { cx: self, names: None }, &write.input)?.as_table();
                return self.save(Write { input, format: Some("text".to_owned()), ..write });
            }
            WriteTarget::None if is_jdbc(format) => return self.save_jdbc(&write),
            WriteTarget::None | WriteTarget::Path(_) if firesteel_kafka::is_kafka(format) => {
                return self.save_kafka(&write);
            }
            WriteTarget::Path(_) if is_jdbc(format) => {
                return Err(Condition::unsupported("a path for jdbc").instead("the option dbtable"));
            }
            _ => {}
        }
        if let (Some(format), WriteTarget::Path(path)) = (
            format_named(
                write.format.as_deref().or(self.setting("spark.sql.sources.default")).unwrap_or_default(),
            ),
            write.target.clone(),
        ) {
            return self.save_lake(format, &path, write);
        }
        match write.target.clone() {
            WriteTarget::None if write.format.as_deref() == Some("noop") => self.save_files(&write),
            WriteTarget::None => match write.options.get("path") {
                Some(path) => self.save(Write { target: WriteTarget::Path(path.clone()), ..write }),
                None => {
                    write.format.as_deref().map_or(Ok(()), |format| self.check_format(format))?;
                    Err(Condition::new("PATH_NOT_SPECIFIED", "42K03", "a write needs a path: save(\"…\")"))
                }
            },
            WriteTarget::Path(path) => {
                self.save_files(&Write { target: WriteTarget::Path(self.absolute(&path)), ..write })
            }
            WriteTarget::Insert(target) => self.insert(write, &*self.table(&target.table)?, &target, &[]),
        }
    }

    fn save_files(&self, write: &Write) -> Result<(), Condition> {
        self.write_files(&self.resolve(&write.input)?, write)
    }

    /// `input` stands for that of `write`.
    pub fn write_files(&self, input: &Resolved, write: &Write) -> Result<(), Condition> {
        if let WriteTarget::Path(path) = &write.target
            && self.is_delta_format(write.format.as_deref())
        {
            return self.save_delta(input, path, write, None);
        }
        self.check_no_transaction("a write of plain files")?;
        self.check_files(Direction::Write, write.format.as_deref(), &write.options)?;
        // The write may replace the files that the metrics are of.
        self.report(&input.observed)?;
        let (plan, arrangement) = input.arranged(&Names::of(self), &self.functions)?;
        let in_order = firesteel_spark_plans::is_small(&plan, &self.functions.conf);
        let plan =
            self.with_files(async |files| files.write(plan, &input.fields(), arrangement, write).await)?;
        if let Some(plan) = plan {
            self.run(Query { plan, in_order })?.try_for_each(|batch| batch.map(drop))?;
        }
        match &write.target {
            WriteTarget::Path(path) => self.changed(path),
            _ => Ok(()),
        }
    }

    /// `saveAsTable`. A temporary view of the same name is in nobody's way.
    pub fn save_table(&self, mut new: TableDefinition, mode: SaveMode) -> Result<(), Condition> {
        (new.if_not_exists, new.replace) = (mode == SaveMode::Ignore, mode == SaveMode::Overwrite);
        let old = self.load(&self.qualify(&new.name)?)?;
        let appends_to_database =
            mode == SaveMode::Append && old.as_ref().is_some_and(|old| old.jdbc_options().is_some());
        if self.is_jdbc_table(&new) && !appends_to_database {
            return self.create_jdbc_table(new, Some(mode));
        }
        let old_lake = old.as_ref().filter(|old| old.lake_format().is_some());
        match (old_lake, new.query.clone()) {
            (Some(table), Some(input)) if mode == SaveMode::Append => {
                let TableDefinition { name, partition_by, options, .. } = new;
                let write = Write {
                    input,
                    target: WriteTarget::None,
                    format: None,
                    mode,
                    partition_by,
                    sort_by: Vec::new(),
                    options,
                };
                return self.append_by_name(write, table, name);
            }
            _ => {
                new.format = new
                    .format
                    .or(old_lake.and_then(Table::lake_format).map(|format| format.name().to_owned()))
            }
        }
        if let Some(format) =
            self.new_lake_format(&new)?.filter(|_| old.is_none() || mode != SaveMode::Append)
        {
            return self.create_lake_table(format, new);
        }
        let is_delta = match &old {
            Some(old) if mode == SaveMode::Append || new.format.is_none() => old.delta_location().is_some(),
            _ => false,
        };
        if is_delta
            || (self.is_delta_format(new.format.as_deref()) && (old.is_none() || mode != SaveMode::Append))
        {
            return self.create_delta_table(new, Some(mode));
        }
        if mode == SaveMode::Append
            && let Some(table) = old
            && let Some(input) = new.query.take()
        {
            if let Some((path, files)) = new.options.remove("path").zip(table.files())
                && normalized(&self.location(&path)?) != normalized(&files.location)
            {
                let message = format!(
                    "`{}` lies in another location than the option `path` says; leave that out, or overwrite the table",
                    table.name
                );
                return Err(Condition::new("INVALID_LOCATION", "42K05", message));
            }
            // Unlike `INSERT … BY NAME`, it fills in no defaults.
            let given = self.resolve(&input)?.fields();
            if given.len() != table.schema.len() && !appends_to_database {
                return Err(arity(&table, &given, &Vec::from_iter(&table.schema)));
            }
            let target =
                InsertTarget { table: new.name, columns: Vec::new(), partition: Vec::new(), by_name: true };
            let (partition_by, sort_by) = Default::default();
            let write = Write {
                input,
                target: WriteTarget::None,
                format: None,
                mode,
                partition_by,
                sort_by,
                options: new.options,
            };
            return self.insert(write, &table, &target, &[]);
        }
        self.create_table_as(new, mode)
    }

    /// Writes the files, and then enters the table. `mode` is for files that are in an external table's location.
    pub fn create_table_as(&self, mut new: TableDefinition, mode: SaveMode) -> Result<(), Condition> {
        let name = self.qualify(&new.name)?;
        let old = self.load(&name)?;
        let Some(input) = new.query.take().filter(|_| old.is_none() || !new.if_not_exists) else {
            return Ok(());
        };
        let fields = self.resolve(&input)?.fields().into_iter().map(Field::with_lengths_in_type);
        new.schema = Some(DataType::Struct(crate::tables::stored(&Vec::from_iter(fields), &[])));
        let table = self.new_table(&name, &new, old.as_ref())?;
        if old.is_some() && !new.replace && !self.session.shared.declare(&table.full_name()) {
            return Err(exists(&name.name, false));
        }
        let Some(TableFiles { format, mut options, location, partition_by, is_managed }) =
            table.files().cloned()
        else {
            return Ok(());
        };
        // Of two creators, only one can commit files to a new directory.
        let is_exclusive =
            is_managed && !old.as_ref().and_then(Table::files).is_some_and(|old| old.is_managed);
        let mode = if is_exclusive { SaveMode::ErrorIfExists } else { mode };
        if old.is_some() && new.replace && firesteel_spark_files::is_built_in(&format) {
            options.insert(FILE_TAG.to_owned(), file_tag(&table));
        }
        let (target, format) = (WriteTarget::Path(location), Some(format));
        let written = self.save_files(&Write {
            input,
            target,
            format,
            mode,
            partition_by,
            sort_by: Vec::new(),
            options,
        });
        let outcome = match written {
            // Another creator was faster, or the table was declared again with files that are still there.
            Err(error)
                if (old.is_none() || error.name == "PATH_ALREADY_EXISTS")
                    && matches!(self.load(&name), Ok(Some(_))) =>
            {
                Err(exists(&name.name, false))
            }
            Err(error) => Err(error),
            Ok(()) => self.store(&name, &table, old.is_some()).inspect_err(|error| {
                // Our rows must not appear in the table that another application has just declared.
                if is_exclusive && error.name == "TABLE_OR_VIEW_ALREADY_EXISTS" {
                    let _ = self.in_catalog(name.catalog.truncate_table(&table, None));
                }
            }),
        };
        outcome.or_else(|error| {
            if new.if_not_exists && error.name == "TABLE_OR_VIEW_ALREADY_EXISTS" {
                Ok(())
            } else {
                Err(error)
            }
        })
    }
}
