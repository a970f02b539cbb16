//! The rows of a stored table.

use super::local::local;
use super::{Names, Table};
use crate::faults::of_engine;
use crate::tables::stored;
use firesteel_sources::catalog::TableMetadata;
use firesteel_sources::replacement::is_of_another_definition;
use firesteel_spark_plans::Rows;
use firesteel_spark_tree::{Condition, DataType, Field, Node, Options};
use std::sync::{Arc, OnceLock};

impl Names<'_> {
    pub(super) fn files(
        &self,
        table: &Table,
        metadata: &TableMetadata,
        options: &Options,
    ) -> Result<Rows, Condition> {
        let files = metadata.files().ok_or_else(|| super::not_a_table(&table.name, "a scan", "its query"))?;
        if let Some(own) = table.jdbc_options() {
            let declared = DataType::Struct(table.schema.clone());
            return self.read_jdbc(Some(&declared), &self.cx.jdbc_options_of(own, options), &[]);
        }
        if let Some(location) = table.delta_location() {
            let scan = self.cx.read_delta(options, &[location.to_owned()])?;
            return Rows::of(scan.with_files, &scan.schema);
        }
        if let Some(open) = self.cx.lake_table(table)? {
            let scan = self.cx.read_lake(&open, options)?;
            return Rows::of(scan.with_files, &scan.schema);
        }
        let options = files.options.clone().into_iter().chain(options.clone()).collect();
        let declared = stored(&table.schema, &[]);
        let schema =
            DataType::Struct(declared.iter().cloned().map(Field::with_lengths_in_metadata).collect());
        let paths = std::slice::from_ref(&files.location);
        let rows = match self.cx.read(Some(&files.format), Some(&schema), &options, paths) {
            Ok(mut scan) if scan.has_files => {
                let paths = firesteel_spark_files::files_of(&scan.plan).map_err(|error| of_engine(&error))?;
                if paths.iter().any(|path| is_of_another_definition(metadata, path)) {
                    return Err(half_replaced(&table.name));
                }
                // Columns of directories come without their metadata.
                for column in scan.schema.iter_mut().filter(|column| scan.partition_by.contains(&column.name))
                {
                    let declared =
                        declared.iter().find(|field| field.name.eq_ignore_ascii_case(&column.name));
                    column.metadata =
                        declared.and_then(|field| field.clone().with_lengths_in_metadata().metadata);
                }
                let rows = Rows::of(scan.with_files, &scan.schema)?;
                match self.cx.filled_columns(table, &metadata.properties, &paths)? {
                    none if none.is_empty() => rows,
                    columns => self.above(rows, |input| Node::WithColumns { input, columns })?,
                }
            }
            Err(fault) if fault.name != "PATH_NOT_FOUND" => return Err(fault),
            // A table has no directory until something is written.
            _ => local(None, Some(&schema))?,
        };
        rows.padded(&declared, self, &self.cx.functions)
    }

    /// A DataFrame keeps the columns that it has first found. Each action reads the rows as they are then.
    pub(super) fn read_jdbc(
        &self,
        declared: Option<&DataType>,
        options: &Options,
        paths: &[String],
    ) -> Result<Rows, Condition> {
        if !paths.is_empty() {
            return Err(Condition::unsupported("a path for jdbc").instead("the option dbtable"));
        }
        let columns =
            if let Some(DataType::Struct(fields)) = declared { Some(fields.as_slice()) } else { None };
        let known = self.binding.remember(
            "table of a database",
            &format!("{options:?} {columns:?}"),
            Arc::<OnceLock<_>>::default,
        );
        let table = match known.get() {
            Some(table) => Arc::clone(table),
            None => {
                self.cx.open_jdbc(options, columns).map(|table| Arc::clone(known.get_or_init(|| table)))?
            }
        };
        let declared = table.fields();
        let scan = self.cx.scan_jdbc(table)?;
        Rows::of(scan.with_files, &scan.schema)?.padded(&declared, self, &self.cx.functions)
    }
}

fn half_replaced(table: &str) -> Condition {
    let message = format!(
        "the files of `{table}` were written for other columns than it has: it is being replaced, or a replacement was \
         interrupted; run the query again, and if this remains, replace the table once more"
    );
    Condition::new("CONCURRENT_CATALOG_CHANGE", "40001", message)
}
