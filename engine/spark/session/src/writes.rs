//! `df.write`, `writeTo` and `INSERT`: each becomes one [`WriteRequest`] for a connector.

use crate::Registered;
use crate::catalog::{Names, Table, partition_column};
use crate::connector::{ColumnMatch, WriteMode, WriteRequest};
use crate::context::StatementContext;
use crate::engine::Query;
use crate::errors::{invalid_plan, of_engine};
use crate::ml::InSession;
use crate::write_target::ClaimedLayout;
use firesteel_spark_files::discarded;
use firesteel_spark_ml::{is_libsvm, libsvm_lines};
use firesteel_spark_settings::Direction;
use firesteel_spark_tree::{Condition, Expression, Literal, SaveMode, TableDefinition, Write, WriteTarget};

impl StatementContext<'_> {
    /// Runs a write to its end.
    pub fn save(&self, write: Write) -> Result<(), Condition> {
        let format = self.format_or_default(write.format.as_deref());
        if let Some(source) = self.session.registered(Registered::Source, format) {
            self.check_no_transaction("a write to a data source in Python")?;
            return self.write_to_python(&source, write);
        }

        let path = match &write.target {
            WriteTarget::Insert(_) => return self.insert(write, None),
            _ if format == "noop" => return self.discard(&write),
            WriteTarget::Path(path) => Some(path.clone()),
            WriteTarget::None => write.options.get("path").cloned(),
        };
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
        self.report(&input.observed)?;

        let (plan, _) = input.arranged(&Names::of(self), &self.functions)?;
        let in_order = firesteel_spark_plans::is_small(&plan, &self.functions.conf);
        let plan = discarded(plan).map_err(|error| of_engine(&error))?;
        self.run(Query { plan, in_order })?.try_for_each(|batch| batch.map(drop))
    }

    /// `saveAsTable`. A temporary view of the same name is in nobody's way.
    pub(crate) fn save_table(&self, mut new: TableDefinition, mode: SaveMode) -> Result<(), Condition> {
        let old = self.find_stored(&new.name)?;
        if mode == SaveMode::Append
            && let Some(table) = &old
            && let Some(input) = new.query
        {
            let table = self.connector_to_write(table, "INSERT")?.open(table.clone());
            let path = new.options.remove("path");
            let layout = ClaimedLayout {
                format: new.format.as_deref(),
                path: path.as_deref(),
                partition_by: &new.partition_by,
                buckets: new.buckets.as_ref(),
            };
            layout.check(self, table.as_ref())?;
            return table
                .write(self, WriteRequest::saved(input, WriteMode::Append, new.partition_by, new.options));
        }

        new.if_not_exists = mode == SaveMode::Ignore;
        new.replace = mode == SaveMode::Overwrite;
        // A table with a history is not replaced by plain files unasked.
        if new.format.is_none()
            && let Some(old) = old.filter(|old| self.is_versioned(old))
        {
            new.format = old.files().map(|files| files.format.clone());
        }
        self.connector_of_new(&new)?.create(self, new, Some(mode))
    }

    /// `writeTo(table).overwrite(condition)`, `INSERT … REPLACE WHERE`
    pub(crate) fn overwrite_where(&self, write: Write, condition: Expression) -> Result<(), Condition> {
        let mode = match condition {
            Expression::Literal(Literal::Boolean(true)) => WriteMode::Overwrite,
            condition => WriteMode::OverwriteWhere(condition),
        };
        self.insert(write, Some(mode))
    }

    pub(crate) fn overwrite_partitions(&self, write: Write) -> Result<(), Condition> {
        self.insert(write, Some(WriteMode::OverwritePartitions { is_explicit: true }))
    }

    /// Without `mode`, the save mode, the options and the settings say which rows are replaced.
    fn insert(&self, write: Write, mode: Option<WriteMode>) -> Result<(), Condition> {
        let WriteTarget::Insert(target) = write.target else {
            return Err(invalid_plan("an insert needs a table"));
        };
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

        let mode = match mode {
            Some(mode) => mode,
            None if write.mode == SaveMode::Overwrite => {
                let mut options = entry.files().map(|files| files.options.clone()).unwrap_or_default();
                options.extend(write.options.clone());
                self.write_mode(connector, write.mode, &options)?
            }
            None => WriteMode::Append,
        };
        let columns =
            if target.by_name { ColumnMatch::ByName } else { ColumnMatch::ByPosition(target.columns) };

        let request = WriteRequest {
            input: write.input,
            mode,
            columns,
            static_partition,
            partition_by: Vec::new(),
            options: write.options,
        };
        table.write(self, request)
    }
}
